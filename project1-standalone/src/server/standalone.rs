//! The complete server of project 1.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinSet, spawn_blocking};

use super::holes::HOLES;
use super::net::Listener;
use super::workarounds::{Probes, with_stand_in};
use super::{
    Beats, CancellationToken, DataDir, GroupCommit, GrpcService, Layout, SystemClock, TikvService,
    damage_of, task,
};
use crate::clock::Clock as _;
use crate::engine::{Engine, ExpiryCheck, Options};
use crate::latches::Latches;
use crate::pd::{Cluster, Ledger, PdService, SoloRegions};
use crate::raw::RawApi;
use crate::{Error, Result, StandaloneStorage};

/// The database file in the data directory.
const DATABASE_FILE: &str = "kv.redb";

/// The data directory of a server without a cluster.
const LAYOUT: Layout = Layout { holds: "standalone", format: 1, files: &[DATABASE_FILE] };

/// The options of a [`Standalone`] server.
#[derive(Debug, Clone)]
pub struct Config {
    /// The address of the store for clients, as `host:port`. Port 0 picks a free port.
    pub addr: String,
    /// The address of the solo PD for clients, in the same form.
    pub pd_addr: String,
    /// The data directory. With `None`, the data is in memory and is lost when the server ends.
    pub data: Option<PathBuf>,
    /// Memory for cached pages, in bytes.
    pub cache_bytes: usize,
}

/// Opens the engine in `dir`, or in memory if `dir` is `None`.
fn open(dir: Option<&Path>, cache_bytes: usize) -> Result<(Option<DataDir>, Engine)> {
    let options = Options { cache_bytes, ..Options::default() };
    let Some(dir) = dir else { return Ok((None, Engine::in_memory(&options)?)) };
    let mut data = DataDir::open(dir, &LAYOUT)?;
    let engine = Engine::open(dir, DATABASE_FILE, &options)?;
    data.complete()?;
    Ok((Some(data), engine))
}

/// Removes expired values until the server stops.
async fn remove_expired(engine: Engine, stop: CancellationToken) {
    let (mut beats, mut check) =
        (Beats::new(stop.clone(), Duration::from_secs(5)), ExpiryCheck::default());
    while beats.wait().await {
        let (engine, stop) = (engine.clone(), stop.clone());
        let pause = move || {
            std::thread::sleep(Duration::from_millis(5));
            !stop.is_cancelled()
        };
        let removing = spawn_blocking(move || {
            if let Err(error) = check.run(&engine, SystemClock.now(), pause) {
                tracing::warn!(%error, "could not remove expired values: will try again");
            }
            check
        });
        check = removing.await.unwrap_or_default();
    }
}

/// The storage below a server with one store.
pub type SharedStorage = GroupCommit<StandaloneStorage>;

/// A server that has opened its data and its addresses, but does not serve yet. The caller builds
/// the store's service from these parts, so project 4 can add its transactions.
pub struct StandaloneParts {
    pub engine: Engine,
    pub storage: Arc<SharedStorage>,
    /// The same storage, which also checks the region of each request.
    pub regions: Arc<SoloRegions<SharedStorage>>,
    pub pd: PdService<Arc<Cluster>, SharedStorage>,
    pub stop: CancellationToken,
    /// The background work. Each task must end after `stop`, because the shutdown waits for it.
    pub tasks: JoinSet<()>,
    store_listener: Listener,
    pd_listener: Listener,
    data: Option<DataDir>,
}

impl StandaloneParts {
    /// Opens the data, and listens.
    ///
    /// # Errors
    /// [`Error::CannotListen`], [`Error::Io`], and the errors of [`DataDir::open`] and
    /// [`Engine::open`]. Each text says what to do next.
    pub async fn open(config: &Config) -> Result<Self> {
        let (data, engine) = open(config.data.as_deref(), config.cache_bytes)?;
        let store_listener = Listener::bind("--addr", &config.addr).await?;
        let pd_listener = Listener::bind("--pd-addr", &config.pd_addr).await?;

        let storage = Arc::new(GroupCommit::new(StandaloneStorage::new(engine.clone()))?);
        // PD's own numbers are in the same storage. Their keys begin with a letter of their own, so
        // no client can read or delete them.
        let ledger = Ledger::new(storage.clone());
        let id = ledger.cluster_id(SystemClock.unix_millis()).await?;
        let cluster = Cluster::solo(id, store_listener.addr(), pd_listener.addr());
        let regions = Arc::new(SoloRegions::new(storage.clone(), cluster.regions()).in_cluster(id));

        let (stop, tasks) = (CancellationToken::new(), JoinSet::new());
        let pd = PdService::new(cluster, ledger, stop.clone()).await?;
        Ok(Self { engine, storage, regions, pd, stop, tasks, store_listener, pd_listener, data })
    }

    /// Serves `store` and PD. Clients can connect as soon as this returns.
    pub fn serve(self, store: impl GrpcService) -> Standalone {
        let Self {
            engine, storage, pd, stop, mut tasks, store_listener, pd_listener, data, ..
        } = self;
        let (addr, pd_addr) = (store_listener.addr(), pd_listener.addr());
        let pd = with_stand_in(pd, &addr.to_string(), Probes::default());
        tasks.spawn(task(store_listener.serve(store, stop.clone())));
        tasks.spawn(task(pd_listener.serve(pd, stop.clone())));
        let place = data.as_ref().map_or("memory".into(), |dir| dir.path().display().to_string());
        tracing::info!(%addr, %pd_addr, data = place, "serving");
        Standalone { addr, pd_addr, stop, serving: tasks, storage, engine, _data: data }
    }
}

/// A running server.
pub struct Standalone {
    addr: SocketAddr,
    pd_addr: SocketAddr,
    stop: CancellationToken,
    serving: JoinSet<()>,
    storage: Arc<SharedStorage>,
    engine: Engine,
    _data: Option<DataDir>,
}

impl Standalone {
    /// Opens the data, listens, and serves. Clients can connect as soon as this returns.
    ///
    /// # Errors
    /// [`Error::Refused`] if stage 1 is not written, and the errors of [`StandaloneParts::open`].
    /// Nothing keeps running after an error.
    pub async fn start(config: &Config) -> Result<Standalone> {
        HOLES.require("a store", &["1"]).map_err(Error::Refused)?;
        let mut parts = StandaloneParts::open(config).await?;
        parts.tasks.spawn(task(remove_expired(parts.engine.clone(), parts.stop.clone())));
        let raw = RawApi::new(parts.regions.clone(), Latches::new(), Arc::new(SystemClock));
        let store = TikvService::new(raw).with_stop(parts.stop.clone());
        Ok(parts.serve(store.into_service()))
    }

    /// Returns the actual address of the store.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the actual address of the solo PD.
    pub fn pd_addr(&self) -> SocketAddr {
        self.pd_addr
    }

    /// Completes when the server must stop, because its data is damaged. Returns the reason with
    /// the next step.
    pub async fn ended(&self) -> String {
        damage_of(&self.engine).await
    }

    /// Shuts down in the order described in [`server`](super). Returns when every accepted write is
    /// durable.
    pub async fn shutdown(mut self) {
        tracing::info!("shutting down");
        self.stop.cancel();
        while self.serving.join_next().await.is_some() {}
        self.storage.close().await;
        tracing::info!("stopped");
    }
}
