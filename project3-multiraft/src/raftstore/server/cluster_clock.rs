//! The clock by which raw values expire. It is the machine's, unless most stores disagree with that.
//!
//! A leader turns a time to live into a date. If its clock is two hours behind, the next leader finds
//! that date in the past. If it is ahead, the leader hides values that still live. So each store sends its
//! clock in its heartbeats, and the scheduler answers with the other stores' current readings. A clock is
//! *off* if most of the stores that run differ from it by more than a minute, in the same direction. The
//! store then counts from their time. The scheduler's own clock has no vote.
//!
//! Between two answers, the machine's clock may jump:
//!
//! - A right clock never jumps back, so the store counts on from its last answer.
//! - It does jump ahead when a laptop wakes up. The other stores' readings are then from before the sleep,
//!   so the store trusts its own clock until they have all reported again.
//!
//! Left out: two stores cannot outvote each other, and a store that has just started has no readings.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use standalone::clock::{Clock, UnixSeconds};
use standalone::server::SystemClock;

/// The largest difference between two clocks that agree, in seconds.
const MAX_DIFFERENCE_SECONDS: u64 = 60;

/// The time after a jump ahead in which the other stores' readings may be older than the jump.
const SETTLING_DELAY: Duration = Duration::from_secs(6);

/// The time of a store in a cluster. Clones share their state.
#[derive(Clone, Default)]
pub struct ClusterClock(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// `None` until another store has reported.
    agreed: Option<Agreed>,
    jumped_at: Option<Instant>,
}

/// The last moment at which the store knew the cluster's time.
#[derive(Clone, Copy)]
struct Agreed {
    at: Instant,
    own: UnixSeconds,
    cluster: UnixSeconds,
}

impl State {
    /// Returns the cluster's time, at a moment at which the machine's clock shows `own`.
    fn time(&mut self, own: UnixSeconds, now: Instant) -> UnixSeconds {
        let Some(agreed) = self.agreed else { return own };
        let passed = now.saturating_duration_since(agreed.at).as_secs();
        if own > agreed.own + passed + MAX_DIFFERENCE_SECONDS {
            *self = State { agreed: None, jumped_at: Some(now) };
            return own;
        }
        let counted = agreed.cluster.saturating_add(passed);
        if own.abs_diff(counted) > MAX_DIFFERENCE_SECONDS { counted } else { own }
    }

    fn compare(&mut self, own: UnixSeconds, others: &[UnixSeconds], now: Instant) {
        self.time(own, now);
        if others.is_empty() || self.jumped_at.is_some_and(|at| now - at < SETTLING_DELAY) {
            return;
        }
        let mut all = [others, &[own]].concat();
        all.sort_unstable();
        // An even number has two in the middle. If they disagree, there is no majority.
        let (low, high) = (all[(all.len() - 1) / 2], all[all.len() / 2]);
        if high - low <= MAX_DIFFERENCE_SECONDS {
            self.agreed = Some(Agreed { at: now, own, cluster: own.clamp(low, high) });
        }
    }
}

impl ClusterClock {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Takes the current readings of the other stores that run.
    pub(super) fn compare(&self, others: &[UnixSeconds]) {
        self.state().compare(SystemClock.now(), others, Instant::now());
    }

    /// Returns the seconds by which the machine's clock is ahead, or 0 if it is not off.
    pub(super) fn error_seconds(&self) -> i64 {
        let own = SystemClock.now();
        own.wrapping_sub(self.state().time(own, Instant::now())).cast_signed()
    }
}

impl Clock for ClusterClock {
    fn now(&self) -> UnixSeconds {
        self.state().time(SystemClock.now(), Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600;
    const NOON: u64 = 1_800_000_000;

    fn after(start: Instant, seconds: u64) -> Instant {
        start + Duration::from_secs(seconds)
    }

    #[test]
    fn a_clock_is_off_only_if_most_stores_disagree() {
        // This store's clock, the other stores' clocks, and the time that counts.
        let cases: [(u64, &[u64], u64); 9] = [
            (NOON - 2 * HOUR, &[NOON, NOON], NOON),
            (NOON + 2 * HOUR, &[NOON, NOON + 1], NOON + 1),
            (NOON - 61, &[NOON, NOON], NOON),
            (NOON - 60, &[NOON, NOON], NOON - 60),
            (NOON, &[NOON + 1, NOON - HOUR], NOON),
            (NOON, &[NOON + HOUR, NOON - HOUR], NOON),
            (NOON, &[NOON + HOUR], NOON),
            (NOON, &[NOON, NOON + HOUR, NOON + HOUR], NOON),
            (NOON, &[], NOON),
        ];
        for (own, others, expected) in cases {
            let (mut state, now) = (State::default(), Instant::now());
            state.compare(own, others, now);
            assert_eq!(state.time(own, now), expected, "{own} beside {others:?}");
        }
    }

    #[test]
    fn a_clock_stays_off_without_a_majority_and_until_it_is_set() {
        for wrong in [NOON - HOUR, NOON + HOUR] {
            let (mut state, start) = (State::default(), Instant::now());
            state.compare(wrong, &[NOON, NOON], start);
            state.compare(wrong + 2, &[NOON + 2], after(start, 2));
            state.compare(wrong + 4, &[], after(start, 4));
            assert_eq!(state.time(wrong + 500, after(start, 500)), NOON + 500);
            assert_eq!(state.time(NOON + 603, after(start, 600)), NOON + 603);
        }
    }

    #[test]
    fn a_jump_back_counts_for_nothing_until_most_stores_have_made_it() {
        let (mut state, start) = (State::default(), Instant::now());
        state.compare(NOON, &[NOON, NOON], start);
        assert_eq!(state.time(NOON - HOUR, after(start, 1)), NOON + 1);
        state.compare(NOON - HOUR, &[NOON - HOUR, NOON], after(start, 2));
        assert_eq!(state.time(NOON - HOUR, after(start, 2)), NOON - HOUR);
    }

    #[test]
    fn readings_from_before_a_sleep_do_not_set_a_clock_back() {
        let (mut state, start) = (State::default(), Instant::now());
        state.compare(NOON, &[NOON, NOON], start);
        state.compare(NOON + HOUR, &[NOON, NOON], after(start, 1));
        assert_eq!(state.time(NOON + HOUR, after(start, 1)), NOON + HOUR);
        // The others still disagree, so this was no sleep.
        state.compare(NOON + HOUR + 6, &[NOON + 7, NOON + 7], after(start, 7));
        assert_eq!(state.time(NOON + HOUR + 6, after(start, 7)), NOON + 7);
    }
}
