//! The calls with which a workaround finds and resolves locks in any region.

use prost::bytes::Bytes;
use proto::kvrpcpb::{Context, ResolveLockRequest, ScanLockRequest, ScanLockResponse};
use standalone::Storage;

use super::handlers::Handlers;
use crate::api::Asking;
use crate::{Result, TimeStamp};

/// The longest wait for another region, or for the oracle, in milliseconds. Such a call may first
/// have to wake its region, or wait for an election.
const CLUSTER_TIMEOUT_MS: u64 = 5_000;

/// The locks from a key on, as far as they are in the region of that key.
pub struct RegionLocks {
    /// The response of the region's leader.
    pub response: ScanLockResponse,
    /// The first key of the next region, if there is one.
    pub next_key: Option<Vec<u8>>,
}

/// Calls to the whole cluster. As in [`Elsewhere`](crate::api::Elsewhere), each retries until it
/// succeeds or its future is dropped, and adds the contexts.
pub trait Cluster: Send + Sync + 'static {
    /// Returns a new timestamp of the oracle.
    fn timestamp(&self) -> Asking<TimeStamp>;

    /// Sends ScanLock to the region of the request's start key.
    fn scan_locks(&self, request: ScanLockRequest) -> Asking<RegionLocks>;

    /// Sends ResolveLock to the regions of the request's keys, each with its own keys.
    ///
    /// # Errors
    /// The first error in a response.
    fn resolve_locks(&self, request: ResolveLockRequest) -> Asking<()>;
}

/// Without a [`Cluster`], the storage of `context` has all keys.
impl<S: Storage> Handlers<S> {
    /// Returns a new timestamp, or `None` without a cluster.
    pub(super) async fn timestamp(&self) -> Result<Option<TimeStamp>> {
        let Some(cluster) = &self.shared.cluster else { return Ok(None) };
        self.api.within(CLUSTER_TIMEOUT_MS, cluster.timestamp()).await.map(Some)
    }

    /// Lists locks in one region.
    pub(super) async fn scan_locks(
        &self,
        context: &Context,
        request: ScanLockRequest,
    ) -> Result<RegionLocks> {
        let Some(cluster) = &self.shared.cluster else {
            let request = ScanLockRequest { context: Some(context.clone()), ..request };
            return Ok(RegionLocks {
                response: self.api.kv_scan_lock(request).await?,
                next_key: None,
            });
        };
        let mut found = self.api.within(CLUSTER_TIMEOUT_MS, cluster.scan_locks(request)).await?;
        found.response.error.take().map_or(Ok(found), |error| Err(error.into()))
    }

    /// Gives a transaction's locks on these keys its outcome, which is zero for a rollback.
    pub(super) async fn resolve(
        &self,
        context: &Context,
        start_version: u64,
        outcome: TimeStamp,
        keys: Vec<Bytes>,
    ) -> Result<()> {
        let commit_version = outcome.get();
        let request =
            ResolveLockRequest { start_version, commit_version, keys, ..Default::default() };
        let Some(cluster) = &self.shared.cluster else {
            let request = ResolveLockRequest { context: Some(context.clone()), ..request };
            return self.resolve_by_primary(request).await.map(drop);
        };
        self.api.within(CLUSTER_TIMEOUT_MS, cluster.resolve_locks(request)).await
    }
}
