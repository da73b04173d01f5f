//! Asserts the invariants of a peer, its storage and its state machine.
//!
//! The simulator's monitors do not run in a server, so a server calls this with its ticks. Stopping
//! one store is better than serving from a state that should not exist. Graded tests do not call it,
//! because their own failures explain more.

use super::Peer;
use crate::apply::{AdminExec, Apply};
use crate::node::RaftNode;

impl<N: RaftNode> Peer<N> {
    /// Checks the peer against its state machine, and the last entry whose effect is durable.
    ///
    /// # Panics
    /// An invariant is broken. No request can cause that.
    pub fn check_invariants(&self, apply: &Apply<impl AdminExec>, durable_applied: u64) {
        let (storage, state, id) = (self.node.storage(), apply.state(), self.region_id);
        let (first, last) = (storage.truncated().index + 1, storage.raft_state().last_index);
        let (applied, executed) = (self.applied, state.applied_index);
        let holds = |holds: bool, rule: &str| {
            assert!(
                holds,
                "region {id}: {rule}; the log is {first}..={last}, {applied} is applied"
            );
        };
        holds(storage.region().id == id, "a peer must keep its region's id");
        holds(first <= last + 1, "the log must not be truncated beyond its end");
        holds(applied <= last, "an applied entry must be in the log (R1)");
        let truncated = state.truncated_state.unwrap_or_default().index;
        holds(truncated <= executed, "only applied entries may be truncated (R4)");
        holds(state.commit_index >= executed, "an applied entry must count as committed (R2)");
        let numbers = self.unpersisted.iter().map(|ready| ready.number);
        holds(numbers.clone().is_sorted_by(|a, b| a < b), "Readys must wait in their order");
        let term = self.status().term;
        holds(self.proposals.keys().all(|(_, at)| *at <= term), "no proposal has a future term");
        if let Some(installing) = self.installing {
            holds(numbers.max() <= Some(installing), "no Ready is taken during an installation");
        } else {
            holds(applied <= self.persisted, "an applied entry must be durable in the log (R1)");
            holds(applied <= executed, "readers must not be ahead of the state machine");
            holds(durable_applied <= applied, "only applied data can be durable");
        }
    }
}
