//! Destroying peers. A peer is destroyed when its own removal is applied, when a newer
//! configuration says that it was removed, or when another peer has replaced it.
//!
//! ```text
//!   1. kv    tombstone, durably          from now on, this peer id is never used again
//!   2. log   cleared                     never before 1: the log holds the vote
//!   3. kv    the data, in pieces; the apply state goes with the last piece, durably
//! ```
//!
//! Each step begins when the one before it is durable. After a crash between 1 and 3, the disk has
//! a tombstone and an apply state: the next start finishes the rest. Until 3 is done, no peer is
//! created in the region. Otherwise steps 2 and 3 would remove the log and data of a new peer.
#![allow(unused_imports, reason = "for solutions that set the store's fields themselves")]

use proto::metapb::{Region, RegionEpoch};
use proto::raft_serverpb::PeerState;
use raftkv::log_store::LogOp;
use raftkv::observer::PeerView;
use raftkv::peer_storage::put_region;

use super::{Job, MultiStore};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Destroys the region's peer, if there is one. `told` is the epoch of the message that caused
    /// the removal, or `None` if a log entry caused it.
    ///
    /// - Each request that waits for the peer gets an answer, and no later one reaches it.
    /// - After a crash at any point, this peer id never votes again. Its tombstone is the region
    ///   that [`remembered`] returns.
    /// - Its log and its data are removed durably. A crash in between leaves a state that the next
    ///   start completes; see the top of this module. No new peer loses anything to the removal.
    ///
    /// Two kinds of peer must live a little longer, and are destroyed afterwards. An installation of
    /// a snapshot would overwrite the tombstone. And until an applied change of the region is
    /// durable, the range to remove is not known.
    ///
    /// The store's module lists [the actions](super#actions).
    pub(super) fn destroy(&mut self, region: u64, told: Option<RegionEpoch>) {
        // BEGIN SOLUTION 3B.destroy
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        // An installation ends by writing the region as normal, so a restart would bring the peer
        // back. And until a split is durable, the peer's range includes the new regions, whose data
        // would be deleted with it.
        if replica.peer.is_installing() || replica.has_pending_change() {
            return replica.postpone_destroy();
        }
        let dead = replica.region().clone();
        let tombstone = remembered(&dead, replica.me, told);
        tracing::info!(region, peer = replica.me.id, epoch = ?tombstone.region_epoch, "destroyed");
        // This also answers the waiting requests, and frees the range for other regions.
        self.close_peer(region);
        self.stage_tombstone(tombstone);
        // R3: the tombstone is durable before the log goes. Otherwise a crash could leave a living
        // peer without a log. The store would refuse to start, or, if the peer has applied nothing
        // yet, start it without its vote.
        self.sync_next_commit();
        self.log_after_commit(LogOp::Clear { region });
        // The apply state, which marks an unfinished removal, goes with the data. If a crash then
        // brought the log back, nothing would clear it, and the next peer would inherit its term
        // and vote.
        self.sync_requested_log();
        self.remove_data_after_log(dead);
        // END SOLUTION
    }

    /// Removes a peer from the store's memory, and answers all requests that wait for it. The
    /// observers learn that it does not lead.
    pub(super) fn close_peer(&mut self, region: u64) {
        let Some(mut replica) = self.replicas.remove(&region) else { return };
        if replica.peer.status().leader_id != raftcore::NOBODY {
            self.upkeep.closed_follower = Some((region, self.ticks));
        }
        // The job that removes a peer's data cannot do this: a newer peer may stage parts before it
        // runs.
        if replica.transfers.receiver.is_collecting() || replica.transfers.offered {
            self.forget_parts(region);
        }
        // A leader may be destroyed before it has stepped down.
        if let Some(told) = replica.told.take() {
            let view = PeerView { is_leader: false, leader: None, ..told };
            self.observers.iter_mut().for_each(|observer| observer.changed(&view));
        }
        replica.peer.close(&mut self.round);
        while let Some((_, request)) = replica.retries.pop() {
            self.refuse(raftkv::region::region_not_found(region), request);
        }
        self.map.remove(region);
        self.claims.remove(&region);
        self.unsynced_regions.remove(&region);
        self.busy.remove(&region);
    }

    /// Reports that a destroyed peer's data is removed.
    pub(super) fn destroyed(&mut self, region: u64) {
        self.burying.remove(&region);
    }
}

/// Returns true if a tombstone knows the members at its epoch, and so can tell other peers that
/// they were removed.
///
/// A peer that was destroyed because of a message has never seen the message's configuration. The
/// peer's tombstone does not know the members: an unlisted peer may have been added later.
pub(super) fn knows_members(tombstone: &Region) -> bool {
    tombstone.peers.len() > 1
}

/// Returns the region for a tombstone: the last known region, with the destroyed peer among its
/// members. It has the newest `conf_ver` that is known, from the region or from a message (`told`).
/// If the `conf_ver` comes from the message, the destroyed peer is the only member.
pub(super) fn remembered(
    region: &Region,
    me: proto::metapb::Peer,
    told: Option<RegionEpoch>,
) -> Region {
    let mut tombstone = region.clone();
    if let Some(told) = told {
        // Do not take the version: an uninitialized peer has no range, and must not seem to have
        // one.
        let epoch = tombstone.region_epoch.get_or_insert_default();
        if told.conf_ver > epoch.conf_ver {
            epoch.conf_ver = told.conf_ver;
            tombstone.peers.clear();
        }
    }
    tombstone.peers.retain(|peer| peer.store_id != me.store_id);
    tombstone.peers.push(me);
    tombstone
}
