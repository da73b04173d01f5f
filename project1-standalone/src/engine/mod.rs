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
mod checksums;
mod cursor;
mod expiry;
mod file;
mod measure;
mod open;
mod replace;
mod saved;
mod shrink;
mod snapshot;

use std::panic::RefUnwindSafe;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

pub use batch::WriteBatch;
pub use cursor::{Cursor, Direction};
pub use expiry::ExpiryCheck;
pub use file::drop_cached_pages;
pub use measure::RangeSize;
pub use open::{Options, sync_dir};
pub use replace::{database_exists, replace_file};
pub use shrink::WasteCheck;
pub use snapshot::Snapshot;

use crate::{Error, Result};
use shrink::Shrink;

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

type BeforeStep = dyn Fn(bool) + Send + Sync + RefUnwindSafe;

/// The state of an engine. The locks are for [`Engine::shrink`], which replaces the file while it
/// is in use.
struct Shared {
    current: RwLock<Current>,
    /// Locked during each write.
    shrink: Mutex<Shrink>,
    shrinking: AtomicBool,
    /// The path and the options, if the database is in a file.
    file: Option<(PathBuf, Options)>,
    damage: checksums::Damage,
    /// No raw value expires before this second; see [`ExpiryCheck`].
    next_expiry: AtomicU64,
}

/// The database that new snapshots read, or the copy that will replace it.
struct Current {
    db: redb::Database,
    /// Counts the database's snapshots and cursors: each has a clone.
    readers: Arc<()>,
    /// The checksums of its file, if it has one.
    checksums: Option<Arc<checksums::Checksums>>,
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
        self.before_step.iter().for_each(|hook| hook(true));
        self.write_locked(&mut self.lock_writers(), batch, durability)
    }

    /// Returns a clone that calls `hook` before each commit (with true) and each snapshot (with
    /// false). Tests give it to a job, and do the work of other threads in the hook.
    #[must_use]
    pub fn before_each_step(
        &self,
        hook: impl Fn(bool) + Send + Sync + RefUnwindSafe + 'static,
    ) -> Self {
        Engine { before_step: Some(Arc::new(hook)), ..self.clone() }
    }

    fn write_locked(
        &self,
        shrink: &mut Shrink,
        batch: &WriteBatch,
        durability: Durability,
    ) -> Result<()> {
        self.check()?;
        self.commit(&self.current(), batch, durability)?;
        self.shared.next_expiry.fetch_min(expiry::first_of(batch.puts()), Ordering::SeqCst);
        if let Shrink::Copying(copy) = &*shrink
            && let Err(error) = self.commit(copy, batch, Durability::None)
        {
            *shrink = Shrink::Failed(error);
        }
        Ok(())
    }

    fn commit(&self, to: &Current, batch: &WriteBatch, durability: Durability) -> Result<()> {
        let failed = |e: redb::Error| open::storage_error("commit a batch", e);
        let mut transaction = to.db.begin_write().map_err(|e| failed(e.into()))?;
        if durability == Durability::Immediate {
            // Otherwise redb reads every page after a crash, to find the free ones.
            transaction.set_quick_repair(to.checksums.as_ref().is_some_and(|c| c.are_saved()));
        }
        transaction
            .set_durability(match durability {
                Durability::Immediate => redb::Durability::Immediate,
                Durability::None => redb::Durability::None,
            })
            .map_err(|e| failed(e.into()))?;
        batch.apply(&transaction, &self.cfs)?;
        transaction.commit().map_err(|e| failed(e.into()))
    }

    /// Returns a snapshot of the current data.
    ///
    /// # Errors
    /// [`Error::Io`] or [`Error::Corrupt`].
    pub fn snapshot(&self) -> Result<Snapshot> {
        self.before_step.iter().for_each(|hook| hook(false));
        self.check()?;
        Snapshot::new(&self.current(), self.cfs.clone())
    }

    /// Checks that no thread has met a damaged page or a failing disk. A server calls this
    /// regularly, because the error of a call goes only to its client.
    ///
    /// # Errors
    /// [`Error::Corrupt`] or [`Error::Io`]: the server must stop.
    pub fn check(&self) -> Result<()> {
        self.shared.damage.get().map_or(Ok(()), |damage| Err(damage.clone()))
    }

    fn current(&self) -> RwLockReadGuard<'_, Current> {
        self.shared.current.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_writers(&self) -> MutexGuard<'_, Shrink> {
        self.shared.shrink.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
