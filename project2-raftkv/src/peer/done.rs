//! Completed work: data is durable, entries are applied, or a snapshot is installed.

use proto::raft_serverpb::RaftTruncatedState;

use super::{Answer, Peer, Round, Unpersisted};
use crate::Result;
use crate::apply::{Applied, ApplyResult};
use crate::node::RaftNode;

impl<N: RaftNode> Peer<N> {
    /// Handles the report that all Readys up to `number` are durable. A Ready that needs no sync is
    /// durable when all earlier ones are. A repeated report changes nothing.
    ///
    /// - The promises of all durable Readys are sent, in order, and no others.
    /// - [`Peer::persisted`] is the index up to which the disk has the *current* log. An entry that
    ///   a later Ready has replaced does not count.
    /// - The node learns that a Ready is durable, and never too early: it then hands out entries to
    ///   apply, and a crash must not remove them from the log (R1).
    ///
    /// # Errors
    /// The storage failed.
    pub fn on_persisted(&mut self, number: u64, round: &mut Round) -> Result<()> {
        // BEGIN SOLUTION 2B.persisted
        let mut last = None;
        // Only from the front: a Ready without a write may acknowledge an entry that an earlier one
        // is still writing. Such a Ready gets no report of its own, so without `!first.sync` its
        // messages would wait for the next write.
        while let Some(first) = self.unpersisted.front()
            && (first.number <= number || !first.sync)
            && let Some(durable) = self.unpersisted.pop_front()
        {
            round.messages.extend(durable.messages);
            last = Some(durable.number);
            if let Some((_, end)) = durable.entries {
                self.persisted = end;
            }
        }
        let Some(last) = last else { return Ok(()) };
        // Any waiting Ready may have replaced entries that were just written, and then the disk has
        // only the old ones. The cache must keep the new ones. This is a second guard for that: it
        // evicts only entries that the node has handed out to be applied.
        let replaced = self.unpersisted.iter().filter_map(|ready| ready.entries);
        let replaced = replaced.map(|(first, _)| first).min().unwrap_or(u64::MAX);
        self.persisted = self.persisted.min(replaced - 1);
        self.node.storage_mut().persisted(self.persisted);
        self.node.on_persist_ready(last)?;
        Ok(())
        // END SOLUTION
    }

    /// Tells the proposers of these entries the result. The entries are consecutive and in the
    /// order of the log.
    ///
    /// - A proposer gets the result of its own entry, and of no other. If another entry has taken
    ///   its index, it gets `StaleCommand`. Each is told exactly once, even if this peer no longer
    ///   leads.
    /// - The data may not be committed here yet. Writers need not wait, because a majority has
    ///   their entries. Readers must wait for [`Peer::on_applied`].
    pub fn answer(&mut self, entries: Vec<(u64, u64, Applied)>, round: &mut Round) {
        // BEGIN SOLUTION 2B.applied
        for (index, term, answer) in entries {
            // Take the proposals of all terms. One whose entry was replaced would otherwise wait
            // until its deadline, and then get only "unknown".
            let later = self.proposals.split_off(&(index + 1, 0));
            let mut ours = Some(answer);
            for (place, proposal) in std::mem::replace(&mut self.proposals, later) {
                // By the index alone, a client whose entry was replaced would get the result of
                // another leader's entry, and believe in a write that never happened.
                let answer = match ours.take_if(|_| place == (index, term)) {
                    Some(answer) => answer,
                    // Figure 3, State Machine Safety: no other entry will ever be applied at this
                    // index.
                    None => Err(Self::lost_its_place()),
                };
                round.answers.push(Answer::Write(proposal.callback, answer));
            }
        }
        // END SOLUTION
    }

    /// Handles the report that entries are applied and that readers can see their data. Returns the
    /// outcomes that the store must handle.
    ///
    /// Afterwards no proposer of `result.entries` and no confirmed read waits for these entries.
    /// [`Peer::applied`] and the node both know the applied index.
    pub fn on_applied<O>(&mut self, result: ApplyResult<O>, round: &mut Round) -> Vec<O> {
        // BEGIN SOLUTION 2B.applied
        // The proposer of an admin command has not been answered yet, and neither have the writers
        // after it: see `PendingCommit`.
        self.answer(result.entries, round);
        self.applied = result.applied_index;
        // In project 3, a leader refuses all changes of members until its node knows that the last
        // one is applied.
        self.node.advance_apply_to(result.applied_index);
        // Only now can readers see these entries. Without this call, their reads would wait for the
        // next Ready.
        self.grant_reads(round);
        result.outcomes
        // END SOLUTION
    }

    /// Handles an applied command that truncated the log. The log now starts after this entry.
    pub fn on_compacted(&mut self, truncated: RaftTruncatedState) {
        let before = self.node.storage().truncated().index;
        let (left, had) = (
            self.applied.saturating_sub(truncated.index),
            self.applied.saturating_sub(before).max(1),
        );
        // An estimate, which is good enough to decide when to truncate again: entries have similar
        // sizes.
        self.log_bytes = self.log_bytes / had * left;
        self.node.storage_mut().compacted(truncated);
    }

    /// Handles the report that the snapshot at this index is installed and durable in the data.
    /// Returns the number of its Ready, which becomes durable with the next write of the log's
    /// file.
    pub fn on_installed(&mut self, index: u64, round: &mut Round) -> Option<u64> {
        self.applied = self.applied.max(index);
        self.log_bytes = 0;
        self.node.advance_apply_to(index);
        self.give_up_proposals(index, round);
        self.persisted = index;
        let taken = self.installing.take();
        // Earlier entries are no longer in the log, so they do not count for the log's durable
        // index.
        let older = |ready: &&mut Unpersisted| taken.is_some_and(|taken| ready.number < taken);
        self.unpersisted.iter_mut().filter(older).for_each(|ready| ready.entries = None);
        taken
    }
}
