//! The storage of the log, as a seam.
//!
//! Raft keeps only the newest part of the log in memory: the entries that are not in the storage
//! yet ([`Unstable`](crate::unstable::Unstable)). It reads everything before that from the storage.
//! Raft never writes. A [`Ready`](crate::Ready) says what to write, and the driver writes it. Then
//! [`advance_append_async`](crate::RawNode::advance_append_async) tells Raft that it can read the
//! data from the storage.
//!
//! Readable is not durable. A storage may keep written data in a buffer, as long as it can read it
//! back. The driver calls [`on_persist_ready`](crate::RawNode::on_persist_ready) when the disk has
//! the data. Because of this difference, a leader can send entries to its followers while its own
//! disk still writes.
//!
//! A log starts after its *truncated* entry, the last one that exists only in a snapshot. The
//! storage still knows the term of that entry, because the append of the next entry must name it:
//!
//! ```text
//!    1  2  3  4 | 5  6  7  8 | 9  10        first_index = 5, term(4) is known, term(3) is Compacted
//!    compacted  | storage    | unstable     last_index = 8 (the storage's), 10 (the log's)
//! ```

use proto::eraftpb::{ConfState, Entry, HardState, Snapshot};

use crate::error::StorageError;

/// The state that a node reads when it starts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RaftState {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// The members as of the last applied entry.
    pub conf_state: ConfState,
}

/// Read access to the log. It belongs to one node. Only that node's driver changes it.
///
/// # Contract
///
/// - When a Ready is advanced, its data is readable. Its snapshot has replaced the whole log. Its
///   entries have replaced the log from the index of the first one on.
/// - `term(i)` works for `first_index() - 1 ..= last_index()`, and `entries` for `first_index() ..=
///   last_index()`.
/// - The storage may drop entries from the front at any time, but only applied ones.
/// - Any error other than `Compacted` and `SnapshotTemporarilyUnavailable` means damage and stops
///   the node.
pub trait Storage {
    /// Returns the stored state. Called once, when the node starts.
    fn initial_state(&self) -> Result<RaftState, StorageError>;

    /// Returns the entries `low..high`, but stops before their encoded size exceeds `max_size`
    /// bytes. Returns at least one entry.
    ///
    /// # Errors
    /// `Compacted` if `low < first_index()`; `Unavailable` if `high > last_index() + 1`.
    fn entries(&self, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>, StorageError>;

    /// Returns the term of an entry, or of the truncated entry.
    ///
    /// # Errors
    /// `Compacted` before the truncated entry, `Unavailable` after the last entry.
    fn term(&self, index: u64) -> Result<u64, StorageError>;

    /// Returns the index after the truncated entry. It is 1 in a log that was never compacted.
    fn first_index(&self) -> Result<u64, StorageError>;

    /// Returns the index of the last entry, or `first_index() - 1` if there is none.
    fn last_index(&self) -> Result<u64, StorageError>;

    /// Returns a snapshot at index `at_least` or later, to be sent to node `to`.
    ///
    /// Its data, its index and its `conf_state` must be from the same moment. If the index is newer
    /// than the data, the receiver loses writes.
    ///
    /// # Errors
    /// `SnapshotTemporarilyUnavailable` if there is no such snapshot yet. The node asks again after
    /// the next answer from `to`.
    fn snapshot(&self, at_least: u64, to: u64) -> Result<Snapshot, StorageError>;
}
