//! Scripted peers, which answer as the paper says and never act on their own.
//!
//! A test of one real node needs followers that accept entries, and voters that grant votes.
//! Implementations differ in what exactly a leader sends, and when. So a test does not send "the
//! answer to the append". Instead, the scripted peers answer every message that the node sends.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::{Entry, Message, MessageType};
use sim::failure::{Failure, Outcome};

use crate::messages::{self, Packet};
use crate::world::{Node, Setup};

/// The scripted peers of one real node.
#[derive(Debug, Default)]
pub struct ScriptedPeers {
    logs: BTreeMap<u64, Log>,
    mute: BTreeSet<u64>,
}

#[derive(Debug, Default, Clone)]
struct Log {
    /// Index and term of the entry before the first one.
    base: (u64, u64),
    entries: Vec<Entry>,
    commit: u64,
}

impl Log {
    fn term(&self, index: u64) -> Option<u64> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        let at = usize::try_from(index.checked_sub(self.base.0 + 1)?).ok()?;
        self.entries.get(at).map(|entry| entry.term)
    }

    fn last(&self) -> u64 {
        self.base.0 + self.entries.len() as u64
    }
}

impl ScriptedPeers {
    /// Creates peers with empty logs.
    pub fn new(ids: &[u64]) -> Self {
        ScriptedPeers {
            logs: ids.iter().map(|&id| (id, Log::default())).collect(),
            mute: BTreeSet::new(),
        }
    }

    /// Creates peers whose logs are copies of the log in `setup`.
    pub fn like(setup: &Setup, ids: &[u64]) -> Self {
        let image = &setup.image;
        let log = Log { base: image.truncated, entries: image.entries.clone(), commit: 0 };
        ScriptedPeers {
            logs: ids.iter().map(|&id| (id, log.clone())).collect(),
            mute: BTreeSet::new(),
        }
    }

    /// Adds a peer with an empty log.
    pub fn add(&mut self, id: u64) {
        self.logs.insert(id, Log::default());
    }

    /// Truncates the log of this peer to its first `count` entries.
    pub fn shorten(&mut self, id: u64, count: usize) {
        if let Some(log) = self.logs.get_mut(&id) {
            log.entries.truncate(count);
        }
    }

    /// Makes only these peers answer from now on.
    pub fn only(&mut self, ids: &[u64]) {
        self.mute = self.logs.keys().copied().filter(|id| !ids.contains(id)).collect();
    }

    /// Returns the last index of a peer's log.
    pub fn last(&self, id: u64) -> u64 {
        self.logs.get(&id).map_or(0, Log::last)
    }

    /// Returns the commit index that a peer has received.
    pub fn commit(&self, id: u64) -> u64 {
        self.logs.get(&id).map_or(0, |log| log.commit)
    }

    /// Returns the peer's answer to this message, if there is one.
    pub fn answer(&mut self, m: &Message) -> Option<Message> {
        if self.mute.contains(&m.to) {
            return None;
        }
        let log = self.logs.get_mut(&m.to)?;
        let (me, leader) = (m.to, m.from);
        match m.msg_type() {
            MessageType::MsgRequestVote => Some(messages::vote(me, leader, m.term, true)),
            MessageType::MsgRequestPreVote => {
                Some(messages::message(MessageType::MsgRequestPreVoteResponse, me, leader, m.term))
            }
            MessageType::MsgHeartbeat => {
                log.commit = log.commit.max(m.commit.min(log.last()));
                let kind = MessageType::MsgHeartbeatResponse;
                let answer = messages::message(kind, me, leader, m.term);
                Some(Message { context: m.context.clone(), commit: log.commit, ..answer })
            }
            // Compacted entries are committed, so the leader has them too.
            MessageType::MsgAppend if m.index < log.base.0 => {
                Some(messages::accepted(me, leader, m.term, log.commit.max(log.base.0)))
            }
            MessageType::MsgAppend => {
                if log.term(m.index) != Some(m.log_term) {
                    let hint = m.index.min(log.last());
                    let hint = (hint, log.term(hint).unwrap_or(0));
                    return Some(messages::refused(me, leader, m.term, m.index, hint));
                }
                for entry in &m.entries {
                    if log.term(entry.index) != Some(entry.term) {
                        let keep = entry.index.saturating_sub(log.base.0 + 1);
                        log.entries.truncate(usize::try_from(keep).unwrap_or(0));
                        log.entries.push(entry.clone());
                    }
                }
                let matched = m.index + m.entries.len() as u64;
                log.commit = log.commit.max(m.commit.min(matched));
                Some(messages::accepted(me, leader, m.term, matched))
            }
            MessageType::MsgSnapshot => {
                let place = m.snapshot.as_ref()?.metadata.as_ref()?;
                *log = Log {
                    base: (place.index, place.term),
                    entries: Vec::new(),
                    commit: place.index,
                };
                Some(messages::accepted(me, leader, m.term, place.index))
            }
            _ => None,
        }
    }

    /// Lets the peers answer these messages and the node's next ones, until no message is left.
    /// Returns all messages that the node sent, including the given ones.
    ///
    /// # Errors
    /// The node fails, or the exchange does not end.
    pub fn talk(&mut self, node: &mut Node<'_>, first: Vec<Packet>) -> Outcome<Vec<Packet>> {
        Self::talk_with(node, first, |m| self.answer(m))
    }

    /// Like [`ScriptedPeers::talk`], but a function gives the answers.
    pub fn talk_with(
        node: &mut Node<'_>,
        first: Vec<Packet>,
        mut answer: impl FnMut(&Message) -> Option<Message>,
    ) -> Outcome<Vec<Packet>> {
        let mut all = Vec::new();
        let mut waiting = first;
        for _ in 0..200 {
            if waiting.is_empty() {
                return Ok(all);
            }
            let answers: Vec<Message> =
                waiting.iter().filter_map(|packet| answer(&packet.msg)).collect();
            all.append(&mut waiting);
            for answer in answers {
                waiting.extend(node.tell(answer)?);
            }
        }
        Err(Failure::broke(
            "a leader and its followers exchange messages without end",
            "each of 200 rounds of answers brought new messages, without a tick or a proposal",
            format!("the last messages: {}", messages::show_all(&waiting)),
        ))
    }

    /// Makes the node the leader by an election, and lets the peers store its first entries.
    /// Returns the messages that the node sent.
    ///
    /// # Errors
    /// See [`ScriptedPeers::talk`]. Also fails if the node is not the leader in the end.
    pub fn elect(&mut self, node: &mut Node<'_>) -> Outcome<Vec<Packet>> {
        let first = node.campaign()?;
        let sent = self.talk(node, first)?;
        let status = node.status()?;
        if status.leader != node.id || !node.leads()? {
            return Err(Failure::broke(
                "a candidate that received all votes is not the leader",
                format!("n{} campaigned, and each peer that was asked granted its vote", node.id),
                format!("now: {}", crate::notation::status(node.id, &status)),
            ));
        }
        Ok(sent)
    }

    /// Waits for `count` heartbeat intervals, in which the peers answer. Returns the messages that
    /// the node sent.
    pub fn beats(&mut self, node: &mut Node<'_>, count: u64) -> Outcome<Vec<Packet>> {
        let mut all = Vec::new();
        for _ in 0..count {
            let sent = node.ticks(node.config().heartbeat_tick)?;
            all.extend(self.talk(node, sent)?);
        }
        Ok(all)
    }
}
