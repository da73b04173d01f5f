//! The ids that are in use on this store.
//!
//! The scheduler assigns each id only once. But a scheduler that was restored from an older copy
//! may not know all ids that are in use. So the store does three things:
//!
//! - It reports all its peers when the scheduler asks ([`MultiStore::store_report`]).
//! - A leader refuses to propose a split whose ids are in use here. A refused split leaves no entry
//!   in the log.
//! - The leader does not know the regions of other stores. So a committed split may give its new
//!   region an id that is in use on a follower. All replicas execute it in the same way: the old
//!   region shrinks. On the store where the id is taken, the new region gets no peer, and the
//!   region with that id keeps its state, its data and its log. The new region works with its other
//!   peers, and their messages are dropped here.

use std::collections::BTreeSet;

use proto::metapb::Region;
use proto::pdpb::{PeerReport, StoreReport};
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::{PeerState, RaftMessage, RegionLocalState};
use raftkv::Refusal;
use raftkv::peer_storage::put_region;

use super::admin::{self, Changed};
use super::birth::is_first_word;
use super::death::remembered;
use super::map::overlaps;
use super::replica::Replica;
use super::{Job, MultiStore};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Returns all peers of this store and its tombstones. The scheduler learns from this report
    /// which ids are in use.
    pub fn store_report(&self) -> StoreReport {
        let peer = |region: Region, state: PeerState| PeerReport {
            region_state: Some(RegionLocalState { state: state.into(), region: Some(region) }),
        };
        let living = self.replicas.values().map(|replica| {
            let mut region = replica.region().clone();
            if !replica.is_initialised() {
                // An uninitialized peer knows only itself.
                region.peers.push(replica.me);
            }
            peer(region, PeerState::Normal)
        });
        let dead = self.tombstones.values().map(|dead| peer(dead.clone(), PeerState::Tombstone));
        StoreReport { peer_reports: living.chain(dead).collect(), step: 0 }
    }

    /// Refuses a split whose new regions or peers have ids that are in use on this store, or that
    /// occur twice. Other mistakes get a better error elsewhere, so they pass here.
    ///
    /// # Errors
    /// [`Refusal::Invalid`], with the id.
    pub(super) fn check_new_ids(&self, request: &RaftCmdRequest) -> Result<(), Refusal> {
        let Some(splits) = request.admin_request.as_ref().and_then(admin::splits) else {
            return Ok(());
        };
        let header = request.header.unwrap_or_default();
        let Some(replica) = self.replicas.get(&header.region_id) else { return Ok(()) };
        let named = header.region_epoch.or(replica.region().region_epoch);
        if !replica.leads() || named != replica.region().region_epoch {
            return Ok(());
        }
        let taken = |what: &str, id: u64| {
            tracing::warn!(
                region = header.region_id,
                id,
                "refused a split that names a {what} id in use"
            );
            Err(Refusal::Invalid(format!(
                "the split names {what} {id}, which exists already: ask the scheduler for other ids"
            )))
        };
        let mut regions: BTreeSet<u64> =
            self.replicas.keys().chain(self.tombstones.keys()).copied().collect();
        let living = self.replicas.values().flat_map(|r| r.region().peers.iter().chain([&r.me]));
        let dead = self.tombstones.values().flat_map(|dead| &dead.peers);
        let mut peers: BTreeSet<u64> = living.chain(dead).map(|peer| peer.id).collect();
        for split in &splits.requests {
            if split.new_region_id != 0 && !regions.insert(split.new_region_id) {
                return taken("region", split.new_region_id);
            }
            for id in &split.new_peer_ids {
                if !peers.insert(*id) {
                    return taken("peer", *id);
                }
            }
        }
        Ok(())
    }

    /// Returns true if a message is for another region that has the same id as a region here.
    /// `admit` would conclude that a newer peer has replaced ours, and destroy ours.
    ///
    /// A region never grows, so a newer peer of the same region has a range inside ours. Only the
    /// first message to a new peer names that range. Any other message to the new peer is dropped
    /// here; its sender repeats it.
    pub(super) fn is_for_another_region(&self, message: &RaftMessage) -> bool {
        let here = self.replicas.get(&message.region_id).filter(|here| here.is_initialised());
        let Some(here) = here else { return false };
        let younger = message.to_peer.is_some_and(|to| to.id > here.me.id);
        if !younger || message.message.is_none() {
            return false;
        }
        !is_first_word(message) || !overlaps(here.region(), &message.start_key, &message.end_key)
    }

    /// Removes the parts of executed splits whose id belongs to another region of this store. The
    /// split has overwritten that region's state in the batch, so the state is written again.
    pub(super) fn drop_splits_with_used_ids(&mut self, split: u64, outcomes: &mut [Changed]) {
        let replicas = &self.replicas;
        let is_taken = |part: &mut Region| {
            part.id != split && replicas.get(&part.id).is_some_and(Replica::is_initialised)
        };
        let mut taken = Vec::new();
        for outcome in outcomes {
            if let Changed::Split { regions } = outcome {
                taken.extend(regions.extract_if(.., is_taken));
            }
        }
        for part in taken {
            let Some(other) = self.replicas.get(&part.id) else { continue };
            other.apply.save(&mut self.data);
            if other.removed {
                let dead = remembered(other.apply.region(), other.me, None);
                put_region(&mut self.data, &dead, PeerState::Tombstone);
            } else {
                put_region(&mut self.data, other.apply.region(), PeerState::Normal);
            }
            tracing::error!(
                from = split,
                region = part.id,
                "a split reused the id of a region here: the new region gets no peer on this store"
            );
            // The part's data has no owner on this store.
            self.resting.jobs.push(Job::Sweep(part));
        }
    }
}
