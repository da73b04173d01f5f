//! Former names, for solutions that were written for earlier releases.

#![allow(dead_code, reason = "only older solutions use these names")]

use proto::metapb::{Peer, Region};
use proto::raft_serverpb::RaftMessage;
use raftkv::Result;
use standalone::engine::Engine;

use super::MultiStore;
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    #[deprecated(since = "0.1.1", note = "renamed to `create_uninitialized`")]
    pub(super) fn blank(&mut self, region: u64, me: Peer) -> Result<()> {
        self.create_uninitialized(region, me)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `destroy_if_told`")]
    pub(super) fn bury_if_told(&mut self, message: &RaftMessage) {
        self.destroy_if_told(message);
    }

    #[deprecated(since = "0.1.1", note = "renamed to `finish_destroying`")]
    pub(super) fn bury_again(&self, kv: &Engine, region: &Region) -> Result<()> {
        self.finish_destroying(kv, region)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `was_removed_before_split`")]
    pub(super) fn is_still_born(&self, region: u64, peer: u64) -> bool {
        self.was_removed_before_split(region, peer)
    }

    #[deprecated(since = "0.1.1", note = "renamed to `discard_split_data`")]
    pub(super) fn still_born(&mut self, region: &Region, peer: u64) -> bool {
        self.discard_split_data(region, peer)
    }
}

#[deprecated(since = "0.1.10", note = "use `raftkv::snapshot::suits`")]
pub(super) fn replica_is_member(region: &Region, peer: u64) -> bool {
    region.peers.iter().any(|member| member.id == peer)
}
