//! The facts about a peer in a case: what its inputs have made it owe, and what it has done.
//!
//! The judge does not see a Ready. But it knows the node's term, vote and log, because it sends
//! only messages that every Raft accepts. So it knows which rounds need a write, and which write
//! each message must wait for. It assumes nothing that the track "Raft from a blank file" leaves
//! open.

use proto::eraftpb::{Message, MessageType};

use super::{Place, show_places};
use crate::unit::messages::{kind, opened, show};
use crate::unit::protocol::{ClientAnswer, Op, Round};

/// The state that a restart must find.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Image {
    pub term: u64,
    pub vote: u64,
    /// The last truncated entry, and then the log.
    pub log: Vec<Place>,
}

impl Image {
    pub fn last(&self) -> Place {
        self.log[self.log.len() - 1]
    }

    /// Returns the last index up to which both have the same log.
    pub fn shared_with(&self, other: &Image) -> u64 {
        let shared = self.log.iter().zip(&other.log).take_while(|(here, there)| here == there);
        shared.last().map_or(0, |((index, _), _)| *index)
    }

    fn write(&mut self, op: &Op) {
        match op {
            Op::Append(_, entries) => {
                for entry in entries {
                    self.log.retain(|(index, _)| *index < entry.index);
                    self.log.push((entry.index, entry.term));
                }
            }
            Op::State(_, state) => (self.term, self.vote) = (state.term, state.vote),
            Op::Compact(..) | Op::Clear(_) => self.log.truncate(1),
        }
    }

    pub(super) fn show(&self) -> String {
        format!("term={} vote={} {}", self.term, self.vote, show_places(&self.log[1..]))
    }
}

/// A message that must wait for the disk: an acknowledgement, a vote, or a request for votes.
#[derive(Debug, Clone)]
pub struct Promise {
    pub kind: MessageType,
    pub term: u64,
    /// The acknowledged index, or 0 for the other kinds.
    pub index: u64,
    /// The number of writes that must be done before it leaves.
    pub needs: usize,
    /// The position of its Ready among all Readys, once that is taken.
    pub ready: Option<usize>,
    /// The number of writes that make its Ready durable.
    pub due: usize,
    /// True if its term has ended before a Ready took it. The core may drop such a message.
    pub is_optional: bool,
}

impl Promise {
    fn is(&self, message: &Message) -> bool {
        let has_index = self.index == 0 || self.index == message.index;
        (self.kind, self.term) == (message.msg_type(), message.term) && has_index
    }
}

/// The progress of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Consensus cannot have been asked yet.
    Fresh,
    /// The read waits for the answer to the question with this position, or to a later one.
    Asked(usize),
    /// A majority has answered, and the next Ready says so.
    Answered,
    /// The peer knows the read's index, which is at most this one.
    Confirmed(u64),
}

/// An accepted read.
#[derive(Debug, Clone)]
pub struct Read {
    pub number: u32,
    pub region: u64,
    pub stage: Stage,
    /// The commit index at the time of its question.
    pub index: u64,
    pub deadline: u64,
    /// True if its deadline has passed, or its leadership has ended.
    pub is_doomed: bool,
}

/// The function that a call has ended with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Function {
    #[default]
    HandleReady,
    OnPersisted,
    OnApplied,
    Tick,
}

/// See the module. A check judges the last call, whose result is `round`.
#[derive(Debug, Default)]
pub struct History {
    pub function: Function,
    pub round: Round,
    /// The messages of `round`.
    pub sent: Vec<Message>,

    /// The node's state after all inputs.
    pub node: Image,
    /// The state that the operations of all rounds have written.
    pub written: Image,
    /// The commit index that they have written, and the node's before the last call.
    pub written_commit: u64,
    pub earlier_commit: u64,
    /// The state at the start, and after each round that has needed a write.
    pub images: Vec<Image>,
    /// The number of writes that are done and reported.
    pub done: usize,
    /// True if the last call has ended a round that needs a write.
    pub needs_write: bool,
    /// True if any entry was replaced.
    pub has_replaced: bool,

    /// The promises that have not left yet.
    pub promises: Vec<Promise>,
    /// The promises among `sent`, in order. `None` is one that the peer does not owe.
    pub released: Vec<Option<Promise>>,
    /// The messages of this round that need not wait for any write.
    pub prompt: Vec<MessageType>,

    /// The last entry that was passed on to be applied before the last call.
    pub handed_out: u64,
    /// The last entry that `on_applied` has got.
    pub applied: Place,
    /// The number and the entry of each write that had no answer before the last call.
    pub writes: Vec<(u32, Place)>,
    /// The reads that had no answer before the last call.
    pub reads: Vec<Read>,
    /// True if the last call must have asked consensus for an index.
    pub must_ask: bool,
}

impl History {
    /// Begins the history of a peer whose files have this state. Only truncated entries are
    /// applied.
    pub(super) fn new(start: &Image) -> History {
        History {
            node: start.clone(),
            written: start.clone(),
            images: vec![start.clone()],
            handed_out: start.log[0].0,
            applied: start.log[0],
            ..History::default()
        }
    }

    /// Returns the state that the disk certainly has.
    pub fn durable(&self) -> &Image {
        &self.images[self.done]
    }

    /// Returns the node's state at the end of the last round.
    pub fn taken(&self) -> &Image {
        &self.images[self.images.len() - 1]
    }

    /// Returns the number of writes that make the node's present state durable.
    pub fn writes_needed(&self) -> usize {
        self.images.len() - usize::from(self.node == *self.taken())
    }

    /// Returns true if no crash can undo the node's term or vote.
    pub(crate) fn has_durable_vote(&self) -> bool {
        (self.durable().term, self.durable().vote) == (self.node.term, self.node.vote)
    }

    /// Returns the answer of the last call to this request.
    pub fn answer(&self, number: u32) -> Option<&ClientAnswer> {
        crate::unit::bench::told(&self.round.told, number)
    }

    /// Notes the result of a call.
    pub(super) fn observe(&mut self, function: Function, round: Round) {
        self.sent = opened(&round.sent).into_iter().filter_map(|sent| sent.message).collect();
        for op in &round.ops {
            self.written.write(op);
            if let Op::State(_, state) = op {
                self.written_commit = state.commit;
            }
        }
        self.earlier_commit = self.round.commit;
        self.needs_write = function == Function::HandleReady && self.node != *self.taken();
        if self.needs_write {
            self.images.push(self.node.clone());
        }
        self.released.clear();
        for message in &self.sent {
            let is_promise = match message.msg_type() {
                MessageType::MsgAppendResponse | MessageType::MsgRequestVoteResponse => true,
                // One request stands for those to all members.
                MessageType::MsgRequestVote => message.to == 2,
                _ => false,
            };
            if is_promise {
                let owed = self.promises.iter().position(|promise| promise.is(message));
                self.released.push(owed.map(|position| self.promises.remove(position)));
            }
        }
        (self.function, self.round) = (function, round);
    }

    /// Forgets the work that the last call has finished, after the checks have seen it.
    pub(super) fn forget_finished(&mut self) {
        let told = &self.round.told;
        let waits = |number: u32| told.iter().all(|(answered, _)| *answered != number);
        self.writes.retain(|(number, _)| waits(*number));
        self.reads.retain(|read| waits(read.number));
        self.handed_out = self.round.apply.last().map_or(self.handed_out, |entry| entry.index);
        self.must_ask = false;
        if self.function == Function::HandleReady {
            self.prompt.clear();
        }
    }

    /// Formats the result of the last call.
    pub(crate) fn show_result(&self) -> String {
        let Round { sync, ready, apply, told, term, commit, persisted, applied, .. } = &self.round;
        let mut parts = vec![show(&self.round.sent)];
        if self.needs_write {
            let ready = ready.map_or("none".into(), |number| number.to_string());
            let (written, commit) = (self.written.show(), self.written_commit);
            parts.push(format!("written: {written} commit={commit}, sync={sync} ready={ready}"));
        }
        if !apply.is_empty() {
            let places: Vec<Place> = apply.iter().map(|entry| (entry.index, entry.term)).collect();
            parts.push(format!("to apply: {}", show_places(&places)));
        }
        parts.extend(told.iter().map(|(number, answer)| match answer {
            ClientAnswer::Written => format!("write {number} succeeds"),
            ClientAnswer::Granted(region, term) => {
                format!("read {number} is granted for region {region} in term {term}")
            }
            ClientAnswer::Refused(refused) => format!("request {number} gets {}", kind(refused)),
            ClientAnswer::Abandoned => format!("the callback of request {number} is dropped"),
        }));
        let numbers = self.writes.iter().map(|(number, _)| *number);
        let numbers = numbers.chain(self.reads.iter().map(|read| read.number));
        let waiting = numbers.filter(|number| self.answer(*number).is_none());
        parts.extend(waiting.map(|number| format!("request {number} waits")));
        parts.push(format!("term={term} commit={commit} persisted={persisted} applied={applied}"));
        parts.push(format!("durable: {}", self.durable().show()));
        parts.join("; ")
    }
}
