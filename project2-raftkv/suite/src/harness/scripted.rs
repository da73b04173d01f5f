//! The protocol of the handoff tests, which check the work that one part passes to another.
//!
//! Only a later stage uses some of this work: a Ready's snapshot, the outcome of an admin command,
//! a sync of the data. A mistake would show there, far from its cause. So these tests play the
//! other part themselves. They have two subjects:
//!
//! - A **peer** with a scripted node that always leads. It is peer [`PEER`] on store [`STORE`], in
//!   region [`REGION`] with the keys from `b` to `m`. Unlike in the first region, all ids differ.
//! - A **store**: follower 1 of three. The test decides when it polls and when its writes end.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::seam::Protocol;

use crate::harness::unit::messages::append;
use crate::harness::unit::protocol::{self as parts, Entry, Header, Refused, Stop};

/// The region of the peer.
pub const REGION: u64 = 7;
/// The id of the peer.
pub const PEER: u64 = 21;
/// The store of the peer.
pub const STORE: u64 = 3;
/// The term of the peer.
pub const TERM: u64 = 9;

/// The protocol of the handoff tests.
pub struct Handoff;

impl Protocol for Handoff {
    type Input = Input;
    type Effect = Result<Report, Stop>;
}

/// An input from the judge.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Input {
    /// An input for the peer.
    Peer(ToPeer),
    /// An input for the store.
    Store(ToStore),
}

/// An input for the peer.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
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
}

/// An input for the store.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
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
#[non_exhaustive]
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
}

pub(crate) type Tester<'a> = Run<'a, Handoff>;

/// The peer and the store under test.
pub(crate) struct Subjects<'w, 'a> {
    run: &'w mut Tester<'a>,
    link: Box<dyn Link<Handoff>>,
}

impl<'w, 'a> Subjects<'w, 'a> {
    pub fn new(run: &'w mut Tester<'a>) -> Outcome<Self> {
        let link = run.start()?;
        Ok(Subjects { run, link })
    }

    pub fn peer(&mut self, input: ToPeer) -> Outcome<Report> {
        self.ask(Input::Peer(input))
    }

    pub fn store(&mut self, input: ToStore) -> Outcome<Report> {
        self.ask(Input::Store(input))
    }

    /// Sends the store one committed entry from leader 2 of term 6. The store does not poll.
    pub fn replicate(&mut self, entry: Entry) -> Outcome {
        let (index, base) = (entry.index, entry.index - 1);
        let parts::Input::Step(message) = append(2, 6, (base, base.min(6)), vec![entry], index)
        else {
            unreachable!("an append is a message")
        };
        self.store(ToStore::Message(message)).map(drop)
    }

    fn ask(&mut self, input: Input) -> Outcome<Report> {
        self.run.count_input();
        let answer = self.link.exchange(input)?.pop().unwrap_or_else(|| Err("no answer".into()));
        answer.map_err(|error| {
            let fact = "without faults, each step of this test must succeed";
            Failure::broke("your code returned an error", fact, error)
        })
    }
}
