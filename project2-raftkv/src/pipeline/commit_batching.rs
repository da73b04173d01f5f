//! Decides how much applied data a server collects before it commits it.
//!
//! A commit copies every page that it changes, so a key costs less in a large commit. Writers do
//! not wait for the commit, but readers do. So the size depends on whether the store has readers.
//!
//! | the store | commits at |
//! |---|---|
//! | needed a commit in the last [`READER_TIMEOUT_TICKS`] ticks | [`COMMIT_BYTES_WITH_READERS`], or the next tick |
//! | needed none, like a follower | [`COMMIT_BYTES_WITHOUT_READERS`], or a tick without new data |
//!
//! Work that needs the data starts the commit at once, and so does a due sync (R5). The price is
//! that the first reader after a long pause may wait for one large commit. Project 3's server also
//! commits when it is idle after a step of a transaction, because the next step will read.

use standalone::engine::WriteBatch;

use super::is_behind;
use crate::limits::BEHIND_WRITES;

/// The size at which a store with readers commits its data, in bytes.
const COMMIT_BYTES_WITH_READERS: u64 = 128 << 10;

/// The same size for a store without readers.
const COMMIT_BYTES_WITHOUT_READERS: u64 = 2 << 20;

/// The number of ticks after which a store no longer expects a reader.
const READER_TIMEOUT_TICKS: u64 = 100;

/// The facts that decide whether the next commit can wait.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct CommitBatching {
    /// The ticks since a reader or other work last needed a commit.
    unread_ticks: u64,
    /// The number of collected writes at the last tick.
    writes_at_last_tick: usize,
    /// True if a tick has asked for the commit.
    is_commit_due: bool,
}

impl CommitBatching {
    /// Handles a tick. `data` is the collected data.
    pub(super) fn tick(&mut self, data: &WriteBatch) {
        self.unread_ticks += 1;
        self.is_commit_due |= !self.is_unread() || data.len() == self.writes_at_last_tick;
        self.writes_at_last_tick = data.len();
    }

    /// Returns true if the commit can wait for more data, as long as no work needs it.
    pub(super) fn can_wait(self, data: &WriteBatch) -> bool {
        !self.is_commit_due
            && !self.is_behind(data)
            && (self.is_unread() || data.bytes() < COMMIT_BYTES_WITH_READERS)
    }

    /// Returns true if the commit is as large as it should get.
    pub(super) fn is_behind(self, data: &WriteBatch) -> bool {
        if self.is_unread() {
            data.bytes() >= COMMIT_BYTES_WITHOUT_READERS || data.len() >= BEHIND_WRITES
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
        self.unread_ticks > READER_TIMEOUT_TICKS
    }
}

#[cfg(test)]
mod tests {
    use standalone::engine::CF_DEFAULT;

    use super::*;

    const UNREAD: CommitBatching = CommitBatching {
        unread_ticks: READER_TIMEOUT_TICKS + 1,
        writes_at_last_tick: 0,
        is_commit_due: false,
    };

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
        assert_eq!(collected(CommitBatching::default(), 1024), COMMIT_BYTES_WITH_READERS / 1024);
        assert_eq!(collected(UNREAD.next(false), 1024), COMMIT_BYTES_WITHOUT_READERS / 1024);
        assert_eq!(collected(UNREAD.next(true), 1024), COMMIT_BYTES_WITH_READERS / 1024);
        assert_eq!(collected(UNREAD, 1), BEHIND_WRITES as u64);
    }
}
