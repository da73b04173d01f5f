//! A store's part of garbage collection. The collector of `tinykv`, or a client, resolves old locks
//! and then sends the scheduler a *safe point*. Each store regularly reads this safe point and
//! collects the regions that it leads.
//!
//! A collection reads the whole region and wakes it. New garbage appears only when the safe point
//! passes a record. So the store remembers each region's next record, and skips the region until
//! then.

use std::collections::BTreeMap;
use std::time::Duration;

use multiraft::raftstore::server::Pd;
use proto::kvrpcpb::{Context, GcRequest, ScanLockRequest};
use raftkv::RegionId;
use standalone::engine::{CF_WRITE, Direction};
use standalone::server::{Beats, CancellationToken};
use standalone::{Storage, StorageReader as _};
use tokio::task::consume_budget;

use super::leaderships::{Leaderships, context, safe_point};
use super::stages::Part;
use super::tracked::Tracker;
use crate::mvcc::{MvccReader, key};
use crate::{Concurrency, Result, TimeStamp, TxnApi, commands};

type LeaderTerm = u64;

/// The interval between two reads of the scheduler's safe point.
const SAFE_POINT_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Collects garbage until the store stops.
pub(super) async fn collect<S: Storage>(
    mut sweeper: Sweeper<S>,
    concurrency: Concurrency,
    leaderships: Leaderships,
    pd: Pd,
    stop: CancellationToken,
) {
    let mut beats = Beats::new(stop, SAFE_POINT_POLL_INTERVAL);
    while beats.wait().await {
        let safe_point = match safe_point(&pd).await {
            Ok(safe_point) => safe_point,
            Err(status) => {
                tracing::debug!(error = status.message(), "cannot read the safe point");
                continue;
            }
        };
        // Even without garbage, older transactions must not create new locks.
        if let Err(error) = concurrency.learn_safe_point(safe_point) {
            tracing::warn!(%error, "ignored the scheduler's safe point");
            continue;
        }
        let led = leaderships.all().iter().map(|view| (context(view), view.term)).collect();
        sweeper.sweep(led, concurrency.collectable()).await;
    }
}

/// Collects the regions that may have garbage.
pub(super) struct Sweeper<S> {
    txn: TxnApi<S>,
    tracker: Tracker,
    /// The lowest safe point at which there may be new garbage, by region and term.
    next_useful_safe_point: BTreeMap<(RegionId, LeaderTerm), TimeStamp>,
}

impl<S: Storage> Sweeper<S> {
    /// Creates a sweeper. `tracker` must track the storage of `txn`.
    pub(super) fn new(txn: TxnApi<S>, tracker: Tracker) -> Self {
        Sweeper { txn, tracker, next_useful_safe_point: BTreeMap::new() }
    }

    /// Collects up to the safe point. `led` has the regions that the store leads, with their terms.
    /// The next call retries a region that fails.
    pub(super) async fn sweep(&mut self, led: Vec<(Context, u64)>, safe_point: TimeStamp) {
        if safe_point.is_zero() || Part::Transactions.require().is_err() {
            return;
        }
        let known = std::mem::take(&mut self.next_useful_safe_point);
        for (context, term) in led {
            let region = context.region_id;
            let written = self.tracker.take_oldest_record(&context).unwrap_or(TimeStamp::MAX);
            let mut due = known.get(&(region, term)).copied().unwrap_or_default().min(written);
            if due <= safe_point {
                match self.collect(context, safe_point).await {
                    Ok(next) => due = next,
                    Err(error) => tracing::debug!(region, %error, "collection failed: will retry"),
                }
            }
            self.next_useful_safe_point.insert((region, term), due);
        }
    }

    /// Collects one region, and returns the safe point at which it is due again.
    async fn collect(&self, context: Context, safe_point: TimeStamp) -> Result<TimeStamp> {
        let due = self.next_due(&context, safe_point).await?;
        self.txn.kv_gc(GcRequest { context: Some(context), safe_point: safe_point.get() }).await?;
        Ok(due)
    }

    async fn next_due(&self, context: &Context, safe_point: TimeStamp) -> Result<TimeStamp> {
        let reader = self.txn.open(context).await?;
        // A key with an old lock keeps its garbage for now.
        let old = ScanLockRequest { max_version: safe_point.get(), limit: 1, ..Default::default() };
        if !commands::scan_lock(&MvccReader::new(&reader), &old)?.locks.is_empty() {
            return Ok(safe_point.next());
        }
        let mut records = reader.iter_cf(CF_WRITE, key::range(&[], &[]), Direction::Forward)?;
        let mut due = TimeStamp::MAX;
        while records.advance()? {
            let (_, ts) = key::key_of_version(records.key())?;
            if ts > safe_point {
                due = due.min(ts);
            }
            consume_budget().await;
        }
        Ok(due)
    }
}
