//! Runs a [`CommitPace`] on a disk whose sync takes a fixed time for each changed page.

use standalone::engine::CF_DEFAULT;

use super::*;

const PAGE_BYTES: u64 = 4 << 10;

fn batch(writes: usize, value_bytes: usize) -> WriteBatch {
    let mut data = WriteBatch::new();
    (0..writes).for_each(|_| data.put(CF_DEFAULT, [], vec![0; value_bytes]));
    data
}

struct Disk {
    pace: CommitPace,
    page_time: Micros,
    file_bytes: u64,
    changed_pages: u64,
}

impl Disk {
    fn new(page_time: Micros) -> Self {
        Disk { pace: CommitPace::default(), page_time, file_bytes: u64::MAX, changed_pages: 0 }
    }

    /// Commits batches of 256 writes that change this many pages each, up to the next sync. Returns
    /// the time of that sync.
    fn next_sync(&mut self, pages: u64, has_reader: bool) -> Micros {
        let data = batch(256, 0);
        loop {
            let is_synced = self.pace.needs_sync(&data);
            self.pace.begin_commit(&data, is_synced, has_reader);
            let page_bytes = self.changed_pages * PAGE_BYTES;
            self.changed_pages += pages;
            if is_synced {
                let took = std::mem::take(&mut self.changed_pages) * self.page_time;
                self.pace.learn(CommitCost::Synced {
                    took,
                    page_bytes,
                    file_bytes: self.file_bytes,
                });
                return took;
            }
            self.pace.learn(CommitCost::Unsynced { page_bytes: self.changed_pages * PAGE_BYTES });
        }
    }

    /// Returns the time of a sync after the limits have settled.
    fn settled_sync(&mut self, pages: u64, has_reader: bool) -> Micros {
        (0..20).map(|_| self.next_sync(pages, has_reader)).last().unwrap()
    }
}

#[track_caller]
fn assert_near(took: Micros, target: Micros) {
    assert!(took.abs_diff(target) <= target / 4, "a sync takes {took} and not {target} µs");
}

#[test]
fn a_sync_takes_its_target_time_on_a_fast_disk_and_on_a_slow_one() {
    for page_time in [10, 100] {
        let mut disk = Disk::new(page_time);
        assert_near(disk.settled_sync(256, false), SYNC_TIME_IN_BULK);
        disk.next_sync(256, true);
        assert_near(disk.next_sync(256, true), SYNC_TIME_WITH_READERS);
        disk.file_bytes = MAX_SMALL_FILE_BYTES;
        assert_near(disk.settled_sync(256, true), SYNC_TIME_OF_SMALL_FILE);
    }
}

#[test]
fn random_keys_after_rising_ones_do_not_make_a_sync_longer() {
    let mut disk = Disk::new(100);
    disk.settled_sync(8, false);
    assert_near(disk.next_sync(256, false), SYNC_TIME_IN_BULK);
}

#[test]
fn a_store_with_little_space_syncs_as_if_it_had_readers() {
    let mut disk = Disk::new(10);
    disk.pace.is_space_scarce = true;
    assert_near(disk.settled_sync(256, false), SYNC_TIME_WITH_READERS);
    assert_eq!(disk.pace.unsynced_factor(), 1);
}

/// Returns the KiB that are collected before a commit.
fn collected_kib(pace: &CommitPace) -> usize {
    let mut data = WriteBatch::new();
    while pace.can_wait(&data) {
        data.put(CF_DEFAULT, [], [0; 1024]);
    }
    data.len()
}

#[test]
fn only_a_store_without_readers_collects_a_large_commit() {
    let mut disk = Disk::new(10);
    assert_eq!(collected_kib(&disk.pace), 2 << 10, "the disk is not measured yet");
    disk.settled_sync(256, false);
    disk.pace.begin_commit(&WriteBatch::new(), false, true);
    assert_eq!(collected_kib(&disk.pace), 8 << 10, "a reader of an idle store has not waited");
    disk.next_sync(256, true);
    assert_eq!(collected_kib(&disk.pace), 128);

    let data = batch(1, 0);
    (0..READER_TIMEOUT_TICKS).for_each(|_| disk.pace.tick(&data));
    assert!(!disk.pace.can_wait(&data), "a pause in the writes starts the commit");
    disk.pace.begin_commit(&data, false, false);
    assert_eq!(collected_kib(&disk.pace), 8 << 10);
}
