//! The connections from a store to all stores of its cluster.
//!
//! A store calls itself without the network. Its advertised address is for others, and may not work
//! from inside a container. The addresses of the other stores come from the store's own record, so
//! they are known while the scheduler is out of reach.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use multiraft::raftstore::server::{Links, Pd, Stores};
use parking_lot::Mutex;
use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, Context,
    DeleteRangeRequest, DeleteRangeResponse, ResolveLockRequest, ResolveLockResponse,
};
use proto::tikvpb::tikv_client::TikvClient;
use proto::tikvpb::tikv_server::Tikv;
use standalone::server::{CancellationToken, MAX_REQUEST_LEN, task};
use tokio::time::{Instant, timeout};
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::Caller;

/// The time limit for a call. Most callers give up earlier. For the others, a
/// repeated call would only add to the load of a slow store.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The time after which a new connection is opened. So one that hangs, or leads to an old address,
/// needs no other detection.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(2);

/// Access to all stores. Clones share the connections.
#[derive(Clone)]
pub(super) struct Connections {
    own_store_id: u64,
    /// A strong reference would be a cycle, because the service makes these calls.
    own_service: Arc<OnceLock<Weak<dyn Tikv>>>,
    stores: Stores,
    pd: Pd,
    links: Links,
    /// The connections, and the times at which they were opened, by the
    /// id of the store.
    recent: Arc<Mutex<BTreeMap<u64, (Connection, Instant)>>>,
}

/// The way to one store. Its first call opens it.
#[derive(Clone)]
pub(super) enum Connection {
    ThisStore(Weak<dyn Tikv>),
    OtherStore(TikvClient<Channel>),
}

impl Connections {
    /// Creates the connections of a store. No question crosses a link that the playground has cut.
    pub(super) fn new(own_store_id: u64, stores: Stores, pd: Pd, links: Links) -> Self {
        let own_service = Arc::default();
        Connections { own_store_id, own_service, stores, pd, links, recent: Arc::default() }
    }

    /// Lets `service` answer the store's calls to itself, until `stop`.
    pub(super) fn serve_own_calls(&self, service: impl Tikv, stop: CancellationToken) {
        let service: Arc<dyn Tikv> = Arc::new(service);
        self.own_service.get_or_init(|| Arc::downgrade(&service));
        tokio::spawn(task(async move {
            stop.cancelled().await;
            drop(service);
        }));
    }

    /// Returns the ids of the other stores.
    pub(super) fn others(&self) -> Vec<u64> {
        self.stores.others().into_keys().collect()
    }

    /// Returns a connection to a store. There can be many calls, so it is reused.
    pub(super) fn to(&self, store_id: u64) -> Result<Connection, Status> {
        if self.links.are_cut(self.own_store_id, store_id) {
            return Err(Status::unavailable(format!("the link to store {store_id} is cut")));
        }
        let mut recent = self.recent.lock();
        recent.retain(|_, (_, opened_at)| opened_at.elapsed() < RECONNECT_INTERVAL);
        if let Some((connection, _)) = recent.get(&store_id) {
            return Ok(connection.clone());
        }
        let connection = self.open(store_id)?;
        recent.insert(store_id, (connection.clone(), Instant::now()));
        Ok(connection)
    }

    fn open(&self, store_id: u64) -> Result<Connection, Status> {
        let unknown = || Status::unavailable(format!("store {store_id} is not known yet: retry"));
        if store_id == self.own_store_id {
            return self.own_service.get().cloned().map(Connection::ThisStore).ok_or_else(unknown);
        }
        let address = self.stores.others().remove(&store_id).ok_or_else(unknown)?;
        let endpoint = self.pd.endpoint(&address).and_then(|to| to.user_agent(Caller::STORE_AGENT));
        let channel = endpoint.map_err(|e| Status::unavailable(e.to_string()))?.connect_lazy();
        let client = TikvClient::new(channel).max_decoding_message_size(MAX_REQUEST_LEN);
        Ok(Connection::OtherStore(client))
    }
}

/// A request that one store sends to another.
pub(super) trait Call: Clone {
    type Response;

    /// Sends the request with this context, but keeps the `task_id` of its own.
    ///
    /// # Errors
    /// There is no answer, or the answer means that the call must be repeated.
    async fn send(&self, store: Connection, context: Context) -> Result<Self::Response, Status>;
}

macro_rules! calls {
    ($($method:ident($request:ident) -> $response:ty, accepted if $is_answer:expr;)+) => {
        $(impl Call for $request {
            type Response = $response;

            async fn send(&self, store: Connection, context: Context) -> Result<$response, Status> {
                let task_id = self.context.as_ref().map_or(0, |own| own.task_id);
                let request = $request { context: Some(Context { task_id, ..context }), ..self.clone() };
                let call = async {
                    match store {
                        Connection::OtherStore(mut store) => store.$method(request).await,
                        Connection::ThisStore(service) => {
                            service.upgrade().ok_or_else(stopping)?.$method(sent_by_store(request)).await
                        }
                    }
                };
                let late = |_| Status::deadline_exceeded("the store has not answered in time");
                let response = timeout(CALL_TIMEOUT, call).await.map_err(late)??.into_inner();
                let is_answer: fn(&$response) -> bool = $is_answer;
                if is_answer(&response) {
                    return Ok(response);
                }
                Err(Status::unavailable(response.region_error.unwrap_or_default().message))
            }
        })+
    };
}

calls! {
    kv_batch_rollback(BatchRollbackRequest) -> BatchRollbackResponse,
        accepted if |it| it.region_error.is_none();
    kv_check_txn_status(CheckTxnStatusRequest) -> CheckTxnStatusResponse,
        accepted if |it| it.region_error.is_none();
    // A refusal has no locks either, which would mean that the transaction is rolled back.
    kv_check_secondary_locks(CheckSecondaryLocksRequest) -> CheckSecondaryLocksResponse,
        accepted if |it| it.region_error.is_none() && it.error.is_none();
    // A refusal is repeated as a region error.
    kv_resolve_lock(ResolveLockRequest) -> ResolveLockResponse,
        accepted if |it| it.region_error.is_none() || it.error.is_some();
    // A busy leader has deleted one portion.
    kv_delete_range(DeleteRangeRequest) -> DeleteRangeResponse,
        accepted if |it| it.region_error.as_ref().is_none_or(|error| error.server_is_busy.is_some());
}

fn stopping() -> Status {
    Status::unavailable("the store is going down")
}

fn sent_by_store<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("user-agent", MetadataValue::from_static(Caller::STORE_AGENT));
    request
}
