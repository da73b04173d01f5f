//! Describes a message for the page, which shows as much of it as it has room for.

use proto::eraftpb::{self, MessageType as Type};
use raft_harness::notation;
use raft_harness::play::moves::Kind;

use super::entries;
use super::types::{Message, MessageKind};
use crate::words;

pub(super) fn describe(message: &eraftpb::Message) -> Message {
    Message {
        from: message.from,
        to: message.to,
        kind: kind(message),
        term: message.term,
        sign: sign(message),
        word: word(message),
        plain: plain(message),
        text: text(message),
        notation: notation::message(message),
    }
}

fn kind(message: &eraftpb::Message) -> MessageKind {
    match Kind::of(message.msg_type()) {
        Some(Kind::Vote) => MessageKind::Vote,
        Some(Kind::Append) => MessageKind::Append,
        Some(Kind::Heartbeat) => MessageKind::Heartbeat,
        Some(Kind::Snapshot) => MessageKind::Snapshot,
        None => MessageKind::Other,
    }
}

fn sign(message: &eraftpb::Message) -> char {
    match message.msg_type() {
        _ if words::is_refusal(message) => '✗',
        Type::MsgRequestVote | Type::MsgRequestPreVote => '?',
        Type::MsgRequestVoteResponse
        | Type::MsgRequestPreVoteResponse
        | Type::MsgAppendResponse => '✓',
        Type::MsgTimeoutNow => '!',
        Type::MsgAppend => '+',
        Type::MsgHeartbeat => '♥',
        Type::MsgHeartbeatResponse => '♡',
        Type::MsgSnapshot => 'S',
        _ => '•',
    }
}

fn word(message: &eraftpb::Message) -> String {
    match message.msg_type() {
        _ if words::is_refusal(message) => "no".into(),
        Type::MsgRequestVote => "vote?".into(),
        Type::MsgRequestPreVote => "pre-vote?".into(),
        Type::MsgRequestVoteResponse | Type::MsgRequestPreVoteResponse => "yes".into(),
        Type::MsgTimeoutNow => "campaign!".into(),
        Type::MsgAppend => word_of_append(message),
        Type::MsgAppendResponse => format!("has {}", message.index),
        Type::MsgHeartbeat => "heartbeat".into(),
        Type::MsgHeartbeatResponse => "heard".into(),
        Type::MsgSnapshot => "snapshot".into(),
        _ => "message".into(),
    }
}

/// Names an append after its first entry. The news of an empty one is its commit index.
fn word_of_append(append: &eraftpb::Message) -> String {
    match append.entries.first() {
        Some(entry) => format!("entry {}", entry.index),
        None if append.commit > 0 => format!("commit {}", append.commit),
        None => "append".into(),
    }
}

fn plain(message: &eraftpb::Message) -> Option<String> {
    match message.msg_type() {
        Type::MsgAppend => message.entries.iter().find_map(entries::label).map(|label| label.words),
        Type::MsgAppendResponse if !message.reject => Some("got it".into()),
        Type::MsgHeartbeat | Type::MsgHeartbeatResponse => None,
        _ => Some(word(message)),
    }
}

fn text(message: &eraftpb::Message) -> String {
    let detail = match message.msg_type() {
        Type::MsgAppend => format!(" with {}", words::entries(&message.entries)),
        Type::MsgAppendResponse if !message.reject => {
            format!(": has entries up to {}", message.index)
        }
        Type::MsgHeartbeatResponse => " to a heartbeat".into(),
        _ => String::new(),
    };
    format!("{}{detail}, term {}", words::message(message), message.term)
}
