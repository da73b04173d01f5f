//! A cluster of `tinykv` processes, as a client sees it. The benches use this file, too.

#![allow(dead_code, reason = "the tests and each bench use other methods")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use interop::pd::{self, Leader, Pd};
use multiraft::raftstore::keys::encode;
use proto::pdpb::GetRegionResponse;
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::TransactionClient;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

pub const STORES: usize = 3;

/// The number of attempts at a split, a tenth of a second apart.
const SPLIT_ATTEMPTS: usize = 600;

/// The number of shared connections to a store. Three stores then get about as many connections as
/// the leader of etcd.
const CONNECTIONS: usize = 3;

/// A scheduler and its stores, which many tasks can use at once.
pub struct Cluster {
    processes: Mutex<interop::cluster::Cluster>,
    pub pd_addr: String,
    pub pd: Pd,
    stores: usize,
    channels: Mutex<BTreeMap<(String, usize), Channel>>,
    asked: AtomicUsize,
}

impl Cluster {
    /// Starts a cluster for a test, with [`STORES`] stores.
    pub async fn start() -> Cluster {
        Cluster::of(STORES, "info").await
    }

    /// Starts a cluster with this log level, and waits until each store has a replica of the data.
    pub async fn of(stores: usize, log: &str) -> Cluster {
        let scheduler = ["--max-replicas", &stores.to_string(), "--log", log];
        let processes = interop::cluster::Cluster::tinykv(stores, &scheduler, &["--log", log]);
        let pd_addr = processes.pd()[0].clone();
        let pd = Pd::connect(&pd_addr).await;
        pd.wait_for_replicas(stores).await;
        let (channels, asked) = (Mutex::default(), AtomicUsize::new(0));
        Cluster { processes: Mutex::new(processes), pd_addr, pd, stores, channels, asked }
    }

    /// Locks the processes. Requests to the cluster do not need this lock.
    pub fn processes(&self) -> MutexGuard<'_, interop::cluster::Cluster> {
        self.processes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn client(&self) -> TransactionClient {
        let connecting = TransactionClient::new(vec![self.pd_addr.clone()]);
        connecting.await.expect("the official client connects")
    }

    /// Kills the scheduler (0) or a store with SIGKILL.
    pub fn kill(&mut self, n: usize) {
        match n {
            0 => self.processes().kill_scheduler(),
            _ => self.processes().kill(n - 1),
        }
    }

    /// Starts the scheduler (0) or a store, with its old data and address.
    pub fn revive(&mut self, n: usize) {
        match n {
            0 => self.processes().revive_scheduler(),
            _ => self.processes().revive(n - 1),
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
            let address = self.processes().address(n).to_owned();
            let store = stores.iter().find(|store| store.address == address);
            (store.expect("it has joined").id, address)
        };
        (0..self.stores).map(one).collect()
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

    /// Returns a client for the leader of a raw key's region, and the context for requests. All
    /// clients share a few connections.
    pub async fn shared_leader(&self, key: &[u8]) -> Option<Leader> {
        let (address, context) = self.pd.leader(key).await?;
        let slot = self.asked.fetch_add(1, Ordering::Relaxed) % CONNECTIONS;
        let endpoint = pd::endpoint(&address);
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        let channel = channels.entry((address, slot)).or_insert_with(|| endpoint.connect_lazy());
        Some((TikvClient::new(channel.clone()), context))
    }

    /// Splits regions at these raw keys, which must be in ascending order.
    pub async fn split_raw(&self, keys: &[Vec<u8>]) {
        // The last part keeps the region's id, so the next batch splits that part.
        for keys in keys.chunks(64) {
            let mut attempts = 1;
            while !self.split_once(keys).await {
                attempts += 1;
                assert!(attempts <= SPLIT_ATTEMPTS, "a split did not succeed in a minute");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }

    async fn split_once(&self, keys: &[Vec<u8>]) -> bool {
        let Some(leader) = self.shared_leader(&encode(&keys[0])).await else { return false };
        pd::split(leader, keys).await
    }

    /// Returns the sum of a metric over all stores.
    pub fn metric(&self, name: &str) -> f64 {
        let processes = self.processes();
        let of_store = |store| processes.measured(store)?.remove(name);
        (0..self.stores).map(|store| of_store(store).unwrap_or(0.)).sum()
    }
}

impl Drop for Cluster {
    /// Prints the errors that the stores have logged, because they may explain a bad result.
    fn drop(&mut self) {
        for store in 0..self.stores {
            eprint!("{}", self.processes().said(store));
        }
    }
}
