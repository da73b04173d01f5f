//! A cluster with very many empty regions. The bench `scale` uses this file, too.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Output;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use interop::pd::endpoint;
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use proto::kvrpcpb::{Context, RawGetRequest};
use proto::pdpb::{Region, ScanRegionsRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tokio::time::timeout;
use tonic::transport::Channel;

use super::cluster::{Cluster, STORES};

/// The number of regions that are read at a time.
const MAX_READS: usize = 256;

const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// A client for each store, by id.
type Stores = BTreeMap<u64, TikvClient<Channel>>;

pub struct Crowd {
    pub cluster: Cluster,
    /// The keys at which the regions were split.
    keys: Vec<Vec<u8>>,
}

impl Crowd {
    /// Splits off this many regions, as fast as the cluster can.
    pub async fn grow(cluster: Cluster, regions: usize) -> Crowd {
        let keys: Vec<_> = (0..regions).map(|n| format!("r{n:06}").into_bytes()).collect();
        cluster.split_raw(&keys).await;
        Crowd { cluster, keys }
    }

    /// Kills all stores, and starts them again.
    pub fn restart_all(&self) {
        let mut processes = self.cluster.processes();
        (0..STORES).for_each(|store| processes.kill(store));
        (0..STORES).for_each(|store| processes.revive(store));
    }

    pub fn health(&self) -> Output {
        interop::binary::ctl(&self.cluster.pd_addr, "", &["health"])
    }

    /// Waits until each region has answered a read. That wakes all of them.
    pub async fn await_service(&self) {
        let connect =
            |(id, address): (u64, String)| (id, TikvClient::new(endpoint(&address).connect_lazy()));
        let stores: Stores = self.cluster.stores().await.into_iter().map(connect).collect();
        let mut silent: BTreeSet<Vec<u8>> = self.keys.iter().map(|key| encode(key)).collect();
        until("each region answers a read", async || {
            let regions = self.regions_from(silent.first()?).await?;
            let is_silent = |found: &Region| {
                found.region.as_ref().is_some_and(|region| silent.contains(&region.start_key[..]))
            };
            let reads = regions.into_iter().filter(is_silent).map(|found| read(&stores, found));
            let served: Vec<_> = stream::iter(reads).buffer_unordered(MAX_READS).collect().await;
            for start_key in served.into_iter().flatten() {
                silent.remove(&start_key);
            }
            silent.is_empty().then_some(())
        })
        .await;
    }

    /// Returns as many regions from this key on as fit into one response of the scheduler.
    async fn regions_from(&self, key: &[u8]) -> Option<Vec<Region>> {
        let pd = &self.cluster.pd;
        let start_key = key.to_vec().into();
        let scan = ScanRegionsRequest { header: Some(pd.header), start_key, ..Default::default() };
        Some(pd.client.clone().scan_regions(scan).await.ok()?.into_inner().regions)
    }

    /// Waits until nine tenths of the peers sleep, and no store is overloaded. Balancing may keep
    /// some regions awake.
    pub async fn await_sleep(&self) {
        let peers = |state| {
            self.cluster
                .metric(&format!("tikv_raftstore_hibernated_peer_state{{state=\"{state}\"}}"))
        };
        until("the regions sleep", async || {
            let is_calm = self.cluster.metric("multiraft_overloaded") == 0.;
            (is_calm && peers("hibernated") > 9. * peers("awaken")).then_some(())
        })
        .await;
    }
}

/// Reads a region's first key. Returns that key if the region has answered.
async fn read(stores: &Stores, found: Region) -> Option<Vec<u8>> {
    let (region, leader) = (found.region?, found.leader?);
    let context = Context {
        region_id: region.id,
        region_epoch: region.region_epoch,
        peer: Some(leader),
        ..Default::default()
    };
    let key = region.start_key.clone();
    let get = RawGetRequest { context: Some(context), key, ..Default::default() };
    let mut store = stores.get(&leader.store_id)?.clone();
    let response = timeout(READ_TIMEOUT, store.raw_get(get)).await.ok()?.ok()?.into_inner();
    (response.region_error.is_none() && response.error.is_empty())
        .then(|| region.start_key.to_vec())
}
