//! The clients of a group, and the state machines that answer them.
//!
//! The state is one value and any number of seats. Each node has its own copy, made from the entries
//! that *it* has applied. So if two nodes apply different entries, their clients get different answers.
//!
//! A request ends as a store of stage 2B would end it. Its node acknowledges a write when it applies
//! that entry, and refuses it when it applies another one at that index. After a crash or a snapshot,
//! nobody can tell. Each attempt is one operation of a [`History`], which [`linear::check`] judges.

use std::collections::BTreeMap;

use proto::eraftpb::Entry;
use raft_suite::harness::play::group::Group;
use raft_suite::harness::play::moves::{Action, Move};
use raft_suite::harness::protocol::Role;
use sim::failure::Failure;
use sim::history::{History, Op, OpResult};
use sim::linear;
use sim::play::{Cause, Stop};

/// The clients that `propose` and `read` use. If all of them wait, there are more.
const NAMES: [&str; 5] = ["ann", "bob", "cy", "dee", "eve"];

/// The steps of the checker for one move. If it needs more, only the monitors judge the game.
const BUDGET: u64 = 50_000;

/// The request of a client.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Wish {
    Put(String),
    Get,
    Buy(String),
}

/// The end of an attempt.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Waiting,
    Acknowledged,
    Value(Option<String>),
    /// The seat belongs to this client.
    Taken(String),
    Refused,
    Unknown,
}

/// One request to one node.
pub(crate) struct Attempt {
    pub name: String,
    pub wish: Wish,
    pub node: u64,
    pub outcome: Outcome,
    /// The moves at which it began and ended.
    pub span: (u64, Option<u64>),
    /// True if it is one of the operations that contradict each other.
    pub is_wronged: bool,
    /// The first attempt of the same request.
    first: usize,
    /// The node's term when it accepted the request.
    term: u64,
    /// The index of a write's entry, or the place of a read in [`Group::reads`].
    place: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Clients {
    pub attempts: Vec<Attempt>,
    /// The number of moves so far.
    pub now: u64,
    history: History,
    /// True if the history has got an answer that could contradict another one.
    is_unjudged: bool,
    /// The attempts that wait.
    open: Vec<usize>,
    /// The entries that each node has applied, or has got in a snapshot.
    machines: BTreeMap<u64, BTreeMap<u64, Entry>>,
}

impl Wish {
    /// Returns the data of a write's entry. No value can contain `#`, because it begins a comment.
    pub fn data(&self, name: &str) -> Option<String> {
        match self {
            Wish::Put(value) => Some(value.clone()),
            Wish::Buy(seat) => Some(format!("#{seat}:{name}")),
            Wish::Get => None,
        }
    }
}

fn capital(name: &str) -> String {
    let mut letters = name.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

impl Attempt {
    pub fn client(&self) -> String {
        capital(&self.name)
    }

    pub fn is_waiting(&self) -> bool {
        self.outcome == Outcome::Waiting
    }

    /// Names the request: `write x`.
    pub fn request(&self) -> String {
        match &self.wish {
            Wish::Put(value) => format!("write {value}"),
            Wish::Get => "read".into(),
            Wish::Buy(seat) => format!("buy seat {seat}"),
        }
    }

    /// Returns the outcome in one word, as `expect` has it.
    pub fn answer(&self) -> String {
        match &self.outcome {
            Outcome::Waiting => "waiting",
            Outcome::Acknowledged => "acknowledged",
            Outcome::Value(value) => value.as_deref().unwrap_or("nothing"),
            Outcome::Taken(_) => "taken",
            Outcome::Refused => "refused",
            Outcome::Unknown => "unknown",
        }
        .into()
    }

    /// Describes the attempt in one line.
    pub fn line(&self) -> String {
        format!("{}, {} at n{}: {}", self.client(), self.request(), self.node, self.answer())
    }

    fn subject(&self) -> String {
        match &self.wish {
            Wish::Put(value) => format!("{}'s write of {value}", self.client()),
            Wish::Get => format!("{}'s read", self.client()),
            Wish::Buy(seat) => format!("{}'s order of seat {seat}", self.client()),
        }
    }

    /// Says what the client has learned.
    fn result(&self) -> String {
        match (&self.outcome, &self.wish) {
            (Outcome::Value(_), _) => format!("{} reads {}", self.client(), self.answer()),
            (Outcome::Acknowledged, Wish::Buy(seat)) => {
                format!("{} gets seat {seat}", self.client())
            }
            (Outcome::Taken(owner), Wish::Buy(seat)) => {
                format!("{} hears that seat {seat} belongs to {}", self.client(), capital(owner))
            }
            (Outcome::Waiting, _) => format!("{} has no answer", self.subject()),
            (Outcome::Unknown, _) => format!("{} has an unknown outcome", self.subject()),
            _ => format!("{} is {}", self.subject(), self.answer()),
        }
    }
}

impl Clients {
    /// Begins a move.
    pub fn tick(&mut self) {
        self.now += 1;
    }

    pub fn last_of(&self, name: &str) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| attempt.name == name)
    }

    /// Returns a client that does not wait. The first three take turns.
    pub fn idle(&self) -> String {
        let turns = (0..3).map(|at| (self.attempts.len() + at) % 3).chain(3..NAMES.len());
        let is_idle = |name: &&str| self.open.iter().all(|at| self.attempts[*at].name != *name);
        let name = turns.map(|at| NAMES[at]).find(is_idle);
        name.map_or_else(|| format!("client{}", self.attempts.len() + 1), String::from)
    }

    /// Begins an attempt, and says so.
    pub fn call(&mut self, name: &str, wish: Wish, node: u64, is_retry: bool) -> String {
        let op = match &wish {
            Wish::Put(value) => Op::Put(b"value".into(), value.as_bytes().into()),
            Wish::Get => Op::Get(b"value".into()),
            Wish::Buy(seat) => {
                Op::Cas { key: format!("seat {seat}").into(), expected: None, new: name.into() }
            }
        };
        let id = self.history.begin(self.attempts.len() as u64, node, op, 2 * self.now);
        let first = self.last_of(name).filter(|_| is_retry).map_or(id, |last| last.first);
        let (name, outcome, span) = (name.into(), Outcome::Waiting, (self.now, None));
        let new = Attempt {
            name,
            wish,
            node,
            outcome,
            span,
            is_wronged: false,
            first,
            term: 0,
            place: None,
        };
        let again = if is_retry { " again" } else { "" };
        let said = format!("{} asks n{node}{again} to {}.", new.client(), new.request());
        self.attempts.push(new);
        self.open.push(id);
        said
    }

    /// Refuses the newest attempt.
    pub fn refuse(&mut self, why: &str) -> String {
        self.end(self.attempts.len() - 1, Outcome::Refused, why)
    }

    /// Ends the waiting of a client, if it waits.
    pub fn give_up(&mut self, name: &str) -> Option<String> {
        let id = *self.open.iter().find(|at| self.attempts[**at].name == name)?;
        self.end(id, Outcome::Unknown, "");
        let Attempt { wish, .. } = &self.attempts[id];
        let risk = if *wish == Wish::Get { "" } else { " The request may still take effect." };
        Some(format!("{} stops waiting, and so will never hear the answer.{risk}", capital(name)))
    }

    fn end(&mut self, id: usize, outcome: Outcome, why: &str) -> String {
        let (attempt, at) = (&mut self.attempts[id], 2 * self.now + 1);
        let result = match (&outcome, &attempt.wish) {
            (Outcome::Acknowledged, Wish::Put(_)) => Some(OpResult::Written),
            (Outcome::Acknowledged, _) => Some(OpResult::Swapped { swapped: true, previous: None }),
            (Outcome::Taken(owner), _) => {
                Some(OpResult::Swapped { swapped: false, previous: Some(owner.as_bytes().into()) })
            }
            (Outcome::Value(value), _) => {
                Some(OpResult::Value(value.clone().map(String::into_bytes)))
            }
            _ => None,
        };
        self.is_unjudged |= outcome != Outcome::Unknown && result != Some(OpResult::Written);
        match result {
            Some(result) => self.history.returned(id, at, result),
            None if outcome == Outcome::Refused => self.history.never_happened(id, at, why),
            None => {}
        }
        (attempt.outcome, attempt.span.1) = (outcome, Some(self.now));
        self.open.retain(|open| *open != id);
        format!("{}{}{why}.", attempt.result(), if why.is_empty() { "" } else { ": " })
    }

    /// Follows a move of the engine, and returns a sentence for each attempt that has ended.
    pub fn follow(
        &mut self,
        group: &Group<'_>,
        next: &Move,
        refusal: Option<String>,
        snapshots: &[(u64, u64, u64)],
    ) -> Vec<String> {
        let mut restarted = None;
        match (next, self.attempts.last_mut()) {
            (Move::Propose(id, _) | Move::At(id, Action::Read), Some(new)) => {
                if let Some(why) = refusal {
                    return vec![self.refuse(&why)];
                }
                let Some(status) = group.statuses.get(id) else { return Vec::new() };
                let is_read = new.wish == Wish::Get;
                let place = if is_read { group.reads.len() as u64 - 1 } else { status.last_index };
                (new.term, new.place) = (status.term, Some(place));
            }
            (Move::At(id, Action::Crash | Action::Restart), _) => {
                let kept = group.nodes[id].disk.durable().truncated.0;
                self.machines.entry(*id).or_default().retain(|index, _| *index <= kept);
                restarted = Some(*id);
            }
            _ => {}
        }
        for (id, node) in group.nodes.iter().filter(|(_, node)| node.is_up()) {
            let machine = self.machines.entry(*id).or_default();
            let known = machine.last_key_value().map_or(0, |(index, _)| *index);
            let new = node.executed.iter().rev().take_while(|entry| entry.index > known);
            let value = |entry: &Entry| {
                if entry.entry_type == 0 {
                    entry.clone()
                } else {
                    Entry { term: entry.term, ..Entry::default() }
                }
            };
            machine.extend(new.map(|entry| (entry.index, value(entry))));
        }
        for (from, to, index) in snapshots {
            let state = self.machines.get(from).into_iter().flat_map(|all| all.range(..=index));
            let state: Vec<_> = state.map(|(index, entry)| (*index, entry.clone())).collect();
            self.machines.entry(*to).or_default().extend(state);
        }
        let mut said = Vec::new();
        for id in self.open.clone() {
            let node = self.attempts[id].node;
            let end = if restarted == Some(node) {
                Some((Outcome::Unknown, format!("n{node} has crashed")))
            } else {
                self.outcome(group, &self.attempts[id])
            };
            said.extend(end.map(|(outcome, why)| self.end(id, outcome, &why)));
        }
        said
    }

    /// Returns the answer that a node can give now, with its reason.
    fn outcome(&self, group: &Group<'_>, attempt: &Attempt) -> Option<(Outcome, String)> {
        let (node, place) = (attempt.node, attempt.place?);
        let (status, machine) = (group.statuses.get(&node)?, self.machines.get(&node)?);
        let data =
            |upto| machine.range(..=upto).map(|(_, entry)| String::from_utf8_lossy(&entry.data));
        let Some(own) = attempt.wish.data(&attempt.name) else {
            let Some(index) = group.reads[usize::try_from(place).ok()?].index else {
                let is_deposed = status.role != Role::Leader || status.term != attempt.term;
                return is_deposed
                    .then(|| (Outcome::Refused, format!("n{node} has lost its role")));
            };
            let last =
                || data(status.applied).rfind(|data| !data.is_empty() && !data.starts_with('#'));
            return (index <= status.applied)
                .then(|| (Outcome::Value(last().map(String::from)), String::new()));
        };
        if status.applied < place {
            return None;
        }
        let executed = &group.nodes[&node].executed;
        let Some(entry) = executed.iter().rfind(|entry| entry.index == place) else {
            return Some((
                Outcome::Unknown,
                format!("n{node} has got a snapshot in place of entry {place}"),
            ));
        };
        if entry.term != attempt.term || entry.data != own.as_bytes() {
            return Some((
                Outcome::Refused,
                format!("n{node} has applied another entry at index {place}"),
            ));
        }
        if let Wish::Buy(seat) = &attempt.wish {
            let order = format!("#{seat}:");
            let owner =
                data(place - 1).find_map(|data| Some(data.strip_prefix(&order)?.to_owned()));
            return Some((owner.map_or(Outcome::Acknowledged, Outcome::Taken), String::new()));
        }
        let is_applied = |other: &Attempt| {
            let entry = other.place.and_then(|place| machine.get(&place));
            other.first == attempt.first && entry.is_some_and(|entry| entry.term == other.term)
        };
        let times = self.attempts[attempt.first..].iter().filter(|other| is_applied(other)).count();
        let why =
            if times > 1 { format!("n{node} has applied it {times} times") } else { String::new() };
        Some((Outcome::Acknowledged, why))
    }

    /// Checks the history, and marks the attempts that contradict each other.
    pub fn judge(&mut self) -> Option<Stop> {
        if !std::mem::take(&mut self.is_unjudged) || self.attempts.iter().any(|one| one.is_wronged)
        {
            return None;
        }
        let violation = linear::check(&self.history, BUDGET).err()?;
        if matches!(violation.failure, Failure::Undecided { .. }) {
            return None;
        }
        let mut ids = violation.ops;
        ids.sort_by_key(|id| self.attempts[*id].span.1);
        for id in &ids {
            self.attempts[*id].is_wronged = true;
        }
        let results = story::list(ids.iter().map(|id| self.attempts[*id].result()));
        let is_sale = |one: &Attempt| {
            matches!(one.wish, Wish::Buy(_)) && one.outcome == Outcome::Acknowledged
        };
        let wrong = match ids.iter().map(|id| &self.attempts[*id]).collect::<Vec<_>>()[..] {
            [one, other] if is_sale(one) && is_sale(other) => "one seat is sold twice",
            [write, read]
                if write.outcome == Outcome::Acknowledged
                    && read.wish == Wish::Get
                    && write.span.1 < Some(read.span.0) =>
            {
                "a read misses a write that was finished before it"
            }
            _ => "these answers contradict each other",
        };
        let mut stop = Stop::new(Cause::Broke, format!("{wrong}: {results}"));
        stop.facts = ids.iter().map(|id| self.attempts[*id].line()).collect();
        Some(stop)
    }
}
