//! One store on one disk and project 1's PD, in one process.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use proto::kvrpcpb::Context;
use raftkv::server::Shrinker;
use standalone::engine::Engine;
use standalone::latches::Latches;
use standalone::pd::{Cluster, Entry, Ledger, PdService, SoloRegions};
use standalone::raw::RawApi;
use standalone::server::net::Listener;
use standalone::server::workarounds::{Probes, with_stand_in};
use standalone::server::{
    DataDir, GroupCommit, Stop, SystemClock, TikvService, damage_of, open, task,
};
use standalone::{Result, StandaloneStorage, Storage};
use tokio::task::JoinSet;

use super::gc::Sweeper;
use super::tracked::Tracker;
use super::{Part, TokioTimer, TxnService};
use crate::{Concurrency, TimeStamp, TxnApi};

/// The configuration of a [`Solo`].
#[derive(Debug, Clone)]
pub struct Config {
    /// The address of the store for clients, as `host:port`. Port 0 picks a free one.
    pub addr: String,
    /// The address of PD for clients.
    pub pd_addr: String,
    /// The data directory. Without one, the data is kept in memory and lost when the server stops.
    pub data: Option<PathBuf>,
    /// Memory for cached pages, in bytes.
    pub cache_bytes: usize,
}

/// The interval between two reads of PD's safe point.
const SAFE_POINT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Learns the safe point that PD has saved.
async fn learn_safe_point<S: Storage>(ledger: &Ledger<S>, concurrency: &Concurrency) -> Result<()> {
    let saved = TimeStamp::new(ledger.load(Entry::GcSafePoint).await?);
    if concurrency.is_above_horizon(saved) {
        concurrency.ask_oracle().await;
    }
    if let Err(error) = concurrency.learn_safe_point(saved) {
        tracing::warn!(%error, "ignored PD's safe point");
    }
    Ok(())
}

/// Follows PD's safe point until the server stops.
async fn follow_safe_point<S: Storage>(ledger: Ledger<S>, concurrency: Concurrency, stop: Stop) {
    let mut beats = stop.beats(SAFE_POINT_POLL_INTERVAL);
    while beats.wait().await {
        if let Err(error) = learn_safe_point(&ledger, &concurrency).await {
            tracing::debug!(%error, "cannot read the safe point");
        }
    }
}

/// Collects garbage up to the known safe point, until the server stops.
async fn collect<S: Storage>(mut sweeper: Sweeper<S>, concurrency: Concurrency, stop: Stop) {
    let mut beats = stop.clone().beats(SAFE_POINT_POLL_INTERVAL);
    while beats.wait().await {
        // The first region has all data.
        tokio::select! {
            () = sweeper.sweep(vec![(Context::default(), 0)], concurrency.safe_point()) => {}
            () = stop.clone().stopped() => {}
        }
    }
}

/// A running server.
pub struct Solo {
    addr: SocketAddr,
    pd_addr: SocketAddr,
    stop: Stop,
    serving: JoinSet<()>,
    storage: Arc<GroupCommit<StandaloneStorage>>,
    engine: Engine,
    _shrinker: Shrinker,
    _data: Option<DataDir>,
}

impl Solo {
    /// Opens the data, listens, and serves. Clients can connect as soon as this returns.
    ///
    /// # Errors
    /// The errors of `standalone::server::Standalone::start`. Each text says what to do next.
    /// Nothing keeps running after an error.
    pub async fn start(config: &Config) -> Result<Solo> {
        // An `async fn` is compiled in each program that awaits it, and this function only here.
        fn boxed(config: &Config) -> BoxFuture<'_, Result<Solo>> {
            Box::pin(Solo::open_and_serve(config))
        }
        boxed(config).await
    }

    async fn open_and_serve(config: &Config) -> Result<Solo> {
        Part::SingleStore.require().map_err(standalone::Error::Refused)?;
        let (data, engine) = open(config.data.as_deref(), config.cache_bytes)?;
        let store = Listener::bind("--addr", &config.addr).await?;
        let pd = Listener::bind("--pd-addr", &config.pd_addr).await?;
        let (addr, pd_addr) = (store.addr(), pd.addr());

        let shrinker = Shrinker::of_data(engine.clone())
            .map_err(|e| standalone::Error::Io { doing: "start a thread", what: e.to_string() })?;
        let storage = Arc::new(GroupCommit::new(StandaloneStorage::new(engine.clone()))?);
        let ledger = Ledger::new(storage.clone());
        let id = ledger.cluster_id(SystemClock.unix_millis()).await?;
        let cluster = Cluster::solo(id, addr, pd_addr);
        // The timestamps of earlier runs' reads are unknown, but all of them were below this bound.
        let concurrency = Concurrency::new();
        let bound = ledger.load(Entry::TsoBound).await?;
        concurrency.raise(TimeStamp::new(bound << 18));
        // An earlier run may have collected old versions. Reads that need them must be refused.
        learn_safe_point(&ledger, &concurrency).await?;

        let regions = Arc::new(SoloRegions::new(storage.clone(), cluster.regions()).in_cluster(id));
        let tracker = Tracker::default();
        let regions = tracker.track(regions);
        let latches = Latches::new();
        let raw = RawApi::new(regions.clone(), latches.clone(), Arc::new(SystemClock));
        let stop = Stop::new();
        let scheduler = PdService::new(cluster, ledger, stop.clone()).await?;

        concurrency.set_oracle(scheduler.clone());
        let ledger = Ledger::new(storage.clone());
        tokio::spawn(task(follow_safe_point(ledger, concurrency.clone(), stop.clone())));
        let txn = TxnApi::new(regions, latches, concurrency.clone(), Arc::new(TokioTimer));
        let sweeper = Sweeper::new(txn.clone(), tracker.clone());
        let service =
            TxnService::new(TikvService::new(raw), txn, stop.clone()).with_tracker(tracker);
        let mut serving = JoinSet::new();
        serving.spawn(task(collect(sweeper, concurrency, stop.clone())));
        serving.spawn(task(store.serve(service.into_service(), stop.clone())));
        let scheduler = with_stand_in(scheduler, &addr.to_string(), Probes::default());
        serving.spawn(task(pd.serve(scheduler, stop.clone())));
        let place = config.data.as_ref().map_or("memory".into(), |dir| dir.display().to_string());
        tracing::info!(%addr, %pd_addr, data = place, "serving");
        Ok(Solo { addr, pd_addr, stop, serving, storage, engine, _shrinker: shrinker, _data: data })
    }

    /// Returns the store's actual address.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns PD's actual address.
    pub fn pd_addr(&self) -> SocketAddr {
        self.pd_addr
    }

    /// Completes when the server must stop, because its data is damaged. Returns the reason with
    /// the next step.
    pub async fn ended(&self) -> String {
        damage_of(&self.engine).await
    }

    /// Shuts down cleanly, like project 1's server. Returns when every accepted write is on disk.
    pub async fn shutdown(mut self) {
        tracing::info!("shutting down");
        self.stop.now();
        while self.serving.join_next().await.is_some() {}
        self.storage.close().await;
        tracing::info!("stopped");
    }
}
