//! The compact notation: one line per message, the same in failures, traces and the book.
//!
//! `n1@3 -> n2 Append base=4@1 [5..9@3] commit=4` means: node 1, in term 3, sends an append to
//! node 2. The entry before the new ones has index 4 and term 1. The new ones are 5 to 9, all of
//! term 3. Entries are always written as `index@term`.

use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering};

use proto::eraftpb::{Entry, HardState, Message, MessageType};

use crate::protocol::{Role, Status};

static OWN_RAFT: AtomicBool = AtomicBool::new(false);

/// Makes this program name messages as the track "Raft from a blank file" does. There, `Vote` is the
/// answer and not the request.
pub fn use_names_of_own_raft() {
    OWN_RAFT.store(true, Ordering::Relaxed);
}

pub(crate) fn is_own_raft() -> bool {
    OWN_RAFT.load(Ordering::Relaxed)
}

/// Formats a node's id: `n1`, or `none` for 0.
pub fn node(id: u64) -> String {
    if id == 0 { "none".into() } else { format!("n{id}") }
}

/// Formats the index and term of an entry: `5@3`.
pub fn at(index: u64, term: u64) -> String {
    format!("{index}@{term}")
}

/// Formats entries and combines runs of the same term: `[5@3 6..9@4]`.
pub fn entries(entries: &[Entry]) -> String {
    terms(entries.iter().map(|entry| (entry.index, entry.term)))
}

/// Formats a log that starts at index 1 and has these terms: `[1..3@1 4@2]`.
pub fn log(terms_from_1: &[u64]) -> String {
    terms((1..).zip(terms_from_1.iter().copied()))
}

fn terms(places: impl IntoIterator<Item = (u64, u64)>) -> String {
    let mut runs: Vec<(u64, u64, u64)> = Vec::new();
    for (index, term) in places {
        match runs.last_mut() {
            Some((_, last, same)) if *same == term && *last + 1 == index => *last = index,
            _ => runs.push((index, index, term)),
        }
    }
    let runs: Vec<String> = runs
        .into_iter()
        .map(
            |(first, last, term)| {
                if first == last { at(first, term) } else { format!("{first}..{last}@{term}") }
            },
        )
        .collect();
    format!("[{}]", runs.join(" "))
}

/// Returns the name of a message kind, the same as in `raftcore::fmt` or `ownraft::Body`.
pub fn kind(kind: MessageType) -> &'static str {
    match kind {
        MessageType::MsgRequestVote if is_own_raft() => "RequestVote",
        MessageType::MsgRequestVoteResponse if is_own_raft() => "Vote",
        MessageType::MsgAppendResponse if is_own_raft() => "Accepted or Refused",
        MessageType::MsgHeartbeatResponse if is_own_raft() => "HeartbeatAnswer",
        MessageType::MsgAppend => "Append",
        MessageType::MsgAppendResponse => "AppendResp",
        MessageType::MsgRequestVote => "Vote",
        MessageType::MsgRequestVoteResponse => "VoteResp",
        MessageType::MsgRequestPreVote => "PreVote",
        MessageType::MsgRequestPreVoteResponse => "PreVoteResp",
        MessageType::MsgHeartbeat => "Heartbeat",
        MessageType::MsgHeartbeatResponse => "HeartbeatResp",
        MessageType::MsgSnapshot => "Snapshot",
        MessageType::MsgPropose => "Propose",
        MessageType::MsgReadIndex => "ReadIndex",
        MessageType::MsgReadIndexResp => "ReadIndexResp",
        MessageType::MsgTransferLeader => "TransferLeader",
        MessageType::MsgTimeoutNow => "TimeoutNow",
        MessageType::MsgHup => "Hup",
        MessageType::MsgBeat => "Beat",
        MessageType::MsgUnreachable => "Unreachable",
        MessageType::MsgSnapStatus => "SnapStatus",
        MessageType::MsgCheckQuorum => "CheckQuorum",
    }
}

/// Returns the name of a message. The track has two names for the answers to an append.
pub(crate) fn name(m: &Message) -> &'static str {
    match m.msg_type() {
        MessageType::MsgAppendResponse if is_own_raft() && m.reject => "Refused",
        MessageType::MsgAppendResponse if is_own_raft() => "Accepted",
        other => kind(other),
    }
}

/// Formats a message on one line.
pub fn message(m: &Message) -> String {
    format!("n{}@{} -> n{} {}{}", m.from, m.term, m.to, name(m), fields(m))
}

/// Formats a message without its sender and its receiver: `Vote term=3 last=5@2`.
pub(crate) fn content(m: &Message) -> String {
    format!("{} term={}{}", name(m), m.term, fields(m))
}

fn fields(m: &Message) -> String {
    let mut text = String::new();
    let (ok, no) = if is_own_raft() { ("index", "base") } else { ("ok", "no") };
    // Writing to a String cannot fail.
    let _ = match m.msg_type() {
        MessageType::MsgAppend => {
            let base = at(m.index, m.log_term);
            write!(text, " base={base} {} commit={}", entries(&m.entries), m.commit)
        }
        MessageType::MsgAppendResponse if m.reject => {
            write!(text, " {no}={} hint={}", m.index, at(m.reject_hint, m.log_term))
        }
        MessageType::MsgAppendResponse => write!(text, " {ok}={}", m.index),
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
            write!(text, " last={}", at(m.index, m.log_term))
        }
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            text.write_str(if m.reject { " no" } else { " yes" })
        }
        MessageType::MsgHeartbeat => write!(text, " commit={}", m.commit),
        MessageType::MsgSnapshot => {
            let place = m.snapshot.as_ref().and_then(|s| s.metadata.as_ref());
            write!(text, " upto={}", place.map_or_else(String::new, |p| at(p.index, p.term)))
        }
        MessageType::MsgReadIndexResp => write!(text, " index={}", m.index),
        _ => Ok(()),
    };
    text
}

/// Formats a hard state: `term 3, vote n1, commit 4`.
pub fn hard_state(hard: &HardState) -> String {
    format!("term {}, vote {}, commit {}", hard.term, node(hard.vote), hard.commit)
}

/// Formats a node's state: `n1@3 leader, last=7@3, commit=5, leader n1`.
pub fn status(id: u64, s: &Status) -> String {
    format!(
        "n{id}@{} {}, last={}, commit={}, leader {}",
        s.term,
        role(s.role),
        at(s.last_index, s.last_term),
        s.committed,
        node(s.leader)
    )
}

/// Returns the name of a role.
pub fn role(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// Formats a node's answer to a request.
pub fn answer(answer: &Result<(), String>) -> String {
    match answer {
        Ok(()) => "it accepts".into(),
        Err(why) => format!("it answers: {why}"),
    }
}

/// Formats the outcome of a read, given the index at which it was released.
pub fn released(index: Option<u64>) -> String {
    index.map_or("the read was not released".into(), |i| {
        format!("the read was released at index {i}")
    })
}
