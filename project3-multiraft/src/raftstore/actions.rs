//! The actions from which the holes of 3B build a peer's life. The store's module has their table.
//!
//! An action does one thing, and decides nothing. The caller chooses which actions it needs, and
//! what is synced. Most actions only queue their work, and the round does it in a safe order.

#![allow(dead_code, reason = "a solution may use the store's fields instead")]

use proto::metapb::{Peer as Member, Region};
use proto::pdpb::ReportBatchSplitRequest;
use proto::raft_serverpb::{PeerState, RaftLocalState};
use raftkv::apply::Apply;
use raftkv::log_store::LogOp;
use raftkv::peer::Peer;
use raftkv::peer_storage::{INIT_INDEX, first_apply_state, put_region};

use super::map::overlaps;
use super::replica::Replica;
use super::{Job, MultiStore, ToScheduler};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Adds a tombstone to the next commit of the data. The store refuses that peer from now on,
    /// but a crash can undo an unsynced commit.
    pub(super) fn stage_tombstone(&mut self, tombstone: Region) {
        put_region(&mut self.data, &tombstone, PeerState::Tombstone);
        self.tombstones.insert(tombstone.id, tombstone);
    }

    /// Forgets the tombstone of an earlier peer, because the region has data on this store again.
    pub(super) fn forget_tombstone(&mut self, region: u64) {
        self.tombstones.remove(&region);
    }

    /// Makes the next commit of the data durable before any work that waits for it begins.
    pub(super) fn sync_next_commit(&mut self) {
        self.resting.synced = true;
    }

    /// Changes the log when the next commit of the data is done.
    pub(super) fn log_after_commit(&mut self, change: LogOp) {
        self.resting.log.ops.push(change);
    }

    /// Writes the first raft state of a region, whose split the last commit has made durable.
    pub(super) fn log_first_state(&mut self, region: u64, state: RaftLocalState) {
        self.after_data.ops.push(LogOp::State { region, state });
    }

    /// Makes the changes of the log that were requested so far durable when they are written.
    pub(super) fn sync_requested_log(&mut self) {
        for batch in [&mut self.resting.log, &mut self.after_data] {
            batch.sync |= !batch.ops.is_empty();
        }
    }

    /// Removes a region's data in the background. That begins after the next commit of the data,
    /// and after the changes of the log that follow it.
    pub(super) fn remove_data_after_log(&mut self, region: Region) {
        self.burying.insert(region.id);
        self.resting.jobs.push(Job::Destroy(region));
    }

    /// Returns true from `remove_data_after_log` until the region's data is gone.
    pub(super) fn is_removing_data(&self, region: u64) -> bool {
        self.burying.contains(&region)
    }

    /// Returns true if a part of this range is reserved for another region's snapshot. Such a
    /// *claim* begins when a snapshot has arrived, and the range is not in the map yet.
    pub(super) fn is_claimed_by_another(&self, region: &Region) -> bool {
        let mut others = self.claims.iter().filter(|(other, _)| **other != region.id);
        others.any(|(_, (start, end))| overlaps(region, start, end))
    }

    /// Ends the claim of this region's snapshot.
    pub(super) fn end_claim(&mut self, region: u64) {
        self.claims.remove(&region);
    }

    /// Makes a node from a split this store's peer of its region, and returns it. An earlier peer
    /// must be closed already. The map does not change.
    pub(super) fn start_split_peer(
        &mut self,
        node: N,
        me: Member,
        region: &Region,
    ) -> &mut Replica<N> {
        let peer = Peer::new(node, me, INIT_INDEX, self.hint_ticks());
        let apply = Apply::new(region.clone(), first_apply_state(), self.admin());
        let life = self.new_life();
        self.forget_tombstone(region.id);
        self.born.push((region.id, life, 0));
        self.busy.insert(region.id);
        self.replicas.insert(region.id, Replica::new(peer, apply, life, self.now));
        self.replicas.get_mut(&region.id).expect("it was just inserted")
    }

    /// Tells the scheduler which regions a split has made.
    pub(super) fn send_split_report(&mut self, regions: Vec<Region>) {
        let report = ReportBatchSplitRequest { regions, ..Default::default() };
        self.to_scheduler.push(ToScheduler::ReportSplit(report));
    }
}
