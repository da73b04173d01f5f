//! The protocol of the tests in the stages' `hooks` modules, which use options and calls that only
//! `raftcore` has.
//!
//! Later stages depend on these seams: the campaign gate, announced entries, the driver's clock. A
//! mistake would show there, far from its cause. So these tests use the seams themselves. They
//! drive one node, n1, with the inputs of [`crate::protocol`] and a few more. They do not
//! run against raft-rs.

mod story;

use proto::eraftpb::{Entry, Message};
use serde::{Deserialize, Serialize};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::seam::Protocol;

use crate::messages::{Packet, accepted, decode, vote};
use crate::protocol::{self as node, Config, Durable, Level, RaftNode, ReadyOut, Role, Status};
use crate::world::{Lab, Setup, expect};

/// The number of Readys after which [`Driver::settle`] gives up. The tests need fewer than five.
const MAX_READYS: usize = 50;

/// The protocol of the `hooks` tests.
pub struct Seams;

impl Protocol for Seams {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        story::call(input)
    }
}

/// An option that [`Config`] lacks.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Setting {
    /// A `campaign_gate` that is closed for every entry.
    ClosedGate,
    /// The value of `max_inflight_bytes`.
    MaxInflightBytes(u64),
    /// Turns `skip_bcast_commit` on.
    SkipBcastCommit,
    /// A `quorum` that accepts a joint configuration. In project 2, it counts only the new voters.
    AcceptJoint,
    /// Puts the node into a `RawNode`. Only [`Input::Node`], [`Input::LoseEntries`],
    /// [`Input::TryReady`], [`Input::ReadyHasSoftState`] and [`Input::IsDurable`] work with it.
    RawNode,
    /// The value of `max_committed_size_per_ready`.
    MaxCommittedSize(u64),
}

/// An input from the judge.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// Starts the node.
    Start(Config, Durable, Vec<Setting>),
    /// An input that every Raft understands.
    Node(node::Input),
    /// Calls `announce_last`.
    AnnounceLast,
    /// Calls `set_now`.
    SetNow(u64),
    /// Calls `set_conf` with these voters.
    SetVoters(Vec<u64>),
    /// Asks for `recent_active` of this member.
    IsActive(u64),
    /// Asks for `lease_is_suspended`.
    IsLeaseSuspended,
    /// Empties the storage behind the node's back, so that each read of an entry or a term fails.
    LoseEntries,
    /// Calls `send_appends`.
    SendAppends,
    /// Takes a Ready, and returns only its error. `Advance` stores it.
    TryReady,
    /// Requests this many reads, and stops at the first error.
    Reads(u32),
    /// Takes a Ready if there is one, and asks whether it has a soft state. `Advance` stores it.
    ReadyHasSoftState,
    /// Asks whether `persisted` has reached this index.
    IsDurable(u64),
    /// Asks whether the log's `term` returns anything but `Ok(None)` for this index.
    KnowsTerm(u64),
    /// Asks for `is_paused` of this member.
    IsPaused(u64),
    /// Makes the storage create a snapshot at this index, and compact its log up to there.
    CompactTo(u64),
}

/// The answer to an input.
#[derive(Debug, Serialize, Deserialize)]
pub enum Effect {
    /// The answer to a call.
    Node(node::Effect),
    /// The answer to a question.
    Flag(bool),
}

/// One run of a seam test.
pub type Tester<'a> = Run<'a, Seams>;

/// The driver of the node under test. Each method fails if the node panics or returns an error that
/// the test does not expect.
pub struct Driver<'w, 'a> {
    run: &'w mut Tester<'a>,
    link: Box<dyn Link<Seams>>,
    /// The number of reads that the node has released.
    pub reads: usize,
}

impl<'w, 'a> Driver<'w, 'a> {
    /// Starts the node.
    pub fn start(
        run: &'w mut Tester<'a>,
        level: Level,
        setup: Setup,
        settings: &[Setting],
    ) -> Outcome<Self> {
        let Setup { config, image } = setup;
        let config = Config { level, seed: run.seed, ..config };
        let link = run.start()?;
        let mut driver = Driver { run, link, reads: 0 };
        driver.call(Input::Start(config, image.to_durable(), settings.to_vec()))?;
        Ok(driver)
    }

    /// Makes a call that the node may refuse.
    pub fn attempt(&mut self, input: Input) -> Outcome<Result<(), String>> {
        match self.ask(input)? {
            Effect::Node(node::Effect::Done(result)) => Ok(result),
            Effect::Node(node::Effect::Ready(_)) => Ok(Ok(())),
            Effect::Node(node::Effect::Conf(result)) => Ok(result.map(drop)),
            _ => Err(wrong_answer()),
        }
    }

    /// Makes a call that must succeed.
    pub fn call(&mut self, input: Input) -> Outcome {
        self.attempt(input)?.map_err(|error| {
            let fact = "without faults, this step of the test must succeed";
            Failure::broke("your code returned an error", fact, error)
        })
    }

    /// Makes the storage fail from now on, and then makes a call. The call must return the
    /// storage's error. A node that needs no read may instead reach the state `is_done`.
    pub fn expect_storage_error(
        &mut self,
        input: Input,
        why: &str,
        is_done: impl FnOnce(&Status) -> bool,
    ) -> Outcome {
        self.call(Input::LoseEntries)?;
        let seen = match self.attempt(input)? {
            Err(error) if error.contains("the entry is not in the log") => return Ok(()),
            Ok(()) if is_done(&self.status()?) => return Ok(()),
            Err(error) => format!("the call returned another error: {error}"),
            Ok(()) => "the call returned Ok, and did not do its work".into(),
        };
        let fact = format!("{why}; every read of the storage failed with `Unavailable`");
        Err(Failure::broke("a call did not return the error of the storage", fact, seen))
    }

    /// Sends an input of [`crate::protocol`] that must succeed.
    pub fn order(&mut self, input: node::Input) -> Outcome {
        self.call(Input::Node(input))
    }

    /// Delivers a message, and takes no Ready.
    pub fn deliver(&mut self, message: Message) -> Outcome {
        self.order(node::Input::Step(Packet::from(message).bytes))
    }

    /// Ticks `count` times, and takes no Ready.
    pub fn ticks(&mut self, count: u64) -> Outcome {
        (0..count).try_for_each(|_| self.order(node::Input::Tick))
    }

    /// Returns the answer to a question.
    pub fn flag(&mut self, question: Input) -> Outcome<bool> {
        let Effect::Flag(flag) = self.ask(question)? else { return Err(wrong_answer()) };
        Ok(flag)
    }

    /// Returns a summary of the node's state.
    pub fn status(&mut self) -> Outcome<Status> {
        let answer = self.ask(Input::Node(node::Input::Status))?;
        let Effect::Node(node::Effect::Status(status)) = answer else { return Err(wrong_answer()) };
        Ok(*status)
    }

    /// Elects the node with the vote of n2, and takes no Ready. Returns the term.
    pub fn elect(&mut self) -> Outcome<u64> {
        self.order(node::Input::Campaign)?;
        let term = self.status()?.term;
        self.deliver(vote(2, 1, term, true))?;
        let role = self.status()?.role;
        let why = "it campaigned, and n2 granted its vote";
        expect::that(role == Role::Leader, "n1 should lead", why, format!("its role is {role:?}"))?;
        Ok(term)
    }

    /// Elects a node with an empty log, and lets n2 acknowledge the first entry. Returns the term.
    pub fn lead(&mut self) -> Outcome<u64> {
        let term = self.elect()?;
        self.settle()?;
        self.deliver(accepted(2, 1, term, 1))?;
        self.settle()?;
        Ok(term)
    }

    /// Takes a Ready, if there is one. Unless `Advance` follows, the Ready is dropped.
    pub fn ready(&mut self) -> Outcome<Option<ReadyOut>> {
        match self.ask(Input::Node(node::Input::Ready))? {
            Effect::Node(node::Effect::Ready(ready)) => Ok(Some(*ready)),
            Effect::Node(node::Effect::Idle) => Ok(None),
            _ => Err(wrong_answer()),
        }
    }

    /// Writes and applies all Readys. Returns their messages.
    pub fn settle(&mut self) -> Outcome<Vec<Packet>> {
        let mut sent = Vec::new();
        for _ in 0..MAX_READYS {
            let Some(ready) = self.ready()? else { return Ok(sent) };
            self.order(node::Input::Advance)?;
            self.order(node::Input::Persisted(ready.number))?;
            if let Some(last) = ready.committed.last() {
                self.order(node::Input::Applied(decode::<Entry>(last)?.index))?;
            }
            self.reads += ready.read_states.len();
            for bytes in ready.messages.into_iter().chain(ready.persisted_messages) {
                sent.push(Packet::decode(bytes)?);
            }
        }
        let fact = format!("{MAX_READYS} Readys were written and applied without a new input");
        Err(Failure::broke("a node never runs out of Readys", fact, "n1 was never idle"))
    }

    fn ask(&mut self, input: Input) -> Outcome<Effect> {
        self.run.count_input();
        self.run.tell(|to| story::input(to, &input));
        let effect = self.link.exchange(input)?.pop().ok_or_else(wrong_answer)?;
        self.run.tell(|to| story::effect(to, &effect));
        Ok(effect)
    }
}

/// Returns an environment whose nodes start with these settings.
pub fn lab_with<'w>(run: &'w mut Tester<'_>, settings: &'static [Setting]) -> Lab<'w> {
    Lab::over(run, move |link| Box::new(WithSettings { link, settings }))
}

struct WithSettings {
    link: Box<dyn Link<Seams>>,
    settings: &'static [Setting],
}

impl Link<RaftNode> for WithSettings {
    fn exchange(&mut self, input: node::Input) -> Outcome<Vec<node::Effect>> {
        let input = match input {
            node::Input::Start(config, disk) => Input::Start(config, disk, self.settings.to_vec()),
            other => Input::Node(other),
        };
        let plain = |effect| match effect {
            Effect::Node(effect) => Ok(effect),
            Effect::Flag(_) => Err(wrong_answer()),
        };
        self.link.exchange(input)?.into_iter().map(plain).collect()
    }
}

fn wrong_answer() -> Failure {
    Failure::broke(
        "the test program does not follow the protocol",
        "each input has one kind of answer",
        "the answer is missing or of another kind; restore the files in tests/adapters",
    )
}
