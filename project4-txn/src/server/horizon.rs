//! The *horizon*: a limit that no timestamp of the oracle has exceeded yet. Correct clients only
//! send timestamps of the oracle. A timestamp above the horizon is invalid and must not raise
//! `max_ts` ([`Concurrency::raise_horizon`]).
//!
//! The store asks the scheduler for the time regularly. In between, it adds the time that has
//! passed, even if it cannot reach the scheduler.
//!
//! Before each request, the store reports the largest timestamp that it has seen (`seen`). A
//! scheduler that was restored from an older copy then continues above it.
//!
//! The horizon is ten seconds above the oracle's time. Clocks differ, and a restarted scheduler is
//! up to five seconds ahead of its own clock. Within this margin, a client with an invalid
//! timestamp can raise `max_ts`. For some commits, this store chooses the timestamp, above
//! `max_ts`. Readers then see these commits only when the oracle has reached that timestamp. TiKV's
//! margin is a minute. Its Go client accepts only timestamps up to two seconds ahead
//! (`max_commit_ts`), and the Rust client accepts any.

use std::time::{Duration, Instant};

use multiraft::raftstore::server::Pd;
use standalone::server::{Stop, SystemClock};

use super::last_timestamp::LastTimestamp;
use super::leaderships::timestamp;
use crate::{Concurrency, TimeStamp};

/// The interval between two requests for the oracle's time.
const EVERY: Duration = Duration::from_secs(1);

/// The margin for differences between clocks, in milliseconds.
const SLACK_MS: u64 = 10_000;

/// The oracle's time, and the moment at which it was known.
#[derive(Clone, Copy)]
pub(super) struct Horizon {
    millis: u64,
    // A real clock, which runs at the same speed as the oracle's.
    since: Instant,
}

impl Horizon {
    /// Creates the horizon for an oracle that is at this millisecond now.
    pub(super) fn at(millis: u64) -> Self {
        Horizon { millis, since: Instant::now() }
    }

    /// Returns a timestamp that the oracle cannot have exceeded yet.
    pub(super) fn now(&self) -> TimeStamp {
        let passed = u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX);
        let millis = self.millis.saturating_add(passed).saturating_add(SLACK_MS);
        TimeStamp::new(millis.min(u64::MAX >> 18) << 18)
    }
}

/// The source of the oracle's time.
pub(super) enum Oracle {
    /// The scheduler, and the largest timestamp that it has given to this store.
    Scheduler(Box<Pd>, LastTimestamp),
    /// This machine's clock, when the oracle is part of this process.
    Here(Horizon),
}

/// Raises the horizon regularly until the store stops.
pub(super) async fn follow(concurrency: Concurrency, mut oracle: Oracle, stop: Stop) {
    let mut beats = stop.beats(EVERY);
    let mut last = None;
    while beats.wait().await {
        match &mut oracle {
            Oracle::Scheduler(pd, seen) => {
                seen.report(pd).await;
                if let Ok(ts) = timestamp(pd).await {
                    last = Some(Horizon::at(ts.physical()));
                    seen.note(ts).await;
                }
            }
            Oracle::Here(horizon) => {
                // The oracle follows a clock that jumps ahead, and stays there if it jumps back.
                let by_clock = Horizon::at(SystemClock.unix_millis());
                if by_clock.now() > horizon.now() {
                    *horizon = by_clock;
                }
                last = Some(*horizon);
            }
        }
        if let Some(horizon) = last {
            concurrency.raise_horizon(horizon.now());
        }
    }
}
