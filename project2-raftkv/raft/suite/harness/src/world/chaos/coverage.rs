//! The events that a run has exercised.

use sim::coverage as shared;

/// The number of events in one run, or the sum over many runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coverage {
    /// Terms that had a leader.
    pub elections: u64,
    /// Times that a node dropped uncommitted entries.
    pub truncations: u64,
    /// Installed snapshots.
    pub snapshots: u64,
    /// Compactions of a log.
    pub compactions: u64,
    /// Crashed nodes.
    pub crashes: u64,
    /// Crashes that lost a Ready on its way to the disk.
    pub crashes_before_persist: u64,
    /// Crashes after a Ready was durable, but before its messages left.
    pub crashes_between_persist_and_send: u64,
    /// Network partitions.
    pub partitions: u64,
    /// Sent messages.
    pub messages: u64,
    /// Messages that the network lost.
    pub lost: u64,
    /// Messages that were delivered twice.
    pub duplicated: u64,
    /// Messages that arrived after later ones.
    pub reordered: u64,
    /// Proposals that a leader accepted.
    pub proposals: u64,
    /// Requested reads.
    pub reads: u64,
    pub reads_released: u64,
    /// Applied membership changes.
    pub changes: u64,
    /// Leaders that applied their own removal.
    pub leaders_removed: u64,
    /// Nodes that their leader told to campaign.
    pub transfers: u64,
}

impl Coverage {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Coverage) {
        for ((_, sum), (_, count)) in self.counts_mut().into_iter().zip(other.counts()) {
            *sum += count;
        }
    }

    /// Returns the counts under the names that the grader reports.
    pub(super) fn reported(&self) -> shared::Coverage {
        let mut reported = shared::Coverage::default();
        for (name, count) in [
            (shared::STORMS, 1),
            (shared::ELECTIONS, self.elections),
            (shared::LEADER_CHANGES, self.elections.saturating_sub(1)),
            (shared::TRANSFERS, self.transfers),
            (shared::READS, self.reads_released),
            (shared::TRUNCATIONS, self.truncations),
            (shared::SNAPSHOTS, self.snapshots),
            (shared::COMPACTIONS, self.compactions),
            (shared::CONF_CHANGES, self.changes),
            (shared::CRASHES, self.crashes),
            (shared::PARTITIONS, self.partitions),
            (shared::DROPPED, self.lost),
            (shared::DUPLICATED, self.duplicated),
            (shared::REORDERED, self.reordered),
        ] {
            reported.add(name, count);
        }
        reported
    }

    /// Returns each count with its name.
    pub fn counts(&self) -> [(&'static str, u64); 18] {
        [
            ("elections", self.elections),
            ("truncations", self.truncations),
            ("snapshots", self.snapshots),
            ("compactions", self.compactions),
            ("crashes", self.crashes),
            ("crashes before persist", self.crashes_before_persist),
            ("crashes between persist and send", self.crashes_between_persist_and_send),
            ("partitions", self.partitions),
            ("messages", self.messages),
            ("lost", self.lost),
            ("duplicated", self.duplicated),
            ("reordered", self.reordered),
            ("proposals", self.proposals),
            ("reads", self.reads),
            ("reads released", self.reads_released),
            ("changes of members", self.changes),
            ("leaders removed", self.leaders_removed),
            ("transfers", self.transfers),
        ]
    }

    fn counts_mut(&mut self) -> [(&'static str, &mut u64); 18] {
        [
            ("elections", &mut self.elections),
            ("truncations", &mut self.truncations),
            ("snapshots", &mut self.snapshots),
            ("compactions", &mut self.compactions),
            ("crashes", &mut self.crashes),
            ("crashes before persist", &mut self.crashes_before_persist),
            ("crashes between persist and send", &mut self.crashes_between_persist_and_send),
            ("partitions", &mut self.partitions),
            ("messages", &mut self.messages),
            ("lost", &mut self.lost),
            ("duplicated", &mut self.duplicated),
            ("reordered", &mut self.reordered),
            ("proposals", &mut self.proposals),
            ("reads", &mut self.reads),
            ("reads released", &mut self.reads_released),
            ("changes of members", &mut self.changes),
            ("leaders removed", &mut self.leaders_removed),
            ("transfers", &mut self.transfers),
        ]
    }
}
