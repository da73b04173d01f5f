//! The store limit: a token bucket that refills over time. Each operator consumes tokens.
//!
//! Without a limit, a new or returning store would be the best target for every move, and would get
//! a hundred snapshots at once.

use super::Millis;

/// The cost of one operator. A bucket gains `per_minute` units per millisecond, so it gains
/// `per_minute` operators per minute.
const UNITS_PER_OPERATOR: u64 = 60_000;
/// The time for which an idle bucket keeps filling. A full bucket always holds at least one
/// operator.
const MAX_REFILL_MS: Millis = 15_000;

/// The number of operators that may change a store now.
#[derive(Debug, Clone)]
pub struct Budget {
    available_units: u64,
    refilled_at: Millis,
    is_full: bool,
}

impl Budget {
    /// Creates a full bucket.
    pub fn new(now: Millis) -> Self {
        Budget { available_units: 0, refilled_at: now, is_full: true }
    }

    /// Returns true if there is room for one operator at a limit of `per_minute`.
    pub fn has_one(&self, now: Millis, per_minute: u64) -> bool {
        per_minute > 0 && self.filled(now, per_minute) >= UNITS_PER_OPERATOR
    }

    /// Takes the cost of one operator.
    pub fn take(&mut self, now: Millis, per_minute: u64) {
        self.available_units = self.filled(now, per_minute).saturating_sub(UNITS_PER_OPERATOR);
        (self.refilled_at, self.is_full) = (now, false);
    }

    fn filled(&self, now: Millis, per_minute: u64) -> u64 {
        let brim = (MAX_REFILL_MS * per_minute).max(UNITS_PER_OPERATOR);
        if self.is_full {
            return brim;
        }
        let gained = now.saturating_sub(self.refilled_at).saturating_mul(per_minute);
        self.available_units.saturating_add(gained).min(brim)
    }
}
