//! Tells the grader's own marks in an export from the marks that staff have entered.
//!
//! An export does not say who wrote a mark. So the report folder remembers every number that it has
//! written for a student, and a regrade may replace those. Any other mark needs a decision. A
//! decision covers only the mark that it first replaced, because staff may enter another one later.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::manual::Manual;
use crate::roster::sheet::number;

/// The past of one student's cell.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct History {
    /// The marks that the grader has written or replaced.
    marks: BTreeSet<String>,
    /// The row of the overrides with which the last number was written.
    decision: Option<Manual>,
}

impl History {
    /// Returns true if the grader may write any number over this mark.
    pub fn allows(&self, mark: &str, decision: Option<&Manual>) -> bool {
        self.marks.contains(&plain(mark))
            || decision.is_some() && decision != self.decision.as_ref()
    }

    /// Remembers that `points` were written over a mark, or into an empty cell.
    pub fn add(&mut self, points: f64, mark: Option<&str>, decision: Option<&Manual>) {
        self.marks.extend(mark.map(plain).into_iter().chain([format!("{points:.2}")]));
        self.decision = decision.cloned();
    }
}

/// Returns a number with two decimals, and any other mark as it is.
pub(super) fn plain(mark: &str) -> String {
    number(mark).map_or_else(|| mark.to_owned(), |points| format!("{points:.2}"))
}
