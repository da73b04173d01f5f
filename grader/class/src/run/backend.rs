//! The parts of a run that start cargo or a submission's code. The test of an instructor's
//! sequences replaces them, so that it can take thousands of runs.

use anyhow::Result;
use grader::model::workspace::Workspace;

use super::Running;
use crate::inbox::Entry;
use crate::intake::Intake;
use crate::record::Score;
use crate::tracks;

/// Reads and grades the submissions of a track.
pub(crate) trait Backend {
    /// Returns the reader of submissions for a reference and the selected stages, as typed.
    fn intake(&self, reference: &Workspace, stages: &[String]) -> Result<Intake>;

    /// Saves the gradebook, and passes the entries to [`Running::grade_entries`]. Returns a blank
    /// score with the current conditions, even if there is no entry.
    fn grade_track(
        &self,
        running: &mut Running<'_>,
        reference: Workspace,
        entries: &[&Entry],
    ) -> Result<Score>;
}

/// Makes the starter with cargo, and builds and tests each submission in the sandbox.
pub(crate) struct Sandboxed;

impl Backend for Sandboxed {
    fn intake(&self, reference: &Workspace, stages: &[String]) -> Result<Intake> {
        tracks::intake(reference, stages)
    }

    fn grade_track(
        &self,
        running: &mut Running<'_>,
        reference: Workspace,
        entries: &[&Entry],
    ) -> Result<Score> {
        running.grade_track(reference, entries)
    }
}
