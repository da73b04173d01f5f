//! Runs the tests of one stage, and completes the failure that the student will read.
//!
//! All tests run, because each earns points. But a mistake can make the later tests very slow. So
//! a second thread follows the outcomes, and explains one test [early](crate::grading::early).

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use crate::grading::early::{Follower, News, PATIENCE, Tell};
use crate::grading::grade::{Programs, seeds};
use crate::grading::last_call;
use crate::grading::report::StageReport;
use crate::grading::report::progress::Progress;
use crate::grading::run::{Event, Job, Runner};
use crate::grading::verdict::{Outcome, Status, World};
use crate::model::course::Test;

/// The part of a name that marks a test with thousands of regions. It takes seconds with correct
/// code, so it is not a story.
const LARGE_CLUSTER: &str = "::a_large_cluster_";

/// The programs and settings for the tests of one stage.
pub(crate) struct StageRun<'a> {
    pub programs: &'a Programs,
    pub runner: &'a Runner,
    /// A seed that replaces the public ones.
    pub seed: Option<u64>,
    pub progress: &'a Progress,
    pub early: Option<Tell<'a>>,
    /// True if the tests earn no points. The first stuck one then cancels `progress`.
    pub is_probe: bool,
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
            if let Some(tell) = self.early {
                let follower = Follower::new(self, &jobs, found.clone(), receiver);
                scope.spawn(move || follower.follow(tell));
            }
            let observe = |at: usize, event: Event<'_>| {
                // With `--seed`, the job of a storm has only one seed, too.
                let is_long = tests[at].seeds > 1 || tests[at].name.contains(LARGE_CLUSTER);
                let is_story = !is_long && found.tests[at].is_directed();
                let (outcome, is_late) = match event {
                    Event::Runs(time) => (None, is_story && time >= PATIENCE),
                    Event::Ended(outcome) => (Some(outcome.clone()), outcome.is_out_of_time()),
                };
                let is_stuck = is_late && self.programs.judge.is_none();
                if is_stuck && self.is_probe {
                    self.progress.cancel();
                }
                if is_stuck || outcome.is_some() {
                    // Nothing listens after the early explanation, or without one.
                    let _ = sender.send(News { at, outcome, is_stuck });
                }
            };
            self.runner.run_observed(&jobs, self.progress, &observe)
        });
        for (test, outcome) in found.tests.iter_mut().zip(outcomes) {
            test.outcome = outcome;
        }
        // A storm that fails early looks small until its second run returns a schedule. Another
        // test may then come first.
        let mut repeated = BTreeSet::new();
        while let Some(first) = found.first_failure()
            && let Some(at) = jobs.iter().position(|job| job.test == first.name)
            && repeated.insert(at)
        {
            self.progress.begin(&jobs[at].test);
            self.in_full(&mut found.tests[at].outcome, &jobs[at], &mut |_| false);
            self.progress.end(&jobs[at].test);
        }
        found.seconds = started.elapsed().as_secs_f64();
    }

    /// Repeats the test that the report will explain. This finds the shortest schedule that fails,
    /// or the call that never returns, and shows whether the run is deterministic. The verdict stays
    /// the same. After a long run, the explanation is replaced by the one that `cargo grade replay`
    /// would show: how the shortest schedule breaks the rule.
    ///
    /// If `stop` returns true for the time of the second run, the `first` outcome stays as it is.
    pub(super) fn in_full(
        &self,
        first: &mut Outcome,
        job: &Job,
        stop: &mut dyn FnMut(Duration) -> bool,
    ) {
        if self.progress.is_cancelled() {
            return;
        }
        let stop = &mut |time| self.progress.is_cancelled() || stop(time);
        if last_call::never_returned(first) {
            return last_call::add(first, job.clone(), self.runner, self.scratch, stop);
        }
        let Some(seed) = first.seed.filter(|_| first.status == Status::Fail) else { return };
        let job = self.programs.job(&job.test, vec![seed]);
        let again = self.runner.until(&job, stop);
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
