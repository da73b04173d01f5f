//! The words for messages, entries and nodes that all sentences share.

use proto::eraftpb::{Entry, Message, MessageType as Type};
use raft_harness::notation;
use raft_harness::protocol::Status;

use crate::clients::{Command, capitalized};
use crate::members;

/// Names a message: `n1's heartbeat`.
pub(crate) fn message(message: &Message) -> String {
    let noun = match message.msg_type() {
        _ if is_refusal(message) => "refusal",
        Type::MsgRequestVote => "request for a vote",
        Type::MsgRequestPreVote => "request for a pre-vote",
        Type::MsgRequestVoteResponse => "vote",
        Type::MsgRequestPreVoteResponse => "pre-vote",
        Type::MsgTimeoutNow => "order to campaign",
        Type::MsgAppendResponse | Type::MsgHeartbeatResponse => "answer",
        Type::MsgAppend => "append",
        Type::MsgHeartbeat => "heartbeat",
        Type::MsgSnapshot => "snapshot",
        _ => "message",
    };
    format!("n{}'s {noun}", message.from)
}

/// Returns true if a message refuses a vote, a pre-vote or an append.
pub(crate) fn is_refusal(message: &Message) -> bool {
    let can_refuse = matches!(
        message.msg_type(),
        Type::MsgRequestVoteResponse | Type::MsgRequestPreVoteResponse | Type::MsgAppendResponse
    );
    can_refuse && message.reject
}

/// Names entries: `entry 2 (x)`, or `entries 2 to 4`.
pub(crate) fn entries(entries: &[Entry]) -> String {
    match entries {
        [one] if !one.data.is_empty() => {
            let value = members::label(one).unwrap_or_else(|| content(one));
            format!("entry {} ({value})", one.index)
        }
        _ => indexes(entries),
    }
}

/// Names the content of a client's entry: `x`, or `seat 7 for Ann`.
fn content(entry: &Entry) -> String {
    match Command::decode(&entry.data) {
        Some(Command::Buy { seat, buyer }) => format!("seat {seat} for {}", capitalized(&buyer)),
        _ => String::from_utf8_lossy(&entry.data).into(),
    }
}

/// Names entries without a value: `entry 2`, or `entries 2 to 4`.
pub(crate) fn indexes(entries: &[Entry]) -> String {
    match entries {
        [] => "no entry".into(),
        [one] => format!("entry {}", one.index),
        [first, .., last] => format!("entries {} to {}", first.index, last.index),
    }
}

/// Names nodes: `n1, n2 and n3`.
pub(crate) fn nodes<'a>(ids: impl IntoIterator<Item = &'a u64>) -> String {
    story::list(ids.into_iter().map(|id| format!("n{id}")))
}

/// Counts things: `1 entry`, or `2 entries`.
pub(crate) fn count(number: u64, one: &str, many: &str) -> String {
    let noun = if number == 1 { one } else { many };
    format!("{number} {noun}")
}

/// Says how a node's role, term, vote and log have changed, without a reason. Returns `None` if
/// they have not.
pub(crate) fn changes(before: &Status, after: &Status) -> Option<String> {
    let mut parts = Vec::new();
    if before.role != after.role {
        parts.push(format!("becomes a {} in term {}", notation::role(after.role), after.term));
    } else if before.term != after.term {
        parts.push(format!("moves to term {}", after.term));
    }
    let is_same_vote = before.term == after.term && before.vote == after.vote;
    if after.vote != 0 && !is_same_vote {
        parts.push(format!("votes for n{}", after.vote));
    }
    if before.last_index != after.last_index || before.last_term != after.last_term {
        parts.push(format!("has a log that ends at entry {}", after.last_index));
    }
    (!parts.is_empty()).then(|| story::list(parts))
}
