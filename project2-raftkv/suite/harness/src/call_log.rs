//! The last calls into the student's code, and the state before them, for the text of a failure.
//!
//! ```text
//! before:   peer 1 leads term 6; last=7 commit=6 persisted=7 applied=6
//! call:     Peer::step(n2 -> n1 Append term=7 base=7@6 [8@7] commit=8)
//! then:     handle_ready, the log is written, on_persisted(4), handle_ready (2 times)
//! ```
//!
//! A *call* is an input that a test has chosen. Its *follow-ups* are the work that it causes, such
//! as Readys and writes. A bench never asks for the state, because that would be a further input.
//! It only notes the state when an answer shows it. So `before` is the last state that was seen
//! before the latest call, and all calls since then follow it.
//!
//! The story of a trace has the same texts, for the whole run.

use std::collections::VecDeque;

use prost::Message as _;
use proto::eraftpb::{self, ConfChange, EntryType, MessageType};
use proto::errorpb;
use proto::raft_cmdpb::{AdminRequest, RaftCmdRequest, Request};
use sim::failure::show;
use sim::history::boundary;
use sim::notation::list;

use super::dialect;

/// The largest number of calls or follow-ups that a failure shows.
const MAX_SHOWN: usize = 6;

/// See the module.
#[derive(Debug, Clone)]
pub struct CallLog {
    before: String,
    calls: VecDeque<Call>,
    /// The number of calls between `before` and `calls`.
    omitted: usize,
    /// The state after the last call or follow-up, if it was seen.
    current: Option<String>,
}

#[derive(Debug, Clone)]
struct Call {
    text: String,
    /// The last follow-ups, each with the number of its repetitions.
    follow_ups: VecDeque<(String, usize)>,
    has_earlier_follow_ups: bool,
}

impl CallLog {
    /// Creates the log of a subject in this state.
    pub fn new(state: impl Into<String>) -> Self {
        CallLog { before: state.into(), calls: VecDeque::new(), omitted: 0, current: None }
    }

    /// Notes the subject's present state. The next call starts from it.
    pub fn saw(&mut self, state: String) {
        self.current = Some(state);
    }

    /// Notes a call that begins now.
    pub fn call(&mut self, text: impl Into<String>) {
        if let Some(state) = self.current.take() {
            *self = CallLog::new(state);
        }
        if self.calls.len() == MAX_SHOWN {
            self.calls.pop_front();
            self.omitted += 1;
        }
        let (text, follow_ups) = (text.into(), VecDeque::new());
        self.calls.push_back(Call { text, follow_ups, has_earlier_follow_ups: false });
    }

    /// Notes a follow-up of the last call. Without an earlier call, it is a call itself.
    pub fn follow_up(&mut self, text: impl Into<String>) {
        let text = text.into();
        let Some(call) = self.calls.back_mut() else { return self.call(text) };
        self.current = None;
        match call.follow_ups.back_mut() {
            Some((last, times)) if *last == text => *times += 1,
            _ => call.follow_ups.push_back((text, 1)),
        }
        if call.follow_ups.len() > MAX_SHOWN {
            call.follow_ups.pop_front();
            call.has_earlier_follow_ups = true;
        }
    }

    /// Returns the lines for [`Run::describe_state`](sim::harness::Run::describe_state).
    pub fn facts(&self) -> Vec<String> {
        let mut facts = vec![format!("before:   {}", self.before)];
        if self.omitted > 0 {
            facts.push(format!("call:     ... ({} not shown)", self.omitted));
        }
        for call in &self.calls {
            facts.push(format!("call:     {}", call.text));
            if !call.follow_ups.is_empty() {
                facts.push(format!("then:     {}", call.show_follow_ups()));
            }
        }
        facts
    }
}

impl Call {
    fn show_follow_ups(&self) -> String {
        let one = |(text, times): &(String, usize)| match times {
            1 => text.clone(),
            _ => format!("{text} ({times} times)"),
        };
        let earlier = self.has_earlier_follow_ups.then(|| "...".to_owned());
        earlier.into_iter().chain(self.follow_ups.iter().map(one)).collect::<Vec<_>>().join(", ")
    }
}

/// Formats a Raft message: `n2 -> n1 Append term=7 base=7@6 [8@7] commit=8`.
pub fn message(message: &eraftpb::Message) -> String {
    format!("n{} -> n{} {}", message.from, message.to, content(message))
}

/// Formats a Raft message without its sender and its receiver.
pub fn content(message: &eraftpb::Message) -> String {
    let kind = message.msg_type().as_str_name().trim_start_matches("Msg");
    let fields = match message.msg_type() {
        MessageType::MsgAppend => {
            let eraftpb::Message { term, index, log_term, commit, .. } = message;
            let entries = list(&message.entries, ", ", log_entry);
            format!("term={term} base={index}@{log_term} [{entries}] commit={commit}")
        }
        MessageType::MsgAppendResponse if !message.reject => {
            format!("term={} index={}", message.term, message.index)
        }
        MessageType::MsgRequestVoteResponse if !message.reject => format!("term={}", message.term),
        _ => dialect::describe(message),
    };
    format!("{kind} {fields}")
}

fn log_entry(logged: &eraftpb::Entry) -> String {
    let data = match logged.entry_type() {
        EntryType::EntryNormal => logged.data.clone(),
        _ => ConfChange::decode(logged.data.clone()).unwrap_or_default().context,
    };
    entry(logged.index, logged.term, &data)
}

/// Formats an entry, with its command if its data is one: `7@6 put "ra"="1"`.
pub fn entry(index: u64, term: u64, data: &[u8]) -> String {
    let text = RaftCmdRequest::decode(data).map(|request| command(&request)).unwrap_or_default();
    format!("{index}@{term} {text}").trim_end().to_owned()
}

/// Formats the writes or the admin command of a request, without its header.
pub fn command(request: &RaftCmdRequest) -> String {
    match &request.admin_request {
        Some(request) => admin(request),
        None => list(&request.requests, " + ", write),
    }
}

fn write(request: &Request) -> String {
    if let Some(put) = &request.put {
        let family = if put.cf.is_empty() { String::new() } else { format!(" in {}", put.cf) };
        format!("put {}={}{family}", show(&put.key), show(&put.value))
    } else if let Some(delete) = &request.delete {
        format!("delete {}", show(&delete.key))
    } else if let Some(range) = &request.delete_range {
        format!("delete [{}, {})", show(&range.start_key), show(&range.end_key))
    } else {
        format!("{:?}", request.cmd_type())
    }
}

/// Formats an admin command.
pub(crate) fn admin(request: &AdminRequest) -> String {
    let kind = request.cmd_type();
    if let Some(change) = &request.change_peer {
        let peer = change.peer.unwrap_or_default();
        format!("{:?} {} on s{}", change.change_type(), peer.id, peer.store_id)
    } else if let Some(splits) = &request.splits {
        let keys = list(&splits.requests, " and ", |split| boundary(&split.split_key));
        format!("{kind:?} at {keys}")
    } else if let Some(transfer) = &request.transfer_leader {
        let peer = transfer.peer.unwrap_or_default();
        format!("{kind:?} to {} on s{}", peer.id, peer.store_id)
    } else if let Some(compact) = &request.compact_log {
        format!("{kind:?} up to {}@{}", compact.compact_index, compact.compact_term)
    } else {
        format!("{kind:?}")
    }
}

/// Returns the name of a region error, if the contracts of the course name it.
pub fn error_kind(error: &errorpb::Error) -> Option<&'static str> {
    let kinds = [
        (error.region_not_found.is_some(), "RegionNotFound"),
        (error.mismatch_peer_id.is_some(), "MismatchPeerId"),
        (error.not_leader.is_some(), "NotLeader"),
        (error.stale_command.is_some(), "StaleCommand"),
        (error.epoch_not_match.is_some(), "EpochNotMatch"),
        (error.key_not_in_region.is_some(), "KeyNotInRegion"),
    ];
    kinds.into_iter().find_map(|(is_set, kind)| is_set.then_some(kind))
}
