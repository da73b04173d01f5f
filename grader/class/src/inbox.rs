//! Finds the submissions in a folder: one folder or archive for each student. The name identifies
//! the student.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

/// The submission of one student.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submission {
    /// The name of the folder, or of the archive without its extension. Reports identify a student
    /// only by this name.
    pub id: String,
    /// The path of the folder or archive.
    pub path: PathBuf,
}

/// The file name extensions of archives.
const ARCHIVES: &[&str] = &[".zip", ".tar.gz", ".tgz", ".tar"];

/// Returns the submissions, sorted by name, and a list of all ignored entries.
///
/// # Errors
/// The folder cannot be listed, contains no submission, or contains two with the same name.
pub fn list(folder: &Path) -> Result<(Vec<Submission>, Vec<String>)> {
    let (mut found, mut ignored) = (BTreeMap::<String, PathBuf>::new(), Vec::new());
    let entries = fs::read_dir(folder)
        .with_context(|| format!("the folder {} cannot be listed", folder.display()))?;
    for entry in entries {
        let path = entry.with_context(|| format!("cannot list {}", folder.display()))?.path();
        let Some(name) = path.file_name().and_then(|name| name.to_str()).map(str::to_owned) else {
            ignored.push(format!("{}: its name is not valid UTF-8", path.display()));
            continue;
        };
        if name.starts_with('.') {
            continue;
        }
        let Some(id) = id_of(&name, &path) else {
            ignored.push(format!("{name}: neither a folder nor a zip or tar file"));
            continue;
        };
        if id.is_empty() || id.chars().any(char::is_control) {
            ignored.push(format!("{name:?}: this name cannot identify a student"));
            continue;
        }
        if let Some(other) = found.insert(id.clone(), path.clone()) {
            bail!(
                "two submissions have the name {id}: {} and {}; rename one",
                other.display(),
                path.display()
            );
        }
    }
    if found.is_empty() {
        bail!(
            "{} contains no submission; each must be a folder, or a zip or tar file, named after its student",
            folder.display()
        );
    }
    ignored.sort();
    Ok((found.into_iter().map(|(id, path)| Submission { id, path }).collect(), ignored))
}

/// Returns the submission at this path.
///
/// # Errors
/// The path is neither a folder nor an archive.
pub fn single(path: &Path) -> Result<Submission> {
    let named =
        path.canonicalize().with_context(|| format!("{} cannot be opened", path.display()))?;
    let name = named.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let id = id_of(&name, &named).filter(|id| !id.is_empty());
    let id = id
        .with_context(|| format!("{} is neither a folder nor a zip or tar file", path.display()))?;
    Ok(Submission { id, path: named })
}

fn id_of(name: &str, path: &Path) -> Option<String> {
    // Examine a link itself and do not follow it, because it may lead anywhere.
    let kind = fs::symlink_metadata(path).ok()?.file_type();
    if kind.is_dir() {
        return Some(name.to_owned());
    }
    let lower = name.to_lowercase();
    let ending = ARCHIVES.iter().find(|ending| lower.ends_with(*ending))?;
    kind.is_file().then(|| name[..name.len() - ending.len()].to_owned())
}
