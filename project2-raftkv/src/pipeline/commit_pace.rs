//! Decides when a server commits its applied data, and when it syncs it.
//!
//! A commit copies every page that it changes, and a sync writes them. So a key costs less if more
//! keys share a commit and a sync. Writers wait for neither, because the log has their data. But
//! readers wait for both. So a store has two speeds, and a new one starts with the second:
//!
//! | the store | commits at | a sync should take |
//! |---|---|---|
//! | had a waiting reader in the last five seconds | 128 KiB, or the next tick | [`SYNC_TIME_WITH_READERS`] |
//! | had none, like a follower or a store that is being loaded | 2 to 8 MiB, or [`QUIET_TICKS`] without new data | [`SYNC_TIME_IN_BULK`] |
//!
//! This file calls the second way *bulk*. It needs more free space, because old pages are free only
//! after a sync. So a store whose disk is getting full always works in the first way.
//!
//! Work that needs the data starts the commit at once, and so does a due sync: rule R5 limits the
//! age and the size of [unsynced](super::Unsynced) data. But the time of a sync depends on the disk
//! and on the keys. Random keys change a page each, and adjacent keys share one. So the store
//! measures its syncs, and adds one when more writes are unsynced than fit into the target time.
//!
//! In bulk, it also counts the changed pages. A limit that was learned from rising keys would
//! otherwise allow a sync of random keys to take so long that the disk seems to be stuck.
//!
//! The price is that the first readers after a pause may wait for one large commit and its sync.

use standalone::engine::WriteBatch;

use crate::limits::{BEHIND_BYTES, BEHIND_WRITES};
use crate::peer::Micros;

/// The size at which a store with readers commits its data, in bytes.
const COMMIT_BYTES_WITH_READERS: u64 = 128 << 10;

/// The same size in bulk, on a slow disk.
const COMMIT_BYTES_IN_BULK: u64 = 2 << 20;

/// A commit in bulk may be this many times as large, as long as it would fit into one sync.
const COMMIT_FACTOR_ON_FAST_DISK: usize = 4;

/// In bulk, this many times the usual bytes may be unsynced.
const UNSYNCED_FACTOR_IN_BULK: u64 = 16;

/// In bulk, the commit starts after this many ticks without new data. A busy store often has a
/// shorter pause, for example while its log is folded.
const QUIET_TICKS: u64 = 5;

/// The number of ticks after which a store no longer expects a reader.
const READER_TIMEOUT_TICKS: u64 = 100;

/// The time that a sync should take at most, if readers wait for it.
const SYNC_TIME_WITH_READERS: Micros = 120_000;

/// The same for a small file. There, further writes change the same or adjacent pages, so a later
/// sync takes hardly longer. With the usual time, the limit could settle where the store syncs all
/// the time.
const SYNC_TIME_OF_SMALL_FILE: Micros = 360_000;

/// The size up to which a file is small, in bytes.
const MAX_SMALL_FILE_BYTES: u64 = 128 << 20;

/// The same time in bulk. A follower may have to lead at any moment, so it is not much longer.
const SYNC_TIME_IN_BULK: Micros = 1_000_000;

/// The lowest limits. On a disk where even an empty sync is slow, more syncs would not help.
const MIN_WRITES_PER_SYNC: u64 = 256;
const MIN_PAGE_BYTES_PER_SYNC: u64 = 16 << 20;

/// What a server has measured about a commit of the data.
#[derive(Debug, Clone, Copy)]
pub enum CommitCost {
    /// After it, the file had this many bytes of changed pages that were not synced.
    Unsynced { page_bytes: u64 },
    /// It took this long. Before it, the file had `page_bytes` of changed pages.
    Synced { took: Micros, page_bytes: u64, file_bytes: u64 },
}

/// The amount of some unsynced work that fits into one sync.
#[derive(Debug, Clone, Copy)]
struct SyncLimit {
    amount: u64,
    min_amount: u64,
}

impl SyncLimit {
    fn new(min_amount: u64) -> Self {
        SyncLimit { amount: min_amount, min_amount }
    }

    /// Adjusts the limit after a sync of this amount. It at most doubles.
    fn learn(&mut self, synced: u64, took: Micros, target: Micros) {
        let fitting = (synced.saturating_mul(target) / took.max(1)).min(2 * synced);
        // A short sync never lowers the limit: it may only have had little to do.
        let least = if took > target { self.min_amount } else { self.amount };
        self.amount = fitting.max(least);
    }
}

/// The facts that decide whether the next commit can wait, and whether it is synced.
#[derive(Debug, Clone)]
pub struct CommitPace {
    /// The ticks for which the store still expects a reader.
    reader_ticks: u64,
    /// True while the disk has too little space for bulk.
    pub is_space_scarce: bool,
    /// The number of collected writes at the last tick.
    writes_at_last_tick: usize,
    /// The ticks since that number has changed.
    quiet_ticks: u64,
    /// True if a tick has asked for the commit.
    is_commit_due: bool,
    /// The work since the last sync began.
    unsynced_writes: u64,
    unsynced_page_bytes: u64,
    /// The number of writes that the last sync has covered.
    synced_writes: u64,
    writes_with_readers: SyncLimit,
    writes_in_bulk: SyncLimit,
    page_bytes_in_bulk: SyncLimit,
}

impl Default for CommitPace {
    fn default() -> Self {
        CommitPace {
            reader_ticks: 0,
            is_space_scarce: false,
            writes_at_last_tick: 0,
            quiet_ticks: 0,
            is_commit_due: false,
            unsynced_writes: 0,
            unsynced_page_bytes: 0,
            synced_writes: 0,
            writes_with_readers: SyncLimit::new(MIN_WRITES_PER_SYNC),
            writes_in_bulk: SyncLimit::new(MIN_WRITES_PER_SYNC),
            page_bytes_in_bulk: SyncLimit::new(MIN_PAGE_BYTES_PER_SYNC),
        }
    }
}

impl CommitPace {
    fn is_bulk(&self) -> bool {
        self.reader_ticks == 0 && !self.is_space_scarce
    }

    /// Handles a tick. `data` is the collected data.
    pub(super) fn tick(&mut self, data: &WriteBatch) {
        self.reader_ticks = self.reader_ticks.saturating_sub(1);
        let is_quiet = data.len() == self.writes_at_last_tick;
        self.quiet_ticks = if is_quiet { self.quiet_ticks + 1 } else { 0 };
        self.is_commit_due |= !self.is_bulk() || self.quiet_ticks >= QUIET_TICKS;
        self.writes_at_last_tick = data.len();
    }

    /// Returns true if the commit can wait for more data, as long as no work needs it.
    pub(super) fn can_wait(&self, data: &WriteBatch) -> bool {
        !self.is_commit_due
            && !self.is_behind(data)
            && (self.is_bulk() || data.bytes() < COMMIT_BYTES_WITH_READERS)
    }

    /// Returns true if the commit is as large as it should get. The driver then delays new entries.
    pub fn is_behind(&self, data: &WriteBatch) -> bool {
        if self.is_bulk() {
            let fits_into_sync = (data.len() as u64) < self.writes_in_bulk.amount;
            let factor = if fits_into_sync { COMMIT_FACTOR_ON_FAST_DISK } else { 1 };
            data.bytes() >= factor as u64 * COMMIT_BYTES_IN_BULK
                || data.len() >= factor * BEHIND_WRITES
        } else {
            data.bytes() >= BEHIND_BYTES || data.len() >= BEHIND_WRITES
        }
    }

    /// Returns true if a commit of this data should be synced, because a later sync would be long.
    pub(super) fn needs_sync(&self, data: &WriteBatch) -> bool {
        let writes = self.unsynced_writes + data.len() as u64;
        if self.is_bulk() {
            writes >= self.writes_in_bulk.amount
                || self.unsynced_page_bytes >= self.page_bytes_in_bulk.amount
        } else {
            writes >= self.writes_with_readers.amount
        }
    }

    /// Returns the factor by which the store may exceed its usual limit for unsynced bytes.
    pub(super) fn unsynced_factor(&self) -> u64 {
        if self.is_bulk() { UNSYNCED_FACTOR_IN_BULK } else { 1 }
    }

    /// Records the start of a commit. `has_reader` is true if a reader waits for it. Without data,
    /// there is no commit, and no reader waits.
    pub(super) fn begin_commit(&mut self, data: &WriteBatch, is_synced: bool, has_reader: bool) {
        (self.is_commit_due, self.writes_at_last_tick) = (false, 0);
        if data.is_empty() {
            return;
        }
        self.unsynced_writes += data.len() as u64;
        if is_synced {
            self.synced_writes = std::mem::take(&mut self.unsynced_writes);
            self.unsynced_page_bytes = 0;
        }
        if has_reader {
            self.reader_ticks = READER_TIMEOUT_TICKS;
        }
    }

    /// Learns from the commit that has just ended. Each sync adjusts the limits of both speeds, so
    /// that they are right when the speed changes.
    pub fn learn(&mut self, cost: CommitCost) {
        match cost {
            CommitCost::Unsynced { page_bytes } => self.unsynced_page_bytes = page_bytes,
            CommitCost::Synced { took, page_bytes, file_bytes } => {
                let is_small = file_bytes <= MAX_SMALL_FILE_BYTES;
                let target =
                    if is_small { SYNC_TIME_OF_SMALL_FILE } else { SYNC_TIME_WITH_READERS };
                self.writes_with_readers.learn(self.synced_writes, took, target);
                self.writes_in_bulk.learn(self.synced_writes, took, SYNC_TIME_IN_BULK);
                self.page_bytes_in_bulk.learn(page_bytes, took, SYNC_TIME_IN_BULK);
            }
        }
    }
}

#[cfg(test)]
mod tests;
