//! The change that plants a bug in the reference: [edits](Edit) or a [diff](Diff).

use std::fmt;
use std::ops::Range;

use super::diff::Diff;
use super::edit::{self, Edit};
use crate::model::tree::Files;

/// Changes to some files.
#[derive(Debug, Clone)]
pub enum Patch {
    /// Find and replace.
    Edits(Vec<Edit>),
    /// A unified diff from cargo-mutants or from a `*.patch` file.
    Diff(Diff),
}

/// A mistake in a file of the zoo, or a change that no longer applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wrong {
    /// The line in the zoo's file.
    pub line: usize,
    /// The description of the problem.
    pub what: String,
    /// The next step for the author.
    pub mend: String,
}

impl fmt::Display for Wrong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}; {}", self.line, self.what, self.mend)
    }
}

impl Patch {
    /// Parses a diff. `first` is the line number of its first line in its file.
    ///
    /// # Errors
    /// A line cannot be parsed. The error contains its number.
    pub fn parse(text: &str, first: usize) -> Result<Self, Wrong> {
        Diff::parse(text, first).map(Patch::Diff)
    }

    /// Returns the files that the patch changes, without duplicates.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        let mut paths: Vec<&str> = match self {
            Patch::Edits(edits) => edits.iter().map(|edit| edit.file.as_str()).collect(),
            Patch::Diff(diff) => diff.paths().collect(),
        };
        paths.sort_unstable();
        paths.dedup();
        paths.into_iter()
    }

    /// Returns the lines of a file that the patch changes, counted from 1 before the change.
    /// Returns none where the patch no longer applies.
    pub fn lines_in(&self, path: &str, text: &str) -> Vec<usize> {
        match self {
            Patch::Edits(edits) => {
                let here = edits.iter().filter(|edit| edit.file == path);
                here.flat_map(|edit: &Edit| -> Range<usize> { edit.lines_in(text) }).collect()
            }
            Patch::Diff(diff) => diff.lines_in(path, text),
        }
    }

    /// Applies the patch. Returns the changed files with their new content.
    ///
    /// # Errors
    /// The patch no longer applies. The error contains the place, the reason and the next step.
    pub fn apply(&self, to: &Files) -> Result<Files, Wrong> {
        match self {
            Patch::Edits(edits) => edit::apply(edits, to),
            Patch::Diff(diff) => diff.apply(to),
        }
    }

    /// Returns a string that identifies the changes. It omits the position of each edit in the
    /// zoo's file, so moving a bug within that file does not cause a new run.
    pub fn identity(&self) -> String {
        match self {
            Patch::Edits(edits) => {
                let parts = edits.iter().map(|e| (&e.file, &e.function, &e.find, &e.replace));
                format!("{:?}", parts.collect::<Vec<_>>())
            }
            Patch::Diff(diff) => format!("{diff:?}"),
        }
    }
}
