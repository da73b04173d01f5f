//! The solo PD of each member. The region's leader is also PD's leader.
//!
//! Every member can answer questions about the cluster (members, stores, regions). It learns the
//! leader from its own peer. Timestamps and the safe point are in the ledger, which is replicated
//! data, and only the leader can read it. So a member has a [`PdLeader`] only while it leads, and
//! its streams end with the leadership. The next leader allocates timestamps above the bound that
//! the old one has saved.
//!
//! There is one simplification. A deposed leader may not know yet that it was deposed. It can then
//! allocate timestamps below its bound, for about one election timeout. The real PD prevents this
//! with a lease.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::metapb::Store;
use proto::pdpb::{
    GetRegionByIdRequest, GetRegionRequest, GetRegionResponse, Member, RequestHeader,
};
use standalone::pd::{Cluster, Ledger, PdLeader, PdService, Placed, TIKV_VERSION, Topology};
use standalone::server::workarounds::Directory;
use standalone::server::{CancellationToken, Security, task};
use tokio::sync::watch;
use tonic::Status;
use tonic::transport::Endpoint;

use super::endpoint;
use super::group::Word;
use super::inputs::Inputs;
use crate::RaftStorage;
use crate::observer::{PeerObserver, PeerView};
use crate::region::{first_region, tail_of};

/// The longest time that PD waits for a leader before it answers.
const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// An observer that forwards the peer's state to a watch channel.
pub(super) struct ViewForwarder(pub(super) watch::Sender<Option<PeerView>>);

impl PeerObserver for ViewForwarder {
    fn changed(&mut self, view: &PeerView) {
        tracing::info!(
            region = view.region.id,
            term = view.term,
            leader = view.leader.map_or(0, |peer| peer.store_id),
            "the peer has changed"
        );
        self.0.send_replace(Some(view.clone()));
    }
}

/// The cluster as this member's peer sees it.
#[derive(Clone)]
pub(super) struct PeerTopology {
    /// The cluster's id. It is computed from the members' ids, so it is the same on all members.
    pub(super) cluster_id: u64,
    /// The address of each store.
    pub(super) addresses: Arc<BTreeMap<u64, String>>,
    pub(super) own_store_id: u64,
    pub(super) views: watch::Receiver<Option<PeerView>>,
}

impl PeerTopology {
    #[expect(clippy::unnecessary_wraps, reason = "it is the type of the requests' field")]
    fn header(&self) -> Option<RequestHeader> {
        Some(RequestHeader { cluster_id: self.cluster_id, ..Default::default() })
    }

    fn member(&self, store: u64) -> Member {
        let address = self.addresses.get(&store).cloned().unwrap_or_default();
        let urls = vec![format!("http://{address}")];
        Member {
            name: format!("store-{store}"),
            member_id: store,
            peer_urls: urls.clone(),
            client_urls: urls,
        }
    }
}

impl Topology for PeerTopology {
    async fn cluster(&self) -> Arc<Cluster> {
        let mut views = self.views.clone();
        let led = views.wait_for(|view| view.as_ref().is_some_and(|view| view.leader.is_some()));
        // There may be a leader soon, and clients prefer a late answer to one without a leader.
        let _ = tokio::time::timeout(LEADER_WAIT_TIMEOUT, led).await;
        let view = self.views.borrow().clone();
        let leader = view.as_ref().and_then(|view| view.leader);
        let first = view.map_or_else(|| first_region(self.addresses.keys().copied()), |v| v.region);
        let tail = tail_of(&first);
        let store = |(&id, address): (&u64, &String)| Store {
            id,
            address: address.clone(),
            version: TIKV_VERSION.into(),
            ..Default::default()
        };
        Arc::new(Cluster {
            id: self.cluster_id,
            members: self.addresses.keys().map(|&store| self.member(store)).collect(),
            leader: self.member(leader.map_or(self.own_store_id, |peer| peer.store_id)),
            stores: self.addresses.iter().map(store).collect(),
            regions: vec![Placed { region: first, leader }, Placed { region: tail, leader }],
        })
    }
}

#[tonic::async_trait]
impl Directory for PeerTopology {
    async fn region_of(&self, region_key: Bytes) -> Result<GetRegionResponse, Status> {
        let ask = GetRegionRequest { header: self.header(), region_key, ..Default::default() };
        Ok(self.cluster().await.get_region(&ask))
    }

    async fn region_with_id(&self, region_id: u64) -> Result<GetRegionResponse, Status> {
        let ask = GetRegionByIdRequest { header: self.header(), region_id, ..Default::default() };
        let answer = self.cluster().await.get_region_by_id(&ask);
        match answer.header.as_ref().and_then(|header| header.error.as_ref()) {
            Some(error) => Err(Status::not_found(&error.message)),
            None => Ok(answer),
        }
    }

    async fn endpoint_of(&self, store_id: u64) -> Result<Endpoint, Status> {
        let unknown = || Status::not_found(format!("no store has the id {store_id}"));
        let address = self.addresses.get(&store_id).ok_or_else(unknown)?;
        endpoint(address, &Security::default()).map_err(|error| Status::from_error(error.into()))
    }
}

type Replicated = RaftStorage<Inputs<Word>>;

/// Creates the PD of one member. Its ledger is in the storage behind `inputs`. Call this on a tokio
/// runtime.
pub(super) fn start(
    topology: PeerTopology,
    inputs: Inputs<Word>,
    stop: CancellationToken,
) -> PdService<PeerTopology, Replicated> {
    let (leading, leader) = watch::channel(None);
    tokio::spawn(task(follow(topology.views.clone(), inputs, stop, leading)));
    PdService::of_member(topology, leader)
}

/// Loads PD's numbers when this member becomes the leader, and drops them with the leadership.
async fn follow(
    mut views: watch::Receiver<Option<PeerView>>,
    inputs: Inputs<Word>,
    stop: CancellationToken,
    leading: watch::Sender<Option<Arc<PdLeader<Replicated>>>>,
) {
    let term = |view: &Option<PeerView>| view.as_ref().filter(|v| v.is_leader).map(|v| v.term);
    loop {
        let now = term(&views.borrow_and_update());
        let leadership_end = CancellationToken::new();
        if now.is_some() {
            let ledger = Ledger::new(Arc::new(RaftStorage::new(inputs.clone())));
            match PdLeader::load(ledger, leadership_end.clone()).await {
                Ok(leader) => {
                    leading.send_replace(Some(Arc::new(leader)));
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot lead PD yet");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    continue;
                }
            }
        }
        let changed = views.wait_for(|view| term(view) != now);
        let over = tokio::select! {
            () = stop.cancelled() => true,
            changed = changed => changed.is_err(),
        };
        leading.send_replace(None);
        leadership_end.cancel();
        if over {
            return;
        }
    }
}
