//! The checks that TiKV's peer makes before it lets raft-rs change members or transfer the
//! leadership.
//!
//! raft-rs leaves some rules of stage 3A to its caller. TiKV's peer implements them in
//! `check_conf_change`, `propose_conf_change` and `ready_to_transfer_leader`:
//!
//! - No membership change before an entry of this term is applied, and none that removes the last
//!   voter.
//! - No transfer to a node that has no vote, waits for a snapshot, or may lack the last membership
//!   change.
//!
//! TiKV's peer refuses to remove the leader unless that is allowed explicitly. Here, a leader that
//! should leave a group of two voters first transfers the leadership.

use std::fmt;

use prost::Message as _;
use proto::eraftpb;
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, ConfChangeV2};
use raft::{ProgressState, RawNode, StateRole, Storage};
use raft_harness::members;

/// The reason for a refusal.
#[derive(Debug)]
pub enum WhyNot {
    /// The previous change, or the first entry of the term, is not applied yet.
    ChangePending,
    /// The change would remove the last voter.
    NoVoterLeft,
    /// The change is invalid or not possible now, or no remaining voter can become the leader.
    CannotChange,
    /// The leader would lose its vote. It first transfers the leadership to this member.
    HandsOver(u64),
    /// This member cannot become the leader, for this reason.
    CannotLead(u64, &'static str),
    /// raft-rs itself refuses the request.
    Raft(raft::Error),
}

impl fmt::Display for WhyNot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WhyNot::ChangePending => {
                f.write_str("the previous change or the first entry of the term is not applied yet")
            }
            WhyNot::NoVoterLeft => f.write_str("no voter would be left"),
            WhyNot::CannotChange => f.write_str("this change is not possible now"),
            WhyNot::HandsOver(to) => write!(f, "transferring the leadership to {to} first"),
            WhyNot::CannotLead(id, why) => write!(f, "{id} cannot lead: {why}"),
            WhyNot::Raft(error) => error.fmt(f),
        }
    }
}

/// Proposes a change of one member, after checking the rules above.
///
/// # Errors
/// The reason why the change is refused.
pub fn propose<S: Storage>(raw: &mut RawNode<S>, change: ConfChange) -> Result<(), WhyNot> {
    let raft = &raw.raft;
    if raft.state == StateRole::Leader {
        let applied = raft.raft_log.applied;
        if raft.has_pending_conf() || raft.raft_log.term(applied).ok() != Some(raft.term) {
            return Err(WhyNot::ChangePending);
        }
        let (me, voters) = (raft.id, raft.prs().conf().to_conf_state().voters);
        let goes =
            change.get_change_type() != ConfChangeType::AddNode && voters.contains(&change.node_id);
        if goes && voters.len() == 1 {
            return Err(WhyNot::NoVoterLeft);
        }
        let other = voters.iter().copied().find(|&id| id != me);
        if goes
            && change.node_id == me
            && voters.len() == 2
            && let Some(other) = other
        {
            raw.transfer_leader(other);
            return Err(WhyNot::HandsOver(other));
        }
    }
    append(raw, |raw| raw.propose_conf_change(Vec::new(), change))
}

/// Makes a proposal. raft-rs marks a change as pending even if it then drops it for its size.
fn append<S: Storage>(
    raw: &mut RawNode<S>,
    propose: impl FnOnce(&mut RawNode<S>) -> raft::Result<()>,
) -> Result<(), WhyNot> {
    let pending = raw.raft.pending_conf_index;
    propose(raw).map_err(|error| {
        raw.raft.pending_conf_index = pending;
        WhyNot::Raft(error)
    })
}

/// Proposes a change of several members, after checking the rules of stage 3X. raft-rs itself
/// refuses a change while the group is in a joint configuration. TiKV's peer and scheduler ensure
/// that the leader keeps its vote.
///
/// # Errors
/// The reason why the change is refused.
pub fn propose_v2<S: Storage>(raw: &mut RawNode<S>, change: &[u8]) -> Result<(), WhyNot> {
    let theirs = ConfChangeV2::parse_from_bytes(change).map_err(|_| WhyNot::CannotChange)?;
    let raft = &raw.raft;
    if raft.state == StateRole::Leader {
        let applied = raft.raft_log.applied;
        if raft.has_pending_conf() || raft.raft_log.term(applied).ok() != Some(raft.term) {
            return Err(WhyNot::ChangePending);
        }
        let now = members_of(raw);
        let change = eraftpb::ConfChangeV2::decode(change).map_err(|_| WhyNot::CannotChange)?;
        let then = members::changed_at_once(&now, &change).ok_or(WhyNot::CannotChange)?;
        if !then.voters.contains(&raw.raft.id) {
            let stay = now.voters.iter().copied().filter(|id| then.voters.contains(id));
            return match hand_over(raw, stay) {
                Some(to) => Err(WhyNot::HandsOver(to)),
                None => Err(WhyNot::CannotChange),
            };
        }
    }
    append(raw, |raw| raw.propose_conf_change(Vec::new(), theirs))
}

/// Tells raft-rs that everything up to `index` is applied. raft-rs then leaves a joint
/// configuration by itself, even if that removes the leader's own vote. Here, such a leader
/// transfers the leadership instead.
pub fn applied<S: Storage>(raw: &mut RawNode<S>, index: u64) {
    let (conf, pending) = (members_of(raw), raw.raft.pending_conf_index);
    let leads = raw.raft.state == StateRole::Leader;
    // raft-rs would go on to hand over to a voter of the old half.
    if raw.raft.lead_transferee.is_some_and(|id| !conf.voters.contains(&id)) {
        raw.raft.abort_leader_transfer();
    }
    if !leads || !conf.auto_leave || conf.voters.contains(&raw.raft.id) {
        raw.advance_apply_to(index);
        return;
    }
    // With this index, raft-rs treats the change as not applied yet.
    raw.raft.pending_conf_index = u64::MAX;
    raw.advance_apply_to(index);
    raw.raft.pending_conf_index = pending;
    if index >= pending {
        hand_over(raw, conf.voters);
    }
}

fn members_of<S: Storage>(raw: &RawNode<S>) -> eraftpb::ConfState {
    let conf = raw.raft.prs().conf().to_conf_state();
    let ids = |ids: Vec<u64>| {
        let mut ids = ids;
        ids.sort_unstable();
        ids
    };
    eraftpb::ConfState {
        voters: ids(conf.voters),
        learners: ids(conf.learners),
        voters_outgoing: ids(conf.voters_outgoing),
        learners_next: ids(conf.learners_next),
        auto_leave: conf.auto_leave,
    }
}

// Transfers the leadership to the first of these members that can become the leader.
fn hand_over<S: Storage>(raw: &mut RawNode<S>, to: impl IntoIterator<Item = u64>) -> Option<u64> {
    to.into_iter().find(|&id| transfer(raw, id).is_ok())
}

/// Starts to transfer the leadership, after checking the rules above.
///
/// # Errors
/// The reason why the transfer is refused.
pub fn transfer<S: Storage>(raw: &mut RawNode<S>, to: u64) -> Result<(), WhyNot> {
    let raft = &raw.raft;
    if raft.state == StateRole::Leader && to != raft.id {
        let is_voter = raft.prs().conf().voters().contains(to);
        let Some(progress) = raft.prs().get(to).filter(|_| is_voter) else {
            return Err(WhyNot::CannotLead(to, "it has no vote"));
        };
        if progress.state == ProgressState::Snapshot {
            return Err(WhyNot::CannotLead(to, "a snapshot is on its way to it"));
        }
        // A new leader of raft-rs does not count its own first entry as a change.
        let pending = raft.pending_conf_index;
        let is_inherited = raft.raft_log.term(pending).is_ok_and(|term| term < raft.term);
        if progress.matched < pending + u64::from(is_inherited) {
            return Err(WhyNot::CannotLead(to, "it may lack the last change of members"));
        }
    }
    raw.transfer_leader(to);
    Ok(())
}
