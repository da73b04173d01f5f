//! A summary of a node's state.

use std::collections::BTreeMap;

use proto::eraftpb::{HardState, MessageType};

use crate::progress::Progress;
use crate::raft::{Raft, Role, SoftState};
use crate::storage::Storage;

/// A summary of a node's state.
#[derive(Debug, Clone)]
pub struct Status<'a> {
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

impl<S: Storage> Raft<S> {
    /// Checks the state that elections leave for replication and reads. Only for tests of stage
    /// 2AA, in which [`settle`](Self::settle) never runs.
    ///
    /// # Panics
    /// With the name of the field that is wrong.
    pub fn check_election_state(&self) {
        if self.role == Role::Leader {
            let (inherited, last) = (self.inherited, self.log.last_index());
            assert!(self.opening, "`opening` is not set on a new leader");
            assert!(inherited == last, "`inherited` is {inherited}, but the log ends at {last}");
        } else {
            assert!(!self.opening, "`opening` is still set after the end of a leadership");
            assert!(self.reads.round() == 0, "`reads` was not reset at the end of a leadership");
        }
        for m in self.messages.iter().filter(|m| m.msg_type() == MessageType::MsgHeartbeat) {
            assert!(!m.context.is_empty(), "a heartbeat lacks the `context` that names its round");
        }
    }
}
