//! Puts a submission's files into a clean copy of the course.
//!
//! A submission consists of the files `src/**/*.rs` of the student packages, except for those that
//! `course.toml` lists as given. All other files come from this workspace: tests, suites,
//! manifests, the lock file, build scripts, cargo's configuration and the grader. So changes that a
//! student made to a test have no effect.
//!
//! The source folders are replaced, not merged. Otherwise a submission could leave out a file and
//! compile the reference's solution instead. Links are not followed.
//!
//! This module uses no sandbox. `cargo grade class` does.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::course::Course;
use crate::handout::leave_out_authors_parts;
use crate::tree;
use crate::workspace::Workspace;

/// The maximum size of a source file, in bytes.
pub const LARGEST: u64 = 1 << 20;

/// Creates the copy. Returns it, with notes for the reader.
///
/// # Errors
/// The folder contains no source of any student package, or a file cannot be copied.
pub fn prepare(
    workspace: &Workspace,
    course: &Course,
    submission: &Path,
    name: &str,
) -> Result<(Workspace, Vec<String>)> {
    let mut files = tree::read_course(&workspace.root)?;
    leave_out_authors_parts(&mut files)?;
    let given: Vec<&str> =
        course.stages.iter().flat_map(|s| s.given.iter().map(String::as_str)).collect();
    let (mut notes, mut found) = (Vec::new(), 0);
    for (package, folder) in workspace.student_folders(course)? {
        let source = format!("{folder}/src");
        let theirs = tree::rust_files(submission, &source)?;
        if theirs.is_empty() {
            notes.push(format!(
                "the submission has no {source}, so {package} is the course's version"
            ));
            continue;
        }
        found += 1;
        files.retain(|path, _| {
            !path.starts_with(&format!("{source}/")) || given.contains(&path.as_str())
        });
        for path in theirs {
            if given.contains(&path.as_str()) {
                continue;
            }
            let from = submission.join(&path);
            let size = fs::metadata(&from).with_context(|| format!("cannot read {path}"))?.len();
            if size > LARGEST {
                bail!("{path} of the submission has {size} bytes; the limit is {LARGEST}");
            }
            let content = fs::read(&from).with_context(|| format!("cannot read {path}"))?;
            files.insert(path, content);
        }
    }
    if found == 0 {
        bail!(
            "{} is not a submission: it has no source of any project crate\nName the folder that contains the project folders, such as `project1-standalone`.",
            submission.display()
        );
    }
    Ok((workspace.copy(name, files)?, notes))
}
