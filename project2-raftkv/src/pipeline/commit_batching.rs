//! Decides how much applied data a server collects before it commits it.
//!
//! A commit copies every page that it changes, so a key costs less in a large commit. Writers do
//! not wait for the commit, but readers do. So the size depends on whether the store has readers.
//!
//! | the store | commits at |
//! |---|---|
//! | needed a commit in the last [`UNREAD_TICKS`] ticks | [`SMALL_BYTES`], or the next tick |
//! | needed none, like a follower | [`LARGE_BYTES`], or a tick without new data |
//!
//! Work that needs the data starts the commit at once, and so does a due sync (R5). The price is
//! that the first reader after a long pause may wait for one large commit. Project 3's server also
//! commits when it is idle after a step of a transaction, because the next step will read.

use standalone::engine::WriteBatch;

use super::is_behind;
use crate::limits::BEHIND_WRITES;

/// The size at which a store with readers commits its data, in bytes.
const SMALL_BYTES: u64 = 128 << 10;

/// The same size for a store without readers.
const LARGE_BYTES: u64 = 2 << 20;

/// The number of ticks after which a store no longer expects a reader.
const UNREAD_TICKS: u64 = 100;

/// The facts that decide whether the next commit can wait.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct CommitBatching {
    /// The ticks since a reader or other work last needed a commit.
    unread_ticks: u64,
    /// The number of collected writes at the last tick.
    writes: usize,
    /// True if a tick has asked for the commit.
    due: bool,
}

impl CommitBatching {
    /// Handles a tick. `data` is the collected data.
    pub(super) fn tick(&mut self, data: &WriteBatch) {
        self.unread_ticks += 1;
        self.due |= !self.is_unread() || data.len() == self.writes;
        self.writes = data.len();
    }

    /// Returns true if the commit can wait for more data, as long as no work needs it.
    pub(super) fn can_wait(self, data: &WriteBatch) -> bool {
        !self.due && !self.is_behind(data) && (self.is_unread() || data.bytes() < SMALL_BYTES)
    }

    /// Returns true if the commit is as large as it should get.
    pub(super) fn is_behind(self, data: &WriteBatch) -> bool {
        if self.is_unread() {
            data.bytes() >= LARGE_BYTES || data.len() >= BEHIND_WRITES
        } else {
            is_behind(data)
        }
    }

    /// Returns the state for the next commit. `needed` is true if work needed this one.
    pub(super) fn next(self, needed: bool) -> Self {
        let unread_ticks = if needed { 0 } else { self.unread_ticks };
        CommitBatching { unread_ticks, ..CommitBatching::default() }
    }

    fn is_unread(self) -> bool {
        self.unread_ticks > UNREAD_TICKS
    }
}

#[cfg(test)]
mod tests {
    use standalone::engine::CF_DEFAULT;

    use super::*;

    const UNREAD: CommitBatching =
        CommitBatching { unread_ticks: UNREAD_TICKS + 1, writes: 0, due: false };

    /// Returns the number of values of this size that are collected before a commit.
    fn collected(batching: CommitBatching, value_bytes: usize) -> u64 {
        let mut data = WriteBatch::new();
        while batching.can_wait(&data) {
            data.put(CF_DEFAULT, [], vec![0; value_bytes]);
        }
        data.len() as u64
    }

    #[test]
    fn only_a_store_without_readers_collects_a_large_commit() {
        assert_eq!(collected(CommitBatching::default(), 1024), SMALL_BYTES / 1024);
        assert_eq!(collected(UNREAD.next(false), 1024), LARGE_BYTES / 1024);
        assert_eq!(collected(UNREAD.next(true), 1024), SMALL_BYTES / 1024);
        assert_eq!(collected(UNREAD, 1), BEHIND_WRITES as u64);
    }
}
