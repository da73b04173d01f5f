//! Puts a submission's files into a clean copy of the course.
//!
//! A submission consists of the files `src/**/*.rs` of the student packages and the files there
//! that they include, except for the [fixed files](crate::model::given). All other files come from
//! this workspace: tests, suites, manifests, the lock file, build scripts, cargo's configuration
//! and the grader. So changes that a student made to a test have no effect.
//!
//! Work of another release is [merged](crate::model::handed_in) with today's first.
//! Missing files come from the starter. Otherwise a submission could leave out a file and
//! compile the reference's solution instead. So does a missing crate, unless none of its stages is
//! graded. Links are not followed.
//!
//! This module uses no sandbox. `cargo grade class` does.

use std::path::Path;

use anyhow::{Result, bail, ensure};

use crate::generate::packages::starter_sources;
use crate::model::base::BASE;
use crate::model::checkpoint::{Solved, name_stages};
use crate::model::course::{Course, Stage};
use crate::model::given::{self, Given};
use crate::model::handed_in::{HandedIn, MAX_SOURCE_BYTES, Release, encoding_note};
use crate::model::track;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The maximum size of a source file, in bytes.
pub const LARGEST: u64 = MAX_SOURCE_BYTES;

/// Creates the copy for grading all stages. Returns it, with notes for the reader.
///
/// # Errors
/// The folder contains no source of any student package, or a file cannot be copied.
pub fn prepare(
    workspace: &Workspace,
    course: &Course,
    submission: &Path,
    name: &str,
) -> Result<(Workspace, Vec<String>)> {
    prepare_for(workspace, course, &Vec::from_iter(&course.stages), submission, name)
}

/// Works like [`prepare`], if only the `graded` stages get points.
///
/// # Errors
/// See [`prepare`].
pub fn prepare_for(
    workspace: &Workspace,
    course: &Course,
    graded: &[&Stage],
    submission: &Path,
    name: &str,
) -> Result<(Workspace, Vec<String>)> {
    ensure!(
        submission.is_dir(),
        "there is no folder {}\nName the folder that contains the project folders, such as `project1-standalone`.",
        submission.display()
    );
    let mut files = tree::read_course(&workspace.root)?;
    tree::leave_out_authors_parts(&mut files)?;
    let folders = workspace.student_folders(course)?;
    let mut work = HandedIn::read_expecting(submission, folders.values(), track::is_on(workspace))?;
    if let Some((path, size)) = work.oversized.first() {
        bail!("{path} of the submission has {size} bytes; the limit is {LARGEST}");
    }
    let solved = Solved::in_sources(&work.sources, work.record.as_ref());

    let mut notes = Vec::from_iter(encoding_note(&work.not_utf8));
    // The source folders that do not come from this workspace.
    let mut replaced = Vec::new();
    let mut has_sources = false;
    for (package, folder) in &folders {
        let source = format!("{folder}/src/");
        let missing = format!("the submission has no {folder}/src, so {package} is");
        if work.sources.keys().any(|path| path.starts_with(&source)) {
            has_sources = true;
            replaced.push(source);
        } else if graded.iter().any(|stage| stage.package == *package) {
            notes.push(format!("{missing} the starter's version"));
            replaced.push(source);
        } else {
            notes.push(format!("{missing} the course's version"));
        }
    }
    ensure!(
        has_sources,
        "{} is not a submission: it has no source of any project crate\nName the folder that \
         contains the project folders, such as `project1-standalone`.",
        submission.display()
    );
    let is_replaced = |path: &str| replaced.iter().any(|source| path.starts_with(source));

    let mut starter: Files;
    (starter, files) =
        files.into_iter().partition(|(path, _)| is_replaced(path) && tree::is_source(path, ""));
    // Cutting takes seconds, and complete sources without a record need only the fixed files.
    let is_complete = starter.keys().all(|path| work.sources.contains_key(path));
    if !is_complete || work.record.is_some() || files.contains_key(BASE) {
        starter = starter_sources(workspace, course)?;
        starter.retain(|path, _| is_replaced(path));
    }
    let merge = work.upgrade(&Release::new(workspace, &course.version, starter.clone())?);
    notes.extend(merge.note.into_iter().chain(merge.doubts));
    files.extend(work.sources.into_iter().filter(|(path, _)| is_replaced(path)));

    let given = Given::of(workspace, course);
    notes.extend(given.changes(|path| {
        let versions = files.get(path).zip(starter.get(path));
        versions.is_some_and(|(theirs, ours)| given::differ_in_code(theirs, ours))
    }));
    given.complete(&mut files, &starter);
    if let stages @ [_, ..] = &solved.among(&course.stages)[..] {
        notes.push(format!("{} came solved, so that code is the course's", name_stages(stages)));
    }
    // The simulator and the suites are this workspace's, so their builds are, too.
    let changed = Vec::from_iter(folders.values().map(String::as_str));
    Ok((workspace.linked_copy(name, files, &changed)?, notes))
}
