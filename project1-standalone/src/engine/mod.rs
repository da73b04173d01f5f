//! The storage engine: redb with one table per column family.
//!
//! A *column family* (CF) is a separate key space in one database. A batch can write to several of
//! them atomically. TiKV keeps data in `default`, locks in `lock` and commit records in `write`,
//! and tunes RocksDB for each of them. In redb a column family is a table.
//!
//! There are three types:
//!
//! - [`Engine`] opens a database (in a directory, in memory, or on any `redb::StorageBackend`) and
//!   commits a [`WriteBatch`] with a chosen [`Durability`].
//! - [`Snapshot`] is a redb read transaction. It shows one state of the database, unchanged by
//!   later writes. Readers and the writer never wait for each other.
//! - [`Cursor`] walks over a range of a snapshot, forwards or backwards, and can
//!   [`seek`](Cursor::seek).
//!
//! # Invariants
//!
//! - A batch becomes visible as a whole, and durable as a whole.
//! - There is one writer at a time, because redb serialises write transactions. A commit costs one
//!   fsync, whatever its size. So many small writes are fast only if they are merged into one
//!   batch.
//! - A commit with [`Durability::None`] is visible at once, and durable with the next `Immediate`
//!   commit. After a crash the database has the state of the last durable commit.
//! - A page that has changed in the file is never used. After such a page, a failed write or a
//!   failed sync, the engine refuses all work ([`Engine::check`]).
//!
//! Why redb and not RocksDB: students need no C++ compiler, copy-on-write pages make commits
//! crash-safe, and the simulator can replace the `StorageBackend` with a disk that crashes. The
//! costs are the single writer, and a whole page written for each small change.

mod batch;
mod cursor;
mod long_values;
mod measure;
mod open;
mod snapshot;
mod table;
mod upkeep;

use std::sync::Arc;

pub use batch::WriteBatch;
pub use cursor::{Cursor, Direction, KeyCursor};
pub use long_values::MIN_LONG_VALUE_BYTES;
pub use measure::RangeSize;
pub use open::{Options, sync_dir};
pub use snapshot::Snapshot;
pub use upkeep::expiry::ExpiryCheck;
pub use upkeep::file::drop_cached_pages;
pub use upkeep::replace::{database_exists, replace_file};
pub use upkeep::shrink::WasteCheck;

use crate::{Error, Result};
use upkeep::{BeforeStep, Current, Shared};

/// The name of a column family.
pub type CfName = &'static str;

/// The column family of data.
pub const CF_DEFAULT: CfName = "default";
/// The column family of transactions' locks.
pub const CF_LOCK: CfName = "lock";
/// The column family of transactions' commit records.
pub const CF_WRITE: CfName = "write";

/// The maximum number of column families of an engine.
pub const MAX_CFS: usize = 4;

/// The column families that clients may name.
pub const DATA_CFS: [CfName; 3] = [CF_DEFAULT, CF_LOCK, CF_WRITE];

/// Returns the column family that a client's request names. The empty name means `default`.
///
/// # Errors
/// [`Error::UnknownCf`] if the name is not in [`DATA_CFS`].
pub fn parse_cf(name: &str) -> Result<CfName> {
    if name.is_empty() {
        return Ok(CF_DEFAULT);
    }
    DATA_CFS.into_iter().find(|&cf| cf == name).ok_or_else(|| Error::UnknownCf(name.to_owned()))
}

/// The point at which a commit becomes safe from a power failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// Durable when [`Engine::write`] returns. Costs one fsync.
    Immediate,
    /// Durable with the next `Immediate` commit. Costs no fsync.
    None,
}

type Table = redb::ReadOnlyTable<&'static [u8], &'static [u8]>;
type Guard = redb::OwnedAccessGuard<&'static [u8]>;
type TableDefinition = redb::TableDefinition<'static, &'static [u8], &'static [u8]>;

fn definition(cf: CfName) -> TableDefinition {
    TableDefinition::new(cf)
}

/// An open database. Clones share it.
#[derive(Clone)]
pub struct Engine {
    shared: Arc<Shared>,
    cfs: Arc<[CfName]>,
    before_step: Option<Arc<BeforeStep>>,
}

impl Engine {
    /// Commits `batch` atomically. An empty batch does nothing, not even an fsync.
    ///
    /// # Errors
    /// [`Error::UnknownCf`] if this engine was opened without a column family of the batch: nothing
    /// was written. [`Error::Io`] or [`Error::Corrupt`] if the disk or its contents failed: the
    /// outcome is unknown until the engine is reopened.
    pub fn write(&self, batch: &WriteBatch, durability: Durability) -> Result<()> {
        if batch.is_empty() {
            return Ok(());
        }
        self.begin_write(durability)?.write(batch)
    }

    /// Returns a snapshot of the current data.
    ///
    /// # Errors
    /// [`Error::Io`] or [`Error::Corrupt`].
    pub fn snapshot(&self) -> Result<Snapshot> {
        Snapshot::new(&*self.begin_read()?, self.cfs.clone())
    }
}
