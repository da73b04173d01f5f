//! Chooses the one failure that a student reads, and explains it.
//!
//! The stages of a package share their code, so a mistake in 2AA also fails tests of 2AB. Those
//! failures would send the student to correct code. So the grader looks for a failing *directed*
//! test, one that is not a storm, in each stage of the package in course order. It explains the
//! earliest stage that has one. Within a stage, [`StageReport::first_failure`] chooses the test.
//!
//! A stage that the run left out is *probed*: only its tests with a single seed run. These are
//! quick, and their program is already built. A probe changes neither the table, the points nor the
//! exit code. Other packages are not probed, because that would need another build.
//! Since a probe earns nothing, the probes end when one of their tests is stuck.
//!
//! If a stage is slow, an [early](crate::grading::early) explanation appears on standard error.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use anyhow::{Context as _, Result};

use crate::grading::carried::Carried;
use crate::grading::determinism::{self, Earlier};
use crate::grading::early::{PATIENCE, Topic};
use crate::grading::finishes::Finishes;
use crate::grading::grade::{self, Early, Graded, Options, Programs, Run};
use crate::grading::passes::{Passes, Repeat};
use crate::grading::report::explain::Context;
use crate::grading::report::paint::Paint;
use crate::grading::report::progress::Progress;
use crate::grading::report::{Report, StageReport, Standing, TestReport, table};
use crate::grading::results::Results;
use crate::grading::run::Runner;
use crate::grading::stage::StageRun;
use crate::grading::verdict::Status;
use crate::grading::{failures, lint, results};
use crate::model::course::{Course, Stage, Test};
use crate::model::holes::Holes;
use crate::model::plural::count;
use crate::model::workspace::Workspace;

/// A run, with the choice of the stage to explain.
pub struct Focused {
    /// The result of the selected stages.
    pub graded: Graded,
    /// The ids of the stages that count as passed without a run.
    unchanged: BTreeSet<String>,
    /// The report of the stage to explain, if it is not the first stage that did not pass.
    other: Option<Report>,
    /// The warning about passed tests that do not repeat.
    warning: Option<String>,
}

/// Runs the selected tests, and chooses the stage to explain. `news` gets the text about each stage
/// that turns green, unless `progress` is silent.
pub(crate) fn grade(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    repeat: Repeat,
    progress: &Progress,
    news: &dyn Fn(&str),
) -> Result<Focused> {
    let sources = results::checksum(workspace, course)?;
    let explain = |report: Report, topic, programs: &Programs| {
        let probe = |report: &Report| {
            let probes = progress.silent_part();
            probes.cancel_at((!options.judge).then(|| Instant::now() + PATIENCE));
            other_stage(workspace, course, report, programs, options, &probes, sources)
        };
        let text = grade::record(workspace, course, &report, sources).and_then(|()| {
            let other = if matches!(topic, Topic::Failure) { probe(&report)? } else { None };
            early_explanation(workspace, course, &other.unwrap_or(report), topic, options)
        });
        // The same error ends the run when the stage is complete.
        if let Ok(text) = text
            && !progress.is_cancelled()
        {
            progress.interject(&text);
        }
    };
    let early = (!progress.is_silent()).then_some(Early { explain: &explain, news });
    let earlier = Earlier::load(workspace);
    let Run { graded, programs, unchanged } =
        grade::with_programs(workspace, course, options, progress, repeat, early, sources)?;
    let other = match graded.report.first_open().and_then(|open| programs.get(&open.id)) {
        Some(open) => {
            other_stage(workspace, course, &graded.report, open, options, progress, sources)?
        }
        None => None,
    };
    let (report, runner) = (&graded.report, grade::runner(course, options)?);
    let warning = earlier
        .compare(workspace, course, report)
        .or_else(|| determinism::compare_runs(workspace, course, report, &programs, &runner));
    if warning.is_some() {
        Passes::load(workspace).forget();
    }
    Ok(Focused { graded, unchanged, other, warning })
}

/// Explains a test of an unfinished run, whose `report` is recorded. `hint` and `list` know of that
/// test afterwards, even if the student stops the run.
fn early_explanation(
    workspace: &Workspace,
    course: &Course,
    report: &Report,
    topic: Topic,
    options: &Options,
) -> Result<String> {
    let stage = report.stages.last().context("no stage has run")?;
    let test = match topic {
        Topic::Failure => stage.first_failure().context("no test has failed")?,
        Topic::Stuck(at, _) => &stage.tests[at],
    };
    let context = Context {
        course,
        holes: &Holes::find(workspace, course)?,
        docs: &BTreeMap::new(),
        paint: Paint::detect(!options.colours),
        suspects: &lint::of_report(workspace, course, report),
        in_full: false,
    };
    let alone = StageReport { tests: vec![test.clone()], ..stage.clone() };
    let has_hint = failures::put_first(workspace, test);
    let (text, next) = match topic {
        Topic::Failure => (
            context.failure(report, &alone, test, has_hint),
            "You can start on this failure. The other tests are still running",
        ),
        Topic::Stuck(_, pending) => (
            context.pending(report, &alone, test, pending),
            "You can start to look for the cause. The tests are still running",
        ),
    };
    Ok(format!("\n{text}\n{next}, for the points; Ctrl-C stops them.\n\n"))
}

fn other_stage(
    workspace: &Workspace,
    course: &Course,
    report: &Report,
    programs: &Programs,
    options: &Options,
    progress: &Progress,
    sources: u32,
) -> Result<Option<Report>> {
    // A student who names a test wants to read about that test.
    let open = report.first_open().filter(|s| s.standing() == Standing::Failed && !report.partial);
    let Some(open) = course.stages.iter().find(|s| open.is_some_and(|open| open.id == s.id)) else {
        return Ok(None);
    };
    let holes = Holes::find(workspace, course)?;
    let carried = Carried::read(workspace)?.still_valid(course, &holes);
    let runner = Runner { give_up: true, ..grade::runner(course, options)? };
    let probe = |stage: &Stage| {
        let tests: Vec<&Test> = stage.tests.iter().filter(|test| test.seeds <= 1).collect();
        let mut found = grade::stage_report(stage, &tests, &carried);
        let scratch = &workspace.scratch();
        StageRun {
            programs,
            runner: &runner,
            seed: options.seed,
            progress,
            early: None,
            is_probe: true,
            scratch,
        }
        .run(&mut found, &tests);
        found
    };
    let mut later = false;
    for stage in course.stages.iter().filter(|stage| stage.package == open.package) {
        let is_open = stage.id == open.id;
        // No stage builds on extra credit. A later stage that is half written has its own mistakes.
        let unfinished = holes.first_unwritten(stage).is_some();
        if !is_open && (stage.extra || (later && unfinished)) {
            continue;
        }
        later |= is_open;
        let ran =
            report.stages.iter().find(|s| s.id == stage.id && s.standing() != Standing::NotRun);
        let found = ran.cloned().unwrap_or_else(|| probe(stage));
        let directed = found.known_failure().is_some();
        let other = Report { stages: vec![found], partial: true, ..report.clone() };
        grade::record(workspace, course, &other, sources)?;
        if directed {
            return Ok((!is_open).then_some(other));
        }
    }
    Ok(None)
}

impl Focused {
    /// Returns the test that [`Focused::explain`] explains first.
    pub(crate) fn first_failure(&self) -> Option<&TestReport> {
        self.other.as_ref().unwrap_or(&self.graded.report).first_open()?.first_failure()
    }

    /// Renders the table of results, and the lines about tests and stages that were not run. Such a
    /// line is all that a stage gets if the student has not begun it.
    pub(crate) fn table(&self, course: &Course, holes: &Holes, paint: Paint) -> String {
        let report = &self.graded.report;
        let not_run = report.stages.iter().filter(|stage| stage.standing() == Standing::NotRun);
        let not_run: Vec<&str> = not_run.map(|stage| stage.id.as_str()).collect();
        let has_no_row = |stage: &&Stage| {
            !report.judge && not_run.contains(&&*stage.id) && holes.is_untouched(stage)
        };
        let hidden = course.stages.iter().filter(has_no_row).map(|s| s.id.clone()).collect();
        let begun = report.stages.iter().filter(|s| s.first_detour(course, holes).is_some());
        let begun = begun.map(|stage| stage.id.clone()).collect();
        let marks = table::Marks { unchanged: self.unchanged.clone(), hidden, begun };
        let mut text = table::for_student(report, &marks, paint);
        for stage in &report.stages {
            let skipped = stage.count(Status::NotRun);
            if skipped > 0 && matches!(stage.standing(), Standing::Failed | Standing::Undecided) {
                text += &paint.dim(format!(
                    "Skipped: {} of stage {}, because several others ran out of time or memory \
                     (--no-fail-fast runs them all).\n",
                    count(skipped, "test"),
                    stage.id
                ));
            }
        }
        if let Some(first) = report.first_open().filter(|_| !not_run.is_empty()) {
            text += &paint.dim(format!(
                "Not run: {}. Stage {} comes first (--no-fail-fast runs them all).\n",
                not_run.join(", "),
                first.id
            ));
        }
        text
    }

    /// Names the next task if all stages have passed. Otherwise the explanation has it.
    ///
    /// # Errors
    /// See [`Finishes::load`].
    pub(crate) fn next_task(
        &self,
        workspace: &Workspace,
        course: &Course,
        holes: &Holes,
    ) -> Result<String> {
        let results = Results::load(workspace, course)?;
        Ok(Finishes::load(workspace, course, holes)?.next_task(&self.graded.report, &results))
    }

    /// Explains the failure with this number, counted from 0. Empty if all tests passed.
    pub(crate) fn explain(
        &self,
        workspace: &Workspace,
        course: &Course,
        holes: &Holes,
        number: usize,
        paint: Paint,
    ) -> String {
        let report = self.other.as_ref().unwrap_or(&self.graded.report);
        let suspects = lint::of_report(workspace, course, report);
        let docs = &self.graded.docs;
        let context = Context { course, holes, docs, paint, suspects: &suspects, in_full: false };
        let note = self.note().filter(|_| number == 0).unwrap_or_default();
        let mut text = note + &explain(workspace, &context, report, number);
        let is_told = |test: &TestReport| {
            test.outcome.status == Status::Fail && test.outcome.world.deterministic == Some(false)
        };
        if let Some(warning) = &self.warning
            && !self.first_failure().is_some_and(is_told)
        {
            text += if text.is_empty() { "" } else { "\n" };
            text += &paint.open(warning);
        }
        text
    }

    /// Says why the explanation is about another stage.
    fn note(&self) -> Option<String> {
        let other = self.other.as_ref()?.stages.first()?;
        let open = self.graded.report.first_open()?;
        Some(format!(
            "A small test of stage {0} fails too. Both stages test the same crate, so fix that test first.\n\
             To see the failure of stage {1}: cargo grade --test {2}{3}\n\n",
            other.id,
            open.id,
            open.first_failure()?.name,
            self.graded.report.seed.map(|seed| format!(" --seed {seed}")).unwrap_or_default(),
        ))
    }
}

/// Explains a failure of the first stage that did not pass, with its hint if it was explained
/// before. The numbers begin at 0 and wrap around. Without a failure, explains the next task.
pub(crate) fn explain(
    workspace: &Workspace,
    context: &Context<'_>,
    report: &Report,
    number: usize,
) -> String {
    let Some(stage) = report.first_open() else { return String::new() };
    match stage.failures().iter().cycle().nth(number) {
        Some(test) => {
            context.failure(report, stage, test, failures::note_explanation(workspace, test))
        }
        None => context.first(report),
    }
}
