//! The events of a run: one line of JSON per event for the viewer, text for people, and a hash to
//! compare runs.
//!
//! # The file
//!
//! Each line is one [`Line`]: `{"t":812400,"k":"send",...}`. `t` is the virtual time in
//! microseconds, and never decreases. `k` is the type of the event. The variants of [`Event`] *are*
//! the schema: their fields are the keys, and their docs define them. Optional keys are omitted if
//! they are empty. The first line is `start`. Readers ignore lines with an unknown `k`. Ids connect
//! lines:
//!
//! - A message has an `id`: `send` -> `deliver` or `drop` (two `deliver` after a `duplicate`). The
//!   viewer draws an arrow. If the test has changed the message, its `text` ends with
//!   `(altered: HOW)`.
//! - An attempt has an `op`: `call` -> `return`, or no `return` if it stays open. The viewer shows
//!   how long the `client` waited.
//! - A job has (`n`, `life`, `job`): `job` -> `run`. This is work on another thread.
//! - A fault has a `fault`: `fault` -> `heal`. The viewer shades this time. `cuts` has the links
//!   that lose messages, with their direction.
//! - A locked key has (`n`, `key`): `lock` -> `unlock`. The viewer draws a bar. A `record` commits
//!   or rolls back the transaction on this key. Other `call`s may meet the lock.
//!
//! The viewer draws lanes and the log grid from `state` lines. They contain a peer's role, term,
//! vote and indexes after an event that changed them. The peer's log consists of the previous one
//! up to `kept`, followed by `log` (index, term).
//!
//! A test without a simulated network has `step` lines instead, which its bench writes; see
//! [`Story`]. Its `start` line names the lanes, and any line may change `rows` of its tables.
//!
//! # The hash
//!
//! The world calls [`Trace::mix`] for every action of a store, with its bytes, whether lines are
//! recorded or not. If two runs of one seed have different hashes, the code under test is not
//! deterministic. The order of writes between two syncs does not matter, because an engine's cache
//! may change it.

mod story;
mod text;

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use crate::cluster::digest::Hasher;
use crate::cluster::protocol::{Channel, Lane, Micros, NodeId, RegionView, Role};
use crate::failure::Failure;
use crate::notation::plain;
pub use story::{Party, Story};
pub use text::moment;

/// One line of a trace.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Line {
    /// The virtual time in microseconds.
    pub t: Micros,
    #[serde(flatten)]
    pub event: Event,
    /// The rows of a story's tables that this event has changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<Row>,
}

impl Line {
    /// Creates a line that changes no row.
    pub fn new(t: Micros, event: Event) -> Self {
        Line { t, event, rows: Vec::new() }
    }
}

/// A row of a table. It replaces the table's earlier row with this key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The title of the table.
    pub table: String,
    pub key: String,
    /// The name of each column, and its text. A row without cells is removed.
    pub cells: Vec<(String, String)>,
}

/// The name of a lane in a story.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaneName {
    /// The number that the events use. For a store or a node, this is its id.
    pub n: NodeId,
    pub name: String,
    /// True for the code under test. The test plays the other lanes.
    pub subject: bool,
}

/// The kinds of steps that the viewer draws differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepKind {
    Plain,
    /// An answer that is a refusal or an error.
    Refusal,
    /// Writes to a file, which are not durable yet.
    Write,
    Sync,
    /// A fault that the test causes, such as a power cut.
    Fault,
}

/// The types of events. The tag is `k`, in snake case.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "k", rename_all = "snake_case")]
pub enum Event {
    /// The first line.
    Start {
        /// The version of the schema: 1.
        trace: u32,
        /// The seed of the run.
        seed: u64,
        /// The unit of `t`. Absent for virtual time; `tick` if a tick has 100 ms; `step` if there
        /// is no clock and only the order of events matters.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clock: Option<String>,
        /// The ids of the stores.
        nodes: Vec<NodeId>,
        /// The ids of the clients.
        clients: Vec<u64>,
        /// In a story, the lanes from left to right.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        lanes: Vec<LaneName>,
    },
    /// A store starts.
    Open {
        n: NodeId,
        /// The number of the life, from 1.
        life: u64,
    },
    /// A store crashes.
    Crash {
        n: NodeId,
        /// `kill` (all writes survive) or `power cut` (only synced writes certainly survive).
        how: String,
        /// The effects of its last input that did not happen, in words.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        lost: Vec<String>,
    },
    /// A store stops by itself.
    Stop { n: NodeId, why: String },
    /// A store sends a message.
    Send {
        n: NodeId,
        to: NodeId,
        /// The id of the message.
        id: u64,
        ch: Channel,
        /// The type of the message.
        kind: String,
        /// The content in the compact notation.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        text: String,
        /// The region of the message, or 0.
        region: u64,
        /// The size in bytes.
        bytes: usize,
    },
    /// The network will deliver the message twice.
    Duplicate {
        /// The id of the message.
        id: u64,
    },
    /// A message arrives.
    Deliver {
        n: NodeId,
        /// The id of the message.
        id: u64,
    },
    /// A message is lost.
    Drop {
        /// The id of the message.
        id: u64,
        why: String,
    },
    /// A file's writes become durable.
    Sync {
        n: NodeId,
        file: String,
        /// The number of writes since the last sync.
        writes: u64,
        /// The number of bytes in these writes.
        bytes: u64,
    },
    /// A write or a sync fails.
    DiskError { n: NodeId, file: String },
    /// A store gives work to another thread.
    Job {
        n: NodeId,
        life: u64,
        /// The id of the job.
        job: u64,
        lane: Lane,
    },
    /// The other thread does the work.
    Run {
        n: NodeId,
        life: u64,
        /// The id of the job.
        job: u64,
    },
    /// A peer has changed.
    State {
        n: NodeId,
        region: u64,
        /// The peer's id.
        peer: u64,
        role: Role,
        term: u64,
        /// The peer that got its vote in this term, or 0.
        vote: u64,
        /// The known leader's peer id, or 0.
        leader: u64,
        /// Its commit index.
        commit: u64,
        /// Its applied index.
        applied: u64,
        /// The last durable index of its log.
        persisted: u64,
        /// Index and term of the last entry before its log.
        truncated: (u64, u64),
        /// The last index of its log.
        last: u64,
        /// The last unchanged index of its previous log.
        kept: u64,
        /// The entries after that: (index, term).
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        log: Vec<(u64, u64)>,
        /// The region's range, escaped. Absent for an uninitialised peer.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        range: Option<(String, String)>,
        /// The region's epoch: (conf_ver, version).
        epoch: (u64, u64),
        /// The stores of its voters.
        voters: Vec<NodeId>,
    },
    /// A peer was destroyed.
    Gone { n: NodeId, region: u64 },
    /// A client sends a request.
    Call {
        /// The id of the attempt.
        op: usize,
        client: u64,
        /// The store that it asks.
        n: NodeId,
        /// The start timestamp of the transaction that the request belongs to.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        txn: Option<u64>,
        text: String,
        /// The key, for filters. Empty for a scan.
        key: String,
    },
    /// An attempt ends.
    Return {
        /// The id of the attempt.
        op: usize,
        /// `ok`, `never` (certainly without effect) or `unknown`.
        how: String,
        /// The result, or the reason why there is none.
        text: String,
    },
    /// A transaction locks a key.
    Lock {
        n: NodeId,
        key: String,
        /// The start timestamp of the transaction.
        txn: u64,
        /// The primary key of the transaction.
        primary: String,
        /// The change that the lock will make: `Put`, `Delete` or `Lock`. `Pessimistic` if this is
        /// not decided yet.
        kind: String,
    },
    /// A lock is removed.
    Unlock {
        n: NodeId,
        key: String,
        /// The start timestamp of the transaction that held it.
        txn: u64,
    },
    /// A transaction is committed or rolled back on a key.
    Record {
        n: NodeId,
        key: String,
        /// The start timestamp of the transaction.
        txn: u64,
        /// Its commit timestamp. For a rollback, the start timestamp.
        commit: u64,
        /// `Put`, `Delete`, `Lock`, `Rollback`.
        kind: String,
    },
    /// In a story, a call, an answer or a message. It arrives at once.
    Step {
        n: NodeId,
        /// The receiver. Without one, the step happens at `n`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<NodeId>,
        kind: StepKind,
        /// The step in the compact notation.
        text: String,
        /// The region of the step, or 0.
        region: u64,
    },
    /// An input of a node that has no event of its own, such as a tick, and its effects.
    Exchange {
        n: NodeId,
        input: String,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        effects: Vec<String>,
    },
    /// A fault begins.
    Fault {
        /// The index in the schedule.
        fault: usize,
        /// The fault in words.
        text: String,
        /// The affected stores.
        nodes: Vec<NodeId>,
        /// The links that lose messages: (from, to).
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        cuts: Vec<(NodeId, NodeId)>,
    },
    /// A fault ends.
    Heal {
        /// The index in the schedule.
        fault: usize,
    },
    /// The run begins a phase: `faults`, `recovery` or `check`.
    Phase {
        /// The name of the phase.
        name: String,
    },
    /// A rule is broken, and the run ends.
    Violation {
        /// The broken rule, in plain words.
        what: String,
        /// The facts that contradict each other.
        facts: Vec<String>,
        /// The attempts in the facts.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        ops: Vec<usize>,
        /// The further lines of the failure: the state before the last calls, and those calls.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        case: Vec<String>,
    },
}

/// A change of a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The current state of the peer. `entries` has only the new ones.
    pub view: RegionView,
    /// The last index of the old log that is unchanged.
    pub kept: u64,
}

impl Event {
    /// Returns the first line of a trace without named lanes.
    pub fn start(seed: u64, clock: Option<&str>, nodes: Vec<NodeId>, clients: Vec<u64>) -> Event {
        let clock = clock.map(str::to_owned);
        Event::Start { trace: 1, seed, clock, nodes, clients, lanes: Vec::new() }
    }

    /// Returns the store of the event. Returns `None` for events without a store, such as a lost
    /// message.
    pub fn node(&self) -> Option<NodeId> {
        match self {
            Event::Open { n, .. }
            | Event::Crash { n, .. }
            | Event::Stop { n, .. }
            | Event::Send { n, .. }
            | Event::Deliver { n, .. }
            | Event::Sync { n, .. }
            | Event::DiskError { n, .. }
            | Event::Job { n, .. }
            | Event::Run { n, .. }
            | Event::State { n, .. }
            | Event::Gone { n, .. }
            | Event::Call { n, .. }
            | Event::Lock { n, .. }
            | Event::Unlock { n, .. }
            | Event::Record { n, .. }
            | Event::Step { n, .. }
            | Event::Exchange { n, .. } => Some(*n),
            Event::Start { .. }
            | Event::Duplicate { .. }
            | Event::Drop { .. }
            | Event::Return { .. }
            | Event::Fault { .. }
            | Event::Heal { .. }
            | Event::Phase { .. }
            | Event::Violation { .. } => None,
        }
    }

    /// Returns the region of the event, if it has one.
    pub fn region(&self) -> Option<u64> {
        match self {
            Event::Send { region, .. }
            | Event::State { region, .. }
            | Event::Gone { region, .. }
            | Event::Step { region, .. } => Some(*region).filter(|region| *region != 0),
            _ => None,
        }
    }

    /// Returns the event for a changed peer.
    pub fn of_state(n: NodeId, change: &Change) -> Event {
        let view = &change.view;
        let range = view.range.as_ref().map(|(start, end)| (plain(start), plain(end)));
        Event::State {
            n,
            region: view.region,
            peer: view.peer,
            role: view.role,
            term: view.term,
            vote: view.vote,
            leader: view.leader,
            commit: view.commit,
            applied: view.applied,
            persisted: view.persisted,
            truncated: view.truncated,
            last: view.last,
            kept: change.kept,
            log: view.entries.iter().map(|e| (e.index, e.term)).collect(),
            range,
            epoch: view.epoch,
            voters: view.voters.iter().map(|voter| voter.store).collect(),
        }
    }
}

/// A trace under construction.
#[derive(Debug, Clone, Default)]
pub struct Trace {
    hash: Hasher,
    lines: Vec<Line>,
    recording: bool,
}

/// The largest number of lines. Later events are not recorded.
const MAX_LINES: usize = 2_000_000;

impl Trace {
    /// Creates an empty trace. Without `recording`, it only computes the hash.
    pub fn new(recording: bool) -> Self {
        Trace { recording, ..Trace::default() }
    }

    /// Returns true if lines are recorded.
    pub fn recording(&self) -> bool {
        self.recording
    }

    /// Adds a line, if lines are recorded.
    pub fn line(&mut self, t: Micros, event: impl FnOnce() -> Event) {
        if self.recording && self.lines.len() < MAX_LINES {
            self.lines.push(Line::new(t, event()));
        }
    }

    /// Notes that the test has changed a message on its way. The viewer marks its arrow.
    pub fn alter(&mut self, message: u64, how: &str) {
        for line in self.lines.iter_mut().rev() {
            if let Event::Send { id, text, .. } = &mut line.event
                && *id == message
            {
                let _ = write!(text, " (altered: {how})");
                return;
            }
        }
    }

    /// Ends the trace with the failure of its test, unless it already ends with a violation.
    pub fn close(&mut self, failure: &Failure, case: &[String]) {
        let Some(last) = self.lines.last() else { return };
        if !matches!(last.event, Event::Violation { .. }) {
            let (what, facts) = (failure.what(), failure.facts().to_vec());
            let case = case.to_vec();
            self.line(last.t, || Event::Violation { what, facts, ops: Vec::new(), case });
        }
    }

    /// Adds numbers and bytes to the hash.
    pub fn mix(&mut self, numbers: &[u64], bytes: &[u8]) {
        for number in numbers {
            self.hash.number(*number);
        }
        if !bytes.is_empty() {
            self.hash.bytes(bytes);
        }
    }

    /// Returns the hash of everything so far.
    pub fn hash(&self) -> u64 {
        self.hash.finish()
    }

    /// Returns the recorded lines.
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// Returns the text of the trace file.
    pub fn json(&self) -> String {
        let mut text = String::new();
        for line in &self.lines {
            text.push_str(&serde_json::to_string(line).unwrap_or_default());
            text.push('\n');
        }
        text
    }

    /// Returns the trace in the compact notation, for a terminal: one line per event.
    pub fn text(&self) -> String {
        let mut out = String::new();
        let mut writer = text::Writer::of(&self.lines);
        for line in &self.lines {
            let _ = writeln!(out, "{}", writer.line(line));
        }
        out
    }
}

/// Returns the first line in which two traces differ, as text, or `None` if there is none.
pub fn first_difference(one: &Trace, other: &Trace) -> Option<String> {
    let place = one.lines.iter().zip(&other.lines).position(|(a, b)| a != b)?;
    let show = |trace: &Trace| render(&trace.lines[..=place]).pop().unwrap_or_default();
    Some(format!("once:      {}\nand again: {}", show(one), show(other)))
}

/// Parses a trace file. Ignores lines that this version does not know.
pub fn parse(json: &str) -> Vec<Line> {
    json.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// Returns the lines of a trace file in the compact notation.
pub fn render(lines: &[Line]) -> Vec<String> {
    let mut writer = text::Writer::of(lines);
    lines.iter().map(|line| writer.line(line)).collect()
}
