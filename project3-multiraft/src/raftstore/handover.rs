//! Before a store stops, it hands its leaderships to other stores.
//!
//! Otherwise each of its regions would wait for an election timeout. The store also stays until its
//! accepted requests are answered, because they need the messages of the other members.

use proto::metapb::{Peer, PeerRole};
use proto::pdpb::{RegionHeartbeatResponse, TransferLeader};

use super::MultiStore;
use super::replica::Replica;
use crate::membership::MembershipNode;

/// Members whose logs differ by fewer entries count as equally good leaders.
const LAG_TOLERANCE_ENTRIES: u64 = 64;

impl<N: MembershipNode> MultiStore<N> {
    /// Begins to transfer all leaderships. Returns the number of regions that this store still
    /// leads or has requests for, unless it is their only voter. Call this at each tick until the
    /// number is 0.
    pub fn hand_over_all(&mut self) -> usize {
        let is_duty = |replica: &Replica<N>| {
            let is_other_voter =
                |peer: &Peer| peer.id != replica.me.id && peer.role() == PeerRole::Voter;
            let has_requests = replica.peer.waiting() > 0 || !replica.retries.is_empty();
            (replica.leads() || has_requests) && replica.region().peers.iter().any(is_other_voter)
        };
        let duties = self.replicas.iter().filter(|(_, replica)| is_duty(replica));
        let orders: Vec<_> = duties.map(|(_, replica)| self.order_for(replica)).collect();
        let count = orders.len();
        for order in orders {
            self.operator(order);
        }
        count
    }

    /// Returns an operator that transfers the leadership if a member can take it now. Otherwise it
    /// only wakes the region, so that the members answer.
    fn order_for(&self, replica: &Replica<N>) -> RegionHeartbeatResponse {
        let (region, node) = (replica.region(), replica.peer.node());
        let last_index = replica.peer.status().last_index;
        let mut heirs = Vec::new();
        for member in node.members().iter().filter(|m| m.id != replica.me.id && !m.learner) {
            let Some(peer) = replica.peer.address_of(member.id) else { continue };
            if self.silence_of(peer.store_id) <= self.config.raft.election_tick {
                heirs.push((
                    last_index.saturating_sub(member.match_index) / LAG_TOLERANCE_ENTRIES,
                    peer,
                ));
            }
        }
        // Spread the regions over the stores, and try another store after a failure.
        let turn = region.id.wrapping_add(self.ticks) % heirs.len().max(1) as u64;
        heirs.rotate_left(usize::try_from(turn).unwrap_or(0));
        heirs.sort_by_key(|(lag, _)| *lag);
        let peers: Vec<Peer> = heirs.into_iter().map(|(_, peer)| peer).collect();
        let may_begin = !peers.is_empty() && node.transferee().is_none();
        RegionHeartbeatResponse {
            region_id: region.id,
            region_epoch: region.region_epoch,
            transfer_leader: may_begin.then_some(TransferLeader { peer: None, peers }),
            ..Default::default()
        }
    }
}
