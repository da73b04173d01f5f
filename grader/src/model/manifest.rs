//! Reads and edits cargo's manifests: workspace members, package names and versions.

use anyhow::{Context, Result};
use toml_edit::{DocumentMut, Item};

/// Returns the members of a workspace's manifest. The course uses no globs there.
///
/// # Errors
/// The manifest is not valid TOML, or has no list of members.
pub fn members(manifest: &str) -> Result<Vec<String>> {
    let manifest: DocumentMut = manifest.parse().context("Cargo.toml cannot be read")?;
    let members = manifest.get("workspace").and_then(|w| w.get("members")).and_then(Item::as_array);
    let members = members.context("Cargo.toml has no list of workspace members")?;
    Ok(members.iter().filter_map(|m| m.as_str()).map(str::to_owned).collect())
}

/// Returns the name of the package that a manifest describes.
pub fn package_name(manifest: &str) -> Option<String> {
    let manifest: DocumentMut = manifest.parse().ok()?;
    Some(manifest.get("package")?.get("name")?.as_str()?.to_owned())
}

/// Returns the package names of all dependencies of a package, including those of its tests and
/// build scripts.
pub fn needs(manifest: &str) -> Vec<String> {
    let manifest: DocumentMut = manifest.parse().unwrap_or_default();
    let tables = ["dependencies", "dev-dependencies", "build-dependencies"];
    let tables = tables.iter().filter_map(|table| manifest.get(table)?.as_table_like());
    let package = |(name, item): (&str, &Item)| {
        item.get("package").and_then(Item::as_str).unwrap_or(name).to_owned()
    };
    tables.flat_map(|table| table.iter().map(package)).collect()
}

/// Returns the workspace's manifest without the members for which `leave_out` returns true.
pub fn without_members(manifest: &str, leave_out: impl Fn(&str) -> bool) -> Result<String> {
    let mut manifest: DocumentMut = manifest.parse().context("Cargo.toml cannot be read")?;
    let workspace = manifest.get_mut("workspace").context("Cargo.toml has no workspace")?;
    for list in ["members", "default-members"] {
        if let Some(list) = workspace.get_mut(list).and_then(Item::as_array_mut) {
            list.retain(|m| !m.as_str().is_some_and(&leave_out));
        }
    }
    Ok(manifest.to_string())
}

/// Returns the workspace's manifest without the dev and test profiles of these packages. Cargo warns
/// about profiles of packages that it cannot find.
///
/// # Errors
/// The manifest is not valid TOML.
pub fn without_profiles(manifest: &str, packages: &[String]) -> Result<String> {
    let mut manifest: DocumentMut = manifest.parse().context("Cargo.toml cannot be read")?;
    for name in ["dev", "test"] {
        let profiles = manifest
            .get_mut("profile")
            .and_then(|profile| profile.get_mut(name))
            .and_then(|profile| profile.get_mut("package"))
            .and_then(Item::as_table_like_mut);
        let Some(profiles) = profiles else { continue };
        for package in packages {
            profiles.remove(package);
        }
    }
    Ok(manifest.to_string())
}

/// Adds a mark to the version in a manifest. A manifest without a version of its own stays
/// unchanged.
///
/// # Errors
/// The manifest is not valid TOML.
pub fn with_mark(manifest: &str, mark: &str) -> Result<String> {
    let mut manifest: DocumentMut = manifest.parse().context("Cargo.toml cannot be read")?;
    let workspace = |m: &mut DocumentMut| -> Option<String> {
        let version = m.get_mut("workspace")?.get_mut("package")?.get_mut("version")?;
        mark_version(version, mark)
    };
    let package = |m: &mut DocumentMut| -> Option<String> {
        mark_version(m.get_mut("package")?.get_mut("version")?, mark)
    };
    let _ = workspace(&mut manifest).or_else(|| package(&mut manifest));
    Ok(manifest.to_string())
}

/// Adds a mark to the version of one package. If the package inherits its version from the manifest
/// `workspace`, it gets a version of its own.
///
/// # Errors
/// A manifest is not valid TOML.
pub fn with_own_mark(package: &str, workspace: &str, mark: &str) -> Result<String> {
    let mut package: DocumentMut = package.parse().context("Cargo.toml cannot be read")?;
    let workspace: DocumentMut = workspace.parse().context("Cargo.toml cannot be read")?;
    let inherited = workspace.get("workspace").and_then(|w| w.get("package")?.get("version"));
    let version = &mut package["package"]["version"];
    if !version.is_str() {
        // Cargo uses 0.0.0 for a package without a version.
        *version = toml_edit::value(inherited.and_then(Item::as_str).unwrap_or("0.0.0"));
    }
    mark_version(version, mark);
    Ok(package.to_string())
}

fn mark_version(version: &mut Item, mark: &str) -> Option<String> {
    let marked = format!("{}+{mark}", version.as_str()?.split('+').next()?);
    *version = toml_edit::value(&marked);
    Some(marked)
}
