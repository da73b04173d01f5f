//! The protocol of the handoff tests, which check the work that one part passes to another.
//!
//! Only a later stage uses some of this work: a Ready's snapshot, the outcome of an admin command,
//! a sync of the data. A mistake would show there, far from its cause. So these tests play the
//! other part themselves. They have three subjects:
//!
//! - A **peer** with a scripted node that always leads. It is peer [`PEER`] on store [`STORE`], in
//!   region [`REGION`] with the keys from `b` to `m`. Unlike in the first region, all ids differ.
//! - A **store**: follower 1 of three. The test decides when it polls and when its writes end.
//! - A **job** on the files of a region, which the test disturbs: a call of the disk fails, or
//!   another thread writes.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::seam::Protocol;
use sim::trace::Story;

use crate::call_log::CallLog;
use crate::scripted_calls;
use crate::unit::messages::append;
use crate::unit::protocol::{self as parts, Entry, Header, Refused, Stop};

/// The region of the peer.
pub const REGION: u64 = 7;
/// The id of the peer.
pub const PEER: u64 = 21;
/// The store of the peer.
pub const STORE: u64 = 3;
/// The term of the peer.
pub const TERM: u64 = 9;
/// The `conf_ver` and the `version` of the peer's region.
pub const EPOCH: (u64, u64) = (4, 1);
/// A number of keys that is too large to remove in one commit.
pub const MANY_KEYS: u32 = 17_000;

/// The protocol of the handoff tests.
pub struct Handoff;

impl Protocol for Handoff {
    type Input = Input;
    type Effect = Result<Report, Stop>;

    fn describe(input: &Input) -> String {
        scripted_calls::call(input)
    }
}

/// An input from the judge.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// An input for the peer.
    Peer(ToPeer),
    /// An input for the store.
    Store(ToStore),
    /// Runs a job on new files. The read or sync with this number fails; 0 means none.
    Job(Job, u64),
}

/// Work on the two files of the first region, which has applied three writes.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Job {
    /// `peer_storage::open`, after a crash that has left a newer copy of the raft state.
    Open,
    /// Like `Open`, but the apply state is missing.
    OpenWithoutApplyState,
    /// Like `Open`, but the log's state is missing.
    OpenWithoutLog,
    /// `LogStore::commit`, with a compaction.
    Compact,
    /// `SnapSource::build`
    Build,
    /// Like `Build`, but another write is applied before each view that the job opens.
    BuildWhileApplying,
    /// `Install::run`
    Install {
        /// True if the snapshot is small enough for one commit.
        at_once: bool,
        /// True if the last staged part is damaged.
        damaged: bool,
    },
    /// `Install::run`, for a small snapshot that replaces [`MANY_KEYS`] keys.
    InstallOverManyKeys,
    /// Like `Build`, but the peer is a tombstone whose data is not removed yet.
    BuildAfterRemoval,
}

/// An input for the peer.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToPeer {
    /// `Peer::check`
    Check(Header),
    /// `Peer::propose`, for a write that deletes this range of raw keys. The first entry is 6.
    DeleteRange(String, String),
    /// `Peer::handle_ready`, for a Ready that needs a sync and has one persisted message.
    Ready {
        /// The index of the Ready's snapshot.
        snapshot: Option<u64>,
        /// The entries to store.
        entries: Vec<Entry>,
        /// The entries to apply.
        committed: Vec<Entry>,
    },
    /// `Peer::on_installed`, with the snapshot's index.
    Installed(u64),
    /// `Peer::on_persisted`, for the last Ready.
    Persisted,
    /// `Apply::apply`. The outcome of each admin command is the applied index that it sees.
    Apply(Vec<Entry>),
    /// `Peer::on_applied`, with the result of the last `Apply`.
    Applied,
    /// Proposes this many small writes. Reports only the first refusal.
    ProposeMany(u32),
    /// `Peer::handle_ready`, for a Ready without anything to write.
    EmptyReady,
    /// Makes the node's `on_persist_ready` fail from now on.
    FailStorage,
    /// Like `Apply`, for one entry of this `EntryType`.
    ApplyOfType(i32, Entry),
    /// `Peer::answer`, with the results of the last `Apply`.
    Answer,
    /// `Peer::read`, and a round in which the peer asks the node for an index.
    Read,
    /// `Peer::handle_ready`, for a Ready that answers one call of `read_index`.
    Confirm {
        /// The number of the call, from 0.
        request: usize,
        /// The index that the reads must wait for.
        index: u64,
    },
}

/// An input for the store.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToStore {
    /// `Store::message`, with this encoded `RaftMessage`.
    Message(ByteBuf),
    /// `Store::snapshot_part`, from leader 2 of term 6: the encoded snapshot and one part.
    Part(ByteBuf, ByteBuf),
    /// `Store::request`, with a read.
    Read,
    /// `Store::join`, which writes a key and requests a sync.
    Join,
    /// `Store::set_now`
    Now(u64),
    /// `Store::poll`. The writes and jobs of this round wait until `Settle`.
    Poll,
    /// Poll, and complete all writes and jobs, until no work is left.
    Settle,
    /// `SnapSource::build`
    Build,
    /// Read the value of a raw key.
    Get(String),
}

/// The results of one input. Fields that do not apply to the input are empty.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The answers to requests: a refusal, or `None` for a success.
    pub answers: Vec<Option<Refused>>,
    /// The data that the node got with a proposal, or the value of a key.
    pub data: ByteBuf,
    /// The number of messages to send.
    pub sent: usize,
    /// The number of operations in `Round::log`.
    pub log_ops: usize,
    /// `Round::ready`
    pub ready: Option<u64>,
    /// The entries that are written after the installation of a snapshot.
    pub after_snapshot: Vec<Entry>,
    /// The region of each apply task.
    pub tasks: Vec<u64>,
    /// True if the node got its Ready back with `advance_append_async`.
    pub advanced: bool,
    /// The index that the node got with `advance_apply_to`.
    pub node_applied: Option<u64>,
    /// The outcomes of admin commands.
    pub outcomes: Vec<u64>,
    /// `ApplyResult::written`
    pub written: u64,
    /// One flag for each commit of the data: true if it is synced.
    pub commits: Vec<bool>,
    /// An encoded snapshot and its parts.
    pub snapshot: (ByteBuf, Vec<ByteBuf>),
    /// The error that a job has returned.
    pub job_error: Option<String>,
    /// The number of reads and syncs of a job, up to its last sync.
    pub disk_calls: u64,
    /// The number of commits of an installation.
    pub job_commits: u64,
    /// For each applied entry: its encoded response, or its refusal.
    pub results: Vec<Result<ByteBuf, Refused>>,
    /// The number of granted reads.
    pub granted: usize,
    /// The kinds of a store's effects in their order, such as `Send`.
    pub effects: Vec<String>,
}

pub type Tester<'a> = Run<'a, Handoff>;

/// The peer and the store under test.
pub struct Subjects<'w, 'a> {
    run: &'w mut Tester<'a>,
    link: Box<dyn Link<Handoff>>,
    /// `None` until the first input, which chooses the subject.
    calls: Option<CallLog>,
}

impl<'w, 'a> Subjects<'w, 'a> {
    pub fn new(run: &'w mut Tester<'a>) -> Outcome<Self> {
        let link = run.start()?;
        run.tell(Story::start_over);
        Ok(Subjects { run, link, calls: None })
    }

    /// Begins a case in this state. A failure and its replay show only the calls from here on.
    pub fn begin_case(&mut self, state: impl Into<String>) {
        sim::contract::begin_small_case();
        self.run.tell(Story::start_over);
        self.begin(state.into());
    }

    fn begin(&mut self, state: String) {
        self.run.tell(|story| story.note(scripted_calls::TEST, &format!("before: {state}")));
        self.calls = Some(CallLog::new(state));
    }

    pub fn peer(&mut self, input: ToPeer) -> Outcome<Report> {
        self.ask(Input::Peer(input))
    }

    pub fn store(&mut self, input: ToStore) -> Outcome<Report> {
        self.ask(Input::Store(input))
    }

    /// Sends the peer an input that may return an error.
    pub fn try_peer(&mut self, input: ToPeer) -> Outcome<Result<Report, Stop>> {
        self.try_ask(Input::Peer(input))
    }

    /// Runs a job on a disk that works.
    pub fn job(&mut self, job: Job) -> Outcome<Report> {
        self.ask(Input::Job(job, 0))
    }

    /// Runs a job again and again, each time with another failing call of the disk. These are its
    /// last calls, and others from all parts of the job. Each failure must become the job's error.
    pub fn expect_disk_errors(&mut self, job: Job, function: &str) -> Outcome {
        const SECTIONS: u64 = 12;
        let healthy = self.job(job)?;
        if let Some(error) = healthy.job_error {
            return Err(Failure::broke(format!("{function} failed"), "the disk works", error));
        }
        let calls = healthy.disk_calls;
        let spread = (0..SECTIONS).map(|section| 1 + section * calls / SECTIONS);
        let failing: BTreeSet<u64> = spread.chain(calls.saturating_sub(2)..=calls).collect();
        for nth in failing.into_iter().filter(|nth| (1..=calls).contains(nth)) {
            if self.ask(Input::Job(job, nth))?.job_error.is_none() {
                return Err(Failure::broke(
                    format!("{function} has dropped an error of the disk"),
                    format!("of its {calls} reads and syncs, number {nth} failed"),
                    "it returned Ok",
                ));
            }
        }
        Ok(())
    }

    /// Sends the store one committed entry from leader 2 of term 6. The store does not poll.
    pub fn replicate(&mut self, entry: Entry) -> Outcome {
        let (index, base) = (entry.index, entry.index - 1);
        self.deliver(append(2, 6, (base, base.min(6)), vec![entry], index))
    }

    /// Sends the store a message. The store does not poll.
    pub fn deliver(&mut self, message: parts::Input) -> Outcome {
        let parts::Input::Step(message) = message else { unreachable!("not a message") };
        self.store(ToStore::Message(message)).map(drop)
    }

    fn try_ask(&mut self, input: Input) -> Outcome<Result<Report, Stop>> {
        self.run.count_input();
        if self.calls.is_none() {
            self.begin(scripted_calls::first_state(&input));
        }
        if let Some(calls) = &mut self.calls {
            scripted_calls::note(calls, &input);
            self.run.describe_state(calls.facts());
        }
        let subject = scripted_calls::subject(&input);
        self.run.tell(|story| scripted_calls::tell_input(story, &input));
        let report = self.link.exchange(input)?.pop().unwrap_or_else(|| Err("no answer".into()));
        self.run.tell(|story| scripted_calls::tell_report(story, subject, &report));
        Ok(report)
    }

    fn ask(&mut self, input: Input) -> Outcome<Report> {
        self.try_ask(input)?.map_err(|error| {
            let fact = "without faults, each step of this test must succeed";
            Failure::broke("your code returned an error", fact, error)
        })
    }
}
