//! Timestamps, each larger than all before it.
//!
//! A timestamp has a wall-clock millisecond (*physical*) and a counter within that millisecond
//! (*logical*, 18 bits). The sequence must be strictly increasing for all clients together, even if
//! the clock is set back or PD restarts. While PD runs, it is enough to remember the last
//! timestamp. A restart needs data on disk, but not one fsync per timestamp. [`Tso`] keeps a
//! durable *bound* some seconds ahead, and allocates only timestamps below it. After a restart it
//! starts at the bound, which is larger than every earlier timestamp.
//!
//! If the clock is behind the last timestamp, physical time advances at half the clock's speed.
//! Physical time must not go back. If it stood still, the locks of dead clients would not expire.
//! So the clock catches up after twice the time by which it was set back.
//!
//! `Tso` is a plain struct, and `now` is an argument. If the bound must be raised first, the answer
//! is [`Answer::SaveFirst`]. The caller saves the new bound, calls [`Tso::saved`], and asks again.
//!
//! # Invariants
//!
//! - Every timestamp of an answer is larger than all timestamps of earlier answers.
//! - `physical_ms < durable_bound_ms` in every answer, and the bound was durable before the answer.
//! - `logical < 2^18`. If a millisecond has no timestamps left, physical advances by one, even
//!   ahead of the clock.
//!
//! TiKV's PD works in the same way. It keeps the bound in etcd, also three seconds ahead. Both
//! follow the timestamp oracle of Percolator (section 2.3).

use proto::pdpb::Timestamp;

/// The number of timestamps per millisecond.
const TIMESTAMPS_PER_MS: u32 = 1 << 18;

/// The distance of the durable bound from the current time, in milliseconds. The bound is saved
/// once per such interval. After a restart, the timestamps are at most this far ahead of the clock.
pub const WINDOW_MS: u64 = 3000;

/// The maximum elapsed time that is counted between two requests, in milliseconds. A longer pause
/// may be a correction of the clock.
const MAX_ELAPSED_MS: u64 = 2000;

/// The source of timestamps. The module's documentation explains it.
#[derive(Debug, Clone)]
pub struct Tso {
    /// The physical part of the last allocated timestamp.
    physical_ms: u64,
    /// The logical part of the last allocated timestamp.
    logical: u32,
    /// The durable bound: no timestamp with this physical part or a larger one was allocated.
    durable_bound_ms: u64,
    /// The clock at the last answer, or 0 if there was none.
    last_clock_ms: u64,
}

/// The result of a request for timestamps.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// Send this timestamp. It is the largest of the batch, and the others are the numbers just
    /// below it.
    Send(Timestamp),
    /// Save this bound durably, report it with [`Tso::saved`], and ask again.
    SaveFirst(u64),
    /// Refuse the request: a batch has 1 to 2^18 - 1 timestamps.
    Refuse,
}

impl Tso {
    /// Creates a source that continues above all timestamps allocated under `bound`, the durable
    /// bound in milliseconds. Pass 0 if there is none.
    pub fn new(bound: u64) -> Self {
        Tso { physical_ms: bound, logical: 0, durable_bound_ms: bound, last_clock_ms: 0 }
    }

    /// Allocates `count` timestamps at the time `now`, in Unix milliseconds.
    pub fn next(&mut self, now: u64, count: u32) -> Answer {
        if !(1..TIMESTAMPS_PER_MS).contains(&count) {
            return Answer::Refuse;
        }
        let passed =
            if self.last_clock_ms == 0 { 0 } else { now.saturating_sub(self.last_clock_ms) };
        let time = now.max(self.physical_ms + passed.min(MAX_ELAPSED_MS) / 2);
        let (physical, logical) = if time > self.physical_ms {
            (time, count)
        } else if self.logical + count < TIMESTAMPS_PER_MS {
            (self.physical_ms, self.logical + count)
        } else {
            // The millisecond has too few timestamps left.
            (self.physical_ms + 1, count)
        };
        if physical >= self.durable_bound_ms {
            return Answer::SaveFirst(physical + WINDOW_MS);
        }
        (self.physical_ms, self.logical) = (physical, logical);
        // Half of an odd millisecond is not lost: it counts in the next call.
        self.last_clock_ms = now - passed % 2;
        Answer::Send(Timestamp {
            physical: physical.cast_signed(),
            logical: logical.into(),
            suffix_bits: 0,
        })
    }

    /// Continues above `timestamp`, which has physical and logical in one number. Call this if
    /// another source allocated it, because this source was restored from an older copy. Never goes
    /// back.
    pub fn skip(&mut self, timestamp: u64) {
        let limit = u64::from(TIMESTAMPS_PER_MS);
        let logical = u32::try_from(timestamp % limit).unwrap_or(TIMESTAMPS_PER_MS - 1);
        (self.physical_ms, self.logical) =
            (self.physical_ms, self.logical).max((timestamp / limit, logical));
    }

    /// Returns true if `timestamp` (physical and logical in one number) cannot have been allocated,
    /// because it is above both the durable bound and `now`.
    pub fn is_from_the_future(&self, timestamp: u64, now: u64) -> bool {
        timestamp / u64::from(TIMESTAMPS_PER_MS) > self.durable_bound_ms.max(now)
    }

    /// Returns the milliseconds by which the clock was set back since the last answer, or 0.
    pub fn set_back(&self, now: u64) -> u64 {
        self.last_clock_ms.saturating_sub(now)
    }

    /// Reports that `bound` is durable now.
    pub fn saved(&mut self, bound: u64) {
        self.durable_bound_ms = self.durable_bound_ms.max(bound);
    }
}
