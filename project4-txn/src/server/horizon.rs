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
use standalone::server::{Beats, CancellationToken};
use tokio::sync::watch;

use super::last_timestamp::LastTimestamp;
use super::leaderships::timestamp;
use super::remote_regions::insist;
use crate::Concurrency;
use crate::concurrency::{Oracle, TimestampFuture, horizon_at};

/// The interval between two regular requests for the oracle's time.
const ORACLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Raises the horizon regularly until the store stops.
pub(super) async fn follow(
    concurrency: Concurrency,
    pd: Pd,
    mut seen: LastTimestamp,
    stop: CancellationToken,
) {
    // The oracle's last answer, and its arrival on a clock that runs at the same speed.
    let last = watch::Sender::new(None);
    let asking = async {
        let mut beats = Beats::new(stop.clone(), ORACLE_POLL_INTERVAL);
        while beats.wait().await {
            seen.report(&pd).await;
            if let Ok(ts) = timestamp(&pd).await {
                concurrency.raise_horizon(horizon_at(ts.physical()));
                last.send_replace(Some((ts, Instant::now())));
                seen.note(ts).await;
            }
        }
    };
    // A silent scheduler must not delay this, because a new leader takes the time from the horizon.
    let counting = async {
        let mut beats = Beats::new(stop.clone(), ORACLE_POLL_INTERVAL);
        while beats.wait().await {
            let Some((ts, received_at)) = *last.borrow() else { continue };
            let passed = u64::try_from(received_at.elapsed().as_millis()).unwrap_or(u64::MAX);
            concurrency.raise_horizon(horizon_at(ts.physical().saturating_add(passed)));
        }
    };
    tokio::join!(asking, counting);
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
