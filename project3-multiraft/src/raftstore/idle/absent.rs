//! Regions also sleep while a minority of their stores is down.
//!
//! A member on such a store never agrees to sleep, so one failed store would keep all its regions
//! awake. After a long silence of its whole store, the member counts as *absent*. The leader then
//! sleeps if the other members agree, and wakes when it hears from that store again.

use std::collections::BTreeSet;

use proto::metapb::{Peer, PeerRole};
use proto::raft_serverpb::ExtraMessageType;

use super::MultiStore;
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Asks for sleep if only absent members stand in the way. Call this after `tick_sleep`.
    pub(in crate::raftstore) fn sleep_despite_absent_members(&mut self, region: u64) {
        let Some(replica) = self.replicas.get(&region) else { return };
        if replica.sleep.asleep
            || replica.sleep.idle_ticks < self.config.sleep_ticks
            || !replica.leads()
        {
            return;
        }
        let (absent, present): (Vec<Peer>, Vec<Peer>) =
            replica.region().peers.iter().partition(|member| self.is_absent(member));
        let voters =
            |members: &[Peer]| members.iter().filter(|m| m.role() == PeerRole::Voter).count();
        let (node, last_index) = (replica.peer.node(), replica.peer.status().last_index);
        let lacks_entries =
            |id| node.members().iter().any(|m| m.id == id && m.match_index < last_index);
        let may_sleep = !absent.is_empty()
            && voters(&present) > voters(&absent)
            && !present.iter().any(|member| lacks_entries(member.id))
            && replica.splitting.is_none()
            && replica.gc_proposed.is_none()
            && node.transferee().is_none();

        let Some(replica) = self.replicas.get_mut(&region) else { return };
        replica.sleep.absent_members = if may_sleep { absent } else { Vec::new() };
        if !may_sleep {
            return;
        }
        if replica.sleep.agreed_members.is_none() {
            replica.sleep.agreed_members = Some(BTreeSet::new());
            self.tell_members(region, ExtraMessageType::MsgHibernateRequest);
        }
        self.sleep_if_agreed(region);
    }
}
