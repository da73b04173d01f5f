//! Membership changes happen one at a time, and everywhere in the same order (thesis, chapter 4).
//!
//! If two groups differ in one voter, any two of their majorities share a node. The same is true of
//! a joint configuration and one of its halves. Groups that differ more may have majorities without
//! a common node. So all configurations in use must be at most one change apart. A configuration is
//! in use if a node leads with it, or considers an entry committed with it.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::ConfState;
use sim::failure::{Failure, Outcome};
use sim::monitors::rules::{Applied, Witness};

use crate::members;
use crate::notation;
use crate::protocol::Status;
use crate::world::{Node, When};

/// The history of the members.
#[derive(Debug, Default)]
pub struct Groups {
    // The members at the start.
    first: BTreeSet<u64>,
    // The members after each change, by the index of the change.
    confs: Applied<ConfState>,
    // node -> the number of its changes that were checked.
    seen: BTreeMap<u64, usize>,
    // The (node, term, index of its last change) of every leader so far.
    leaders: BTreeSet<(u64, u64, u64)>,
    /// The number of changes that at least one node has applied.
    pub changes: u64,
}

impl Groups {
    pub(super) fn start(&mut self, node: &Node<'_>) {
        self.first.extend(&node.conf().voters);
        self.first.extend(&node.conf().learners);
        self.first.extend(&node.conf().voters_outgoing);
    }

    /// Returns whether this node was a member earlier and is not a member after the change at
    /// `index`.
    pub(crate) fn removed(&self, id: u64, index: u64) -> bool {
        let mut until = self.confs.history().range(..=index).map(|(_, (conf, _))| conf).rev();
        let Some(last) = until.next() else { return false };
        let was = self.first.contains(&id) || until.any(|conf| members::has(conf, id));
        was && !members::has(last, id)
    }

    /// Returns the index of the last change that any node has applied, or 0.
    pub(crate) fn last_change(&self) -> u64 {
        self.confs.history().keys().next_back().copied().unwrap_or(0)
    }

    /// Returns the members after the last change up to `index`, if there was one.
    pub(crate) fn members_at(&self, index: u64) -> Option<&ConfState> {
        self.confs.history().range(..=index).next_back().map(|(_, (conf, _))| conf)
    }

    // A restarted node starts a new list.
    pub(super) fn on_crash(&mut self, id: u64) {
        self.seen.remove(&id);
    }

    pub(super) fn on_applied(&mut self, when: When, node: &Node<'_>) -> Outcome {
        let seen = self.seen.entry(node.id).or_default();
        let from = std::mem::replace(seen, node.confs.len());
        for (index, conf) in &node.confs[from..] {
            if !self.confs.history().contains_key(index) {
                self.changes += 1;
            }
            if let Err((first, by)) = self.confs.record(*index, conf, Witness::untimed(node.id)) {
                return Err(Failure::broke(
                    "two nodes have different members after the same change",
                    format!(
                        "on n{}, the members after index {index} are {}",
                        by.node,
                        members::show(first)
                    ),
                    format!("{when}on n{}: {}", node.id, members::show(conf)),
                ));
            }
        }
        Ok(())
    }

    pub(super) fn on_leader(&mut self, when: When, node: &Node<'_>, status: &Status) -> Outcome {
        let mine = node.disk.written().conf_index;
        if !self.leaders.insert((node.id, status.term, mine)) {
            return Ok(());
        }
        let newer: Vec<_> = self.confs.history().range(mine + 1..).collect();
        // A leader may lack one change that another node has applied. A deposed leader may lack
        // more.
        if newer.len() < 2 || self.leaders.iter().any(|&(_, term, _)| term > status.term) {
            return Ok(());
        }
        let (index, (conf, by)) = newer[newer.len() - 1];
        Err(Failure::broke(
            "a leader uses a configuration that is two changes old: two majorities may have no common node",
            format!(
                "n{} has applied the change at {index}; the members are {}",
                by.node,
                members::show(conf)
            ),
            format!(
                "{when}{} leads, and has applied changes up to {mine}; its members are {}",
                notation::status(node.id, status),
                members::show(node.conf())
            ),
        ))
    }
}
