//! One-phase commit: all keys of the transaction are in one request, so the store writes commit
//! records instead of locks.
//!
//! Percolator needs locks because no single write reaches all keys. Here one batch does. The store
//! chooses the commit timestamp as for an async commit. All keys must get the same one, so their
//! locks are collected first, and become records when the last key has passed its checks.

use super::{Prewriting, Write, WriteKind};
use crate::TimeStamp;

impl Prewriting<'_> {
    /// Turns the collected locks into commit records, and returns their timestamp. Zero means that
    /// the keys have ordinary locks instead.
    pub(super) fn commit_in_one_phase(&mut self) -> TimeStamp {
        let highest = self.highest_promise();
        for (key, lock, had_lock) in self.commits.drain(..) {
            let kind = WriteKind::of_lock(lock.kind).expect("a mutation has something to commit");
            let mut write = Write::new(kind, self.start_ts, lock.short_value);
            write.has_overlapped_rollback = lock.rollback_ts.contains(&highest);
            self.txn.put_write(&key, highest, &write);
            if had_lock {
                self.txn.unlock(&key);
            }
        }
        // A request without locks (only CheckNotExists) commits, too. A retry returns the
        // timestamp of the commit that has already happened.
        let chosen = if self.promised.is_empty() { self.min_commit_ts } else { Some(highest) };
        chosen.unwrap_or_default()
    }
}
