//! No repair waits for a silent store that an administrator has removed.
//!
//! A silent store may only be restarting, so it counts as lost only after half an hour. A leaving
//! store may still work, so the replica checker waits for its learners. But if a store is both, its
//! peers are *abandoned*: they will not catch up, and are no longer needed.
//!
//! | what would wait for an abandoned peer | what the next tick does |
//! |---|---|
//! | an operator that adds it, promotes it or makes it the leader | cancels the operator |
//! | the checker, if the peer is a learner | removes the learner |
//!
//! A removal needs no answer from its peer, so it never waits. An abandoned voter stays until the
//! checker has replaced it, because the store may return, and the administrator may keep it after all.

use proto::metapb::StoreState;

use super::Cluster;
use crate::scheduler::Millis;
use crate::scheduler::operator::{Operator, Status};
use crate::scheduler::proposal::{Change, Kind, Proposal};
use crate::scheduler::region::{RegionInfo, is_voter};
use crate::scheduler::step::Step;
use crate::scheduler::store::{Health, StoreInfo};

/// A store that reports to the scheduler counts as silent for a region whose leader has not heard
/// from it for longer than this. Such a store has probably advertised a wrong address.
const MAX_UNREACHABLE_SECONDS: u64 = 60;

impl Cluster {
    /// Cancels each operator that would wait for an abandoned peer.
    pub(super) fn cancel_abandoned_operators(&mut self, now: Millis) {
        let waits = |operator: &&Operator| self.awaits_abandoned_peer(operator, now);
        let regions: Vec<u64> =
            self.operators.running().filter(waits).map(|operator| operator.region).collect();
        for region in regions {
            let reason = "the new store is silent, and is being removed";
            self.operators.end(region, Status::Cancel, reason, now);
        }
    }

    /// Returns true if a remaining step of the operator needs an abandoned peer.
    fn awaits_abandoned_peer(&self, operator: &Operator, now: Millis) -> bool {
        let Some(region) = self.regions.get(operator.region) else { return false };
        operator.steps.iter().skip(operator.at).any(|step| match step {
            Step::AddLearner { store, .. }
            | Step::AddPeer { store, .. }
            | Step::PromoteLearner { store, .. }
            | Step::TransferLeader { to: store } => {
                self.stores.get(store).is_some_and(|store| self.is_abandoned(region, store, now))
            }
            Step::RemovePeer { .. } => false,
        })
    }

    /// Proposes the removal of each abandoned learner.
    pub(super) fn remove_abandoned_learners(&mut self, now: Millis) {
        let mut learners = Vec::new();
        for store in self.stores.values().filter(|store| is_leaving(store)) {
            for region in self.regions.iter() {
                let is_learner = region.peer_on(store.id()).is_some_and(|peer| !is_voter(peer));
                if is_learner && self.is_abandoned(region, store, now) {
                    learners.push((region.id(), store.id()));
                }
            }
        }
        for (region, from) in learners {
            let why = "remove-abandoned-learner";
            let changes = vec![Change::Remove { from }];
            // After a refusal, the next tick tries again.
            let _ = self.propose(Proposal { region, kind: Kind::Replica, why, changes }, now);
        }
    }

    fn is_abandoned(&self, region: &RegionInfo, store: &StoreInfo, now: Millis) -> bool {
        let is_silent = match store.health(now, &self.config) {
            Health::Alive => region.down.iter().any(|down| {
                let is_here = down.peer.is_some_and(|peer| peer.store_id == store.id());
                is_here && down.down_seconds > MAX_UNREACHABLE_SECONDS
            }),
            Health::Disconnected => true,
            // The checker has its own rules for a lost store.
            Health::Down => false,
        };
        is_silent && is_leaving(store)
    }
}

pub(super) fn is_leaving(store: &StoreInfo) -> bool {
    store.store.state() == StoreState::Offline
}

#[cfg(all(test, feature = "server"))]
mod tests;
