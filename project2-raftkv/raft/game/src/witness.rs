//! Sees each message of a move, and keeps what the sentences, the timers and the page need.
//!
//! One `run` can deliver hundreds of messages. Afterwards, the nodes show only the end of that. So
//! the engine calls [`Witness::see`] at each [`Event`] in the life of a message:
//!
//! 1. At `Arrives`, the witness notes the state of the receiver.
//! 2. At each `Sent`, it notes a message with which the receiver reacts.
//! 3. At `Handled`, it has all parts of an [`Arrival`], which says what has happened and why.
//!
//! The witness cannot look into a node. So it counts the votes and the answers to heartbeats
//! itself, and a sentence can compare a node's decision with these counts.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use proto::eraftpb::{ConfState, Message, MessageType as Type};
use raft_harness::messages::Packet;
use raft_harness::play::group::{self, Event, Group, QUORUM_TICKS};
use raft_harness::protocol::{Role, Status};

use crate::arrivals::{Arrival, Sentence};

/// The events of the current move, and two counts over all moves.
#[derive(Default)]
pub(crate) struct Witness {
    pub sent: Vec<Message>,
    /// The messages that have left the network, in order.
    pub ended: Vec<Ended>,
    /// What the receivers have done, in order.
    pub sentences: Vec<Sentence>,
    /// The nodes that have heard from their leader or granted a vote.
    pub contacts: BTreeSet<u64>,
    /// The snapshots that their receivers have accepted.
    pub snapshots: Vec<Snapshot>,
    /// The receiver of the message that is being handled.
    receiver: Option<Receiver>,
    /// The answers of each election, over all moves.
    votes: BTreeMap<Election, Votes>,
    /// For each leader and each follower, the heartbeats since that follower's last answer.
    silences: BTreeMap<u64, BTreeMap<u64, u64>>,
}

/// A message that has arrived, or is lost.
pub(crate) struct Ended {
    pub message: Message,
    pub loss: Option<Loss>,
}

/// The reason why a message is lost.
#[derive(Clone, Copy)]
pub(crate) enum Loss {
    Dropped,
    ReceiverDown,
    LinkCut,
}

/// A snapshot that has reached its receiver.
pub(crate) struct Snapshot {
    pub from: u64,
    pub to: u64,
    /// The index of the last entry that it replaces.
    pub index: u64,
}

/// The voters whose answers have reached a candidate in time. One voter can be in both sets.
pub(crate) struct Votes {
    /// It includes the candidate itself.
    pub yes: BTreeSet<u64>,
    pub no: BTreeSet<u64>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Election {
    candidate: u64,
    term: u64,
}

/// A node just before a message arrives. [`Arrival`] explains the fields.
struct Receiver {
    status: Status,
    conf: ConfState,
    base_term: Option<u64>,
    entry_terms: Vec<Option<u64>>,
    /// The length of [`Witness::sent`]. All later messages are its reaction.
    sent_before: usize,
}

impl Witness {
    /// Forgets the last move.
    pub fn begin(&mut self) {
        let last = mem::take(self);
        self.votes = last.votes;
        self.silences = last.silences;
    }

    /// Counts a heartbeat of this leader, which no follower has answered yet.
    pub fn count_heartbeat(&mut self, leader: u64) {
        for silence in self.silences.entry(leader).or_default().values_mut() {
            *silence += 1;
        }
    }

    /// Returns true if a leader has heard from a follower since the last check of its quorum.
    pub fn has_heard(&self, leader: u64, follower: u64) -> bool {
        let silence = self.silences.get(&leader).and_then(|followers| followers.get(&follower));
        silence.is_some_and(|heartbeats| *heartbeats <= QUORUM_TICKS)
    }

    /// Returns true if a message of this kind has reached a node in the current move.
    pub fn has_received(&self, id: u64, kind: Type) -> bool {
        let mut arrived = self.ended.iter().filter(|ended| ended.loss.is_none());
        arrived.any(|Ended { message, .. }| message.to == id && message.msg_type() == kind)
    }

    /// Returns the number of votes that have reached a candidate in a term, including its own.
    pub fn votes_for(&self, candidate: u64, term: u64) -> usize {
        self.votes.get(&Election { candidate, term }).map_or(1, |votes| votes.yes.len())
    }

    /// Notes an event of the engine.
    pub fn see(&mut self, group: &Group<'_>, event: Event, packet: &Packet) {
        let message = &packet.msg;
        match event {
            Event::Sent => self.sent.push(message.clone()),
            Event::Lost(why) => {
                let loss = match why {
                    group::DROPPED => Loss::Dropped,
                    group::DOWN => Loss::ReceiverDown,
                    _ => Loss::LinkCut,
                };
                self.ended.push(Ended { message: message.clone(), loss: Some(loss) });
            }
            Event::Arrives => self.arrives(group, message),
            Event::Handled => self.handled(group, message),
        }
    }

    fn arrives(&mut self, group: &Group<'_>, message: &Message) {
        let disk = group.nodes[&message.to].disk.written();
        self.receiver = Some(Receiver {
            status: group.statuses[&message.to].clone(),
            conf: disk.conf.clone(),
            base_term: disk.term(message.index),
            entry_terms: message.entries.iter().map(|entry| disk.term(entry.index)).collect(),
            sent_before: self.sent.len(),
        });
        self.ended.push(Ended { message: message.clone(), loss: None });
    }

    fn handled(&mut self, group: &Group<'_>, message: &Message) {
        let Some(receiver) = self.receiver.take() else { return };
        let before = &receiver.status;
        let after = &group.statuses[&message.to];
        self.note_contact(message, &receiver, after);
        self.note_snapshot(message, before, after);

        let election = Election { candidate: message.to, term: before.term };
        let votes = self.votes.entry(election).or_insert_with(|| Votes::new(message.to));
        if receiver.counts_vote(message) {
            votes.add(message);
        }
        let arrival = Arrival {
            group,
            message,
            before,
            after,
            conf: &receiver.conf,
            base_term: receiver.base_term,
            entry_terms: &receiver.entry_terms,
            sent: &self.sent[receiver.sent_before..],
            votes,
        };
        self.sentences.extend(arrival.tell());
    }

    /// Notes a sign of life: of a follower to its leader, or one that delays an election.
    fn note_contact(&mut self, message: &Message, receiver: &Receiver, after: &Status) {
        if message.term != after.term || receiver.counts_vote(message) {
            return;
        }
        let kind = message.msg_type();
        let has_voted = kind == Type::MsgRequestVote && after.vote == message.from;
        let is_from_leader = after.role == Role::Follower && after.leader == message.from;
        if matches!(kind, Type::MsgAppendResponse | Type::MsgHeartbeatResponse) {
            self.silences.entry(message.to).or_default().insert(message.from, 0);
        } else if has_voted || is_from_leader {
            self.contacts.insert(message.to);
        }
    }

    /// Notes a snapshot if its receiver has accepted it, which shows in its commit index.
    fn note_snapshot(&mut self, message: &Message, before: &Status, after: &Status) {
        let Some(index) = snapshot_index(message) else { return };
        if before.committed < index && index <= after.committed {
            self.snapshots.push(Snapshot { from: message.from, to: message.to, index });
        }
    }
}

impl Receiver {
    /// Returns true if the message is a voter's answer in this node's term.
    fn counts_vote(&self, message: &Message) -> bool {
        message.msg_type() == Type::MsgRequestVoteResponse
            && message.term == self.status.term
            && self.conf.voters.contains(&message.from)
    }
}

impl Votes {
    fn new(candidate: u64) -> Self {
        Votes { yes: BTreeSet::from([candidate]), no: BTreeSet::new() }
    }

    fn add(&mut self, answer: &Message) {
        let side = if answer.reject { &mut self.no } else { &mut self.yes };
        side.insert(answer.from);
    }
}

/// Returns the index of the last entry in a message's snapshot, if it has one.
pub(crate) fn snapshot_index(message: &Message) -> Option<u64> {
    let metadata = message.snapshot.as_ref()?.metadata.as_ref()?;
    Some(metadata.index)
}
