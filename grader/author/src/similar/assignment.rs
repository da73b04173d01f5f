//! Limits a comparison to the crates of one assignment.
//!
//! Students keep one workspace for the whole semester. A complete copy of its last project is only a
//! fifth of such a work, and has a lower share than honest work on the earlier ones. The unit is a
//! crate and not a hole, because students also write helpers and files of their own.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use grader::model::course::Course;
use grader::model::track;
use grader::model::workspace::Workspace;

use super::corpus::Work;
use super::handed;

/// The code that is compared. By default, that is all code.
#[derive(Clone, Default)]
pub(crate) struct Assignment {
    /// The `src` folders, each with a slash at its end. Empty if all crates count.
    folders: BTreeSet<String>,
}

impl Assignment {
    /// Finds the crates in which these stages are written, on either track.
    ///
    /// # Errors
    /// A name fits no stage, or a manifest cannot be read.
    pub(crate) fn of(workspace: &Workspace, course: &Course, stages: &[String]) -> Result<Self> {
        let mut folders = BTreeSet::new();
        if stages.is_empty() {
            return Ok(Assignment { folders });
        }
        let packages = workspace.student_folders(course)?;
        for stage in course.select(stages)? {
            folders.insert(format!("{}/src/", packages[&stage.package]));
            if track::replaces(&stage.id) && workspace.root.join(track::FILE).is_file() {
                folders.extend([track::CORE_SOURCES, track::OWN_SOURCES].map(String::from));
            }
        }
        Ok(Assignment { folders })
    }

    /// Checks that no checkpoint solves the whole assignment, which is about these `stages`. A copy
    /// of the reference would pass for that checkpoint, and be left out.
    ///
    /// # Errors
    /// One does, or a name fits no stage.
    pub(crate) fn check_checkpoints(
        course: &Course,
        stages: &[String],
        checkpoints: &[String],
    ) -> Result<()> {
        if stages.is_empty() {
            return Ok(());
        }
        let mut named = course.select(stages)?;
        // Extra credit stands at the end of the course, so no checkpoint of an assignment solves it.
        if named.iter().any(|stage| !stage.extra) {
            named.retain(|stage| !stage.extra);
        }
        for checkpoint in checkpoints {
            let solved = handed::solved(course, checkpoint)?;
            let open = named.iter().find(|stage| solved.iter().all(|given| given.id != stage.id));
            if let (None, Some(first)) = (open, named.first()) {
                bail!(
                    "the checkpoint {checkpoint} has the solutions of --stages {}, so a copy of the \
                     reference would be left out\n\
                     Name only the checkpoint with which this assignment begins, --checkpoint {}, and \
                     earlier ones.",
                    stages.join(","),
                    first.id.to_lowercase()
                );
            }
        }
        Ok(())
    }

    /// Removes all other files from a work.
    pub(crate) fn limit(&self, work: &mut Work) {
        if self.folders.is_empty() {
            return;
        }
        let is_inside = |path: &str| self.folders.iter().any(|folder| path.starts_with(folder));
        work.sources.retain(|source| is_inside(&source.path));
        work.unread.retain(|path_and_reason| is_inside(path_and_reason));
    }

    /// Returns the sentence that names the folders, unless all crates count.
    pub(crate) fn describe(&self) -> Option<String> {
        let folders = Vec::from_iter(self.folders.iter().map(|path| path.trim_end_matches('/')));
        (!folders.is_empty()).then(|| format!("Only this code is compared: {}", folders.join(", ")))
    }
}
