//! Messages: functions to build them, and the form in which they are delivered.
//!
//! A [`Packet`] keeps the exact bytes that a node sent and delivers them unchanged. Another
//! implementation of Raft may use fields that we do not know.

use prost::Message as _;
use proto::eraftpb::{ConfState, Entry, Message, MessageType, Snapshot, SnapshotMetadata};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};

use crate::notation;

/// A message that was sent: decoded once, and delivered unchanged.
#[derive(Debug, Clone)]
pub struct Packet {
    /// The decoded message.
    pub msg: Message,
    /// The bytes as they were sent.
    pub bytes: ByteBuf,
    /// The message's number in the trace, or 0 if it has none.
    pub number: u64,
}

impl Packet {
    /// Decodes a message that a node sent.
    ///
    /// # Errors
    /// The bytes are not a valid message.
    pub fn decode(bytes: ByteBuf) -> Outcome<Self> {
        Ok(Packet { msg: decode(&bytes)?, bytes, number: 0 })
    }

    /// Returns the kind of the message.
    pub fn kind(&self) -> MessageType {
        self.msg.msg_type()
    }

    /// Formats the message in the compact notation.
    pub fn show(&self) -> String {
        notation::message(&self.msg)
    }
}

impl From<Message> for Packet {
    fn from(msg: Message) -> Self {
        Packet { bytes: msg.encode_to_vec().into(), msg, number: 0 }
    }
}

/// Decodes data from a subject.
///
/// # Errors
/// The bytes are not a valid message of this type.
pub fn decode<M: prost::Message + Default>(bytes: &[u8]) -> Outcome<M> {
    M::decode(bytes).map_err(|e| Failure::Ended {
        how: format!(
            "the node under test returned bytes that are not a valid eraftpb message ({e})"
        ),
    })
}

/// Formats messages on one line, for failure texts.
pub fn show_all(packets: &[Packet]) -> String {
    match packets.len() {
        0 => "no message".into(),
        n if n > 8 => format!("{n} messages, the last of them {}", packets[n - 1].show()),
        _ => packets.iter().map(Packet::show).collect::<Vec<_>>().join("; "),
    }
}

/// Returns the failure of an exchange that has not ended after `count` messages. `all` ends with
/// its newest message. The text shows a few different messages of the two nodes that spoke last.
pub(crate) fn endless_exchange(count: usize, all: &[Packet]) -> Failure {
    let pair = |packet: &Packet| {
        let Message { from, to, .. } = packet.msg;
        (from.min(to), from.max(to))
    };
    let (one, other) = all.last().map(pair).unwrap_or_default();
    let mut shown: Vec<Packet> = Vec::new();
    // The first half may have messages that do not repeat.
    for packet in all.iter().rev().take(count / 2).filter(|packet| pair(packet) == (one, other)) {
        if shown.len() < 4 && shown.iter().all(|later| later.bytes != packet.bytes) {
            shown.insert(0, packet.clone());
        }
    }
    Failure::broke(
        format!("n{one} and n{other} repeat these messages without end"),
        format!("{count} messages were delivered without a tick or a proposal, and more follow"),
        format!("the last ones: {}", show_all(&shown)),
    )
}

/// Returns the messages of one kind.
pub fn of_kind(packets: &[Packet], kind: MessageType) -> Vec<&Message> {
    packets.iter().filter(|packet| packet.kind() == kind).map(|packet| &packet.msg).collect()
}

pub fn entry(index: u64, term: u64, data: &[u8]) -> Entry {
    Entry { index, term, data: data.to_vec().into(), ..Default::default() }
}

/// Creates entries from index `first` on with these terms. Each one has different data.
pub fn entries(first: u64, terms: &[u64]) -> Vec<Entry> {
    (first..)
        .zip(terms)
        .map(|(index, &term)| entry(index, term, format!("{index}@{term}").as_bytes()))
        .collect()
}

/// Creates the configuration of a group of voters.
pub fn voters(ids: &[u64]) -> ConfState {
    ConfState { voters: ids.to_vec(), ..Default::default() }
}

/// Creates a snapshot up to `index@term` of a group of `ids`.
pub fn snapshot(index: u64, term: u64, ids: &[u64], data: &[u8]) -> Snapshot {
    let metadata = SnapshotMetadata { conf_state: Some(voters(ids)), index, term };
    Snapshot { data: data.to_vec().into(), metadata: Some(metadata) }
}

/// Creates a message of this kind, from a node in this term.
pub fn message(kind: MessageType, from: u64, to: u64, term: u64) -> Message {
    Message { msg_type: kind.into(), from, to, term, ..Default::default() }
}

/// Creates an append of entries after `base`, which is an (index, term).
pub fn append(from: u64, to: u64, term: u64, base: (u64, u64), entries: Vec<Entry>) -> Message {
    let (index, log_term) = base;
    Message { index, log_term, entries, ..message(MessageType::MsgAppend, from, to, term) }
}

/// Creates a heartbeat that lets the receiver commit up to `commit`.
pub fn heartbeat(from: u64, to: u64, term: u64, commit: u64) -> Message {
    Message { commit, ..message(MessageType::MsgHeartbeat, from, to, term) }
}

/// Creates the vote request of a candidate whose log ends with `last`, an (index, term).
pub fn request_vote(from: u64, to: u64, term: u64, last: (u64, u64)) -> Message {
    let (index, log_term) = last;
    Message { index, log_term, ..message(MessageType::MsgRequestVote, from, to, term) }
}

/// Creates the answer to a vote request: granted or refused.
pub fn vote(from: u64, to: u64, term: u64, granted: bool) -> Message {
    Message { reject: !granted, ..message(MessageType::MsgRequestVoteResponse, from, to, term) }
}

/// Creates an acknowledgement: "our logs agree up to `index`".
pub fn accepted(from: u64, to: u64, term: u64, index: u64) -> Message {
    Message { index, ..message(MessageType::MsgAppendResponse, from, to, term) }
}

/// Creates the refusal of an append: "I do not have your entry at `base`; try `hint`", an (index,
/// term).
pub fn refused(from: u64, to: u64, term: u64, base: u64, hint: (u64, u64)) -> Message {
    let (reject_hint, log_term) = hint;
    let kind = MessageType::MsgAppendResponse;
    Message { index: base, reject: true, reject_hint, log_term, ..message(kind, from, to, term) }
}

/// Creates the message that carries a snapshot.
pub fn install(from: u64, to: u64, term: u64, snapshot: Snapshot) -> Message {
    Message { snapshot: Some(snapshot), ..message(MessageType::MsgSnapshot, from, to, term) }
}
