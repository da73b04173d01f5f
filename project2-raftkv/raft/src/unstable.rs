//! The part of the log that is not in the storage yet, and a snapshot that waits to be installed.
//!
//! ```text
//!      storage ...  7@2  8@2 | 9@3  10@3        offset = 9, base_term = 2
//!                            | unstable
//! ```
//!
//! `base_term` is the term of the entry before `offset`. With it, the log knows its last index and
//! last term without reading the storage. Elections depend on these two values and should not wait
//! for a disk.

use proto::eraftpb::{Entry, Snapshot};

/// The newest part of the log.
///
/// # Invariants
///
/// - `entries[i].index == offset + i`, and terms never fall.
/// - While there is a snapshot, the old log no longer counts: `offset > snapshot.index`.
#[derive(Debug)]
pub(crate) struct Unstable {
    /// A snapshot from the leader that waits to be installed.
    pub(crate) snapshot: Option<Snapshot>,
    /// The index of `entries[0]`, or of the next entry if there is none.
    pub(crate) offset: u64,
    /// The term of the entry at `offset - 1`.
    pub(crate) base_term: u64,
    /// The entries that are not in the storage yet.
    pub(crate) entries: Vec<Entry>,
}

impl Unstable {
    /// Creates an empty unstable part that starts after the given entry, the last one in storage.
    pub(crate) fn new(last_index: u64, last_term: u64) -> Self {
        Unstable {
            snapshot: None,
            offset: last_index + 1,
            base_term: last_term,
            entries: Vec::new(),
        }
    }

    pub(crate) fn last_index(&self) -> u64 {
        self.offset - 1 + self.entries.len() as u64
    }

    pub(crate) fn last_term(&self) -> u64 {
        self.entries.last().map_or(self.base_term, |entry| entry.term)
    }

    /// Returns the term of an entry, if this part knows it.
    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        if index + 1 == self.offset {
            return Some(self.base_term);
        }
        let at = usize::try_from(index.checked_sub(self.offset)?).ok()?;
        self.entries.get(at).map(|entry| entry.term)
    }

    /// Returns the entries from `low` on. `low` is at least `offset`.
    pub(crate) fn from(&self, low: u64) -> &[Entry] {
        let at = usize::try_from(low - self.offset).unwrap_or(usize::MAX);
        self.entries.get(at..).unwrap_or(&[])
    }

    /// Puts entries after the one at `prev_index`, whose term is `prev_term`, and removes the old
    /// entries from there on. The log reaches at least to `prev_index`, and the entries are
    /// consecutive and start at `prev_index + 1`.
    ///
    /// The removed entries may be in the storage. Afterwards, this part holds exactly the entries
    /// that the storage lacks.
    pub(crate) fn replace_after(&mut self, prev_index: u64, prev_term: u64, entries: Vec<Entry>) {
        // BEGIN SOLUTION 2AB.replace_after
        if prev_index < self.offset {
            // The cut is in the storage, where Raft can remove nothing. Move this part back to hide
            // the old entries, or they would stay in the log until a Ready overwrites them.
            self.offset = prev_index + 1;
            self.base_term = prev_term;
            self.entries = entries;
            return;
        }
        // The storage does not have the entries before the cut yet. Dropping them would leave a
        // gap.
        let keep = usize::try_from(prev_index + 1 - self.offset).unwrap_or(usize::MAX);
        self.entries.truncate(keep);
        self.entries.extend(entries);
        // END SOLUTION
    }

    /// Removes the entries up to this one, because the storage has them now. Does nothing if this
    /// entry was replaced since it was handed out, because then the storage has a different one.
    pub(crate) fn stable_to(&mut self, index: u64, term: u64) {
        if index < self.offset || self.term(index) != Some(term) {
            return;
        }
        let written = usize::try_from(index + 1 - self.offset).unwrap_or(usize::MAX);
        if written == self.entries.len() {
            // The vector keeps its capacity for the next batch.
            self.entries.clear();
        } else {
            self.entries.drain(..written);
        }
        self.offset = index + 1;
        self.base_term = term;
    }

    /// Replaces everything with a snapshot.
    pub(crate) fn restore(&mut self, index: u64, term: u64, snapshot: Snapshot) {
        *self = Unstable::new(index, term);
        self.snapshot = Some(snapshot);
    }
}
