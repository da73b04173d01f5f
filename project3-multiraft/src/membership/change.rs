//! Proposing a change of members, on the leader or through a follower.

use bytes::Bytes;
use prost::Message as _;
use proto::eraftpb::{ConfChange, Entry, EntryType};
use raftcore::Storage;

use super::conf;
use super::error::{Error, Result};
use super::node::MemberNode;

impl<S: Storage> MemberNode<S> {
    /// Proposes to change one member; see [`MembershipNode`](super::MembershipNode). The entry's
    /// data is the encoded change (`encode_to_vec`).
    ///
    /// - During a transfer, every change is refused like any other proposal.
    /// - A leader appends only a change that `may_change` allows. That change is then pending. A
    ///   change that the core has dropped is not.
    /// - If `must_go_to` names a node, the leader starts a transfer to it instead. The error is
    ///   [`Error::HandsOver`], or the reason why the transfer was refused.
    /// - A follower forwards every change, because its own members may be outdated.
    ///
    /// # Errors
    /// Nothing was appended.
    pub fn propose_conf_change(&mut self, change: &ConfChange) -> Result<()> {
        // BEGIN SOLUTION 3A.propose
        // Thesis 3.10: a new entry would put the transferee behind again.
        self.refuse_while_handing_over()?;
        // A follower's members may be outdated, so it could refuse a valid change. The leader
        // checks a forwarded change in `sift`.
        if self.leads() {
            self.may_change(change)?;
            if let Some(other) = self.must_go_to(change) {
                self.transfer_leader(other)?;
                return Err(Error::HandsOver { to: other });
            }
        }
        let data = change.encode_to_vec().into();
        self.raw.propose_entry(EntryType::EntryConfChange, Bytes::new(), data)?;
        // Only after the core has appended the entry. A dropped change would otherwise block all
        // others until a write fills its index.
        if self.leads() {
            self.pending_conf_index = self.raw.raft().log.last_index();
        }
        Ok(())
        // END SOLUTION
    }

    /// Checks that this leader may append this change now.
    ///
    /// # Errors
    /// `ChangePending` for every change, while an earlier one may be unapplied here. Otherwise
    /// `BadChange`, if the group cannot make the change.
    fn may_change(&self, change: &ConfChange) -> Result<()> {
        // BEGIN SOLUTION 3A.propose
        let raft = self.raw.raft();
        let (pending, applied) = (self.pending_conf_index, raft.log.applied());
        // Thesis 4.1: groups that are two changes apart have majorities without a common node. A
        // commit is not enough, because this leader counts the old members until it applies the
        // change. This check comes first, since the pending change may make this one valid.
        if pending > applied {
            return Err(Error::ChangePending { pending, applied });
        }
        // Every replica would refuse a bad change when it applies it, but the proposer would
        // already have been told that it was accepted.
        conf::changed(raft.conf_state(), change).map(drop)
        // END SOLUTION
    }

    /// Returns the node that must take over leadership before this change is proposed, if there is
    /// one.
    fn must_go_to(&self, change: &ConfChange) -> Option<u64> {
        if change.node_id == self.raw.raft().id() { self.last_other_voter(change) } else { None }
    }

    /// Returns the voter that must take over before this change is proposed, or `None` if this
    /// leader can make the change itself. The change names this leader.
    ///
    /// A leader that gives up its vote, even to become a learner, may be gone for good the moment
    /// it applies that change. The remaining voters must still be able to elect a leader. But a
    /// transfer stops the group's writes, so a leader hands over only if this promise requires it.
    fn last_other_voter(&self, change: &ConfChange) -> Option<u64> {
        // BEGIN SOLUTION 3A.go
        let (me, now) = (self.raw.raft().id(), self.raw.raft().conf_state());
        let then = conf::changed(now, change).ok()?;
        let goes = now.voters.contains(&me) && !then.voters.contains(&me);
        // Only voters count here: a learner cannot give the remaining voter its second vote.
        let mut others = now.voters.iter().copied().filter(|&id| id != me);
        let other = others.next()?;
        // A single other voter may not learn of the commit before this leader is gone. It would
        // still count two voters, and wait forever for this one's vote. Two or more others are a
        // majority of the old group, too.
        (goes && others.next().is_none()).then_some(other)
        // END SOLUTION
    }

    /// Filters proposals that a follower forwarded. A change that may not be made is replaced by an
    /// empty entry (`Entry::default()`); all other entries stay as they are. Returns the position
    /// in `entries` of the change that stays, if there is one.
    ///
    /// At most one change stays: the first that this leader may append without a transfer. A change
    /// that does not decode never stays. Neither does an `EntryConfChangeV2`: this node does not
    /// support joint consensus.
    pub(super) fn sift(&self, entries: &mut [Entry]) -> Option<u64> {
        // BEGIN SOLUTION 3A.sift
        let mut kept = None;
        for (place, entry) in (0..).zip(entries) {
            if entry.entry_type == i32::from(EntryType::EntryNormal) {
                continue;
            }
            // The data of an `EntryConfChangeV2` may happen to decode as a `ConfChange`, but this
            // node could not apply that entry.
            let simple = entry.entry_type == i32::from(EntryType::EntryConfChange);
            let change = ConfChange::decode(entry.data.clone()).ok().filter(|_| simple);
            // The follower has checked nothing. Without these checks, forwarding would let a second
            // change into the log, or remove a leader that must hand over first.
            let good = change.is_some_and(|change| {
                self.may_change(&change).is_ok() && self.must_go_to(&change).is_none()
            });
            // `step` marks the kept change as pending only afterwards, so `may_change` would allow
            // a second one in the same message.
            if good && kept.is_none() {
                kept = Some(place);
            } else {
                // Replace the entry instead of removing it, so that later entries keep their
                // positions.
                *entry = Entry::default();
            }
        }
        kept
        // END SOLUTION
    }
}
