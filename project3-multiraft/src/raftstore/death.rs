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

use proto::metapb::{Region, RegionEpoch};
use proto::raft_serverpb::PeerState;
use raftkv::log_store::LogOp;
use raftkv::peer_storage::put_region;

use super::{Job, MultiStore};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Destroys this peer. `told` is the epoch of the message that caused the removal, or `None` if
    /// a log entry caused it.
    ///
    /// Two kinds of peer cannot be destroyed yet, and are only marked as `doomed`:
    ///
    /// - A peer that is installing a snapshot: the installation would overwrite its tombstone.
    /// - A peer whose region is changing: the range to remove is known only after the commit.
    ///
    /// Any other peer is closed, which answers all waiting requests. Its tombstone, which names the
    /// peer and the newest known `conf_ver`, is in the data's next commit and in `self.tombstones`.
    /// The region is in `self.burying`. Steps 2 and 3 of this module wait for that commit in
    /// `self.resting`, as a log operation and a job. Both the data (`synced`) and the log
    /// operations (their own flag) are synced.
    pub(super) fn destroy(&mut self, region: u64, told: Option<RegionEpoch>) {
        // BEGIN SOLUTION 3B.destroy
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        if replica.peer.is_installing() || replica.changing > 0 {
            replica.doomed = true;
            return;
        }
        let dead = replica.region().clone();
        let tombstone = remembered(&dead, replica.me, told);
        tracing::info!(region, peer = replica.me.id, epoch = ?tombstone.region_epoch, "destroyed");
        self.close_peer(region);
        put_region(&mut self.data, &tombstone, PeerState::Tombstone);
        self.resting.synced = true;
        self.tombstones.insert(region, tombstone);
        self.resting.log.ops.push(LogOp::Clear { region });
        self.resting.log.sync = true;
        self.burying.insert(region);
        self.resting.jobs.push(Job::Destroy(dead));
        // END SOLUTION
    }

    /// Removes a peer from the store's memory, and answers all requests that wait for it.
    pub(super) fn close_peer(&mut self, region: u64) {
        let Some(mut replica) = self.replicas.remove(&region) else { return };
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
