//! The central interface of the course: write a batch, or open a reader.
//!
//! Handlers depend on [`Storage`] alone. In this project, the storage is an engine on one disk
//! ([`StandaloneStorage`]) or a map in memory ([`MemStorage`]). In project 2 a write first goes
//! through a replicated log, and in project 3 to one of many regions. Both methods are `async`
//! because those implementations wait for a majority. The ones here have nothing to wait for.
//!
//! # The contract
//!
//! - [`Storage::write`] is all or nothing. If it returns `Ok`, the batch is durable, and every
//!   reader opened later sees it. If it returns a *definite* error
//!   ([`Error::is_definite`](crate::Error::is_definite)), the write did not happen and never will.
//!   After any other error it may have happened, or may still happen.
//! - A batch has at most [`MAX_BATCH_LEN`] bytes. A storage may refuse a larger one, and then it
//!   writes nothing. Code that builds its own batches splits them. A client's batch is never split,
//!   because the client relies on all or nothing.
//! - A reader sees every write that was acknowledged before the call of [`Storage::reader`]. It
//!   sees no write that starts after the reader was returned.
//! - Both futures may be dropped before they complete. A dropped write has the same uncertain
//!   outcome as an indefinite error.
//!
//! The `Context` comes from the request. It names the region and the epoch that the client believes
//! to be current. A storage without regions ignores it.
//!
//! # Why a reader has a term
//!
//! Some handlers read, compute and then write, such as compare-and-swap. In a replicated store,
//! such a handler could read under one leader and write under the next. It would then undo a write
//! that it never saw. So a reader has the term in which it was opened, and the handler copies this
//! term into the context of its write. A peer refuses a write from another term. Latches cannot
//! prevent this, because they exist on one machine only.

mod engine_reader;
mod mem;
mod size;
mod standalone;

use std::future::Future;

use proto::kvrpcpb::Context;

use crate::Result;
use crate::engine::{CfName, Direction};
use crate::keys::KeyRange;

pub use engine_reader::EngineReader;
pub use mem::{MemReader, MemStorage};
pub use size::MAX_BATCH_LEN;
pub use standalone::StandaloneStorage;

/// One change in a batch. Keys are engine keys ([`keys`](crate::keys)).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Modify {
    /// Sets `key` to `value`.
    Put {
        /// The column family.
        cf: CfName,
        key: Vec<u8>,
        /// The value. It may be empty, and an empty value differs from an absent key.
        value: Vec<u8>,
    },
    /// Removes `key`. The key may be absent.
    Delete {
        /// The column family.
        cf: CfName,
        key: Vec<u8>,
    },
    /// Removes every key in `range`.
    DeleteRange {
        /// The column family.
        cf: CfName,
        /// The range of keys.
        range: KeyRange,
    },
}

/// A store of data. The module's documentation has the contract.
pub trait Storage: Send + Sync + 'static {
    /// The reader that [`Storage::reader`] returns.
    type Reader: StorageReader;

    /// Writes `batch` as a whole, with its changes in order.
    ///
    /// # Errors
    /// See the contract in the module's documentation.
    fn write(
        &self,
        context: &Context,
        batch: Vec<Modify>,
    ) -> impl Future<Output = Result<()>> + Send;

    /// Opens a reader on the current data.
    ///
    /// # Errors
    /// The reader cannot be opened, for example because this replica is not the region's leader.
    fn reader(&self, context: &Context) -> impl Future<Output = Result<Self::Reader>> + Send;
}

/// A consistent view of the data, unchanged by later writes.
pub trait StorageReader: Send + 'static {
    /// Returns the value of `key`, or `None` if the key is absent.
    ///
    /// # Errors
    /// The column family is unknown, or the data on disk is damaged or cannot be read.
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// Returns a cursor over `range`. It starts before the first pair in its direction. It remains
    /// valid after the reader is dropped.
    ///
    /// The reader of a region limits the range to that region, at both ends.
    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor>;

    /// Checks that a scan of `range` starts in this reader's region. Without regions, every scan
    /// passes.
    ///
    /// Call this for a client's scan, before [`StorageReader::iter_cf`]. If a scan leaves the
    /// region, the client continues in the next region, so the far end of the range may be cut. If
    /// the near end were cut, the scan would skip keys, and the client would not notice.
    ///
    /// # Errors
    /// `KeyNotInRegion`: the client looks up the region again.
    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<()> {
        let _ = (range, direction);
        Ok(())
    }

    /// Returns the term in which this reader was opened, or 0 if the storage has no terms. The
    /// module's documentation explains its use.
    fn term(&self) -> u64 {
        0
    }
}

/// A position in a range. Each method has the contract of the same method of
/// [`engine::Cursor`](crate::engine::Cursor).
pub trait Cursor: Send {
    /// Moves to the next pair in the cursor's direction. Returns false at the end of the range.
    ///
    /// # Errors
    /// The data on disk is damaged or cannot be read.
    fn advance(&mut self) -> Result<bool>;

    /// Moves to the first pair at or beyond `key` in the cursor's direction. Returns false if there
    /// is none.
    ///
    /// # Errors
    /// The data on disk is damaged or cannot be read.
    fn seek(&mut self, key: &[u8]) -> Result<bool>;

    /// Returns the key at the cursor's position.
    ///
    /// # Panics
    /// At the caller's line, if the last move did not return true.
    #[track_caller]
    fn key(&self) -> &[u8];

    /// Returns the value at the cursor's position.
    ///
    /// # Panics
    /// See [`Cursor::key`].
    #[track_caller]
    fn value(&self) -> &[u8];
}

/// A cursor of any storage.
pub type DynCursor = Box<dyn Cursor>;

impl Cursor for crate::engine::Cursor {
    fn advance(&mut self) -> Result<bool> {
        self.advance()
    }

    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.seek(key)
    }

    fn key(&self) -> &[u8] {
        self.key()
    }

    fn value(&self) -> &[u8] {
        self.value()
    }
}
