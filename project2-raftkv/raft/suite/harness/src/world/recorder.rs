//! The trace of a test, for the viewer: starts and crashes of nodes, messages, disk writes, and the
//! state of each node after each event.
//!
//! With a clock ([`chaos`](crate::world::chaos)), one tick is 100 ms in the trace. Without
//! a clock, each event is one step. A recorded run also requests the state of each node. These
//! requests do not count as inputs of the test.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::Entry;
use sim::cluster::protocol::{self as cluster, Channel};
use sim::trace::{Event, Trace};

use crate::messages::Packet;
use crate::notation;
use crate::protocol::{Role, Status};
use crate::world::Disk;
use crate::world::disk::Image;

/// One step, or a hundredth of a tick, in microseconds.
const UNIT: u64 = 1_000;

/// The last recorded state of a node.
#[derive(Debug, Clone, PartialEq)]
struct Shown {
    status: (Role, u64, u64, u64, u64, u64),
    persisted: u64,
    truncated: (u64, u64),
    log: Vec<(u64, u64)>,
    voters: Vec<u64>,
}

/// A trace that is being recorded.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    seed: u64,
    on: bool,
    trace: Trace,
    step: u64,
    nodes: BTreeSet<u64>,
    lives: BTreeMap<u64, u64>,
    shown: BTreeMap<u64, Shown>,
    messages: u64,
    faults: usize,
    open: Option<usize>,
}

impl Recorder {
    pub fn new(on: bool, seed: u64) -> Self {
        Recorder { on, seed, trace: Trace::new(on), ..Recorder::default() }
    }

    pub fn on(&self) -> bool {
        self.on
    }

    pub(crate) fn into_trace(self) -> Trace {
        self.trace
    }

    // `now` is in hundredths of a tick, if there is a clock.
    fn line(&mut self, now: Option<u64>, event: Event) {
        if !self.on {
            return;
        }
        if self.trace.lines().is_empty() {
            let clock = if now.is_some() { "tick" } else { "step" };
            self.trace.line(0, || Event::start(self.seed, Some(clock), Vec::new(), Vec::new()));
        }
        let t = if let Some(now) = now {
            now * UNIT
        } else {
            // The state of a node belongs to the event just before.
            self.step += u64::from(!matches!(event, Event::State { .. }));
            self.step * UNIT
        };
        self.trace.line(t, || event);
    }

    /// Records the first start of a node. If a node with this id has already started, a new group
    /// begins. A test may have several groups, and only the last one is shown.
    pub fn starts(&mut self, now: Option<u64>, n: u64) {
        if !self.nodes.insert(n) {
            *self = Recorder::new(self.on, self.seed);
            self.nodes.insert(n);
        }
        self.boots(now, n);
    }

    /// Records a start or a restart of a node.
    pub(crate) fn boots(&mut self, now: Option<u64>, n: u64) {
        let life = self.lives.entry(n).or_default();
        *life += 1;
        let life = *life;
        self.line(now, Event::Open { n, life });
    }

    pub(crate) fn dies(&mut self, now: Option<u64>, n: u64, waiting: usize) {
        let lost = match waiting {
            0 => Vec::new(),
            one => vec![format!("{one} Readys that were not durable")],
        };
        self.line(now, Event::Crash { n, how: "power cut".into(), lost });
    }

    /// Records a message that leaves a node, and gives it a number that identifies its arrival.
    pub fn leaves(&mut self, now: Option<u64>, packet: &mut Packet) {
        if !self.on {
            return;
        }
        self.messages += 1;
        packet.number = self.messages;
        let text = packet.show();
        let kind = notation::name(&packet.msg);
        // `n1@3 -> n2 Append base=...`: the event has its own fields for the sender and the kind.
        // It has none for the term, which may differ from the sender's current term.
        let rest = text.split_once(kind).map_or("", |(_, rest)| rest);
        let text = format!("term={}{rest}", packet.msg.term);
        let event = Event::Send {
            n: packet.msg.from,
            to: packet.msg.to,
            id: packet.number,
            ch: Channel::Raft,
            kind: kind.to_owned(),
            text,
            region: 1,
            bytes: packet.bytes.len(),
        };
        self.line(now, event);
    }

    pub(crate) fn arrives(&mut self, now: Option<u64>, n: u64, packet: &Packet) {
        let mut packet = packet.clone();
        if packet.number == 0 {
            // The test plays a peer that does not exist.
            self.leaves(now, &mut packet);
        }
        self.line(now, Event::Deliver { n, id: packet.number });
    }

    pub fn lost(&mut self, now: Option<u64>, packet: &Packet, why: &str) {
        if packet.number > 0 {
            self.line(now, Event::Drop { id: packet.number, why: why.to_owned() });
        }
    }

    /// Records that only the entries `kept` of an append will arrive.
    pub(crate) fn shortened(&mut self, packet: &Packet, kept: &[Entry]) {
        let mut removed = packet.msg.entries.clone();
        removed.retain(|entry| !kept.contains(entry));
        if !removed.is_empty() {
            let how = format!("the test removes {}", notation::entries(&removed));
            self.trace.alter(packet.number, &how);
        }
    }

    /// Records an input or an effect that has no event of its own, such as a tick.
    pub fn notes(&mut self, now: Option<u64>, n: u64, text: String) {
        self.line(now, Event::Exchange { n, input: text, effects: Vec::new() });
    }

    pub(crate) fn doubled(&mut self, now: Option<u64>, packet: &Packet) {
        self.line(now, Event::Duplicate { id: packet.number });
    }

    pub fn synced(&mut self, now: Option<u64>, n: u64) {
        self.line(now, Event::Sync { n, file: "log".into(), writes: 1, bytes: 0 });
    }

    /// Records broken links. They stay broken until the next call, or until [`Recorder::heals`].
    pub(crate) fn cuts(&mut self, now: Option<u64>, cuts: &BTreeSet<(u64, u64)>) {
        self.heals(now);
        if cuts.is_empty() {
            return;
        }
        let nodes: BTreeSet<u64> = cuts.iter().flat_map(|(a, b)| [*a, *b]).collect();
        // Readers want to know which nodes are cut off from all others, in one direction or both.
        let ids: BTreeSet<u64> = self.nodes.union(&nodes).copied().collect();
        let all = |n: u64, link: fn(u64, u64) -> (u64, u64)| {
            ids.iter().all(|&m| m == n || cuts.contains(&link(n, m)))
        };
        let tell = |n: &u64| match (all(*n, |a, b| (a, b)), all(*n, |a, b| (b, a))) {
            (true, true) => Some(format!("n{n} is cut off")),
            (true, false) => Some(format!("no node receives messages from n{n}")),
            (false, true) => Some(format!("n{n} receives no messages")),
            _ => None,
        };
        let told: Vec<(u64, String)> = ids.iter().filter_map(|n| Some((*n, tell(n)?))).collect();
        let (text, struck) = if told.is_empty() {
            let links: Vec<String> = cuts.iter().map(|(a, b)| format!("n{a} -> n{b}")).collect();
            (format!("dead links: {}", links.join(", ")), nodes.into_iter().collect())
        } else {
            let text: Vec<&str> = told.iter().map(|(_, text)| text.as_str()).collect();
            (text.join(", "), told.iter().map(|(n, _)| *n).collect())
        };
        let fault = self.faults;
        self.faults += 1;
        self.open = Some(fault);
        let cuts = cuts.iter().copied().collect();
        self.line(now, Event::Fault { fault, text, nodes: struck, cuts });
    }

    pub(crate) fn heals(&mut self, now: Option<u64>) {
        if let Some(fault) = self.open.take() {
            self.line(now, Event::Heal { fault });
        }
    }

    /// Records the state of a node and the contents of its disk, if they have changed.
    pub fn shows(&mut self, now: Option<u64>, n: u64, status: &Status, disk: &Disk) {
        let entries = |log: &[Entry]| log.iter().map(|e| (e.index, e.term)).collect();
        let (written, durable) = (disk.written(), disk.durable());
        let s = status;
        let shown = Shown {
            status: (s.role, s.term, s.vote, s.leader, s.committed, s.applied),
            persisted: durable_to(written, durable),
            truncated: written.truncated,
            log: entries(&written.entries),
            voters: written.conf.voters.clone(),
        };
        let before = self.shown.get(&n);
        if before == Some(&shown) {
            return;
        }
        let log = &shown.log;
        let same = before.map_or(0, |b| {
            // Compare only the entries after both snapshots.
            let skip = |log: &[(u64, u64)], to: u64| log.iter().take_while(|e| e.0 <= to).count();
            let from = b.truncated.0.max(shown.truncated.0);
            let (old, new) = (&b.log[skip(&b.log, from)..], &log[skip(log, from)..]);
            let common = old.iter().zip(new).take_while(|(a, b)| a == b).count();
            skip(log, from) + common
        });
        let kept = if same == 0 { shown.truncated.0 } else { log[same - 1].0 };
        let event = Event::State {
            n,
            region: 1,
            peer: n,
            role: match s.role {
                Role::Follower => cluster::Role::Follower,
                Role::PreCandidate => cluster::Role::PreCandidate,
                Role::Candidate => cluster::Role::Candidate,
                Role::Leader => cluster::Role::Leader,
            },
            term: s.term,
            vote: s.vote,
            leader: s.leader,
            commit: s.committed,
            applied: s.applied,
            persisted: shown.persisted,
            truncated: shown.truncated,
            last: written.last().0,
            kept,
            log: log[same..].to_vec(),
            range: None,
            epoch: (0, 0),
            voters: shown.voters.clone(),
        };
        self.shown.insert(n, shown);
        self.line(now, event);
    }
}

/// Returns the last index up to which the current log is durable. Old entries that will be
/// overwritten do not count.
fn durable_to(written: &Image, durable: &Image) -> u64 {
    let there = |entry: &&Entry| durable.term(entry.index) == Some(entry.term);
    let last = written.entries.iter().take_while(there).last();
    last.map_or(written.truncated.0, |entry| entry.index)
}
