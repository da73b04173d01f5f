//! The joint node: a [`MemberNode`] that can also change several members at once.

use bytes::Bytes;
use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeV2, ConfState, Entry, EntryType, Message, MessageType};
use raftcore::{Config, NOBODY, Storage};

use super::conf;
use super::quorum::Joint;
use crate::membership::MemberNode;
use crate::membership::error::{Error, Result};

/// A Raft node that can change several members at once. See the module.
///
/// The [`MemberNode`] inside does everything else; reach it with [`mut_member`](Self::mut_member).
/// Convert changes of a single member with [`conf::as_v2`].
#[derive(Debug)]
pub struct JointNode<S: Storage> {
    member: MemberNode<S>,
    /// The last node to which a transfer of this leadership has timed out.
    failed_successor: Option<u64>,
}

impl<S: Storage> JointNode<S> {
    /// Creates a node from the state in its storage, which may be in the middle of a joint
    /// configuration.
    ///
    /// # Errors
    /// The configuration cannot be used, or the storage failed.
    pub fn new(config: Config, store: S) -> raftcore::Result<Self> {
        let config = Config { quorum: Joint::of, ..config };
        Ok(JointNode { member: MemberNode::new(config, store)?, failed_successor: None })
    }

    /// Returns the inner node.
    pub fn member(&self) -> &MemberNode<S> {
        &self.member
    }

    /// Returns the inner node, mutably.
    pub fn mut_member(&mut self) -> &mut MemberNode<S> {
        &mut self.member
    }

    /// Advances the logical clock by one tick.
    ///
    /// # Errors
    /// The storage failed.
    pub fn tick(&mut self) -> raftcore::Result<()> {
        let transferee = self.member.transferee();
        self.member.tick()?;
        if !self.member.leads() {
            self.failed_successor = None;
        } else if transferee.is_some() && self.member.transferee().is_none() {
            self.failed_successor = transferee;
        }
        self.maybe_leave()
    }

    /// Records that all entries up to this index are applied.
    ///
    /// # Errors
    /// The storage failed.
    pub fn advance_apply_to(&mut self, index: u64) -> raftcore::Result<()> {
        self.member.raw.advance_apply_to(index);
        self.maybe_leave()
    }

    /// Handles a message from another node.
    ///
    /// # Errors
    /// The message was refused and nothing has changed, or the storage failed.
    pub fn step(&mut self, mut m: Message) -> raftcore::Result<()> {
        if m.msg_type != i32::from(MessageType::MsgPropose) || !self.member.leads() {
            return self.member.step(m);
        }
        self.member.refuse_while_handing_over()?;
        let change = self.sift(&mut m.entries);
        let last_index = self.member.raft().log.last_index();
        self.member.raw.step(m)?;
        if let Some(place) = change {
            self.member.pending_conf_index = last_index + 1 + place;
        }
        Ok(())
    }

    /// Proposes to change any number of members, or to leave a joint configuration. On a leader,
    /// the entry of type `EntryConfChangeV2` is then the last one of its log. On a follower, the
    /// proposal was only sent to the leader.
    ///
    /// The rules are those of `MemberNode::propose_conf_change`, except that a leader hands over
    /// before every change that takes away its vote. If no node can take over, it refuses.
    ///
    /// # Errors
    /// Nothing was appended.
    pub fn propose_conf_change(&mut self, change: &ConfChangeV2) -> Result<()> {
        // BEGIN SOLUTION 3X.propose
        // Thesis 3.10: a new entry would put the transferee behind again.
        self.member.refuse_while_handing_over()?;
        // A follower's members may be outdated, so only the leader checks.
        if self.member.leads() {
            self.may_change(change)?;
            // A leader outside the new half may be gone as soon as it applies the end of the
            // change. Nodes that have not heard of that commit may still need its vote in the old
            // half, and could never elect a leader.
            if let Some(other) = self.must_go_to(change)? {
                self.member.transfer_leader(other)?;
                return Err(Error::HandsOver { to: other });
            }
        }
        let data = change.encode_to_vec().into();
        self.member.raw.propose_entry(EntryType::EntryConfChangeV2, Bytes::new(), data)?;
        // Only after the core has appended the entry. A dropped change would otherwise block all
        // others until a write fills its index.
        if self.member.leads() {
            self.member.pending_conf_index = self.member.raft().log.last_index();
        }
        Ok(())
        // END SOLUTION
    }

    /// Checks that this leader may append this change now.
    ///
    /// # Errors
    /// `ChangePending` for every change, while an earlier one may be unapplied here. Otherwise
    /// those of [`conf::changed`].
    fn may_change(&self, change: &ConfChangeV2) -> Result<()> {
        // BEGIN SOLUTION 3X.propose
        let raft = self.member.raft();
        let (pending, applied) = (self.member.pending_conf_index, raft.log.applied());
        // As in stage 3A, a commit is not enough. A leader that has not applied the start of a
        // joint change counts only the old half, while a node that has applied its end counts only
        // the new one. Their majorities need not share a node.
        if pending > applied {
            return Err(Error::ChangePending { pending, applied });
        }
        conf::changed(raft.conf_state(), change).map(drop)
        // END SOLUTION
    }

    /// Returns the node that must take over first, if this change takes away this leader's vote.
    ///
    /// # Errors
    /// No node can take over.
    fn must_go_to(&self, change: &ConfChangeV2) -> Result<Option<u64>> {
        let then = conf::changed(self.member.raft().conf_state(), change)?;
        let stays = then.voters.contains(&self.member.raft().id());
        if stays {
            return Ok(None);
        }
        let first_choice = self.successor(&then)?;
        Ok(self.next_in_turn(&then).or(Some(first_choice)))
    }

    /// Returns the successor to try after a transfer has timed out. The voters then take turns,
    /// because a dead one may have the whole log. It would be chosen again at once, and this leader
    /// would never take a write.
    fn next_in_turn(&self, then: &ConfState) -> Option<u64> {
        let failed = self.failed_successor?;
        let able = then.voters.iter().copied().filter(|&id| self.member.can_lead(id).is_ok());
        able.min_by_key(|&id| (id <= failed, id))
    }

    /// Returns a voter that can lead now and keeps its vote in the group `then`.
    ///
    /// # Errors
    /// `CannotLead` if no voter that keeps its vote can take over now. `BadChange` if no voter
    /// keeps its vote. Such a change is never possible, because there is no node that could
    /// lead through the whole change.
    fn successor(&self, then: &ConfState) -> Result<u64> {
        // BEGIN SOLUTION 3X.go
        let now = self.member.raft().conf_state();
        let mut why_not = Error::BadChange("no voter remains to lead the group through the change");
        // A successor that also loses its vote would have to hand over again. Try every voter that
        // stays, or one slow voter would block the change.
        for &id in now.voters.iter().filter(|id| then.voters.contains(id)) {
            match self.member.can_lead(id) {
                Ok(()) => return Ok(id),
                Err(error) => why_not = error,
            }
        }
        Err(why_not)
        // END SOLUTION
    }

    /// Filters proposals that a follower forwarded. As in stage 3A, a change that may not be made
    /// is replaced by an empty entry. Returns the position of the change that stays, if there is
    /// one. A change that takes away this leader's vote is replaced, too.
    ///
    /// Changes of both entry types are accepted, but only the first valid one in a message stays.
    fn sift(&self, entries: &mut [Entry]) -> Option<u64> {
        // BEGIN SOLUTION 3X.sift
        let mut kept = None;
        for (place, entry) in (0..).zip(entries) {
            if entry.entry_type == i32::from(EntryType::EntryNormal) {
                continue;
            }
            // The follower has checked nothing. Without these checks, forwarding would let a second
            // change into the log, or remove a leader that must hand over first.
            let good = read(entry).is_some_and(|change| {
                self.may_change(&change).is_ok() && matches!(self.must_go_to(&change), Ok(None))
            });
            // `step` marks the kept change as pending only afterwards, so `may_change` would allow
            // a second one in the same message.
            if good && kept.is_none() {
                kept = Some(place);
            } else {
                *entry = Entry::default();
            }
        }
        kept
        // END SOLUTION
    }

    /// Applies a committed change, which takes effect now. The contract is that of
    /// `MembershipNode::apply_conf_change`. Convert an entry of type `EntryConfChange` with
    /// [`conf::as_v2`] first.
    ///
    /// A transfer ends if its transferee is not among the new `voters`, even if it is still in the
    /// old half.
    ///
    /// # Errors
    /// The change cannot be made, and nothing has changed on any replica. Or the storage failed.
    pub fn apply_conf_change(&mut self, change: &ConfChangeV2) -> Result<ConfState> {
        // BEGIN SOLUTION 3X.apply
        let next = conf::changed(self.member.raft().conf_state(), change)?;
        self.member.raw.set_conf(&next)?;
        // A voter of only the old half could win, but it would have to hand over again before the
        // group can leave.
        if self.member.transferee != NOBODY && !next.voters.contains(&self.member.transferee) {
            self.member.abort_transfer();
        }
        Ok(next)
        // END SOLUTION
    }

    /// Leaves a joint configuration that ends automatically, if this node leads. Called after each
    /// tick and each applied entry.
    fn maybe_leave(&mut self) -> raftcore::Result<()> {
        let due = self.member.leads() && self.member.raft().conf_state().auto_leave;
        if due { self.leave() } else { Ok(()) }
    }

    /// Proposes to leave the joint configuration. This node leads and has applied the entry that
    /// began the joint phase. Another leader may have proposed that entry.
    ///
    /// The proposal may be refused for a while, or start a transfer of leadership. Neither is an
    /// error: the next tick tries again. Only a failed storage is an error.
    fn leave(&mut self) -> raftcore::Result<()> {
        // BEGIN SOLUTION 3X.auto_leave
        // Use the usual checks. This runs at every tick, so without them the log would fill with
        // entries that leave, and a leader outside the new half would not hand over first.
        match self.propose_conf_change(&ConfChangeV2::default()) {
            Err(Error::Raft(error)) if !error.is_definite() => Err(error),
            _ => Ok(()),
        }
        // END SOLUTION
    }
}

/// Decodes the change in an entry of either type. Returns `None` if it cannot be decoded.
fn read(entry: &Entry) -> Option<ConfChangeV2> {
    if entry.entry_type == i32::from(EntryType::EntryConfChangeV2) {
        return ConfChangeV2::decode(entry.data.clone()).ok();
    }
    ConfChange::decode(entry.data.clone()).ok().map(|change| conf::as_v2(&change))
}
