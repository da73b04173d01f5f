//! The names of earlier releases, for programs and solutions that still use them.

#![allow(deprecated, dead_code)]

use proto::metapb::{Peer, Region};
use proto::raft_serverpb::RaftMessage;
use raftkv::Result;
use raftkv::store::Request;
use standalone::engine::Engine;

use crate::membership::MembershipNode;
use crate::raftstore::MultiStore;

/// Handles the requests that only older drivers send.
#[allow(clippy::unnecessary_wraps, reason = "the caller returns this result")]
pub(crate) fn request(request: Request) -> Result<()> {
    // The scheduler assigns each store id once, to one disk. So there is no disk to compare.
    if let Request::Meet { callback, .. } = request {
        callback.complete(true);
    }
    Ok(())
}

impl<N: MembershipNode> MultiStore<N> {
    #[deprecated(since = "0.1.1", note = "renamed to `create_uninitialized`")]
    pub(crate) fn blank(&mut self, region: u64, me: Peer) -> Result<()> {
        self.create_uninitialized(region, me)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `destroy_if_told`")]
    pub(crate) fn bury_if_told(&mut self, message: &RaftMessage) {
        self.destroy_if_told(message);
    }

    #[deprecated(since = "0.1.1", note = "renamed to `finish_destroying`")]
    pub(crate) fn bury_again(&self, kv: &Engine, region: &Region) -> Result<()> {
        self.finish_destroying(kv, region)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `was_removed_before_split`")]
    pub(crate) fn is_still_born(&self, region: u64, peer: u64) -> bool {
        self.was_removed_before_split(region, peer)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `discard_split_data`")]
    pub(crate) fn still_born(&mut self, region: &Region, peer: u64) -> bool {
        self.discard_split_data(region, peer)
    }
}

#[deprecated(since = "0.1.10", note = "use `raftkv::snapshot::suits`")]
pub(crate) fn replica_is_member(region: &Region, peer: u64) -> bool {
    region.peers.iter().any(|member| member.id == peer)
}

pub(crate) mod scheduler {
    use crate::scheduler::{RegionInfo, RegionMap, StoreRegions};

    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `StoreRegions`")]
    pub type Shelf = StoreRegions;

    impl RegionMap {
        #[doc(hidden)]
        #[deprecated(since = "0.1.1", note = "renamed to `on_store`")]
        pub fn shelf(&self, store: u64) -> Option<&StoreRegions> {
            self.on_store(store)
        }

        #[deprecated(since = "0.1.1", note = "renamed to `add_to_stores`")]
        pub(crate) fn shelve(&mut self, info: &RegionInfo) {
            self.add_to_stores(info);
        }
    }
}
