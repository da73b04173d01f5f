//! The gRPC service `pdpb.PD` on top of a [`Driver`].
//!
//! Most calls only pass the request on. Some do more:
//!
//! - Questions about regions are held while no leader is known. Those in a stream are not, because
//!   they would delay all others.
//! - A request to split regions is held until they have split.
//! - Requests for ids and timestamps are held after a restart, until the stores have reported.
//! - The address of a store is refused if it leads to the original of a cloned cluster.
//! - A store's heartbeat is answered with the other stores' clocks.
//! - The stream of timestamps ends at a request that cannot be answered.
//! - The stream of region heartbeats carries orders in the other direction. Each store has one
//!   stream.
//! - Of several members, only the leader answers, except to `GetMembers`.

use std::future::ready;
use std::sync::{Arc, Once};

use futures_util::{StreamExt as _, stream};
use proto::pdpb::pd_server::Pd;
use proto::pdpb::{
    AdvanceGcSafePointRequest, AdvanceGcSafePointResponse, AdvanceTxnSafePointRequest,
    AdvanceTxnSafePointResponse, AllocIdRequest, AllocIdResponse, AskBatchSplitRequest,
    AskBatchSplitResponse, AskSplitRequest, AskSplitResponse, BootstrapRequest, BootstrapResponse,
    ErrorType, GetAllStoresRequest, GetAllStoresResponse, GetClusterConfigRequest,
    GetClusterConfigResponse, GetGcSafePointRequest, GetGcSafePointResponse, GetGcStateRequest,
    GetGcStateResponse, GetMembersRequest, GetMembersResponse, GetOperatorRequest,
    GetOperatorResponse, GetRegionByIdRequest, GetRegionRequest, GetRegionResponse,
    GetStoreRequest, GetStoreResponse, IsBootstrappedRequest, IsBootstrappedResponse, Member,
    PutClusterConfigRequest, PutClusterConfigResponse, PutStoreRequest, PutStoreResponse,
    QueryRegionRequest, QueryRegionResponse, RegionHeartbeatRequest, RegionHeartbeatResponse,
    ReportBatchSplitRequest, ReportBatchSplitResponse, ReportSplitRequest, ReportSplitResponse,
    ScanRegionsRequest, ScanRegionsResponse, ScatterRegionRequest, ScatterRegionResponse,
    SplitRegionsRequest, SplitRegionsResponse, StoreHeartbeatRequest, StoreHeartbeatResponse,
    SyncMaxTsRequest, SyncMaxTsResponse, TsoRequest, TsoResponse, UpdateGcSafePointRequest,
    UpdateGcSafePointResponse, UpdateServiceGcSafePointRequest, UpdateServiceGcSafePointResponse,
};
use raftkv::server::number;
use standalone::clock::UnixSeconds;
use standalone::pd::answer_queries;
use standalone::server::workarounds::{Probes, Sender, with_stand_in};
use standalone::server::{CancellationToken, GrpcService, Security, task};
use tokio::sync::mpsc;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::DIALLED;
use super::driver::{Driver, MAX_QUEUED_ORDERS, Order, Times};
use super::stand_in::WithStandIn;
use crate::raftstore::raw_splits::RAW_ONLY;
use crate::raftstore::server::record::STAMP;
use crate::scheduler::replicated::Needs;
use crate::scheduler::store::StoreInfo;
use crate::scheduler::{Cluster, Millis, saved};

/// The number of times that a client's splits are ordered, a second apart, unless the client asks
/// for fewer.
const MAX_SPLIT_ATTEMPTS: u64 = 10;

/// The age above which the reading of a store's clock is no longer current.
const MAX_READING_AGE_MS: Millis = 5_000;

/// The gRPC service.
pub struct Service {
    driver: Arc<Driver>,
    member: Member,
    security: Security,
    probes: Probes,
    stop: CancellationToken,
}

impl Service {
    /// Creates the service for a single-member scheduler. Its streams end when `stop` fires.
    pub(crate) fn new(driver: Arc<Driver>, member: Member, stop: CancellationToken) -> Self {
        Service { driver, member, security: Security::default(), probes: Probes::default(), stop }
    }

    /// Sets the encryption that the addresses of several members are listed with.
    pub(super) fn with_security(self, security: Security) -> Self {
        Service { security, ..self }
    }

    /// Returns the service for the server, together with the etcd calls that Go clients use.
    /// Messages may be larger than tonic's default limit, for example the report of a batch split.
    /// The limit is that of `with_etcd`.
    pub(crate) fn into_server(self) -> impl GrpcService {
        let url = self.member.client_urls.first().map_or("", String::as_str);
        let address = url.split_once("://").map_or(url, |(_, address)| address).to_owned();
        let (security, probes) = (self.security.clone(), self.probes.clone());
        WithStandIn::new(with_stand_in(self, &address, probes), address, security)
    }

    /// Returns [`Driver::answer`] as a response.
    async fn answer<R>(&self, call: impl FnOnce(&mut Cluster, Times) -> R) -> Answered<R> {
        self.driver.answer(call).await.map(Response::new)
    }

    /// Returns [`Driver::inform`] as a response.
    async fn inform<R>(&self, call: impl FnOnce(&mut Cluster, Times) -> R) -> Answered<R> {
        self.driver.inform(call).await.map(Response::new)
    }
}

type Answered<R> = Result<Response<R>, Status>;

// Returns true if the answer has a region with a reachable leader. Other answers may improve soon.
fn is_led(answer: &GetRegionResponse) -> bool {
    answer.leader.is_some()
}

/// Returns what a store's clock shows now, if the store has reported that a moment ago.
fn current_reading(store: &StoreInfo, now: Millis) -> Option<UnixSeconds> {
    let age_ms = now.saturating_sub(store.heard);
    let clock = store.stats.as_ref()?.clock;
    (clock > 0 && age_ms <= MAX_READING_AGE_MS).then(|| clock.saturating_add(age_ms / 1_000))
}

#[tonic::async_trait]
impl Pd for Service {
    async fn get_members(
        &self,
        request: Request<GetMembersRequest>,
    ) -> Answered<GetMembersResponse> {
        if let Some(Ok(dialled)) = request.metadata().get(DIALLED).map(|value| value.to_str()) {
            let checked = self.driver.member(|member| member.check_dialled(dialled));
            checked.transpose().map_err(Status::not_found)?;
        }
        let mut answer = match self.driver.members(&self.security).await? {
            Some(answer) => answer,
            None => GetMembersResponse {
                header: self.driver.call(|cluster, _| cluster.header(None))?,
                members: vec![self.member.clone()],
                leader: Some(self.member.clone()),
                etcd_leader: Some(self.member.clone()),
                ..Default::default()
            },
        };
        let of_member = self.driver.member(|member| member.saved(saved::RAW_ONLY).is_some());
        if of_member.map_or_else(|| self.driver.call(|cluster, _| cluster.is_raw_only()), Ok)? {
            // The answer has no field for the kind of the cluster, and no client uses the names.
            let leaders = answer.leader.iter_mut().chain(&mut answer.etcd_leader);
            for member in answer.members.iter_mut().chain(leaders) {
                member.name = format!("{} {RAW_ONLY}", member.name);
            }
        }
        Ok(Response::new(answer))
    }

    async fn tso(
        &self,
        request: Request<Streaming<TsoRequest>>,
    ) -> Answered<BoxStream<TsoResponse>> {
        let start = (request.into_inner(), self.driver.clone());
        let answers = stream::try_unfold(start, async |(mut requests, driver)| {
            let Some(request) = requests.message().await? else { return Ok(None) };
            driver.wait_for_timestamps().await?;
            let answer = driver.answer_after(Needs::TimestampBound, |cluster, times| {
                // Some clients hide the text of the refusal.
                static RAW_ONLY_WARNING: Once = Once::new();
                if cluster.is_raw_only() {
                    RAW_ONLY_WARNING.call_once(|| {
                        tracing::warn!(
                            "a client wants transactions, but the cluster is --raw-only: use a raw client"
                        );
                    });
                }
                cluster.tso(&request, times.wall)
            });
            // Clients ignore the header of this answer, but they notice the end of the stream.
            let answer = answer.await?.map_err(|error| match error.r#type() {
                ErrorType::InvalidValue => Status::invalid_argument(error.message),
                _ => Status::failed_precondition(error.message),
            })?;
            driver.count_timestamps(answer.count);
            Ok(Some((answer, (requests, driver))))
        });
        Ok(Response::new(Box::pin(answers.take_until(self.stop.clone().cancelled_owned()))))
    }

    async fn region_heartbeat(
        &self,
        request: Request<Streaming<RegionHeartbeatRequest>>,
    ) -> Answered<BoxStream<RegionHeartbeatResponse>> {
        let (orders, mut due) = mpsc::channel::<Order>(MAX_QUEUED_ORDERS);
        let (mut reports, driver) = (request.into_inner(), self.driver.clone());
        let ours = driver.answer(|cluster, _| cluster.id()).await?;
        tokio::spawn(task(async move {
            while let Ok(Some(report)) = reports.message().await {
                // A store of another cluster may have the same id as one of ours.
                let is_ours = report.header.is_some_and(|header| header.cluster_id == ours);
                if let Some(sender) = report.leader.or(report.asking_peer).filter(|_| is_ours) {
                    driver.connect(sender.store_id, &orders);
                }
                let id = report.region.as_ref().map_or(0, |region| region.id);
                let told = driver.tell(|cluster, times| {
                    let told = cluster.region_heartbeat(report, times.uptime);
                    told.map_err(|error| cluster.header(Some(error)))
                });
                let refused = match told {
                    Ok(Ok(())) => continue,
                    Ok(Err(header)) => {
                        Ok(RegionHeartbeatResponse { header, region_id: id, ..Default::default() })
                    }
                    Err(status) => Err(status),
                };
                // Do not wait for room: a store that does not read its orders will not read this
                // error either.
                let _ = orders.try_send(refused);
            }
            driver.disconnect(&orders);
        }));
        let due = stream::poll_fn(move |context| due.poll_recv(context));
        Ok(Response::new(Box::pin(due.take_until(self.stop.clone().cancelled_owned()))))
    }

    async fn get_region(&self, request: Request<GetRegionRequest>) -> Answered<GetRegionResponse> {
        let request = request.into_inner();
        let ask = self.driver.hold(|c, times| c.get_region(&request, times.uptime), is_led);
        Ok(Response::new(ask.await?))
    }

    async fn get_prev_region(
        &self,
        request: Request<GetRegionRequest>,
    ) -> Answered<GetRegionResponse> {
        let request = request.into_inner();
        // An answer with neither a region nor an error is also complete: the first region has no
        // left neighbour.
        let known = |answer: &GetRegionResponse| {
            let failed = answer.header.as_ref().is_none_or(|header| header.error.is_some());
            is_led(answer) || (answer.region.is_none() && !failed)
        };
        let ask = self.driver.hold(|c, times| c.get_prev_region(&request, times.uptime), known);
        Ok(Response::new(ask.await?))
    }

    async fn get_region_by_id(
        &self,
        request: Request<GetRegionByIdRequest>,
    ) -> Answered<GetRegionResponse> {
        let request = request.into_inner();
        let ask = self.driver.hold(|c, times| c.get_region_by_id(&request, times.uptime), is_led);
        Ok(Response::new(ask.await?))
    }

    async fn query_region(
        &self,
        request: Request<Streaming<QueryRegionRequest>>,
    ) -> Answered<BoxStream<QueryRegionResponse>> {
        let driver = self.driver.clone();
        let answer =
            move |query| ready(driver.call(|c, times| c.query_region(&query, times.uptime)));
        Ok(Response::new(answer_queries(request.into_inner(), self.stop.clone(), answer)))
    }

    async fn split_regions(
        &self,
        request: Request<SplitRegionsRequest>,
    ) -> Answered<SplitRegionsResponse> {
        let request = request.into_inner();
        let is_final = |answer: &SplitRegionsResponse| {
            let failed = answer.header.as_ref().is_none_or(|header| header.error.is_some());
            failed || answer.finished_percentage == 100
        };
        let mut retries = match request.retry_limit {
            0 => MAX_SPLIT_ATTEMPTS - 1,
            wanted => wanted.min(MAX_SPLIT_ATTEMPTS - 1),
        };
        loop {
            self.driver.answer(|c, _| c.order_splits(&request)).await?;
            let answer = self.driver.hold(|c, _| c.split_progress(&request), is_final).await?;
            if is_final(&answer) || retries == 0 {
                return Ok(Response::new(answer));
            }
            retries -= 1;
        }
    }

    async fn scan_regions(
        &self,
        request: Request<ScanRegionsRequest>,
    ) -> Answered<ScanRegionsResponse> {
        let request = request.into_inner();
        let known = |answer: &ScanRegionsResponse| {
            answer.header.as_ref().is_some_and(|header| header.error.is_none())
        };
        let ask = self.driver.hold(|c, times| c.scan_regions(&request, times.uptime), known);
        Ok(Response::new(ask.await?))
    }

    async fn bootstrap(&self, request: Request<BootstrapRequest>) -> Answered<BootstrapResponse> {
        self.inform(|c, times| c.bootstrap(request.into_inner(), times.uptime)).await
    }

    async fn is_bootstrapped(
        &self,
        request: Request<IsBootstrappedRequest>,
    ) -> Answered<IsBootstrappedResponse> {
        self.answer(|c, _| c.is_bootstrapped(request.get_ref())).await
    }

    async fn alloc_id(&self, request: Request<AllocIdRequest>) -> Answered<AllocIdResponse> {
        self.driver.wait_for_ids().await?;
        self.answer(|c, _| c.alloc_id(request.get_ref())).await
    }

    async fn get_store(&self, request: Request<GetStoreRequest>) -> Answered<GetStoreResponse> {
        let answer = self.answer(|c, _| c.get_store(request.get_ref())).await?;
        self.driver.check_addresses(answer.get_ref().store.as_slice(), &self.security).await?;
        Ok(answer)
    }

    async fn put_store(&self, request: Request<PutStoreRequest>) -> Answered<PutStoreResponse> {
        let previous = number(request.metadata(), STAMP).unwrap_or(0).cast_signed();
        let request = request.into_inner();
        self.inform(|c, times| c.put_store_after(previous, request, times.uptime)).await
    }

    async fn get_all_stores(
        &self,
        request: Request<GetAllStoresRequest>,
    ) -> Answered<GetAllStoresResponse> {
        let answer = self.answer(|c, _| c.get_all_stores(request.get_ref())).await?;
        // Our own clients call only leaders that have reported, and a store must find its twin.
        if Sender::of(request.metadata().as_ref()) != Sender::Own {
            self.driver.check_addresses(&answer.get_ref().stores, &self.security).await?;
        }
        Ok(answer)
    }

    async fn store_heartbeat(
        &self,
        request: Request<StoreHeartbeatRequest>,
    ) -> Answered<StoreHeartbeatResponse> {
        let request = request.into_inner();
        let sender = request.stats.as_ref().map_or(0, |stats| stats.store_id);
        self.inform(|cluster, times| {
            let answer = cluster.store_heartbeat(request, times.uptime);
            if answer.header.as_ref().is_some_and(|header| header.error.is_some()) {
                return answer;
            }
            let mut clocks = Vec::new();
            for store in cluster.stores() {
                if store.id() == sender {
                    self.probes.heard(&store.store.address);
                } else {
                    clocks.extend(current_reading(store, times.uptime));
                }
            }
            StoreHeartbeatResponse { clocks, ..answer }
        })
        .await
    }

    async fn sync_max_ts(&self, request: Request<SyncMaxTsRequest>) -> Answered<SyncMaxTsResponse> {
        let request = request.get_ref();
        self.inform(|c, times| c.sync_max_ts(request, times.uptime, times.wall)).await
    }

    async fn get_cluster_config(
        &self,
        request: Request<GetClusterConfigRequest>,
    ) -> Answered<GetClusterConfigResponse> {
        self.answer(|c, _| c.get_cluster_config(request.get_ref())).await
    }

    async fn put_cluster_config(
        &self,
        request: Request<PutClusterConfigRequest>,
    ) -> Answered<PutClusterConfigResponse> {
        self.answer(|c, _| c.put_cluster_config(request.get_ref())).await
    }

    async fn ask_split(&self, request: Request<AskSplitRequest>) -> Answered<AskSplitResponse> {
        self.driver.wait_for_ids().await?;
        self.answer(|c, _| c.ask_split(request.into_inner())).await
    }

    async fn ask_batch_split(
        &self,
        request: Request<AskBatchSplitRequest>,
    ) -> Answered<AskBatchSplitResponse> {
        self.driver.wait_for_ids().await?;
        self.answer(|c, _| c.ask_batch_split(request.get_ref())).await
    }

    async fn report_split(
        &self,
        request: Request<ReportSplitRequest>,
    ) -> Answered<ReportSplitResponse> {
        self.inform(|c, _| c.report_split(request.into_inner())).await
    }

    async fn report_batch_split(
        &self,
        request: Request<ReportBatchSplitRequest>,
    ) -> Answered<ReportBatchSplitResponse> {
        self.inform(|c, _| c.report_batch_split(request.into_inner())).await
    }

    async fn scatter_region(
        &self,
        request: Request<ScatterRegionRequest>,
    ) -> Answered<ScatterRegionResponse> {
        self.answer(|c, times| c.scatter_region(request.get_ref(), times.uptime)).await
    }

    async fn get_operator(
        &self,
        request: Request<GetOperatorRequest>,
    ) -> Answered<GetOperatorResponse> {
        self.answer(|c, _| c.get_operator(request.get_ref())).await
    }

    async fn get_gc_state(
        &self,
        request: Request<GetGcStateRequest>,
    ) -> Answered<GetGcStateResponse> {
        self.answer(|c, times| c.get_gc_state(request.get_ref(), times.wall / 1000)).await
    }

    async fn advance_txn_safe_point(
        &self,
        request: Request<AdvanceTxnSafePointRequest>,
    ) -> Answered<AdvanceTxnSafePointResponse> {
        self.answer(|c, times| c.advance_txn_safe_point(request.get_ref(), times.wall / 1000)).await
    }

    async fn advance_gc_safe_point(
        &self,
        request: Request<AdvanceGcSafePointRequest>,
    ) -> Answered<AdvanceGcSafePointResponse> {
        self.answer(|c, _| c.advance_gc_safe_point(request.get_ref())).await
    }

    async fn get_gc_safe_point(
        &self,
        request: Request<GetGcSafePointRequest>,
    ) -> Answered<GetGcSafePointResponse> {
        self.answer(|c, _| c.get_gc_safe_point(request.get_ref())).await
    }

    async fn update_gc_safe_point(
        &self,
        request: Request<UpdateGcSafePointRequest>,
    ) -> Answered<UpdateGcSafePointResponse> {
        self.answer(|c, times| c.update_gc_safe_point(request.get_ref(), times.wall / 1000)).await
    }

    async fn update_service_gc_safe_point(
        &self,
        request: Request<UpdateServiceGcSafePointRequest>,
    ) -> Answered<UpdateServiceGcSafePointResponse> {
        let request = request.into_inner();
        self.answer(|c, times| c.update_service_gc_safe_point(&request, times.wall / 1000)).await
    }
}
