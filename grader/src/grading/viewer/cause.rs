//! Finds the cause of a failure: the last event that both of its facts depend on.
//!
//! Two facts contradict each other. Each fact is about an event at a node or at a client. That
//! event depends on all earlier events in the same place. Through the messages that arrived there,
//! it also depends on earlier events of their senders. This is Lamport's "happened before". The
//! latest event that happened before both facts is a good place to start reading. It is not a
//! proof: the mistake may be in a later event.
//!
//! Facts are sentences. The names in a sentence identify its event: `n3`, `t=812.4ms` or
//! `tick 41.20`. A violation can also name client operations. A fact without a time is about the
//! last change of its nodes: a change of the role, the term or the log, or of the commit index if
//! the fact is about that. Any other fact, and each fact of a story, is found by its
//! [other names](super::names).

use std::collections::BTreeMap;

use sim_base::failure::{BREAKS_ITS_CONTRACT, QUOTES_A_CONTRACT};
use sim_base::trace::{Event, LaneName, Line, StepKind, render};

use super::names::{Words, best};
use super::without_time;

/// A test checks a result at once, but the reason for its expectation may lie far back.
const RESULT_HALVING_EVENTS: f64 = 30.0;
const REASON_HALVING_EVENTS: f64 = 1_000.0;

/// The events to mark in a trace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Points {
    /// The event of each fact.
    pub facts: Vec<Option<usize>>,
    /// The last event that both facts depend on.
    pub cause: Option<usize>,
    /// The first region that the failure names.
    pub region: Option<u64>,
}

/// Finds the facts and the cause of the trace's violation. Returns nothing if there is no
/// violation.
pub fn find(lines: &[Line]) -> Points {
    let Some(end) = lines.iter().rposition(|l| matches!(l.event, Event::Violation { .. })) else {
        return Points::default();
    };
    let Event::Violation { what, facts, ops, .. } = &lines[end].event else {
        return Points::default();
    };
    let region = named_region(&format!("{what} {}", facts.join(" ")), lines);
    let texts = || -> Vec<Words> {
        render(&lines[..end]).iter().map(|text| Words::of(without_time(text))).collect()
    };
    if let Event::Start { lanes, .. } = &lines[0].event
        && !lanes.is_empty()
    {
        let facts = in_story(facts, &lines[..end], lanes, &texts());
        return Points { facts, cause: None, region };
    }
    // A small case ends with the wrong call, and its first fact quotes a contract.
    if what.contains(BREAKS_ITS_CONTRACT) {
        return Points { facts: vec![None, end.checked_sub(1)], cause: None, region };
    }
    let nodes = homes(&lines[..end]);
    let mut found: Vec<Option<usize>> =
        facts.iter().map(|fact| event_of(fact, what, region, &lines[..end], &nodes)).collect();
    if found.contains(&None) {
        let (texts, all) = (texts(), Vec::from_iter(1..end));
        for (place, fact) in found.iter_mut().zip(facts) {
            *place = place.or_else(|| best(fact, &texts, &all, REASON_HALVING_EVENTS));
        }
    }
    // Client operations are identified exactly.
    for (place, op) in found.iter_mut().zip(ops) {
        if let Some(at) = attempt(*op, &lines[..end]) {
            *place = Some(at);
        }
    }
    // If both facts are about the same event, the second one is true until the end. So use the last
    // event in the same place.
    if let [Some(a), Some(b)] = found[..]
        && a == b
    {
        found[1] = (a..end).rev().find(|i| nodes[*i] == nodes[a]);
    }
    let cause = match found[..] {
        [Some(a), Some(b)] if a != b => {
            // A node's first start is not a useful cause, because all its events depend on it.
            let tells = |place: &usize| {
                *place < a.max(b) && !matches!(lines[*place].event, Event::Open { life: 1, .. })
            };
            common(&causes(&lines[..end], &nodes), a, b).filter(tells)
        }
        _ => None,
    };
    Points { facts: found, cause, region }
}

/// Finds the facts in a story. The first one says what the test has done or expects, so it is an
/// input. The second one says what the code has done, so it is a later output; in doubt, the last step.
fn in_story(
    facts: &[String],
    lines: &[Line],
    lanes: &[LaneName],
    texts: &[Words],
) -> Vec<Option<usize>> {
    let [reason, seen] = facts else { return vec![None; facts.len()] };
    let is_subject = |n| lanes.iter().any(|lane| lane.subject && lane.n == n);
    let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
    for (i, line) in lines.iter().enumerate() {
        match line.event {
            Event::Phase { .. } => (inputs, outputs) = (Vec::new(), Vec::new()),
            Event::Step { kind: StepKind::Write | StepKind::Sync, .. } => {}
            Event::Step { kind: StepKind::Fault, .. } => inputs.push(i),
            Event::Step { to: Some(to), .. } if is_subject(to) => inputs.push(i),
            _ => outputs.extend(line.event.node().filter(|n| is_subject(*n)).map(|_| i)),
        }
    }
    // An input may have changed only the state.
    let Some(&last) = outputs.last().max(inputs.last()) else { return vec![None, None] };
    if reason.starts_with(QUOTES_A_CONTRACT) {
        return vec![None, Some(last)];
    }
    let before = |end: usize| &inputs[..inputs.partition_point(|i| *i < end)];
    let input = best(reason, texts, before(last), REASON_HALVING_EVENTS);
    outputs.retain(|i| Some(*i) > input);
    let output = best(seen, texts, &outputs, RESULT_HALVING_EVENTS).unwrap_or(last);
    // A bare expectation is about the input before the wrong output.
    let is_expectation = ["expected", "must", "requested"].iter().any(|w| reason.contains(w));
    let asked = before(output).last().filter(|_| is_expectation);
    vec![input.or(asked.copied()), Some(output)]
}

/// Returns the first region of the trace that a text names, as `r7` or as `region 7`.
fn named_region(text: &str, lines: &[Line]) -> Option<u64> {
    let text = text.replace("region ", "r");
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    let mut named = words.filter_map(|word| word.strip_prefix('r')?.parse().ok());
    named.find(|id| lines.iter().any(|line| line.event.region() == Some(*id)))
}

/// The place of an event: a node or a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Home {
    Node(u64),
    Client(u64),
}

/// Returns the place of each event.
fn homes(lines: &[Line]) -> Vec<Option<Home>> {
    let mut clients = BTreeMap::new();
    let home = |line: &Line| match &line.event {
        Event::Call { op, client, .. } => {
            clients.insert(*op, *client);
            Some(Home::Client(*client))
        }
        Event::Return { op, .. } => clients.get(op).map(|client| Home::Client(*client)),
        event => event.node().map(Home::Node),
    };
    lines.iter().map(home).collect()
}

/// Returns the event that a sentence is about. If the sentence names no node, it is about the first
/// node that the violation names.
fn event_of(
    fact: &str,
    what: &str,
    region: Option<u64>,
    lines: &[Line],
    homes: &[Option<Home>],
) -> Option<usize> {
    let mut nodes: Vec<u64> = named_nodes(fact).collect();
    if nodes.is_empty() {
        nodes.extend(named_nodes(what).next());
    }
    let node = nodes.first().copied();
    let region = named_region(fact, lines).or(region);
    let is_in_region = |i: usize| region.zip(lines[i].event.region()).is_none_or(|(a, b)| a == b);
    let at_home =
        |i: &usize| node.is_none_or(|n| homes[*i] == Some(Home::Node(n))) && is_in_region(*i);
    match named_time(fact) {
        Some(time) => {
            // Take the last event up to this time, because a fact is stated after its event.
            let until = lines.partition_point(|line| line.t <= time);
            let exact = (0..until).rev().take_while(|i| lines[*i].t == time).find(at_home);
            exact.or_else(|| (0..until).rev().find(at_home))
        }
        None => {
            node?;
            let since =
                nodes.iter().filter_map(|n| changed(*n, region, fact.contains("commit"), lines));
            since.max().or_else(|| (0..lines.len()).rev().find(at_home))
        }
    }
}

/// Returns the last change of a node's state that a failure can be about.
fn changed(node: u64, of: Option<u64>, commit_too: bool, lines: &[Line]) -> Option<usize> {
    let mut last = None;
    let mut before = None;
    for (i, line) in lines.iter().enumerate() {
        let Event::State { n, region, role, term, commit, last: end, kept, .. } = &line.event
        else {
            continue;
        };
        if *n != node || of.is_some_and(|of| of != *region) {
            continue;
        }
        let now = (*region, *role, *term, *end, if commit_too { *commit } else { 0 });
        let rewritten = before.is_some_and(|(_, _, _, end, _)| *kept < end);
        if before != Some(now) || rewritten {
            last = Some(i);
        }
        before = Some(now);
    }
    last
}

/// Returns the end of a client operation, or its start if it did not end.
fn attempt(wanted: usize, lines: &[Line]) -> Option<usize> {
    lines.iter().rposition(|line| match &line.event {
        Event::Return { op, .. } | Event::Call { op, .. } => *op == wanted,
        _ => false,
    })
}

/// Returns the number of each node in a sentence, such as 3 for `n3`.
fn named_nodes(fact: &str) -> impl Iterator<Item = u64> {
    let words = fact.split(|c: char| !c.is_ascii_alphanumeric());
    words.filter_map(|word| word.strip_prefix('n')?.parse().ok())
}

/// Returns the last time in a sentence (`t=812.4ms` or `tick 41.20`), in microseconds.
fn named_time(fact: &str) -> Option<u64> {
    let number = |text: &str| -> Option<f64> {
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
        text[..end].trim_end_matches('.').parse().ok()
    };
    let last = |mark: &str, unit: f64| {
        // `commit=2` and `last=3@4` are not times.
        let whole = |at: &usize| !fact[..*at].ends_with(|c: char| c.is_alphanumeric());
        let places = fact.rmatch_indices(mark).map(|(at, _)| at).filter(whole);
        let found = places.map(|at| &fact[at + mark.len()..]).find_map(number);
        // Times are far below 2^53, so the conversion is exact enough.
        found.map(|value| (value * unit).round() as u64)
    };
    last("t=", 1_000.0).or_else(|| last("tick ", 100_000.0))
}

/// For each event, returns the events that it depends on directly: the previous event in the same
/// place, and the event that caused it.
fn causes(lines: &[Line], homes: &[Option<Home>]) -> Vec<[Option<usize>; 3]> {
    let mut last: BTreeMap<Home, usize> = BTreeMap::new();
    let mut sends = BTreeMap::new();
    let mut calls = BTreeMap::new();
    let mut asked: BTreeMap<u64, usize> = BTreeMap::new();
    let mut all = Vec::with_capacity(lines.len());
    for (i, line) in lines.iter().enumerate() {
        let before = homes[i].and_then(|home| last.get(&home).copied());
        let (mut by, mut also) = (None, None);
        match &line.event {
            Event::Send { id, .. } => drop(sends.insert(*id, i)),
            Event::Deliver { id, .. } => by = sends.get(id).copied(),
            Event::Call { op, n, .. } => {
                calls.insert(*op, *n);
                asked.insert(*n, i);
            }
            Event::Return { op, .. } => {
                let node = calls.get(op).map(|n| Home::Node(*n));
                by = node.and_then(|node| last.get(&node).copied());
            }
            _ => {}
        }
        // The trace does not show when a request reaches its store. Assume that the request arrived
        // before the store's next event.
        if let Some(Home::Node(n)) = homes[i] {
            also = asked.remove(&n);
        }
        if let Some(home) = homes[i] {
            last.insert(home, i);
        }
        all.push([before, by, also]);
    }
    all
}

fn common(causes: &[[Option<usize>; 3]], a: usize, b: usize) -> Option<usize> {
    let past = |end: usize| {
        let mut known = vec![false; causes.len()];
        let mut open = vec![end];
        while let Some(i) = open.pop() {
            if !std::mem::replace(&mut known[i], true) {
                open.extend(causes[i].iter().flatten());
            }
        }
        known
    };
    let (one, other) = (past(a), past(b));
    (0..a.min(b)).rev().find(|i| one[*i] && other[*i])
}
