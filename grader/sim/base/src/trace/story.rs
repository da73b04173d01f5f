//! The trace of a test without a simulated network, as its bench tells it.
//!
//! A bench knows what its inputs and effects mean, and the simulator does not. So the bench writes a
//! [`Story`], through [`Run::tell`](crate::harness::Run::tell):
//!
//! ```text
//! step 4   client -> store: RawPut "a"="1"
//! step 5   store -> disk: 5 writes to kv.redb (20480 bytes)
//! step 6   store -> disk: SYNC kv.redb
//! step 7   store -> client: ok
//! ```
//!
//! Each [`Party`] has a lane. Beside the steps, a story has *tables* with the state that the bench
//! knows, such as the acknowledged pairs. A line carries only the [`Row`]s that it has changed.
//!
//! A bench tells only what it sends and what comes back. It never asks for more, because a trace
//! must not change its run.
//!
//! A test may have thousands of small cases, and ends in the one that has failed. So each case
//! drops the earlier steps. The tables stay, and are the state before the case.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Event, LaneName, Line, MAX_LINES, Row, StepKind, Trace};
use crate::cluster::protocol::NodeId;
use crate::disk::DiskOp;
use crate::notation::count;

/// The largest number of characters in a step or a cell. Longer text is cut.
const MAX_TEXT_CHARS: usize = 400;

/// The lanes that are not stores or nodes have ids from this one on.
const FIRST_OTHER_LANE: NodeId = 1_000_000_001;

/// The table of the files, with their writes since the last sync.
const FILES: &str = "The disk";

/// The owner of a lane. The lanes stand in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Party {
    /// A caller that the test plays, such as `client`.
    Caller(&'static str),
    /// One of several clients: `client 2`.
    Client(u64),
    /// A program or a part of one, such as `scheduler`.
    Named(&'static str),
    /// A region, wherever its leader is: `r2`.
    Region(u64),
    /// A member of a Raft group: `n2`.
    Node(NodeId),
    /// A store among others: `s2`.
    Store(NodeId),
    Disk,
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Party::Caller(name) | Party::Named(name) => f.write_str(name),
            Party::Client(id) => write!(f, "client {id}"),
            Party::Region(id) => write!(f, "r{id}"),
            Party::Node(id) => write!(f, "n{id}"),
            Party::Store(id) => write!(f, "s{id}"),
            Party::Disk => f.write_str("disk"),
        }
    }
}

/// The writes to one file that the last line counts.
struct Burst {
    line: usize,
    file: String,
    writes: usize,
    bytes: usize,
}

/// The syncs of one file that a line counts.
struct Syncs {
    line: usize,
    file: String,
    times: usize,
}

/// See the module.
pub struct Story {
    seed: u64,
    /// The number of small cases that had begun before the first line.
    case: u64,
    lines: Vec<Line>,
    lanes: BTreeMap<Party, NodeId>,
    /// The parties that run the code under test.
    subjects: BTreeSet<Party>,
    /// The rows of each table by their keys. The tables are in the order of their first rows.
    tables: Vec<(&'static str, BTreeMap<String, Row>)>,
    burst: Option<Burst>,
    last_sync: Option<Syncs>,
    /// The number of writes to each file since its last sync.
    unsynced: BTreeMap<String, usize>,
}

impl Story {
    pub(crate) fn new(seed: u64, case: u64) -> Self {
        Story {
            seed,
            case,
            lines: vec![first_line(seed, Vec::new())],
            lanes: BTreeMap::new(),
            subjects: BTreeSet::new(),
            tables: Vec::new(),
            burst: None,
            last_sync: None,
            unsynced: BTreeMap::new(),
        }
    }

    /// Drops all steps if another small case has begun.
    pub(crate) fn enter_case(&mut self, case: u64) {
        if std::mem::replace(&mut self.case, case) != case {
            let rows = self.tables.iter().flat_map(|(_, rows)| rows.values().cloned());
            self.lines = vec![first_line(self.seed, rows.collect())];
            (self.burst, self.last_sync) = (None, None);
        }
    }

    /// Marks a party as the code under test.
    pub fn set_subject(&mut self, party: Party) {
        self.subjects.insert(party);
    }

    /// Adds a call, an answer or a message.
    pub fn send(&mut self, from: Party, to: Party, text: &str) {
        self.step(from, Some(to), StepKind::Plain, text);
    }

    /// Adds an answer. `Err` is a refusal or an error, which stands out.
    pub fn answer(&mut self, from: Party, to: Party, answer: Result<String, String>) {
        match answer {
            Ok(text) => self.step(from, Some(to), StepKind::Plain, &text),
            Err(text) => self.step(from, Some(to), StepKind::Refusal, &text),
        }
    }

    /// Adds something that happens at one party, such as a tick.
    pub fn note(&mut self, at: Party, text: &str) {
        self.step(at, None, StepKind::Plain, text);
    }

    /// Adds a fault that the test causes.
    pub fn fault(&mut self, at: Party, text: &str) {
        self.step(at, None, StepKind::Fault, text);
    }

    /// Adds a power cut. Afterwards, no file has unsynced writes.
    pub fn power_cut(&mut self, at: Party, detail: &str) {
        self.fault(at, &format!("POWER CUT {detail}"));
        for (file, _) in std::mem::take(&mut self.unsynced) {
            self.set(FILES, &file, &[("writes", "as the power cut has left them")]);
        }
    }

    /// Names the region of the last step, for the viewer's filter.
    pub fn in_region(&mut self, id: u64) {
        if let Some(Line { event: Event::Step { region, .. }, .. }) = self.lines.last_mut() {
            *region = id;
        }
    }

    /// Adds an operation on a file. Writes in a row become one step.
    pub fn disk(&mut self, by: Party, file: &str, op: &DiskOp) {
        match op {
            DiskOp::Write { data, .. } => self.count_write(by, file, data.len()),
            DiskOp::SetLen(_) => {}
            DiskOp::Sync => self.sync(by, file),
            DiskOp::Failed(_) => self.fault(Party::Disk, &format!("a call on {file} fails")),
        }
    }

    fn count_write(&mut self, by: Party, file: &str, bytes: usize) {
        let last = self.lines.len() - 1;
        let earlier = self.burst.take().filter(|burst| burst.line == last && burst.file == file);
        let (writes, bytes) = match earlier {
            Some(burst) => {
                self.lines.pop();
                (burst.writes + 1, burst.bytes + bytes)
            }
            None => (1, bytes),
        };
        self.write(
            by,
            file,
            &format!("{} to {file} ({})", count(writes, "write"), count(bytes, "byte")),
        );
        self.burst = Some(Burst { line: self.lines.len() - 1, file: file.into(), writes, bytes });
    }

    /// Adds a write to a file, which is not durable yet.
    pub fn write(&mut self, by: Party, file: &str, text: &str) {
        self.step(by, Some(Party::Disk), StepKind::Write, text);
        let writes = self.unsynced.entry(file.into()).or_default();
        *writes += 1;
        let state = format!("{writes} not synced");
        self.set(FILES, file, &[("writes", &state)]);
    }

    /// Notes a commit that no sync has followed yet. An engine may keep it in memory, without a write.
    pub fn unsynced_commit(&mut self, file: &str) {
        self.unsynced.entry(file.into()).or_default();
        self.set(FILES, file, &[("writes", "a commit is not synced")]);
    }

    /// Adds a sync of a file. Further rounds of writes and a sync, with nothing between them, join it.
    pub fn sync(&mut self, by: Party, file: &str) {
        let last = self.lines.len() - 1;
        let has_only_written = self.burst.take().is_some_and(|b| b.line == last && b.file == file);
        let earlier =
            self.last_sync.take().filter(|sync| sync.file == file && sync.line + 1 == last);
        let mut times = 1;
        let mut rows = Vec::new();
        if let Some(earlier) = earlier.filter(|_| has_only_written) {
            times += earlier.times;
            rows = self.lines.drain(earlier.line..).flat_map(|line| line.rows).collect();
        }
        let repeats = if times > 1 {
            format!(" ({times} times, with writes between)")
        } else {
            String::new()
        };
        self.step(by, Some(Party::Disk), StepKind::Sync, &format!("SYNC {file}{repeats}"));
        for row in rows {
            self.change(row);
        }
        self.last_sync = Some(Syncs { line: self.lines.len() - 1, file: file.into(), times });
        self.unsynced.remove(file);
        self.set(FILES, file, &[("writes", "all synced")]);
    }

    /// Adds an event of a cluster's trace, such as the state of a peer.
    pub fn event(&mut self, at: Party, event: Event) {
        self.lane(at);
        self.push(event);
    }

    /// Sets cells of a row, each in its column. The row's other cells stay.
    pub fn set(&mut self, table: &'static str, key: &str, cells: &[(&str, &str)]) {
        let new = || Row { table: table.into(), key: key.into(), cells: Vec::new() };
        let row = self.table(table).entry(key.into()).or_insert_with(new);
        let mut has_changed = false;
        for &(column, text) in cells {
            let text = printable(text);
            match row.cells.iter_mut().find(|(name, _)| name == column) {
                Some((_, old)) if *old == text => continue,
                Some((_, old)) => *old = text,
                None => row.cells.push((column.into(), text)),
            }
            has_changed = true;
        }
        if has_changed {
            let row = row.clone();
            self.change(row);
        }
    }

    /// Removes a row, if the table has it.
    pub fn remove(&mut self, table: &'static str, key: &str) {
        if let Some(row) = self.table(table).remove(key) {
            self.change(Row { cells: Vec::new(), ..row });
        }
    }

    /// Removes all rows of a table.
    pub fn clear(&mut self, table: &'static str) {
        for row in std::mem::take(self.table(table)).into_values() {
            self.change(Row { cells: Vec::new(), ..row });
        }
    }

    /// Marks that the test begins again, with a subject that has no earlier state. Empties all tables.
    pub fn start_over(&mut self) {
        if self.lines.len() > 1 {
            self.push(Event::Phase { name: "the test starts over".into() });
        }
        self.unsynced.clear();
        for at in 0..self.tables.len() {
            self.clear(self.tables[at].0);
        }
    }

    fn table(&mut self, name: &'static str) -> &mut BTreeMap<String, Row> {
        let at = self.tables.iter().position(|(known, _)| *known == name).unwrap_or_else(|| {
            self.tables.push((name, BTreeMap::new()));
            self.tables.len() - 1
        });
        &mut self.tables[at].1
    }

    /// Gives the last line a changed row.
    fn change(&mut self, row: Row) {
        let is_first = self.lines.len() == 1;
        let Some(Line { rows, .. }) = self.lines.last_mut() else { return };
        rows.retain(|old| old.key != row.key || old.table != row.table);
        // Nothing is before the first line, so it has nothing to remove.
        if !is_first || !row.cells.is_empty() {
            rows.push(row);
        }
    }

    fn lane(&mut self, party: Party) -> NodeId {
        let id = match party {
            Party::Node(id) | Party::Store(id) => id,
            _ => FIRST_OTHER_LANE + self.lanes.len() as u64,
        };
        *self.lanes.entry(party).or_insert(id)
    }

    fn step(&mut self, from: Party, to: Option<Party>, kind: StepKind, text: &str) {
        let (n, to) = (self.lane(from), to.map(|to| self.lane(to)));
        self.push(Event::Step { n, to, kind, text: printable(text), region: 0 });
    }

    fn push(&mut self, event: Event) {
        if self.lines.len() < MAX_LINES - 1 {
            self.lines.push(Line::new(self.lines.len() as u64 * 1_000, event));
        }
    }

    pub(crate) fn into_trace(mut self) -> Trace {
        let mut used = BTreeSet::new();
        for line in &self.lines {
            used.extend(line.event.node());
            if let Event::Step { to, .. } = line.event {
                used.extend(to);
            }
        }
        if let Event::Start { nodes, lanes, .. } = &mut self.lines[0].event {
            for (party, &n) in self.lanes.iter().filter(|(_, n)| used.contains(n)) {
                nodes.push(n);
                let subject = self.subjects.contains(party);
                lanes.push(LaneName { n, name: party.to_string(), subject });
            }
        }
        Trace { lines: self.lines, ..Trace::new(true) }
    }
}

fn first_line(seed: u64, rows: Vec<Row>) -> Line {
    Line { t: 0, event: Event::start(seed, Some("step"), Vec::new(), Vec::new()), rows }
}

/// Returns text as one line of bounded length. It may come from the code under test.
fn printable(text: &str) -> String {
    let mut chars = text.trim_end().chars().map(|c| if c.is_control() { ' ' } else { c });
    let mut line: String = chars.by_ref().take(MAX_TEXT_CHARS).collect();
    if chars.next().is_some() {
        line.push_str("...");
    }
    line
}
