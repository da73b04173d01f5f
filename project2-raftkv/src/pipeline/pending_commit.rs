//! Work that waits for a commit of the data, and the moment at which a writer is answered.
//!
//! A reader waits until its data is committed. A writer usually does not: a majority has its entry,
//! so no crash can undo it. There are two exceptions.
//!
//! - The proposer of an admin command waits, because the change must be durable first (R3).
//! - All later writers of that peer wait, too. A peer answers in the order of its log. If it
//!   skipped a writer, it would tell that writer that its entry was replaced.

use std::collections::BTreeSet;
use std::mem;

use raftcore::{Index, Term};

use crate::apply::{Applied, ApplyResult};
use crate::log_store::LogBatch;
use crate::{Life, RegionId};

/// The index, term and result of consecutive entries.
type Answers = Vec<(Index, Term, Applied)>;

/// Work that waits for one commit of the data. `O` is the outcome of an admin command, and `J` a
/// job.
pub struct PendingCommit<O, J> {
    /// The results of the applied entries, in order: region, life of its peer, result.
    pub applied: Vec<(RegionId, Life, ApplyResult<O>)>,
    /// Log operations that follow this commit.
    pub log: LogBatch,
    /// Jobs that need this commit and the log operations after it.
    pub jobs: Vec<J>,
    /// The last applied index in this commit, in a store with one peer.
    pub upto: u64,
    /// True if the commit is synced, or must be.
    pub synced: bool,
    /// True if a reader waits for the commit.
    pub has_reader: bool,
    /// True if other work needs the commit, so that it must not be postponed.
    pub needed: bool,
    /// The lives of the peers that have a writer without an answer in `applied`.
    unanswered_lives: BTreeSet<u64>,
}

impl<O, J> Default for PendingCommit<O, J> {
    fn default() -> Self {
        PendingCommit {
            applied: Vec::new(),
            log: LogBatch::default(),
            jobs: Vec::new(),
            upto: 0,
            synced: false,
            has_reader: false,
            needed: false,
            unanswered_lives: BTreeSet::new(),
        }
    }
}

impl<O, J> PendingCommit<O, J> {
    /// Adds the result of applied entries. Returns the answers that the peer with this life may
    /// give at once. The others stay in the result. `committing` is the commit in progress.
    pub fn add(
        &mut self,
        committing: Option<&Self>,
        life: u64,
        mut result: ApplyResult<O>,
    ) -> Answers {
        let waits = |commit: &Self| commit.unanswered_lives.contains(&life);
        let earlier_waits = waits(self) || committing.is_some_and(waits);
        let mut answers = Vec::new();
        if result.outcomes.is_empty() && !earlier_waits {
            answers = mem::take(&mut result.entries);
        } else {
            self.unanswered_lives.insert(life);
        }
        self.applied.push((result.region, life, result));
        answers
    }

    /// Returns the answers that waited only for the commit before this one, with their region and
    /// life. Call this when that commit is complete and its writers are answered.
    pub fn release(&mut self) -> Vec<(RegionId, Life, Answers)> {
        self.unanswered_lives.clear();
        let mut released = Vec::new();
        for (region, life, result) in mem::take(&mut self.applied) {
            let answers = self.add(None, life, result);
            if !answers.is_empty() {
                released.push((region, life, answers));
            }
        }
        released
    }

    /// Returns true if any work would be delayed if the commit were postponed.
    pub(super) fn is_urgent(&self) -> bool {
        self.has_reader
            || self.needed
            || self.synced
            || !self.unanswered_lives.is_empty()
            || !self.jobs.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(index: u64, admin: bool) -> ApplyResult<()> {
        let (entries, outcomes) = (vec![(index, 1, Ok(Box::default()))], vec![(); admin.into()]);
        ApplyResult { region: 1, applied_index: index, entries, outcomes, written: 0 }
    }

    #[test]
    fn writers_wait_behind_an_admin_command_of_their_own_peer() {
        let (mut first, mut second) =
            (PendingCommit::<(), ()>::default(), PendingCommit::default());
        assert_eq!(first.add(None, 1, result(1, false)).len(), 1);
        assert!(!first.is_urgent());
        assert!(first.add(None, 1, result(2, true)).is_empty());
        assert!(first.is_urgent());

        for (index, admin) in [(3, false), (4, true), (5, false)] {
            assert!(second.add(Some(&first), 1, result(index, admin)).is_empty());
        }
        assert_eq!(second.add(Some(&first), 2, result(9, false)).len(), 1, "another peer");

        let released = second.release().into_iter().flat_map(|(_, _, answers)| answers);
        assert_eq!(released.map(|(index, ..)| index).collect::<Vec<_>>(), [3]);
        assert!(second.add(None, 1, result(6, false)).is_empty(), "entry 4 still waits");
    }
}
