//! Finds the code that a work says came solved, so that it does not count between students.
//!
//! Two students who took a checkpoint have the same code without having seen each other's. Their
//! markers and records name its holes, but anybody can write those. So they only choose among the
//! reference's own solutions, and all of those still count against the reference. Any other code in
//! a record is a matter of [`recorded`](super::recorded).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use grader::model::cut::{Cut, cut_some};
use grader::model::markers;
use grader::model::tree::{self, Files};

use super::corpus::Starter;

/// The path of a file, and those of its holes that are solved.
type Version<'a> = (&'a str, BTreeSet<&'a str>);

/// The reference's solutions.
pub(super) struct Solutions<'a> {
    reference: &'a Files,
    starter: &'a Starter,
    /// The token sequences of the versions so far. A class has few checkpoints, and cutting is slow.
    known: Mutex<BTreeMap<Version<'a>, BTreeSet<u64>>>,
}

impl<'a> Solutions<'a> {
    pub(crate) fn new(reference: &'a Files, starter: &'a Starter) -> Self {
        Solutions { reference, starter, known: Mutex::default() }
    }

    /// Returns the hashes of the token sequences that a starter gains if these holes are solved.
    pub(crate) fn runs(&self, holes: &BTreeSet<String>) -> BTreeSet<u64> {
        let mut runs = BTreeSet::new();
        if holes.is_empty() {
            return runs;
        }
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        for path in self.reference.keys() {
            let text = tree::text(self.reference, path).unwrap_or_default();
            let ids = text.lines().filter_map(markers::begin);
            let solved: BTreeSet<&str> = ids.filter(|id| holes.contains(*id)).collect();
            if solved.is_empty() {
                continue;
            }
            let found = known.entry((path.as_str(), solved)).or_insert_with(|| {
                // The starter was cut from the same markers, so they are right.
                let cut = cut_some(text, Cut::Starter, &|id| !holes.contains(id));
                self.starter.lacks(cut.unwrap_or_default().as_bytes())
            });
            runs.extend(found.iter());
        }
        runs
    }
}
