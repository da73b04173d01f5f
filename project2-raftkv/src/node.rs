//! The consensus node that a peer drives, as a trait.
//!
//! [`RaftNode`] is the interface between the two halves of this project. Here our own core
//! implements it ([`Node`]). With an adapter, raft-rs could do so as well. Project 3 has a node
//! that wraps ours and adds membership changes. The names are those of raft-rs. Each method has the
//! contract of the same method of `raftcore::RawNode`, and `raftcore::ready` explains how to use
//! them together.

use bytes::Bytes;
use proto::eraftpb::Message;
use raftcore::{Ready, Role};

use crate::peer_storage::PeerStorage;

/// The node that this project's peers drive.
pub type Node = raftcore::RawNode<PeerStorage>;

/// The state of a node, as its peer needs it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NodeStatus {
    pub role: Role,
    pub term: u64,
    /// The node that got this node's vote in this term, or 0.
    pub vote: u64,
    /// The known leader of the current term, or 0.
    pub leader_id: u64,
    /// The commit index, as far as this node knows.
    pub committed: u64,
    /// The last index of the node's log. The entry may not be durable yet.
    pub last_index: u64,
    /// On a leader, the smallest match index of all members.
    pub slowest_match: u64,
}

impl NodeStatus {
    /// Returns true if this node is the leader of its term.
    pub fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }
}

/// A consensus node over a [`PeerStorage`].
pub trait RaftNode: Send {
    /// Returns the storage for reading.
    fn storage(&self) -> &PeerStorage;

    /// Returns the storage for writing the content of a Ready.
    fn storage_mut(&mut self) -> &mut PeerStorage;

    /// Advances the logical clock by one tick.
    ///
    /// # Errors
    /// The storage failed.
    fn tick(&mut self) -> raftcore::Result<()>;

    /// Sets the current time, in whole ticks since this node was started. Only the lease uses it.
    /// Ticks can arrive late, and a lease must not be valid when another node could already be
    /// elected.
    fn set_now(&mut self, now: u64);

    /// Handles a message from another node.
    ///
    /// # Errors
    /// The message was refused, or the storage failed.
    fn step(&mut self, message: Message) -> raftcore::Result<()>;

    /// Starts an election now.
    ///
    /// # Errors
    /// The storage failed.
    fn campaign(&mut self) -> raftcore::Result<()>;

    /// Appends a command to the leader's log. Its index is then [`NodeStatus::last_index`].
    ///
    /// # Errors
    /// The command was refused, and nothing was appended.
    fn propose(&mut self, data: Bytes) -> raftcore::Result<()>;

    /// Makes the node tell all members at once when the last entry of the log is committed. A node
    /// that always does this needs no implementation.
    fn announce_last(&mut self) {}

    /// Asks for an index at which a read is linearizable. The answer comes in a Ready.
    ///
    /// # Errors
    /// No answer will come. Retry later.
    fn read_index(&mut self, context: Bytes) -> raftcore::Result<()>;

    /// Returns true if there is a Ready to handle.
    fn has_ready(&self) -> bool;

    /// Returns the next Ready.
    ///
    /// # Errors
    /// The storage failed.
    fn ready(&mut self) -> raftcore::Result<Ready>;

    /// Reports that the Ready's entries and state are readable in the storage.
    fn advance_append_async(&mut self, ready: Ready);

    /// Reports that all Readys up to this number are durable.
    ///
    /// # Errors
    /// The storage failed.
    fn on_persist_ready(&mut self, number: u64) -> raftcore::Result<()>;

    /// Reports that all entries up to this index are applied.
    fn advance_apply_to(&mut self, index: u64);

    /// Reports that a message to this member could not be delivered.
    fn report_unreachable(&mut self, id: u64);

    /// Reports whether the snapshot to this member has arrived or was lost.
    fn report_snapshot(&mut self, id: u64, arrived: bool);

    /// Returns the state of the node.
    fn status(&self) -> NodeStatus;
}

impl RaftNode for Node {
    fn storage(&self) -> &PeerStorage {
        self.store()
    }

    fn storage_mut(&mut self) -> &mut PeerStorage {
        self.mut_store()
    }

    fn tick(&mut self) -> raftcore::Result<()> {
        self.tick()
    }

    fn set_now(&mut self, now: u64) {
        self.set_now(now);
    }

    fn step(&mut self, message: Message) -> raftcore::Result<()> {
        self.step(message)
    }

    fn campaign(&mut self) -> raftcore::Result<()> {
        self.campaign()
    }

    fn propose(&mut self, data: Bytes) -> raftcore::Result<()> {
        self.propose(Bytes::new(), data)
    }

    fn announce_last(&mut self) {
        self.announce_last();
    }

    fn read_index(&mut self, context: Bytes) -> raftcore::Result<()> {
        self.read_index(context)
    }

    fn has_ready(&self) -> bool {
        self.has_ready()
    }

    fn ready(&mut self) -> raftcore::Result<Ready> {
        self.ready()
    }

    fn advance_append_async(&mut self, ready: Ready) {
        self.advance_append_async(ready);
    }

    fn on_persist_ready(&mut self, number: u64) -> raftcore::Result<()> {
        self.on_persist_ready(number)
    }

    fn advance_apply_to(&mut self, index: u64) {
        self.advance_apply_to(index);
    }

    fn report_unreachable(&mut self, id: u64) {
        self.report_unreachable(id);
    }

    fn report_snapshot(&mut self, id: u64, arrived: bool) {
        self.report_snapshot(id, arrived);
    }

    fn status(&self) -> NodeStatus {
        let status = self.status();
        let slowest = status.progress.and_then(|all| all.values().map(|p| p.match_index).min());
        NodeStatus {
            role: status.soft_state.role,
            term: status.hard_state.term,
            vote: status.hard_state.vote,
            leader_id: status.soft_state.leader_id,
            committed: status.hard_state.commit,
            last_index: status.last_index,
            slowest_match: slowest.unwrap_or(0),
        }
    }
}
