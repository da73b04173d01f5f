//! The window of appends that were sent to one follower and not yet answered.
//!
//! Without a limit, a slow follower would fill the memory of the leader or of the network between
//! them. Entries that do not fit into the window wait in the log.

use std::collections::VecDeque;

use crate::{ByteCount, Index};

/// Unanswered appends, oldest first.
///
/// # Invariants
///
/// - `appends.len() <= max_appends`
/// - The last indexes of the appends rise.
#[derive(Debug, Clone)]
pub(crate) struct Inflights {
    /// The last index and the size in bytes of each append.
    appends: VecDeque<(Index, ByteCount)>,
    bytes: u64,
    max_appends: usize,
    max_bytes: u64,
}

impl Inflights {
    pub(crate) fn new(window: usize, max_bytes: u64) -> Self {
        Inflights { appends: VecDeque::new(), bytes: 0, max_appends: window, max_bytes }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.appends.len() >= self.max_appends
            || (self.bytes >= self.max_bytes && !self.appends.is_empty())
    }

    pub(crate) fn add(&mut self, last_index: u64, bytes: u64) {
        self.appends.push_back((last_index, bytes));
        self.bytes += bytes;
    }

    /// Removes the appends that end at or before `index`, because they have arrived.
    pub(crate) fn free_to(&mut self, index: u64) {
        while self.appends.front().is_some_and(|&(last, _)| last <= index) {
            self.free_first();
        }
    }

    /// Removes the oldest append, whose answer may be lost, to make room for another.
    pub(crate) fn free_first(&mut self) {
        if let Some((_, bytes)) = self.appends.pop_front() {
            self.bytes -= bytes;
        }
    }

    pub(crate) fn clear(&mut self) {
        self.appends.clear();
        self.bytes = 0;
    }

    pub(crate) fn len(&self) -> usize {
        self.appends.len()
    }

    pub(crate) fn window(&self) -> usize {
        self.max_appends
    }
}
