//! Asks a running PD about its regions and stores, for tests and benches that call stores directly.

use std::time::Duration;

use proto::kvrpcpb::{Context, SplitRegionRequest};
use proto::metapb::Store;
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{
    GetAllStoresRequest, GetMembersRequest, GetRegionRequest, GetRegionResponse, RequestHeader,
};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::net::OWN_AGENT;
use tonic::transport::{Channel, Endpoint};

/// The time limit for changes that the cluster makes by itself.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A client for the leader of a region, and the context for requests to it.
pub type Leader = (TikvClient<Channel>, Context);

/// A connection to PD. It reconnects after PD has restarted.
pub struct Pd {
    /// The client for all other calls.
    pub client: PdClient<Channel>,
    /// The header for requests, with the cluster's id.
    pub header: RequestHeader,
}

/// Returns the endpoint for a server's `HOST:PORT`.
pub fn endpoint(address: &str) -> Endpoint {
    Endpoint::from_shared(format!("http://{address}")).expect("an address")
}

/// Connects to a server that is ready.
pub async fn connect(address: &str) -> Channel {
    endpoint(address).connect().await.expect("the server listens")
}

impl Pd {
    /// Connects to a PD that is ready.
    pub async fn connect(address: &str) -> Pd {
        // The Rust client would get a stand-in for an unknown leader.
        let endpoint = endpoint(address).user_agent(OWN_AGENT).expect("a valid header");
        let mut client = PdClient::new(endpoint.connect_lazy());
        let members = client.get_members(GetMembersRequest::default()).await.expect("PD answers");
        let cluster_id = members.into_inner().header.expect("it has a header").cluster_id;
        Pd { client, header: RequestHeader { cluster_id, ..Default::default() } }
    }

    /// Returns the region of a key, or `None` if PD does not answer. The key is sent as it is, so
    /// the caller must encode the key of a transaction.
    pub async fn region(&self, key: &[u8]) -> Option<GetRegionResponse> {
        let (header, region_key) = (Some(self.header), key.to_vec().into());
        let ask = GetRegionRequest { header, region_key, ..Default::default() };
        Some(self.client.clone().get_region(ask).await.ok()?.into_inner())
    }

    /// Returns all stores, or `None` if PD does not answer.
    pub async fn stores(&self) -> Option<Vec<Store>> {
        let ask = GetAllStoresRequest { header: Some(self.header), ..Default::default() };
        Some(self.client.clone().get_all_stores(ask).await.ok()?.into_inner().stores)
    }

    /// Returns the address of the leader of a key's region, and the context for requests. Returns
    /// `None` if the leader is not known.
    pub async fn leader(&self, key: &[u8]) -> Option<(String, Context)> {
        let found = self.region(key).await?;
        let (region, leader) = (found.region?, found.leader?);
        let store = self.stores().await?.into_iter().find(|store| store.id == leader.store_id)?;
        let (region_id, region_epoch) = (region.id, region.region_epoch);
        let context = Context { region_id, region_epoch, peer: Some(leader), ..Default::default() };
        Some((store.address, context))
    }

    /// Waits until the first region has a leader and this number of complete replicas.
    pub async fn wait_for_replicas(&self, replicas: usize) {
        let is_complete = |found: GetRegionResponse| {
            found.leader.is_some()
                && found.pending_peers.is_empty()
                && found.region.is_some_and(|region| region.peers.len() == replicas)
        };
        let waiting = async {
            while !self.region(b"").await.is_some_and(is_complete) {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let done = tokio::time::timeout(TIMEOUT, waiting).await;
        assert!(done.is_ok(), "the first region did not get {replicas} replicas in {TIMEOUT:?}");
    }
}

/// Asks a leader once to split its region at these keys, and returns whether it did.
pub async fn split((mut store, context): Leader, keys: &[Vec<u8>]) -> bool {
    let split_keys = keys.iter().map(|key| key.clone().into()).collect();
    let request = SplitRegionRequest { context: Some(context), split_keys, ..Default::default() };
    store.split_region(request).await.is_ok_and(|done| done.get_ref().region_error.is_none())
}
