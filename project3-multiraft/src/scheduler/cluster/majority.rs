//! No order takes a working majority from a region.
//!
//! A voter *works* unless it is down, pending or on a lost store. A region whose working voters are
//! no majority commits nothing, not even the change that would repair it. So a step that leads from
//! a working majority to none is refused, whichever scheduler or administrator wants it. A new plan
//! is checked as a whole, and each step again before it is ordered, because a voter may fail
//! meanwhile.
//!
//! A report can show no majority although the region has one, and can carry out an order. A new
//! leader lists all its followers as pending, and a store that was down may be back. So a step must
//! also keep the majority that the region has if its pending voters work, and as many of those that
//! are down as it needs.

use std::collections::BTreeMap;

use super::Cluster;
use crate::scheduler::Millis;
use crate::scheduler::region::{RegionInfo, is_voter};
use crate::scheduler::step::Step;

/// The reason for refusing a step that would stop its region.
pub(crate) const NO_MAJORITY: &str = "the region would have no working majority, because too many of \
     its voters are down, pending or on a lost store: wait until they are back, or remove one of \
     those first";

/// The condition of a peer, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Condition {
    Down,
    Pending,
    Working,
}

/// The conditions of a region's voters, by store.
type Voters = BTreeMap<u64, Condition>;

/// Returns true if most voters are in at least this condition.
fn has_majority(voters: &Voters, worst: Condition) -> bool {
    2 * voters.values().filter(|&&condition| condition >= worst).count() > voters.len()
}

/// Counts voters that are down as pending, until the region has a majority. Begins with those that
/// the steps remove, because that is the worst case.
fn assume_returns(voters: &mut Voters, steps: &[Step]) {
    let mut stores: Vec<u64> = voters.keys().copied().collect();
    stores.sort_by_key(|&store| !steps.contains(&Step::RemovePeer { store }));
    for store in stores {
        if has_majority(voters, Condition::Pending) {
            return;
        }
        voters.entry(store).and_modify(|condition| *condition = Condition::Pending.max(*condition));
    }
}

impl Cluster {
    /// Returns true if one of these steps takes a majority that the region has, or may have.
    pub(super) fn takes_majority(&self, region: &RegionInfo, steps: &[Step], now: Millis) -> bool {
        let condition = |store| match region.peer_on(store) {
            Some(peer) if region.is_down(peer.id) || self.is_lost(store, now) => Condition::Down,
            Some(peer) if region.is_pending(peer.id) => Condition::Pending,
            // A peer that does not exist yet has caught up before the plan goes on.
            Some(_) | None => Condition::Working,
        };
        let peers = region.region.peers.iter().filter(|peer| is_voter(peer));
        let mut voters: Voters =
            peers.map(|peer| (peer.store_id, condition(peer.store_id))).collect();
        assume_returns(&mut voters, steps);
        let needed = if has_majority(&voters, Condition::Working) {
            Condition::Working
        } else {
            Condition::Pending
        };
        steps.iter().any(|&step| {
            match step {
                Step::RemovePeer { store } => {
                    voters.remove(&store);
                }
                Step::PromoteLearner { store, .. } => {
                    voters.insert(store, condition(store));
                }
                // This peer votes before it has the data.
                Step::AddPeer { store, .. } => {
                    voters.entry(store).or_insert(Condition::Pending);
                }
                Step::AddLearner { .. } | Step::TransferLeader { .. } => {}
            }
            !has_majority(&voters, needed)
        })
    }
}
