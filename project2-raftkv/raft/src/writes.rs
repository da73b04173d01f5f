//! Tracks unfinished writes of entries. An unfinished write may remove entries that are already
//! durable.
//!
//! Uncommitted entries may be replaced while a disk still writes them. Later, a leader may send the
//! old entries again (A-B-A):
//!
//! ```text
//!   write 1   1@2 2@2 3@2          durable
//!   write 2   1@3                  unfinished: removes 1@2 2@2 3@2
//!   write 3   1@2 2@2 3@2 4@4      unfinished: brings them back
//! ```
//!
//! The log ends with `4@4` and contains `3@2` again, so the last entry of write 1 is in this log.
//! But after a power failure between write 2 and write 3, the disk holds only `1@3`.
//!
//! Snapshots are not listed here. All entries that a snapshot covers are committed, so no write
//! replaces them. Entries after it are written again.

use std::collections::VecDeque;

use crate::{Index, Term};

/// One write of entries.
#[derive(Debug)]
struct Write {
    /// A lower bound for the index of its first entry.
    min_first_index: u64,
    /// The index and the term of its last entry.
    last: (Index, Term),
}

/// The unfinished writes, in the order in which they become durable.
#[derive(Debug, Default)]
pub(crate) struct Writes(VecDeque<Write>);

impl Writes {
    /// Adds a write of the entries from `first` to `last`, which is an index and a term.
    pub(crate) fn begin(&mut self, first: u64, last: (Index, Term)) {
        self.0.push_back(Write { min_first_index: first, last });
    }

    /// Removes the write that ends with `last` and all writes before it, because they are durable.
    /// Returns whether its entries stay on the disk. They do not if a later write begins at or
    /// before `last`.
    pub(crate) fn finish(&mut self, last: (Index, Term)) -> bool {
        if let Some(place) = self.0.iter().position(|write| write.last == last) {
            self.0.drain(..=place);
        }
        self.0.iter().all(|later| later.min_first_index > last.0)
    }
}
