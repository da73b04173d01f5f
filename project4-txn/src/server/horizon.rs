//! The *horizon*: a limit that no timestamp of the oracle has exceeded yet. Correct clients only
//! send timestamps of the oracle. A timestamp above the horizon is invalid and must not raise
//! `max_ts` ([`Concurrency::raise_horizon`]).
//!
//! The store asks the scheduler for the time regularly. In between, it adds the time that has
//! passed, even if it cannot reach the scheduler. The oracle's time can also jump, so the store asks
//! once more before it refuses a timestamp ([`Oracle`]). A store with PD in its own process needs
//! only that last question, because it always gets an answer.
//!
//! Before each regular request, the store reports the largest timestamp that it has seen (`seen`).
//! A scheduler that was restored from an older copy then continues above it.
//!
//! The horizon is ten seconds above the oracle's time. Clocks differ, and a restarted scheduler is
//! up to five seconds ahead of its own clock. Within this margin, a client with an invalid
//! timestamp can raise `max_ts`. For some commits, this store chooses the timestamp, above
//! `max_ts`. Readers then see these commits only when the oracle has reached that timestamp. TiKV's
//! margin is a minute. Its Go client accepts only timestamps up to two seconds ahead
//! (`max_commit_ts`), and the Rust client accepts any.

use std::time::{Duration, Instant};

use multiraft::raftstore::server::Pd;
use standalone::Storage;
use standalone::pd::{PdService, Topology};
use standalone::server::Stop;

use super::last_timestamp::LastTimestamp;
use super::leaderships::timestamp;
use super::remote_regions::insist;
use crate::concurrency::{Oracle, TimestampFuture, horizon_at};
use crate::{Concurrency, TimeStamp};

/// The interval between two regular requests for the oracle's time.
const ORACLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The oracle's time, and the moment at which it was known.
#[derive(Clone, Copy)]
struct LastAnswer {
    physical_ms: u64,
    // A real clock, which runs at the same speed as the oracle's.
    received_at: Instant,
}

impl LastAnswer {
    /// Returns the horizon for an oracle whose time has not jumped since this answer.
    fn horizon(self) -> TimeStamp {
        let passed = u64::try_from(self.received_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        horizon_at(self.physical_ms.saturating_add(passed))
    }
}

/// Raises the horizon regularly until the store stops.
pub(super) async fn follow(concurrency: Concurrency, pd: Pd, mut seen: LastTimestamp, stop: Stop) {
    let mut beats = stop.beats(ORACLE_POLL_INTERVAL);
    let mut last = None;
    while beats.wait().await {
        seen.report(&pd).await;
        if let Ok(ts) = timestamp(&pd).await {
            last = Some(LastAnswer { physical_ms: ts.physical(), received_at: Instant::now() });
            seen.note(ts).await;
        }
        if let Some(answer) = last {
            concurrency.raise_horizon(answer.horizon());
        }
    }
}

/// The oracle of a cluster is its scheduler.
impl Oracle for Pd {
    fn timestamp(&self) -> TimestampFuture<'_> {
        Box::pin(insist(|| timestamp(self)))
    }
}

/// A single server has the oracle in its own process.
impl<T: Topology, S: Storage> Oracle for PdService<T, S> {
    fn timestamp(&self) -> TimestampFuture<'_> {
        Box::pin(async { insist(|| self.new_timestamp()).await.into() })
    }
}
