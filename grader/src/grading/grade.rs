//! `cargo grade`: builds and runs the stages one after the other, and reports the results.
//!
//! Stages run in course order. By default, the run stops after the first stage that does not pass,
//! because later stages depend on it. So a beginner sees one task, not one for each empty stage.
//! Within a stage all tests run, because each test earns points.
//!
//! Under `--judge`, the suite's judge runs each test and starts the test program as its subject,
//! connected by a pipe. The tests and seeds are the same, but code in the student's process cannot
//! change the verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use serde::Deserialize;
use sim_base::harness::former_names;

use crate::grading::builds::Builds;
use crate::grading::cargo_build::{Built, Wanted};
use crate::grading::carried::Carried;
use crate::grading::early::Topic;
use crate::grading::failures;
use crate::grading::finishes::Finishes;
use crate::grading::focus;
use crate::grading::limits;
use crate::grading::milestones;
use crate::grading::passes::{Passes, Repeat};
use crate::grading::process;
use crate::grading::report::paint::Paint;
use crate::grading::report::progress::Progress;
use crate::grading::report::{Report, StageReport, TestReport};
use crate::grading::results::{self, Results};
use crate::grading::run::{Job, Runner};
use crate::grading::stage::StageRun;
use crate::grading::verdict::Status;
use crate::model::course::{Course, Stage, Test};
use crate::model::holes::Holes;
use crate::model::suggest::did_you_mean;
use crate::model::workspace::Workspace;

/// The options of a run.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The selected stages, as typed (empty: all).
    pub stages: Vec<String>,
    /// Run only tests whose name contains this text.
    pub test: Option<String>,
    /// Run only tests for which this is the last hole that they need.
    pub hole: Option<String>,
    /// A seed that replaces the public ones.
    pub seed: Option<u64>,
    /// The number of tests to run at once (default: one per core).
    pub jobs: Option<usize>,
    /// Continue after a stage that does not pass.
    pub no_fail_fast: bool,
    /// Let the judge give the verdicts.
    pub judge: bool,
    /// The time limit of a test in seconds, instead of the course's.
    pub backstop: Option<u64>,
    /// The file for the trace of a replay.
    pub trace: Option<PathBuf>,
    /// Print the compiler's text in colour.
    pub colours: bool,
}

/// The result of a run.
#[derive(Debug)]
pub struct Graded {
    pub report: Report,
    /// The full descriptions of the tests in the first stage that did not pass.
    pub docs: BTreeMap<String, String>,
    /// The compiler's warnings, one line each.
    pub warnings: Vec<String>,
}

/// The programs of one stage.
#[derive(Debug, Clone)]
pub struct Programs {
    /// The test program of the student's package.
    pub test: PathBuf,
    /// The judge, if it gives the verdicts.
    pub judge: Option<PathBuf>,
}

impl Programs {
    /// Finds the programs of a stage in the result of a build.
    ///
    /// # Errors
    /// A program is missing. The error is the compiler's text.
    pub fn of(stage: &Stage, folder: &Path, built: &Built, judge: bool) -> Result<Self, String> {
        let errors = || built.errors_for(folder);
        let test = built.test_program(folder).ok_or_else(errors)?.to_owned();
        let judge = match judge {
            true => Some(built.judge(&stage.judge).ok_or_else(errors)?.to_owned()),
            false => None,
        };
        Ok(Programs { test, judge })
    }

    /// Creates a job for one test.
    pub fn job(&self, test: &str, seeds: Vec<u64>) -> Job {
        let (program, subject) = match &self.judge {
            Some(judge) => (judge.clone(), Some(self.test.clone())),
            None => (self.test.clone(), None),
        };
        Job {
            program,
            subject,
            test: test.to_owned(),
            seeds,
            brief: false,
            trace: None,
            env: Vec::new(),
            secret: false,
            mute: false,
        }
    }

    /// The program that lists the tests.
    pub(crate) fn speaker(&self) -> &Path {
        self.judge.as_ref().unwrap_or(&self.test)
    }
}

/// Runs the selected tests and returns the report.
///
/// # Errors
/// A stage is unknown, or cargo cannot read the workspace. Problems in the student's code are in
/// the report instead.
pub fn grade(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    progress: &Progress,
) -> Result<Graded> {
    let sources = results::checksum(workspace, course)?;
    let run = with_programs(workspace, course, options, progress, Repeat::All, None, sources)?;
    Ok(run.graded)
}

/// Grades like `cargo grade`, and returns the test that it explains.
///
/// # Errors
/// See [`grade`].
pub fn first_failure(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
) -> Result<Option<TestReport>> {
    let focused =
        focus::grade(workspace, course, options, Repeat::All, &Progress::silent(), &|_| {})?;
    Ok(focused.first_failure().cloned())
}

/// The functions that tell a waiting student what is certain before the run ends.
#[derive(Clone, Copy)]
pub(crate) struct Early<'a> {
    /// Takes the report so far, the topic in its last stage, and that stage's programs.
    pub explain: &'a (dyn Fn(Report, Topic, &Programs) + Sync),
    /// Takes the text about a stage that has turned green.
    pub news: &'a dyn Fn(&str),
}

/// The result of a run, with details for [`focus`].
pub(crate) struct Run {
    pub graded: Graded,
    /// The programs of each stage that ran, by its id.
    pub programs: BTreeMap<String, Programs>,
    /// The ids of the stages that count as passed without a run.
    pub unchanged: BTreeSet<String>,
}

/// Like [`grade`], but can leave out unchanged stages, and tell results early. `sources` is the
/// current [`results::checksum`].
pub(crate) fn with_programs(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    progress: &Progress,
    repeat: Repeat,
    early: Option<Early<'_>>,
    sources: u32,
) -> Result<Run> {
    let selected = select_tests(&course.select(&options.stages)?, options)?;
    let stages: Vec<&Stage> = selected.iter().map(|(stage, _)| *stage).collect();
    let folders = workspace.student_folders(course)?;
    let runner = runner(course, options)?;

    let mut report = Report {
        course: course.version.clone(),
        rustc: String::new(),
        judge: options.judge,
        seed: options.seed,
        partial: options.test.is_some() || options.hole.is_some(),
        warnings: 0,
        stages: Vec::new(),
    };
    let (holes, scratch) = (Holes::find(workspace, course)?, &workspace.scratch());
    let carried = Carried::read(workspace)?.still_valid(course, &holes);
    let holes = &holes;
    let mut builds = Builds::new(workspace, course, holes, options, progress);
    let mut passes = Passes::load(workspace);
    // A scratch copy has other code than the student's.
    let is_usual = !report.partial
        && !options.judge
        && options.seed.is_none()
        && workspace.shared_target.is_none();
    let mut finishes = Finishes::load(workspace, course, holes)?;
    let mut tell_news = |at: usize, found: &StageReport| {
        let paint = Paint::detect(!options.colours);
        if let Some(early) = early
            && let Some(news) = finishes.note(stages[at], found, &stages[at + 1..], paint)
        {
            (early.news)(&news);
        }
    };
    let (mut used, mut unchanged) = (BTreeMap::new(), BTreeSet::new());
    for (at, (stage, tests)) in selected.iter().enumerate() {
        let mut found = stage_report(stage, tests, &carried);
        let is_first_open = !report.stages.iter().any(StageReport::holds_up);
        if !is_first_open && !options.no_fail_fast {
            report.stages.push(found);
            continue;
        }
        let built = builds.reach(&stages[at..])?;
        report.warnings = builds.warnings.len();
        let folder = workspace.root.join(&folders[&stage.package]);
        let programs = match Programs::of(stage, &folder, &built, options.judge) {
            Ok(programs) => programs,
            Err(text) => {
                report.stages.push(StageReport { build_error: Some(text), ..found });
                continue;
            }
        };
        let stamp = is_usual.then(|| passes.stamp(stage, &programs.test, &runner)).flatten();
        if repeat == Repeat::Changed && stamp.is_some_and(|stamp| passes.has(stage, stamp)) {
            found.tests.iter_mut().for_each(|test| test.outcome.status = Status::Pass);
            unchanged.insert(stage.id.clone());
            tell_news(at, &found);
            report.stages.push(found);
            continue;
        }
        let tell = early.filter(|_| is_first_open).map(|Early { explain, .. }| {
            |mut found, topic| {
                let is_unwritten =
                    milestones::mark_unwritten(workspace, (course, stage), holes, &mut found);
                if is_unwritten && matches!(topic, Topic::Failure) {
                    return false;
                }
                let mut report = report.clone();
                report.stages.push(found);
                explain(report, topic, &programs);
                true
            }
        });
        let (early, seed) = (tell.as_ref().map(|tell| tell as _), options.seed);
        StageRun {
            programs: &programs,
            runner: &runner,
            seed,
            progress,
            early,
            is_probe: false,
            scratch,
        }
        .run(&mut found, tests);
        milestones::mark_unwritten(workspace, (course, stage), holes, &mut found);
        if let Some(stamp) = stamp
            && !progress.is_cancelled()
            && passes.is_current(&programs.test, &runner)
        {
            passes.note(&found, stamp);
            tell_news(at, &found);
        }
        used.insert(stage.id.clone(), programs);
        report.stages.push(found);
    }
    // The sources of a suite describe its tests. For tests without such a source, ask the program.
    let told = |stage: &&&Stage| stage.tests.iter().all(|test| test.spot.is_some());
    let open = report.first_open().map(|open| open.id.as_str());
    let asked = stages.iter().find(|stage| Some(stage.id.as_str()) == open && !told(stage));
    let speaker = asked.and_then(|stage| used.get(&stage.id)).map(Programs::speaker);
    let docs = speaker.and_then(|program| long_forms(program).ok()).unwrap_or_default();
    record(workspace, course, &report, sources)?;
    Ok(Run {
        graded: Graded { report, docs, warnings: builds.warnings },
        programs: used,
        unchanged,
    })
}

/// Saves a report for `list` and `hint`. `sources` is the checksum from before the build.
pub(crate) fn record(
    workspace: &Workspace,
    course: &Course,
    report: &Report,
    sources: u32,
) -> Result<()> {
    // Do not save results from a scratch copy, because they are not the student's own.
    if workspace.shared_target.is_none() {
        Results::add(workspace, course, report, sources)?;
    }
    failures::record(workspace, course, report);
    Ok(())
}

/// Creates the report of a stage before it runs, and marks the tests that are newer than the code.
pub(crate) fn stage_report(stage: &Stage, tests: &[&Test], carried: &Carried) -> StageReport {
    let mut found = StageReport::new(stage, tests);
    for (report, test) in found.tests.iter_mut().zip(tests) {
        report.carried_from = carried.older_than(test).map(str::to_owned);
    }
    found
}

/// Multiplies the course's time limit under the judge, because each step of a test then goes
/// through a pipe and back.
const JUDGE_TIMEOUT_FACTOR: u64 = 3;

/// Creates the runner for these options.
///
/// # Errors
/// The path of this program cannot be found.
pub fn runner(course: &Course, options: &Options) -> Result<Runner> {
    let mut limits = course.limits;
    let factor = if options.judge { JUDGE_TIMEOUT_FACTOR } else { 1 };
    limits.backstop_seconds = options.backstop.unwrap_or(limits.backstop_seconds * factor);
    Ok(Runner {
        helper: limits::helper()?,
        limits,
        jobs: options.jobs.unwrap_or_else(cores),
        give_up: !options.judge && !options.no_fail_fast,
        stop_at_red: false,
    })
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the programs that these stages need.
pub fn wanted(stages: &[&Stage], judge: bool) -> Wanted {
    Wanted {
        tests: stages.iter().map(|s| s.package.clone()).collect(),
        judges: stages
            .iter()
            .filter(|_| judge)
            .map(|s| (s.suite.clone(), s.judge.clone()))
            .collect(),
        debug: BTreeSet::new(),
    }
}

/// Returns the seeds of a test: the public ones, or only the given one.
pub fn seeds(test: &Test, only: Option<u64>) -> Vec<u64> {
    match only {
        Some(seed) => vec![seed],
        None => (1..=test.seeds.max(1)).collect(),
    }
}

type Selected<'a> = Vec<(&'a Stage, Vec<&'a Test>)>;

fn select_tests<'a>(stages: &[&'a Stage], options: &Options) -> Result<Selected<'a>> {
    let of_hole = |t: &&Test| options.hole.as_ref().is_none_or(|hole| t.after == *hole);
    let all = stages.iter().map(|s| (*s, s.tests.iter().filter(of_hole).collect::<Vec<_>>()));
    let Some(part) = options.test.as_deref() else { return Ok(all.collect()) };
    let matches = |test: &&Test| former_names::matches(&test.name, part);
    let some: Selected<'a> = all
        .map(|(s, tests)| (s, tests.into_iter().filter(matches).collect()))
        .filter(|(_, tests): &(_, Vec<&Test>)| !tests.is_empty())
        .collect();
    if some.is_empty() {
        let names = stages.iter().flat_map(|s| s.tests.iter().map(|t| t.name.as_str()));
        anyhow::bail!(
            "no test of these stages contains `{part}` in its name{}\n`cargo grade list STAGE` shows the tests of a stage.",
            did_you_mean(part, names)
        );
    }
    Ok(some)
}

#[derive(Deserialize)]
struct Listed {
    name: String,
    #[serde(default)]
    doc: String,
}

/// Asks a program for its tests. Returns the name and the full description of each.
///
/// # Errors
/// The program cannot be run, or its answer has the wrong format.
pub fn long_forms(program: &Path) -> Result<BTreeMap<String, String>> {
    let mut command = Command::new(program);
    command.arg("tests");
    let finished = process::run(command, Duration::from_secs(30))?;
    if !finished.status.success() {
        anyhow::bail!("`{} tests` ended with {}", program.display(), finished.status);
    }
    let lines = finished.stdout.lines().filter(|line| line.starts_with('{'));
    let listed = lines.map(|line| serde_json::from_str::<Listed>(line).map(|l| (l.name, l.doc)));
    Ok(listed.collect::<Result<_, _>>()?)
}
