//! The current state of the cluster, and PD's answers that follow from it.

use std::future::{Future, ready};
use std::net::SocketAddr;
use std::sync::Arc;

use proto::metapb::{self, Peer, RegionEpoch, Store};
use proto::pdpb::{
    self, Error, ErrorType, GetAllStoresRequest, GetAllStoresResponse, GetMembersResponse,
    GetRegionByIdRequest, GetRegionRequest, GetRegionResponse, GetStoreRequest, GetStoreResponse,
    IsBootstrappedRequest, IsBootstrappedResponse, Member, QueryRegionRequest, QueryRegionResponse,
    RequestHeader, ResponseHeader, ScanRegionsRequest, ScanRegionsResponse, ScatterRegionRequest,
    ScatterRegionResponse,
};

use crate::keys::TAIL_START;

/// The TiKV release whose protocol our stores speak. Some clients, such as the Java client, choose
/// their calls by it.
pub const TIKV_VERSION: &str = "8.5.0";

/// The source of the current cluster state.
///
/// An implementation decides how the members and their leader change. It may wait briefly for a new
/// leader, because clients prefer a late answer to a wrong one. It must answer within the client's
/// timeout of two seconds.
pub trait Topology: Send + Sync + 'static {
    /// Returns the current state of the cluster.
    fn cluster(&self) -> impl Future<Output = Arc<Cluster>> + Send;
}

/// A cluster that never changes.
impl Topology for Arc<Cluster> {
    fn cluster(&self) -> impl Future<Output = Arc<Cluster>> + Send {
        ready(self.clone())
    }
}

/// A region and its leader.
#[derive(Debug, Clone, PartialEq)]
pub struct Placed {
    pub region: metapb::Region,
    /// The leader, or `None` if it is not known, as during an election.
    pub leader: Option<Peer>,
}

/// The state of a cluster at one moment. There is one method per request type. Every answer has a
/// header, because official clients panic without one.
///
/// - `regions` is in key order and covers all keys. The first region starts at the empty key, every
///   other one starts where its predecessor ends, and only the last has no end.
#[derive(Debug, Clone)]
pub struct Cluster {
    /// The cluster's id, which is in every header.
    pub id: u64,
    /// All scheduler processes.
    pub members: Vec<Member>,
    /// The member that is the scheduler's leader.
    pub leader: Member,
    /// All stores.
    pub stores: Vec<Store>,
    /// All regions.
    pub regions: Vec<Placed>,
}

impl Cluster {
    /// Creates a cluster of one server. It is the only PD member, at `pd_addr`, and the only store,
    /// at `addr`. The store leads region 1 and the empty tail region 2.
    pub fn solo(id: u64, addr: SocketAddr, pd_addr: SocketAddr) -> Arc<Cluster> {
        let url = format!("http://{pd_addr}");
        let member = Member {
            name: "solo".into(),
            member_id: 1,
            peer_urls: vec![url.clone()],
            client_urls: vec![url],
        };
        let store = Store {
            id: 1,
            address: addr.to_string(),
            version: TIKV_VERSION.into(),
            ..Default::default()
        };
        let region = |id: u64, start: &'static [u8], end: &'static [u8]| {
            let peer = Peer { id, store_id: store.id, ..Default::default() };
            let region = metapb::Region {
                id,
                start_key: start.into(),
                end_key: end.into(),
                region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
                peers: vec![peer],
            };
            Placed { region, leader: Some(peer) }
        };
        Arc::new(Cluster {
            id,
            members: vec![member.clone()],
            leader: member,
            regions: vec![region(1, b"", &TAIL_START), region(2, &TAIL_START, b"")],
            stores: vec![store],
        })
    }

    /// Returns the regions without their leaders.
    pub fn regions(&self) -> Vec<metapb::Region> {
        self.regions.iter().map(|placed| placed.region.clone()).collect()
    }

    /// Returns the scheduler's members and their leader. A client sends this request before it
    /// knows the cluster's id, so the header is not checked.
    pub fn get_members(&self) -> GetMembersResponse {
        GetMembersResponse {
            header: self.header(None),
            members: self.members.clone(),
            leader: Some(self.leader.clone()),
            etcd_leader: Some(self.leader.clone()),
            ..Default::default()
        }
    }

    /// Returns true: a `Cluster` exists only after the bootstrap.
    pub fn is_bootstrapped(&self, request: &IsBootstrappedRequest) -> IsBootstrappedResponse {
        let header = self.header(self.check(request.header.as_ref()).err());
        IsBootstrappedResponse { header, bootstrapped: true }
    }

    /// Returns the region that contains the key.
    pub fn get_region(&self, request: &GetRegionRequest) -> GetRegionResponse {
        self.region_answer(request.header.as_ref(), || {
            Ok(self.region_of(&request.region_key).map(|at| &self.regions[at]))
        })
    }

    /// Returns the region before the one that contains the key. The first region has no
    /// predecessor, and the answer is then empty, without an error.
    pub fn get_prev_region(&self, request: &GetRegionRequest) -> GetRegionResponse {
        self.region_answer(request.header.as_ref(), || {
            let at = self.region_of(&request.region_key).and_then(|at| at.checked_sub(1));
            Ok(at.map(|at| &self.regions[at]))
        })
    }

    /// Returns the region with this id.
    pub fn get_region_by_id(&self, request: &GetRegionByIdRequest) -> GetRegionResponse {
        self.region_answer(request.header.as_ref(), || {
            let found = self.regions.iter().find(|placed| placed.region.id == request.region_id);
            found.map(Some).ok_or_else(|| no_region(request.region_id))
        })
    }

    /// Answers several lookups at once.
    pub fn query_region(&self, query: &QueryRegionRequest) -> QueryRegionResponse {
        super::query_region(
            self.id,
            query,
            |ask| self.get_region(ask),
            |ask| self.get_prev_region(ask),
            |ask| self.get_region_by_id(ask),
        )
    }

    /// Reports that these regions are spread over the stores. Here, every store has every region,
    /// so there is nothing to do.
    pub fn scatter_region(&self, request: &ScatterRegionRequest) -> ScatterRegionResponse {
        #[expect(deprecated, reason = "older clients still name their only region this way")]
        let single = [request.region_id];
        let regions =
            if request.regions_id.is_empty() { &single[..] } else { &request.regions_id[..] };
        let exists = |id: u64| self.regions.iter().any(|placed| placed.region.id == id);
        let checked = self.check(request.header.as_ref()).and_then(|()| {
            let unknown = regions.iter().find(|&&id| !exists(id));
            unknown.map_or(Ok(()), |&id| Err(no_region(id)))
        });
        let finished_percentage = if checked.is_ok() { 100 } else { 0 };
        ScatterRegionResponse { header: self.header(checked.err()), finished_percentage }
    }

    /// Returns the regions that overlap the range.
    pub fn scan_regions(&self, request: &ScanRegionsRequest) -> ScanRegionsResponse {
        if let Err(error) = self.check(request.header.as_ref()) {
            return ScanRegionsResponse { header: self.header(Some(error)), ..Default::default() };
        }
        // A limit of 0 or less means no limit.
        let limit = usize::try_from(request.limit).ok().filter(|&limit| limit > 0);
        let first = self.region_of(&request.start_key).unwrap_or_default();
        let in_range = |placed: &&Placed| {
            request.end_key.is_empty() || placed.region.start_key < request.end_key
        };
        let wanted =
            || self.regions[first..].iter().take_while(in_range).take(limit.unwrap_or(usize::MAX));
        ScanRegionsResponse {
            header: self.header(None),
            region_metas: wanted().map(|placed| placed.region.clone()).collect(),
            leaders: wanted().map(|placed| placed.leader.unwrap_or_default()).collect(),
            regions: wanted()
                .map(|Placed { region, leader }| pdpb::Region {
                    region: Some(region.clone()),
                    leader: *leader,
                    ..Default::default()
                })
                .collect(),
        }
    }

    /// Returns the store with this id, including its address.
    pub fn get_store(&self, request: &GetStoreRequest) -> GetStoreResponse {
        let found = self.check(request.header.as_ref()).and_then(|()| {
            let unknown =
                || error(ErrorType::Unknown, format!("no store has the id {}", request.store_id));
            self.stores.iter().find(|store| store.id == request.store_id).ok_or_else(unknown)
        });
        GetStoreResponse {
            header: self.header(found.as_ref().err().cloned()),
            store: found.ok().cloned(),
            stats: None,
        }
    }

    /// Returns all stores. The request can exclude tombstones.
    pub fn get_all_stores(&self, request: &GetAllStoresRequest) -> GetAllStoresResponse {
        let checked = self.check(request.header.as_ref());
        let wanted = |store: &&Store| {
            !(request.exclude_tombstone_stores && store.state() == metapb::StoreState::Tombstone)
        };
        GetAllStoresResponse {
            stores: match checked {
                Ok(()) => self.stores.iter().filter(wanted).cloned().collect(),
                Err(_) => Vec::new(),
            },
            header: self.header(checked.err()),
        }
    }

    /// Checks that a request is for this cluster.
    ///
    /// # Errors
    /// The request has another cluster id. The text names both ids.
    pub fn check(&self, header: Option<&RequestHeader>) -> Result<(), Error> {
        let theirs = header.map_or(0, |header| header.cluster_id);
        if theirs == self.id {
            return Ok(());
        }
        Err(error(
            ErrorType::Unknown,
            format!(
                "this is cluster {}, the request is for cluster {theirs}: connect again",
                self.id
            ),
        ))
    }

    /// Returns the header of an answer.
    pub fn header(&self, error: Option<Error>) -> Option<ResponseHeader> {
        Some(ResponseHeader { cluster_id: self.id, error })
    }

    fn region_answer<'c>(
        &'c self,
        header: Option<&RequestHeader>,
        find: impl FnOnce() -> Result<Option<&'c Placed>, Error>,
    ) -> GetRegionResponse {
        let found = self.check(header).and_then(|()| find());
        let placed = found.as_ref().ok().copied().flatten().cloned();
        let (region, leader) = placed.map_or((None, None), |p| (Some(p.region), p.leader));
        GetRegionResponse { header: self.header(found.err()), region, leader, ..Default::default() }
    }

    /// Returns the index of the region that contains `key`: the last one that starts at or before
    /// it.
    fn region_of(&self, key: &[u8]) -> Option<usize> {
        let after = self.regions.partition_point(|placed| &placed.region.start_key[..] <= key);
        after.checked_sub(1)
    }
}

fn no_region(id: u64) -> Error {
    error(ErrorType::RegionNotFound, format!("no region has the id {id}"))
}

fn error(kind: ErrorType, message: String) -> Error {
    Error { r#type: kind.into(), message }
}
