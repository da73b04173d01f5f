//! Rule R5: applied data must not stay unsynced for long.
//!
//! A sync writes all changed pages, and no other commit runs until it ends. Reads of newly applied
//! data wait for it, and so do writes after a change of the region or a truncation of its log.
//! Several stores may share a disk, for example in a playground. If they synced at the same time,
//! they would delay each other. So each store syncs at a different point of the interval, which
//! depends on its id.

use crate::peer::Micros;

/// The amount of committed data that is not synced yet.
pub struct Unsynced {
    sync_interval: Micros,
    usual_max_bytes: u64,
    /// The usual limit, or a multiple that the [`CommitPace`](super::CommitPace) allows.
    max_bytes: u64,
    /// The offset of this store's sync times within the interval.
    sync_offset: Micros,
    bytes: u64,
    /// The time of the first unsynced write. Valid only if `bytes` is above 0.
    first_write_time: Micros,
}

impl Unsynced {
    /// Creates an empty measurement for this store. A sync is due after the time `every`, or after
    /// `max_bytes` bytes.
    pub fn new(store_id: u64, every: Micros, max_bytes: u64) -> Self {
        // Multiples of the golden ratio are spread evenly, for any number of stores.
        let millionths = store_id % 1_000_000 * 618_034 % 1_000_000;
        let phase = every.saturating_mul(millionths) / 1_000_000;
        Unsynced {
            sync_interval: every.max(1),
            usual_max_bytes: max_bytes,
            max_bytes,
            sync_offset: phase,
            bytes: 0,
            first_write_time: 0,
        }
    }

    /// Adds this many bytes. (Add at least 1 for a small write, which also changes a page or two.)
    pub fn add(&mut self, bytes: u64, now: Micros) {
        if self.is_empty() {
            self.first_write_time = now;
        }
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Makes a sync due, whatever the limits are.
    pub fn make_due(&mut self) {
        self.bytes = u64::MAX;
    }

    /// Sets the limit for bytes to this multiple of the usual one.
    pub(super) fn stretch(&mut self, factor: u64) {
        self.max_bytes = self.usual_max_bytes.saturating_mul(factor);
    }

    /// Records that everything is synced.
    pub fn clear(&mut self) {
        self.bytes = 0;
    }

    /// Returns true if there is no unsynced data.
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Returns true if a sync is due. Either this store's sync time has passed since the first
    /// unsynced write, or there is too much data.
    pub fn is_due(&self, now: Micros) -> bool {
        let moment = |at: Micros| at.saturating_add(self.sync_offset) / self.sync_interval;
        !self.is_empty()
            && (moment(now) > moment(self.first_write_time) || self.bytes >= self.max_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Micros = 1_000_000;

    #[test]
    fn a_sync_is_due_within_the_interval_and_only_if_needed() {
        let mut unsynced = Unsynced::new(1, SECOND, 100);
        assert!(!unsynced.is_due(9 * SECOND), "nothing is unsynced");
        let now = 9 * SECOND;
        unsynced.add(1, now);
        assert!(!unsynced.is_due(now), "the first write after a rest does not wait for a sync");
        let late = (0..=SECOND).find(|&wait| unsynced.is_due(now + wait));
        assert!(late.is_some(), "it lies there for more than a second");
        unsynced.clear();
        unsynced.add(100, 20 * SECOND);
        assert!(unsynced.is_due(20 * SECOND), "they are many");
    }

    #[test]
    fn neighbours_do_not_sync_in_the_same_moment() {
        let moment = |store| {
            let mut unsynced = Unsynced::new(store, SECOND, u64::MAX);
            unsynced.add(1, 0);
            (0..=SECOND).step_by(1_000).find(|&now| unsynced.is_due(now)).expect("within a second")
        };
        for store in 1..20 {
            assert!(moment(store).abs_diff(moment(store + 1)) > 200_000, "{store} and the next");
        }
    }
}
