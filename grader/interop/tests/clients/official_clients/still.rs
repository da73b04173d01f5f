//! A cluster of three stores whose scheduler moves leaders and copies only when the test says so.
//!
//! A store that gets no processor for an election timeout still loses its leaders. So a test never
//! remembers a leader, and sends its own requests through [`StillCluster::ask_leader`].

use std::io::Write as _;
use std::process::Output;
use std::time::{Duration, Instant};

use interop::binary;
use interop::cluster::Cluster;
use interop::pd::{self, Leader, Pd};
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use proto::errorpb;
use proto::kvrpcpb::{Context, GetRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::NamedTempFile;
use tikv_client::{Config, RawClient, TransactionClient};
use tokio::task::block_in_place;

use super::TIMEOUT;

const STORES: usize = 3;

/// Turns balancing off, and lets copies move without a pause.
const SCHEDULE: &str = "[schedule]
leader-schedule-limit = 0
region-schedule-limit = 0
store-limit = 6000
";

/// The time after which a change is requested again. It waits for the region's next heartbeat.
const ASK_AGAIN: Duration = Duration::from_secs(3);

pub(super) struct StillCluster {
    processes: Cluster,
    pd: Pd,
    /// The ids of the stores. Tests name a store by its index in this list.
    stores: Vec<u64>,
}

impl StillCluster {
    pub(super) async fn start() -> StillCluster {
        let mut config = NamedTempFile::new().unwrap();
        config.write_all(SCHEDULE.as_bytes()).unwrap();
        let processes =
            Cluster::tinykv(STORES, &["--config", config.path().to_str().unwrap()], &[]);
        let status = until("three copies", async || {
            processes.status().filter(|status| status.is_whole(STORES))
        })
        .await;
        let pd = Pd::connect(&processes.pd()[0]).await;
        StillCluster { processes, pd, stores: status.stores.iter().map(|store| store.id).collect() }
    }

    pub(super) fn pd_addr(&self) -> &str {
        &self.processes.pd()[0]
    }

    /// Connects the Rust client. Its own time limit of two seconds is too short for a busy machine.
    pub(super) async fn client(&self) -> TransactionClient {
        let config = Config::default().with_timeout(TIMEOUT);
        TransactionClient::new_with_config(vec![self.pd_addr()], config).await.unwrap()
    }

    /// Does the same as [`StillCluster::client`] for raw keys.
    pub(super) async fn raw_client(&self) -> RawClient {
        let config = Config::default().with_timeout(TIMEOUT);
        RawClient::new_with_config(vec![self.pd_addr()], config).await.unwrap()
    }

    /// Sends a request to the leader of a key's region, and repeats it after a region error, as a
    /// client does. `send` returns the response's region error, and the result for the caller.
    pub(super) async fn ask_leader<T>(
        &self,
        key: &str,
        send: impl AsyncFn(Leader) -> (Option<errorpb::Error>, T),
    ) -> T {
        until("a response without a region error", async || {
            let (region_error, result) = send(self.leader(key).await).await;
            let Some(error) = region_error else { return Some(result) };
            println!("repeating a request for {key}: {}", error.message);
            None
        })
        .await
    }

    /// Connects to the leader of a key's region, and waits until it serves reads.
    async fn leader(&self, key: &str) -> Leader {
        until("a leader that serves", async || {
            let (address, context) = self.pd.leader(&encode(key.as_bytes())).await?;
            let mut store = TikvClient::new(pd::connect(&address).await);
            let key = key.to_owned().into();
            let get = GetRequest { context: Some(context.clone()), key, ..Default::default() };
            let answer = store.kv_get(get).await.ok()?.into_inner();
            answer.region_error.is_none().then_some((store, context))
        })
        .await
    }

    /// Splits a region at this key, and waits until PD knows it.
    pub(super) async fn split(&self, key: &str) {
        self.split_at_each(&[key]).await;
    }

    /// Works like [`StillCluster::split`], for several keys of one region.
    pub(super) async fn split_at_each(&self, keys: &[&str]) {
        let all: Vec<Vec<u8>> = keys.iter().map(|&key| key.into()).collect();
        for key in keys {
            let position = encode(key.as_bytes());
            until("a split", async || {
                if self.pd.region(&position).await?.region?.start_key == position {
                    return Some(());
                }
                pd::split(self.leader(key).await, &all).await;
                None
            })
            .await;
        }
    }

    /// Returns the stores with a copy of a key's region: the leader, and then the followers in the
    /// order of the region's peers.
    pub(super) async fn copies(&self, key: &str) -> Vec<usize> {
        until("a region with a leader", async || {
            let found = self.pd.region(&encode(key.as_bytes())).await?;
            let (mut peers, leader) = (found.region?.peers, found.leader?);
            peers.sort_by_key(|peer| peer.id != leader.id);
            let index = |id| self.stores.iter().position(|&store| store == id);
            peers.iter().map(|peer| index(peer.store_id)).collect()
        })
        .await
    }

    /// Lets a store lead the region of a key, and waits until it serves reads.
    pub(super) async fn lead(&self, key: &str, store: usize) {
        let leads = async || {
            let (_, context) = self.leader(key).await;
            context.peer.is_some_and(|peer| peer.store_id == self.stores[store])
        };
        self.order("transfer-leader", key, store, leads).await;
    }

    /// Starts an empty store. It gets the copies that other stores lose.
    pub(super) async fn add_store(&mut self) {
        self.processes.add();
        let address = self.processes.address(self.stores.len());
        let added = until("the new store", async || {
            self.pd.stores().await?.into_iter().find(|store| store.address == address)
        });
        self.stores.push(added.await.id);
    }

    /// Kills a store with SIGKILL.
    pub(super) fn kill(&mut self, store: usize) {
        self.processes.kill(store);
    }

    /// Kills the scheduler with SIGKILL.
    pub(super) fn kill_scheduler(&mut self) {
        self.processes.kill_scheduler();
    }

    /// Restarts a store that was killed.
    pub(super) fn revive(&mut self, store: usize) {
        block_in_place(|| self.processes.revive(store));
    }

    /// Returns the address of the leader of a raw key's region, and the context for requests.
    pub(super) async fn route(&self, key: &str) -> (String, Context) {
        until("a leader", async || self.pd.leader(key.as_bytes()).await).await
    }

    /// Starts the removal of a store. Its process keeps running.
    pub(super) fn remove_store(&self, store: usize) {
        let output = self.ctl(&["remove-store", &self.stores[store].to_string()]);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    /// Moves a store's copy of a key's region to the newest store, and lets that one lead. The
    /// scheduler replaces the copy on the emptier of the two, so `from` must have more data.
    pub(super) async fn move_copy(&self, key: &str, from: usize) {
        let is_removed = async || !self.copies(key).await.contains(&from);
        self.order("remove-peer", key, from, is_removed).await;
        self.wait_until_moved(key, from).await;
        self.lead(key, self.stores.len() - 1).await;
    }

    /// Waits until a key's region has all its copies on other stores, and this one knows that.
    pub(super) async fn wait_until_moved(&self, key: &str, from: usize) {
        let mut old_store = TikvClient::new(pd::connect(self.processes.address(from)).await);
        until("the move of a copy", async || {
            let copies = self.copies(key).await;
            if copies.len() != STORES || copies.contains(&from) {
                return None;
            }
            let context = Some(Context { peer: None, ..self.leader(key).await.1 });
            let get = GetRequest { context, key: key.to_owned().into(), ..Default::default() };
            old_store.kv_get(get).await.ok()?.into_inner().region_error?.region_not_found
        })
        .await;
    }

    /// Repeats a command of `tinykv ctl` for a key's region and a store, until it is done.
    async fn order(&self, name: &str, key: &str, store: usize, is_done: impl AsyncFn() -> bool) {
        let mut accepted = None::<Instant>;
        until(name, async || {
            if is_done().await {
                return Some(());
            }
            if accepted.is_none_or(|accepted| accepted.elapsed() >= ASK_AGAIN) {
                let region = self.leader(key).await.1.region_id;
                let output =
                    self.ctl(&[name, &region.to_string(), &self.stores[store].to_string()]);
                accepted = output.status.success().then(Instant::now);
            }
            None
        })
        .await;
    }

    fn ctl(&self, words: &[&str]) -> Output {
        block_in_place(|| binary::ctl(self.pd_addr(), self.processes.scheduler_pages(), words))
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "checks a helper of the slow tests; see .ci/run clients"]
async fn a_request_of_a_test_follows_a_change_of_leader() {
    let cluster = StillCluster::start().await;
    cluster.lead("k", 0).await;
    let get = async |(mut store, context): Leader| {
        // In the first attempt, the leader moves after it was looked up.
        cluster.lead("k", 1).await;
        let request = GetRequest { context: Some(context), key: "k".into(), ..Default::default() };
        let answer = store.kv_get(request).await.unwrap().into_inner();
        (answer.region_error, answer.not_found)
    };
    assert!(cluster.ask_leader("k", get).await, "the new leader reports that the key is absent");
}
