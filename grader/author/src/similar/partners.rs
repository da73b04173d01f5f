//! The list of students who were allowed to work together.
//!
//! `cargo grade class unpack --roster` writes it next to the students' folders. Each line has the
//! folders of one group, separated by tabs. A group is compared as one work.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, Result};

use super::corpus::Member;

/// The name of the list. It is hidden, so that no command takes it for a submission.
const FILE: &str = ".partners";

/// Returns the groups of the class in a folder. Without a list, there are none.
///
/// # Errors
/// The list exists, but cannot be read.
pub fn read(class: &Path) -> Result<Vec<Vec<String>>> {
    let path = class.join(FILE);
    let text = match fs::read_to_string(&path) {
        Err(e) if e.kind() == ErrorKind::NotFound => String::new(),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    Ok(text.lines().map(|line| line.split('\t').map(str::to_owned).collect()).collect())
}

/// Sorts the submissions of a class into groups, in the order of their first members. A student
/// without partners is a group of one.
pub(super) fn groups<'a>(class: &Path, members: &'a [Member]) -> Result<Vec<Vec<&'a Member>>> {
    let lines = read(class)?;
    let mut groups: Vec<Vec<&Member>> = Vec::new();
    // The index of each line's group, once its first member is found.
    let mut begun = BTreeMap::new();
    for member in members {
        let line = lines.iter().position(|names| names.contains(&member.0));
        let next = groups.len();
        match line.and_then(|line| groups.get_mut(*begun.entry(line).or_insert(next))) {
            Some(group) => group.push(member),
            None => groups.push(vec![member]),
        }
    }
    Ok(groups)
}

/// Writes the list into the folder of a class, if there are groups.
///
/// # Errors
/// The list cannot be written.
pub fn write(class: &Path, groups: &[Vec<String>]) -> Result<()> {
    if groups.is_empty() {
        return Ok(());
    }
    let path = class.join(FILE);
    let text: String = groups.iter().map(|group| group.join("\t") + "\n").collect();
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}
