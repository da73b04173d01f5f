//! The state of a running store, for the dashboard and for debugging.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use multiraft::raftstore::PeerReport;
use multiraft::raftstore::server::{Inputs, Order};
use parking_lot::Mutex;
use prometheus::Registry;
use prometheus::proto::MetricFamily;
use proto::kvrpcpb::ScanLockRequest;
use raftkv::RaftStorage;
use raftkv::server::Input;
use standalone::server::{CancellationToken, SystemClock};
use tokio::sync::oneshot;

use super::availability::Availability;
use super::leaderships::{Leaderships, context};
use super::regions::bounds;
use super::stages::Part;
use super::tracked::Tracked;
use crate::{TimeStamp, TxnApi};

/// The maximum age of the lock count. Each count reads the regions that the store leads, which
/// keeps them awake.
const MAX_LOCK_COUNT_AGE: Duration = Duration::from_secs(5);

/// The maximum number of regions to count, and of locks in each region.
const MAX_COUNTED_REGIONS: usize = 64;
const MAX_COUNTED_LOCKS_PER_REGION: u32 = 256;

/// Access to the state of a running store. Clones refer to the same store.
#[derive(Clone)]
pub struct Watch {
    pub(super) store_id: u64,
    pub(super) stop: CancellationToken,
    pub(super) registry: Registry,
    pub(super) inputs: Inputs,
    pub(super) leaderships: Leaderships,
    pub(super) txn: TxnApi<Tracked<RaftStorage<Inputs>>>,
    pub(super) availability: Availability,
    /// A mutex, because several users may look at once. It is locked only to copy the value.
    pub(super) last_lock_count: Arc<Mutex<Option<(Instant, u64)>>>,
}

impl Watch {
    /// Returns the id of the store.
    pub fn store(&self) -> u64 {
        self.store_id
    }

    /// Returns the signal that the store is stopping.
    pub fn stop(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Returns all metrics of the store.
    pub fn metrics(&self) -> Vec<MetricFamily> {
        self.registry.gather()
    }

    /// Returns the store's peers, or an empty list if the store has stopped.
    pub async fn peers(&self) -> Vec<PeerReport> {
        let (answer, told) = oneshot::channel();
        self.inputs.put(Input::Word(Order::Look(answer))).await;
        told.await.unwrap_or_default()
    }

    /// Returns for the region of each of these peers whether this store leads it, and answers its
    /// reads. Call this about once a second.
    pub fn serves(&self, peers: &[PeerReport]) -> BTreeMap<u64, bool> {
        self.availability.check(peers)
    }

    /// Returns the number of locks whose time to live has expired, in the regions that this store
    /// leads. Their clients are probably gone. The count covers at most 64 regions and 256 locks in
    /// each, and may be a few seconds old.
    pub async fn old_locks(&self) -> u64 {
        // Until these holes are written, there are no locks, and no way to look for them.
        if Part::Transactions.require().is_err() {
            return 0;
        }
        let known = *self.last_lock_count.lock();
        if let Some((at, count)) = known
            && at.elapsed() < MAX_LOCK_COUNT_AGE
        {
            return count;
        }
        let mut count = 0;
        let now = SystemClock.unix_millis();
        // A scan raises `max_ts`, which must not run ahead of the scheduler's clock. Expired locks
        // are older than this limit anyway.
        let max_version = now.saturating_sub(1_000) << 18;
        for view in self.leaderships.all().iter().take(MAX_COUNTED_REGIONS) {
            let Ok((start, end)) = bounds(&view.region) else { continue };
            let ask = ScanLockRequest {
                context: Some(context(view)),
                max_version,
                start_key: start.into(),
                end_key: end.into(),
                limit: MAX_COUNTED_LOCKS_PER_REGION,
            };
            // Skip a region that cannot be read now; the next count may include it.
            let Ok(answer) = self.txn.kv_scan_lock(ask).await else { continue };
            let over = answer.locks.iter().filter(|lock| {
                TimeStamp::new(lock.lock_version).physical().saturating_add(lock.lock_ttl) < now
            });
            count += over.count() as u64;
        }
        *self.last_lock_count.lock() = Some((Instant::now(), count));
        count
    }
}
