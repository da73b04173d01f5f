//! Calls to the leaders of other regions. The scheduler knows which store leads the region of a
//! key. These calls are rare: they finish transactions whose clients are gone, and destroy ranges. So
//! neither the region map nor the connections are cached.

use std::future::Future;
use std::time::Duration;

use multiraft::raftstore::server::Pd;
use proto::errorpb;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, Context,
    DeleteRangeRequest, KeyError,
};
use proto::metapb::Region;
use proto::pdpb::{GetRegionRequest, GetStoreRequest};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::raw::MAX_KEY_LEN;
use standalone::server::MAX_REQUEST_LEN;
use tokio::time::{sleep, timeout};
use tonic::Status;
use tonic::transport::Channel;

use crate::api::{Asking, Elsewhere};
use crate::mvcc::key::{decode, encode};

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The time limits for connecting and for one call.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const LEADER_CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// The time limit for deleting a range in one region, with all attempts.
const DELETE_RANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// The maximum number of keys in one call. The response repeats each key and its primary. With this
/// limit, it never exceeds this client's maximum message size, however long the keys are.
const MAX_KEYS_PER_CALL: usize = MAX_REQUEST_LEN / (2 * MAX_KEY_LEN + 256);

/// Access to all regions, including those of this store.
#[derive(Clone)]
pub(super) struct AllRegions {
    pd: Pd,
}

/// A connection to the leader of a region, and the context for requests to it.
struct Leader {
    store: TikvClient<Channel>,
    context: Option<Context>,
    region: Region,
}

impl AllRegions {
    /// Creates access to the regions that this scheduler knows.
    pub(super) fn new(pd: Pd) -> Self {
        AllRegions { pd }
    }

    async fn leader(&self, key: &[u8], limit: Duration) -> Result<Leader, Status> {
        let (header, region_key) = (Some(self.pd.header()), encode(key).into());
        let ask = GetRegionRequest { header, region_key, ..Default::default() };
        let found = self.pd.call(async |client| client.get_region(ask).await).await?;
        let (Some(region), Some(peer)) = (found.region, found.leader) else {
            return Err(Status::unavailable("the scheduler knows no leader for the region: retry"));
        };
        let ask = GetStoreRequest { header, store_id: peer.store_id };
        let store = self.pd.call(async |client| client.get_store(ask).await).await?.store;
        let address = store.unwrap_or_default().address;
        let away = |error: tonic::transport::Error| Status::unavailable(error.to_string());
        let endpoint = self.pd.endpoint(&address).map_err(away)?.connect_timeout(CONNECT_TIMEOUT);
        let channel = endpoint.timeout(limit).connect().await.map_err(away)?;
        let store = TikvClient::new(channel).max_decoding_message_size(MAX_REQUEST_LEN);
        let context = Some(Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(peer),
            cluster_id: self.pd.cluster(),
            ..Default::default()
        });
        Ok(Leader { store, context, region })
    }

    /// Sends CheckSecondaryLocks to the region of the first key, for the keys that belong to this
    /// region, up to [`MAX_KEYS_PER_CALL`]. Returns the number of these keys and the response.
    async fn check_first(
        &self,
        start_version: u64,
        keys: &[Vec<u8>],
    ) -> Result<(usize, CheckSecondaryLocksResponse), Status> {
        let first = keys.first().map(Vec::as_slice).unwrap_or_default();
        let Leader { mut store, context, region } = self.leader(first, LEADER_CALL_TIMEOUT).await?;
        let end = &region.end_key[..];
        let keys = &keys[..keys.len().min(MAX_KEYS_PER_CALL)];
        let count = keys.partition_point(|key| end.is_empty() || &encode(key)[..] < end);
        let keys = keys[..count].iter().map(|key| key.clone().into()).collect();
        let request = CheckSecondaryLocksRequest { context, keys, start_version };
        let answer = store.kv_check_secondary_locks(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        // A refusal has no locks either, which would mean that the transaction is rolled back.
        if let Some(error) = answer.error {
            return Err(Status::unavailable(error.abort));
        }
        Ok((count, answer))
    }

    async fn roll_back_once(
        &self,
        start_version: u64,
        key: &[u8],
    ) -> Result<Option<KeyError>, Status> {
        let Leader { mut store, context, .. } = self.leader(key, LEADER_CALL_TIMEOUT).await?;
        let keys = vec![key.to_vec().into()];
        let request = BatchRollbackRequest { context, start_version, keys };
        let answer = store.kv_batch_rollback(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        Ok(answer.error)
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
        let Leader { mut store, context, region } =
            self.leader(start, DELETE_RANGE_TIMEOUT).await?;
        let (start_key, end_key) = (start.to_vec().into(), end.to_vec().into());
        let request = DeleteRangeRequest { context, start_key, end_key, notify_only: false };
        let answer = store.kv_delete_range(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        Ok((region, answer.error))
    }
}

/// Converts a region error to a status, so that the call is retried.
fn accept(error: Option<&errorpb::Error>) -> Result<(), Status> {
    error.map_or(Ok(()), |error| Err(Status::unavailable(error.message.clone())))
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

impl Elsewhere for AllRegions {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        mut keys: Vec<Vec<u8>>,
    ) -> Asking<Vec<CheckSecondaryLocksResponse>> {
        let regions = self.clone();
        Box::pin(async move {
            keys.sort();
            keys.dedup();
            let (mut answers, mut rest) = (Vec::new(), &keys[..]);
            while !rest.is_empty() {
                let (count, answer) = insist(|| regions.check_first(start_version, rest)).await;
                let decides = answer.locks.len() < count;
                answers.push(answer);
                if decides {
                    break;
                }
                rest = &rest[count..];
            }
            Ok(answers)
        })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> Asking<()> {
        let regions = self.clone();
        Box::pin(async move {
            let error = insist(|| regions.roll_back_once(start_version, &key)).await;
            error.map_or(Ok(()), |error| Err(error.into()))
        })
    }
}
