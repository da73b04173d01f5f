//! Formats a failed case in the course's notation.

use proto::eraftpb::{Entry, EntryType, Message, MessageType};

use super::{Call, Case, Event, History, Released, State, place_of};
use crate::members::{self, Change};
use crate::notation;
use crate::protocol::{Config, Level};
use crate::world::disk::Image;

/// Returns the lines that show a case up to its last call. `current` is an input that the node has
/// not returned from.
pub(super) fn case(
    case: &Case,
    history: &History,
    prelude: Option<&(usize, String)>,
    current: Option<&Event>,
) -> Vec<String> {
    let image = &case.setup.image;
    let mut lines = vec![format!(
        "start:  n1 with {}, log {}; members {}",
        notation::hard_state(&image.hard),
        log(image),
        members::show(&image.conf),
    )];
    if log(&case.peers.image) != log(image) {
        lines.push(format!("peers:  log {}", log(&case.peers.image)));
    }
    lines.extend(options(&history.config).iter().map(|option| format!("option: {option}")));
    lines.extend(prelude.map(|(count, text)| format!("calls 1 to {count}: {text}")));
    let hidden = prelude.map_or(0, |(count, _)| *count);
    for (number, call) in (1..).zip(&history.calls).skip(hidden) {
        let note = match (call.has_ready, call.readys.is_empty()) {
            (true, _) => "",
            (false, true) => ", and no Ready is taken",
            (false, false) => ", and its Ready is advanced only after the next input",
        };
        lines.push(format!("call {number}: {}{note}", call.event.show()));
    }
    lines.extend(current.map(|event| format!("last call: {}", event.show())));
    // Before stage 2AC, the Readys are the test's own.
    if current.is_none() && history.config.level == Level::Node {
        lines.extend(history.last().readys.iter().map(|ready| ready.taken.show()));
    }
    lines
}

/// Returns the options that differ from those of most tests.
fn options(config: &Config) -> Vec<String> {
    let usual = Config::new(config.id);
    let numbers = [
        ("election_tick", config.election_tick, usual.election_tick),
        ("heartbeat_tick", config.heartbeat_tick, usual.heartbeat_tick),
        ("max_size_per_msg", config.max_size_per_msg, usual.max_size_per_msg),
        ("max_inflight_msgs", config.max_inflight_msgs as u64, usual.max_inflight_msgs as u64),
        ("max_uncommitted_size", config.max_uncommitted_size, usual.max_uncommitted_size),
    ];
    let switches = [
        ("pre_vote", config.pre_vote),
        ("check_quorum", config.check_quorum),
        ("lease_read", config.lease_read),
    ];
    let unusual = numbers.into_iter().filter(|(_, value, usual)| value != usual);
    let on = switches.into_iter().filter(|&(_, is_on)| is_on);
    let unusual = unusual.map(|(name, value, _)| format!("{name} is {value}"));
    unusual.chain(on.map(|(name, _)| format!("{name} is on"))).collect()
}

/// Formats a log, with the last entry of its snapshot if it has one.
fn log(log: &Image) -> String {
    let entries = format!("{}{}", notation::entries(&log.entries), changes(&log.entries));
    match log.truncated {
        (0, _) => entries,
        (index, term) => format!("{entries} after {}", notation::at(index, term)),
    }
}

/// Names the changes of members among these entries: ` (2: add n4)`.
fn changes(entries: &[Entry]) -> String {
    let changes = entries.iter().filter(|entry| entry.entry_type() != EntryType::EntryNormal);
    let named: Vec<_> = changes.map(|it| format!("{}: {}", it.index, content(it))).collect();
    if named.is_empty() { String::new() } else { format!(" ({})", named.join("; ")) }
}

fn content(entry: &Entry) -> String {
    match entry.entry_type() {
        EntryType::EntryNormal if entry.data.is_empty() => "an empty entry".into(),
        EntryType::EntryNormal => "a write".into(),
        _ => Change::of(entry).map_or("a change that does not decode".into(), |it| it.show()),
    }
}

/// Formats a message, with the parts of a case that the notation leaves out.
fn message(message: &Message) -> String {
    let more = match message.msg_type() {
        MessageType::MsgAppend => changes(&message.entries),
        MessageType::MsgPropose => {
            format!(" [{}]", message.entries.iter().map(content).collect::<Vec<_>>().join("; "))
        }
        MessageType::MsgSnapshot => {
            format!(" members={}", members::show(&place_of(message).conf_state.unwrap_or_default()))
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote
            if !message.context.is_empty() =>
        {
            format!(" context={}", message.context.escape_ascii())
        }
        _ => String::new(),
    };
    notation::message(message) + &more
}

impl State {
    fn show(&self) -> String {
        let mut parts = vec![notation::status(1, &self.status)];
        parts.push(format!("log {}", log(&self.log)));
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

impl Event {
    pub(super) fn show(&self) -> String {
        match self {
            Event::Message { message: arrived, .. } => message(arrived),
            Event::Campaign => "n1 campaigns".into(),
            Event::Tick => "a tick".into(),
            Event::Proposal(data) => format!("a proposal of {} bytes", data.len()),
            Event::Read { from, context } => format!("{} from n{from}", context.escape_ascii()),
            Event::Sync { last: None } => "a write without entries becomes durable".into(),
            Event::Sync { last: Some((index, term)) } => {
                format!("the write up to {} becomes durable", notation::at(*index, *term))
            }
            Event::Applied(index) => format!("the entries up to {index} are applied"),
            Event::Compaction(index) => format!("the log is compacted up to {index}"),
            Event::NewSnapshot(index) => format!("the storage gets a snapshot up to {index}"),
            Event::Report { to, has_arrived } => {
                let fate = if *has_arrived { "has arrived" } else { "is lost" };
                format!("the transport reports that the snapshot to n{to} {fate}")
            }
            Event::Change(change) => format!("a proposal: {}", change.show()),
            Event::Transfer(to) => format!("a request to hand over to n{to}"),
        }
    }
}

impl Call {
    /// Formats the effects and the state after the call.
    pub(super) fn show_result(&self) -> String {
        let mut parts = vec![self.after.show()];
        if self.after.log.conf != self.before.log.conf {
            parts.push(format!("members {}", members::show(&self.after.log.conf)));
        }
        parts.extend(self.refusal.iter().map(|why| format!("it answers: {why}")));
        parts.extend(self.sent.iter().map(message));
        if self.sent.is_empty() {
            parts.push("no message".into());
        }
        for Released { to, index, context } in &self.released {
            parts.push(format!("{} is released to n{to} at {index}", context.escape_ascii()));
        }
        parts.join("; ")
    }
}
