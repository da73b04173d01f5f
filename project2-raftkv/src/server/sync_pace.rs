//! Keeps the syncs of the data short, because readers wait for them.
//!
//! Rule R5 limits unsynced bytes, but the time of a sync depends on the disk and on the keys. Writes
//! to random keys change a page each, and writes to adjacent keys share one. So the kv writer
//! measures its syncs, and adds one when more writes are unsynced than fit into
//! [`TARGET_SYNC_TIME`].

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// The time that a sync should take at most.
const TARGET_SYNC_TIME: Duration = Duration::from_millis(120);

/// The size up to which a file is small, in bytes.
const SMALL_FILE_BYTES: u64 = 128 << 20;

/// The target for a small file. There, further writes change the same or adjacent pages, so a later
/// sync takes hardly longer. With [`TARGET_SYNC_TIME`], the limit could settle where the store
/// syncs all the time.
const SMALL_FILE_SYNC_TIME: Duration = Duration::from_millis(360);

/// The lowest limit. On a disk where even an empty sync is slow, more syncs would not help.
const MIN_WRITES_PER_SYNC: u64 = 256;

/// Counts unsynced writes. The loop and the kv writer use it in turns, never at the same time.
pub(super) struct SyncPace {
    unsynced_writes: AtomicU64,
    max_unsynced_writes: AtomicU64,
}

impl SyncPace {
    pub(super) fn new() -> Self {
        SyncPace { unsynced_writes: 0.into(), max_unsynced_writes: MIN_WRITES_PER_SYNC.into() }
    }

    /// Counts the writes of a commit. Returns true if that commit should be synced.
    pub(super) fn add(&self, writes: u64) -> bool {
        self.unsynced_writes.fetch_add(writes, Relaxed) + writes
            >= self.max_unsynced_writes.load(Relaxed)
    }

    /// Adjusts the limit after a sync of a file with this size.
    pub(super) fn synced(&self, took: Duration, file_bytes: u64) {
        let target =
            if file_bytes <= SMALL_FILE_BYTES { SMALL_FILE_SYNC_TIME } else { TARGET_SYNC_TIME };
        let (writes, limit) =
            (self.unsynced_writes.swap(0, Relaxed), self.max_unsynced_writes.load(Relaxed));
        let fitting = u128::from(writes) * target.as_micros() / took.as_micros().max(1);
        let fitting = u64::try_from(fitting).unwrap_or(u64::MAX).min(2 * writes);
        // A short sync never lowers the limit: it may only have had little to do.
        let least = if took > target { MIN_WRITES_PER_SYNC } else { limit };
        self.max_unsynced_writes.store(fitting.max(least), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_follows_the_speed_of_the_disk() {
        let pace = SyncPace::new();
        let writes_until_sync = |took| {
            let writes = (1..10_000).find(|_| pace.add(1));
            pace.synced(took, SMALL_FILE_BYTES + 1);
            writes.unwrap()
        };
        let times = [
            TARGET_SYNC_TIME / 8,
            TARGET_SYNC_TIME / 8,
            TARGET_SYNC_TIME * 2,
            TARGET_SYNC_TIME * 100,
            TARGET_SYNC_TIME,
        ];
        assert_eq!(times.map(writes_until_sync), [256, 512, 1024, 512, 256]);
    }

    #[test]
    fn a_small_file_may_have_longer_syncs() {
        let limit_after_a_slow_sync = |file_bytes| {
            let pace = SyncPace::new();
            pace.add(2_000);
            pace.synced(TARGET_SYNC_TIME * 2, file_bytes);
            pace.max_unsynced_writes.load(Relaxed)
        };
        assert_eq!(
            [SMALL_FILE_BYTES, SMALL_FILE_BYTES + 1].map(limit_after_a_slow_sync),
            [3_000, 1_000]
        );
    }
}
