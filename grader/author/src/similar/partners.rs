//! The list of students who were allowed to work together.
//!
//! `cargo grade class unpack --roster` writes it next to the students' folders. Each line has the
//! folders of one group, separated by tabs. A group is compared as one work.
//!
//! Instructors also type lines. So line ends, spaces around a name, empty cells and a byte-order mark
//! make no difference. Lines with a common name are one group, and an unknown name gets a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, Result};
use grader::model::private_files;

use super::corpus::Member;

/// The name of the list. It is hidden, so that no command takes it for a submission.
pub const FILE: &str = ".partners";

/// Returns the groups of the class in a folder. Without a list, there are none.
///
/// # Errors
/// The list exists, but cannot be read.
pub fn read(class: &Path) -> Result<Vec<Vec<String>>> {
    let mut lines = lines(class)?;
    lines.retain(|names| !names.is_empty());
    Ok(lines)
}

/// Returns the names in each line of the list, also for lines without any.
fn lines(class: &Path) -> Result<Vec<Vec<String>>> {
    let path = class.join(FILE);
    let bytes = match fs::read(&path) {
        Err(e) if e.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes.with_context(|| format!("cannot read {}", path.display()))?,
    };
    // A student's first command builds this crate, so it has no library for other encodings.
    let text =
        str::from_utf8(&bytes).ok().filter(|text| !text.contains('\0')).with_context(|| {
            format!(
                "{} is not UTF-8 text; save it as UTF-8, with tabs between the names",
                path.display()
            )
        })?;
    let names = |line: &str| {
        line.split('\t').map(str::trim).filter(|name| !name.is_empty()).map(String::from).collect()
    };
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    Ok(text.trim_start_matches('\u{feff}').lines().map(names).collect())
}

/// Returns a warning for each name in the list of `class` that fits no folder in `unpacked`. That is
/// the same folder, or its unpacked copy.
///
/// A folder without sources fits, too: `unpack` also names partners whose upload it cannot read.
pub(crate) fn warnings(class: &Path, unpacked: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(unpacked)
        .with_context(|| format!("the folder {} cannot be read", unpacked.display()))?;
    let folders = entries.flatten().filter(|entry| entry.path().is_dir());
    let folders: BTreeSet<String> =
        folders.map(|entry| entry.file_name().to_string_lossy().trim().to_owned()).collect();
    let mut warnings = Vec::new();
    for (number, names) in (1..).zip(lines(class)?) {
        for name in names.iter().filter(|name| !folders.contains(*name)) {
            warnings.push(format!(
                "{}, line {number}: {name:?} fits no folder, and is ignored.\n\
                 Write the names of the unpacked folders, with a tab between two names.",
                class.join(FILE).display()
            ));
        }
    }
    Ok(warnings)
}

/// Sorts the submissions of a class into groups, in the order of their first members. A student
/// without partners is a group of one.
pub(super) fn groups<'a>(class: &Path, members: &'a [Member]) -> Result<Vec<Vec<&'a Member>>> {
    let mut teams: Vec<BTreeSet<String>> = Vec::new();
    for line in read(class)? {
        let mut team = BTreeSet::from_iter(line);
        let overlapping = Vec::from_iter(teams.extract_if(.., |other| !other.is_disjoint(&team)));
        team.extend(overlapping.into_iter().flatten());
        teams.push(team);
    }
    let mut groups: Vec<Vec<&Member>> = Vec::new();
    // The index of each team's group, once its first member is found.
    let mut begun = BTreeMap::new();
    for member in members {
        let team = teams.iter().position(|names| names.contains(member.0.trim()));
        let next = groups.len();
        match team.and_then(|team| groups.get_mut(*begun.entry(team).or_insert(next))) {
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
    private_files::write(&path, &text)
}
