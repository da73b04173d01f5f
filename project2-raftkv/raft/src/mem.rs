//! A [`Storage`] in memory, for the tests and the example. It is also a short, complete example of
//! a storage. Project 2B has the durable one.

use proto::eraftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};

use crate::error::StorageError;
use crate::storage::{RaftState, Storage};
use crate::wire::{copy_of, fitting};
use crate::{Index, Term};

/// A log, a hard state and a snapshot in memory.
///
/// # Invariants
///
/// - `entries[i].index == truncated.0 + 1 + i`.
/// - If there is a snapshot to send, its index is at least `truncated.0`.
#[derive(Debug, Clone, Default)]
pub struct MemStorage {
    state: RaftState,
    /// Index and term of the last entry that was removed from the front of `entries`.
    truncated: (Index, Term),
    entries: Vec<Entry>,
    snapshot: Option<Snapshot>,
}

impl MemStorage {
    /// Creates an empty log in a group of these voters.
    pub fn new(voters: &[u64]) -> Self {
        let conf_state = ConfState { voters: voters.to_vec(), ..Default::default() };
        let state = RaftState { conf_state, ..Default::default() };
        MemStorage { state, ..Default::default() }
    }

    /// Creates the storage of a restarted node from its stored state, the index and term of its
    /// truncated entry, and the entries after that.
    pub fn restored(state: RaftState, truncated: (Index, Term), entries: Vec<Entry>) -> Self {
        MemStorage { state, truncated, entries, snapshot: None }
    }

    /// Stores the hard state of a Ready.
    pub fn set_hard_state(&mut self, hard_state: HardState) {
        self.state.hard_state = hard_state;
    }

    /// Stores the members after a membership change was applied. Later snapshots contain them.
    pub fn set_conf_state(&mut self, conf_state: ConfState) {
        self.state.conf_state = conf_state;
    }

    /// Stores the entries of a Ready. They replace the log from the index of the first one on.
    ///
    /// # Errors
    /// `Unavailable` if there is a gap between the log and the entries, `Compacted` if they begin
    /// before the log.
    pub fn append(&mut self, entries: Vec<Entry>) -> Result<(), StorageError> {
        let Some(first) = entries.first() else { return Ok(()) };
        let keep = self.position(first.index)?;
        if keep > self.entries.len() {
            return Err(StorageError::Unavailable);
        }
        self.entries.truncate(keep);
        self.entries.extend(entries);
        Ok(())
    }

    /// Installs the snapshot of a Ready. The log is empty afterwards.
    pub fn apply_snapshot(&mut self, snapshot: Snapshot) {
        let meta = snapshot.metadata.clone().unwrap_or_default();
        self.truncated = (meta.index, meta.term);
        self.state.conf_state = meta.conf_state.unwrap_or_default();
        self.state.hard_state.commit = self.state.hard_state.commit.max(meta.index);
        self.entries.clear();
        self.snapshot = Some(snapshot);
    }

    /// Stores a snapshot to send: `data` is the state machine after entry `index`, which is
    /// applied. The snapshot can be used until the log is compacted beyond it.
    ///
    /// # Errors
    /// `Compacted` or `Unavailable` if the log does not know the entry's term.
    pub fn create_snapshot(&mut self, index: u64, data: bytes::Bytes) -> Result<(), StorageError> {
        let metadata = SnapshotMetadata {
            conf_state: Some(self.state.conf_state.clone()),
            index,
            term: self.term(index)?,
        };
        self.snapshot = Some(Snapshot { data, metadata: Some(metadata) });
        Ok(())
    }

    /// Removes the entries up to `index`, which is applied. Does nothing if they were already
    /// removed.
    ///
    /// The log then starts at `index + 1`. The term of entry `index` stays known, because an append
    /// that starts at the next entry must name it.
    ///
    /// # Errors
    /// `Unavailable` if the log ends before `index`.
    pub fn compact(&mut self, index: u64) -> Result<(), StorageError> {
        // BEGIN SOLUTION 2CA.compact
        // A late request is not a failure, but `term` would report `Compacted` for it.
        if index <= self.truncated.0 {
            return Ok(());
        }
        // Read the term while the entry exists. This also refuses an index beyond the end, for
        // which `drain` would panic.
        let term = self.term(index)?;
        // Remove entry `index`, too. The remaining log starts at `index + 1`.
        let gone = self.position(index + 1)?;
        self.entries.drain(..gone);
        self.truncated = (index, term);
        Ok(())
        // END SOLUTION
    }

    /// Returns the position in `entries` of the entry with this index, which may be beyond the end.
    fn position(&self, index: u64) -> Result<usize, StorageError> {
        let offset = index.checked_sub(self.truncated.0 + 1).ok_or(StorageError::Compacted)?;
        usize::try_from(offset).map_err(|_| StorageError::Unavailable)
    }
}

impl Storage for MemStorage {
    fn initial_state(&self) -> Result<RaftState, StorageError> {
        Ok(self.state.clone())
    }

    fn entries(&self, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>, StorageError> {
        let (low, high) = (self.position(low)?, self.position(high)?);
        let range = self.entries.get(low..high).ok_or(StorageError::Unavailable)?;
        Ok(copy_of(&range[..fitting(range, max_size)]))
    }

    fn term(&self, index: u64) -> Result<u64, StorageError> {
        if index == self.truncated.0 {
            return Ok(self.truncated.1);
        }
        let entry = self.entries.get(self.position(index)?);
        entry.map(|entry| entry.term).ok_or(StorageError::Unavailable)
    }

    fn first_index(&self) -> Result<u64, StorageError> {
        Ok(self.truncated.0 + 1)
    }

    fn last_index(&self) -> Result<u64, StorageError> {
        Ok(self.truncated.0 + self.entries.len() as u64)
    }

    fn snapshot(&self, at_least: u64, _to: u64) -> Result<Snapshot, StorageError> {
        self.snapshot
            .clone()
            .filter(|s| s.metadata.as_ref().is_some_and(|meta| meta.index >= at_least))
            .ok_or(StorageError::SnapshotTemporarilyUnavailable)
    }
}
