//! The facts that a report shows about a student, and on which the instructor decides.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::Gradebook;
use super::history::{History, plain};
use super::plan::{Plan, Row};
use crate::record::{self, GradingResult, Score};
use crate::regrade::{self, CHANGED, STALE};
use crate::{sum, tracks};

/// A student's situation in one report.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Situation {
    pub work: Work,
    /// The doubts about which of the student's files count.
    pub doubts: Vec<String>,
    /// The last group whose files have counted for the student, or an empty string.
    pub group: String,
    /// The tests' points less the late days, in the column's points, if the work is graded.
    pub number: Option<f64>,
    /// The same with the added points. Reports before 0.1.21 did not save it.
    pub total: Option<f64>,
    pub typed_days: Option<f64>,
    /// The mark in the export, [made plain](plain).
    pub mark: Option<String>,
}

/// Identifies a submission, or its absence.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Work {
    /// The name in the download, or an empty string.
    pub upload: String,
    /// The hash of the sources or the reason for their refusal, or `None` until they are graded.
    sources: Option<String>,
    /// The version of the course, on which that hash depends.
    version: String,
    /// The [checksum](crate::inbox::checksum) of the files. Releases before 0.1.27 did not save it.
    checksum: Option<u32>,
}

impl Work {
    pub(crate) fn is_same(&self, other: &Work) -> bool {
        self.sources == other.sources && (self.sources.is_some() || self.may_be(other))
    }

    /// Returns true if both are known to come from the same files, whatever their hashes are.
    pub(crate) fn has_same_files(&self, other: &Work) -> bool {
        self.checksum.is_some() && self.checksum == other.checksum
    }

    /// Returns true if neither the name nor the checksum shows other files.
    fn may_be(&self, other: &Work) -> bool {
        let checksums = self.checksum.zip(other.checksum);
        self.upload == other.upload && checksums.is_none_or(|(ours, theirs)| ours == theirs)
    }

    /// Returns true if the `next` report has this work under another hash. That happens when
    /// the work is graded for the first time, or with another version of the course.
    pub(crate) fn becomes(&self, next: &Work) -> bool {
        self.may_be(next) && (self.sources.is_none() || self.version != next.version)
    }
}

impl Plan<'_> {
    /// Returns the present situation of a student. `seen` is that of the last report.
    pub(super) fn situation(
        &self,
        row: &Row<'_>,
        record: &Score,
        seen: Option<&Situation>,
    ) -> Situation {
        let has_flag = |flag: &str| record.flags.iter().any(|other| other == flag);
        let mut work = Work {
            upload: row.entry.upload.clone(),
            sources: None,
            version: tracks::version(&record.conditions).to_owned(),
            checksum: row.entry.checksum,
        };
        // A stale record was not compared with the download, so its hash tells nothing.
        let stale = seen.map(|seen| &seen.work).filter(|_| has_flag(STALE));
        let has_new_files = stale.is_some_and(|earlier| !earlier.may_be(&work));
        work.sources = match &record.result {
            _ if has_flag(CHANGED) || has_new_files => None,
            GradingResult::Refused { why } => Some(why.clone()),
            _ => Some(record.sources.clone()),
        };
        let kept_percent = 100.0 - self.deduction(row.late_days.unwrap_or(0.0));
        let number = (record.points + record.extra) * kept_percent / 100.0 * self.factor();
        let added: f64 = row.added.iter().map(|added| added.points).sum();
        let is_graded = work.sources.is_some() && record.result == GradingResult::Graded;
        let work = stale.filter(|_| !has_new_files).cloned().unwrap_or(work);
        // The files of a group that is in question have not counted.
        let has_no_group = row.entry.group.is_empty() || self.new_member(row).is_some();
        let group = match seen {
            Some(seen) if has_no_group => seen.group.clone(),
            _ => row.entry.group.clone(),
        };
        Situation {
            work,
            doubts: row.entry.flags.clone(),
            group,
            number: is_graded.then(|| sum::round(number)),
            total: is_graded.then(|| sum::round((number + added).max(0.0))),
            typed_days: row.typed_days,
            mark: row.mark.as_deref().map(plain),
        }
    }
}

impl Gradebook {
    /// Takes the situations from the last reports, if their release did not save any.
    pub(super) fn adopt_situations(&mut self, out: &Path) {
        let mut sources = regrade::published_sources(out);
        sources.retain(|id, _| self.history.get(id).is_none_or(History::is_new) && self.lists(id));
        // A damaged record is graded again, and a refused roster is replaced. Neither stops a run.
        let records = record::load(out, |id| sources.contains_key(id)).unwrap_or_default();
        let Some(Ok(plan)) = records.first().map(|record| self.plan(record.worth)) else { return };
        let mut history = self.history.clone();
        for mut record in records {
            // An interrupted run may have replaced the record since then.
            record.sources.clone_from(&sources[&record.id]);
            let row = &plan.rows[record.id.as_str()];
            let situation = plan.situation(row, &record, None);
            history.entry(record.id).or_default().adopt(row, situation);
        }
        self.history = history;
    }
}
