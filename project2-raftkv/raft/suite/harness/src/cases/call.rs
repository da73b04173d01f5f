//! The calls of one case, as a check sees them.

use proto::eraftpb::{Entry, HardState, Message, MessageType, SnapshotMetadata};

use crate::members::Change;
use crate::protocol::{Config, Role, Status};
use crate::world::Taken;
use crate::world::disk::Image;

/// The node between two calls.
#[derive(Debug, Clone)]
pub struct State {
    pub status: Status,
    /// The log as the node reports it.
    pub log: Image,
    /// The log on the disk after all unfinished writes.
    pub written: Vec<Entry>,
    /// The hard state on the disk after all unfinished writes.
    pub written_hard: HardState,
    /// True if a write of entries, a term or a vote is unfinished.
    pub is_writing: bool,
    /// The last index that is durable, whether or not the log still has that entry.
    pub durable: u64,
    /// The index of the last entry that was handed out to be applied.
    pub handed_out: u64,
}

/// The input of a call.
#[derive(Debug, Clone)]
pub enum Event {
    /// A message arrives. If a peer answers with it, `asked_in` is the call that sent the request.
    Message {
        message: Box<Message>,
        asked_in: Option<usize>,
    },
    Campaign,
    Tick,
    Proposal(Vec<u8>),
    /// A request for a read, from a client of this node.
    Read {
        from: u64,
        context: Vec<u8>,
    },
    /// Writes become durable. `last` is the index and term of their last entry, if they have one.
    Sync {
        last: Option<(u64, u64)>,
    },
    /// The entries up to this index are applied, with their changes of members.
    Applied(u64),
    /// The storage drops the entries up to this index. Left out unless that is applied.
    Compaction(u64),
    /// The storage gets a snapshot up to this index. Left out unless that is applied.
    NewSnapshot(u64),
    /// The transport reports on a snapshot. Left out unless one is on its way.
    Report {
        to: u64,
        has_arrived: bool,
    },
    /// A client proposes a change of members.
    Change(Change),
    /// The driver asks that this node become the leader. Left out if it votes only in the old half of
    /// a joint configuration, because no contract says whether it can lead.
    Transfer(u64),
}

/// A read that the node has answered.
#[derive(Debug, Clone)]
pub struct Released {
    /// The node that gets the answer.
    pub to: u64,
    pub index: u64,
    pub context: Vec<u8>,
}

/// A Ready, and the hard states on the disk when it was taken.
#[derive(Debug, Clone)]
pub struct Ready {
    pub taken: Taken,
    pub written: HardState,
    pub durable: HardState,
}

/// An input, with the Readys that were taken right after it.
#[derive(Debug, Clone)]
pub struct Call {
    pub before: State,
    pub event: Event,
    /// The node's reason, if it has refused the input.
    pub refusal: Option<String>,
    /// False unless all Readys were taken and advanced. Some effects then appear in the next call.
    pub has_ready: bool,
    pub readys: Vec<Ready>,
    /// Their messages, whether or not they wait for the disk.
    pub sent: Vec<Message>,
    pub released: Vec<Released>,
    pub after: State,
}

/// The calls of a case so far. A check judges the last one.
#[derive(Debug)]
pub struct History {
    pub config: Config,
    pub calls: Vec<Call>,
}

impl History {
    /// Returns the call to be judged.
    ///
    /// # Panics
    /// There has been no call yet.
    pub fn last(&self) -> &Call {
        self.calls.last().expect("a check runs after a call")
    }

    /// Returns the calls before the last one.
    pub fn earlier(&self) -> &[Call] {
        &self.calls[..self.calls.len() - 1]
    }
}

/// Returns the index of a snapshot that is still on its way to `member` after these calls.
pub fn awaited_snapshot(calls: &[Call], member: u64) -> Option<u64> {
    let mut awaited = None;
    for call in calls {
        let is_reported = matches!(call.event, Event::Report { to, .. } if to == member);
        let matched = call.after.progress(member).map(|(matched, _)| matched);
        if is_reported || !call.after.leads() || matched.is_none() || matched >= awaited {
            awaited = None;
        }
        let sent = call.sent_to(member, MessageType::MsgSnapshot);
        awaited = sent.last().map(|message| place_of(message).index).or(awaited);
    }
    awaited
}

/// Returns the last entry and the members of the snapshot in this message.
pub fn place_of(message: &Message) -> SnapshotMetadata {
    message.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.clone()).unwrap_or_default()
}

impl State {
    pub fn leads(&self) -> bool {
        self.status.role == Role::Leader
    }

    /// Returns a leader's match index and next index for a member.
    pub fn progress(&self, member: u64) -> Option<(u64, u64)> {
        let found = self.status.progress.iter().find(|(id, ..)| *id == member);
        found.map(|&(_, matched, next)| (matched, next))
    }
}

impl Call {
    /// Returns the message that has arrived, if it is of this kind.
    pub fn arrived(&self, kind: MessageType) -> Option<&Message> {
        match &self.event {
            Event::Message { message, .. } if message.msg_type() == kind => Some(message),
            _ => None,
        }
    }

    /// Returns the receivers of the messages of one kind, in ascending order.
    pub fn receivers(&self, kind: MessageType) -> Vec<u64> {
        let sent = self.sent.iter().filter(|sent| sent.msg_type() == kind);
        let mut receivers: Vec<u64> = sent.map(|sent| sent.to).collect();
        receivers.sort_unstable();
        receivers
    }

    /// Returns the messages of one kind to one node.
    pub fn sent_to(&self, to: u64, kind: MessageType) -> Vec<&Message> {
        self.sent.iter().filter(|sent| sent.to == to && sent.msg_type() == kind).collect()
    }
}
