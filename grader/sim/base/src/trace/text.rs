//! The compact notation: `t=12.3ms  n1@3 -> n2 Append base=4@1 [5@3]`.
//!
//! `n1@3` is store 1 in term 3, and `5@3` is the entry with index 5 and term 3. The writer
//! remembers earlier lines, such as the text of message 17. So each line can be read on its own.

use std::collections::{BTreeMap, BTreeSet};

use super::{Event, Line};
use crate::cluster::protocol::{Micros, NodeId};
use crate::notation::{at, count};

/// Returns the text form of a time, for a trace whose `start` line has this `clock`.
pub fn moment(clock: Option<&str>, t: Micros) -> String {
    match clock {
        Some("tick") => format!("tick {}.{:02}", t / 100_000, t / 1_000 % 100),
        Some("step") => format!("step {}", t / 1_000),
        _ => at(t),
    }
}

#[derive(Default)]
pub(super) struct Writer {
    terms: BTreeMap<NodeId, u64>,
    /// The index before the log of each store and region.
    compacted: BTreeMap<(NodeId, u64), u64>,
    messages: BTreeMap<u64, String>,
    calls: BTreeMap<usize, String>,
    faults: BTreeMap<usize, String>,
    clock: Option<String>,
    /// The names of a story's lanes.
    names: BTreeMap<NodeId, String>,
    /// The clients that make a call. A run may add them after its start.
    callers: BTreeSet<u64>,
}

impl Writer {
    /// Creates a writer for these lines.
    pub fn of(lines: &[Line]) -> Self {
        let caller = |line: &Line| match line.event {
            Event::Call { client, .. } => Some(client),
            _ => None,
        };
        Writer { callers: lines.iter().filter_map(caller).collect(), ..Writer::default() }
    }

    pub fn line(&mut self, line: &Line) -> String {
        if let Event::Start { clock, .. } = &line.event {
            self.clock.clone_from(clock);
        }
        format!("{:<12} {}", moment(self.clock.as_deref(), line.t), self.event(&line.event))
    }

    fn name(&self, n: NodeId) -> String {
        self.names.get(&n).cloned().unwrap_or_else(|| format!("n{n}"))
    }

    fn node(&self, n: NodeId) -> String {
        let name = self.name(n);
        self.terms.get(&n).map_or_else(|| name.clone(), |term| format!("{name}@{term}"))
    }

    fn event(&mut self, event: &Event) -> String {
        match event {
            Event::Start { seed, lanes, .. } if !lanes.is_empty() => {
                self.names = lanes.iter().map(|lane| (lane.n, lane.name.clone())).collect();
                let subjects = lanes.iter().filter(|lane| lane.subject);
                let subjects: Vec<&str> = subjects.map(|lane| lane.name.as_str()).collect();
                format!("seed {seed}; your code runs in: {}", subjects.join(", "))
            }
            Event::Start { seed, nodes, clients, .. } => {
                self.callers.extend(clients);
                let (stores, clients) = (nodes.len(), self.callers.len());
                format!("seed {seed}: {}, {}", count(stores, "store"), count(clients, "client"))
            }
            Event::Open { n, life } => format!("n{n} starts (life {life})"),
            Event::Crash { n, how, lost } => {
                let lost = if lost.is_empty() {
                    String::new()
                } else {
                    format!(" before: {}", lost.join(", "))
                };
                format!("{} CRASH {how}{lost}", self.node(*n))
            }
            Event::Stop { n, why } => format!("{} stops: {why}", self.node(*n)),
            Event::Send { n, to, id, kind, text, region, .. } => {
                let region = if *region > 1 { format!(" r{region}") } else { String::new() };
                let text = format!("{} -> n{to}{region} {kind} {text}", self.node(*n));
                self.messages.insert(*id, text.clone());
                text.trim_end().to_owned()
            }
            Event::Duplicate { id } => format!("  duplicated: {}", self.message(*id)),
            Event::Deliver { id, .. } => format!("  arrives: {}", self.message(*id)),
            Event::Drop { id, why } => format!("  dropped ({why}): {}", self.message(*id)),
            Event::Sync { n, file, writes, bytes } => {
                format!("{} sync {file} ({writes} writes, {bytes} bytes)", self.node(*n))
            }
            Event::DiskError { n, file } => format!("{} EIO on {file}", self.node(*n)),
            Event::Job { n, job, lane, .. } => {
                format!("{} job {job} for the {lane}", self.node(*n))
            }
            Event::Run { n, job, .. } => format!("{} job {job} done", self.node(*n)),
            Event::State {
                n,
                region,
                role,
                term,
                vote,
                commit,
                applied,
                persisted,
                truncated,
                last,
                kept,
                log,
                ..
            } => {
                self.terms.insert(*n, *term);
                let compacted = match self.compacted.insert((*n, *region), truncated.0) {
                    Some(before) if before < truncated.0 => format!(" compacted={}", truncated.0),
                    _ => String::new(),
                };
                let region = if *region > 1 { format!(" r{region}") } else { String::new() };
                let vote = if *vote > 0 { format!(" vote={vote}") } else { String::new() };
                let log: Vec<String> =
                    log.iter().map(|(index, term)| format!("{index}@{term}")).collect();
                let log = if log.is_empty() {
                    String::new()
                } else {
                    format!(" {kept}+[{}]", log.join(" "))
                };
                let name = self.name(*n);
                format!(
                    "{name}@{term}{region} {role}{vote} commit={commit} applied={applied} persisted={persisted} last={last}{log}{compacted}"
                )
            }
            Event::Gone { n, region } => format!("{} r{region} destroyed", self.node(*n)),
            Event::Call { op, client, n, text, .. } => {
                self.calls.insert(*op, format!("client {client} {text}"));
                format!("client {client} -> n{n} {text}")
            }
            Event::Return { op, how, text } => {
                let call = self.calls.get(op).cloned().unwrap_or_default();
                let how = match how.as_str() {
                    "ok" => "",
                    "never" => "refused: ",
                    _ => "unknown: ",
                };
                format!("{call} => {how}{text}")
            }
            Event::Lock { n, key, txn, primary, kind } => {
                let primary =
                    if primary == key { "primary".into() } else { format!("primary {primary}") };
                format!("n{n} {key}: lock of txn {txn} ({kind}, {primary})")
            }
            Event::Unlock { n, key, txn } => format!("n{n} {key}: the lock of txn {txn} is gone"),
            Event::Record { n, key, txn, kind, .. } if kind == "Rollback" => {
                format!("n{n} {key}: txn {txn} is rolled back")
            }
            Event::Record { n, key, txn, commit, kind } => {
                format!("n{n} {key}@{commit}: {kind} of txn {txn} is committed")
            }
            Event::Step { n, to: None, text, .. } => format!("{}: {text}", self.name(*n)),
            Event::Step { n, to: Some(to), text, .. } => {
                format!("{} -> {}: {text}", self.name(*n), self.name(*to))
            }
            Event::Exchange { n, input, effects } => {
                format!("n{n} {input} => {}", effects.join("; "))
                    .trim_end_matches(" => ")
                    .to_owned()
            }
            Event::Fault { fault, text, .. } => {
                self.faults.insert(*fault, text.clone());
                format!("FAULT {text}")
            }
            Event::Heal { fault } => {
                format!("HEAL {}", self.faults.get(fault).cloned().unwrap_or_default())
            }
            Event::Phase { name } => format!("-- {name}"),
            Event::Violation { what, facts, .. } => {
                format!("VIOLATION {what}: {}", facts.join("; "))
            }
        }
    }

    fn message(&self, id: u64) -> String {
        self.messages.get(&id).cloned().unwrap_or_else(|| format!("message {id}"))
    }
}
