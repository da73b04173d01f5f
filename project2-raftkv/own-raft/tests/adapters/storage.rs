//! A storage in memory that can be compacted. `MemStorage::compact` is a hole of the other track.

use proto::eraftpb::{Entry, Snapshot};
use raftcore::{MemStorage, RaftState, Storage, StorageError};

/// A log whose entries up to `compacted` are hidden.
pub struct Memory {
    pub log: MemStorage,
    compacted: u64,
}

impl Memory {
    pub fn new(state: RaftState, truncated: (u64, u64), entries: Vec<Entry>) -> Self {
        Memory { log: MemStorage::restored(state, truncated, entries), compacted: 0 }
    }

    pub fn compact(&mut self, index: u64) {
        self.compacted = self.compacted.max(index);
    }
}

impl Storage for Memory {
    fn initial_state(&self) -> Result<RaftState, StorageError> {
        self.log.initial_state()
    }

    fn entries(&self, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>, StorageError> {
        self.log.entries(low, high, max_size)
    }

    fn term(&self, index: u64) -> Result<u64, StorageError> {
        self.log.term(index)
    }

    fn first_index(&self) -> Result<u64, StorageError> {
        Ok(self.log.first_index()?.max(self.compacted + 1))
    }

    fn last_index(&self) -> Result<u64, StorageError> {
        self.log.last_index()
    }

    fn snapshot(&self, at_least: u64, to: u64) -> Result<Snapshot, StorageError> {
        self.log.snapshot(at_least, to)
    }
}
