//! The store's loop reads new entries from memory. A read of the log would wait for its disk, and
//! the loop could send no heartbeats in the meantime.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proto::eraftpb::{Entry, HardState};
use proto::metapb::Region;
use proto::raft_serverpb::RaftLocalState;
use raftcore::Storage as _;

use crate::Result;
use crate::log_store::{LogBatch, LogStore};
use crate::peer_storage::{INIT_INDEX, INIT_TERM, create_from_split};
use crate::store::limits::ENTRY_CACHE_BYTES;

/// A log that counts how often entries are read from it. It contains no entries.
#[derive(Default)]
struct Counted(AtomicUsize);

impl LogStore for Counted {
    fn commit(&self, _: &LogBatch) -> Result<()> {
        Ok(())
    }

    fn state(&self, _: u64) -> Result<Option<RaftLocalState>> {
        Ok(None)
    }

    fn entries(&self, _: u64, _: u64, _: u64, _: u64) -> Result<Vec<Entry>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Ok(Vec::new())
    }
}

#[test]
#[holes::skip_if_unwritten]
fn entries_are_read_from_memory_until_they_were_handed_out() {
    let log = Arc::new(Counted::default());
    let region = Region { id: 1, ..Region::default() };
    let mut storage = create_from_split(log.clone(), region, HardState::default());
    // Together, the entries are four times as large as the cache.
    let (first, count) = (INIT_INDEX + 1, 8);
    let data = vec![7; ENTRY_CACHE_BYTES / 2];
    let entries: Vec<Entry> = (first..first + count)
        .map(|index| Entry {
            index,
            term: INIT_TERM,
            data: data.clone().into(),
            ..Entry::default()
        })
        .collect();
    storage.append(&mut LogBatch::default(), &entries, None);
    storage.persisted(first + count - 1);
    let read = storage.entries(first, first + count, u64::MAX).expect("they are in memory");
    assert_eq!(read.len(), entries.len());
    assert_eq!(log.0.load(Ordering::Relaxed), 0, "the log was read for entries in memory");

    // Entries that were handed out to be applied need not stay in the cache.
    storage.handed_out(first + count - 1);
    assert!(storage.cached_bytes() <= ENTRY_CACHE_BYTES, "{}", storage.cached_bytes());
}
