//! Shared code of both benches: their settings, and a cluster of `tinykv` processes.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use interop::pd::{self, Leader, Pd};
use multiraft::raftstore::keys::encode;
use proto::tikvpb::tikv_client::TikvClient;
use tokio::time::sleep;
use tonic::transport::Channel;

/// The number of attempts at a split, a tenth of a second apart.
const SPLIT_ATTEMPTS: usize = 600;

/// The number of connections to a store. All clients share them. Three stores then get about as
/// many connections as the leader of etcd.
const CONNECTIONS: usize = 3;

/// Runs a bench under `cargo bench`. `cargo test --benches` also runs the programs, but only to
/// check that they start.
pub fn run_if_measuring(bench: impl Future<Output = ()>) {
    if std::env::args().any(|arg| arg == "--bench") {
        tokio::runtime::Runtime::new().expect("threads can be started").block_on(bench);
    }
}

/// Reads a comma-separated list from the environment.
pub fn wanted(name: &str, default: &str) -> Vec<String> {
    let text = std::env::var(name).unwrap_or_else(|_| default.into());
    text.split(',').map(str::to_owned).collect()
}

/// Reads a comma-separated list of numbers from the environment. It may be empty.
pub fn numbers<N: FromStr>(name: &str, default: &str) -> Vec<N> {
    let parse = |n: String| n.parse().unwrap_or_else(|_| panic!("{name}: `{n}` is not a number"));
    wanted(name, default).into_iter().filter(|n| !n.is_empty()).map(parse).collect()
}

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
    /// Starts a cluster with empty data directories, and waits until each store has a replica of
    /// the data.
    pub async fn start(stores: usize) -> Cluster {
        let scheduler = ["--max-replicas", &stores.to_string(), "--log", "error"];
        let processes = interop::cluster::Cluster::tinykv(stores, &scheduler, &["--log", "error"]);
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

    /// Returns a client for the leader of a raw key's region, and the context for requests. All
    /// clients share a few connections.
    pub async fn leader(&self, key: &[u8]) -> Option<Leader> {
        let (address, context) = self.pd.leader(key).await?;
        let slot = self.asked.fetch_add(1, Ordering::Relaxed) % CONNECTIONS;
        let endpoint = pd::endpoint(&address);
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        let channel = channels.entry((address, slot)).or_insert_with(|| endpoint.connect_lazy());
        Some((TikvClient::new(channel.clone()), context))
    }

    /// Splits regions at these raw keys, which must be in ascending order.
    pub async fn split(&self, keys: &[Vec<u8>]) {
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
        let Some(leader) = self.leader(&encode(&keys[0])).await else { return false };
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
