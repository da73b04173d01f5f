//! Checks the contracts of a Raft node on every small case; see [`sim::contract`].
//!
//! - A [`Case`] is a node's state at its start, and a few [`Step`]s. A stage lists the things that a
//!   hole's result depends on, and goes through their combinations.
//! - Each step causes one or more [`Call`]s: an input, the state before and after it, and the effects.
//! - A [`Check`] is one sentence of a contract. It sees each call, with the calls before it.
//!
//! [`check_all`] begins with the shortest cases, so the first failure is a simplest one. All cases of
//! a test share one subject, because in a class each launch starts a sandbox.

mod call;
mod show;
mod trial;

use proto::eraftpb::Message;
use sim::contract::{Checks, begin_small_case};
use sim::failure::Outcome;

pub use call::place_of;
pub use call::{Call, Event, History, Ready, Released, State, awaited_snapshot};

use crate::world::{Lab, Setup, World};
use trial::Trial;

/// One sentence of a contract. It judges the last call of a history.
pub type Check = sim::contract::Check<History>;

/// Something that happens to the node. Its Readys are then taken, but their writes are not durable
/// before a `Sync`.
#[derive(Debug, Clone)]
pub enum Step {
    Arrives(Box<Message>),
    /// A message arrives, and no Ready is taken. So its entries are not in the storage yet.
    ArrivesUnwritten(Box<Message>),
    /// A message arrives, and one Ready is taken. It is advanced only after the next input.
    ArrivesUnadvanced(Box<Message>),
    Campaigns,
    Ticks,
    /// A client proposes an entry with this many bytes.
    Proposes(usize),
    /// A client of this node asks for a read. Any other node forwards the request.
    Reads(u64),
    /// The oldest unfinished write becomes durable.
    SyncsOne,
    /// All unfinished writes become durable, one by one.
    Syncs,
    /// This peer answers all messages that are on their way to it, in order.
    Answers(u64),
    /// The newest message to this peer overtakes the others, and is answered.
    AnswersNewest(u64),
    /// This peer answers only the oldest message that is on its way to it.
    AnswersOldest(u64),
    /// This peer's oldest answer arrives again.
    Repeats(u64),
    /// All entries that were handed out are applied.
    Applies,
    /// The next of these entries is applied.
    AppliesOne,
    /// The node gets an input that depends on nothing but the case.
    Gets(Event),
    /// Several steps, which count as one in [`pairs_and_triples`].
    All(Vec<Step>),
    /// Steps that only lead to the start of a case. A later failure shows this text instead of them.
    Prelude(String, Vec<Step>),
}

impl Step {
    /// Returns the step in which this message arrives.
    pub fn arrives(message: Message) -> Step {
        Step::Arrives(Box::new(message))
    }

    fn count(&self) -> usize {
        match self {
            Step::All(steps) | Step::Prelude(_, steps) => steps.iter().map(Step::count).sum(),
            _ => 1,
        }
    }
}

/// A start of the node n1, and the steps that follow.
#[derive(Debug, Clone)]
pub struct Case {
    pub setup: Setup,
    /// The state whose log all peers have at the start.
    pub peers: Setup,
    pub steps: Vec<Step>,
}

impl Case {
    /// Creates a case whose peers have the node's log.
    pub fn new(setup: Setup) -> Case {
        Case { peers: setup.clone(), setup, steps: Vec::new() }
    }

    /// Returns this case with further steps.
    #[must_use]
    pub fn then(&self, steps: impl IntoIterator<Item = Step>) -> Case {
        let mut case = self.clone();
        case.steps.extend(steps);
        case
    }

    /// Returns this case with peers that have the log of `peers`.
    #[must_use]
    pub fn with_peers(self, peers: Setup) -> Case {
        Case { peers, ..self }
    }

    fn size(&self) -> (usize, usize, u64) {
        let image = &self.setup.image;
        let steps = self.steps.iter().map(Step::count).sum();
        (steps, image.conf.voters.len() + image.conf.learners.len(), image.last().0)
    }
}

/// Continues each of the `starts` with each pair of `steps`. Each triple continues only `copies` of
/// them, because the whole product is too large. These move on with each pair, so that each start
/// meets each third step, as long as there are enough pairs.
pub fn pairs_and_triples(starts: &[Case], steps: &[Step], copies: usize) -> Vec<Case> {
    let mut cases = Vec::new();
    let mut pairs = 0;
    for first in steps {
        for second in steps {
            let pair = [first.clone(), second.clone()];
            cases.extend(starts.iter().map(|start| start.then(pair.clone())));
            for (place, third) in steps.iter().enumerate() {
                for start in starts.iter().cycle().skip(pairs * copies + place).take(copies) {
                    cases.push(start.then(pair.clone()).then([third.clone()]));
                }
            }
            pairs += 1;
        }
    }
    cases
}

/// Runs all cases, and applies all checks to each of their calls.
///
/// # Errors
/// The first call that breaks a sentence, with its case. A check that never applies fails, too.
pub fn check_all(run: &mut World, checks: &[Check], cases: Vec<Case>) -> Outcome {
    check_all_in(&Lab::new(run), checks, cases)
}

/// Works like [`check_all`], in a given environment.
pub fn check_all_in(lab: &Lab, checks: &[Check], mut cases: Vec<Case>) -> Outcome {
    // The cases draw different timeouts, so that a wrong timer does not hide behind one of them.
    // The seed of the run has no part in that, because it must not change the verdict.
    for (seed, case) in (1..).zip(&mut cases) {
        case.setup.config.seed = seed;
    }
    cases.sort_by_key(Case::size);
    let mut checks = Checks::new(checks);
    let mut subject = None;
    for case in &cases {
        begin_small_case();
        let node = lab.next_case(subject.take(), case.setup.clone())?;
        let mut trial = Trial::new(lab, node, case)?;
        let mut judge = |history: &History| checks.judge(history, || history.last().show_result());
        let result = case.steps.iter().try_for_each(|step| trial.take(step, &mut judge));
        result.inspect_err(|_| lab.call_failed(trial.describe()))?;
        subject = Some(trial.into_node());
    }
    checks.finish(cases.len())
}
