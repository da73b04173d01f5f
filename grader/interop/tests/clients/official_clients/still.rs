//! A cluster of three stores whose leaders move only when the test says so.

use std::io::Write as _;
use std::time::{Duration, Instant};

use interop::binary;
use interop::cluster::Cluster;
use interop::pd::{self, Leader, Pd};
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use proto::kvrpcpb::GetRequest;
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::NamedTempFile;
use tikv_client::{Config, RawClient, TransactionClient};
use tokio::task::block_in_place;

use super::TIMEOUT;

const STORES: usize = 3;

/// The time after which a transfer is requested again. It waits for the region's next heartbeat.
const ASK_AGAIN: Duration = Duration::from_secs(3);

pub(super) struct StillCluster {
    processes: Cluster,
    pd: Pd,
    /// The ids of the stores.
    stores: Vec<u64>,
}

impl StillCluster {
    pub(super) async fn start() -> StillCluster {
        let mut config = NamedTempFile::new().unwrap();
        config.write_all(b"[schedule]\nleader-schedule-limit = 0\n").unwrap();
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

    /// Connects to the leader of a key's region, and waits until it serves reads.
    pub(super) async fn leader(&self, key: &str) -> Leader {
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
        let position = encode(key.as_bytes());
        until("a split", async || {
            if self.pd.region(&position).await?.region?.start_key == position {
                return Some(());
            }
            pd::split(self.leader(key).await, &[key.into()]).await;
            None
        })
        .await;
    }

    /// Lets a store (0 to 2) lead the region of a key, and waits until it serves reads.
    pub(super) async fn lead(&self, key: &str, store: usize) {
        let (store, mut asked) = (self.stores[store], None::<Instant>);
        until("a transfer of the leadership", async || {
            let (_, context) = self.leader(key).await;
            if context.peer?.store_id == store {
                return Some(());
            }
            if asked.is_some_and(|asked| asked.elapsed() < ASK_AGAIN) {
                return None;
            }
            asked = Some(Instant::now());
            let words = ["transfer-leader", &context.region_id.to_string(), &store.to_string()];
            block_in_place(|| {
                binary::ctl(self.pd_addr(), self.processes.scheduler_pages(), &words)
            });
            None
        })
        .await;
    }
}
