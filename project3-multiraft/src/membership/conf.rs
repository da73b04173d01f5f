//! Computes the members after a change, and applies changes to the node. Also decides which
//! committed but unapplied entries keep a node from campaigning.

use std::collections::BTreeSet;

use proto::eraftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType};
use raftcore::{NOBODY, Storage};

use super::error::{Error, Result};
use super::node::MemberNode;

/// Returns the group after this change. A node is never voter and learner at once.
///
/// | change | of a voter | of a learner | of another node |
/// |---|---|---|---|
/// | `AddNode` | no effect | becomes a voter | becomes a voter |
/// | `AddLearnerNode` | loses its vote, becomes a learner | no effect | becomes a learner |
/// | `RemoveNode` | removed | removed | no effect |
///
/// A change of node 0 does nothing. (A store that refuses a change while applying it sets the
/// change's node to 0.)
///
/// # Errors
/// [`Error::BadChange`] for an unknown type of change, and if no voter would be left. A group
/// without voters could never decide anything again, not even to add a member.
pub fn changed(conf: &ConfState, change: &ConfChange) -> Result<ConfState> {
    // BEGIN SOLUTION 3A.apply
    // The getter `change_type()` would take an unknown kind for `AddNode`, and add a voter.
    let kind = ConfChangeType::try_from(change.change_type);
    let kind = kind.map_err(|_| Error::BadChange("the kind of change is unknown"))?;
    let mut voters: BTreeSet<u64> = conf.voters.iter().copied().collect();
    let mut learners: BTreeSet<u64> = conf.learners.iter().copied().collect();
    let id = change.node_id;
    if id != NOBODY {
        // Remove the node from both lists first, or a promoted learner would be in both.
        voters.remove(&id);
        learners.remove(&id);
        match kind {
            ConfChangeType::AddNode => drop(voters.insert(id)),
            ConfChangeType::AddLearnerNode => drop(learners.insert(id)),
            ConfChangeType::RemoveNode => {}
        }
    }
    // Learners do not help: without a voter, no entry could be committed to promote one.
    if voters.is_empty() {
        return Err(Error::BadChange("no voter would be left"));
    }
    Ok(ConfState {
        voters: voters.into_iter().collect(),
        learners: learners.into_iter().collect(),
        ..ConfState::default()
    })
    // END SOLUTION
}

/// Returns true if a node may campaign while this entry is committed but not yet applied here. The
/// core calls this for each such entry (`raftcore::Config::campaign_gate`).
pub fn harmless(entry: &Entry) -> bool {
    // A candidate counts the votes of the members that it knows from applied changes. Once a change
    // is committed, the new members may already have elected another leader.
    entry.entry_type == i32::from(EntryType::EntryNormal)
}

impl<S: Storage> MemberNode<S> {
    /// Applies a committed change, which takes effect now; see
    /// [`MembershipNode`](super::MembershipNode).
    ///
    /// The members change on every node, not only on a leader: any other node may lead next. A
    /// transfer ends if its transferee loses its vote. A leader that becomes a learner starts no
    /// transfer, because that would stop the writes. Returns the new members.
    ///
    /// # Errors
    /// [`Error::BadChange`], or the storage failed.
    pub fn apply_conf_change(&mut self, change: &ConfChange) -> Result<ConfState> {
        // BEGIN SOLUTION 3A.apply
        let next = changed(self.raw.raft().conf_state(), change)?;
        // On followers, too: one that kept the old members would count the wrong majority when it
        // campaigns or leads.
        self.raw.set_conf(&next)?;
        // A node without a vote does not campaign, so writes would be refused until the transfer
        // times out.
        if self.transferee != NOBODY && !next.voters.contains(&self.transferee) {
            self.abort_transfer();
        }
        Ok(next)
        // END SOLUTION
    }
}
