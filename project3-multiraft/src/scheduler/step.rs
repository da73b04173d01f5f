//! The steps of an operator. Each step is one order to a region's leader.
//!
//! The scheduler never learns whether an order *arrived*. It sends the order, compares the region's
//! next heartbeat with the expected result, and sends the order again if needed. So a step must be
//! harmless when it is ordered twice, and "done" must be a property of the region, not of a
//! message.

use std::fmt;

use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole};
use proto::pdpb::{ChangePeer, RegionHeartbeatResponse, TransferLeader};

use super::region::{RegionInfo, is_voter};

/// One step. A step addresses a store. The peer's id distinguishes the new peer from an earlier one
/// on the same store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Adds a peer that receives the log but has no vote yet.
    AddLearner {
        /// The peer's store.
        store: u64,
        /// The peer's id.
        peer: u64,
    },
    /// Adds a peer that votes at once. This saves a step. But until the peer has the data, the
    /// group tolerates one fewer failure.
    AddPeer {
        /// The peer's store.
        store: u64,
        /// The peer's id.
        peer: u64,
    },
    /// Gives a learner its vote.
    PromoteLearner {
        /// The learner's store.
        store: u64,
        /// The learner's id.
        peer: u64,
    },
    /// Transfers leadership.
    TransferLeader {
        /// The new leader's store.
        to: u64,
    },
    /// Removes the peer on a store.
    RemovePeer {
        /// The peer's store.
        store: u64,
    },
}

impl Step {
    /// Returns true if the region shows the result of this step, so that the next step can rely on
    /// it.
    ///
    /// A peer that is added or promoted counts only if it is this step's peer and is not pending.
    /// It needs a vote only if the step gives it one.
    pub fn is_done(&self, region: &RegionInfo) -> bool {
        // BEGIN SOLUTION 3C.steps
        match *self {
            // Thesis 4.2.1: a report lists a learner long before it has its snapshot, and promoting
            // it then would add a voter without data. A peer with another id is someone else's.
            Step::AddLearner { store, peer } => {
                region.peer_on(store).is_some_and(|p| p.id == peer) && !region.is_pending(peer)
            }
            Step::AddPeer { store, peer } | Step::PromoteLearner { store, peer } => {
                let there = region.peer_on(store).is_some_and(|p| p.id == peer && is_voter(p));
                // The next step may remove a voter, which a peer without data cannot replace.
                there && !region.is_pending(peer)
            }
            Step::TransferLeader { to } => region.leader_store() == to,
            Step::RemovePeer { store } => region.peer_on(store).is_none(),
        }
        // END SOLUTION
    }

    /// Returns true if the region's peers show this step's change, even if the new peer is still
    /// pending. An operator uses this to recognize its own changes of `conf_ver`. Returns false for
    /// a transfer, which changes no peers.
    pub fn has_changed_peers(&self, region: &RegionInfo) -> bool {
        match *self {
            Step::AddLearner { store, peer } => region.peer_on(store).is_some_and(|p| p.id == peer),
            Step::AddPeer { store, peer } | Step::PromoteLearner { store, peer } => {
                region.peer_on(store).is_some_and(|p| p.id == peer && is_voter(p))
            }
            Step::TransferLeader { .. } => false,
            Step::RemovePeer { store } => region.peer_on(store).is_none(),
        }
    }

    /// Returns the reason why the region cannot take this step now, or `None` if it can.
    pub fn obstacle(&self, region: &RegionInfo) -> Option<&'static str> {
        match *self {
            Step::AddLearner { store, peer } | Step::AddPeer { store, peer } => {
                let other = region.peer_on(store).is_some_and(|p| p.id != peer);
                other.then_some("the store already has a peer of the region")
            }
            Step::PromoteLearner { store, peer } => {
                let gone = region.peer_on(store).is_none_or(|p| p.id != peer);
                gone.then_some("the learner is gone")
            }
            Step::TransferLeader { to } => {
                let unfit = !region.heirs().any(|store| store == to);
                unfit.then_some("the new leader must be a voter that is neither down nor pending")
            }
            Step::RemovePeer { store } => {
                let leads = region.leader_store() == store;
                leads.then_some("the peer to remove is the leader")
            }
        }
    }

    /// Returns the order that makes the region's leader take this step. The order carries the
    /// region's id, epoch and leader. A peer that does not match them ignores it.
    pub fn order(&self, region: &RegionInfo) -> RegionHeartbeatResponse {
        let (change_peer, transfer_leader) = self.wish(region);
        RegionHeartbeatResponse {
            region_id: region.id(),
            region_epoch: region.region.region_epoch,
            target_peer: region.leader,
            change_peer,
            transfer_leader,
            ..Default::default()
        }
    }

    /// Returns the change that the order asks for: a peer to add, promote or remove, or a new
    /// leader.
    ///
    /// - A learner is added with its learner role and `AddLearnerNode`.
    /// - `AddNode` adds a voter, and also promotes a learner.
    /// - The peer to remove, and the new leader, are sent exactly as the region lists them.
    fn wish(&self, region: &RegionInfo) -> (Option<ChangePeer>, Option<TransferLeader>) {
        // BEGIN SOLUTION 3C.steps
        let change = |peer, kind: ConfChangeType| {
            (Some(ChangePeer { peer: Some(peer), change_type: kind.into() }), None)
        };
        match *self {
            Step::AddLearner { store, peer } => {
                let peer = Peer { id: peer, store_id: store, role: PeerRole::Learner.into() };
                change(peer, ConfChangeType::AddLearnerNode)
            }
            Step::AddPeer { store, peer } | Step::PromoteLearner { store, peer } => {
                let peer = Peer { id: peer, store_id: store, ..Default::default() };
                change(peer, ConfChangeType::AddNode)
            }
            Step::RemovePeer { store } => {
                // The step knows only the store, but the leader refuses a removal without the
                // peer's id.
                let peer = region.peer_on(store).copied().unwrap_or_default();
                change(peer, ConfChangeType::RemoveNode)
            }
            Step::TransferLeader { to } => {
                let peer = region.peer_on(to).copied();
                (None, Some(TransferLeader { peer, peers: Vec::new() }))
            }
        }
        // END SOLUTION
    }
}

/// Formats a step: `add learner 7 on s2`, `transfer to s3`.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::AddLearner { store, peer } => write!(f, "add learner {peer} on s{store}"),
            Step::AddPeer { store, peer } => write!(f, "add peer {peer} on s{store}"),
            Step::PromoteLearner { store, peer } => write!(f, "promote {peer} on s{store}"),
            Step::TransferLeader { to } => write!(f, "transfer to s{to}"),
            Step::RemovePeer { store } => write!(f, "remove from s{store}"),
        }
    }
}
