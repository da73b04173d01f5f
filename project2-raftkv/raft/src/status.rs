//! A summary of a node's state.

use std::collections::BTreeMap;

use proto::eraftpb::HardState;

use crate::progress::Progress;
use crate::raft::{Raft, Role, SoftState};
use crate::storage::Storage;

/// A summary of a node's state.
#[derive(Debug, Clone)]
pub struct Status<'a> {
    /// The node's id.
    pub id: u64,
    /// The role and the known leader.
    pub soft_state: SoftState,
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// The last applied index.
    pub applied: u64,
    /// The index of the last entry in the log.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// On a leader: the replication state of each member, including this node.
    pub progress: Option<&'a BTreeMap<u64, Progress>>,
}

impl<'a> Status<'a> {
    pub(crate) fn new<S: Storage>(raft: &'a Raft<S>) -> Self {
        Status {
            id: raft.id(),
            soft_state: raft.soft_state(),
            hard_state: raft.hard_state(),
            applied: raft.log.applied(),
            last_index: raft.log.last_index(),
            last_term: raft.log.last_term(),
            progress: (raft.role() == Role::Leader).then(|| raft.progress()),
        }
    }
}
