//! Rounds: the events that a store handles before it acts on them and is inspected.
//!
//! By default, each event is a round of its own. A real driver first takes all events that have
//! gathered, and some mistakes show only then. [`World::gather_events`] makes a world do the same.
//! If a monitor fails, its text ends with the events of the round.

use super::node::Node;
use super::{Due, World};
use crate::cluster::protocol::{Channel, Event, Lane, Micros, NodeId};
use crate::failure::{Failure, Outcome};

/// The percentage of events at which an idle store stalls, in a world with stalls.
const STALL_PERCENT: u32 = 20;

/// The number of events that a failure names. It only counts the earlier ones.
const NAMED_EVENTS: usize = 6;

/// An event of the current round. Messages are decoded only after a failure.
pub(super) enum Handled {
    Message(NodeId, Channel, Vec<u8>),
    Request(String),
    Job(Lane),
    Unreachable(NodeId),
    Other(&'static str),
}

impl Node {
    /// Adds an event to the current round, or begins a new round with it.
    pub(super) fn note(&mut self, event: &Event) {
        if self.input.asked.is_some() {
            self.round.clear();
        }
        self.round.extend(match event {
            Event::Message { from, channel, bytes } => {
                Some(Handled::Message(*from, *channel, bytes.to_vec()))
            }
            Event::Request { id, .. } => {
                self.requests.get(id).map(|open| Handled::Request(open.what.clone()))
            }
            Event::RunJob { id } => self.due_jobs.remove(id).map(Handled::Job),
            Event::Unreachable { to, .. } => Some(Handled::Unreachable(*to)),
            Event::Open(_) => Some(Handled::Other("its start")),
            Event::Tick => Some(Handled::Other("a tick")),
            Event::FailDisk { .. } => Some(Handled::Other("a disk fault")),
            Event::Look => None,
        });
    }
}

impl World<'_, '_> {
    /// Makes each store handle all of its waiting events in one round, from now on.
    ///
    /// Events wait while a store is paused or busy. Stores also stall at random, for up to
    /// `longest_stall` at a time. With 0 they never stall, and a directed test uses
    /// [`Fault::Pause`](crate::cluster::faults::Fault::Pause) to choose the events of a round.
    pub fn gather_events(&mut self, longest_stall: Micros) {
        self.longest_stall = Some(longest_stall);
    }

    /// Stalls an idle store at random. Like other faults, stalls end before the recovery.
    pub(super) fn maybe_stall(&mut self, id: NodeId) {
        let Some(longest) = self.longest_stall.filter(|span| *span > 0 && !self.calm) else {
            return;
        };
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.up() && !node.busy()) else {
            return;
        };
        let mut luck = node.luck("stall", self.now);
        if luck.chance(STALL_PERCENT) {
            node.stalled = true;
            let ends = Due::StallEnds { node: id, life: node.life };
            self.later(self.now.saturating_add(luck.between((1, longest))), ends);
        }
    }

    pub(super) fn stall_ends(&mut self, id: NodeId, life: u64) -> Outcome {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.life == life) else {
            return Ok(());
        };
        node.stalled = false;
        self.drain(id)
    }

    /// Adds the events of the store's current round to the end of a monitor's failure.
    pub(super) fn with_round(&mut self, id: NodeId, mut failure: Failure) -> Failure {
        let (Failure::Broke { facts: [_, last], .. }, Some(node)) =
            (&mut failure, self.nodes.get(&id))
        else {
            return failure;
        };
        let earlier = node.round.len().saturating_sub(NAMED_EVENTS);
        let mut events = Vec::from_iter((earlier > 0).then(|| format!("{earlier} more")));
        events.extend(node.round[earlier..].iter().map(|event| match event {
            Handled::Message(from, channel, bytes) => {
                let info = self.dialect.message(*from, id, *channel, bytes);
                let region =
                    if info.region > 1 { format!(" r{}", info.region) } else { String::new() };
                format!("n{from} -> n{id}{region} {} {}", info.kind, info.text).trim_end().into()
            }
            Handled::Request(what) => format!("a request ({what})"),
            Handled::Job(lane) => format!("the end of a job ({lane})"),
            Handled::Unreachable(to) => format!("the report that n{to} is unreachable"),
            Handled::Other(what) => (*what).into(),
        }));
        *last = format!("{last}; n{id} had just handled: {}", events.join(", then "));
        failure
    }
}
