//! The interface between project 3's peers and their consensus node.
//!
//! [`MembershipNode`] extends project 2's [`RaftNode`] with changes of members and transfer of
//! leadership, so that project 2's `Peer` can drive either kind of node. This project's
//! implementation is [`Node`]; `grader/oracle` implements the same trait with raft-rs. The names
//! are raft-rs's.

use proto::eraftpb::{ConfChange, ConfState};
use raftcore::ProgressState;
use raftkv::node::RaftNode;

use super::error::Result;
use super::node::Node;

/// A leader's knowledge of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's node id.
    pub id: u64,
    /// True if the member has no vote.
    pub learner: bool,
    /// The member's log matches the leader's up to this index.
    pub match_index: u64,
    /// True while a snapshot is on its way to the member.
    pub snapshot: bool,
}

/// A consensus node whose members can change.
pub trait MembershipNode: RaftNode {
    /// Proposes to change one member. On a leader, the entry of type `EntryConfChange` is then the
    /// last one of its log. On a follower, the proposal was only sent to the leader.
    ///
    /// # Errors
    /// Nothing was appended; see [`Error`](super::Error).
    fn propose_conf_change(&mut self, change: &ConfChange) -> Result<()>;

    /// Applies a committed change, which takes effect now. Every replica calls this for each
    /// committed entry of type `EntryConfChange`, *before* it calls [`RaftNode::advance_apply_to`]
    /// with the entry's index. The caller stores the result durably: after a restart, the storage
    /// must report these members. A change of node 0 does nothing, and neither does a change that
    /// is already in effect.
    ///
    /// # Errors
    /// [`Error::BadChange`](super::Error::BadChange): nothing has changed, on any replica. Or the
    /// storage failed.
    fn apply_conf_change(&mut self, change: &ConfChange) -> Result<ConfState>;

    /// Begins to hand leadership over to this member. A follower forwards the request to its
    /// leader. If the transfer succeeds, [`RaftNode::status`] shows it within an election timeout.
    ///
    /// # Errors
    /// The transfer will not happen; see [`Error`](super::Error).
    fn transfer_leader(&mut self, to: u64) -> Result<()>;

    /// Returns the members as of the last applied change or restored snapshot.
    fn conf_state(&self) -> ConfState;

    /// Returns an index at or after the last change in a leader's log. The next change may be
    /// proposed once this index is applied.
    fn pending_conf_index(&self) -> u64;

    /// Returns the node to which this leader is transferring leadership, if any.
    fn transferee(&self) -> Option<u64>;

    /// Returns the leader's knowledge of each member, itself included. On other nodes, the list is
    /// empty.
    fn members(&self) -> Vec<MemberStatus>;

    /// Suspends the lease until [`resume_lease`](Self::resume_lease) or the end of this leadership;
    /// see `raftcore::lease`. Does nothing on a node without leases.
    fn suspend_lease(&mut self) {}

    /// Allows the node to obtain leases again.
    fn resume_lease(&mut self) {}

    /// Returns true if this node receives the log but has no vote.
    fn is_learner(&self) -> bool {
        self.conf_state().learners.contains(&self.id())
    }

    /// Returns this node's id.
    fn id(&self) -> u64;
}

impl MembershipNode for Node {
    fn propose_conf_change(&mut self, change: &ConfChange) -> Result<()> {
        self.propose_conf_change(change)
    }

    fn apply_conf_change(&mut self, change: &ConfChange) -> Result<ConfState> {
        self.apply_conf_change(change)
    }

    fn transfer_leader(&mut self, to: u64) -> Result<()> {
        self.transfer_leader(to)
    }

    fn conf_state(&self) -> ConfState {
        self.raft().conf_state().clone()
    }

    fn pending_conf_index(&self) -> u64 {
        self.pending_conf_index()
    }

    fn transferee(&self) -> Option<u64> {
        self.transferee()
    }

    fn members(&self) -> Vec<MemberStatus> {
        let learners = &self.raft().conf_state().learners;
        let progress = self.raft().status().progress;
        let all = progress.into_iter().flatten().map(|(&id, p)| MemberStatus {
            id,
            learner: learners.contains(&id),
            match_index: p.match_index,
            snapshot: matches!(p.state, ProgressState::Snapshot(_)),
        });
        all.collect()
    }

    fn suspend_lease(&mut self) {
        self.raw.suspend_lease();
    }

    fn resume_lease(&mut self) {
        self.resume_lease();
    }

    fn id(&self) -> u64 {
        self.raft().id()
    }
}
