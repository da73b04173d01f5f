//! Lets the world encode and decode messages without knowledge of their types.
//!
//! `sim` links no project crate. So it cannot create a `RawPutRequest` or read a `RaftMessage`. A
//! suite links these types, and provides a [`Dialect`] that encodes operations, decodes answers and
//! describes messages. The judge trusts the dialect, because it is part of the judge.

use super::protocol::{Channel, Micros, NodeId};
use crate::history::{Op, OpResult};
use crate::monitors::Monitors;
use crate::trace::Event;

/// The meaning of a response for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The operation succeeded with this result.
    Result(OpResult),
    /// The operation was certainly not executed, because the store is not the leader. Contains the
    /// leader, if known. Otherwise, the client asks another store after a pause.
    NotLeader(Option<NodeId>),
    /// The operation was certainly not executed. The client tries again after a pause. Contains the
    /// reason.
    Retry(String),
    /// The operation was certainly not executed, and a retry cannot succeed. Contains the reason.
    Refused(String),
    /// It is unknown whether the operation was executed. Contains the reason.
    Unknown(String),
    /// No correct store gives this answer. The run ends with a violation.
    Nonsense(String),
}

/// A vote that a message grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vote {
    /// The term of the vote.
    pub term: u64,
    /// The peer that gets the vote.
    pub candidate: u64,
}

/// The log position that a message acknowledges as durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ack {
    /// The sender's term.
    pub term: u64,
    /// All entries up to this index match the leader's log and are durable.
    pub index: u64,
}

/// The content of a message, as far as traces and monitors use it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MessageInfo {
    /// The type of the message: `Append`, `RequestVote`, ...
    pub kind: String,
    /// The other fields in the compact notation: `base=4@1 [5@3] commit=4`.
    pub text: String,
    /// The region of the message, or 0.
    pub region: u64,
    /// The *real* vote that the message grants. A PreVote does not count.
    pub vote: Option<Vote>,
    /// The log position that a successful answer to an append or a snapshot acknowledges.
    pub ack: Option<Ack>,
}

/// The message formats of a suite.
pub trait Dialect {
    /// Encodes an operation that `client` sends to the store `to`. Returns the name of the RPC and
    /// the encoded request.
    fn request(&mut self, client: u64, op: &Op, to: NodeId) -> (String, Vec<u8>);

    /// Decodes a response from the store `from`.
    fn answer(&mut self, client: u64, op: &Op, from: NodeId, response: &[u8]) -> Answer;

    /// Handles a message to a node that the suite simulates, such as a scheduler. Returns the
    /// node's answers, each with its receiver. The answers travel through the network like other
    /// messages.
    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        to: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        let _ = (now, from, to, bytes);
        Vec::new()
    }

    /// Describes a message between stores. The default returns only the channel. Then the monitors
    /// do not check promises in messages, and traces show only the channel and the size.
    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        let _ = (from, to, bytes);
        MessageInfo { kind: channel.to_string(), ..MessageInfo::default() }
    }

    /// Returns true if the network loses this message at its arrival at the store `to`. A network may
    /// lose any message, so a suite can use this to keep the stores out of a state.
    fn is_lost(&self, to: NodeId, channel: Channel, bytes: &[u8], monitors: &Monitors) -> bool {
        let _ = (to, channel, bytes, monitors);
        false
    }

    /// Adds details for a recorded trace: a better text in `info`, and events that the message
    /// implies about its sender (locks, records). The world calls this right after
    /// [`Dialect::message`]. `traced` must not influence later results of `message`.
    fn traced(
        &mut self,
        link: (NodeId, NodeId, Channel),
        bytes: &[u8],
        info: &mut MessageInfo,
    ) -> Vec<Event> {
        let _ = (link, bytes, info);
        Vec::new()
    }
}
