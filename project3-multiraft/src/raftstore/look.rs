//! Reports about the peers of a store, for status pages. No decision depends on them.

use proto::metapb::{Peer, Region};

use super::MultiStore;
use crate::membership::{MemberStatus, MembershipNode};

/// The current state of a peer.
#[derive(Debug, Clone)]
pub struct PeerReport {
    /// The peer's region. An uninitialized peer's region has no members.
    pub region: Region,
    /// The peer's id, store and role.
    pub me: Peer,
    /// The member that the peer considers the leader.
    pub leader: Option<Peer>,
    /// True if the peer leads.
    pub leads: bool,
    pub term: u64,
    /// The index of the last entry in the peer's log.
    pub last_index: u64,
    /// The highest index that the peer knows to be committed.
    pub committed: u64,
    /// The highest index that the peer has applied.
    pub applied: u64,
    /// The approximate size of the region, in bytes.
    pub size: u64,
    /// True if the peer is asleep.
    pub asleep: bool,
    /// A leader's knowledge of each member, itself included. Empty on other peers.
    pub members: Vec<MemberStatus>,
}

impl PeerReport {
    /// Returns how many entries a member is behind the end of the leader's log. `None` if this peer
    /// does not lead, or has not yet heard how much of its log that member has.
    pub fn lag(&self, peer: u64) -> Option<u64> {
        let member = self.members.iter().find(|member| member.id == peer)?;
        // A new leader begins with 0 for each member, whatever the member has.
        (member.match_index > 0).then(|| self.last_index.saturating_sub(member.match_index))
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Returns a report for each peer, by region. It copies every region, so call it only on
    /// request.
    pub fn look(&self) -> Vec<PeerReport> {
        let report = |replica: &super::Replica<N>| {
            let status = replica.peer.status();
            let region = replica.region().clone();
            PeerReport {
                leader: region.peers.iter().find(|peer| peer.id == status.leader_id).copied(),
                region,
                me: replica.me,
                leads: status.is_leader(),
                term: status.term,
                last_index: status.last_index,
                committed: status.committed,
                applied: replica.peer.applied(),
                size: replica.size,
                asleep: replica.sleep.asleep(),
                members: replica.peer.node().members(),
            }
        };
        self.replicas.values().map(report).collect()
    }
}
