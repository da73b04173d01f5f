//! `grader/dependencies.json`: the crates that each student package of a starter may use.
//!
//! A class builds with the course's manifests, so a source that uses any other crate does not
//! compile there. The starter's record has only a checksum of each manifest, which cannot tell such
//! a crate from a harmless edit.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use toml_edit::DocumentMut;

use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

const FILE: &str = "grader/dependencies.json";

/// Adds the list to the files of a starter. `folders` are those of the student packages.
///
/// # Errors
/// A manifest is missing.
pub fn record(files: &mut Files, folders: &BTreeSet<String>) -> Result<()> {
    let mut all = BTreeMap::new();
    for folder in folders {
        all.insert(folder, crates(tree::text(files, &format!("{folder}/Cargo.toml"))?));
    }
    files.insert(FILE.into(), (serde_json::to_string_pretty(&all)? + "\n").into());
    Ok(())
}

/// Returns the first use of each added dependency in `sources`, as `rand in FILE:LINE`.
pub(crate) fn added_uses(workspace: &Workspace, sources: &Files) -> Vec<String> {
    let list = workspace.read(FILE).unwrap_or_default();
    let all: BTreeMap<String, BTreeSet<String>> = serde_json::from_str(&list).unwrap_or_default();
    let mut uses = Vec::new();
    for (folder, allowed) in all {
        let now = crates(&workspace.read(&format!("{folder}/Cargo.toml")).unwrap_or_default());
        let source = format!("{folder}/src/");
        for name in now.difference(&allowed) {
            let mut paths = sources.keys().filter(|path| tree::is_source(path, &source));
            uses.extend(paths.find_map(|path| {
                let at = tree::text(sources, path).ok()?.lines().position(|l| names(l, name))?;
                Some(format!("{name} in {path}:{}", at + 1))
            }));
        }
    }
    uses
}

/// Returns true if the code of a line has a path that begins with this crate, or imports it.
fn names(line: &str, name: &str) -> bool {
    let code = line.split("//").next().unwrap_or_default();
    let words = code.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let begins_path = |word: &&str| word.trim_start_matches(':').starts_with(&format!("{name}::"));
    let is_import =
        |three: &[&str]| three == ["use", name, "as"] || three == ["extern", "crate", name];
    words.iter().any(begins_path) || words.windows(3).any(is_import)
}

/// Returns the dependencies of a package's library, as its code spells them.
fn crates(manifest: &str) -> BTreeSet<String> {
    let manifest: DocumentMut = manifest.parse().unwrap_or_default();
    let table = manifest.get("dependencies").and_then(|table| table.as_table_like());
    table.iter().flat_map(|table| table.iter()).map(|(name, _)| name.replace('-', "_")).collect()
}
