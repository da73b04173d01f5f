//! PD's answers to the Rust client, when no store can serve a key.
//!
//! The client divides the keys of a commit or a batch among their regions. If a look-up fails, it
//! drops the remaining keys and reports success. In Python, that also happens if the region has no
//! leader, or if the first connection to its store fails. Python then keeps the region in its cache,
//! so later writes are lost, too.
//!
//! But both clients handle a *call* that fails: they forget the region, try again, and in the end
//! report the error. So PD always gives them a region with a leader that [is alive](Probes). If
//! there is none, the leader is a *stand-in*: a store id whose address belongs to PD's own process.
//!
//! | PD knows | it answers |
//! |---|---|
//! | a leader whose store is alive | as usual |
//! | the region, but no such leader within a second | the region, led by the stand-in |
//! | no region, or the request is for another cluster | one region with all keys, led by the stand-in |
//! | that another member leads PD | its usual refusal, so that the client goes there |
//!
//! The server at the stand-in's address must answer Python's raw scans, with
//! [`Remote::scan_named_region`](super::Remote::scan_named_region), and Rust's with a region error.
//! All other calls must fail. Any of our stores does that for a request that names another store.

use std::sync::Arc;
use std::time::Duration;

use proto::metapb::{Peer, Region, RegionEpoch, Store};
use proto::pdpb::pd_server::{Pd, PdServer};
use proto::pdpb::{
    GetMembersRequest, GetRegionByIdRequest, GetRegionRequest, GetRegionResponse, GetStoreRequest,
    GetStoreResponse, RequestHeader, ResponseHeader,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

use super::{Probes, Sender};
use crate::pd::shared_with_etcd;
use crate::server::{GrpcService, ServiceRouter};

/// The first of the ids that no cluster allocates.
const FIRST_RESERVED_ID: u64 = 1 << 62;

/// The id of the region that stands in for an unknown one.
pub(super) const UNKNOWN_REGION_ID: u64 = FIRST_RESERVED_ID;

/// The same for a client of another cluster. No PD knows this id, so a scan of it fails, and does not
/// return this cluster's pairs.
const FOREIGN_REGION_ID: u64 = FIRST_RESERVED_ID + 1;

/// The time after which no further attempt begins to find a leader.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The time after which the answer is sent in any case. The client waits for two seconds.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

const LOOKUP_PATHS: [&str; 3] =
    ["/pdpb.PD/GetRegion", "/pdpb.PD/GetRegionByID", "/pdpb.PD/GetStore"];

/// Works like [`with_etcd`](crate::pd::with_etcd), and names a stand-in at this `host:port` to the
/// Rust client.
pub fn with_stand_in<P: Pd>(pd: P, address: &str, probes: Probes) -> impl GrpcService + use<P> {
    let pd = Arc::new(pd);
    // Python never looks up a store's address again, so each member of PD needs an id of its own.
    let id = FIRST_RESERVED_ID + u64::from(crc32fast::hash(address.as_bytes()));
    let stand_in = Store { id, address: address.to_owned(), ..Default::default() };
    ServiceRouter {
        takes: |path| LOOKUP_PATHS.contains(&path),
        first: PdServer::new(Lookups { pd: pd.clone(), stand_in, probes }),
        second: shared_with_etcd(pd),
    }
}

/// The calls of [`LOOKUP_PATHS`].
struct Lookups<P> {
    pd: Arc<P>,
    stand_in: Store,
    probes: Probes,
}

type Answered<R> = Result<Response<R>, Status>;

fn is_for_rust<Q>(request: &Request<Q>) -> bool {
    Sender::of(request.metadata().as_ref()).is_tikv_client()
}

impl<P: Pd> Lookups<P> {
    /// Returns the answer to `ask` once its leader is alive, or else the stand-in.
    async fn led_region<F: Future<Output = Answered<GetRegionResponse>>>(
        &self,
        header: Option<RequestHeader>,
        ask: impl Fn() -> F,
    ) -> Answered<GetRegionResponse> {
        let cluster_id = header.unwrap_or_default().cluster_id;
        let mut region = all_keys(UNKNOWN_REGION_ID);
        let began = Instant::now();
        let search = async {
            while began.elapsed() < LEADER_WAIT_TIMEOUT {
                match ask().await.map(Response::into_inner) {
                    Ok(answer) if cluster_of(&answer) != cluster_id => {
                        region = all_keys(FOREIGN_REGION_ID);
                        break;
                    }
                    Ok(answer) if self.is_alive(header, answer.leader).await => {
                        return Some(Ok(Response::new(answer)));
                    }
                    Ok(GetRegionResponse { region: Some(known), .. }) => region = known,
                    Err(refusal) if self.knows_pd_leader().await => return Some(Err(refusal)),
                    Ok(_) | Err(_) => {}
                }
                sleep(RETRY_INTERVAL).await;
            }
            None
        };
        if let Ok(Some(answer)) = timeout(ANSWER_TIMEOUT, search).await {
            return answer;
        }
        let id = self.stand_in.id;
        Ok(Response::new(GetRegionResponse {
            header: Some(ResponseHeader { cluster_id, error: None }),
            region: Some(region),
            leader: Some(Peer { id, store_id: id, ..Default::default() }),
            ..Default::default()
        }))
    }

    /// Returns true if there is a leader, and its store is alive.
    async fn is_alive(&self, header: Option<RequestHeader>, leader: Option<Peer>) -> bool {
        let Some(Peer { store_id, .. }) = leader else { return false };
        let found = self.pd.get_store(Request::new(GetStoreRequest { header, store_id })).await;
        match found.map(|answer| answer.into_inner().store) {
            // A store in this process needs no test.
            Ok(Some(store)) if store.address == self.stand_in.address => true,
            Ok(Some(store)) => self.probes.is_alive(&store.address).await,
            Ok(None) | Err(_) => false,
        }
    }

    /// Returns true if a refused client can find the member to ask instead.
    async fn knows_pd_leader(&self) -> bool {
        self.pd.get_members(Request::new(GetMembersRequest::default())).await.is_ok()
    }
}

fn cluster_of(answer: &GetRegionResponse) -> u64 {
    answer.header.as_ref().map_or(0, |header| header.cluster_id)
}

fn all_keys(id: u64) -> Region {
    Region { id, region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }), ..Default::default() }
}

#[tonic::async_trait]
impl<P: Pd> Pd for Lookups<P> {
    async fn get_region(&self, request: Request<GetRegionRequest>) -> Answered<GetRegionResponse> {
        if !is_for_rust(&request) {
            return self.pd.get_region(request).await;
        }
        let request = request.into_inner();
        self.led_region(request.header, || self.pd.get_region(Request::new(request.clone()))).await
    }

    async fn get_region_by_id(
        &self,
        request: Request<GetRegionByIdRequest>,
    ) -> Answered<GetRegionResponse> {
        if !is_for_rust(&request) {
            return self.pd.get_region_by_id(request).await;
        }
        let request = request.into_inner();
        self.led_region(request.header, || self.pd.get_region_by_id(Request::new(request))).await
    }

    async fn get_store(&self, request: Request<GetStoreRequest>) -> Answered<GetStoreResponse> {
        let GetStoreRequest { header, store_id } = *request.get_ref();
        if store_id < FIRST_RESERVED_ID || !is_for_rust(&request) {
            return self.pd.get_store(request).await;
        }
        // The id may be that of another member, which has just led PD.
        let cluster_id = header.unwrap_or_default().cluster_id;
        Ok(Response::new(GetStoreResponse {
            header: Some(ResponseHeader { cluster_id, error: None }),
            store: Some(Store { id: store_id, ..self.stand_in.clone() }),
            stats: None,
        }))
    }
}
