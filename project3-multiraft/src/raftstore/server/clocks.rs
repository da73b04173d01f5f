//! Decides up to which time expired values may be removed from the disk.
//!
//! A removal cannot be undone, and one store's clock may be wrong. So a value is removed only when
//! a second store's clock also says that it has expired.
//!
//! A store sees the other clocks in their stamps ([`record`](super::record)). But a stamp never goes
//! back, so it stays in the future after a clock has jumped ahead once. So a stamp counts only if:
//!
//! - It is a real reading of the clock. Readings have whole milliseconds. A stamp that is ahead of
//!   its clock grows by one nanosecond instead, and can be recognized by that.
//! - It has changed since the last update, a moment ago. Otherwise, its store may have stopped while
//!   its clock was wrong.
//!
//! The result is never later than this store's own clock was at that update.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use standalone::clock::UnixSeconds;

const NANOS_PER_MILLI: i64 = 1_000_000;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// The longest time between two updates in which a new stamp still counts as recent.
const MAX_UPDATE_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the stamp that follows `previous`, by a clock that shows these milliseconds since 1970.
pub(super) fn next_stamp(previous: i64, unix_millis: u64) -> i64 {
    let reading = unix_millis.cast_signed().saturating_mul(NANOS_PER_MILLI);
    if reading > previous {
        return reading;
    }
    let next = previous.saturating_add(1);
    if is_reading(next) { next.saturating_add(1) } else { next }
}

fn is_reading(stamp: i64) -> bool {
    stamp % NANOS_PER_MILLI == 0
}

/// The other stores' clocks, as far as their stamps show them.
#[derive(Debug, Default)]
pub(super) struct Clocks {
    /// The moment of the last update, and its stamps by store.
    last_update: Option<(Instant, BTreeMap<u64, i64>)>,
    confirmed: UnixSeconds,
}

impl Clocks {
    /// Takes the current stamps of the other stores. `own` is this store's clock at the moment `now`.
    pub(super) fn update(&mut self, stamps: BTreeMap<u64, i64>, own: UnixSeconds, now: Instant) {
        let recent = self.last_update.take().filter(|(at, _)| now - *at <= MAX_UPDATE_INTERVAL);
        if let Some((_, before)) = recent {
            let new = stamps.iter().filter(|&(store, stamp)| before.get(store) < Some(stamp));
            let latest = new.map(|(_, &stamp)| stamp).filter(|&stamp| is_reading(stamp)).max();
            if let Some(theirs) = latest {
                self.confirmed = own.min((theirs / NANOS_PER_SECOND).try_into().unwrap_or(0));
            }
        }
        self.last_update = Some((now, stamps));
    }

    /// Returns the last time that two clocks have agreed on, or 0.
    pub(super) fn confirmed(&self) -> UnixSeconds {
        self.confirmed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600;
    const YEAR: u64 = 365 * 24 * HOUR;
    const START: u64 = 1_800_000_000;

    /// This store's view of one other store.
    struct Pair {
        clocks: Clocks,
        stamp: i64,
        now: Instant,
    }

    impl Pair {
        fn new() -> Self {
            let mut pair = Pair { clocks: Clocks::default(), stamp: 0, now: Instant::now() };
            pair.update(START, Some(START));
            pair
        }

        /// Lets two seconds pass. The other store makes a new stamp if it has a clock.
        fn update(&mut self, own: u64, theirs: Option<u64>) -> UnixSeconds {
            if let Some(theirs) = theirs {
                self.stamp = next_stamp(self.stamp, theirs * 1_000);
            }
            self.now += Duration::from_secs(2);
            self.clocks.update([(2, self.stamp)].into(), own, self.now);
            self.clocks.confirmed()
        }
    }

    #[test]
    fn the_earlier_of_two_running_clocks_is_confirmed() {
        let mut pair = Pair::new();
        assert_eq!(pair.update(START + 2, Some(START + 2)), START + 2);
        assert_eq!(pair.update(START + HOUR, Some(START + 4)), START + 4);
        assert_eq!(pair.update(START + 6, Some(START + HOUR)), START + 6);
    }

    #[test]
    fn a_corrected_jump_confirms_no_later_jump_of_our_clock() {
        let mut pair = Pair::new();
        pair.update(START + 2, Some(START + YEAR));
        pair.update(START + 4, Some(START + 4));
        assert_eq!(pair.update(START + HOUR, Some(START + 6)), START + 2);
    }

    #[test]
    fn a_store_that_has_stopped_with_a_wrong_clock_confirms_nothing() {
        let mut pair = Pair::new();
        pair.update(START + 2, Some(START + YEAR));
        assert_eq!(pair.update(START + HOUR, None), START + 2);

        pair.clocks = Clocks::default();
        assert_eq!(pair.update(START + HOUR, None), 0, "after a restart");
        assert_eq!(pair.update(START + HOUR, None), 0);

        let mut cut_off = Pair::new();
        cut_off.now += MAX_UPDATE_INTERVAL;
        assert_eq!(cut_off.update(START + HOUR, Some(START + YEAR)), 0, "after a long silence");
    }

    #[test]
    fn a_stamp_that_is_ahead_grows_and_never_looks_like_a_reading() {
        let before_reading = 7 * NANOS_PER_MILLI - 1;
        let next = next_stamp(before_reading, 3);
        assert!(next > before_reading && !is_reading(next));
        assert_eq!(next_stamp(before_reading, 8), 8 * NANOS_PER_MILLI);
    }
}
