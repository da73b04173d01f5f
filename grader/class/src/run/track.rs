//! Grades the submissions of one track: prepares its workshop, and takes one entry after the other.

use std::collections::BTreeMap;
use std::fs;
use std::time::Instant;

use anyhow::Result;
use grader::grading::report::progress::Progress;
use grader::grading::verdict::{Outcome, Status};
use grader::model::workspace::Workspace;

use super::{Plan, checks, workshop};
use crate::gradebook::Gradebook;
use crate::inbox::Entry;
use crate::intake::{Accepted, Intake};
use crate::record::{self, GradingResult, Score, Times, Verdict, score_file};
use crate::sandbox::Kind;
use crate::submission::Grading;
use crate::{folders, regrade, sum};

/// The flag of a score that the run's time limit has cut short.
const OUT_OF_TIME: &str =
    "the grader ran out of time, so some tests are undecided; this submission needs a regrade";

/// A run in progress, over all tracks.
pub(crate) struct Running<'a> {
    pub plan: &'a Plan,
    pub book: &'a Gradebook,
    pub progress: &'a Progress,
    pub say: &'a dyn Fn(&str),
    /// The time at which no more submissions are built or tested.
    pub end: Option<Instant>,
    /// The secret for the sheets of the conversations, if the run makes them.
    pub conversations: Option<&'a [u8]>,
    /// The number of entries of this run.
    pub(super) entries: usize,
    pub(super) counts: Counts,
}

/// The work of a run so far.
#[derive(Default)]
pub(super) struct Counts {
    begun: usize,
    pub graded: usize,
    /// The time that the graded entries took.
    seconds: f64,
    pub reweighed: usize,
    /// See [`super::Done::same`].
    pub same: Option<bool>,
}

impl<'a> Running<'a> {
    /// Begins a run without a time limit, and without conversations.
    pub(crate) fn new(
        plan: &'a Plan,
        book: &'a Gradebook,
        progress: &'a Progress,
        say: &'a dyn Fn(&str),
    ) -> Self {
        let counts = Counts::default();
        Running { plan, book, progress, say, end: None, conversations: None, entries: 0, counts }
    }

    /// Grades entries against this reference. Returns a blank score with the current conditions.
    pub(super) fn grade_track(
        &mut self,
        workspace: Workspace,
        entries: &[&Entry],
    ) -> Result<Score> {
        let Running { book, progress, say, .. } = *self;
        let has_work = !entries.is_empty();
        let (mut workshop, plan) = workshop::open(workspace, self.plan, &book.table_paths, say)?;
        let plan = &plan;
        let private = workshop::hash_of_private_tests(&workshop.workspace)?;
        let confidential = !plan.hidden.is_empty()
            || !private.is_empty()
            || book.is_confidential()
            || self.conversations.is_some();
        if workshop.sandbox.kind == Kind::Uid && confidential {
            // Otherwise a submission could read the hidden seeds and the roster in the reports.
            folders::close_report(&plan.out)?;
        }
        book.save(&plan.out)?;
        regrade::adopt(&plan.out)?;

        let course = workshop.course.clone();
        let stages = course.select(&plan.stages)?;
        if has_work {
            workshop::make_judges(&mut workshop, plan, &stages, progress)?;
        }
        let mut grading = workshop::grading(&workshop, plan, stages, progress)?;
        let blank = grading.blank("", GradingResult::Graded);
        if has_work {
            say("building the dependencies of the submissions\n");
            workshop.warm(&grading.packages(), progress)?;
            checks::control(&mut grading, plan, say)?;
            progress.cancel_at(self.end);
            let (intake, mut by_code) = (workshop.intake(&grading.stages)?, BTreeMap::new());
            self.grade_entries(entries, &intake, &blank, &mut |accepted| {
                let (code, _) = accepted.hashes();
                grade_once(&grading, accepted, by_code.entry(code).or_default())
            })?;
            self.prepare_conversations(&grading, &intake, entries)?;
            progress.cancel_at(None);
        }
        Ok(blank)
    }

    /// Writes a record with the conditions of `blank` for each entry. Calls `grade` only for those
    /// whose earlier verdicts do not apply.
    pub(crate) fn grade_entries(
        &mut self,
        entries: &[&Entry],
        intake: &Intake,
        blank: &Score,
        grade: &mut dyn FnMut(Accepted) -> Result<(Score, Times)>,
    ) -> Result<()> {
        let plan = self.plan;
        for entry in entries {
            self.counts.begun += 1;
            let started = Instant::now();
            let kept = score_file(&plan.out, &entry.id);
            let before = fs::read(&kept).ok();
            let old = before.as_deref().filter(|_| plan.only.is_none() && !plan.fresh);
            let old: Option<Score> = old.and_then(|text| serde_json::from_slice(text).ok());
            let old = old.filter(|old| !old.flags.iter().any(|flag| flag == OUT_OF_TIME));
            let (score, mut times) = match intake.read(entry) {
                Err(why) => {
                    let result = GradingResult::Refused { why };
                    let score = Score { id: entry.id.clone(), result, ..blank.clone() };
                    if old.as_ref() == Some(&score) {
                        continue;
                    }
                    (score, Times::default())
                }
                Ok(accepted) => {
                    let (_, sources) = accepted.hashes();
                    if let Some(old) = old.filter(|old| old.sources == sources)
                        && let Some(score) = regrade::reweigh(&old, blank.clone())
                    {
                        if old.conditions != score.conditions {
                            record::write(&kept, record::json(&score))?;
                            self.counts.reweighed += 1;
                        }
                        continue;
                    }
                    let (score, times) = grade(accepted)?;
                    (Score { id: entry.id.clone(), sources, ..score }, times)
                }
            };
            (times.id, times.total) = (entry.id.clone(), started.elapsed().as_secs_f64());
            let text = record::json(&score);
            if plan.only.is_some() {
                self.counts.same = before.map(|before| before == text.as_bytes());
            }
            record::write(&kept, &text)?;
            record::write(&kept.with_file_name("times.json"), record::json(&times))?;
            self.counts.graded += 1;
            self.report(&score, times.total);
        }
        Ok(())
    }

    fn prepare_conversations(
        &self,
        grading: &Grading<'_>,
        intake: &Intake,
        entries: &[&Entry],
    ) -> Result<()> {
        let Some(secret) = self.conversations else { return Ok(()) };
        for (at, entry) in (1..).zip(entries) {
            if let Ok(accepted) = intake.read(entry)
                && grading.prepare_conversation(&entry.id, &accepted, secret, &self.plan.out)?
            {
                (self.say)(&format!(
                    "{at:>4}/{}  {}  has a new sheet of questions\n",
                    entries.len(),
                    entry.id
                ));
            }
        }
        Ok(())
    }

    /// Prints a new score, and the time that the other entries will take if all need grading.
    fn report(&mut self, score: &Score, seconds: f64) {
        self.counts.seconds += seconds;
        let (at, of) = (self.counts.begun, self.entries);
        let result = match &score.result {
            GradingResult::Graded => format!("{:.2} of {}", score.points, score.worth),
            GradingResult::Refused { why } => format!("refused: {why}"),
            GradingResult::Void { why } => format!("void: {why}"),
        };
        let flag = if score.flags.is_empty() { "" } else { "  (needs review)" };
        let minutes =
            (self.counts.seconds / self.counts.graded as f64 * (of - at) as f64 / 60.0).ceil();
        let rest = match minutes {
            _ if at == of => String::new(),
            ..120.0 => format!("; about {minutes} min left"),
            _ => format!("; about {:.1} h left", minutes / 60.0),
        };
        (self.say)(&format!("{at:>4}/{of}  {}  {result}  {seconds:.1} s{flag}{rest}\n", score.id));
    }
}

/// Grades a submission, unless the score of identical sources is `known` from this run.
fn grade_once(
    grading: &Grading<'_>,
    accepted: Accepted,
    known: &mut Option<Score>,
) -> Result<(Score, Times)> {
    let (mut score, times) = match known {
        Some(score) => (score.clone(), Times::default()),
        None => grading.grade("", &accepted.sources)?,
    };
    if known.is_none() && grading.progress.is_cancelled() {
        leave_undecided(grading, &mut score);
    }
    grading.workshop.clean()?;
    // A result that needs review may depend on the machine's load, so it is not passed on.
    *known = Some(score.clone()).filter(|score| !score.needs_a_person());
    if score.builds.iter().any(|build| build.error.contains("`cargo add ")) {
        score.notes.push("the compiler suggests `cargo add`, but a class builds with the course's dependencies only; write the code without that crate".into());
    }
    score.notes.extend(accepted.notes);
    score.flags.extend(accepted.flags);
    Ok((score, times))
}

/// Marks each test that the time limit has stopped or left out.
fn leave_undecided(grading: &Grading<'_>, score: &mut Score) {
    let undecided =
        Verdict::of(&Outcome::without_line(Status::Undecided, "the grader ran out of time"));
    for (stage, found) in grading.stages.iter().zip(&mut score.stages) {
        for test in &mut found.tests {
            if !grading.workshop.below(&stage.package).is_empty() {
                test.own.get_or_insert_with(|| undecided.clone());
            }
            let verdicts =
                [&mut test.ours].into_iter().chain(&mut test.hidden).chain(&mut test.own);
            verdicts
                .filter(|one| one.verdict == Status::NotRun)
                .for_each(|one| one.clone_from(&undecided));
        }
    }
    score.flags.push(OUT_OF_TIME.into());
    sum::settle(score);
}
