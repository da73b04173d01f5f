//! Puts a submission's files into a clean copy of the course.
//!
//! A submission consists of the files `src/**/*.rs` of the student packages and the files there
//! that they include, except for the [fixed files](crate::model::given). All other files come from
//! this workspace: tests, suites, manifests, the lock file, build scripts, cargo's configuration
//! and the grader. So changes that a student made to a test have no effect.
//!
//! Missing files come from the starter. Otherwise a submission could leave out a file and
//! compile the reference's solution instead. Links are not followed.
//!
//! This module uses no sandbox. `cargo grade class` does.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use crate::generate::cut::Cut;
use crate::generate::packages::cut_package;
use crate::model::base::Base;
use crate::model::checkpoint::{Solved, name_stages};
use crate::model::course::Course;
use crate::model::given::{self, Given};
use crate::model::included;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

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
    ensure!(
        submission.is_dir(),
        "there is no folder {}\nName the folder that contains the project folders, such as `project1-standalone`.",
        submission.display()
    );
    let mut files = tree::read_course(&workspace.root)?;
    tree::leave_out_authors_parts(&mut files)?;
    let given = Given::of(workspace, course);
    let base = Base::read(workspace).ok();
    let (mut notes, mut found) = (Vec::new(), 0);
    let folders = workspace.student_folders(course)?;
    for (package, folder) in &folders {
        let source = format!("{folder}/src");
        let theirs = tree::rust_files(submission, &source)?;
        if theirs.is_empty() {
            notes.push(format!(
                "the submission has no {source}, so {package} is the course's version"
            ));
            continue;
        }
        found += 1;
        let prefix = format!("{source}/");
        let mut starter: Files;
        (starter, files) = files.into_iter().partition(|(path, _)| tree::is_source(path, &prefix));
        if let Some(base) = &base {
            let original = base.sources.iter().filter(|(path, _)| path.starts_with(&prefix));
            starter = original.map(|(path, text)| (path.clone(), text.clone().into())).collect();
        } else if starter.keys().any(|path| !theirs.contains(path)) {
            cut_package(&mut starter, folder, Cut::Starter, &|_| true)?;
        }
        for path in theirs {
            let from = submission.join(&path);
            let size = fs::metadata(&from).with_context(|| format!("cannot read {path}"))?.len();
            if size > LARGEST {
                bail!("{path} of the submission has {size} bytes; the limit is {LARGEST}");
            }
            let content = fs::read(&from).with_context(|| format!("cannot read {path}"))?;
            for other in included::by(&path, &content) {
                let from = submission.join(&other);
                let fits =
                    fs::symlink_metadata(&from).is_ok_and(|m| m.is_file() && m.len() <= LARGEST);
                if fits && included::counts(&other, &source) {
                    files.insert(other, fs::read(&from)?);
                }
            }
            files.insert(path, content);
        }
        notes.extend(given.changes(|path| {
            let versions = files.get(path).zip(starter.get(path));
            versions.is_some_and(|(theirs, ours)| given::differ_in_code(theirs, ours))
        }));
        given.complete(&mut files, &starter);
    }
    if found == 0 {
        bail!(
            "{} is not a submission: it has no source of any project crate\nName the folder that contains the project folders, such as `project1-standalone`.",
            submission.display()
        );
    }
    if let stages @ [_, ..] =
        &Solved::in_folder(submission, folders.values())?.among(&course.stages)[..]
    {
        notes.push(format!("{} came solved, so that code is the course's", name_stages(stages)));
    }
    // The simulator and the suites are this workspace's, so their builds are, too.
    let changed = Vec::from_iter(folders.values().map(String::as_str));
    Ok((workspace.linked_copy(name, files, &changed)?, notes))
}
