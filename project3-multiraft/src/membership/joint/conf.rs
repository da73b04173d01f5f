//! Computes the members of a joint configuration after each change.

use std::collections::BTreeSet;

use proto::eraftpb::{
    ConfChange, ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState,
};
use raftcore::NOBODY;

use crate::membership::conf;
use crate::membership::error::{Error, Result};

/// Returns true if the group is in a joint configuration, where both halves must agree.
pub fn is_joint(conf: &ConfState) -> bool {
    !conf.voters_outgoing.is_empty()
}

/// Returns true if this change ends a joint configuration.
pub fn leaves(change: &ConfChangeV2) -> bool {
    change.changes.is_empty() && change.transition == i32::from(ConfChangeTransition::Auto)
}

/// Converts a change of one member into the form that holds several changes.
pub fn as_v2(change: &ConfChange) -> ConfChangeV2 {
    let single = ConfChangeSingle { change_type: change.change_type, node_id: change.node_id };
    ConfChangeV2 {
        changes: vec![single],
        context: change.context.clone(),
        ..ConfChangeV2::default()
    }
}

/// Returns the group after this change.
///
/// | the change | its effect |
/// |---|---|
/// | no changes, `Auto` | leaves the joint configuration |
/// | one change, `Auto` | the same as in stage 3A, without a joint configuration |
/// | several changes, or `Implicit` | enters a joint configuration that ends automatically |
/// | `Explicit` | enters a joint configuration that lasts until a change ends it |
///
/// # Errors
/// [`Error::InJoint`] for any change except leaving, while the group is in a joint configuration.
/// [`Error::BadChange`] for a change that no group can make. Both are deterministic: every replica
/// returns the same error.
pub fn changed(conf: &ConfState, change: &ConfChangeV2) -> Result<ConfState> {
    let transition = ConfChangeTransition::try_from(change.transition);
    let transition = transition.map_err(|_| Error::BadChange("the transition is unknown"))?;
    if leaves(change) {
        return leave(conf);
    }
    if is_joint(conf) {
        return Err(Error::InJoint);
    }
    match (transition, change.changes.as_slice()) {
        (ConfChangeTransition::Auto, [one]) => {
            let ConfChangeSingle { change_type, node_id } = *one;
            conf::changed(conf, &ConfChange { change_type, node_id, ..ConfChange::default() })
        }
        (_, several) => enter(conf, several, transition != ConfChangeTransition::Explicit),
    }
}

/// Returns the joint configuration that these changes lead to, starting from a simple one.
///
/// - The current voters become the old half (`voters_outgoing`).
/// - The changes, applied in order as in stage 3A, produce the new half (`voters`) and the
///   learners.
/// - One case differs: a voter of the old half cannot be a learner yet. It waits in
///   `learners_next`.
/// - A change of node 0 does nothing.
/// - All lists of the result are in ascending order.
///
/// # Errors
/// [`Error::BadChange`] for an unknown type of change, and if the new half would have no voter.
fn enter(conf: &ConfState, changes: &[ConfChangeSingle], auto_leave: bool) -> Result<ConfState> {
    // BEGIN SOLUTION 3X.enter
    let set = |ids: &[u64]| -> BTreeSet<u64> { ids.iter().copied().collect() };
    let outgoing = set(&conf.voters);
    let (mut voters, mut learners) = (outgoing.clone(), set(&conf.learners));
    let mut learners_next = BTreeSet::new();
    for change in changes {
        let kind = ConfChangeType::try_from(change.change_type);
        let kind = kind.map_err(|_| Error::BadChange("the kind of change is unknown"))?;
        let id = change.node_id;
        if id == NOBODY {
            continue;
        }
        // Several changes may name one node. The last one counts, or the node would be in two
        // lists.
        for members in [&mut voters, &mut learners, &mut learners_next] {
            members.remove(&id);
        }
        match kind {
            ConfChangeType::AddNode => voters.insert(id),
            // The old half still counts this node's vote, and a learner has none.
            ConfChangeType::AddLearnerNode if outgoing.contains(&id) => learners_next.insert(id),
            ConfChangeType::AddLearnerNode => learners.insert(id),
            ConfChangeType::RemoveNode => continue,
        };
    }
    // The old half does not help: after leaving it, the group could never decide anything again.
    if voters.is_empty() {
        return Err(Error::BadChange("no voter would be left"));
    }
    Ok(ConfState {
        voters: voters.into_iter().collect(),
        learners: learners.into_iter().collect(),
        voters_outgoing: outgoing.into_iter().collect(),
        learners_next: learners_next.into_iter().collect(),
        auto_leave,
    })
    // END SOLUTION
}

/// Returns the group after the joint configuration: the new half alone. Nodes in `learners_next`
/// become learners. The lists of the result are in ascending order.
///
/// # Errors
/// [`Error::BadChange`] if the group is not in a joint configuration.
fn leave(conf: &ConfState) -> Result<ConfState> {
    // BEGIN SOLUTION 3X.leave
    if !is_joint(conf) {
        return Err(Error::BadChange("there is no joint configuration to leave"));
    }
    // Without `learners_next`, a demoted voter would drop out of the group.
    let learners: BTreeSet<u64> =
        conf.learners.iter().chain(&conf.learners_next).copied().collect();
    Ok(ConfState {
        voters: conf.voters.clone(),
        learners: learners.into_iter().collect(),
        ..ConfState::default()
    })
    // END SOLUTION
}
