//! Calls to the leaders of other regions. The scheduler knows which store leads the region of a
//! key. These calls ask the primary of a lock, finish transactions whose clients are gone, and destroy
//! ranges. Each is repeated until it succeeds, or its future is dropped. The region map is not cached.

use std::future::Future;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use multiraft::raftstore::server::Pd;
use prost::bytes::Bytes;
use proto::errorpb;
use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, Context,
    DeleteRangeRequest, KeyError, ResolveLockRequest, ScanLockRequest,
};
use proto::metapb::Region;
use proto::pdpb::GetRegionRequest;
use standalone::raw::MAX_KEY_LEN;
use standalone::server::MAX_REQUEST_LEN;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::connections::Connections;
use super::leaderships::timestamp;
use crate::api::Asking;
use crate::mvcc::key::{decode, encode};
use crate::{Cluster, RegionLocks, TimeStamp};

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The time limit for deleting a range in one region, with all attempts.
const DELETE_RANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// The maximum number of keys in one call. The response repeats each key and its primary. With this
/// limit, it never exceeds this client's maximum message size, however long the keys are.
const MAX_KEYS_PER_CALL: usize = MAX_REQUEST_LEN / (2 * MAX_KEY_LEN + 256);

/// Access to all regions, including those of this store.
#[derive(Clone)]
pub(super) struct AllRegions {
    pub(super) pd: Pd,
    pub(super) connections: Connections,
}

/// The leader of a region, and the context for requests to it.
struct Leader {
    store_id: u64,
    context: Option<Context>,
    region: Region,
}

impl Leader {
    /// Returns how many of these sorted keys, from the first one on, belong to the region.
    fn count_own(&self, keys: &[Bytes]) -> usize {
        let end = &self.region.end_key[..];
        keys.partition_point(|key| end.is_empty() || &encode(key)[..] < end)
    }
}

impl AllRegions {
    async fn leader(&self, key: &[u8]) -> Result<Leader, Status> {
        let (header, region_key) = (Some(self.pd.header()), encode(key).into());
        let ask = GetRegionRequest { header, region_key, ..Default::default() };
        let found = self.pd.call(async |client| client.get_region(ask).await).await?;
        let (Some(region), Some(peer)) = (found.region, found.leader) else {
            return Err(Status::unavailable("the scheduler knows no leader for the region: retry"));
        };
        let context = Some(Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(peer),
            cluster_id: self.pd.cluster(),
            ..Default::default()
        });
        Ok(Leader { store_id: peer.store_id, context, region })
    }

    /// Checks keys in any regions, and answers as if they were in one: with a lock for each key, or
    /// without any. All regions are asked at the same time, so there must be few keys.
    /// `api/finish.rs` passes one step.
    pub(super) async fn check_secondary_locks(
        &self,
        request: &CheckSecondaryLocksRequest,
    ) -> CheckSecondaryLocksResponse {
        let mut keys = request.keys.clone();
        keys.sort();
        keys.dedup();
        let (mut checks, mut rest) = (FuturesUnordered::new(), &keys[..]);
        while let Some(first) = rest.first() {
            let leader = insist(|| self.leader(first)).await;
            let (own, later) = rest.split_at(leader.count_own(rest).max(1));
            checks.push(self.check_region(leader, request.start_version, own));
            rest = later;
        }
        let mut all = CheckSecondaryLocksResponse::default();
        while let Some(answer) = checks.next().await {
            if answer.locks.is_empty() {
                return answer;
            }
            all.locks.extend(answer.locks);
        }
        all
    }

    /// Checks the sorted keys of a region, which may have split or changed its `leader` since.
    async fn check_region(
        &self,
        leader: Leader,
        start_version: u64,
        keys: &[Bytes],
    ) -> CheckSecondaryLocksResponse {
        let (mut all, mut rest) = (CheckSecondaryLocksResponse::default(), keys);
        let mut known = Some(leader);
        while !rest.is_empty() {
            let attempt = || self.check_first(known.take(), start_version, rest);
            let (count, answer) = insist(attempt).await;
            if answer.locks.len() < count {
                return CheckSecondaryLocksResponse { locks: Vec::new(), ..answer };
            }
            all.locks.extend(answer.locks);
            rest = &rest[count..];
        }
        all
    }

    /// Sends CheckSecondaryLocks to the region of the first key, for the keys that belong to this
    /// region, up to [`MAX_KEYS_PER_CALL`]. Returns the number of these keys and the response.
    async fn check_first(
        &self,
        known: Option<Leader>,
        start_version: u64,
        keys: &[Bytes],
    ) -> Result<(usize, CheckSecondaryLocksResponse), Status> {
        let leader = match known {
            Some(leader) => leader,
            None => self.leader(&keys[0]).await?,
        };
        let count = leader.count_own(keys).min(MAX_KEYS_PER_CALL);
        let keys = keys[..count].to_vec();
        let request = CheckSecondaryLocksRequest { context: leader.context, keys, start_version };
        let store = self.connections.for_transactions(leader.store_id)?;
        Ok((count, accept_check(store.kv_check_secondary_locks(request).await?)?))
    }

    /// Rolls back the one key of a request.
    pub(super) async fn roll_back(&self, request: &BatchRollbackRequest) -> BatchRollbackResponse {
        let key = request.keys.first().cloned().unwrap_or_default();
        insist(|| async {
            let Leader { store_id, context, .. } = self.leader(&key).await?;
            let request = BatchRollbackRequest { context, ..request.clone() };
            let store = self.connections.for_transactions(store_id)?;
            let answer = store.kv_batch_rollback(request).await?;
            accept(answer.region_error.as_ref()).map(|()| answer)
        })
        .await
    }

    /// Asks at the primary of a request.
    pub(super) async fn check_txn_status(
        &self,
        request: &CheckTxnStatusRequest,
    ) -> CheckTxnStatusResponse {
        insist(|| async {
            let Leader { store_id, context, .. } = self.leader(&request.primary_key).await?;
            let request = CheckTxnStatusRequest { context, ..request.clone() };
            let store = self.connections.for_transactions(store_id)?;
            let answer = store.kv_check_txn_status(request).await?;
            accept(answer.region_error.as_ref()).map(|()| answer)
        })
        .await
    }

    /// Resolves the locks on the first of these sorted keys that share a region, up to
    /// [`MAX_KEYS_PER_CALL`]. Returns the number of these keys, and the error in the response.
    async fn resolve_first(
        &self,
        request: &ResolveLockRequest,
        keys: &[Bytes],
    ) -> Result<(usize, Option<KeyError>), Status> {
        let leader = self.leader(&keys[0]).await?;
        let count = leader.count_own(keys).min(MAX_KEYS_PER_CALL);
        let keys = keys[..count].to_vec();
        let request = ResolveLockRequest { context: leader.context, keys, ..request.clone() };
        let store = self.connections.for_transactions(leader.store_id)?;
        let answer = store.kv_resolve_lock(request).await?;
        // A refusal is repeated as a region error.
        if answer.error.is_none() {
            accept(answer.region_error.as_ref())?;
        }
        Ok((count, answer.error))
    }

    async fn scan_locks_once(&self, request: &ScanLockRequest) -> Result<RegionLocks, Status> {
        let Leader { store_id, context, region } = self.leader(&request.start_key).await?;
        let request = ScanLockRequest { context, ..request.clone() };
        let response = self.connections.for_transactions(store_id)?.kv_scan_lock(request).await?;
        accept(response.region_error.as_ref())?;
        let end = Some(&region.end_key).filter(|end| !end.is_empty());
        let next = end.map(|end| decode(end)).transpose();
        let next = next.map_err(|error| Status::internal(error.to_string()))?;
        Ok(RegionLocks { response, next_key: next.map(|(key, _)| key) })
    }

    /// Deletes the user's range `[start, end)`, one region after the other. An empty `end` means no
    /// bound.
    ///
    /// # Errors
    /// The reason why a region has not deleted its part. Earlier parts stay deleted.
    pub(super) async fn delete_range(&self, start: &[u8], end: &[u8]) -> Result<(), String> {
        let mut from = start.to_vec();
        while end.is_empty() || from[..] < *end {
            let deleted =
                timeout(DELETE_RANGE_TIMEOUT, insist(|| self.delete_first(&from, end))).await;
            let (region, refusal) = deleted.map_err(|_| {
                let at = from.escape_ascii();
                format!(
                    "the region of {at} has not answered for {DELETE_RANGE_TIMEOUT:?}: send the \
                     request again"
                )
            })?;
            if !refusal.is_empty() {
                return Err(refusal);
            }
            if region.end_key.is_empty() {
                break;
            }
            (from, _) = decode(&region.end_key).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Deletes the part of a range in the region of `start`. Returns that region, and the `error` of
    /// its answer.
    async fn delete_first(&self, start: &[u8], end: &[u8]) -> Result<(Region, String), Status> {
        let Leader { store_id, context, region } = self.leader(start).await?;
        let store = self.connections.for_deletion(store_id, DELETE_RANGE_TIMEOUT)?;
        let (start_key, end_key) = (start.to_vec().into(), end.to_vec().into());
        let request = DeleteRangeRequest { context, start_key, end_key, notify_only: false };
        let answer = store.kv_delete_range(request).await?;
        accept(answer.region_error.as_ref())?;
        Ok((region, answer.error))
    }
}

impl Cluster for AllRegions {
    fn timestamp(&self) -> Asking<TimeStamp> {
        let pd = self.pd.clone();
        Box::pin(async move { Ok(insist(|| timestamp(&pd)).await) })
    }

    fn scan_locks(&self, request: ScanLockRequest) -> Asking<RegionLocks> {
        let regions = self.clone();
        Box::pin(async move { Ok(insist(|| regions.scan_locks_once(&request)).await) })
    }

    fn resolve_locks(&self, mut request: ResolveLockRequest) -> Asking<()> {
        let regions = self.clone();
        Box::pin(async move {
            let mut keys = std::mem::take(&mut request.keys);
            keys.sort();
            let mut rest = &keys[..];
            while !rest.is_empty() {
                match insist(|| regions.resolve_first(&request, rest)).await {
                    (_, Some(error)) => return Err(error.into()),
                    (count, None) => rest = &rest[count..],
                }
            }
            Ok(())
        })
    }
}

/// Converts a region error to a status, so that the call is retried.
pub(super) fn accept(error: Option<&errorpb::Error>) -> Result<(), Status> {
    error.map_or(Ok(()), |error| Err(Status::unavailable(error.message.clone())))
}

/// Works like [`accept`] for a check of secondaries. Its refusal has no locks either, which would mean
/// that the transaction is rolled back.
pub(super) fn accept_check(
    answer: CheckSecondaryLocksResponse,
) -> Result<CheckSecondaryLocksResponse, Status> {
    accept(answer.region_error.as_ref())?;
    match answer.error {
        Some(error) => Err(Status::unavailable(error.abort)),
        None => Ok(answer),
    }
}

/// Repeats a call until it succeeds. To stop, drop the future.
async fn insist<T, F: Future<Output = Result<T, Status>>>(mut ask: impl FnMut() -> F) -> T {
    loop {
        match ask().await {
            Ok(answer) => return answer,
            Err(status) => tracing::debug!(error = status.message(), "call to a region failed"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}
