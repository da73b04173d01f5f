//! No order takes a working majority from a region.
//!
//! A voter *works* unless it is down, pending or on a lost store. A region whose working voters are
//! no majority commits nothing, not even the change that would repair it. So **a change of the
//! voters is ordered only if the working ones are a majority after it**, whichever scheduler or
//! administrator wants it. Any other change meets one of two ends:
//!
//! - If it would take a majority that the region has, it is refused. A new plan is checked as a
//!   whole, and each step again before it is ordered, because a voter may fail meanwhile.
//! - If the report shows no majority, the change waits for a report that does. The report may be too
//!   gloomy: a new leader lists all its followers as pending, and a store that was down may be back.

use std::collections::BTreeMap;

use super::Cluster;
use crate::scheduler::Millis;
use crate::scheduler::region::{RegionInfo, is_voter};
use crate::scheduler::step::Step;

/// The reason for refusing a step that would stop its region.
pub(super) const NO_MAJORITY: &str = "the region would have no working majority, because too many of \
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

impl Cluster {
    /// Returns true if one of these steps takes a majority that the region has now, or will have
    /// when its pending voters have caught up.
    pub(super) fn takes_majority(&self, region: &RegionInfo, steps: &[Step], now: Millis) -> bool {
        let before = self.voters(region, &[], now);
        (1..=steps.len()).any(|done| {
            let after = self.voters(region, &steps[..done], now);
            let is_lost = |worst| has_majority(&before, worst) && !has_majority(&after, worst);
            is_lost(Condition::Working) || is_lost(Condition::Pending)
        })
    }

    /// Returns true if the step changes the voters, and the working ones are no majority after it.
    pub(super) fn must_wait(&self, region: &RegionInfo, step: Step, now: Millis) -> bool {
        let after = self.voters(region, &[step], now);
        after != self.voters(region, &[], now) && !has_majority(&after, Condition::Working)
    }

    /// Returns the region's voters after these steps.
    fn voters(&self, region: &RegionInfo, steps: &[Step], now: Millis) -> Voters {
        let condition = |store| match region.peer_on(store) {
            Some(peer) if region.is_down(peer.id) || self.is_lost(store, now) => Condition::Down,
            Some(peer) if region.is_pending(peer.id) => Condition::Pending,
            // A peer that does not exist yet has caught up before the plan goes on.
            Some(_) | None => Condition::Working,
        };
        let peers = region.region.peers.iter().filter(|peer| is_voter(peer));
        let mut voters: Voters =
            peers.map(|peer| (peer.store_id, condition(peer.store_id))).collect();
        for &step in steps {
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
        }
        voters
    }
}
