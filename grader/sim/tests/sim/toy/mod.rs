//! A toy replicated store: a small Raft without snapshots, and a list of mistakes that can be
//! switched on.
//!
//! It is a subject for tests of the simulator. Without a mistake, it must pass everything. With a
//! mistake, the simulator must find and name it.

pub mod raft;
mod store;
pub mod wal;

use serde::{Deserialize, Serialize};
use sim::cluster::dialect::{Ack, Answer, Dialect, MessageInfo, Vote};
use sim::cluster::protocol::{Channel, NodeId};
use sim::cluster::setup::Setup;
use sim::history::{Op, OpResult};

pub use store::Toy;

/// The mistake of a toy store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Bug {
    None,
    /// A node grants several votes in one term.
    VotesTwice,
    /// Votes are never written to disk.
    ForgetsVotes,
    /// A leader replaces its last entry with the next proposal, if the entry is not committed.
    LeaderRewrites,
    /// A follower accepts entries without a check of the previous entry.
    NoPrevCheck,
    /// A voter does not compare logs.
    NoUpToDateCheck,
    /// A leader counts copies of entries of older terms.
    Figure8,
    /// Store 2 skips every fifth command when it applies the log.
    SkipsCommands,
    /// A leader commits entries that only its own disk has.
    CommitsAlone,
    /// A client gets its answer when its command is in the leader's log.
    AnswersEarly,
    /// A follower acknowledges entries before its log writer has written them.
    AcksBeforeSync,
    /// A node that considers itself the leader answers reads from its own state.
    LocalReads,
    /// A leader answers each request twice.
    AnswersTwice,
    /// A deposed leader does not answer its open requests.
    NeverAnswers,
    /// Messages are sent in the order of a std `HashSet`.
    HashOrder,
    /// From term 2 on, a node starts no election.
    NoSecondElection,
    /// A store continues after its disk has failed.
    IgnoresDiskErrors,
    /// A late request gets a definite error.
    LiesAboutLateness,
}

/// The configuration of a toy store.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Config {
    pub members: Vec<NodeId>,
    pub bug: Bug,
    /// Write and sync inside the input, without a log writer.
    pub inline: bool,
}

/// The setup of a world of toy stores.
pub fn setup(count: u64, bug: Bug) -> Setup {
    let config = Config { members: (1..=count).collect(), bug, inline: false };
    Setup::new(count, |_| postcard::to_vec(&config).unwrap())
}

/// Like [`setup`], but the stores have no log writer.
pub fn inline_setup(count: u64, bug: Bug) -> Setup {
    let config = Config { members: (1..=count).collect(), bug, inline: true };
    Setup::new(count, |_| postcard::to_vec(&config).unwrap())
}

/// An entry of the log: a command, or nothing for the first entry of a leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub command: Option<Op>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Message {
    RequestVote { term: u64, last: (u64, u64) },
    Vote { term: u64, granted: bool },
    Append { term: u64, prev: (u64, u64), entries: Vec<Entry>, commit: u64 },
    Appended { term: u64, ok: bool, index: u64 },
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    Done(OpResult),
    NotLeader(Option<NodeId>),
}

/// The dialect of the toy store. With `true`, it tells the monitors about promises in messages.
pub struct ToyDialect(pub bool);

pub fn dialect() -> Box<dyn Dialect> {
    Box::new(ToyDialect(true))
}

/// Returns a dialect that hides promises from the monitors. They must find the consequences of a
/// broken promise instead.
pub fn tight_lipped() -> Box<dyn Dialect> {
    Box::new(ToyDialect(false))
}

impl Dialect for ToyDialect {
    fn request(&mut self, _: u64, op: &Op, _: NodeId) -> (String, Vec<u8>) {
        ("toy".into(), postcard::to_vec(op).unwrap())
    }

    fn answer(&mut self, _: u64, _: &Op, _: NodeId, response: &[u8]) -> Answer {
        match postcard::from_bytes(response) {
            Ok(Response::Done(result)) => Answer::Result(result),
            Ok(Response::NotLeader(hint)) => Answer::NotLeader(hint),
            Err(e) => Answer::Nonsense(e.to_string()),
        }
    }

    fn message(&mut self, _: NodeId, to: NodeId, _: Channel, bytes: &[u8]) -> MessageInfo {
        let info = |kind: &str, text: String| MessageInfo {
            kind: kind.into(),
            text,
            region: 1,
            ..MessageInfo::default()
        };
        match postcard::from_bytes(bytes).unwrap() {
            Message::RequestVote { term, last } => {
                info("RequestVote", format!("term={term} last={}@{}", last.0, last.1))
            }
            Message::Vote { term, granted } => MessageInfo {
                vote: (granted && self.0).then_some(Vote { term, candidate: to }),
                ..info("Vote", format!("term={term} granted={granted}"))
            },
            Message::Append { prev, entries, commit, .. } => {
                let mut index = prev.0;
                let shown: Vec<String> = entries
                    .iter()
                    .map(|entry| {
                        index += 1;
                        format!("{index}@{}", entry.term)
                    })
                    .collect();
                info(
                    "Append",
                    format!("base={}@{} [{}] commit={commit}", prev.0, prev.1, shown.join(" ")),
                )
            }
            Message::Appended { term, ok, index } => MessageInfo {
                ack: (ok && self.0).then_some(Ack { term, index }),
                ..info("Appended", format!("ok={ok} index={index}"))
            },
        }
    }
}
