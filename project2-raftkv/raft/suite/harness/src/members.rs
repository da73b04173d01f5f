//! Membership changes: functions to build them, to compute their result, and to print them.

use std::collections::BTreeSet;

use prost::Message as _;
use proto::eraftpb::{
    ConfChange, ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState,
    Entry, EntryType,
};
use sim::failure::Outcome;

use crate::messages::decode;
use crate::notation::node;
use crate::protocol::Input;

fn change(kind: ConfChangeType, id: u64) -> ConfChange {
    ConfChange { change_type: kind.into(), node_id: id, ..ConfChange::default() }
}

/// Returns a change that makes this node a voter.
pub fn add(id: u64) -> ConfChange {
    change(ConfChangeType::AddNode, id)
}

/// Returns a change that makes this node a learner.
pub fn add_learner(id: u64) -> ConfChange {
    change(ConfChangeType::AddLearnerNode, id)
}

/// Returns a change that removes this node from the group.
pub fn remove(id: u64) -> ConfChange {
    change(ConfChangeType::RemoveNode, id)
}

/// Combines changes into one joint configuration that ends automatically.
pub fn at_once<const N: usize>(changes: [ConfChange; N]) -> ConfChangeV2 {
    joint(ConfChangeTransition::Implicit, &changes)
}

/// Combines changes into one joint configuration that ends only on request.
pub fn at_once_until_told<const N: usize>(changes: [ConfChange; N]) -> ConfChangeV2 {
    joint(ConfChangeTransition::Explicit, &changes)
}

/// Combines changes into one, with this kind of transition.
pub fn joint(transition: ConfChangeTransition, changes: &[ConfChange]) -> ConfChangeV2 {
    let single =
        |c: &ConfChange| ConfChangeSingle { change_type: c.change_type, node_id: c.node_id };
    ConfChangeV2 {
        transition: transition.into(),
        changes: changes.iter().map(single).collect(),
        ..ConfChangeV2::default()
    }
}

/// Returns the change that ends a joint configuration.
pub fn leave() -> ConfChangeV2 {
    ConfChangeV2::default()
}

/// A membership change of either kind.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// A change of one member.
    One(ConfChange),
    /// A change of any number of members: joint consensus (stage 3X).
    Many(ConfChangeV2),
}

impl From<&ConfChange> for Change {
    fn from(change: &ConfChange) -> Self {
        Change::One(change.clone())
    }
}

impl From<&ConfChangeV2> for Change {
    fn from(change: &ConfChangeV2) -> Self {
        Change::Many(change.clone())
    }
}

impl Change {
    /// Decodes the change in this log entry. The end of a joint configuration loses its context,
    /// because a leader proposes that change itself, and may give it any.
    ///
    /// # Errors
    /// The entry holds no valid change.
    pub fn of(entry: &Entry) -> Outcome<Self> {
        Ok(if entry.entry_type == i32::from(EntryType::EntryConfChangeV2) {
            let mut change: ConfChangeV2 = decode(&entry.data)?;
            if change.changes.is_empty() {
                change.context.clear();
            }
            Change::Many(change)
        } else {
            Change::One(decode(&entry.data)?)
        })
    }

    /// Returns the input that proposes the change.
    pub fn proposed(&self) -> Input {
        match self {
            Change::One(change) => Input::ProposeConfChange(change.encode_to_vec().into()),
            Change::Many(change) => Input::ProposeConfChangeV2(change.encode_to_vec().into()),
        }
    }

    /// Returns the input that applies the change.
    pub fn applied(&self) -> Input {
        match self {
            Change::One(change) => Input::ApplyConfChange(change.encode_to_vec().into()),
            Change::Many(change) => Input::ApplyConfChangeV2(change.encode_to_vec().into()),
        }
    }

    /// Returns the members after the change, or `None` if the change is not possible.
    pub fn made_of(&self, conf: &ConfState) -> Option<ConfState> {
        match self {
            Change::One(change) => changed(conf, change),
            Change::Many(change) => changed_at_once(conf, change),
        }
    }

    /// Formats the change: `add n4`, or `at once: remove n1 and add n4`.
    pub fn show(&self) -> String {
        match self {
            Change::One(change) => show_change(change),
            Change::Many(change) if *change == leave() => "leave the joint configuration".into(),
            Change::Many(change) => {
                let single = |c: &ConfChangeSingle| {
                    let ConfChangeSingle { change_type, node_id } = *c;
                    show_change(&ConfChange { change_type, node_id, ..ConfChange::default() })
                };
                let all: Vec<String> = change.changes.iter().map(single).collect();
                let how = match ConfChangeTransition::try_from(change.transition) {
                    Ok(ConfChangeTransition::Explicit) => ", until told to leave",
                    _ => "",
                };
                format!("at once: {}{how}", all.join(" and "))
            }
        }
    }
}

/// Returns the members after a change of one member, or `None` if the change is not possible.
pub fn changed(conf: &ConfState, change: &ConfChange) -> Option<ConfState> {
    let kind = ConfChangeType::try_from(change.change_type).ok()?;
    let without = |ids: &[u64]| -> BTreeSet<u64> {
        ids.iter().copied().filter(|&id| id != change.node_id || id == 0).collect()
    };
    let (mut voters, mut learners) = (without(&conf.voters), without(&conf.learners));
    if change.node_id != 0 {
        match kind {
            ConfChangeType::AddNode => drop(voters.insert(change.node_id)),
            ConfChangeType::AddLearnerNode => drop(learners.insert(change.node_id)),
            ConfChangeType::RemoveNode => {}
        }
    }
    (!voters.is_empty() && !is_joint(conf)).then(|| conf_state(voters, learners))
}

/// Returns the members after a change of several members, or `None` if the change is not possible.
pub fn changed_at_once(conf: &ConfState, change: &ConfChangeV2) -> Option<ConfState> {
    let auto = change.transition == i32::from(ConfChangeTransition::Auto);
    match change.changes.as_slice() {
        [] if auto => left(conf),
        [one] if auto => {
            let ConfChangeSingle { change_type, node_id } = *one;
            changed(conf, &ConfChange { change_type, node_id, ..ConfChange::default() })
        }
        many => entered(conf, many, change.transition != i32::from(ConfChangeTransition::Explicit)),
    }
}

// Computes the joint configuration, one changed node after the other.
fn entered(conf: &ConfState, changes: &[ConfChangeSingle], auto_leave: bool) -> Option<ConfState> {
    if is_joint(conf) {
        return None;
    }
    let mut next = conf.clone();
    next.voters_outgoing.clone_from(&conf.voters);
    next.auto_leave = auto_leave;
    for change in changes.iter().filter(|change| change.node_id != 0) {
        let id = change.node_id;
        let kind = ConfChangeType::try_from(change.change_type).ok()?;
        for list in [&mut next.voters, &mut next.learners, &mut next.learners_next] {
            list.retain(|&other| other != id);
        }
        match kind {
            ConfChangeType::AddNode => next.voters.push(id),
            // A node is never a voter and a learner at once, not even in different halves.
            ConfChangeType::AddLearnerNode if conf.voters.contains(&id) => {
                next.learners_next.push(id);
            }
            ConfChangeType::AddLearnerNode => next.learners.push(id),
            ConfChangeType::RemoveNode => {}
        }
    }
    (!next.voters.is_empty()).then(|| sorted(next))
}

fn left(conf: &ConfState) -> Option<ConfState> {
    let learners = [&conf.learners[..], &conf.learners_next[..]].concat();
    is_joint(conf).then(|| sorted(conf_state(conf.voters.iter().copied(), learners)))
}

/// Returns whether this is a joint configuration, in which two sets of voters decide together.
pub fn is_joint(conf: &ConfState) -> bool {
    !conf.voters_outgoing.is_empty()
}

/// Returns a configuration with these voters and learners.
pub fn conf_state(
    voters: impl IntoIterator<Item = u64>,
    learners: impl IntoIterator<Item = u64>,
) -> ConfState {
    ConfState {
        voters: voters.into_iter().collect(),
        learners: learners.into_iter().collect(),
        ..ConfState::default()
    }
}

/// Sorts the lists of a configuration, so that equal configurations compare as equal.
#[must_use]
pub(crate) fn sorted(mut conf: ConfState) -> ConfState {
    for ids in
        [&mut conf.voters, &mut conf.learners, &mut conf.voters_outgoing, &mut conf.learners_next]
    {
        ids.sort_unstable();
    }
    conf
}

/// Returns whether this node is a voter or a learner of the group.
pub fn has(conf: &ConfState, id: u64) -> bool {
    // `learners_next` is not needed: its nodes are still voters of the outgoing half.
    [&conf.voters, &conf.learners, &conf.voters_outgoing].iter().any(|ids| ids.contains(&id))
}

/// Formats a change of one member: `add n4`.
pub fn show_change(change: &ConfChange) -> String {
    let what = match ConfChangeType::try_from(change.change_type) {
        Ok(ConfChangeType::AddNode) => "add",
        Ok(ConfChangeType::AddLearnerNode) => "add learner",
        Ok(ConfChangeType::RemoveNode) => "remove",
        Err(_) => "do something unknown with",
    };
    format!("{what} {}", node(change.node_id))
}

/// Formats a configuration: `{n1 n2 n3, learner n4}`.
pub fn show(conf: &ConfState) -> String {
    let list = |ids: &[u64]| ids.iter().map(|&id| node(id)).collect::<Vec<_>>().join(" ");
    let mut text = list(&conf.voters);
    for (name, ids) in [
        (", learner ", &conf.learners),
        (", outgoing ", &conf.voters_outgoing),
        (", learner next ", &conf.learners_next),
    ] {
        if !ids.is_empty() {
            text += name;
            text += &list(ids);
        }
    }
    if conf.auto_leave {
        text += ", ends by itself";
    }
    format!("{{{text}}}")
}
