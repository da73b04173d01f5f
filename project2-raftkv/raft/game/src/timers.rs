//! The timers of a group that plays by itself.
//!
//! They are outside the nodes, and only *suggest* the next move. So a game that has played by
//! itself is an ordinary script. Messages take no time. When none is in flight, the earliest timer
//! runs out.
//!
//! A leader has a timer for its next heartbeat, and each other voter has a random election timeout.
//! For example, n2's is due at 170 and n1's at 260. So the next move is `timeout n2`, after which
//! the time is 170. When n1 grants its vote, it gets a new timeout, as it would in real Raft.

use std::collections::{BTreeMap, BTreeSet};

use raft_harness::play::group::Group;
use raft_harness::play::moves::{Action, Fate, Move};
use raft_harness::protocol::Role;
use sim::rng::Rng;

/// The time between heartbeats.
const HEARTBEAT: usize = 100;

/// The shortest election timeout. The longest is twice as long.
const ELECTION: usize = 150;

/// The timer of one node. Its times are values of [`Timers::now`].
struct Timer {
    set: usize,
    due: usize,
    is_for_heartbeat: bool,
}

/// The timers of all nodes, and their clock.
pub(crate) struct Timers {
    /// Its seed is fixed, so the same script always suggests the same move.
    rng: Rng,
    now: usize,
    /// The timer of each running node that leads or may campaign.
    running: BTreeMap<u64, Timer>,
    /// A leader that has sent a heartbeat since the last request of a client.
    idle_leader: Option<u64>,
    /// The number of writes and reads so far.
    requests: usize,
}

impl Timers {
    /// Starts the timers of a new group.
    pub fn new(group: &Group<'_>) -> Self {
        let mut timers = Timers {
            rng: Rng::fork(1, "timers"),
            now: 0,
            running: BTreeMap::new(),
            idle_leader: None,
            requests: 0,
        };
        timers.start_missing(group);
        timers
    }

    /// Follows a change of the group. `made` is the engine's move, if one has caused the change.
    /// `contacts` have heard from their leader, or have granted a vote.
    pub fn follow(&mut self, group: &Group<'_>, made: Option<&Move>, contacts: &BTreeSet<u64>) {
        match made {
            Some(&Move::At(id, Action::Timeout)) => {
                self.run_out(id);
                self.idle_leader = None;
            }
            Some(&Move::At(id, Action::Heartbeat)) => {
                self.run_out(id);
                self.idle_leader = Some(id);
            }
            Some(Move::At(id, Action::Restart)) => {
                self.running.remove(id);
            }
            Some(Move::Propose(..) | Move::At(_, Action::Read)) => {
                self.idle_leader = None;
                self.requests += 1;
            }
            _ => {}
        }
        self.stop_outdated(group, contacts);
        self.start_missing(group);
    }

    /// Ends a node's timer, and advances the clock.
    fn run_out(&mut self, id: u64) {
        let earliest = self.running.values().map(|timer| timer.due).min().unwrap_or(self.now);
        let is_earliest = self.running.remove(&id).is_some_and(|timer| timer.due == earliest);
        // If a person lets a timer run out early, no other one may run out with it.
        self.now = if is_earliest { earliest } else { self.now.midpoint(earliest) };
    }

    /// Stops the timer of each node that is down, has begun or ceased to lead, or has had contact.
    fn stop_outdated(&mut self, group: &Group<'_>, contacts: &BTreeSet<u64>) {
        self.running.retain(|id, timer| {
            let Some(status) = group.statuses.get(id) else { return false };
            let leads = status.role == Role::Leader;
            leads == timer.is_for_heartbeat && !contacts.contains(id)
        });
    }

    /// Gives each running node the timer of its role. A node that cannot campaign has none.
    fn start_missing(&mut self, group: &Group<'_>) {
        for (id, status) in &group.statuses {
            let leads = status.role == Role::Leader;
            let is_voter = group.nodes[id].voters().contains(id);
            if !leads && !is_voter {
                self.running.remove(id);
            } else if !self.running.contains_key(id) {
                let length = if leads { HEARTBEAT } else { ELECTION + self.rng.below(ELECTION) };
                let timer =
                    Timer { set: self.now, due: self.now + length, is_for_heartbeat: leads };
                self.running.insert(*id, timer);
            }
        }
    }

    /// Returns the part of a node's election timeout that is left, in percent.
    pub fn left(&self, id: u64) -> Option<usize> {
        let timer = self.running.get(&id).filter(|timer| !timer.is_for_heartbeat)?;
        let left = timer.due.saturating_sub(self.now);
        let length = timer.due - timer.set;
        Some(100 * left / length)
    }

    /// Returns the next move, unless all nodes are down. `waits` says if a client waits at a node.
    pub fn next(&self, group: &Group<'_>, waits: impl Fn(u64) -> bool) -> Option<Move> {
        if !group.flights.is_empty() {
            return Some(Move::Message(Fate::Deliver, group.pick(0)));
        }
        let timer = self.earliest()?;
        let request = self.idle_leader.filter(|id| !waits(*id)).map(|id| self.request(id));
        let is_possible = |next: &Move| group.obstacle(next).is_none();
        request.filter(is_possible).or(Some(timer).filter(is_possible))
    }

    /// Returns the move in which the earliest timer runs out.
    fn earliest(&self) -> Option<Move> {
        let (id, timer) = self.running.iter().min_by_key(|(_, timer)| timer.due)?;
        let action = if timer.is_for_heartbeat { Action::Heartbeat } else { Action::Timeout };
        Some(Move::At(*id, action))
    }

    /// Returns a client's next request to a leader. Every third one is a read.
    fn request(&self, leader: u64) -> Move {
        match self.requests % 3 {
            2 => Move::At(leader, Action::Read),
            _ => Move::Propose(leader, None),
        }
    }
}
