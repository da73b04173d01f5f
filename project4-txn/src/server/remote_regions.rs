//! Calls to the leaders of other regions. The scheduler knows which store leads the region of a
//! key. These calls ask the primary of a lock, finish transactions whose clients are gone, and destroy
//! ranges. Each is repeated until it succeeds, or its future is dropped. The region map is not cached.

use std::future::Future;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use multiraft::raftstore::server::Pd;
use prost::bytes::Bytes;
use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, Context,
    DeleteRangeRequest, DeleteRangeResponse, ResolveLockRequest, ResolveLockResponse,
};
use proto::metapb::Region;
use proto::pdpb::GetRegionRequest;
use standalone::raw::MAX_KEY_LEN;
use standalone::server::MAX_REQUEST_LEN;
use tokio::time::sleep;
use tonic::Status;

use super::connections::{Call, Connections};
use crate::mvcc::key::{decode, encode};
use crate::workarounds::call_again;

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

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
    context: Context,
    region: Region,
}

impl Leader {
    /// Returns how many of these sorted keys, from the first one on, belong to the region.
    fn count_own(&self, keys: &[Bytes]) -> usize {
        let end = &self.region.end_key[..];
        keys.partition_point(|key| end.is_empty() || &encode(key)[..] < end)
    }

    /// Returns the user key `end`, or the end of the region if that is lower. Empty means no bound.
    fn limit(&self, end: &Bytes) -> Result<Bytes, Status> {
        let own_end = &self.region.end_key[..];
        if own_end.is_empty() || (!end.is_empty() && &encode(end)[..] <= own_end) {
            return Ok(end.clone());
        }
        let (key, _) = decode(own_end).map_err(|error| Status::internal(error.to_string()))?;
        Ok(key.into())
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
        let context = Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(peer),
            cluster_id: self.pd.cluster(),
            ..Default::default()
        };
        Ok(Leader { store_id: peer.store_id, context, region })
    }

    async fn send<Q: Call>(&self, leader: Leader, request: &Q) -> Result<Q::Response, Status> {
        request.send(self.connections.to(leader.store_id)?, leader.context).await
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
        let request = CheckSecondaryLocksRequest { context: None, keys, start_version };
        Ok((count, self.send(leader, &request).await?))
    }

    /// Rolls back the one key of a request.
    pub(super) async fn roll_back(&self, request: &BatchRollbackRequest) -> BatchRollbackResponse {
        let key = request.keys.first().cloned().unwrap_or_default();
        insist(|| async { self.send(self.leader(&key).await?, request).await }).await
    }

    /// Asks at the primary of a request.
    pub(super) async fn check_txn_status(
        &self,
        request: &CheckTxnStatusRequest,
    ) -> CheckTxnStatusResponse {
        insist(|| async { self.send(self.leader(&request.primary_key).await?, request).await })
            .await
    }

    /// Resolves the locks on keys in any regions, and answers as if they were in one.
    pub(super) async fn resolve_lock(&self, request: &ResolveLockRequest) -> ResolveLockResponse {
        let mut keys = request.keys.clone();
        keys.sort();
        let (mut rest, mut answer) = (&keys[..], ResolveLockResponse::default());
        while !rest.is_empty() && answer.error.is_none() {
            let count;
            (count, answer) = insist(|| self.resolve_first(request, rest)).await;
            rest = &rest[count..];
        }
        answer
    }

    /// Resolves the locks on the first of these sorted keys that share a region, up to
    /// [`MAX_KEYS_PER_CALL`]. Returns the number of these keys and the response.
    async fn resolve_first(
        &self,
        request: &ResolveLockRequest,
        keys: &[Bytes],
    ) -> Result<(usize, ResolveLockResponse), Status> {
        let leader = self.leader(&keys[0]).await?;
        let count = leader.count_own(keys).min(MAX_KEYS_PER_CALL);
        let keys = keys[..count].to_vec();
        Ok((count, self.send(leader, &ResolveLockRequest { keys, ..request.clone() }).await?))
    }

    /// Returns the end of the part of `[start, end)` that is in the region of `start`.
    pub(super) async fn end_of_first_part(&self, start: &[u8], end: &Bytes) -> Bytes {
        insist(|| async { self.leader(start).await?.limit(end) }).await
    }

    /// Deletes the next portion of a range in one region. The only region error in the answer is
    /// [`call_again`].
    pub(super) async fn delete_range(&self, request: &DeleteRangeRequest) -> DeleteRangeResponse {
        insist(|| async {
            let leader = self.leader(&request.start_key).await?;
            // After a split, the caller must divide its range again.
            if leader.limit(&request.end_key)? != request.end_key {
                return Ok(DeleteRangeResponse {
                    region_error: Some(call_again()),
                    ..Default::default()
                });
            }
            self.send(leader, request).await
        })
        .await
    }
}

/// Repeats a call until it succeeds. To stop, drop the future.
pub(super) async fn insist<T, F: Future<Output = Result<T, Status>>>(
    mut ask: impl FnMut() -> F,
) -> T {
    loop {
        match ask().await {
            Ok(answer) => return answer,
            Err(status) => tracing::debug!(error = status.message(), "a call failed: will retry"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}
