//! Applies a plan to the records of the tests, and writes the reports.
//!
//! The order is: the tests' points, less the late days, or the override; then the added points.
//! Each result has two versions. The instructor's has all reasons for a review. The student's lacks
//! those that tell the instructor what to do, or that name the files of other students.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use super::plan::{Plan, Row};
use crate::record::{self, GradingResult, Score};
use crate::roster::target::Mark;
use crate::roster::uploads::Download;
use crate::text::printable;
use crate::{regrade, report, sum};

/// The final result of an entry.
pub(crate) struct Final {
    /// The score for the instructor.
    pub score: Score,
    /// The score for the student.
    public: Score,
    /// The descriptions of late days and points by hand.
    pub adjustments: Vec<String>,
    /// The number for the roster's column, unless a person must decide first.
    cell: Option<f64>,
}

impl Plan<'_> {
    /// Returns the percentage of the earned points that late days cost.
    pub(super) fn deduction(&self, days: f64) -> f64 {
        (days * self.penalty()).min(100.0)
    }

    /// Applies late days and points by hand to a record.
    pub fn apply(&self, record: &Score) -> Final {
        let (mut score, mut adjustments) = (record.clone(), Vec::new());
        let mut private: Vec<String> =
            score.flags.extract_if(.., |f| f == regrade::STALE).collect();
        if score.points + score.extra <= 0.0 && score.worth > 0 && !record.needs_a_person() {
            score.flags.push("no test passes; check that the right files were handed in".into());
        }
        let row = self.rows.get(record.id.as_str());
        let total =
            row.and_then(|row| self.adjust(row, &mut score, &mut adjustments, &mut private));
        score.notes.splice(..0, adjustments.clone());
        let mut public = score.clone();
        if !private.is_empty() {
            public.flags.push("the instructor checks this result before it counts".into());
        }
        score.flags.extend(private);
        let limit = self.target.as_ref().and_then(|t| t.maximum.filter(|_| t.is_capped));
        let cell = total.map(|total| (total * self.factor()).min(limit.unwrap_or(f64::MAX)));
        Final { score, public, adjustments, cell }
    }

    /// Changes the points of a score. Returns their sum before rounding, if it may be written.
    fn adjust(
        &self,
        row: &Row<'_>,
        score: &mut Score,
        adjustments: &mut Vec<String>,
        private: &mut Vec<String>,
    ) -> Option<f64> {
        score.notes.extend(row.entry.notes.clone());
        if let Some((set, points)) = row.set {
            // A person has decided, so the reasons for a review become notes.
            score.notes.extend(score.reasons());
            score.flags.clear();
            private.clear();
            let maximum = self.target.as_ref().and_then(|t| t.maximum).unwrap_or(0.0);
            if points > f64::from(score.worth).max(maximum / self.factor()) + 1e-9 {
                private.push(format!("the override exceeds {} points; check it", score.worth));
            } else if score.points > points {
                score.notes.push(format!("the tests gave {:.2} points", score.points));
            }
            (score.points, score.extra, score.result) = (points, 0.0, GradingResult::Graded);
            let scale = set.out_of.map(|most| format!(" of {most}")).unwrap_or_default();
            let (points, reason) = (set.points, &set.reason);
            adjustments
                .push(format!("the instructor set the points to {points:.2}{scale}: {reason}"));
        }
        private.extend(row.doubts.clone());
        if score.result != GradingResult::Graded {
            return None;
        }
        let days = row.late_days.filter(|_| row.set.is_none()).unwrap_or(0.0);
        let percent = self.deduction(days);
        if percent > 0.0 {
            for points in [&mut score.points, &mut score.extra] {
                *points *= (100.0 - percent) / 100.0;
            }
            let unit = if days > 1.0 { "days" } else { "day" };
            adjustments.push(format!("{days} {unit} late, which costs {percent}% of the points"));
        }
        if percent >= 100.0 {
            private.push("no points are left after the late days; check the roster".into());
        }
        if row.is_only_marked_late() {
            score.notes.push("Canvas marks it as late; the grader deducted nothing".into());
        }
        for added in &row.added {
            score.points += added.points / self.factor();
            let unit = if self.out_of().is_some() { " in the gradebook" } else { "" };
            let (points, reason) = (added.points, &added.reason);
            adjustments.push(format!("the instructor added {points:.2} points{unit}: {reason}"));
        }
        score.points = score.points.max(-score.extra);
        let total = score.points + score.extra;
        (score.points, score.extra) = (sum::round(score.points), sum::round(score.extra));
        let is_excused = row.is_excused && row.set.is_none();
        if is_excused {
            score.notes.push("the student is excused, so these points do not count".into());
        }
        (row.doubts.is_empty() && !is_excused).then_some(total + 0.0)
    }

    /// Writes all reports for these records. Returns the final scores.
    pub fn publish(&self, out: &Path, records: &[Score], say: &dyn Fn(&str)) -> Result<Vec<Score>> {
        let finals: Vec<Final> = records.iter().map(|record| self.apply(record)).collect();
        let (scores, public): (Vec<_>, Vec<_>) =
            finals.iter().map(|result| (result.score.clone(), result.public.clone())).unzip();
        self.book.save(out)?;
        report::write_for(out, &scores, &public)?;
        let (mut pages, mut marks) = (Vec::new(), BTreeMap::new());
        for (result, record) in finals.iter().zip(records) {
            let Some(row) = self.rows.get(record.id.as_str()) else { continue };
            let is_certain = row.doubts.is_empty() || row.entry.row.is_none();
            if is_certain {
                pages.push((row.entry, &result.public, record));
            }
            let comment =
                if is_certain { comment(&result.public) } else { "not graded yet".into() };
            marks.extend(row.entry.row.map(|at| (at, Mark { points: result.cell, comment })));
        }
        let uploads = self.book.entries.iter().map(|entry| entry.upload.as_str());
        let download = Download::of(self.roster.as_ref(), uploads);
        record::write(&out.join("feedback.zip"), report::feedback::archive(&pages, download)?)?;
        if let Some((roster, target)) = self.roster.as_ref().zip(self.target.as_ref()) {
            let name = roster.file_name();
            record::write(&out.join(name), roster.filled(target, &marks)?)?;
            say(&format!(
                "{name} has the points of {} of {} students in the column {:?}.\n",
                marks.values().filter(|mark| mark.points.is_some()).count(),
                roster.students.len(),
                target.title
            ));
        }
        let joined = |result: &Final| Some(result.adjustments.join("; ")).filter(|a| !a.is_empty());
        say(&regrade::log_changes(out, &scores, &Vec::from_iter(finals.iter().map(joined)))?);
        for score in scores.iter().filter(|score| score.needs_a_person()) {
            say(&format!("review: {}: {}\n", score.id, printable(&score.reasons().join("; "))));
        }
        Ok(scores)
    }
}

fn comment(score: &Score) -> String {
    let points = match score.result {
        GradingResult::Graded => format!("{:.2} of {} points", score.points, score.worth),
        _ => "not graded".to_owned(),
    };
    [vec![points], score.reasons(), score.notes.clone()].concat().join("; ")
}
