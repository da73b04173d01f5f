//! Applying committed entries. Every write takes these two steps:
//!
//! 1. It is executed into the batch for the data's next commit. From then on, `Apply` holds the
//!    updated region. Clients that only wrote get their answer now, unless an earlier write in the
//!    log still waits for its answer.
//! 2. The batch is committed, and synced if a region has changed (R3). Now the peer learns of the
//!    change: the new region, its members, the parts of a split. Reads that waited for the entry
//!    can continue.
//!
//! Between the two steps, the peer still has the old region, like a peer with a slow disk. Its
//! proposals from that time are checked again when they are applied.

use raftcore::{Index, Term};
use raftkv::Result;
use raftkv::apply::{Applied, ApplyResult};

use super::MultiStore;
use super::admin::Changed;
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Executes committed entries into the batch for the data's next commit.
    pub(super) fn apply_committed(&mut self, region: u64) -> Result<()> {
        for task in std::mem::take(&mut self.round.apply) {
            let here = self.replicas.get_mut(&region).filter(|replica| !replica.removed);
            let Some(replica) = here else { break };
            let mut result = replica.apply.apply(task, &mut self.data)?;
            self.writes.unsynced.add(result.written, self.now);
            self.unsynced_regions.insert(region);
            let life = replica.life;
            let changes = |outcome: &Changed| !matches!(outcome, Changed::Compacted(_));
            if result.outcomes.iter().any(changes) {
                // R3: nothing may act on the change before it is durable.
                self.resting.synced = true;
                replica.changing += 1;
                // On other stores, the parts of a split may have leaders earlier than here.
                replica.peer.node_mut().suspend_lease();
            }
            self.drop_splits_with_used_ids(region, &mut result.outcomes);
            for outcome in &result.outcomes {
                self.foresee(region, outcome);
            }
            if self.replicas.get(&region).is_some_and(|replica| replica.removed) {
                self.keep_removal_commit(region, self.committed_entry(region));
            }
            let answers = self.resting.add(self.writes.committing.as_ref(), life, result);
            self.answer_writers(region, life, answers);
        }
        Ok(())
    }

    /// Answers the writers of these entries, unless their peer was replaced.
    pub(super) fn answer_writers(
        &mut self,
        region: u64,
        life: u64,
        answers: Vec<(Index, Term, Applied)>,
    ) {
        if let Some(replica) = self.replicas.get_mut(&region).filter(|replica| replica.life == life)
        {
            replica.peer.answer(answers, &mut self.round);
        }
    }

    /// Tells a peer that the data of its applied entries is committed.
    pub(super) fn applied(
        &mut self,
        region: u64,
        life: u64,
        mut result: ApplyResult<Changed>,
    ) -> Result<()> {
        // Skip this result if another peer has replaced the one that applied the entries.
        let here = self.replicas.get_mut(&region).filter(|replica| replica.life == life);
        let Some(replica) = here else { return Ok(()) };
        replica.grown += result.written;
        replica.written += result.written;
        replica.size += result.written;
        for observer in &mut self.observers {
            observer.applied(region, result.applied_index, result.written);
        }
        let outcomes = std::mem::take(&mut result.outcomes);
        // Consensus must learn of new members before it learns that the change is applied. A read
        // that waits for this index was meant for the old region. The peer must refuse it instead
        // of reading from the smaller region.
        let mut changed = false;
        for outcome in &outcomes {
            match outcome {
                Changed::Compacted(_) => continue,
                Changed::Members { change, region: after } => {
                    Self::tell_node(replica, change)?;
                    replica.peer.set_region(after.clone(), &mut self.round);
                }
                Changed::Split { regions } => {
                    if let Some(kept) = regions.iter().find(|part| part.id == region) {
                        replica.peer.set_region(kept.clone(), &mut self.round);
                    }
                }
            }
            changed = true;
        }
        replica.changing -= u32::from(changed);
        if changed && replica.changing == 0 {
            replica.peer.node_mut().resume_lease();
        }
        replica.peer.on_applied(result, &mut self.round);
        let doomed = replica.doomed && replica.changing == 0;
        for outcome in outcomes {
            self.on_changed(region, outcome)?;
        }
        if doomed {
            self.destroy(region, None);
        }
        self.busy.insert(region);
        Ok(())
    }
}
