//! The gRPC service `pdpb.PD`, which combines a topology, a source of timestamps and a ledger.
//!
//! Most calls only return an answer of [`Cluster`]. There are two exceptions. A
//! timestamp stream has one answer per request, in order. If an answer is impossible, the stream
//! must *end*, because the client has no timeout for it. And the safe point of garbage collection
//! never decreases, and never passes a hold.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use proto::pdpb::pd_server::Pd;
use proto::pdpb::{
    self, AdvanceGcSafePointRequest, AdvanceGcSafePointResponse, AdvanceTxnSafePointRequest,
    AdvanceTxnSafePointResponse, GetAllStoresRequest, GetAllStoresResponse, GetGcSafePointRequest,
    GetGcSafePointResponse, GetGcStateRequest, GetGcStateResponse, GetMembersRequest,
    GetMembersResponse, GetRegionByIdRequest, GetRegionRequest, GetRegionResponse, GetStoreRequest,
    GetStoreResponse, IsBootstrappedRequest, IsBootstrappedResponse, QueryRegionRequest,
    QueryRegionResponse, ScanRegionsRequest, ScanRegionsResponse, ScatterRegionRequest,
    ScatterRegionResponse, Timestamp, TsoRequest, TsoResponse, UpdateGcSafePointRequest,
    UpdateGcSafePointResponse, UpdateServiceGcSafePointRequest, UpdateServiceGcSafePointResponse,
};
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::holds::{Hold, Holds};
use super::ledger::Entry;
use super::{Answer, Cluster, Ledger, SafePoints, Topology, Tso};
use crate::clock::Clock as _;
use crate::server::{CancellationToken, SystemClock};
use crate::{Error, Result, Storage};

/// The ledger's record of the holds.
const HOLDS_RECORD: &str = "gc_holds";

/// The longest time that a member waits to become the leader before it refuses a call.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The service. Calls that only a real cluster needs answer UNIMPLEMENTED.
pub struct PdService<T, S> {
    topology: Arc<T>,
    leader: watch::Receiver<Option<Arc<PdLeader<S>>>>,
}

/// The numbers that only PD's leader may read and change.
pub struct PdLeader<S> {
    /// The end of this leadership, which also ends its streams.
    stop: CancellationToken,
    ledger: Ledger<S>,
    // Each lock is held while its value is read, changed and saved, so that no request sees an
    // unsaved state. Under load, `tso` is saved about every three seconds.
    tso: Mutex<Tso>,
    gc: Mutex<Gc>,
}

/// The state of garbage collection.
struct Gc {
    safe_point: u64,
    txn_safe_point: u64,
    holds: Holds,
}

impl Gc {
    fn safe_points(&self) -> SafePoints {
        SafePoints::new(self.txn_safe_point, self.safe_point)
    }
}

impl<T: Topology, S: Storage> PdService<T, S> {
    /// Creates the service of a PD that always leads; see [`PdLeader::load`].
    pub async fn new(topology: T, ledger: Ledger<S>, stop: CancellationToken) -> Result<Self> {
        let (_, leader) = watch::channel(Some(Arc::new(PdLeader::load(ledger, stop).await?)));
        Ok(Self::of_member(topology, leader))
    }

    /// Creates the service of one of several members. `leader` has a value while this member leads.
    pub fn of_member(topology: T, leader: watch::Receiver<Option<Arc<PdLeader<S>>>>) -> Self {
        PdService { topology: Arc::new(topology), leader }
    }

    /// Issues a timestamp, for a store in the same process.
    pub async fn new_timestamp(&self) -> Result<u64, Status> {
        let Timestamp { physical, logical, .. } = self.leader().await?.timestamps(1).await?;
        Ok((physical.cast_unsigned() << 18) + logical.cast_unsigned())
    }

    async fn leader(&self) -> Result<Arc<PdLeader<S>>, Status> {
        let mut leader = self.leader.clone();
        let found = timeout(LEADER_WAIT_TIMEOUT, leader.wait_for(Option::is_some)).await;
        found.ok().and_then(|found| found.ok()?.clone()).ok_or_else(|| {
            Status::unavailable("this member does not lead PD: call GetMembers for its leader")
        })
    }
}

impl<T, S> Clone for PdService<T, S> {
    fn clone(&self) -> Self {
        PdService { topology: self.topology.clone(), leader: self.leader.clone() }
    }
}

impl<S: Storage> PdLeader<S> {
    /// Continues with the numbers in the ledger. Timestamp streams end with `stop`.
    pub async fn load(ledger: Ledger<S>, stop: CancellationToken) -> Result<Self> {
        let tso = Mutex::new(Tso::new(ledger.load(Entry::TsoBound).await?));
        let safe_point = ledger.load(Entry::GcSafePoint).await?;
        let txn_safe_point = ledger.load(Entry::TxnSafePoint).await?;
        let holds = ledger.load_bytes(HOLDS_RECORD).await?.unwrap_or_default();
        let gc = Mutex::new(Gc { safe_point, txn_safe_point, holds: Holds::parse(&holds)? });
        Ok(PdLeader { stop, ledger, tso, gc })
    }

    async fn answer_tso(
        &self,
        cluster: &Cluster,
        request: TsoRequest,
    ) -> Result<TsoResponse, Status> {
        let checked = cluster.check(request.header.as_ref());
        // Clients ignore the header of this answer, but they notice the end of the stream.
        checked.map_err(|error| Status::failed_precondition(error.message))?;
        Ok(TsoResponse {
            header: cluster.header(None),
            count: request.count,
            timestamp: Some(self.timestamps(request.count).await?),
        })
    }

    async fn timestamps(&self, count: u32) -> Result<Timestamp, Status> {
        /// A warning is logged if the clock goes back by more milliseconds than this.
        const MAX_SILENT_CLOCK_STEP_MS: u64 = 1_000;

        let mut tso = self.tso.lock().await;
        let behind_ms = tso.set_back(SystemClock.unix_millis());
        if behind_ms > MAX_SILENT_CLOCK_STEP_MS {
            tracing::warn!(
                behind_ms,
                "the clock was set back: timestamps go on at half speed until it has caught up"
            );
        }
        loop {
            match tso.next(SystemClock.unix_millis(), count) {
                Answer::Send(timestamp) => return Ok(timestamp),
                Answer::SaveFirst(bound) => {
                    self.ledger.save(Entry::TsoBound, bound).await.map_err(|e| unavailable(&e))?;
                    tso.saved(bound);
                }
                Answer::Refuse => {
                    let text = format!("{count} timestamps at once: ask for 1 to 262143");
                    return Err(Status::invalid_argument(text));
                }
            }
        }
    }

    /// Returns an error if `safe_point` is in the future. Transactions that started before such a
    /// safe point could no longer write, and it could not be lowered again.
    async fn not_yet(&self, safe_point: u64) -> Option<pdpb::Error> {
        let made_up =
            self.tso.lock().await.is_from_the_future(safe_point, SystemClock.unix_millis());
        made_up.then(|| {
            let message = format!(
                "safe point {safe_point} is from the future: use a timestamp that PD has issued"
            );
            pdpb::Error { r#type: pdpb::ErrorType::InvalidValue.into(), message }
        })
    }

    async fn raise_gc_safe_point(&self, wanted: u64) -> Result<u64, Status> {
        let mut gc = self.gc.lock().await;
        // Holds that have ended stay on disk until the next change.
        gc.holds.expire(SystemClock.now());
        let wanted = gc.holds.lowest().map_or(wanted, |(_, hold)| wanted.min(hold.safe_point));
        if wanted > gc.safe_point {
            self.ledger.save(Entry::GcSafePoint, wanted).await.map_err(|e| unavailable(&e))?;
            gc.safe_point = wanted;
        }
        Ok(gc.safe_point)
    }

    /// Starts, changes or ends the hold of a service. Returns the lowest hold, without a header. If
    /// its safe point is above the requested one, the request came too late, and nothing was held.
    async fn hold_gc_safe_point(
        &self,
        request: &UpdateServiceGcSafePointRequest,
    ) -> Result<UpdateServiceGcSafePointResponse, Status> {
        let now = SystemClock.now();
        let (service, safe_point) = (&request.service_id[..], request.safe_point);
        let mut gc = self.gc.lock().await;
        let mut holds = gc.holds.clone();
        holds.expire(now);
        let mut too_late = 0;
        match u64::try_from(request.ttl) {
            Err(_) | Ok(0) => holds.remove(service),
            Ok(ttl) if safe_point >= gc.safe_points().txn() => {
                let hold = Hold { end: now.saturating_add(ttl), safe_point };
                let held = holds.insert(service, hold);
                held.map_err(|error| Status::invalid_argument(error.to_string()))?;
            }
            // Versions below the safe point may be deleted already, and a hold cannot restore them.
            Ok(_) => too_late = gc.safe_points().txn(),
        }
        if holds != gc.holds {
            let saved = self.ledger.save_bytes(HOLDS_RECORD, holds.to_bytes()).await;
            saved.map_err(|e| unavailable(&e))?;
            gc.holds = holds;
        }
        let none = Hold { end: now, safe_point: gc.safe_point };
        let (service, hold) = gc.holds.lowest().unwrap_or((&b""[..], &none));
        Ok(UpdateServiceGcSafePointResponse {
            header: None,
            service_id: service.to_vec().into(),
            ttl: i64::try_from(hold.end - now).unwrap_or(i64::MAX),
            min_safe_point: hold.safe_point.max(too_late),
        })
    }
}

fn unavailable(error: &Error) -> Status {
    tracing::error!(%error, "refused a call to PD");
    Status::unavailable(error.to_string())
}

type Answered<R> = Result<Response<R>, Status>;

/// Answers each item of a QueryRegion stream, in order. The stream ends with `stop`.
pub fn answer_queries<F: Future<Output = Result<QueryRegionResponse, Status>> + Send + 'static>(
    queries: Streaming<QueryRegionRequest>,
    stop: CancellationToken,
    answer: impl FnMut(QueryRegionRequest) -> F + Send + 'static,
) -> BoxStream<QueryRegionResponse> {
    Box::pin(queries.and_then(answer).take_until(stop.cancelled_owned()))
}

#[tonic::async_trait]
impl<T: Topology, S: Storage> Pd for PdService<T, S> {
    async fn tso(
        &self,
        request: Request<Streaming<TsoRequest>>,
    ) -> Answered<BoxStream<TsoResponse>> {
        let leader = self.leader().await?;
        let end = leader.stop.clone().cancelled_owned();
        let start = (request.into_inner(), self.topology.clone(), leader);
        let answers = stream::try_unfold(start, async |(mut requests, topology, leader)| {
            let Some(request) = requests.message().await? else { return Ok(None) };
            let answer = leader.answer_tso(&*topology.cluster().await, request).await?;
            Ok(Some((answer, (requests, topology, leader))))
        });
        Ok(Response::new(Box::pin(answers.take_until(end))))
    }

    async fn get_members(&self, _: Request<GetMembersRequest>) -> Answered<GetMembersResponse> {
        Ok(Response::new(self.topology.cluster().await.get_members()))
    }

    async fn is_bootstrapped(
        &self,
        request: Request<IsBootstrappedRequest>,
    ) -> Answered<IsBootstrappedResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.is_bootstrapped(request.get_ref())))
    }

    async fn get_region(&self, request: Request<GetRegionRequest>) -> Answered<GetRegionResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.get_region(request.get_ref())))
    }

    async fn get_prev_region(
        &self,
        request: Request<GetRegionRequest>,
    ) -> Answered<GetRegionResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.get_prev_region(request.get_ref())))
    }

    async fn get_region_by_id(
        &self,
        request: Request<GetRegionByIdRequest>,
    ) -> Answered<GetRegionResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.get_region_by_id(request.get_ref())))
    }

    async fn query_region(
        &self,
        request: Request<Streaming<QueryRegionRequest>>,
    ) -> Answered<BoxStream<QueryRegionResponse>> {
        let (topology, stop) = (self.topology.clone(), self.leader().await?.stop.clone());
        Ok(Response::new(answer_queries(request.into_inner(), stop, move |query| {
            let topology = topology.clone();
            async move { Ok(topology.cluster().await.query_region(&query)) }
        })))
    }

    async fn scan_regions(
        &self,
        request: Request<ScanRegionsRequest>,
    ) -> Answered<ScanRegionsResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.scan_regions(request.get_ref())))
    }

    async fn get_store(&self, request: Request<GetStoreRequest>) -> Answered<GetStoreResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.get_store(request.get_ref())))
    }

    async fn get_all_stores(
        &self,
        request: Request<GetAllStoresRequest>,
    ) -> Answered<GetAllStoresResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.get_all_stores(request.get_ref())))
    }

    async fn get_gc_state(
        &self,
        request: Request<GetGcStateRequest>,
    ) -> Answered<GetGcStateResponse> {
        let leader = self.leader().await?;
        let (request, cluster) = (request.into_inner(), self.topology.cluster().await);
        let checked = cluster.check(request.header.as_ref());
        let gc = leader.gc.lock().await;
        let holds = gc.holds.barriers(SystemClock.now());
        let state = checked.and_then(|()| gc.safe_points().state(&request, holds));
        let header = cluster.header(state.as_ref().err().cloned());
        Ok(Response::new(GetGcStateResponse { header, gc_state: state.ok() }))
    }

    async fn advance_txn_safe_point(
        &self,
        request: Request<AdvanceTxnSafePointRequest>,
    ) -> Answered<AdvanceTxnSafePointResponse> {
        let leader = self.leader().await?;
        let (request, cluster) = (request.into_inner(), self.topology.cluster().await);
        let checked = cluster.check(request.header.as_ref());
        let checked = checked.and(leader.not_yet(request.target).await.map_or(Ok(()), Err));
        let mut gc = leader.gc.lock().await;
        let holds = gc.holds.barriers(SystemClock.now());
        let next = checked.and_then(|()| gc.safe_points().next_txn(&request, &holds));
        if let Ok(next) = &next {
            let saved = leader.ledger.save(Entry::TxnSafePoint, next.new_txn_safe_point).await;
            saved.map_err(|e| unavailable(&e))?;
            gc.txn_safe_point = next.new_txn_safe_point;
        }
        let header = cluster.header(next.as_ref().err().cloned());
        Ok(Response::new(AdvanceTxnSafePointResponse { header, ..next.unwrap_or_default() }))
    }

    async fn advance_gc_safe_point(
        &self,
        request: Request<AdvanceGcSafePointRequest>,
    ) -> Answered<AdvanceGcSafePointResponse> {
        let leader = self.leader().await?;
        let (request, cluster) = (request.into_inner(), self.topology.cluster().await);
        let checked = cluster.check(request.header.as_ref());
        let mut gc = leader.gc.lock().await;
        let next = checked.and_then(|()| gc.safe_points().next_gc(&request));
        if let Ok(next) = &next {
            let saved = leader.ledger.save(Entry::GcSafePoint, next.new_gc_safe_point).await;
            saved.map_err(|e| unavailable(&e))?;
            gc.safe_point = next.new_gc_safe_point;
        }
        let header = cluster.header(next.as_ref().err().cloned());
        Ok(Response::new(AdvanceGcSafePointResponse { header, ..next.unwrap_or_default() }))
    }

    async fn get_gc_safe_point(
        &self,
        request: Request<GetGcSafePointRequest>,
    ) -> Answered<GetGcSafePointResponse> {
        let leader = self.leader().await?;
        let cluster = self.topology.cluster().await;
        let header = cluster.header(cluster.check(request.get_ref().header.as_ref()).err());
        let safe_point = leader.gc.lock().await.safe_point;
        Ok(Response::new(GetGcSafePointResponse { header, safe_point }))
    }

    async fn update_gc_safe_point(
        &self,
        request: Request<UpdateGcSafePointRequest>,
    ) -> Answered<UpdateGcSafePointResponse> {
        let leader = self.leader().await?;
        let request = request.into_inner();
        let cluster = self.topology.cluster().await;
        let refused = cluster.check(request.header.as_ref()).err();
        let refused = match refused {
            None => leader.not_yet(request.safe_point).await,
            refused => refused,
        };
        let wanted = if refused.is_none() { request.safe_point } else { 0 };
        let new_safe_point = leader.raise_gc_safe_point(wanted).await?;
        let header = cluster.header(refused);
        Ok(Response::new(UpdateGcSafePointResponse { header, new_safe_point }))
    }

    async fn update_service_gc_safe_point(
        &self,
        request: Request<UpdateServiceGcSafePointRequest>,
    ) -> Answered<UpdateServiceGcSafePointResponse> {
        let leader = self.leader().await?;
        let cluster = self.topology.cluster().await;
        let refused = cluster.check(request.get_ref().header.as_ref()).err();
        let response = match refused {
            None => leader.hold_gc_safe_point(request.get_ref()).await?,
            Some(_) => UpdateServiceGcSafePointResponse::default(),
        };
        let header = cluster.header(refused);
        Ok(Response::new(UpdateServiceGcSafePointResponse { header, ..response }))
    }

    async fn scatter_region(
        &self,
        request: Request<ScatterRegionRequest>,
    ) -> Answered<ScatterRegionResponse> {
        let cluster = self.topology.cluster().await;
        Ok(Response::new(cluster.scatter_region(request.get_ref())))
    }
}
