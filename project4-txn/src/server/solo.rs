//! One store on one disk and project 1's PD, in one process.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use proto::kvrpcpb::Context;
use raftkv::server::Shrinker;
use standalone::latches::Latches;
use standalone::pd::{Entry, Ledger};
use standalone::raw::RawApi;
use standalone::server::{
    Beats, CancellationToken, Config, Standalone, StandaloneParts, SystemClock, TikvService, task,
};
use standalone::{Result, Storage};

use super::gc::Sweeper;
use super::tracked::Tracker;
use super::{Part, TokioTimer, TxnService};
use crate::{Concurrency, TimeStamp, TxnApi};

/// The interval between two reads of PD's safe point.
const SAFE_POINT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Learns the safe point that PD has saved.
async fn learn_safe_point<S: Storage>(ledger: &Ledger<S>, concurrency: &Concurrency) -> Result<()> {
    let saved = TimeStamp::new(ledger.load(Entry::GcSafePoint).await?);
    if concurrency.is_above_horizon(saved) {
        concurrency.ask_oracle().await;
    }
    if let Err(error) = concurrency.learn_safe_point(saved) {
        tracing::warn!(%error, "ignored PD's safe point");
    }
    Ok(())
}

/// Follows PD's safe point until the server stops.
async fn follow_safe_point<S: Storage>(
    ledger: Ledger<S>,
    concurrency: Concurrency,
    stop: CancellationToken,
) {
    let mut beats = Beats::new(stop, SAFE_POINT_POLL_INTERVAL);
    while beats.wait().await {
        if let Err(error) = learn_safe_point(&ledger, &concurrency).await {
            tracing::debug!(%error, "cannot read the safe point");
        }
    }
}

/// Collects garbage up to the known safe point, until the server stops.
async fn collect<S: Storage>(
    mut sweeper: Sweeper<S>,
    concurrency: Concurrency,
    stop: CancellationToken,
) {
    let mut beats = Beats::new(stop.clone(), SAFE_POINT_POLL_INTERVAL);
    while beats.wait().await {
        // The first region has all data.
        tokio::select! {
            () = sweeper.sweep(vec![(Context::default(), 0)], concurrency.safe_point()) => {}
            () = stop.cancelled() => {}
        }
    }
}

/// Starts project 1's server with the transactional calls. Clients can connect as soon as this
/// returns.
///
/// # Errors
/// A necessary stage is not written, or an error of [`StandaloneParts::open`]. Nothing keeps running
/// after an error.
// An `async fn` is compiled in each program that awaits it, and this function only here.
pub fn start_solo(config: &Config) -> BoxFuture<'_, Result<Standalone>> {
    Box::pin(open_and_serve(config))
}

async fn open_and_serve(config: &Config) -> Result<Standalone> {
    Part::SingleStore.require().map_err(standalone::Error::Refused)?;
    let mut parts = StandaloneParts::open(config).await?;
    let shrinker = Shrinker::of_data(parts.engine.clone())
        .map_err(|e| standalone::Error::Io { doing: "start a thread", what: e.to_string() })?;

    // The timestamps of earlier runs' reads are unknown, but all of them were below this bound.
    let (concurrency, ledger) = (Concurrency::new(), Ledger::new(parts.storage.clone()));
    concurrency.raise(TimeStamp::new(ledger.load(Entry::TsoBound).await? << 18));
    // An earlier run may have collected old versions. Reads that need them must be refused.
    learn_safe_point(&ledger, &concurrency).await?;
    concurrency.set_oracle(parts.pd.clone());

    let tracker = Tracker::default();
    let latches = Latches::new();
    let stop = parts.stop.clone();
    let regions = tracker.track(parts.regions.clone());
    let raw = RawApi::new(regions.clone(), latches.clone(), Arc::new(SystemClock));
    let txn = TxnApi::new(regions, latches, concurrency.clone(), Arc::new(TokioTimer));
    let sweeper = Sweeper::new(txn.clone(), tracker.clone());
    let store = TxnService::new(TikvService::new(raw), txn, stop.clone()).with_tracker(tracker);

    parts.tasks.spawn(task(follow_safe_point(ledger, concurrency.clone(), stop.clone())));
    parts.tasks.spawn(task(collect(sweeper, concurrency, stop.clone())));
    parts.tasks.spawn(task(async move {
        stop.cancelled().await;
        drop(shrinker);
    }));
    Ok(parts.serve(store.into_service()))
}
