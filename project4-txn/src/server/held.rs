//! Gauges for a store's latches, lock waits and other memory of requests and leaderships.
//!
//! Each of these things ends with its request, or soon after an election. So on an idle store every
//! gauge is 0, and one that stays above 0 shows a leak.

use prometheus::{PullingGauge, Registry};
use standalone::latches::Latches;

use crate::Concurrency;
use crate::lock_wait::LockWaits;

/// Creates the gauges and registers them.
///
/// # Errors
/// The registry already has a metric with one of these names.
pub(super) fn register(
    registry: &Registry,
    concurrency: &Concurrency,
    latches: Latches,
    waits: LockWaits,
) -> prometheus::Result<()> {
    gauge(registry, "txn_latches", "Keys whose latch is held.", move || latches.held())?;
    gauge(registry, "txn_lock_waiters", "Requests that wait for a lock.", move || waits.len())?;

    let state = concurrency.clone();
    let help = "Keys that are locked in memory, until their prewrite is stored.";
    gauge(registry, "txn_memory_locks", help, move || state.memory_locks())?;

    let state = concurrency.clone();
    let help = "New leaders that wait for a timestamp of the scheduler.";
    gauge(registry, "txn_regions_without_timestamp", help, move || state.unsynced_regions())
}

/// Registers a gauge that calls `count` whenever it is read.
fn gauge(
    registry: &Registry,
    name: &str,
    help: &str,
    count: impl Fn() -> usize + Send + Sync + 'static,
) -> prometheus::Result<()> {
    #[expect(clippy::cast_precision_loss)] // far below 2^52
    let value = Box::new(move || count() as f64);
    registry.register(Box::new(PullingGauge::new(name, help, value)?))
}
