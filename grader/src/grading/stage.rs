//! Runs the tests of one stage, and completes the failure that the student will read.
//!
//! All tests run, because each earns points. But a mistake can make the later tests very slow. So
//! a second thread follows the outcomes, and reports the first failure as soon as it is certain.

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use crate::grading::grade::{Programs, seeds};
use crate::grading::last_call;
use crate::grading::report::progress::Progress;
use crate::grading::report::{StageReport, TestReport};
use crate::grading::run::{Job, Runner};
use crate::grading::verdict::{Outcome, Status, World};
use crate::model::course::Test;

/// A stage that ends within this time needs no early explanation.
const PATIENCE: Duration = Duration::from_secs(3);

/// Takes the report of a stage that is still running, once its first failure is certain.
pub(crate) type Early<'a> = &'a (dyn Fn(StageReport) + Sync);

/// The programs and settings for the tests of one stage.
pub(crate) struct StageRun<'a> {
    pub programs: &'a Programs,
    pub runner: &'a Runner,
    /// A seed that replaces the public ones.
    pub seed: Option<u64>,
    pub progress: &'a Progress,
    pub early: Option<Early<'a>>,
    /// The folder for temporary files.
    pub scratch: &'a Path,
}

impl StageRun<'_> {
    /// Runs these tests, and writes their outcomes into `found`.
    pub(crate) fn run(&self, found: &mut StageReport, tests: &[&Test]) {
        self.progress.phase(&format!("stage {}", found.id), tests.len());
        let started = Instant::now();
        let job = |test: &&Test| self.programs.job(&test.name, seeds(test, self.seed));
        let jobs: Vec<Job> = tests.iter().map(|test| Job { brief: true, ..job(test) }).collect();
        let outcomes = thread::scope(|scope| {
            let (sender, receiver) = mpsc::channel();
            if let Some(early) = self.early {
                let (found, jobs) = (found.clone(), &jobs);
                scope.spawn(move || self.until_certain(found, jobs, &receiver).map(early));
            }
            // Nothing listens after the early explanation, or without one.
            let observe = |at, outcome: &Outcome| drop(sender.send((at, outcome.clone())));
            self.runner.run_observed(&jobs, self.progress, &observe)
        });
        for (test, outcome) in found.tests.iter_mut().zip(outcomes) {
            test.outcome = outcome;
        }
        // A storm that fails early looks small until its second run returns a schedule. Another
        // test may then come first.
        let mut repeated = BTreeSet::new();
        while let Some(first) = job_of(&jobs, found.first_failure())
            && repeated.insert(&first.test)
        {
            self.progress.begin(&first.test);
            self.in_full(found, first);
            self.progress.end(&first.test);
        }
        found.seconds = started.elapsed().as_secs_f64();
    }

    /// Collects outcomes until [`PATIENCE`] has passed and the first failure is certain. Returns
    /// `None` if the stage ends before that.
    fn until_certain(
        &self,
        mut found: StageReport,
        jobs: &[Job],
        outcomes: &Receiver<(usize, Outcome)>,
    ) -> Option<StageReport> {
        let started = Instant::now();
        let mut repeated = BTreeSet::new();
        let is_random = |test: &str| jobs.iter().any(|job| job.test == test && job.is_random());
        loop {
            match outcomes.recv_timeout(PATIENCE / 10) {
                Ok((at, outcome)) => found.tests[at].outcome = outcome,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            while started.elapsed() >= PATIENCE
                && let Some(first) = job_of(jobs, found.early_failure(is_random))
            {
                if !repeated.insert(&first.test) {
                    return Some(found);
                }
                self.in_full(&mut found, first);
            }
        }
    }

    /// Repeats the test that the report will explain. This finds the shortest schedule that fails,
    /// or the call that never returns, and shows whether the run is deterministic. The verdict stays
    /// the same. After a long run, the explanation is replaced by the one that `cargo grade replay`
    /// would show: how the shortest schedule breaks the rule.
    fn in_full(&self, found: &mut StageReport, job: &Job) {
        let Some(test) = found.tests.iter_mut().find(|test| test.name == job.test) else { return };
        let first = &mut test.outcome;
        if last_call::never_returned(first) && !self.progress.is_cancelled() {
            return last_call::add(first, job.clone(), self.runner, self.scratch);
        }
        let Some(seed) = first.seed.filter(|_| first.status == Status::Fail) else { return };
        let job = self.programs.job(&job.test, vec![seed]);
        let again = self.runner.unless_cancelled(&job, self.progress);
        if again.status == Status::Pass {
            first.world.deterministic = Some(false);
            first.world.differs = Some("The test passed when it ran again with this seed.".into());
        } else if again.status == Status::Fail && (first.virtual_ms > 0 || first.came_in_a_storm())
        {
            let world = World { coverage: mem::take(&mut first.world.coverage), ..again.world };
            // A search that finds no shorter schedule has the inputs and the output of its attempts.
            let inputs = again.inputs.min(first.inputs);
            let said =
                if world.schedule.is_some() { again.said } else { mem::take(&mut first.said) };
            *first = Outcome { world, inputs, said, seconds: first.seconds, ..again };
        } else if again.world.deterministic == Some(false) {
            (first.world.deterministic, first.world.differs) = (Some(false), again.world.differs);
        }
    }
}

/// Returns the job of a test.
fn job_of<'a>(jobs: &'a [Job], test: Option<&TestReport>) -> Option<&'a Job> {
    jobs.iter().find(|job| test.is_some_and(|test| test.name == job.test))
}
