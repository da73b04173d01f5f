//! The durable Raft log: one file for all peers of a store.
//!
//! Consensus addresses entries by index. A disk needs an fsync, which takes milliseconds even for
//! little data. So everything that the peers write in one round of the store's loop goes into one
//! [`LogBatch`], and one commit makes it durable: entries, hard states, and removals. The batch is
//! a list of plain [`LogOp`]s. A log-writer thread commits it in the server, and a job does so in
//! the simulator. Both need only the list and a [`LogStore`].
//!
//! # Contract of a [`LogStore`]
//!
//! - [`LogStore::commit`] is atomic: after a crash, the whole batch is there or none of it. With
//!   `batch.sync`, this commit and all earlier ones are durable on return. Without it, the commit
//!   becomes durable with the next one that syncs.
//! - Operations take effect in their order, and can be read at once.
//! - After `Append` of entries `from..=to`, the log ends with `to`. An old, longer tail is removed,
//!   whatever it contains. Otherwise a restart would find entries of two histories, and vote by the
//!   older one.
//!
//! [`RedbLog`] keeps the log in a B-tree, which is sufficient. [`WalLog`] adds a journal, which is
//! faster.

mod journal;
mod recent;
mod redb;
mod wal;

use prost::Message as _;
use proto::eraftpb::Entry;
use proto::raft_serverpb::RaftLocalState;
use standalone::engine::Engine;

pub use redb::RedbLog;
pub use wal::WalLog;

use crate::Result;

/// A change of a region's log.
#[derive(Debug, Clone, PartialEq)]
pub enum LogOp {
    /// Replaces all entries from the first new index on. The entries are consecutive, and there is
    /// at least one.
    Append { region: u64, entries: Vec<Entry> },
    /// Sets the term, vote, commit index and last index.
    State { region: u64, state: RaftLocalState },
    /// Allows the removal of entries up to this index. Some of them may stay for a while, but no
    /// peer reads them.
    Compact {
        region: u64,
        /// The last index that is no longer needed.
        index: u64,
    },
    /// Removes all entries and the state.
    Clear { region: u64 },
}

/// Changes that become durable together.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LogBatch {
    /// The operations, in the order in which they take effect.
    pub ops: Vec<LogOp>,
    /// True if a peer waits until the batch is durable. The commit then includes an fsync.
    pub sync: bool,
}

impl LogBatch {
    /// Returns true if there is nothing to commit.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Returns the size of the data in the new entries, in bytes.
    pub fn bytes(&self) -> u64 {
        let entries = self.ops.iter().flat_map(|op| match op {
            LogOp::Append { entries, .. } => &entries[..],
            _ => &[],
        });
        entries.map(|entry| entry.data.len() as u64).sum()
    }

    /// Appends the operations of `later`.
    pub fn merge(&mut self, later: LogBatch) {
        self.ops.extend(later.ops);
        self.sync |= later.sync;
    }
}

/// A durable store of Raft logs. The module's documentation has the contract.
pub trait LogStore: Send + Sync + 'static {
    /// Commits a batch. An empty batch does nothing.
    ///
    /// # Errors
    /// Any error of the disk. It is then unknown which part of the batch is durable, so the store
    /// must stop.
    fn commit(&self, batch: &LogBatch) -> Result<()>;

    /// Returns the state of a region's peer, or `None` if there never was one.
    ///
    /// # Errors
    /// Any error of the disk, and damage.
    fn state(&self, region: u64) -> Result<Option<RaftLocalState>>;

    /// Returns the entries `low..high`, limited to `max_size` bytes from `low` on, but at least
    /// one.
    ///
    /// # Errors
    /// Any error of the disk, and damage. A missing entry is damage, because callers ask only for
    /// entries that exist.
    fn entries(&self, region: u64, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>>;

    /// Returns the approximate size of a region's entries in bytes, or 0 if it is unknown. Call
    /// this only at the start, because it may read all of them.
    ///
    /// # Errors
    /// Any error of the disk.
    fn size(&self, _region: u64) -> Result<u64> {
        Ok(0)
    }

    /// Carries out postponed removals. Returns the engine with the entries, so that the caller can
    /// shrink its file, or `None` if the log is busy or has no engine. Call this every few seconds.
    ///
    /// # Errors
    /// See [`commit`](Self::commit).
    fn reclaim(&self) -> Result<Option<Engine>> {
        Ok(None)
    }
}

/// Returns how many of the entries fit into `max_size` bytes. At least one does, if there is one.
pub(crate) fn fitting(entries: &[Entry], max_size: u64) -> usize {
    let mut size = 0;
    let over = entries.iter().position(|entry| {
        size += entry.encoded_len() as u64;
        size > max_size
    });
    over.map_or(entries.len(), |at| at.max(1))
}
