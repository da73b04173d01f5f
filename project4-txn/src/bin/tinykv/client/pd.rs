//! The scheduler (PD) client that the commands use. Each call returns an answer or an error within
//! seconds.

use std::time::Duration;

use futures_util::future::join_all;
use multiraft::raftstore::server::{Pd, PdAnswer, PdError};
use proto::metapb::Store;
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{
    ErrorType, GcState, GetAllStoresRequest, GetClusterConfigRequest, GetClusterConfigResponse,
    GetGcStateRequest, GetMembersRequest, GetMembersResponse, GetRegionByIdRequest,
    GetRegionRequest, GetRegionResponse, GetStoreRequest, Region, ResponseHeader,
    ScanRegionsRequest, StoreStats, UpdateGcSafePointRequest, UpdateServiceGcSafePointRequest,
};
use raftkv::server::endpoint;
use standalone::server::{Security, with_causes};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

/// The time limit for connecting to PD, and for the answer to one call.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// The next step if there is no PD.
const NO_PD_ADVICE: &str = "Start a cluster (`cargo playground`), or name its PD with --pd";

/// A connection to PD.
#[derive(Clone)]
pub struct Scheduler {
    address: String,
    pd: Pd,
}

impl Scheduler {
    /// Connects to PD and learns the id of its cluster.
    ///
    /// # Errors
    /// There is no PD at this address. The text says what answers there instead, and what to do.
    pub async fn connect(address: &str, security: &Security) -> Result<Scheduler, String> {
        let wrong = |what: String| format!("`--pd` is {address}: {what}");
        let port = |member: &str| member.rsplit_once(':')?.1.parse::<u16>().ok();
        if address.split(',').any(|member| port(member).is_none()) {
            return Err(wrong("it must be HOST:PORT, as in 127.0.0.1:2379".into()));
        }
        match timeout(CALL_TIMEOUT, Pd::connect_with(address, security)).await {
            Ok(Ok(pd)) => Ok(Scheduler { address: address.into(), pd }),
            Ok(Err(what)) => Err(wrong(what)),
            Err(_) => {
                let asked = address.split(',').map(|member| who_is_there(member, security));
                let mut reasons = join_all(asked).await;
                if reasons.len() > 1 {
                    for (reason, member) in reasons.iter_mut().zip(address.split(',')) {
                        let advised =
                            reason.replace(NO_PD_ADVICE, "Start this member, or correct --pd");
                        *reason = format!("\nscheduler {member}  {advised}");
                    }
                    reasons.insert(0, "no leader answers".into());
                }
                Err(wrong(crate::launcher::reword(&reasons.concat())))
            }
        }
    }

    /// Returns PD's address.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the connection, for calls with their own time limit.
    pub fn line(&self) -> &Pd {
        &self.pd
    }

    /// Returns the region at a position, as PD knows it.
    ///
    /// # Errors
    /// The text gives the reason.
    pub async fn region_at(&self, position: &[u8]) -> Result<GetRegionResponse, String> {
        let region_key = position.to_vec().into();
        let ask =
            GetRegionRequest { header: Some(self.pd.header()), region_key, ..Default::default() };
        self.look_up(async |client| client.get_region(ask).await).await
    }

    /// Returns the region with this id.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn region_by_id(&self, region_id: u64) -> Result<GetRegionResponse, String> {
        let header = Some(self.pd.header());
        let ask = GetRegionByIdRequest { header, region_id, ..Default::default() };
        self.look_up(async |client| client.get_region_by_id(ask).await).await
    }

    /// Returns the members of the scheduler, and its leader.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn members(&self) -> Result<GetMembersResponse, String> {
        self.ask(async |client| client.get_members(GetMembersRequest::default()).await).await
    }

    /// Returns all stores.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn stores(&self) -> Result<Vec<Store>, String> {
        let ask = GetAllStoresRequest { header: Some(self.pd.header()), ..Default::default() };
        Ok(self.look_up(async |client| client.get_all_stores(ask).await).await?.stores)
    }

    /// Returns a store's last report.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn stats(&self, store_id: u64) -> Result<StoreStats, String> {
        let ask = GetStoreRequest { header: Some(self.pd.header()), store_id };
        let answer = self.look_up(async |client| client.get_store(ask).await).await?;
        Ok(answer.stats.unwrap_or_default())
    }

    /// Returns the regions that PD knows, in order. There may be gaps between them.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn known_regions(&self) -> Result<Vec<Region>, String> {
        let mut ask = ScanRegionsRequest { header: Some(self.pd.header()), ..Default::default() };
        let mut all = Vec::new();
        loop {
            let page =
                self.look_up(async |client| client.scan_regions(ask.clone()).await).await?.regions;
            let last = page.last().and_then(|last| last.region.as_ref());
            let end = last.map(|last| last.end_key.clone()).unwrap_or_default();
            all.extend(page);
            if end <= ask.start_key {
                return Ok(all);
            }
            ask.start_key = end;
        }
    }

    /// Returns the number of copies that each region should have.
    ///
    /// # Errors
    /// The errors of [`Scheduler::region_at`].
    pub async fn replicas(&self) -> Result<usize, String> {
        let ask = GetClusterConfigRequest { header: Some(self.pd.header()) };
        let asking = self.look_up(async |client| match client.get_cluster_config(ask).await {
            // A single store without a scheduler has no such setting.
            Err(status) if status.code() == Code::Unimplemented => {
                let header = Some(ResponseHeader { cluster_id: self.pd.cluster(), error: None });
                Ok(Response::new(GetClusterConfigResponse { header, cluster: None }))
            }
            answer => answer,
        });
        Ok(asking.await?.cluster.map_or(1, |cluster| cluster.max_peer_count as usize))
    }

    /// Returns the safe points of garbage collection, and the holds.
    pub async fn gc_state(&self) -> Result<GcState, String> {
        let ask = GetGcStateRequest { header: Some(self.pd.header()), ..Default::default() };
        let answer = self.ask(async |client| client.get_gc_state(ask).await).await?;
        Ok(answer.gc_state.unwrap_or_default())
    }

    /// Raises the safe point as far as the holds allow, and returns it. Unlike the newer calls,
    /// this one succeeds even if another client has already set a higher safe point.
    pub async fn raise_safe_point(&self, safe_point: u64) -> Result<u64, String> {
        let ask = UpdateGcSafePointRequest { header: Some(self.pd.header()), safe_point };
        let answer = self.ask(async |client| client.update_gc_safe_point(ask).await).await?;
        Ok(answer.new_safe_point)
    }

    /// Holds the safe point for `ttl` seconds. A `ttl` of 0 ends the service's hold.
    pub async fn hold(&self, service: &str, safe_point: u64, ttl: i64) -> Result<(), String> {
        let (header, service_id) = (Some(self.pd.header()), service.to_owned().into());
        let ask = UpdateServiceGcSafePointRequest { header, service_id, ttl, safe_point };
        self.ask(async |client| client.update_service_gc_safe_point(ask).await).await.map(drop)
    }

    async fn ask<A: PdAnswer>(
        &self,
        call: impl AsyncFnOnce(&mut PdClient<Channel>) -> Result<Response<A>, Status>,
    ) -> Result<A, String> {
        self.in_time(self.pd.call(call)).await
    }

    /// Works like `ask`, but the answer is empty if PD does not know the region or has no stores yet.
    async fn look_up<A: PdAnswer + Default>(
        &self,
        call: impl AsyncFnOnce(&mut PdClient<Channel>) -> Result<Response<A>, Status>,
    ) -> Result<A, String> {
        let asking = async {
            match self.pd.call(call).await {
                Err(error) if error.is(ErrorType::RegionNotFound) => Ok(A::default()),
                Err(error) if error.is(ErrorType::NotBootstrapped) => Ok(A::default()),
                answer => answer,
            }
        };
        self.in_time(asking).await
    }

    async fn in_time<A>(
        &self,
        asking: impl Future<Output = Result<A, PdError>>,
    ) -> Result<A, String> {
        let address = &self.address;
        match timeout(CALL_TIMEOUT, asking).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(PdError::Refused(error))) => Err(format!("PD at {address}: {}", error.message)),
            Ok(Err(error)) => Err(format!("PD at {address}: {error}")),
            Err(_) => {
                Err(format!("PD at {address} did not answer in {} s", CALL_TIMEOUT.as_secs()))
            }
        }
    }
}

/// Finds out why PD's cluster id is not available at this address.
async fn who_is_there(address: &str, security: &Security) -> String {
    match timeout(CALL_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => return format!("cannot connect ({error}). {NO_PD_ADVICE}"),
        Err(_) => return format!("cannot connect in time. {NO_PD_ADVICE}"),
    }
    if let Err(flaw) = security.verify(None) {
        return format!("it accepts no connection, because {flaw}");
    }
    let ask = async {
        let channel = endpoint(address, security)?.connect().await?;
        let asked = PdClient::new(channel).get_members(GetMembersRequest::default()).await;
        Ok::<_, tonic::transport::Error>(asked.err())
    };
    match timeout(CALL_TIMEOUT, ask).await {
        Ok(Ok(None)) => "it answers now: try again".into(),
        Ok(Ok(Some(status))) if status.code() == Code::Unimplemented => {
            format!("this is a store or another service, not PD. {NO_PD_ADVICE}")
        }
        Ok(Ok(Some(status))) if status.message().starts_with("not leader") => {
            status.message().into()
        }
        Ok(Ok(Some(status))) => {
            let said = with_causes(&status);
            format!(
                "the call failed ({said}). If PD uses TLS, pass --cacert, --cert and --key. \
                 Otherwise this is not PD, but it may be the status pages. {NO_PD_ADVICE}"
            )
        }
        Ok(Err(error)) if security.is_on() => {
            let error = with_causes(&error);
            format!(
                "there is no PD with TLS and a certificate of your authority ({error}). \
                 {NO_PD_ADVICE}"
            )
        }
        Ok(Err(error)) => format!(
            "this is not PD without TLS. It may need --cacert, --cert and --key, or it may be the \
             status pages ({error}). {NO_PD_ADVICE}"
        ),
        Err(_) => format!(
            "the server accepts the connection, but does not answer for {} s. {NO_PD_ADVICE}",
            CALL_TIMEOUT.as_secs()
        ),
    }
}
