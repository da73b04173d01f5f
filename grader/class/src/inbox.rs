//! Lists the entries of the folder of submissions. Each gets a row in the reports, whatever it
//! contains. Without a [roster](crate::roster), the name of an entry identifies the student.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};

use crate::text::printable;
use crate::unpack::{Part, archive_stem, is_clutter};

/// The maximum length of an id before a number is added, in bytes. An id is also a folder name.
const ID: usize = 245;

/// A checksum covers the size of each file, and this much of its start.
const MAX_CHECKED_BYTES: u64 = 16 << 20;

/// The submission of one student.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submission {
    /// The name of the folder or file, without the extension of an archive. It is unique in a class.
    pub id: String,
    /// The path of the folder or file.
    pub path: PathBuf,
}

/// A row of the reports: a student, or a submission without a known student.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Entry {
    /// The name in all reports.
    pub id: String,
    /// The files to grade. Empty if the student has handed in nothing.
    #[serde(skip)]
    pub parts: Vec<Part>,
    /// The name of the main part in the folder of submissions.
    pub upload: String,
    /// The [`checksum`] of the parts. Releases before 0.1.27 did not save it.
    pub checksum: Option<u32>,
    /// The student's row in the roster.
    pub row: Option<usize>,
    /// The group that the files are named after, or an empty string.
    pub group: String,
    /// The number of attempts that were found.
    pub attempts: usize,
    /// The time of the attempt, if the download states it.
    pub time: Option<String>,
    /// True if Canvas marked the attempt as late.
    pub marked_late: bool,
    /// Notes about the choice of the files.
    pub notes: Vec<String>,
    /// Reasons to review the choice of the files. Only the instructor sees them.
    pub flags: Vec<String>,
}

impl Submission {
    /// Returns the complete name of the file or folder.
    pub(crate) fn name(&self) -> String {
        printable(&self.path.file_name().unwrap_or_default().to_string_lossy())
    }

    /// Creates the row of this submission.
    pub(crate) fn entry(&self) -> Entry {
        let parts = vec![(self.path.clone(), self.name())];
        Entry { id: self.id.clone(), parts, upload: self.name(), attempts: 1, ..Entry::default() }
    }
}

/// Returns the submissions, sorted by id, and a list of the ignored hidden and system files.
///
/// # Errors
/// The folder cannot be listed, or is empty.
pub fn list(folder: &Path) -> Result<(Vec<Submission>, Vec<String>)> {
    if folder.is_file() {
        bail!("{} is a file; unpack the download and name its folder", folder.display());
    }
    let failed = || format!("the folder {} cannot be listed", folder.display());
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).with_context(failed)? {
        paths.push(entry.with_context(failed)?.path());
    }
    paths.sort();
    let (mut found, mut ignored, mut taken) = (Vec::new(), Vec::new(), BTreeSet::new());
    for path in paths {
        let mut submission = Submission { id: stem(&path), path };
        let name = submission.name();
        if is_clutter(&name) {
            ignored.push(format!("{name}: a hidden or system file"));
            continue;
        }
        let wanted = if taken.contains(&submission.id) { &name } else { &submission.id };
        submission.id = unique_id(wanted, &mut taken);
        found.push(submission);
    }
    if found.is_empty() {
        bail!(
            "{} contains no submission; each must be a folder, or a zip or tar file, named after its student",
            folder.display()
        );
    }
    found.sort_by(|a, b| a.id.cmp(&b.id));
    Ok((found, ignored))
}

/// Returns the submission at this path.
///
/// # Errors
/// The path does not exist.
pub(crate) fn single(path: &Path) -> Result<Submission> {
    let path =
        path.canonicalize().with_context(|| format!("{} cannot be opened", path.display()))?;
    Ok(Submission { id: unique_id(&stem(&path), &mut BTreeSet::new()), path })
}

/// Creates a row for each submission, and flags pairs such as `alice` and `alice.zip`.
pub(crate) fn entries(submissions: &[Submission]) -> Vec<Entry> {
    let stems: Vec<String> = submissions.iter().map(|s| stem(&s.path)).collect();
    let entry = |(submission, stem): (&Submission, &String)| {
        let mut entry = submission.entry();
        if stems.iter().filter(|other| *other == stem).count() > 1 {
            entry.flags.push(format!("several entries have the name {stem}; keep only one"));
        }
        entry
    };
    submissions.iter().zip(&stems).map(entry).collect()
}

/// Returns a checksum of files as they were handed in. Unlike the hash in a record, it needs no
/// grading, and is the same in each version of the course.
pub(crate) fn checksum(parts: &[Part]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    let mut open: Vec<PathBuf> = parts.iter().map(|(path, _)| path.clone()).collect();
    while let Some(path) = open.pop() {
        // Unpacking reports whatever cannot be read.
        let Ok(found) = path.metadata() else { continue };
        if found.is_file() {
            let mut start = Vec::new();
            let _ = fs::File::open(&path)
                .and_then(|file| file.take(MAX_CHECKED_BYTES).read_to_end(&mut start));
            hasher.update(&found.len().to_le_bytes());
            hasher.update(&start);
        }
        let is_work = |entry: &fs::DirEntry| {
            let name = entry.file_name().to_string_lossy().into_owned();
            !is_clutter(&name) && name != "target" && !entry.path().is_symlink()
        };
        let inside = fs::read_dir(&path).into_iter().flatten().flatten().filter(is_work);
        open.extend(inside.map(|entry| entry.path()).collect::<BTreeSet<_>>());
    }
    hasher.finalize()
}

/// Turns any text into a folder name that is not `taken` yet, and takes it.
pub(crate) fn unique_id(text: &str, taken: &mut BTreeSet<String>) -> String {
    let mut name = printable(text.trim_start_matches('.')).replace('/', "-");
    while name.len() > ID {
        name.pop();
    }
    let (mut id, mut number) = (name.clone(), 1);
    while id.is_empty() || !taken.insert(id.clone()) {
        number += 1;
        id = format!("{name}#{number}");
    }
    id
}

fn stem(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    printable(archive_stem(&name).filter(|_| !path.is_dir()).unwrap_or(&name))
}
