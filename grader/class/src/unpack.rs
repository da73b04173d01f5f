//! Reads the sources of a submission into memory.
//!
//! [`scan`] collects the relevant files from folders and archives, and [`layout`] finds their
//! places in the course. An archive inside the submission is opened only if the files around it
//! lack the course's folders. An archive that stays closed is flagged.
//!
//! No file is ever created under a name from an archive before that name is checked. Sizes, names
//! and types in an archive are not trusted:
//!
//! - An absolute name, or one with `..`, leads out of the submission. The whole submission is
//!   refused.
//! - A link, a pipe or a device in the place of a source file is refused and never opened.
//! - The bytes are counted while they are unpacked. So a small file that unpacks to ten gigabytes
//!   is refused after 256 MiB.
//! - The number of entries, the size of each file, the size of all files together, and the depth
//!   of archives inside archives are limited.
//!
//! A refusal is one sentence for the student, with the cause and the next step. The next
//! submission is graded as usual.

mod layout;
mod scan;
mod streams;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use grader::model::given::abbreviate;
use grader::model::tree::Files;

pub(crate) use layout::{Layout, Unpacked};
use scan::Scan;

/// The maximum depth of archives inside a submission.
const NESTING: usize = 3;

/// A file or folder of a submission, and the name that the student gave it.
pub(crate) type Part = (PathBuf, String);

/// Returns the sources of a submission, by their paths in the course. `folders` are the source
/// folders of the student crates.
///
/// # Errors
/// The submission is refused. The error is the reason, in one sentence.
pub fn read(path: &Path, folders: &[String]) -> Result<Files, String> {
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let example = folders.first().cloned().unwrap_or_default();
    let layout = Layout::new(folders.to_vec(), Files::new(), example);
    Ok(read_parts(&[(path.to_owned(), name)], &layout)?.sources)
}

/// Reads a submission that consists of these parts.
pub(crate) fn read_parts(parts: &[Part], layout: &Layout) -> Result<Unpacked, String> {
    let nothing = BTreeSet::new();
    let (mut scan, mut opened) = (Scan::of(parts, layout, &nothing, 0)?, 0);
    for depth in 1..=NESTING {
        if scan.closed.is_empty() || layout.has_folders(&scan) {
            break;
        }
        match Scan::of(parts, layout, &nothing, depth) {
            Ok(deeper) => (scan, opened) = (deeper, depth),
            Err(why) => {
                let mut loose = layout.arrange(&scan).map_err(|_| why.clone())?;
                loose.flags.push(format!("an archive was left out: {why}"));
                return Ok(loose);
            }
        }
    }
    let mut found = layout.arrange(&scan)?;
    // Other files can be large, so they are read in a second pass, and only if a source needs them.
    let included = layout.included(&scan, &found);
    if !included.is_empty() {
        let wanted = included.values().cloned().collect();
        let second = Scan::of(parts, layout, &wanted, opened)?;
        for (place, path) in included {
            if let Some(Ok(content)) = second.files.get(&path) {
                found.sources.insert(place, content.clone());
            }
        }
        layout::check_size(found.sources.values().map(Vec::len).sum())?;
    }
    if !scan.closed.is_empty() {
        let verb = if scan.closed.len() == 1 { "was" } else { "were" };
        found.flags.push(format!(
            "{} {verb} not opened; check that the other files are the latest work",
            abbreviate(&scan.closed)
        ));
    }
    Ok(found)
}

/// The endings of archives that can be read. Longer ones come first.
const READABLE: &[&str] = &[
    ".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst", ".zip", ".tar", ".tgz", ".txz", ".tbz2", ".tzst",
    ".gz", ".xz", ".bz2", ".zst",
];
/// The endings of archives that cannot be read.
const UNREADABLE: &[&str] = &[".7z", ".rar"];

/// Returns a name without its ending, if it is the name of an archive.
pub(crate) fn archive_stem(name: &str) -> Option<&str> {
    let lower = name.to_ascii_lowercase();
    let stem = READABLE.iter().chain(UNREADABLE).find_map(|ending| lower.strip_suffix(ending))?;
    Some(&name[..stem.len()])
}

/// Returns true for hidden names and for the files that operating systems add to folders.
pub(crate) fn is_clutter(name: &str) -> bool {
    name.starts_with('.') || ["__MACOSX", "Thumbs.db", "desktop.ini"].contains(&name)
}
