//! Finds the copies that stay behind their leader, for the log and for `tinykv ctl health`.
//!
//! Under load, every copy is a few entries behind, so a distance says little. Instead, a copy that
//! is behind gets a *goal*: the end of the leader's log at that time. When it has reached the goal,
//! it gets the next one. It *lags* if one goal takes too long. No decision depends on that.

use std::collections::BTreeMap;

use proto::metapb::PeerRole;
use raftcore::Index;

use crate::membership::MembershipNode as _;
use crate::raftstore::Store;

/// The ticks of the clock that a copy has for a goal: 30 s. Unlike the time, they stand still while
/// this process is paused.
const MAX_GOAL_TICKS: u64 = 600;

/// The minimum number of ticks between two warnings: a minute.
const WARNING_INTERVAL_TICKS: u64 = 1_200;

/// A voter that lacks entries of its leader.
struct Behind {
    region_id: u64,
    peer_id: u64,
    store_id: u64,
    match_index: Index,
    leader_index: Index,
}

#[derive(Clone, Copy)]
struct Goal {
    index: Index,
    set_at_tick: u64,
}

/// The goals of the copies that are behind a leader of this store.
#[derive(Default)]
pub(super) struct Lags {
    goals_by_peer: BTreeMap<u64, Goal>,
    next_warning_tick: u64,
}

impl Lags {
    /// Returns the store of a copy that lags. The transport warns about the `unreached` store.
    pub(super) fn check(&mut self, store: &Store, unreached: Option<u64>) -> Option<u64> {
        let tick = store.upkeep.clock.ticks;
        let lagging = self.update(voters_behind(store), tick)?;
        if tick >= self.next_warning_tick && unreached != Some(lagging.store_id) {
            self.next_warning_tick = tick + WARNING_INTERVAL_TICKS;
            tracing::warn!(
                store = lagging.store_id,
                region = lagging.region_id,
                entries = lagging.leader_index - lagging.match_index,
                "a copy has lacked an entry for 30 s: check the network to its store, and its disk"
            );
        }
        Some(lagging.store_id)
    }

    /// Renews the goals, and returns a copy that is late for its goal.
    fn update(&mut self, all: Vec<Behind>, tick: u64) -> Option<Behind> {
        let earlier = std::mem::take(&mut self.goals_by_peer);
        let mut lagging = None;
        for copy in all {
            let open = earlier.get(&copy.peer_id).filter(|goal| copy.match_index < goal.index);
            let goal = *open.unwrap_or(&Goal { index: copy.leader_index, set_at_tick: tick });
            self.goals_by_peer.insert(copy.peer_id, goal);
            if tick - goal.set_at_tick >= MAX_GOAL_TICKS {
                lagging.get_or_insert(copy);
            }
        }
        lagging
    }
}

/// Returns the voters that are behind in the awake regions that the store leads. A learner may take
/// any time for its first snapshot.
fn voters_behind(store: &Store) -> Vec<Behind> {
    let mut all = Vec::new();
    for (region_id, leader) in store.peers().filter(|(region, _)| !store.sleeps(*region)) {
        let status = leader.status();
        if !status.is_leader() || status.slowest_match >= status.last_index {
            continue;
        }
        let members = leader.node().members();
        for peer in leader.region().peers.iter().filter(|peer| peer.role() != PeerRole::Learner) {
            let Some(member) = members.iter().find(|member| member.id == peer.id) else { continue };
            if peer.id != leader.me().id && member.match_index < status.last_index {
                all.push(Behind {
                    region_id,
                    peer_id: peer.id,
                    store_id: peer.store_id,
                    match_index: member.match_index,
                    leader_index: status.last_index,
                });
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first tick at which a copy lags, if its leader appends an entry at each tick.
    fn first_lag(match_index_at: impl Fn(u64) -> Index) -> Option<u64> {
        let mut lags = Lags::default();
        (1..10 * MAX_GOAL_TICKS).find(|&tick| {
            let match_index = match_index_at(tick);
            let copy =
                Behind { region_id: 1, peer_id: 2, store_id: 3, match_index, leader_index: tick };
            lags.update(vec![copy], tick).is_some()
        })
    }

    #[test]
    fn a_copy_lags_if_it_stands_still_or_falls_further_behind() {
        assert_eq!(first_lag(|_| 0), Some(1 + MAX_GOAL_TICKS));
        assert!(first_lag(|tick| tick / 2).is_some());
    }

    #[test]
    fn a_copy_that_keeps_its_distance_does_not_lag() {
        assert_eq!(first_lag(|tick| tick.saturating_sub(MAX_GOAL_TICKS / 2)), None);
    }

    #[test]
    fn a_copy_that_has_caught_up_begins_anew() {
        let mut lags = Lags::default();
        let copy =
            || Behind { region_id: 1, peer_id: 2, store_id: 3, match_index: 0, leader_index: 5 };
        lags.update(vec![copy()], 0);
        lags.update(Vec::new(), 1);
        assert!(lags.update(vec![copy()], MAX_GOAL_TICKS).is_none());
    }
}
