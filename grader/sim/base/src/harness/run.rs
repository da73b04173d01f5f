//! One run of a test: its seed, its subjects and its findings.

use crate::cluster::digest::Hasher;
use crate::cluster::protocol::Micros;
use crate::coverage::Coverage;
use crate::failure::{Failure, Outcome};
use crate::link::{Launch, Link};
use crate::rng::Rng;
use crate::seam::Protocol;
use crate::trace::{Story, Trace};

use super::{former_names, open_call, output};

/// The environment of a test: its seed, a random number generator, and a function that starts
/// subjects.
pub struct Run<'a, P: Protocol> {
    /// The name of the test.
    pub test: String,
    /// The seed of this run.
    pub seed: u64,
    /// The random number generator of this run.
    pub rng: Rng,
    launch: &'a dyn Launch<P>,
    pub(super) record: bool,
    pub(super) shrink: bool,
    findings: Findings,
    /// The steps that benches have told since the last world ended.
    story: Option<Story>,
    pub(super) state: Vec<String>,
}

/// The results of a run other than its verdict.
#[derive(Debug, Clone, Default)]
pub struct Findings {
    /// The number of inputs to subjects, over all worlds of the test.
    pub inputs: u64,
    /// The virtual time in microseconds, over all worlds of the test.
    pub virtual_us: Micros,
    /// The trace of the last world.
    pub trace: Trace,
    /// The combined hash of all worlds.
    pub hash: Option<u64>,
    /// The coverage counters.
    pub coverage: Coverage,
    /// The shortest plan found that still fails, as text.
    pub shrunk: Option<String>,
}

impl<'a, P: Protocol> Run<'a, P> {
    /// Creates a run outside the test programs: for tests of the simulator, examples and tools.
    pub fn new(seed: u64, name: &str, launch: &'a dyn Launch<P>) -> Self {
        let rng = Rng::fork(seed, former_names::original(name));
        Run {
            test: name.to_owned(),
            seed,
            rng,
            launch,
            record: false,
            shrink: false,
            findings: Findings::default(),
            story: None,
            state: Vec::new(),
        }
    }

    /// Records traces, and shortens failing plans.
    #[must_use]
    pub fn thorough(mut self) -> Self {
        (self.record, self.shrink) = (true, true);
        self
    }

    /// Returns true if a failing plan should be shortened.
    pub fn shrinking(&self) -> bool {
        self.shrink
    }

    /// Executes `work` as a separate run, and returns its findings. Only the number of inputs is
    /// also added to this run.
    pub fn aside<T>(&mut self, record: bool, work: impl FnOnce(&mut Self) -> T) -> (T, Findings) {
        let kept = (std::mem::take(&mut self.findings), self.record, self.rng.clone());
        self.record = record;
        if self.shrink {
            output::next_run();
        }
        let result = work(self);
        let found = std::mem::replace(&mut self.findings, kept.0);
        self.findings.inputs += found.inputs;
        (self.record, self.rng) = (kept.1, kept.2);
        (result, found)
    }

    /// Records the shortest failing plan and the findings of its run. The report describes only
    /// that run, so its inputs and its virtual time replace the totals of the search.
    pub fn shrunk(&mut self, plan: String, found: Findings) {
        self.findings.shrunk = Some(plan);
        self.findings.trace = found.trace;
        (self.findings.inputs, self.findings.virtual_us) = (found.inputs, found.virtual_us);
    }

    /// Makes the trace of a run [aside](Run::aside) the trace of this one, if that is wanted.
    pub fn show(&mut self, trace: Trace) {
        if self.record {
            self.findings.trace = trace;
        }
    }

    /// Starts a new subject. To restart a subject, drop the old one first.
    pub fn start(&mut self) -> Outcome<Box<dyn Link<P>>> {
        Ok(open_call::record(self.launch.launch()?, self.seed))
    }

    /// Lets a bench add to the story of this run. Without a trace, `tell` is not called.
    pub fn tell(&mut self, tell: impl FnOnce(&mut Story)) {
        if let Some(story) = self.story() {
            tell(story);
        }
    }

    fn story(&mut self) -> Option<&mut Story> {
        if !self.record {
            return None;
        }
        let case = output::cases_on_this_thread();
        let story = self.story.get_or_insert_with(|| Story::new(self.seed, case));
        story.enter_case(case);
        Some(story)
    }

    /// Counts one input. Worlds call this for each input, and reports print the sum.
    pub fn count_input(&mut self) {
        self.findings.inputs += 1;
    }

    /// Adds counters to the coverage of this run.
    pub fn count_events(&mut self, coverage: &Coverage) {
        self.findings.coverage.merge(coverage);
    }

    /// Describes the last call, and the state that decided its result. If the test fails, these
    /// lines follow the facts of the failure. A later call of this method replaces them.
    pub fn describe_state(&mut self, lines: Vec<String>) {
        self.state = lines;
    }

    /// Returns the lines of [`Run::describe_state`].
    pub fn state(&self) -> &[String] {
        &self.state
    }

    /// Returns true if worlds should record their traces, not only hashes.
    pub fn recording(&self) -> bool {
        self.record
    }

    /// Adds the results of a world that has ended: its virtual time, its trace and its coverage.
    pub fn deposit(&mut self, virtual_us: Micros, trace: Trace, coverage: &Coverage) {
        let mut hash = Hasher::default();
        hash.number(self.findings.hash.unwrap_or_default());
        hash.number(trace.hash());
        self.findings.hash = Some(hash.finish());
        self.findings.virtual_us += virtual_us;
        self.findings.coverage.merge(coverage);
        self.findings.trace = trace;
        self.story = None;
    }

    /// Returns the findings so far.
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// Ends the run. Its trace ends with the failure, and with the lines of its `case`.
    pub fn into_findings(mut self, failure: Option<&Failure>, case: &[String]) -> Findings {
        if let Some(story) = self.story.take() {
            self.findings.trace = story.into_trace();
        }
        if let Some(failure) = failure {
            self.findings.trace.close(failure, case);
        }
        self.findings
    }
}
