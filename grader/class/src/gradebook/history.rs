//! Keeps the first rule: a decision by hand holds only for what the instructor saw.
//!
//! A zero answers missing work, and typed days are about one attempt. So the report folder
//! remembers the [`Situation`] that each decision answers, and [`History::check`] asks for a review
//! when it has changed. A new or edited row answers the *last* report, and not the run that reads
//! it, because the instructor has written it before that run.
//!
//! An export does not say who wrote a mark. So the folder also remembers the numbers that it has
//! written, and a regrade may replace those. Any other mark needs a row that has seen it.
//!
//! Putting a mailed file into the download is a decision, too, and the next download undoes it. No
//! report can tell that from a resubmission. So all other work with a lower score needs review.
//!
//! `accept` is about a number, so it also covers new remarks on the same work and score.
//! Added points and extensions are about the student and not about the work, so they always hold.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::manual::Word;
use super::plan::Row;
use super::reported::Upload;
use super::situation::{Situation, Work};
use crate::roster::sheet::number;

/// The past of one student's cell.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct History {
    /// The marks that the grader has written or replaced, and that an export may still have.
    marks: BTreeSet<String>,
    /// The student's [overrides](Row::overrides) in the last report.
    overrides: Vec<String>,
    /// The situation in the last report.
    seen: Option<Situation>,
    /// The last situation that raised no question, or the one that a newer row answers.
    settled: Option<Situation>,
    /// The work for which the late days were typed.
    dated: Option<Work>,
    /// The last situation with a score, apart from those whose lower score still needs a decision.
    scored: Option<Situation>,
    /// The uploads whose late days have raised no question, or were accepted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    uploads: Vec<Upload>,
}

impl History {
    /// Returns true if no report has shown the student yet.
    pub(crate) fn is_new(&self) -> bool {
        self.seen.is_none()
    }

    pub(crate) fn seen(&self) -> Option<&Situation> {
        self.seen.as_ref()
    }

    /// Returns true if a group's files have counted for the student, without a question.
    pub(crate) fn has_group(&self) -> bool {
        self.settled.as_ref().is_some_and(|then| !then.group.is_empty())
    }

    /// Begins with the last report of an earlier release, for which all decisions count as made.
    pub(crate) fn adopt(&mut self, row: &Row<'_>, seen: Situation) {
        // If a row has replaced the mark, it is among `marks`. Otherwise, staff entered it later.
        let mark = seen.mark.clone().filter(|_| row.is_kept());
        self.overrides = row.overrides();
        self.settled = Some(Situation { mark, ..seen.clone() });
        self.dated = Some(seen.work.clone());
        self.seen = Some(seen);
    }

    /// Returns the situation that the student's present overrides answer.
    fn answered(&self, row: &Row<'_>) -> Option<&Situation> {
        let is_edited = row.decision.is_some() && row.overrides() != self.overrides;
        if is_edited { self.seen.as_ref() } else { self.settled.as_ref() }
    }

    /// Returns the mark in a student's cell, unless it stays or the grader may replace it.
    pub(crate) fn foreign_mark<'r>(&self, row: &'r Row<'_>) -> Option<&'r str> {
        let text = row.mark.as_deref()?;
        let mark = plain(text);
        let was_seen = self.answered(row).is_none_or(|then| then.mark.as_ref() == Some(&mark));
        let is_decided = row.is_kept() || row.decision.is_some() && was_seen;
        (!is_decided && !self.marks.contains(&mark)).then_some(text)
    }

    /// Moves on to the report that shows `now`. Returns a reason for a review for each decision
    /// that no longer fits. Each reason says what has changed, and how to end the review.
    pub(crate) fn check(&mut self, row: &Row<'_>, now: Situation, cell: Cell) -> Vec<String> {
        let is_accepted_anew = row.has_word(Word::Accept) && row.overrides() != self.overrides;
        self.follow(row, &now, is_accepted_anew);
        let lower_score = self.follow_scores(row, &now);
        let foreign_days = self.follow_uploads(row, &now, is_accepted_anew);
        let then = self.settled.as_ref().unwrap_or(&now);
        let reasons = [
            outdated_override(row, then, &now, cell),
            new_group(row, then, &now),
            lost_group(row, then, &now),
            lower_score,
            self.outdated_days(&now, cell),
            foreign_days.filter(|_| cell.counts_days && row.typed_days.is_none()),
            self.new_mark(row, cell),
        ];
        let reasons: Vec<String> = reasons.into_iter().flatten().collect();
        if reasons.is_empty() || self.settled.is_none() {
            self.settled = Some(now.clone());
        }
        self.seen = Some(now);
        reasons
    }

    fn outdated_days(&self, now: &Situation, cell: Cell) -> Option<String> {
        let days = now.typed_days.filter(|_| cell.counts_days && now.number.is_some())?;
        let dated = self.dated.as_ref().filter(|dated| !dated.is_same(&now.work))?;
        let when =
            if dated.upload.is_empty() { "before any work had arrived" } else { "for other work" };
        Some(format!(
            "the work is now {}, but the {days} in its `late days` was typed {when}; correct that \
             cell, or accept the score anew",
            now.work.upload
        ))
    }

    /// Notes the work that has a score now. Returns the reason for a review instead, if that is
    /// other work with a lower score.
    fn follow_scores(&mut self, row: &Row<'_>, now: &Situation) -> Option<String> {
        let number = now.number?;
        // A decision that has not seen this work gets a review of its own.
        if row.decision.is_none()
            && let Some(last) = self.scored.as_ref().filter(|last| !last.work.is_same(&now.work))
            && let Some(higher) = last.number.filter(|last| *last > number)
        {
            return (!row.is_excused).then(|| {
                format!(
                    "other work has a lower score: {}, with {number:.2}, replaces {}, with \
                     {higher:.2}; put the replaced work into the download again, or accept the \
                     lower score with --override",
                    now.work.upload, last.work.upload
                )
            });
        }
        self.scored = Some(now.clone());
        None
    }

    /// Notes the upload that the roster describes. Returns the reason for a review instead, if its
    /// late days may be those of other work.
    fn follow_uploads(
        &mut self,
        row: &Row<'_>,
        now: &Situation,
        is_accepted_anew: bool,
    ) -> Option<String> {
        let upload = Upload::of(row, now)?;
        if let Some(known) = self.uploads.iter_mut().find(|known| known.is_same(&upload)) {
            *known = upload;
            return None;
        }
        let was_seen = self.seen.as_ref().is_some_and(|seen| seen.work.is_same(&now.work));
        let doubt = self.uploads.iter().find_map(|earlier| upload.doubt(earlier));
        if doubt.is_some() && !(is_accepted_anew && was_seen) {
            return doubt;
        }
        self.uploads.push(upload);
        None
    }

    fn new_mark(&self, row: &Row<'_>, cell: Cell) -> Option<String> {
        let total = cell.total.map(|total| format!("{total:.2}"));
        let mark = self.foreign_mark(row).filter(|mark| Some(plain(mark)) != total)?;
        let score = total.map(|total| format!(", but the score is {total}")).unwrap_or_default();
        let next = match row.decision {
            Some(_) => "change the student's row for --override to `keep`, or else edit its reason",
            None => "write `keep` for --override",
        };
        Some(format!(
            "the roster has the mark {mark:?}, which this report did not write{score}; if that mark counts, {next}"
        ))
    }

    /// Notes the decisions and the imports since the last report.
    fn follow(&mut self, row: &Row<'_>, now: &Situation, is_accepted_anew: bool) {
        self.settled = self.answered(row).cloned();
        self.overrides = row.overrides();
        if self.scored.is_none() {
            self.scored = self.seen.clone().filter(|seen| seen.number.is_some());
        }
        let seen = self.seen.as_ref().unwrap_or(now);
        if self.is_new() || seen.typed_days != now.typed_days {
            self.dated = Some(now.work.clone());
        } else if is_accepted_anew {
            self.dated = Some(seen.work.clone());
        }
        if seen.work.becomes(&now.work) {
            let situations = self.settled.iter_mut().chain(&mut self.scored);
            let known = situations.map(|then| &mut then.work).chain(&mut self.dated);
            let known = known.chain(self.uploads.iter_mut().map(|upload| &mut upload.work));
            known.filter(|work| work.is_same(&seen.work)).for_each(|work| *work = now.work.clone());
        }
        // The platform has a newer number of ours, so an older one can only come back from staff.
        if let Some(mark) = now.mark.as_ref().filter(|mark| self.marks.contains(*mark))
            && now.mark != seen.mark
        {
            self.marks = BTreeSet::from([mark.clone()]);
        }
    }

    /// Remembers that `points` were written over a mark, or into an empty cell.
    pub(crate) fn add(&mut self, points: f64, mark: Option<&str>) {
        self.marks.extend(mark.map(plain).into_iter().chain([format!("{points:.2}")]));
    }
}

/// The origin of the number for a student's cell, in the column's points.
#[derive(Clone, Copy)]
pub(super) struct Cell {
    /// The score that replaces that of the tests.
    pub set: Option<f64>,
    /// True if late days would cost points.
    pub counts_days: bool,
    /// The number that the cell gets without a review.
    pub total: Option<f64>,
}

/// Returns the reason for a review if the student has a score, `accept` or `keep` that is outdated.
fn outdated_override(
    row: &Row<'_>,
    then: &Situation,
    now: &Situation,
    cell: Cell,
) -> Option<String> {
    row.decision?;
    let change = if !then.work.is_same(&now.work) {
        new_work(then, now)
    } else if let Some(doubt) = now.doubts.iter().find(|doubt| !then.doubts.contains(doubt)) {
        format!("other files have arrived ({doubt})")
    } else if row.is_kept() {
        outdated_mark(then, now)?
    } else {
        let (set, number) = cell.set.zip(now.number).filter(|_| now.number != then.number)?;
        (number > set + 0.005).then(|| format!("the grader's score has become {number:.2}"))?
    };
    let next = if row.is_shared {
        "its row for --override is for the whole group, so edit its reason if it holds for all \
         members, or else replace it with rows for those members to whom it applies"
    } else {
        "delete its row for --override, or edit its reason if it still holds"
    };
    Some(format!("since the decision {}, {change}; {next}", row.overrides().join(" and ")))
}

/// Says what has changed for a mark that the instructor has decided to keep, if that matters.
fn outdated_mark(then: &Situation, now: &Situation) -> Option<String> {
    let Some(mark) = &now.mark else {
        return Some(format!("the mark {:?} has vanished from the roster", then.mark.as_ref()?));
    };
    let total = now.total?;
    let has_risen = then.total.map_or(now.number > then.number, |before| total > before);
    (has_risen && total > number(mark)?).then(|| {
        format!("the grader's score has become {total:.2}, which is above the mark {mark}")
    })
}

/// Explains missing work if an earlier report gave the student a group's files.
fn lost_group(row: &Row<'_>, then: &Situation, now: &Situation) -> Option<String> {
    let had_files = !then.group.is_empty() && !then.work.upload.is_empty();
    (had_files && row.is_missing()).then(|| format!(
        "it had the files of the group {}; check the roster's column `group`, and that {} is in \
         the download",
        now.group, then.work.upload
    ))
}

fn new_group(row: &Row<'_>, then: &Situation, now: &Situation) -> Option<String> {
    let has_changed =
        !then.group.is_empty() && then.group.to_lowercase() != now.group.to_lowercase();
    let needs_no_number = row.is_excused && row.decision.is_none();
    (has_changed && !needs_no_number).then(|| format!(
        "its group was {}, and is now {}; correct the roster, or confirm the change with a new or edited row for --override",
        then.group, now.group
    ))
}

/// Says how the work has changed.
fn new_work(then: &Situation, now: &Situation) -> String {
    let name = &now.work.upload;
    let score = match now.number {
        Some(number) => format!("with the score {number:.2}"),
        None => "which has no score yet".to_owned(),
    };
    match (then.work.upload.is_empty(), name.is_empty()) {
        (_, true) => "the work has vanished from the download".to_owned(),
        (true, _) => format!("work has arrived: {name}, {score}"),
        _ => format!("the work has changed: it is now {name}, {score}"),
    }
}

/// Returns a number with two decimals, and any other mark as it is.
pub(super) fn plain(mark: &str) -> String {
    number(mark).map_or_else(|| mark.to_owned(), |points| format!("{points:.2}"))
}
