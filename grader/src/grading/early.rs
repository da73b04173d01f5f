//! Follows the tests of a running stage, and chooses the one that is explained before its end.
//!
//! Nothing is explained in the first [`PATIENCE`]. After that, the first of these is, and no other:
//!
//! 1. The failure that the report will explain, as soon as that is certain.
//! 2. While a test is *stuck*, the first known failure that is not a storm. A test is stuck if it
//!    has reached its time limit, or if it is a story and has run for [`PATIENCE`]. Small cases and
//!    storms may take that long with correct code.
//! 3. A test that has reached its time limit.
//! 4. A stuck story, if [`last_call`] finds a call that does not return. If the story loops over
//!    many short calls, it goes on to its time limit.
//!
//! The last two have no verdict yet, so a line follows if such a test passes after all. All of this
//! only adds text: no test is stopped, and no outcome changes. Under the judge, no test is stuck.

use std::collections::BTreeSet;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use crate::grading::last_call;
use crate::grading::report::StageReport;
use crate::grading::report::explain::Pending;
use crate::grading::run::Job;
use crate::grading::stage::StageRun;
use crate::grading::verdict::{Outcome, Status};

/// A stage that ends within this time needs no early explanation. A correct story takes far less.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);

/// The longest search for the call of a test that has reached its time limit. Without a limit, a
/// loop over many short calls would be waited for twice.
const SEARCH_TIMEOUT: Duration = PATIENCE.saturating_add(last_call::CALL_TIMEOUT);

/// The test that an early text is about.
#[derive(Clone, Copy)]
pub(crate) enum Topic {
    /// The first failure of the stage.
    Failure,
    /// The test at this position, which has no verdict yet.
    Stuck(usize, Pending),
}

/// Explains a topic, given the report so far. Returns false if it does not, because the failure
/// only shows a milestone that is not written.
pub(crate) type Tell<'a> = &'a (dyn Fn(StageReport, Topic) -> bool + Sync);

/// A message about one test.
pub(super) struct News {
    /// The test's position in the report.
    pub at: usize,
    /// `None` while the test runs.
    pub outcome: Option<Outcome>,
    pub is_stuck: bool,
}

/// The state of a running stage. All sets have positions of tests.
pub(super) struct Follower<'a> {
    stage: &'a StageRun<'a>,
    jobs: &'a [Job],
    news: Receiver<News>,
    /// The outcomes so far.
    found: StageReport,
    stuck: BTreeSet<usize>,
    /// The failures that have run a second time, in full.
    repeated: BTreeSet<usize>,
    /// The stuck stories in which a search has found no call.
    searched: BTreeSet<usize>,
    /// True once the failures have turned out to be a milestone that is not written.
    is_unwritten: bool,
    has_ended: bool,
}

impl<'a> Follower<'a> {
    /// Creates the follower of a stage that is about to run these jobs, one for each test of `found`.
    pub(super) fn new(
        stage: &'a StageRun<'a>,
        jobs: &'a [Job],
        found: StageReport,
        news: Receiver<News>,
    ) -> Self {
        Follower {
            stage,
            jobs,
            news,
            found,
            stuck: BTreeSet::new(),
            repeated: BTreeSet::new(),
            searched: BTreeSet::new(),
            is_unwritten: false,
            has_ended: false,
        }
    }

    /// Explains at most one test. Returns at the latest when the stage ends or is cancelled.
    pub(super) fn follow(mut self, tell: Tell<'_>) {
        let started = Instant::now();
        while !self.is_over() {
            if started.elapsed() < PATIENCE {
                self.receive(PATIENCE / 10);
            } else if let Some(at) = self.failure() {
                // A storm that fails early looks small until its second run. Another test may then
                // come first.
                if self.repeated.insert(at) {
                    self.repeat(at);
                } else if tell(self.found.clone(), Topic::Failure) {
                    return;
                } else {
                    self.is_unwritten = true;
                }
            } else if let Some((at, pending)) = self.next_stuck() {
                let Some(outcome) = self.search(at, pending) else { continue };
                let mut found = self.found.clone();
                found.tests[at].outcome = outcome;
                tell(found, Topic::Stuck(at, pending));
                return self.report_a_pass(at);
            } else {
                self.receive(PATIENCE / 10);
            }
        }
    }

    /// Waits at most this long for news, and then takes all that has arrived.
    fn receive(&mut self, mut timeout: Duration) {
        loop {
            let News { at, outcome, is_stuck } = match self.news.recv_timeout(timeout) {
                Ok(news) => news,
                Err(error) => {
                    self.has_ended = error == RecvTimeoutError::Disconnected;
                    return;
                }
            };
            if let Some(outcome) = outcome {
                self.found.tests[at].outcome = outcome;
            }
            if is_stuck {
                self.stuck.insert(at);
            } else {
                self.stuck.remove(&at);
            }
            timeout = Duration::ZERO;
        }
    }

    /// Takes the news that has arrived. Returns true if the stage has ended or is cancelled.
    fn is_over(&mut self) -> bool {
        self.receive(Duration::ZERO);
        self.has_ended || self.stage.progress.is_cancelled()
    }

    fn status(&self, at: usize) -> Status {
        self.found.tests[at].outcome.status
    }

    /// Returns the failure that can be explained now.
    fn failure(&self) -> Option<usize> {
        let is_random = |test: &str| self.jobs.iter().any(|j| j.test == test && j.is_random());
        let first = if self.stuck.is_empty() {
            self.found.early_failure(is_random)
        } else {
            self.found.known_failure()
        };
        let first = first.filter(|_| !self.is_unwritten)?;
        self.jobs.iter().position(|job| job.test == first.name)
    }

    /// Completes a failure by a second run. A loop that has caught another test may catch that run,
    /// too, so the failure then stays brief.
    fn repeat(&mut self, at: usize) {
        let (stage, jobs) = (self.stage, self.jobs);
        let mut outcome = self.found.tests[at].outcome.clone();
        let stop = &mut |time| self.is_over() || time >= PATIENCE && !self.stuck.is_empty();
        stage.in_full(&mut outcome, &jobs[at], stop);
        self.found.tests[at].outcome = outcome;
    }

    /// Returns the stuck test to look at.
    fn next_stuck(&self) -> Option<(usize, Pending)> {
        let stuck = || self.stuck.iter().copied();
        let out_of_time = stuck().find(|&at| self.status(at) == Status::Undecided);
        let running = stuck().find(|at| !self.searched.contains(at));
        out_of_time.map(|at| (at, Pending::RunsAgain)).or(running.map(|at| (at, Pending::Runs)))
    }

    /// Looks for the call in which a test is stuck. Returns the outcome to show, or `None` if
    /// nothing is known, or if news has made the search useless.
    fn search(&mut self, at: usize, pending: Pending) -> Option<Outcome> {
        let StageRun { runner, scratch, .. } = *self.stage;
        let job = self.jobs[at].clone();
        let mut outcome = self.found.tests[at].outcome.clone();
        let status = outcome.status;
        let was_searched = self.searched.contains(&at);
        let mut is_useless =
            || self.is_over() || self.status(at) != status || self.failure().is_some();
        let shown = match pending {
            Pending::Runs => last_call::of_running(job, runner, scratch, &mut |_| is_useless()),
            Pending::RunsAgain if was_searched => Some(outcome),
            Pending::RunsAgain => {
                let stop = &mut |time| is_useless() || time >= SEARCH_TIMEOUT;
                last_call::add(&mut outcome, job, runner, scratch, stop);
                Some(outcome)
            }
        };
        let shown = shown.filter(|_| !is_useless());
        // If that failure turns out to be a storm, the search begins again.
        if self.failure().is_none() {
            self.searched.insert(at);
        }
        shown
    }

    /// Waits for the end of the stage, and says at once if this test passes.
    fn report_a_pass(&mut self, at: usize) {
        while self.status(at) != Status::Pass {
            if self.has_ended {
                return;
            }
            self.receive(PATIENCE);
        }
        self.stage.progress.interject(&format!("{} has passed after all.\n", self.jobs[at].test));
    }
}
