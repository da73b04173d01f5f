//! Follows the writes that are on their way to the disk, and tells how much of the log is durable.
//!
//! An entry is durable if it is on the disk *and* no unfinished write replaces it. Otherwise, a
//! crash right after that write would lose it.

use std::collections::VecDeque;

/// The saves of one Ready: they replace the log from `first` on, and then it ends at `last`.
struct Write {
    ready: u64,
    first: u64,
    last: u64,
}

pub(super) struct Disk {
    /// The number of the last durable Ready.
    pub(super) ready: u64,
    /// The end of the log after that Ready.
    last: u64,
    unfinished: VecDeque<Write>,
    /// The index up to which the node may consider its log durable.
    reported: u64,
}

impl Disk {
    /// Starts with a durable log that ends at `last`.
    pub(super) fn new(last: u64) -> Disk {
        Disk { ready: 0, last, unfinished: VecDeque::new(), reported: last }
    }

    /// Notes that this Ready replaces the log from `first` on, so that it ends at `last`.
    pub(super) fn begin(&mut self, ready: u64, first: u64, last: u64) {
        self.reported = self.reported.min(first - 1);
        self.unfinished.push_back(Write { ready, first, last });
    }

    /// Notes that all Readys up to this one are durable. Returns the durable index if it has risen.
    pub(super) fn finish(&mut self, ready: u64) -> Option<u64> {
        self.ready = self.ready.max(ready);
        let finished = self.unfinished.iter().take_while(|write| write.ready <= ready).count();
        self.last = self.unfinished.drain(..finished).next_back().map_or(self.last, |w| w.last);
        let durable = self.unfinished.iter().map(|write| write.first - 1).fold(self.last, u64::min);
        (durable > self.reported).then(|| {
            self.reported = durable;
            durable
        })
    }
}
