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
use standalone::pd::{Entry, Ledger};
use standalone::server::{Stop, SystemClock};
use tokio::time::sleep;

use super::last_timestamp::LastTimestamp;
use super::leaderships::{RETRY_INTERVAL, timestamp};
use crate::concurrency::{HorizonFuture, Oracle};
use crate::{Concurrency, TimeStamp};

/// The interval between two regular requests for the oracle's time.
const ORACLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The margin for differences between clocks, in milliseconds.
const CLOCK_SKEW_MARGIN_MS: u64 = 10_000;

/// Returns the horizon for an oracle that is at this millisecond.
fn horizon_at(millis: u64) -> TimeStamp {
    let with_slack = millis.saturating_add(CLOCK_SKEW_MARGIN_MS);
    TimeStamp::new(with_slack.min(u64::MAX >> 18) << 18)
}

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
    fn horizon(&self) -> HorizonFuture<'_> {
        Box::pin(async move {
            loop {
                match timestamp(self).await {
                    Ok(ts) => return horizon_at(ts.physical()),
                    Err(status) => tracing::debug!(error = status.message(), "no timestamp yet"),
                }
                sleep(RETRY_INTERVAL).await;
            }
        })
    }
}

/// The oracle in this process follows the machine's clock, but stays ahead if that clock jumps back.
/// Its saved bound is above all its timestamps, also then.
impl<S: Storage> Oracle for Ledger<S> {
    fn horizon(&self) -> HorizonFuture<'_> {
        Box::pin(async move {
            loop {
                match self.load(Entry::TsoBound).await {
                    Ok(bound) => return horizon_at(bound.max(SystemClock.unix_millis())),
                    Err(error) => tracing::debug!(%error, "cannot read the oracle's bound"),
                }
                sleep(RETRY_INTERVAL).await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use standalone::storage::MemStorage;

    use super::*;

    /// The clock has jumped an hour ahead and back, and the oracle has issued timestamps in between.
    #[tokio::test]
    async fn the_horizon_of_one_store_covers_an_oracle_that_is_ahead_of_the_clock() {
        let ledger = Ledger::new(Arc::new(MemStorage::default()));
        let in_an_hour = SystemClock.unix_millis() + 3_600_000;
        assert!(ledger.horizon().await.physical() < in_an_hour);
        ledger.save(Entry::TsoBound, in_an_hour).await.unwrap();
        assert!(ledger.horizon().await.physical() >= in_an_hour);
    }
}
