//! The rules that must hold across all nodes, checked after every event.
//!
//! These are the five properties of figure 3 of the paper, and the additional rules that an
//! implementation needs to keep them after crashes. A monitor sees the messages that leave a node,
//! the Readys that go to its disk, and the state that the node reports. It never looks inside the
//! node.
//!
//! | rule | module |
//! |---|---|
//! | Election Safety; one vote per term and node; a vote is durable before it leaves | [`votes`] |
//! | Leader Append-Only; Log Matching; an acknowledged entry is durable and stays | [`logs`] |
//! | Leader Completeness; State Machine Safety; committed entries have a majority | [`commits`] |
//! | the configurations that any two nodes use are at most one change apart | [`groups`] |
//! | a read sees every write that was committed when the read was requested | [`reads`] |
//!
//! The simulator checks many of the same rules on whole stores. [`sim::monitors::rules`] implements
//! those for both, and lists the rules that are not shared. The modules here feed it with messages,
//! Readys and disks, and describe its failures.
//!
//! The rules for a single node are in [`Discipline`](crate::world::node::Discipline).

pub mod commits;
pub mod groups;
pub mod logs;
pub mod reads;
pub mod votes;

use std::collections::BTreeMap;

use sim::failure::Outcome;

use crate::messages::Packet;
use crate::protocol::{Role, Status};
use crate::world::{Node, Taken, When};

/// The nodes of a world, by id.
pub type Nodes<'l> = BTreeMap<u64, Node<'l>>;

/// All monitors of one run.
#[derive(Debug, Default)]
pub struct Monitors {
    /// The votes and the leaders of each term.
    pub votes: votes::Votes,
    /// The logs of all nodes.
    pub logs: logs::Logs,
    /// The committed and the applied entries.
    pub commits: commits::Commits,
    /// The history of the members.
    pub groups: groups::Groups,
    /// The reads that are not finished.
    pub reads: reads::Reads,
}

impl Monitors {
    /// Records the state on the disks at the start.
    ///
    /// # Errors
    /// Two disks contradict each other. Then the test itself is wrong.
    pub fn start(&mut self, nodes: &Nodes<'_>) -> Outcome {
        nodes.values().try_for_each(|node| self.join(node))
    }

    /// Records the start of another node.
    pub fn join(&mut self, node: &Node<'_>) -> Outcome {
        self.groups.start(node);
        self.logs.start(node)
    }

    /// Checks the state that a node reports after an event, before its Readys are taken.
    ///
    /// # Errors
    /// A rule is broken. This also applies to the functions below.
    pub(crate) fn on_status(&mut self, when: When, id: u64, status: &Status) -> Outcome {
        self.votes.on_status(when, id, status)
    }

    /// Checks a Ready that was taken from a node. The queue of the node's disk already has it.
    pub fn on_ready(
        &mut self,
        when: When,
        nodes: &Nodes<'_>,
        id: u64,
        status: &Status,
        taken: &Taken,
    ) -> Outcome {
        self.logs.on_ready(when, id, status, taken)?;
        if status.role == Role::Leader {
            self.logs.on_leader(&nodes[&id], status.term);
        }
        self.commits.on_apply(when, id, taken)?;
        self.reads.on_ready(when, id, taken)
    }

    /// Checks a node after all its Readys were taken. Its state can now be compared with the disks.
    pub(crate) fn on_rest(
        &mut self,
        when: When,
        nodes: &Nodes<'_>,
        id: u64,
        status: &Status,
    ) -> Outcome {
        if status.role == Role::Leader {
            self.commits.on_leader(when, nodes, id, status.term)?;
            self.groups.on_leader(when, &nodes[&id], status)?;
        }
        self.commits.on_commit(when, nodes, id, status)
    }

    /// Checks a node after it has applied entries, which may contain membership changes.
    pub(crate) fn on_applied(&mut self, when: When, node: &Node<'_>) -> Outcome {
        self.groups.on_applied(when, node)
    }

    /// Checks a message that leaves a node.
    pub(crate) fn on_leave(&mut self, when: When, nodes: &Nodes<'_>, packet: &Packet) -> Outcome {
        let Some(node) = nodes.get(&packet.msg.from) else { return Ok(()) };
        self.votes.on_leave(when, node, packet)?;
        self.logs.on_leave(when, node, packet)
    }

    /// Records that a node crashed and lost the data that was not durable.
    pub fn on_crash(&mut self, node: &Node<'_>) {
        self.logs.on_crash(node);
        self.commits.on_crash(node.id);
        self.groups.on_crash(node.id);
    }
}
