//! Timestamps, as the scheduler's timestamp oracle issues them.

use std::fmt;

/// The number of low bits that count timestamps within one millisecond.
const LOGICAL_BITS: u32 = 18;

/// A timestamp of the scheduler (PD): milliseconds since 1970, followed by an 18-bit counter. The
/// oracle issues each timestamp once, and later ones are larger.
///
/// A transaction has two: its `start_ts`, which also identifies it, and its `commit_ts`. It sees
/// the versions whose `commit_ts` is at or below its `start_ts`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct TimeStamp(u64);

impl TimeStamp {
    /// Lower than every issued timestamp. In messages, it means "none".
    pub const ZERO: TimeStamp = TimeStamp(0);
    /// Higher than every issued timestamp.
    pub const MAX: TimeStamp = TimeStamp(u64::MAX);

    /// Wraps the number of a timestamp.
    pub const fn new(number: u64) -> Self {
        TimeStamp(number)
    }

    /// Returns the first timestamp of a millisecond, or of the last possible one.
    pub(crate) fn at_millis(millis: u64) -> Self {
        TimeStamp(millis.min(TimeStamp::MAX.physical()) << LOGICAL_BITS)
    }

    /// Returns the timestamp as a number.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Returns the milliseconds since 1970. Add a time to live (TTL) to this.
    pub const fn physical(self) -> u64 {
        self.0 >> LOGICAL_BITS
    }

    /// Returns true for [`TimeStamp::ZERO`].
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Returns the next timestamp, saturating at [`TimeStamp::MAX`].
    #[must_use]
    pub const fn next(self) -> Self {
        TimeStamp(self.0.saturating_add(1))
    }

    /// Returns the previous timestamp, or `None` for [`TimeStamp::ZERO`].
    pub fn prev(self) -> Option<Self> {
        self.0.checked_sub(1).map(TimeStamp)
    }
}

impl From<u64> for TimeStamp {
    fn from(number: u64) -> Self {
        TimeStamp(number)
    }
}

impl fmt::Debug for TimeStamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for TimeStamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::MAX { f.write_str("max") } else { write!(f, "{}", self.0) }
    }
}
