//! Sees each message of a move, and keeps what the sentences, the timers and the page need.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::{ConfState, Message, MessageType};
use raft_suite::harness::messages::Packet;
use raft_suite::harness::play::group::{Event, Group, QUORUM_TICKS};
use raft_suite::harness::protocol::{Role, Status};

use crate::arrivals::{Arrival, Sentence};

/// The events of the current move.
#[derive(Default)]
pub(crate) struct Witness {
    pub sent: Vec<Message>,
    /// The messages that have left the network, in order. A lost one has the reason.
    pub ended: Vec<(Message, Option<&'static str>)>,
    pub sentences: Vec<Sentence>,
    /// The nodes that have heard from their leader or granted a vote.
    pub contacts: BTreeSet<u64>,
    /// The sender, the receiver and the last index of each snapshot that was accepted.
    pub snapshots: Vec<(u64, u64, u64)>,
    /// For the message that is arriving: see [`Arrival`], and the length of `sent` before it.
    arriving: Option<(Status, ConfState, Vec<Option<u64>>, usize)>,
    /// The voters whose yes and whose no has reached a candidate in time, by candidate and term, over
    /// all moves.
    votes: BTreeMap<(u64, u64), [BTreeSet<u64>; 2]>,
    /// For each pair of nodes, the heartbeats that the first has sent since it heard from the second.
    silences: BTreeMap<(u64, u64), u64>,
}

impl Witness {
    /// Forgets the last move.
    pub fn begin(&mut self) {
        let (votes, silences) =
            (std::mem::take(&mut self.votes), std::mem::take(&mut self.silences));
        *self = Witness { votes, silences, ..Witness::default() };
    }

    /// Counts a heartbeat of this node.
    pub fn tick(&mut self, id: u64) {
        self.silences.range_mut((id, 0)..(id + 1, 0)).for_each(|(_, silence)| *silence += 1);
    }

    /// Returns true if a node has heard from another one since the last check of its quorum.
    pub fn has_heard(&self, id: u64, from: u64) -> bool {
        self.silences.get(&(id, from)).is_some_and(|silence| *silence <= QUORUM_TICKS)
    }

    pub fn see(&mut self, group: &Group<'_>, event: Event, packet: &Packet) {
        let m = &packet.msg;
        match event {
            Event::Sent => self.sent.push(m.clone()),
            Event::Lost(why) => self.ended.push((m.clone(), Some(why))),
            Event::Arrives => {
                let log = group.nodes[&m.to].disk.written();
                let places = [m.index].into_iter().chain(m.entries.iter().map(|entry| entry.index));
                let terms = places.map(|index| log.term(index)).collect();
                self.arriving =
                    Some((group.statuses[&m.to].clone(), log.conf.clone(), terms, self.sent.len()));
                self.ended.push((m.clone(), None));
            }
            Event::Handled => self.handled(group, m),
        }
    }

    fn handled(&mut self, group: &Group<'_>, m: &Message) {
        let Some((before, conf, terms, sent)) = self.arriving.take() else { return };
        let after = &group.statuses[&m.to];
        let votes =
            self.votes.entry((m.to, before.term)).or_insert_with(|| [[m.to].into(), [].into()]);
        let is_current = m.term == after.term;
        match m.msg_type() {
            MessageType::MsgAppendResponse | MessageType::MsgHeartbeatResponse if is_current => {
                self.silences.insert((m.to, m.from), 0);
            }
            MessageType::MsgRequestVoteResponse
                if m.term == before.term && conf.voters.contains(&m.from) =>
            {
                votes[usize::from(m.reject)].insert(m.from);
            }
            MessageType::MsgRequestVote if is_current && after.vote == m.from => {
                self.contacts.insert(m.to);
            }
            _ if is_current && after.role == Role::Follower && after.leader == m.from => {
                self.contacts.insert(m.to);
            }
            _ => {}
        }
        let place = m.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
        let place =
            place.filter(|place| (before.committed + 1..=after.committed).contains(&place.index));
        self.snapshots.extend(place.map(|place| (m.from, m.to, place.index)));
        let (sent, votes) = (&self.sent[sent..], &*votes);
        self.sentences.extend(
            Arrival { group, m, before: &before, conf: &conf, after, terms, sent, votes }.tell(),
        );
    }
}
