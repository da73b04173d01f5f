//! Calls to the leaders of other regions. The scheduler knows which store leads the region of a
//! key. These calls ask the primary of a lock, finish transactions whose clients are gone, and destroy
//! ranges. Transactions that conflict cause many of the first kind, so connections are reused. The
//! region map is not cached.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use multiraft::raftstore::server::Pd;
use proto::errorpb;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, Context, DeleteRangeRequest, KeyError,
};
use proto::metapb::Region;
use proto::pdpb::{GetRegionRequest, GetStoreRequest};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::raw::MAX_KEY_LEN;
use standalone::server::MAX_REQUEST_LEN;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use crate::api::{Asking, Elsewhere};
use crate::mvcc::key::{decode, encode};
use crate::workarounds::Client;

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The time limits for connecting and for one call. Most callers give up earlier. For the others, a
/// repeated call would only add to the load of a slow store.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const LEADER_CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The time limit for deleting a range in one region, with all attempts.
const DELETE_RANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// The maximum number of keys in one call. The response repeats each key and its primary. With this
/// limit, it never exceeds this client's maximum message size, however long the keys are.
const MAX_KEYS_PER_CALL: usize = MAX_REQUEST_LEN / (2 * MAX_KEY_LEN + 256);

/// The time after which a store's address is looked up again, and a new connection is opened. So one
/// that hangs, or leads to an old address, needs no other detection.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(2);

/// Access to all regions, including those of this store. Clones share the connections.
#[derive(Clone)]
pub(super) struct AllRegions {
    pd: Pd,
    /// The connections for calls about transactions, and the times at which they were opened, by the
    /// id of the store.
    connections: Arc<Mutex<BTreeMap<u64, (Connection, Instant)>>>,
}

type Connection = TikvClient<Channel>;

/// The leader of a region, and the context for requests to it.
struct Leader {
    store_id: u64,
    context: Option<Context>,
    region: Region,
}

impl AllRegions {
    /// Creates access to the regions that this scheduler knows.
    pub(super) fn new(pd: Pd) -> Self {
        AllRegions { pd, connections: Arc::default() }
    }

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

    async fn endpoint(&self, store_id: u64) -> Result<Endpoint, Status> {
        let ask = GetStoreRequest { header: Some(self.pd.header()), store_id };
        let store = self.pd.call(async |client| client.get_store(ask).await).await?.store;
        self.pd.endpoint(&store.unwrap_or_default().address).map_err(|error| away(&error))
    }

    /// Returns a connection for calls about transactions.
    async fn connection(&self, store_id: u64) -> Result<Connection, Status> {
        if let Some((connection, _)) = self.recent_connections().get(&store_id) {
            return Ok(connection.clone());
        }
        let endpoint = self.endpoint(store_id).await?.user_agent(Client::STORE_AGENT);
        let endpoint = endpoint.map_err(|error| away(&error))?;
        let open = || (connect(endpoint, LEADER_CALL_TIMEOUT), Instant::now());
        Ok(self.recent_connections().entry(store_id).or_insert_with(open).0.clone())
    }

    fn recent_connections(&self) -> MutexGuard<'_, BTreeMap<u64, (Connection, Instant)>> {
        // No code panics while it holds the mutex.
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|_, (_, opened_at)| opened_at.elapsed() < RECONNECT_INTERVAL);
        connections
    }

    /// Groups keys by the id of their region. It looks them all up at the same time, so there must be
    /// few. `api/finish.rs` passes one step.
    async fn by_region(&self, keys: Vec<Vec<u8>>) -> BTreeMap<u64, Vec<Vec<u8>>> {
        let leaders = join_all(keys.iter().map(|key| insist(|| self.leader(key)))).await;
        let mut groups: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        for (key, leader) in keys.into_iter().zip(leaders) {
            groups.entry(leader.region.id).or_default().push(key);
        }
        groups
    }

    /// Sends CheckSecondaryLocks to the region of the first key, for the keys that belong to this
    /// region, up to [`MAX_KEYS_PER_CALL`]. Returns the number of these keys and the response.
    async fn check_first(
        &self,
        start_version: u64,
        keys: &[Vec<u8>],
    ) -> Result<(usize, CheckSecondaryLocksResponse), Status> {
        let first = keys.first().map(Vec::as_slice).unwrap_or_default();
        let Leader { store_id, context, region } = self.leader(first).await?;
        let end = &region.end_key[..];
        let keys = &keys[..keys.len().min(MAX_KEYS_PER_CALL)];
        let count = keys.partition_point(|key| end.is_empty() || &encode(key)[..] < end);
        let keys = keys[..count].iter().map(|key| key.clone().into()).collect();
        let request = CheckSecondaryLocksRequest { context, keys, start_version };
        let mut store = self.connection(store_id).await?;
        let answer = store.kv_check_secondary_locks(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        // A refusal has no locks either, which would mean that the transaction is rolled back.
        if let Some(error) = answer.error {
            return Err(Status::unavailable(error.abort));
        }
        Ok((count, answer))
    }

    /// Checks the sorted keys of a region, which may have split. Returns the answers, and true if the
    /// last one lacks a lock and so decides the transaction.
    async fn check_in_order(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> (Vec<CheckSecondaryLocksResponse>, bool) {
        let (mut answers, mut rest) = (Vec::new(), &keys[..]);
        while !rest.is_empty() {
            let (count, answer) = insist(|| self.check_first(start_version, rest)).await;
            let decides = answer.locks.len() < count;
            answers.push(answer);
            if decides {
                return (answers, true);
            }
            rest = &rest[count..];
        }
        (answers, false)
    }

    async fn roll_back_once(
        &self,
        start_version: u64,
        key: &[u8],
    ) -> Result<Option<KeyError>, Status> {
        let Leader { store_id, context, .. } = self.leader(key).await?;
        let keys = vec![key.to_vec().into()];
        let request = BatchRollbackRequest { context, start_version, keys };
        let mut store = self.connection(store_id).await?;
        let answer = store.kv_batch_rollback(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        Ok(answer.error)
    }

    async fn check_status_once(
        &self,
        request: &CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse, Status> {
        let Leader { store_id, context, .. } = self.leader(&request.primary_key).await?;
        let request = CheckTxnStatusRequest { context, ..request.clone() };
        let mut store = self.connection(store_id).await?;
        let answer = store.kv_check_txn_status(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        Ok(answer)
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
        let mut store = connect(self.endpoint(store_id).await?, DELETE_RANGE_TIMEOUT);
        let (start_key, end_key) = (start.to_vec().into(), end.to_vec().into());
        let request = DeleteRangeRequest { context, start_key, end_key, notify_only: false };
        let answer = store.kv_delete_range(request).await?.into_inner();
        accept(answer.region_error.as_ref())?;
        Ok((region, answer.error))
    }
}

/// Returns a connection on which each call has this time `limit`. Its first call opens it.
fn connect(endpoint: Endpoint, limit: Duration) -> Connection {
    let channel = endpoint.connect_timeout(CONNECT_TIMEOUT).timeout(limit).connect_lazy();
    TikvClient::new(channel).max_decoding_message_size(MAX_REQUEST_LEN)
}

fn away(error: &tonic::transport::Error) -> Status {
    Status::unavailable(error.to_string())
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
            let groups = regions.by_region(keys).await.into_values();
            let mut checks: FuturesUnordered<_> =
                groups.map(|keys| regions.check_in_order(start_version, keys)).collect();
            let mut answers = Vec::new();
            while let Some((more, decides)) = checks.next().await {
                answers.extend(more);
                if decides {
                    break;
                }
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

    fn check_txn_status(&self, request: CheckTxnStatusRequest) -> Asking<CheckTxnStatusResponse> {
        let regions = self.clone();
        Box::pin(async move { Ok(insist(|| regions.check_status_once(&request)).await) })
    }
}
