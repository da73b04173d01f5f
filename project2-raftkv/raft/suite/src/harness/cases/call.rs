//! The calls of one case, as a check sees them.

use proto::eraftpb::{Entry, HardState, Message, MessageType};

use crate::harness::notation;
use crate::harness::protocol::{Config, Role, Status};
use crate::harness::world::Taken;
use crate::harness::world::disk::Image;

/// The node between two calls.
#[derive(Debug, Clone)]
pub(crate) struct State {
    pub(crate) status: Status,
    /// The log as the node reports it.
    pub(crate) log: Image,
    /// The log on the disk after all unfinished writes.
    pub(crate) written: Vec<Entry>,
    /// The hard state on the disk after all unfinished writes.
    pub(crate) written_hard: HardState,
    /// True if a write of entries, a term or a vote is unfinished.
    pub(crate) is_writing: bool,
    /// The last index that is durable, whether or not the log still has that entry.
    pub(crate) durable: u64,
    /// The index of the last entry that was handed out to be applied.
    pub(crate) handed_out: u64,
}

/// The input of a call.
#[derive(Debug, Clone)]
pub(crate) enum Event {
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
}

/// A read that the node has answered.
#[derive(Debug, Clone)]
pub(crate) struct Released {
    /// The node that gets the answer.
    pub(crate) to: u64,
    pub(crate) index: u64,
    pub(crate) context: Vec<u8>,
}

/// A Ready, and the hard states on the disk when it was taken.
#[derive(Debug, Clone)]
pub(crate) struct Ready {
    pub(crate) taken: Taken,
    pub(crate) written: HardState,
    pub(crate) durable: HardState,
}

/// An input, with the Readys that were taken right after it.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) before: State,
    pub(crate) event: Event,
    /// The node's reason, if it has refused the input.
    pub(crate) refusal: Option<String>,
    /// False unless all Readys were taken and advanced. Some effects then appear in the next call.
    pub(crate) has_ready: bool,
    pub(crate) readys: Vec<Ready>,
    /// Their messages, whether or not they wait for the disk.
    pub(crate) sent: Vec<Message>,
    pub(crate) released: Vec<Released>,
    pub(crate) after: State,
}

/// The calls of a case so far. A check judges the last one.
#[derive(Debug)]
pub(crate) struct History {
    pub(crate) config: Config,
    pub(crate) calls: Vec<Call>,
}

impl History {
    pub(crate) fn last(&self) -> &Call {
        self.calls.last().expect("a check runs after a call")
    }

    /// Returns the calls before the last one.
    pub(crate) fn earlier(&self) -> &[Call] {
        &self.calls[..self.calls.len() - 1]
    }
}

impl State {
    pub(crate) fn leads(&self) -> bool {
        self.status.role == Role::Leader
    }

    /// Returns a leader's match index and next index for a member.
    pub(crate) fn progress(&self, member: u64) -> Option<(u64, u64)> {
        let found = self.status.progress.iter().find(|(id, ..)| *id == member);
        found.map(|&(_, matched, next)| (matched, next))
    }

    fn show(&self) -> String {
        let mut parts = vec![notation::status(1, &self.status)];
        parts.push(format!("log {}", show_log(&self.log)));
        if self.written != self.log.entries {
            parts.push(format!("written {}", notation::entries(&self.written)));
        }
        parts.push(format!("vote {}", notation::node(self.status.vote)));
        parts.push(format!("handed out up to {}", self.handed_out));
        for (id, matched, next) in self.status.progress.iter().filter(|_| self.leads()) {
            parts.push(format!("n{id} match={matched} next={next}"));
        }
        parts.join(", ")
    }
}

/// Formats a log, with the last entry of its snapshot if it has one.
pub(super) fn show_log(log: &Image) -> String {
    let entries = notation::entries(&log.entries);
    match log.truncated {
        (0, _) => entries,
        (index, term) => format!("{entries} after {}", notation::at(index, term)),
    }
}

impl Event {
    pub(super) fn show(&self) -> String {
        match self {
            Event::Message { message, .. } => notation::message(message),
            Event::Campaign => "n1 campaigns".into(),
            Event::Tick => "a tick".into(),
            Event::Proposal(data) => format!("a proposal of {} bytes", data.len()),
            Event::Read { from, context } => format!("{} from n{from}", context.escape_ascii()),
            Event::Sync { last: None } => "a write without entries becomes durable".into(),
            Event::Sync { last: Some((index, term)) } => {
                format!("the write up to {} becomes durable", notation::at(*index, *term))
            }
        }
    }
}

impl Call {
    /// Returns the message that has arrived, if it is of this kind.
    pub(crate) fn arrived(&self, kind: MessageType) -> Option<&Message> {
        match &self.event {
            Event::Message { message, .. } if message.msg_type() == kind => Some(message),
            _ => None,
        }
    }

    /// Returns the messages of one kind to one node.
    pub(crate) fn sent_to(&self, to: u64, kind: MessageType) -> Vec<&Message> {
        self.sent.iter().filter(|sent| sent.to == to && sent.msg_type() == kind).collect()
    }

    /// Formats the effects and the state after the call.
    pub(super) fn show_result(&self) -> String {
        let mut parts = vec![self.after.show()];
        parts.extend(self.refusal.iter().map(|why| format!("it answers: {why}")));
        parts.extend(self.sent.iter().map(notation::message));
        if self.sent.is_empty() {
            parts.push("no message".into());
        }
        for Released { to, index, context } in &self.released {
            parts.push(format!("{} is released to n{to} at {index}", context.escape_ascii()));
        }
        parts.join("; ")
    }
}
