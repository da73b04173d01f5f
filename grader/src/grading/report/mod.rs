//! The results of a run, and three ways to present them.
//!
//! A [`Report`] is a plain value: stages, tests, outcomes. [`table`] prints an overview,
//! [`explain`] describes the most important failure in full, and [`json`] writes the report for
//! other programs. [`paint`], [`fit`] and [`progress`] handle the terminal. This module only
//! produces text.
//!
//! A stage's points are its worth, multiplied by the share of test weight that passes. Nothing else
//! counts, so you can check a score by hand (`--why-points`).

pub mod explain;
pub mod fit;
pub mod html;
pub mod json;
pub mod paint;
pub mod progress;
pub mod table;

use serde::Serialize;

use crate::grading::verdict::{self, Outcome, Status};
use crate::model::course::{Course, Hole, Stage, Test};
use crate::model::holes::Holes;

/// The results of a run.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// The version of the course.
    pub course: String,
    /// The version of the compiler.
    pub rustc: String,
    /// True if the judge gave the verdicts, from outside the student's process.
    pub judge: bool,
    /// The seed from the command line, which replaces the public seeds.
    pub seed: Option<u64>,
    /// True if the run was limited to some tests. Such a run earns no points.
    pub partial: bool,
    /// The number of compiler warnings in the workspace's own packages.
    pub warnings: usize,
    /// The selected stages.
    pub stages: Vec<StageReport>,
}

/// The results of one stage.
#[derive(Debug, Clone, Serialize)]
pub struct StageReport {
    pub id: String,
    pub title: String,
    /// The points that the stage is worth.
    pub worth: u32,
    /// True if the stage is extra credit.
    pub extra: bool,
    /// The sum of the weights of all its tests.
    pub weight: u32,
    /// The compiler's error, if the stage does not compile.
    pub build_error: Option<String>,
    /// The time that its tests took, in seconds.
    pub seconds: f64,
    /// The stage's tests, in course order.
    pub tests: Vec<TestReport>,
}

/// The result of one test.
#[derive(Debug, Clone, Serialize)]
pub struct TestReport {
    pub name: String,
    /// The rule that the test checks.
    pub rule: String,
    /// The chapter to read, with an anchor.
    pub reading: String,
    pub weight: u32,
    /// The last hole that the test needs.
    pub after: String,
    /// The earlier release that the hole was written for, if the test is newer. A failure then
    /// costs no points.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub carried_from: Option<String>,
    /// The verdict and its details.
    #[serde(flatten)]
    pub outcome: Outcome,
}

/// The state of a stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// All tests pass.
    Passed,
    /// At least one test fails.
    Failed,
    /// The stage does not compile.
    BuildError,
    /// No test fails, but at least one gave no verdict.
    Undecided,
    /// No test fails, but some holes are not written yet.
    Unfinished,
    /// No hole of the stage is written.
    NotStarted,
    /// The stage was not run.
    NotRun,
}

impl Report {
    /// Returns true if every selected stage passed. Extra-credit stages that are not started do not
    /// count.
    pub(crate) fn passed(&self) -> bool {
        self.first_open().is_none()
    }

    /// The first stage that did not pass. Extra-credit stages that are not started count only if
    /// nothing else was selected.
    pub(crate) fn first_open(&self) -> Option<&StageReport> {
        let asked = self.stages.iter().all(|stage| stage.extra || stage.is_unscored());
        let open = |stage: &&StageReport| asked && stage.standing() != Standing::Passed;
        let mut stages = self.stages.iter();
        stages.find(|stage| stage.holds_up()).or_else(|| self.stages.iter().find(open))
    }

    /// The last stage that passed.
    pub(crate) fn last_passed(&self) -> Option<&StageReport> {
        self.stages.iter().rfind(|stage| stage.standing() == Standing::Passed)
    }

    /// The points, without extra credit.
    pub fn points(&self) -> f64 {
        // The `sum` of an empty list of floats is -0.0, which would be printed as `-0.0`.
        self.stages
            .iter()
            .filter(|stage| !stage.extra)
            .map(StageReport::points)
            .fold(0.0, |a, b| a + b)
    }

    /// The points for extra credit.
    pub(crate) fn extra_points(&self) -> f64 {
        self.stages
            .iter()
            .filter(|stage| stage.extra)
            .map(StageReport::points)
            .fold(0.0, |a, b| a + b)
    }
}

impl StageReport {
    /// Creates the report of a stage before any of its tests has run.
    pub fn new(stage: &Stage, tests: &[&Test]) -> Self {
        StageReport {
            id: stage.id.clone(),
            title: stage.title.clone(),
            worth: stage.points,
            extra: stage.extra,
            weight: stage.weight(),
            build_error: None,
            seconds: 0.0,
            tests: tests
                .iter()
                .map(|test| TestReport {
                    name: test.name.clone(),
                    rule: test.rule.clone(),
                    reading: stage.reading(test),
                    weight: test.weight,
                    after: test.after.clone(),
                    carried_from: None,
                    outcome: Outcome::not_run(),
                })
                .collect(),
        }
    }

    /// The number of tests with this status.
    pub(crate) fn count(&self, status: Status) -> usize {
        self.tests.iter().filter(|t| t.outcome.status == status).count()
    }

    /// The state of the stage.
    pub(crate) fn standing(&self) -> Standing {
        let has = |status| {
            self.tests.iter().any(|t| t.outcome.status == status && !t.needs_another_look())
        };
        if self.build_error.is_some() {
            Standing::BuildError
        } else if has(Status::Fail) {
            Standing::Failed
        } else if has(Status::Undecided) {
            Standing::Undecided
        } else if has(Status::NotWritten) {
            if has(Status::Pass) { Standing::Unfinished } else { Standing::NotStarted }
        } else if has(Status::NotRun) || self.tests.is_empty() {
            Standing::NotRun
        } else {
            Standing::Passed
        }
    }

    /// Returns true if later stages must wait for this one.
    pub(crate) fn holds_up(&self) -> bool {
        match self.standing() {
            Standing::Passed => false,
            Standing::NotStarted => !self.extra,
            // A half-finished warm-up does not block the rest of the course.
            Standing::Unfinished => !self.is_unscored(),
            _ => true,
        }
    }

    /// Returns true if the stage is a warm-up, which is worth no points.
    pub(crate) fn is_unscored(&self) -> bool {
        self.worth == 0
    }

    /// The weight that the stage's tests earned.
    pub(crate) fn earned_weight(&self) -> u32 {
        self.tests.iter().map(TestReport::earned_weight).sum()
    }

    /// The points that the stage earned.
    pub fn points(&self) -> f64 {
        if self.weight == 0 {
            return 0.0;
        }
        f64::from(self.worth) * f64::from(self.earned_weight()) / f64::from(self.weight)
    }

    /// The test to explain: the first of [`StageReport::failures`], or else the first test that
    /// reached an unwritten hole.
    pub fn first_failure(&self) -> Option<&TestReport> {
        let unwritten = || self.tests.iter().find(|t| t.outcome.status == Status::NotWritten);
        self.failures().first().copied().or_else(unwritten)
    }

    /// Returns the first test that has made a [detour](Holes::detour), and the hole that it reached.
    pub(crate) fn first_detour<'a>(
        &self,
        course: &'a Course,
        holes: &Holes,
    ) -> Option<(&TestReport, &'a Hole)> {
        self.tests.iter().find_map(|test| {
            Some((test, holes.detour(course, &test.after, test.outcome.hole.as_deref()?)?))
        })
    }

    /// The failed and undecided tests, in the order in which a student should read them.
    ///
    /// Directed tests come before storms (tests with many random faults): a storm shows which rule
    /// is broken, a directed test shows where. The tests of every small case stand between them,
    /// because they tell no story. Undecided tests come last. In each group, tests of earlier holes
    /// come first, because they use less code. A hole's directed tests keep the order of the suite,
    /// which puts basic rules before special cases. Short storms come first.
    pub fn failures(&self) -> Vec<&TestReport> {
        let open = |t: &&TestReport| {
            matches!(t.outcome.status, Status::Fail | Status::Undecided) && !t.needs_another_look()
        };
        let mut failures: Vec<&TestReport> = self.tests.iter().filter(open).collect();
        failures.sort_by_cached_key(|test| {
            let outcome = &test.outcome;
            let hole = self.tests.iter().position(|other| other.after == test.after);
            // A process that died has reported neither its inputs nor any facts.
            let inputs = if outcome.seed.is_some() { outcome.inputs } else { u64::MAX };
            let storm = test.is_storm().then_some(inputs);
            let undecided = outcome.status == Status::Undecided;
            (undecided, storm.is_some(), verdict::tries_every_case(&test.name), hole, storm)
        });
        failures
    }

    /// Returns the first failure so far, unless it is a storm or has no verdict.
    pub(crate) fn known_failure(&self) -> Option<&TestReport> {
        self.first_failure().filter(|test| test.outcome.status == Status::Fail && !test.is_storm())
    }

    /// Returns the first failure, if no test that has yet to run is expected before it.
    ///
    /// A small case does not wait for the tests whose name `is_random`. They take most of the time,
    /// and come before it only if they fail too early to count as storms.
    pub(crate) fn early_failure(&self, is_random: impl Fn(&str) -> bool) -> Option<&TestReport> {
        let first = self.known_failure()?;
        let is_open = |test: &TestReport| test.outcome.status == Status::NotRun && !test.is_storm();
        let is_open_story = |test: &TestReport| is_open(test) && test.is_directed();
        let mut earlier = self.tests.iter().take_while(|test| test.name != first.name);
        let waits = if first.is_directed() {
            earlier.any(is_open_story)
        } else {
            let mut before = earlier.chain(self.tests.iter().filter(|test| test.is_directed()));
            before.any(|test| is_open(test) && !is_random(&test.name))
        };
        (!waits).then_some(first)
    }
}

impl TestReport {
    /// Returns true if the test's failure shows the broken rule, but not the place.
    pub(crate) fn is_storm(&self) -> bool {
        self.outcome.is_of_a_storm(&self.name)
    }

    /// Returns true if the test tells one story.
    pub(crate) fn is_directed(&self) -> bool {
        !self.is_storm() && !verdict::tries_every_case(&self.name)
    }

    /// Returns true if the test fails and is newer than the student's code.
    pub(crate) fn needs_another_look(&self) -> bool {
        self.outcome.status == Status::Fail && self.carried_from.is_some()
    }

    /// The weight that the test earned.
    pub(crate) fn earned_weight(&self) -> u32 {
        let earned = match self.outcome.status {
            Status::Pass => true,
            // After an upgrade, a test that used to pass may need a hole that is still empty.
            Status::Fail | Status::NotWritten => self.carried_from.is_some(),
            Status::Undecided | Status::NotRun => false,
        };
        if earned { self.weight } else { 0 }
    }
}
