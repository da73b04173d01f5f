//! Proposing changes of members, and the effects of an applied change on its peer.
//!
//! `apply.rs` calls this file when an entry has changed a region.
#![allow(unused_imports, reason = "for solutions that set the store's fields themselves")]

use bytes::Bytes;
use proto::eraftpb::{ConfChange, HardState};
use proto::metapb::{Peer as Member, Region};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::PeerState;
use raftkv::apply::{Apply, Compacted};
use raftkv::log_store::LogOp;
use raftkv::peer::{Peer, Write};
use raftkv::peer_storage::{self, INIT_INDEX, first_apply_state, put_region};
use raftkv::{Refusal, Result};

use super::admin::{self, Changed};
use super::replica::Replica;
use super::route::refusal_of;
use super::{Job, MultiStore, ToScheduler};
use crate::failpoints;
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Records the removal of peers before the change is committed: in `removed`, or as a tombstone
    /// in the batch.
    pub(super) fn foresee(&mut self, region: u64, outcome: &Changed) {
        let own = |peer: &&Member| peer.store_id == self.config.store_id;
        match outcome {
            Changed::Compacted(_) => {}
            Changed::Members { region: after, .. } => {
                let removed = !after.peers.iter().any(|peer| own(&peer));
                if let Some(replica) = self.replicas.get_mut(&region) {
                    replica.removed |= removed;
                }
            }
            Changed::Split { regions } => {
                failpoints::reached("apply_before_split");
                for part in regions.iter().filter(|part| part.id != region) {
                    let Some(me) = part.peers.iter().find(own) else { continue };
                    if self.was_removed_before_split(part.id, me.id) {
                        // The peer stays destroyed, even though the split has written its first
                        // state, and even if the power fails now.
                        let dead = self.remembers(part);
                        put_region(&mut self.data, &dead, PeerState::Tombstone);
                    }
                }
            }
        }
    }

    pub(super) fn tell_node(replica: &mut Replica<N>, change: &ConfChange) -> Result<()> {
        let plain = ConfChange { context: Bytes::new(), ..change.clone() };
        match replica.peer.node_mut().apply_conf_change(&plain) {
            Ok(_) => Ok(()),
            Err(crate::membership::Error::Raft(error)) => Err(error.into()),
            Err(error) => Err(raftkv::Error::Corrupt(format!(
                "region {}: the consensus node refuses an applied change of members: {error}",
                replica.region().id
            ))),
        }
    }

    pub(super) fn on_changed(&mut self, region: u64, outcome: Changed) -> Result<()> {
        match outcome {
            Changed::Compacted(Compacted(truncated)) => {
                if let Some(replica) = self.replicas.get_mut(&region) {
                    replica.peer.on_compacted(truncated);
                    replica.gc_waits = Some(truncated.index);
                    // R4: the entries are removed after the next sync, unless this commit was synced.
                    self.resting.synced |= self.writes.syncing.is_empty();
                }
                Ok(())
            }
            Changed::Members { region: after, .. } => {
                self.on_members(after);
                Ok(())
            }
            Changed::Split { regions } => {
                self.on_split(region, regions)?;
                failpoints::reached("apply_after_split");
                Ok(())
            }
        }
    }

    /// Proposes a change of members to the region's consensus node. The command is valid, and
    /// [`admin::conf_change`] converts it to the form that a log entry stores.
    ///
    /// The client gets exactly one answer. If the node refuses the change, this function returns
    /// the write with the reason (`refusal_of`). Otherwise it returns `None`, and the answer is the
    /// result of the change's own entry ([`Peer::expect`]).
    pub(super) fn change_members(
        &mut self,
        header: RaftRequestHeader,
        write: Write,
    ) -> Option<(Refusal, Write)> {
        // BEGIN SOLUTION 3B.conf_change
        let replica = self.replicas.get_mut(&header.region_id)?;
        let admin = write.request.admin_request.as_ref();
        let request = admin.and_then(|admin| admin.change_peer).unwrap_or_default();
        let change = admin::conf_change(&write.request, &request);
        // A refused change has no entry. If its client waited for the last index, it would get the
        // result of another command.
        if let Err(error) = replica.peer.node_mut().propose_conf_change(&change) {
            return Some((refusal_of(error), write));
        }
        let status = replica.peer.status();
        // Earlier writes may be uncommitted, so only the last index is certain to be this entry.
        // The term tells it from an entry that another leader may put in its place.
        replica.peer.expect((status.last_index, status.term), write.callback, write.deadline);
        None
        // END SOLUTION
    }

    /// Reacts to a durable change of a region's members. The region's peer and consensus node know
    /// of it already.
    ///
    /// - The store's map has the region as it is now.
    /// - The scheduler hears of the change at once, because clients learn the members from it.
    /// - A peer that is no longer a member does not stay on this store.
    fn on_members(&mut self, region: Region) {
        // BEGIN SOLUTION 3B.conf_change
        let id = region.id;
        let own = region.peers.iter().any(|peer| peer.store_id == self.config.store_id);
        let Some(replica) = self.replicas.get_mut(&id) else { return };
        tracing::info!(region = id, epoch = ?region.region_epoch, "members changed");
        // The scheduler orders the next step of a plan only after a report. Otherwise each step
        // would wait for the regular one.
        replica.make_heartbeat_due();
        // `EpochNotMatch` takes regions from the map, and would send clients to removed peers. This
        // comes before `destroy`, or it would put back a range that no peer owns.
        self.map.enter(region);
        // The leader no longer sends to this peer, and `destroy_if_told` ignores a `conf_ver` that
        // the peer already has. So it would keep its data and block its range, at least until the
        // next change.
        if !own {
            self.destroy(id, None);
        }
        // END SOLUTION
    }

    /// Reacts to a durable split. The region with the old id is smaller now, and its peer knows
    /// that already. Each of the other regions gets a peer (`born`).
    ///
    /// - The store's map has the old region with its new range.
    /// - The scheduler balances by size, so all parts get an equal share of the old region's size.
    ///   The old region can be split again at once.
    /// - Clients of the old leader see no gap: its store's new peers do not wait for an election
    ///   timeout. The other stores leave the election to them.
    /// - The scheduler learns of the split at once, from the old region's heartbeat and from one
    ///   report of all parts. Only the leader's store sends that report.
    ///
    /// The store's module lists [the actions](super#actions).
    fn on_split(&mut self, old: u64, regions: Vec<Region>) -> Result<()> {
        // BEGIN SOLUTION 3B.split_ready
        let Some(replica) = self.replicas.get_mut(&old) else { return Ok(()) };
        let leads = replica.leads();
        let share = replica.size / regions.len().max(1) as u64;
        // If each part kept the whole size, the scheduler would count the data several times. This
        // also ends the prepared split, which would hold up the next one until its timeout.
        replica.restart_growth(share);
        replica.make_heartbeat_due();
        if let Some(kept) = regions.iter().find(|region| region.id == old) {
            // With its old range in the map, this region would keep out the snapshots of the new
            // ones.
            self.map.enter(kept.clone());
        }
        for region in regions.iter().filter(|region| region.id != old) {
            tracing::info!(from = old, region = region.id, "split");
            if !self.born(region, share)? {
                // Only this part has no peer here. The later parts still need theirs.
                continue;
            }
            // 5.2: if every store campaigned at once, each would vote for itself, and the region
            // would wait for an election timeout, just as if none did.
            if leads {
                self.campaign(region.id)?;
            }
        }
        // One report is enough. Those of the followers would say the same, only later.
        if leads {
            self.send_split_report(regions);
        }
        Ok(())
        // END SOLUTION
    }

    /// Creates the peer of a region that a split has made, with this size. Returns false if this
    /// store gets no peer, because that peer was removed before the split. Then none of the
    /// region's data stays (`discard_split_data`).
    ///
    /// The split is durable in the data, but the log does not know the region yet.
    ///
    /// - The peer has the region's data, applied up to [`INIT_INDEX`]
    ///   ([`peer_storage::create_from_split`]). The log gets its first raft state, and the store's
    ///   map gets its region.
    /// - The peer keeps the term and the vote of an uninitialized peer before it. That peer may
    ///   still run, with a vote that is not written yet, or it may have voted before a restart.
    /// - A candidate that has asked the uninitialized peer for its vote still gets an answer.
    ///
    /// The store's module lists [the actions](super#actions).
    fn born(&mut self, region: &Region, size: u64) -> Result<bool> {
        // BEGIN SOLUTION 3B.split_ready
        let own = |peer: &&proto::metapb::Peer| peer.store_id == self.config.store_id;
        let Some(me) = region.peers.iter().find(own).copied() else { return Ok(false) };
        // Messages can create and remove this peer before a slow store applies the split. If the
        // split brought it back without its vote, it could vote twice in one term.
        if self.was_removed_before_split(region.id, me.id) {
            return Ok(self.discard_split_data(region, me.id));
        }
        // 5.2: one vote per term. The uninitialized peer is the same member, so with a fresh state,
        // that member could vote again and give a term two leaders. After a restart, no such peer
        // runs, and only the log has its vote.
        let promised = match self.replicas.get(&region.id) {
            Some(old) => *old.peer.node().storage().raft_state(),
            None => self.log.state(region.id)?.unwrap_or_default(),
        };
        // The old peer's response may still wait for the disk, and is lost when that peer is
        // closed. A candidate that needs this vote would wait for an election timeout.
        let asked = self.replicas.get_mut(&region.id).and_then(Replica::take_vote_request);
        let promised: HardState = promised.hard_state.unwrap_or_default();
        let storage = peer_storage::create_from_split(self.log.clone(), region.clone(), promised);
        self.log_first_state(region.id, *storage.raft_state());
        // The store syncs a copied vote by itself. This sync only saves a restart the repair.
        self.sync_requested_log();
        // This removes whichever peer the region has, and its entry in the map. So it must come
        // before the new peer starts.
        self.close_peer(region.id);
        let node = self.node(me.id, INIT_INDEX, storage)?;
        let replica = self.start_split_peer(node, me, region);
        replica.restart_growth(size);
        replica.repeat_vote_request(asked);
        // `gate` looks at the map, and would otherwise let another region's snapshot overwrite
        // these keys.
        self.map.enter(region.clone());
        Ok(true)
        // END SOLUTION
    }

    /// Returns true if the peer that a split would create here was removed before this store
    /// applied the split. In that case, the peer has been destroyed or replaced by a newer one.
    pub(crate) fn was_removed_before_split(&self, region: u64, peer: u64) -> bool {
        match self.replicas.get(&region) {
            Some(present) => present.me.id > peer,
            None => self.died_here(region, peer),
        }
    }

    /// Returns the region for the tombstone of a peer that was destroyed before its region was
    /// split off here.
    fn remembers(&self, region: &Region) -> Region {
        let conf_ver = |region: &Region| region.region_epoch.map_or(0, |epoch| epoch.conf_ver);
        let before = self.tombstones.get(&region.id);
        before.filter(|dead| conf_ver(dead) > conf_ver(region)).unwrap_or(region).clone()
    }

    /// Removes the data that the split would have given to a destroyed peer.
    pub(crate) fn discard_split_data(&mut self, region: &Region, peer: u64) -> bool {
        let remembered = self.remembers(region);
        put_region(&mut self.data, &remembered, PeerState::Tombstone);
        self.resting.synced = true;
        self.tombstones.insert(region.id, remembered);
        self.burying.insert(region.id);
        self.resting.jobs.push(Job::Destroy(region.clone()));
        tracing::info!(region = region.id, peer, "the peer was removed before its split");
        false
    }
}
