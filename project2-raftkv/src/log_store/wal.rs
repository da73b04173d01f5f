//! The log in redb, with a journal in front of it that makes commits fast.
//!
//! A durable commit of a B-tree writes seven or eight pages at different places of its file, even
//! for a hundred bytes of entries. So batches first go to a journal, with one write at its end and
//! one fsync. The table gets them later, thousands in one commit. The journal has a fixed size and
//! is written in place again and again. So its fsync never waits for the file system's metadata.
//!
//! ```text
//!   commit:  raft.wal  | epoch 7: [..] [..] [..] [new] | remains of epoch 6 ...
//!            memory      the same changes, merged for each region ([`Recent`])
//!   full:    raft.redb <- these changes, and "the journal has epoch 8", in one durable commit
//!            raft.wal  | epoch 8: [new] | remains of epoch 7 ...
//! ```
//!
//! The table decides which records are valid: those at the start of the journal that have its
//! epoch. So at every moment a batch counts exactly once, and old records need not be erased.
//! Moving the journal's batches into the table is called a *fold*. Folding a batch twice would do
//! no harm, because repeating a log's last changes in their order gives the same log.
//! [`journal`](super::journal) distinguishes a torn end from damage.
//!
//! A read takes the newest entries from memory, and older ones from the table. It never waits for a
//! commit, because the store's loop reads entries for followers that are behind, and must send
//! heartbeats in the meantime.
//!
//! # Invariants
//!
//! - Every committed batch is in the table, or in the journal *and* in `recent`.
//! - After a restart, the old epoch gets no new records. A crash may have kept an old record after
//!   a torn one, and this record must not follow a new one. So opening ends with a fold.
//!
//! Left out: folding on a separate thread. Under full load, a commit has to wait for a short
//! fold several times per second. TiKV's raft-engine never folds, because its journal is the
//! log, with an index in memory.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::eraftpb::Entry;
use proto::raft_serverpb::RaftLocalState;
use redb::StorageBackend;
use standalone::engine::{CF_DEFAULT, Durability, Engine};

use super::journal::{Epoch, Journal, failed};
use super::recent::Recent;
use super::redb::{RedbLog, damaged};
use super::{LogBatch, LogStore, fitting};
use crate::error::Error;
use crate::{Result, keys};

/// The size of the records at which even a longer journal is folded, in bytes. It limits the memory
/// for [`Recent`], and the time for which a fold delays commits.
const MAX_UNFOLDED_BYTES: usize = 4 << 20;

/// The same limit as a number of entries. With small entries, their number decides the time.
const MAX_ENTRIES_BEFORE_FOLD: usize = 4 << 10;

/// A [`LogStore`] that has a table behind a journal.
pub struct WalLog {
    table: RedbLog,
    // Locked during a write and its fsync, because records are appended one after the other.
    journal: Mutex<Journal>,
    /// The changes that the table does not have yet. They have a separate lock, which is never held
    /// during a write. Only the holder of the journal's lock replaces them.
    recent: Mutex<Arc<Recent>>,
    /// The epoch of the journal at the last call of `reclaim`.
    reclaimed_epoch: AtomicU64,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl WalLog {
    /// Opens a table with its journal in `file`. If the table is new, creates the journal with
    /// space for `len` bytes of records. Otherwise folds the journal's records into the table.
    ///
    /// # Errors
    /// Any error of the disk, and [`Error::Corrupt`] if the table or the journal is damaged, or one
    /// of them is an older copy.
    pub fn open(table: RedbLog, file: impl StorageBackend, len: usize) -> Result<Self> {
        let epoch = table.epoch()?;
        let (journal, left) = if let Some(epoch) = epoch {
            Journal::open(file, len, epoch)?
        } else {
            let created = Journal::create(file, len);
            (created.map_err(failed("make the log's journal"))?, LogBatch::default())
        };
        let mut recent = Recent::default();
        recent.add(&left.ops);
        let log = WalLog {
            table,
            journal: Mutex::new(journal),
            recent: Mutex::new(Arc::new(recent)),
            reclaimed_epoch: AtomicU64::new(0),
        };
        log.fold(&mut lock(&log.journal))?;
        if epoch.is_some() {
            // A copy of the journal from before this start could pass for an empty journal of the
            // next epoch, whose mark may be prepared or still unwritten. So skip that epoch.
            log.fold(&mut lock(&log.journal))?;
        }
        Ok(log)
    }

    /// Writes all recent changes to the table, and starts a new epoch of the journal.
    fn fold(&self, journal: &mut Journal) -> Result<()> {
        journal.prepare_next().map_err(failed("write the log's journal"))?;
        // Readers find the changes here until the table has them.
        let recent = lock(&self.recent).clone();
        // After a failure, the table may name either epoch. A full journal accepts no record that
        // a restart could then ignore.
        journal.end = journal.len;
        self.table.fold(&recent, journal.epoch + 1)?;
        *lock(&self.recent) = Arc::default();
        journal.begin_next();
        Ok(())
    }
}

impl LogStore for WalLog {
    fn commit(&self, batch: &LogBatch) -> Result<()> {
        if batch.is_empty() {
            return Ok(());
        }
        let mut journal = lock(&self.journal);
        let mut record = journal.record(batch);
        let long = journal.end >= MAX_UNFOLDED_BYTES
            || lock(&self.recent).added_entries >= MAX_ENTRIES_BEFORE_FOLD;
        if long || journal.end + record.len() > journal.len {
            self.fold(&mut journal)?;
            if record.len() > journal.len {
                return self.table.commit(batch);
            }
            // The fold has changed the epoch.
            record = journal.record(batch);
        }
        journal.append(&record, batch.sync).map_err(failed("write the log's journal"))?;
        // No fold is under way, because it would hold the journal's lock. So this copies nothing.
        Arc::make_mut(&mut lock(&self.recent)).add(&batch.ops);
        Ok(())
    }

    fn size(&self, region: u64) -> Result<u64> {
        // Opening ends with a fold, so at the start the table has all entries.
        self.table.size(region)
    }

    fn reclaim(&self) -> Result<Option<Engine>> {
        let mut journal = lock(&self.journal);
        // A busy journal is folded whenever it is full, and its table needs its free pages again.
        if self.reclaimed_epoch.swap(journal.epoch, Ordering::Relaxed) != journal.epoch {
            return Ok(None);
        }
        if lock(&self.recent).has_removals() {
            self.fold(&mut journal)?;
            self.reclaimed_epoch.store(journal.epoch, Ordering::Relaxed);
        }
        self.table.reclaim()
    }

    fn state(&self, region: u64) -> Result<Option<RaftLocalState>> {
        let (known, state) = lock(&self.recent).state(region);
        if known { Ok(state) } else { self.table.state(region) }
    }

    fn entries(&self, region: u64, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>> {
        // Look at the recent changes first: a fold may put them into the table at any time.
        let recent = lock(&self.recent).entries(region, low, high, max_size);
        if low < recent.from && recent.cleared {
            return Err(damaged(region, &format!("entry {low} was removed")));
        }
        let mut found = self.table.entries(region, low, recent.from, max_size)?;
        if low + found.len() as u64 == recent.from {
            found.extend(recent.entries);
        }
        found.truncate(fitting(&found, max_size));
        Ok(found)
    }
}

impl RedbLog {
    /// Returns the epoch of this table's journal, or `None` if it never had one.
    fn epoch(&self) -> Result<Option<Epoch>> {
        let view = self.engine.snapshot()?;
        let number = |key: &[u8]| -> Result<Option<u64>> {
            let Some(bytes) = view.get(CF_DEFAULT, key)? else { return Ok(None) };
            let bytes =
                bytes.try_into().map_err(|_| Error::Corrupt("the journal's epoch".into()))?;
            Ok(Some(u64::from_be_bytes(bytes)))
        };
        let marked = number(&keys::JOURNAL_MARKED_KEY)?;
        let epoch = number(&keys::JOURNAL_EPOCH_KEY)?;
        // The first release writes no marks, and does not change the key that a later release has
        // left.
        Ok(epoch.map(|number| Epoch { number, marked: marked == Some(number) }))
    }

    /// Writes these changes in a durable commit, which starts this epoch of the journal.
    fn fold(&self, recent: &Recent, epoch: u64) -> Result<()> {
        let mut writes = self.prepare(&recent.ops())?;
        writes.put(CF_DEFAULT, keys::JOURNAL_EPOCH_KEY, epoch.to_be_bytes());
        writes.put(CF_DEFAULT, keys::JOURNAL_MARKED_KEY, epoch.to_be_bytes());
        Ok(self.engine.write(&writes, Durability::Immediate)?)
    }
}

#[cfg(test)]
mod tests;
