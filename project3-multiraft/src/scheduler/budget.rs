//! The store limit: a token bucket that refills over time. Each operator consumes tokens.
//!
//! Without a limit, a new or returning store would be the best target for every move, and would get
//! a hundred snapshots at once.

use super::Millis;

/// The cost of one operator. A bucket gains `per_minute` units per millisecond, so it gains
/// `per_minute` operators per minute.
const COST: u64 = 60_000;
/// The time for which an idle bucket keeps filling. A full bucket always holds at least one
/// operator.
const IDLE: Millis = 15_000;

/// The number of operators that may change a store now.
#[derive(Debug, Clone)]
pub struct Budget {
    level: u64,
    at: Millis,
    full: bool,
}

impl Budget {
    /// Creates a full bucket.
    pub fn new(now: Millis) -> Self {
        Budget { level: 0, at: now, full: true }
    }

    /// Returns true if there is room for one operator at a limit of `per_minute`.
    pub fn has_one(&self, now: Millis, per_minute: u64) -> bool {
        per_minute > 0 && self.filled(now, per_minute) >= COST
    }

    /// Takes the cost of one operator.
    pub fn take(&mut self, now: Millis, per_minute: u64) {
        self.level = self.filled(now, per_minute).saturating_sub(COST);
        (self.at, self.full) = (now, false);
    }

    fn filled(&self, now: Millis, per_minute: u64) -> u64 {
        let brim = (IDLE * per_minute).max(COST);
        if self.full {
            return brim;
        }
        let gained = now.saturating_sub(self.at).saturating_mul(per_minute);
        self.level.saturating_add(gained).min(brim)
    }
}
