//! Ties the late days that a roster reports to the work that they are about.
//!
//! Moodle's worksheet describes a student's last upload, whatever is in the download. So if the
//! instructor puts punctual work back, or adds mailed work, it would get that upload's late days. A
//! report folder therefore remembers which work it has seen with each description.

use serde::{Deserialize, Serialize};

use super::plan::Row;
use super::situation::{Situation, Work};
use crate::inbox::Entry;
use crate::roster::{Roster, Student};

/// Returns the words that tell a student's uploads apart, if only the roster dates them.
pub(super) fn words(roster: &Roster, student: &Student, entry: &Entry) -> Option<String> {
    if entry.time.is_some() {
        return None;
    }
    // The lateness comes second, because it also changes with the deadline.
    if !student.time.is_empty() {
        return Some(student.time.clone());
    }
    roster.reports_lateness().then(|| format!("{} min late", student.late_minutes.unwrap_or(0.0)))
}

/// Graded work, with the roster's description at that time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Upload {
    pub work: Work,
    words: String,
    late_days: f64,
}

impl Upload {
    /// Returns the student's present upload, if it is graded and the roster describes it.
    pub(crate) fn of(row: &Row<'_>, now: &Situation) -> Option<Self> {
        let words = row.reported.clone().filter(|_| now.number.is_some())?;
        Some(Upload { work: now.work.clone(), words, late_days: row.late_days.unwrap_or(0.0) })
    }

    pub(crate) fn is_same(&self, other: &Upload) -> bool {
        self.words == other.words && self.has_work_of(other)
    }

    fn has_work_of(&self, other: &Upload) -> bool {
        self.work.is_same(&other.work) || self.work.has_same_files(&other.work)
    }

    /// Returns the reason for a review if an `earlier` upload shows that the late days may be those
    /// of other work.
    pub(crate) fn doubt(&self, earlier: &Upload) -> Option<String> {
        let sign = if self.has_work_of(earlier) {
            (earlier.late_days < self.late_days).then_some("this work had arrived earlier")?
        } else {
            let is_taken = self.words == earlier.words && self.late_days > 0.0;
            is_taken.then_some("they were reported for other work")?
        };
        Some(format!(
            "its late days are {} by the roster, but {sign}; enter its `late days` in the roster, \
             which may be 0, or accept the score anew",
            self.late_days
        ))
    }
}
