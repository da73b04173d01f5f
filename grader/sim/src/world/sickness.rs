//! Machines that half work: a disk that hangs, a worker that falls behind, and a link that stalls
//! or has little bandwidth.
//!
//! Unlike a [`Fault`](crate::cluster::faults::Fault), none stops the store or its heartbeats. So
//! the store must notice by itself that its work makes no progress, or slow progress.

use super::{Due, World};
use crate::cluster::protocol::{Lane, Micros, NodeId};
use crate::failure::Outcome;

impl World<'_, '_> {
    /// Makes a store's disk hang for this time: none of its jobs ends, while its loop goes on.
    pub fn hang_disk(&mut self, id: NodeId, lasts: Micros) {
        self.trace_instant(id, format!("the disk of n{id} hangs for {} ms", lasts / 1_000));
        if let Some(node) = self.nodes.get_mut(&id) {
            node.hung_jobs.get_or_insert_default();
            self.later(self.now.saturating_add(lasts), Due::DiskResumes(id));
        }
    }

    pub(super) fn disk_resumes(&mut self, id: NodeId) -> Outcome {
        let hung = self.nodes.get_mut(&id).and_then(|node| node.hung_jobs.take());
        hung.into_iter().flatten().try_for_each(|(life, job)| self.run_job(id, life, job))
    }

    /// Makes one worker of a store fall behind: the jobs that it gets from now on begin only after
    /// this time.
    pub fn delay_lane(&mut self, id: NodeId, lane: Lane, lasts: Micros) {
        self.trace_instant(id, format!("the {lane} of n{id} stalls for {} ms", lasts / 1_000));
        if let Some(node) = self.nodes.get_mut(&id) {
            let free = node.lanes.entry(lane).or_default();
            *free = self.now.saturating_add(lasts).max(*free);
        }
    }

    /// Stalls the link from one store to another, as TCP does after a loss. The messages that are
    /// sent from now on arrive after this time, in their order.
    pub fn stall_link(&mut self, from: NodeId, to: NodeId, lasts: Micros) {
        self.trace_instant(to, format!("n{from} -> n{to} stalls for {} ms", lasts / 1_000));
        self.network.stall(from, to, self.now.saturating_add(lasts));
    }

    /// Limits each channel from one store to another to this many bytes per second, until the end
    /// of the faults. Messages wait for their turn.
    pub fn limit_link(&mut self, from: NodeId, to: NodeId, bytes_per_second: u64) {
        self.trace_instant(
            to,
            format!("n{from} -> n{to} carries {bytes_per_second} bytes a second"),
        );
        self.network.limit(from, to, bytes_per_second);
    }

    /// Returns the bytes that have been sent over a link since [`World::limit_link`].
    pub fn carried(&self, from: NodeId, to: NodeId) -> u64 {
        self.network.carried(from, to)
    }
}
