//! How a peer learns of its removal if all the members that it remembers have left, too.
//!
//! A peer asks the members that it remembers whether it is still one of them (`birth`). After a long
//! absence, they may all have left the region, and know no more than the peer. It would then keep
//! its data and block its range forever. So it also asks the scheduler:
//!
//! ```text
//!   peer -> scheduler   a heartbeat with `asking_peer` and no leader, which changes nothing there
//!   scheduler -> peer   `known_region`
//!   peer -> members     the usual question, if that region lacks the peer and is newer
//!   member -> peer      a tombstone message
//! ```
//!
//! The scheduler's answer alone destroys no peer, because it names no committed entry. The remaining
//! voters may need that entry from the tombstone (`tombstone_votes`).
//!
//! The scheduler may be behind (R9). Its region is newer only if its `conf_ver` is above each one
//! that the peer has seen, also in messages: that of an uninitialized peer's own region is 0.

use proto::metapb::{Peer, Region, RegionEpoch};
use proto::pdpb::RegionHeartbeatRequest;
use proto::raft_serverpb::{ExtraMessageType, RaftMessage};

use super::idle::talk;
use super::map::overlaps;
use super::{Effect, MultiStore, ToScheduler};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Asks the scheduler for the region's members, if this store is a server's.
    pub(super) fn ask_scheduler(&mut self, region: u64) {
        let here = self.replicas.get(&region).filter(|_| self.upkeep.asks_scheduler);
        let Some(replica) = here else { return };
        self.to_scheduler.push(ToScheduler::Region(RegionHeartbeatRequest {
            region: Some(replica.region().clone()),
            asking_peer: Some(replica.me),
            ..Default::default()
        }));
    }

    /// Handles the scheduler's answer. Asks the members of `known`, if it shows that our peer was
    /// removed.
    pub(super) fn hear_known_region(&mut self, known: &Region) {
        let Some(replica) = self.replicas.get(&known.id) else { return };
        let me = replica.me;
        let conf_ver = replica.conf_ver().max(replica.seen_conf_ver);
        let is_newer = known.region_epoch.is_some_and(|epoch| epoch.conf_ver > conf_ver);
        let is_member = known.peers.iter().any(|member| member.id == me.id);
        // A restored scheduler may have given the same id to another range; see `ids`.
        let is_same_region = overlaps(replica.region(), &known.start_key, &known.end_key);
        if !is_newer || is_member || !is_same_region {
            return;
        }
        let epoch = RegionEpoch { conf_ver, ..replica.region().region_epoch.unwrap_or_default() };
        let question = |member: &Peer| RaftMessage {
            region_id: known.id,
            from_peer: Some(me),
            to_peer: Some(*member),
            region_epoch: Some(epoch),
            extra_msg: Some(talk(ExtraMessageType::MsgCheckStalePeer)),
            ..Default::default()
        };
        let others = known.peers.iter().filter(|member| member.store_id != me.store_id);
        self.outbox.extend(others.map(|member| Effect::Send(Box::new(question(member)))));
    }
}
