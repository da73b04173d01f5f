//! Applies a plan to the records of the tests, and writes the reports.
//!
//! The order is: the tests' points, less the late days, or the override; then the added points. An
//! acceptance is about the number before that last step, so it outlasts new tables of points. It
//! says nothing about an outdated record, whose number only grading can find. At the end, the
//! student's [`History`] checks that the decisions still fit.
//!
//! Each result has two versions. The instructor's has all reasons for a review. The student's lacks
//! those that tell the instructor what to do, or that name the files of other students.
//!
//! Only [`Plan::apply`] makes a number for a cell, and it makes none while the score has any reason
//! for a review. So a new kind of doubt only has to add a flag.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use super::history::{Cell, History, plain};
use super::manual::{Manual, Word};
use super::plan::{Plan, Row};
use crate::record::{self, GradingResult, Score};
use crate::report::page::Column;
use crate::roster::target::Mark;
use crate::roster::uploads::Download;
use crate::text::printable;
use crate::{regrade, report, sum};

const LOCKED: &str = "Moodle says that its grade cannot be changed, so an import would skip it; \
    remove the lock or the override in Moodle's gradebook and export again, or write `keep` for \
    --override";

/// The final result of an entry.
pub(crate) struct Final {
    /// The score for the instructor.
    pub score: Score,
    /// The score for the student.
    pub public: Score,
    /// The descriptions of late days and points by hand.
    pub adjustments: Vec<String>,
    /// The number for the roster's column, unless a person must decide first.
    cell: Option<f64>,
    /// The same number, also while it waits for a review.
    total: Option<f64>,
    /// The row for `--override` that would end the review, unless its reasons name another step.
    advice: Option<String>,
    /// The past of the student's cell, including this report.
    history: History,
}

/// A student's result, in the column's points.
#[derive(Clone, Copy)]
struct Numbers {
    /// The number before the added points.
    tests: f64,
    total: f64,
    /// True if the added points look like a typing error. Only the total can then be accepted.
    is_odd: bool,
}

impl Numbers {
    fn proposal(self) -> f64 {
        if self.is_odd { self.total } else { self.tests }
    }
}

impl Plan<'_> {
    /// Returns the percentage of the earned points that late days cost.
    pub(super) fn deduction(&self, days: f64) -> f64 {
        (days * self.penalty()).min(100.0)
    }

    /// Applies late days and points by hand to a record.
    pub(crate) fn apply(&self, record: &Score) -> Final {
        let (mut score, mut adjustments) = (record.clone(), Vec::new());
        let mut private: Vec<String> =
            score.flags.extract_if(.., |f| f == regrade::STALE).collect();
        if score.points + score.extra <= 0.0 && score.worth > 0 && !record.needs_a_person() {
            score.flags.push("no test passes; check that the right files were handed in".into());
        }
        let row = self.rows.get(record.id.as_str());
        let numbers =
            row.and_then(|row| self.adjust(row, &mut score, &mut adjustments, &mut private));
        // An override needs no record.
        let is_outdated = regrade::is_outdated(record) && row.is_none_or(|row| row.set.is_none());
        let mut is_decided = row.is_some_and(|row| row.set.is_some());
        if let Some((row, numbers)) = row.zip(numbers)
            && (!is_outdated || row.has_word(Word::Keep))
        {
            is_decided |= apply_word(row, numbers, &mut score, &mut private);
        }
        if row.is_some_and(|row| row.is_excused && row.set.is_none()) {
            // No answer could change the cell.
            score.notes.append(&mut score.flags);
            private.clear();
        }
        let (history, changes) =
            row.map(|row| self.changes(row, record, numbers)).unwrap_or_default();
        // The reason for the review of a decision says how to end it.
        let needs_advice = !is_decided || changes.is_empty();
        private.extend(changes);
        if !needs_advice && !regrade::is_outdated(record) {
            // The outdated decision has turned these into notes, but the next one must know them.
            private.extend(record.flags.clone());
        }
        private.extend(row.into_iter().flat_map(|row| row.doubts.clone()));
        let is_skipped = row.zip(numbers).is_some_and(|(row, numbers)| is_skipped(row, numbers));
        private.extend(is_skipped.then(|| LOCKED.to_owned()));
        score.notes.splice(..0, adjustments.clone());
        let mut public = self.for_students(&score);
        // With --out-of, the added points are for other work, so they are not part of "8 of 8".
        if let Some((row, numbers)) = row.zip(numbers)
            && self.book.rules.out_of.is_some()
            && added(row) > 0.0
        {
            public.points = sum::round((score.points - added(row) / self.factor()).max(0.0));
            let note =
                format!("with the added points, the total is {}", self.written(numbers.total));
            public.notes.insert(adjustments.len(), note);
        }
        if !private.is_empty() {
            public.flags.push("the instructor checks this result before it counts".into());
        }
        score.flags.extend(private);
        let total = numbers.map(|numbers| numbers.total);
        let numbers = numbers.filter(|_| row.is_some_and(|row| !row.is_kept()));
        let cell = numbers.filter(|_| !score.needs_a_person()).map(|numbers| numbers.total);
        let advice = match numbers.map(Numbers::proposal) {
            _ if !needs_advice || is_outdated || is_skipped => None,
            _ if row.is_none_or(|row| !row.doubts.is_empty()) => None,
            Some(number) => Some(format!("If the score is right, write `accept {number:.2}`")),
            None => Some("To decide by hand, write a score such as 0, or `keep`,".into()),
        };
        Final { score, public, adjustments, cell, total, advice, history }
    }

    /// Returns a student's history with this record, and the reasons why a decision no longer fits.
    fn changes(
        &self,
        row: &Row<'_>,
        record: &Score,
        numbers: Option<Numbers>,
    ) -> (History, Vec<String>) {
        let mut history = self.history(row);
        let now = self.situation(row, record, history.seen());
        let cell = Cell {
            set: row.set.map(|(_, points)| points * self.factor()),
            counts_days: self.penalty() > 0.0 && row.set.is_none() && !row.is_kept(),
            total: numbers.map(|numbers| numbers.total),
        };
        let mut changes = history.check(row, now, cell);
        changes.extend(self.new_member(row));
        (history, changes)
    }

    /// Returns a number for the column, such as `95.00 of 100`.
    fn written(&self, number: f64) -> String {
        let most = self.maximum().map(|most| format!(" of {most}")).unwrap_or_default();
        format!("{number:.2}{most}")
    }

    /// Returns true if points that are added to a score look like a typing error.
    fn is_implausible(&self, added: f64, score: &Score) -> bool {
        let (full, earned) = (self.worth * self.factor(), score.points * self.factor());
        let room = self
            .maximum()
            .map_or(full, |most| most - if most > full + 1e-9 { full.max(earned) } else { earned });
        added > room.max(0.0) + 1e-9 || -added > full + 1e-9
    }

    /// Changes the points of a score. Returns the numbers before rounding, if it was graded.
    fn adjust(
        &self,
        row: &Row<'_>,
        score: &mut Score,
        adjustments: &mut Vec<String>,
        private: &mut Vec<String>,
    ) -> Option<Numbers> {
        score.notes.extend(row.entry.notes.clone());
        if let Some((set, points)) = row.set {
            // A person has decided, so the reasons for a review become notes.
            score.notes.extend(score.reasons());
            score.flags.clear();
            private.clear();
            let maximum = self.maximum().unwrap_or(0.0);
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
        if score.result != GradingResult::Graded {
            // A submission that has fooled the judge needs a look, even if its student is excused.
            let is_void = matches!(score.result, GradingResult::Void { .. });
            if !row.is_kept() || is_void && !row.has_word(Word::Keep) {
                return None;
            }
            // The cell stays, so nobody has to find a score.
            score.notes.extend(score.reasons());
            score.flags.clear();
            score.result = GradingResult::Graded;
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
        let (tests, is_odd) = (score.points + score.extra, self.is_implausible(added(row), score));
        if is_odd {
            private.push(format!("{:+} added points do not fit the scale; check them", added(row)));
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
        if row.is_excused && row.set.is_none() {
            score.notes.push("the student is excused, so these points do not count".into());
        }
        let limit = self.target.as_ref().and_then(|t| t.maximum.filter(|_| t.is_capped));
        let [tests, total] =
            [tests, total].map(|sum| (sum * self.factor()).min(limit.unwrap_or(f64::MAX)) + 0.0);
        Some(Numbers { tests, total, is_odd })
    }

    fn for_students(&self, score: &Score) -> Score {
        match self.book.rules.feedback {
            Some(super::Feedback::Full) => score.clone(),
            Some(super::Feedback::Partial) | None => report::withheld::of(score),
        }
    }

    /// Returns the score on a student's page, which begins with the gradebook's number if that differs.
    fn page_of(&self, result: &Final) -> Score {
        let mut page = result.public.clone();
        let cell = result
            .cell
            .filter(|cell| (cell - page.points).abs() > 0.005 && self.out_of().is_some());
        page.notes
            .splice(..0, cell.map(|cell| format!("the gradebook gets {}", self.written(cell))));
        page
    }

    /// Writes all reports for these records. Returns the final scores.
    pub(crate) fn publish(
        &self,
        out: &Path,
        records: &[Score],
        say: &dyn Fn(&str),
    ) -> Result<Vec<Score>> {
        let finals: Vec<Final> = records.iter().map(|record| self.apply(record)).collect();
        let scores: Vec<Score> = finals.iter().map(|result| result.score.clone()).collect();
        let public: Vec<Score> = finals.iter().map(|result| self.page_of(result)).collect();
        let mut book = self.book.clone();
        let (mut pages, mut marks) = (Vec::new(), BTreeMap::new());
        let records: Vec<Score> = records.iter().map(|record| self.for_students(record)).collect();
        for ((result, record), page) in finals.iter().zip(&records).zip(&public) {
            let Some(row) = self.rows.get(record.id.as_str()) else { continue };
            let is_certain = row.doubts.is_empty() || row.entry.row.is_none();
            if is_certain {
                pages.push((row.entry, page, record));
            }
            let mut history = result.history.clone();
            if let Some(points) = result.cell.filter(|_| row.entry.row.is_some()) {
                history.add(points, row.mark.as_deref());
            }
            book.history.insert(record.id.clone(), history);
            let is_held =
                result.score.result == GradingResult::Graded && result.score.needs_a_person();
            let comment = if is_certain && !is_held {
                comment(&result.public)
            } else {
                "not graded yet".into()
            };
            // A mark that stays keeps its comment.
            let comment = (result.cell.is_some() || row.mark.is_none()).then_some(comment);
            marks.extend(row.entry.row.map(|at| (at, Mark { points: result.cell, comment })));
        }
        book.save(out)?;
        let column = self.out_of().map(|out_of| Column {
            most: self.maximum().unwrap_or_else(|| {
                finals.iter().filter_map(|f| f.cell).fold(out_of, f64::max).ceil()
            }),
            cells: finals.iter().map(|result| (result.public.points, result.cell)).collect(),
        });
        report::write(out, &scores, &public, column.as_ref())?;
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
        let basis = |result: &Final| regrade::Basis {
            adjustment: Some(result.adjustments.join("; ")).filter(|all| !all.is_empty()),
            out_of: self.out_of(),
            total: result.total,
        };
        say(&regrade::log_changes(out, &scores, &Vec::from_iter(finals.iter().map(basis)))?);
        for Final { score, advice, .. } in finals.iter().filter(|f| f.score.needs_a_person()) {
            say(&format!("review: {}: {}\n", score.id, printable(&score.reasons().join("; "))));
            if let Some(advice) = advice.as_ref().filter(|_| self.target.is_some()) {
                say(&format!(
                    "  The cell is unchanged. {advice} for --override.\n  \
                     docs/src/rosters.md, \"End a review\", shows that file, and how to give another score.\n"
                ));
            }
        }
        say(&self.stray_reviews());
        Ok(scores)
    }
}

/// Applies `accept` or `keep`, which turns the reasons for a review into notes. Returns false if
/// the student has no such row, or if it accepts another number.
fn apply_word(
    row: &Row<'_>,
    numbers: Numbers,
    score: &mut Score,
    private: &mut Vec<String>,
) -> bool {
    let Some(Manual { word: Some(word), points, reason, .. }) = row.decision else { return false };
    let [accepted, total, proposal] =
        [*points, numbers.total, numbers.proposal()].map(|number| format!("{number:.2}"));
    if *word == Word::Accept && accepted != total && accepted != proposal {
        private.push(format!("{accepted} was accepted, but the score is now {proposal}"));
        return false;
    }
    let what = match word {
        Word::Accept => "the instructor accepted this result",
        Word::Keep => "the mark in the gradebook counts instead of these points",
    };
    score.notes.push(format!("{what}: {reason}"));
    score.notes.append(&mut score.flags);
    private.clear();
    true
}

/// Returns true if the platform would ignore a number that differs from its mark.
fn is_skipped(row: &Row<'_>, numbers: Numbers) -> bool {
    let has_it = row.mark.as_deref().map(plain) == Some(format!("{:.2}", numbers.total));
    row.is_locked && !row.is_kept() && !has_it
}

/// Returns the sum of a student's added points, in the column's points.
pub(super) fn added(row: &Row<'_>) -> f64 {
    row.added.iter().map(|added| added.points).sum()
}

fn comment(score: &Score) -> String {
    let points = match score.result {
        GradingResult::Graded => format!("{:.2} of {} points", score.points, score.worth),
        _ => "not graded".to_owned(),
    };
    [vec![points], score.reasons(), score.notes.clone()].concat().join("; ")
}
