//! The timers of a group that plays by itself.
//!
//! They are outside the nodes, and only *suggest* the next move. So a game that has played by itself is
//! an ordinary script. Messages take no time. When none is in flight, the earliest timer runs out.

use std::collections::{BTreeMap, BTreeSet};

use raft_suite::harness::play::group::Group;
use raft_suite::harness::play::moves::{Action, Fate, Move};
use raft_suite::harness::protocol::Role;
use sim::rng::Rng;

/// The time between heartbeats, and the shortest election timeout. The longest is twice as long.
const HEARTBEAT: usize = 100;
const ELECTION: usize = 150;

struct Timer {
    set: usize,
    due: usize,
    is_for_heartbeat: bool,
}

pub(crate) struct Timers {
    rng: Rng,
    now: usize,
    /// The timer of each running node.
    running: BTreeMap<u64, Timer>,
    /// A leader that has sent a heartbeat since the last request of a client.
    idle_leader: Option<u64>,
    requests: usize,
}

impl Default for Timers {
    fn default() -> Self {
        Timers {
            rng: Rng::fork(1, "timers"),
            now: 0,
            running: BTreeMap::new(),
            idle_leader: None,
            requests: 0,
        }
    }
}

impl Timers {
    /// Follows a move. `contacts` have heard from their leader, or have granted a vote.
    pub fn follow(&mut self, group: &Group<'_>, next: &Move, contacts: &BTreeSet<u64>) {
        match *next {
            Move::At(id, action @ (Action::Timeout | Action::Heartbeat)) => {
                // If a person lets a timer run out early, no other one runs out with it.
                let first = self.running.values().map(|timer| timer.due).min().unwrap_or(self.now);
                let is_due = self.running.remove(&id).is_some_and(|timer| timer.due == first);
                self.now = if is_due { first } else { self.now.midpoint(first) };
                self.idle_leader = (action == Action::Heartbeat).then_some(id);
            }
            Move::At(id, Action::Restart) => drop(self.running.remove(&id)),
            Move::Propose(..) | Move::At(_, Action::Read) => {
                (self.idle_leader, self.requests) = (None, self.requests + 1);
            }
            _ => {}
        }
        self.running.retain(|id, timer| {
            let leads = group.statuses.get(id).map(|status| status.role == Role::Leader);
            leads == Some(timer.is_for_heartbeat) && !contacts.contains(id)
        });
        for (id, status) in &group.statuses {
            let is_for_heartbeat = status.role == Role::Leader;
            if !is_for_heartbeat && !group.nodes[id].voters().contains(id) {
                self.running.remove(id);
                continue;
            }
            self.running.entry(*id).or_insert_with(|| {
                let length =
                    if is_for_heartbeat { HEARTBEAT } else { ELECTION + self.rng.below(ELECTION) };
                Timer { set: self.now, due: self.now + length, is_for_heartbeat }
            });
        }
    }

    /// Returns the part of a node's election timeout that is left, in percent.
    pub fn left(&self, id: u64) -> Option<usize> {
        let timer = self.running.get(&id).filter(|timer| !timer.is_for_heartbeat)?;
        Some(100 * timer.due.saturating_sub(self.now) / (timer.due - timer.set))
    }

    /// Returns the next move, unless all nodes are down. `waits` says if a client waits at a node.
    pub fn next(&self, group: &Group<'_>, waits: impl Fn(u64) -> bool) -> Option<Move> {
        if !group.flights.is_empty() {
            return Some(Move::Message(Fate::Deliver, group.pick(0)));
        }
        // Every third request is a read.
        let request = self.idle_leader.filter(|id| !waits(*id)).map(|id| match self.requests % 3 {
            2 => Move::At(id, Action::Read),
            _ => Move::Propose(id, None),
        });
        let (id, timer) = self.running.iter().min_by_key(|(_, timer)| timer.due)?;
        let action = if timer.is_for_heartbeat { Action::Heartbeat } else { Action::Timeout };
        request
            .into_iter()
            .chain([Move::At(*id, action)])
            .find(|next| group.obstacle(next).is_none())
    }
}
