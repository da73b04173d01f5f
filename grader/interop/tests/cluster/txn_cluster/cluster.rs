//! A cluster of `tinykv` processes, as a client of transactions sees it.

use std::time::Duration;

use interop::pd::{self, Leader, Pd};
use multiraft::raftstore::keys::encode;
use proto::pdpb::GetRegionResponse;
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::TransactionClient;
use tokio::time::timeout;

pub const STORES: usize = 3;

/// A scheduler and three stores.
pub struct Cluster {
    processes: interop::cluster::Cluster,
    pd: Pd,
}

impl Cluster {
    /// Starts a cluster, and waits until its first region has three replicas.
    pub async fn start() -> Cluster {
        let log = ["--log", "info"];
        let processes = interop::cluster::Cluster::tinykv(STORES, &log, &log);
        let pd = Pd::connect(&processes.pd()[0]).await;
        pd.wait_for_replicas(STORES).await;
        Cluster { processes, pd }
    }

    /// Returns PD's address.
    pub fn pd_addr(&self) -> &str {
        &self.processes.pd()[0]
    }

    pub async fn client(&self) -> TransactionClient {
        let connecting = TransactionClient::new(vec![self.pd_addr().to_owned()]);
        connecting.await.expect("the official client connects")
    }

    /// Kills the scheduler (0) or a store with SIGKILL.
    pub fn kill(&mut self, n: usize) {
        match n {
            0 => self.processes.kill_scheduler(),
            _ => self.processes.kill(n - 1),
        }
    }

    /// Starts the scheduler (0) or a store, with its old data and address.
    pub fn revive(&mut self, n: usize) {
        match n {
            0 => self.processes.revive_scheduler(),
            _ => self.processes.revive(n - 1),
        }
    }

    /// Returns the region of a key from PD.
    pub async fn region(&self, key: &str) -> Option<GetRegionResponse> {
        self.pd.region(&encode(key.as_bytes())).await
    }

    /// Returns the stores' ids and addresses, in the order in which they were started.
    pub async fn stores(&self) -> Vec<(u64, String)> {
        let stores = self.pd.stores().await.expect("the scheduler answers");
        let one = |n| {
            let address = self.processes.address(n);
            let store = stores.iter().find(|store| store.address == address);
            (store.expect("it has joined").id, address.to_owned())
        };
        (0..STORES).map(one).collect()
    }

    /// Connects to the leader of a key's region. Returns `None` if the leader is not known.
    pub async fn leader(&self, key: &str) -> Option<Leader> {
        let (address, context) = self.pd.leader(&encode(key.as_bytes())).await?;
        Some((TikvClient::new(pd::endpoint(&address).connect().await.ok()?), context))
    }

    /// Requests a split once, and returns whether it succeeded.
    pub async fn split(&self, key: &str) -> bool {
        let Some(leader) = self.leader(key).await else { return false };
        timeout(Duration::from_secs(3), pd::split(leader, &[key.into()])).await == Ok(true)
    }
}
