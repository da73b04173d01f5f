//! The replicated log: one sequence of entries, stored partly on disk and partly in memory.
//!
//! ```text
//!   first_index          applied     persisted   committed      last_index
//!        |                  |            |           |              |
//!   1..4 | 5   6   7   8    9   10   11  12   13    14   15   16   17
//!  (snap)|<------------- the storage ------------->|<-- unstable -->|
//! ```
//!
//! Three indexes move forward over the log:
//!
//! - `committed`: every future leader has the entries up to here (paper, 5.3 and 5.4). This is a
//!   fact about the group, and may be ahead of this node's disk.
//! - `persisted`: this node has the entries up to here on disk, and no unfinished write removes
//!   them. It concerns this node alone. Of the three, only this index can fall: a new leader may
//!   replace uncommitted entries.
//! - `applied`: the application has applied the entries up to here. An entry is handed out to be
//!   applied only when it is committed *and* persisted here. So after a restart, the state machine
//!   is never ahead of the log.
//!
//! # Invariants
//!
//! - `first_index - 1 <= committed <= last_index`
//! - `applied <= committed`
//! - `persisted < unstable.offset`: entries that are not in the storage yet cannot be durable
//! - Terms never fall from one entry to the next.
//!
//! Left out: raft-rs can apply entries that are not persisted yet
//! (`max_apply_unpersisted_log_limit`). That hides the latency of a slow disk, but breaks the rule
//! for `applied`.

use proto::eraftpb::{Entry, Snapshot, SnapshotMetadata};

use crate::error::{Error, Result, StorageError};
use crate::storage::Storage;
use crate::unstable::Unstable;
use crate::wire::{copy_of, fitting};
use crate::writes::Writes;

/// The replicated log.
#[derive(Debug)]
pub struct RaftLog<S> {
    pub(crate) store: S,
    pub(crate) unstable: Unstable,
    /// The writes that were handed out and are not known to be durable.
    pub(crate) writes: Writes,
    /// `first_index - 1 ..= last_index`; never falls.
    pub(crate) committed: u64,
    /// `0 .. unstable.offset`
    pub(crate) persisted: u64,
    /// `0 ..= committed`; never falls.
    pub(crate) applied: u64,
}

impl<S: Storage> RaftLog<S> {
    /// Opens the log of a restarted node. All its entries are durable. Entries that were applied or
    /// are in a snapshot are committed. A stored commit index beyond the end of the log is lowered
    /// to the last index. The leader will send it again.
    pub(crate) fn new(store: S, commit: u64, applied: u64) -> Result<Self> {
        let (truncated, last_index) = (store.first_index()? - 1, store.last_index()?);
        let applied = applied.max(truncated);
        if applied > last_index {
            return Err(Error::Config(format!(
                "entry {applied} was applied, but the log ends at {last_index}: the disk has lost entries"
            )));
        }
        Ok(RaftLog {
            unstable: Unstable::new(last_index, store.term(last_index)?),
            writes: Writes::default(),
            store,
            committed: commit.min(last_index).max(applied),
            persisted: last_index,
            applied,
        })
    }

    /// Returns the storage, to write to.
    pub fn mut_store(&mut self) -> &mut S {
        &mut self.store
    }

    /// Returns the index of the last entry. If the log is empty, returns the index of the last
    /// compacted entry.
    pub fn last_index(&self) -> u64 {
        self.unstable.last_index()
    }

    /// Returns the term of the last entry.
    pub fn last_term(&self) -> u64 {
        self.unstable.last_term()
    }

    /// Returns the last index that is known to be committed.
    pub fn committed(&self) -> u64 {
        self.committed
    }

    /// Returns the last index that is durable on this node.
    pub fn persisted(&self) -> u64 {
        self.persisted
    }

    /// Returns the last index that the application has applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the index of the first entry that was not compacted.
    pub fn first_index(&self) -> Result<u64> {
        match &self.unstable.snapshot {
            Some(snapshot) => Ok(place_of(snapshot).0 + 1),
            None => Ok(self.store.first_index()?),
        }
    }

    /// Returns the term of an entry, or `None` if the index is beyond the end or before the last
    /// compacted entry. Entries that a new leader has replaced are not in this log, even while the
    /// storage still holds them.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CA: The same holds for entries that a snapshot has replaced.
    ///
    /// # Errors
    /// Any error of the storage other than [`StorageError::Compacted`].
    pub fn term(&self, index: u64) -> Result<Option<u64>> {
        // BEGIN SOLUTION 2AB.maybe_append
        if index > self.last_index() {
            // The storage may still hold entries that a new leader has replaced. If one passed for
            // the base of an append, we would acknowledge entries that this log lacks.
            return Ok(None);
        }
        // Before the storage, which may have a replaced entry at the same index.
        if let Some(term) = self.unstable.term(index) {
            return Ok(Some(term));
        }
        // The storage still holds the log that the snapshot replaces. It would report the term of a
        // replaced entry, or an error for an index beyond its end.
        if self.unstable.snapshot.is_some() {
            return Ok(None);
        }
        match self.store.term(index) {
            Ok(term) => Ok(Some(term)),
            Err(StorageError::Compacted) => Ok(None),
            // Damage must not pass for a missing entry, or a follower would cut its log there and
            // lose entries that it has acknowledged.
            Err(damage) => Err(damage.into()),
        }
        // END SOLUTION
    }

    /// Returns whether this log has that entry. If so, it agrees with the sender's log on all
    /// earlier entries (Log Matching property; paper, 5.3).
    pub fn matches(&self, index: u64, term: u64) -> Result<bool> {
        Ok(self.term(index)? == Some(term))
    }

    /// Returns the entries from `low` on, as many as fit into `max_size` bytes, but at least one if
    /// there are any. Returns `None` if `low` is compacted.
    pub fn entries(&self, low: u64, max_size: u64) -> Result<Option<Vec<Entry>>> {
        let offset = self.unstable.offset;
        if low >= offset {
            let entries = self.unstable.from(low);
            return Ok(Some(copy_of(&entries[..fitting(entries, max_size)])));
        }
        if low < self.first_index()? {
            return Ok(None);
        }
        let mut entries = self.store.entries(low, offset, max_size)?;
        if entries.len() as u64 == offset - low && !self.unstable.entries.is_empty() {
            entries.extend_from_slice(&self.unstable.entries);
            entries.truncate(fitting(&entries, max_size));
        }
        Ok(Some(entries))
    }

    /// Appends a leader's own entry.
    #[track_caller]
    pub(crate) fn append(&mut self, entry: Entry) {
        debug_assert!(entry.index == self.last_index() + 1, "a leader only appends");
        self.unstable.entries.push(entry);
    }

    /// Adds a leader's entries to a follower's log (paper, figure 2). They are consecutive, and
    /// follow the base (`prev_index`, `prev_term`), which is not before the commit index.
    ///
    /// If this log lacks the base, changes nothing and returns `None`. Otherwise returns the index
    /// at which the message ends, and:
    ///
    /// - The log has the message's entries. A conflicting entry is gone, with all after it.
    /// - No other entry is removed: messages arrive late and twice, and the leader has counted the
    ///   acknowledged entries.
    /// - No new entry counts as `persisted`.
    /// - Entries up to `commit` are committed, as far as this message proves that the logs agree.
    pub(crate) fn maybe_append(
        &mut self,
        prev_index: u64,
        prev_term: u64,
        commit: u64,
        entries: Vec<Entry>,
    ) -> Result<Option<u64>> {
        // BEGIN SOLUTION 2AB.maybe_append
        // Figure 2, AppendEntries 2: without the base, the new entries would follow a gap or
        // another leader's entries, which we would then apply.
        if !self.matches(prev_index, prev_term)? {
            return Ok(None);
        }
        let last_new = prev_index + entries.len() as u64;
        // AppendEntries 3 and 4: skip the entries that this log has, and replace the log from the
        // first one that it lacks. Without skipping, a late short append would remove entries that
        // were acknowledged since.
        let mut known = 0;
        for entry in &entries {
            if !self.matches(entry.index, entry.term)? {
                break;
            }
            known += 1;
        }
        if known < entries.len() {
            let mut new = entries;
            let conflict = new[known].index;
            // A second guard: the base is not before the commit index, so a conflict is after it.
            if conflict <= self.committed {
                return Err(Error::Conflict { index: conflict, committed: self.committed });
            }
            // After a cut in the storage, the unstable part answers for the last entry that stays.
            // With a wrong term there, we would refuse an append that has this entry as its base.
            let (before, before_term) = match known {
                0 => (prev_index, prev_term),
                n => (new[n - 1].index, new[n - 1].term),
            };
            // From here on, the disk holds entries that are no longer in this log. If they still
            // counted, a Ready would hand out an old entry from the storage to be applied, or its
            // replacement before that is durable.
            self.persisted = self.persisted.min(before);
            new.drain(..known);
            self.unstable.replace_after(before, before_term, new);
        }
        // AppendEntries 5: commit only up to `last_new`. Later entries may be another leader's, and
        // we would apply them.
        self.commit_to(commit.min(last_new));
        Ok(Some(last_new))
        // END SOLUTION
    }

    /// Returns the index and the term of the last entry at or before `index` whose term is at most
    /// `term`. `index` may be beyond this log. Both sides of a refused append use this to skip
    /// whole terms at a time (paper, end of 5.3).
    ///
    /// The logs agree up to `floor`, so the search need not go below it. If it reaches an entry
    /// whose term is compacted, it returns that index with term 0, which means unknown.
    pub(crate) fn find_conflict_by_term(
        &self,
        index: u64,
        term: u64,
        floor: u64,
    ) -> Result<(u64, u64)> {
        // BEGIN SOLUTION 2AB.find_conflict_by_term
        // Beyond our end, `term` returns `None`, which would read as compacted. With that hint, the
        // leader would go back by only one entry per round trip.
        let mut at = index.min(self.last_index());
        // Terms never fall, so up to `index` the other log has no term above `term`. Our entries of
        // higher terms cannot be in it, and offering each would cost a round trip.
        while at > floor {
            match self.term(at)? {
                Some(ours) if ours <= term => return Ok((at, ours)),
                Some(_) => at -= 1,
                // All earlier terms are compacted, too, so searching on could find nothing.
                None => return Ok((at, 0)),
            }
        }
        // With the term, the leader can skip its own conflicting entries in one step.
        Ok((at, self.term(at)?.unwrap_or(0)))
        // END SOLUTION
    }

    /// Moves `committed` forward. A smaller index is ignored: it comes from a late message, or from
    /// a new leader that does not know the commit index yet. Returns whether `committed` has moved.
    #[track_caller]
    pub(crate) fn commit_to(&mut self, index: u64) -> bool {
        debug_assert!(index <= self.last_index(), "a log cannot be committed beyond its end");
        let forward = index > self.committed;
        self.committed = self.committed.max(index);
        forward
    }

    /// Returns the entries that are not in the storage yet.
    pub fn unstable_entries(&self) -> &[Entry] {
        &self.unstable.entries
    }

    /// Records that the storage can read back all entries up to this one. They may not be durable
    /// yet.
    pub fn stable_to(&mut self, index: u64, term: u64) {
        // `offset` is a lower bound: the write starts later if entries were replaced after its
        // Ready was taken.
        self.writes.begin(self.unstable.offset, (index, term));
        self.unstable.stable_to(index, term);
    }

    /// Records that the storage has installed this snapshot.
    pub(crate) fn stable_snapshot(&mut self, index: u64) {
        // Another snapshot may have arrived since.
        if self.unstable.snapshot.as_ref().is_some_and(|s| place_of(s).0 == index) {
            self.unstable.snapshot = None;
        }
    }

    /// Records that a write has finished, which ended with this entry. Returns whether `persisted`
    /// has moved.
    ///
    /// `persisted` promises that a restart finds this log's entries up to there. It rises to
    /// `index` if that is true now. Since the write began, a new leader may have replaced the
    /// entry. Another one may have brought it back, to be written again.
    pub(crate) fn maybe_persist(&mut self, index: u64, term: u64) -> Result<bool> {
        // BEGIN SOLUTION 2AB.maybe_persist
        // A report must not lower `persisted`, or durable entries would wait to be applied. An
        // unstable index was replaced since the write began. If it counted, a Ready would hand out
        // the storage's entry at that index to be applied, which may be another one.
        if index <= self.persisted || index >= self.unstable.offset {
            return Ok(false);
        }
        // A second guard: a replacement is either still unstable, or among the unfinished writes
        // that `on_persist_entries` has checked. Without any of these checks, it could be applied
        // before it is durable.
        if !self.matches(index, term)? {
            return Ok(false);
        }
        self.persisted = index;
        Ok(true)
        // END SOLUTION
    }

    /// Records that the snapshot at this index is durable.
    pub(crate) fn persist_snapshot(&mut self, index: u64) {
        // The snapshot was committed, so no leader can have replaced it.
        self.persisted = self.persisted.max(index);
    }

    /// Returns the next entries to apply: those after `since` that are committed and durable, as
    /// many as fit into `max_size` bytes.
    pub fn next_entries(&self, since: u64, max_size: u64) -> Result<Vec<Entry>> {
        if !self.has_next_entries(since) {
            return Ok(Vec::new());
        }
        let high = self.committed.min(self.persisted) + 1;
        Ok(self.store.entries(since + 1, high, max_size)?)
    }

    /// Returns whether there are entries to apply after `since`.
    pub fn has_next_entries(&self, since: u64) -> bool {
        self.committed.min(self.persisted) > since
    }

    /// Records that the application has applied all entries up to `index`.
    #[track_caller]
    pub fn applied_to(&mut self, index: u64) {
        assert!(
            index <= self.committed,
            "entry {index} cannot be applied: the commit index is {}",
            self.committed
        );
        self.applied = self.applied.max(index);
    }

    /// Replaces the whole log with a snapshot (paper, section 7), which the next Ready hands out.
    ///
    /// Its entries are committed at once, but applied only when the driver reports that. The disk
    /// still holds the old log. Only entries that certainly agree with the leader's may still count
    /// as `persisted`.
    pub(crate) fn restore(&mut self, snapshot: Snapshot) {
        // BEGIN SOLUTION 2CA.log_restore
        let (index, term) = place_of(&snapshot);
        // After the old commit index, the entries on disk may differ from the leader's, so they no
        // longer count. An append would lower `persisted`, too. But if this node were elected
        // first, it would count its own unwritten entries as copies, and commit them too early.
        self.persisted = self.persisted.min(self.committed);
        self.committed = index;
        self.unstable.restore(index, term, snapshot);
        // END SOLUTION
    }

    /// Returns a snapshot at index `at_least` or later for node `to`, or `None` if there is none
    /// yet.
    pub(crate) fn snapshot(&self, at_least: u64, to: u64) -> Result<Option<Snapshot>> {
        match self.store.snapshot(at_least, to) {
            // A snapshot from before the last compaction would leave a gap before the log.
            Ok(snapshot) if place_of(&snapshot).0 >= at_least => Ok(Some(snapshot)),
            Ok(_) | Err(StorageError::SnapshotTemporarilyUnavailable) => Ok(None),
            Err(damage) => Err(damage.into()),
        }
    }

    /// Panics if an invariant of the log is broken. Tests call this after each step.
    pub fn check_invariants(&self) {
        let (first, last) = (self.first_index().unwrap_or(u64::MAX), self.last_index());
        let (committed, persisted, applied) = (self.committed, self.persisted, self.applied);
        assert!(
            first <= committed + 1,
            "the log starts at {first}, but `committed` is only {committed}"
        );
        assert!(committed <= last, "`committed` is {committed}, but the log ends at {last}");
        assert!(
            applied <= committed,
            "`applied` is {applied}, but `committed` is only {committed}"
        );
        assert!(
            persisted < self.unstable.offset,
            "`persisted` is {persisted}, but the log from {} on is replaced or not written yet",
            self.unstable.offset
        );
        let (mut index, mut term) = (self.unstable.offset, self.unstable.base_term);
        for entry in &self.unstable.entries {
            assert!(entry.index == index, "entry {} is at the place of entry {index}", entry.index);
            assert!(entry.term >= term, "the term falls from {term} to {} at {index}", entry.term);
            (index, term) = (index + 1, entry.term);
        }
    }
}

/// Returns the index and term of the last entry that a snapshot contains.
pub fn place_of(snapshot: &Snapshot) -> (crate::Index, crate::Term) {
    snapshot
        .metadata
        .as_ref()
        .map_or((0, 0), |SnapshotMetadata { index, term, .. }| (*index, *term))
}
