//! A cache of the newest entries.
//!
//! There are two reasons for it. An entry must be *readable* as soon as it was passed to the log
//! writer, long before it is durable. A leader can then send it to its followers while its own disk
//! still writes. And the most recent entries are soon read again: they are sent to followers, and
//! then they are applied. If they came from the disk, the store's loop would wait for it. So an
//! entry can be evicted when it is durable and was handed out to be applied. Other entries must
//! stay, whatever their size.

use std::collections::VecDeque;

use proto::eraftpb::Entry;

/// Consecutive entries at the end of the log.
///
/// - `entries[i + 1].index == entries[i].index + 1`. If there are entries, the last one is also the
///   log's last.
#[derive(Debug, Default)]
pub struct EntryCache {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// The last entry that was handed out to be applied.
    handed_out_index: u64,
}

fn weight(entry: &Entry) -> usize {
    entry.data.len() + entry.context.len() + size_of::<Entry>()
}

impl EntryCache {
    /// Returns the index of the oldest cached entry.
    pub fn first_index(&self) -> Option<u64> {
        self.entries.front().map(|entry| entry.index)
    }

    /// Returns the memory that the entries use, in bytes (approximately).
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds entries. They replace all cached entries from the first new index on.
    pub fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        while self.entries.back().is_some_and(|last| last.index >= first.index) {
            self.bytes -= self.entries.pop_back().as_ref().map_or(0, weight);
        }
        if self.entries.back().is_some_and(|last| last.index + 1 != first.index) {
            // With a gap, every look-up by position would be wrong.
            self.clear();
        }
        self.bytes += entries.iter().map(weight).sum::<usize>();
        self.entries.extend(entries.iter().cloned());
    }

    /// Returns the entry with this index.
    pub fn get(&self, index: u64) -> Option<&Entry> {
        let at = index.checked_sub(self.first_index()?)?;
        self.entries.get(usize::try_from(at).ok()?)
    }

    /// Returns the entries `low..high`. `low` must be cached.
    pub fn range(&self, low: u64, high: u64) -> impl Iterator<Item = &Entry> {
        (low..high).map_while(|index| self.get(index))
    }

    /// Reports that all entries up to `index` were handed out to be applied.
    pub fn handed_out(&mut self, index: u64) {
        self.handed_out_index = self.handed_out_index.max(index);
    }

    /// Removes entries that are durable and were handed out, the oldest first, until at most
    /// `limit` bytes are left. `durable` is the last durable index.
    pub fn evict(&mut self, durable: u64, limit: usize) {
        let last = durable.min(self.handed_out_index);
        while self.bytes > limit && self.first_index().is_some_and(|first| first <= last) {
            self.bytes -= self.entries.pop_front().as_ref().map_or(0, weight);
        }
        if self.entries.capacity() > 4 * self.entries.len() {
            self.entries.shrink_to(2 * self.entries.len());
        }
    }

    /// Removes the entries up to `index`, which were compacted.
    pub fn compact(&mut self, index: u64) {
        while self.first_index().is_some_and(|first| first <= index) {
            self.bytes -= self.entries.pop_front().as_ref().map_or(0, weight);
        }
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries.clear();
        self.bytes = 0;
    }
}

#[cfg(test)]
mod tests;
