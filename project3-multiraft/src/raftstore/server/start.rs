//! Starting and stopping the server of a store.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use prometheus::Registry;
use proto::metapb;
use raftkv::RaftStorage;
use raftkv::observer::PeerObserver;
use raftkv::server::{
    self, Extras, Input, MemoryBudget, Opened, STORE, StoreService, TICK, Transport,
    between_stores, draw,
};
use standalone::engine::MIN_LONG_VALUE_BYTES;
use standalone::pd::TIKV_VERSION;
pub use standalone::server::GrpcService as Clients;
use standalone::server::net::Listener;
use standalone::server::workarounds::{Remote, with_checked_hints};
use standalone::server::{CancellationToken, DataDir, Layout, ServiceRouter, task};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::cluster_clock::ClusterClock;
use super::commits::Commits;
use super::config::Settings;
use super::driver::{Counts, Driver, Inputs, Order};
use super::identity::{self, identify};
use super::intake::Intake;
use super::lags::Lags;
use super::neighbours::Stores;
use super::pace::Pace;
use super::pd::{Pd, Retries};
use super::pd_client::{Reports, live};
use super::record::Record;
use super::replace::{advise, advise_end, advise_start};
use super::space::Space;
use super::spare::Spare;
use super::{leave, stamps, status};
use crate::membership::Node;
use crate::process::AnyError;
use crate::raftstore::{Budget, Config, Store};

/// Format 3 keeps long values in a table of their own.
pub(super) const LAYOUT: Layout =
    Layout { holds: "store", format: 3, files: &[identity::FILE_NAME, STORE] };

/// The parts from which a service for clients can be built.
pub struct Handles {
    /// The clock for the expiry of raw values.
    pub clock: ClusterClock,
    /// The replicated storage.
    pub storage: Arc<RaftStorage<Inputs>>,
    /// The input queue of the store's loop, for commands that are not writes or reads of the
    /// storage.
    pub inputs: Inputs,
    /// The connection to the scheduler.
    pub pd: Pd,
    /// The store's id.
    pub store: u64,
    /// The other stores of the cluster, which are known even while the scheduler is away.
    pub stores: Stores,
    /// Signals that the server is stopping.
    pub stop: CancellationToken,
    /// The metrics that `/metrics` serves. A service for clients may add its own.
    pub registry: Registry,
}

/// The services that the caller of [`StoreServer::start`] provides.
pub struct Served<C> {
    /// The service for clients.
    pub clients: C,
    /// HTTP pages in addition to `/status` and `/metrics`.
    pub pages: Router,
}

/// A running store.
pub struct StoreServer {
    id: u64,
    addr: SocketAddr,
    status_addr: SocketAddr,
    extras: Extras,
    stop: CancellationToken,
    /// Cancelled before `stop`, to hand the leaderships over.
    stopping: CancellationToken,
    counts: watch::Receiver<Counts>,
    serving: JoinSet<()>,
    /// The ticks outlast the calls, because held requests need them.
    _ticking: JoinSet<()>,
    inputs: Inputs,
    ended: oneshot::Receiver<raftkv::Result<()>>,
    /// The reason, if the store was stopped because it has a twin.
    twin_error: oneshot::Receiver<AnyError>,
    data: DataDir,
}

impl StoreServer {
    /// Starts a store. It locks the data directory, waits for the scheduler, opens the data and
    /// announces the store. Clients may connect as soon as this returns. `clients` builds the
    /// service for them, and `observers` are told of each change of a peer.
    ///
    /// # Errors
    /// A necessary stage is not written, the scheduler refuses the store, the data cannot be
    /// opened, or an address cannot be used. Each error says what to do.
    pub async fn start<C: Clients>(
        settings: &Settings,
        observers: Vec<Box<dyn PeerObserver>>,
        clients: impl FnOnce(Handles) -> Served<C>,
    ) -> Result<StoreServer, AnyError> {
        crate::stages::require_store()?;
        let failed = |error| advise_start(&settings.data, error);
        let lost = |error| advise(&settings.data, error);
        let mut data = DataDir::open(&settings.data, &LAYOUT).map_err(|e| lost(e.into()))?;
        let spare = Spare::release(data.path());
        let advertised = settings.advertise_addr.as_deref();
        // Only check the address for now. Opening large files takes many seconds, and clients would
        // wait at an open port instead of going to the new leaders.
        let trial = Listener::bind_advertised(&settings.addr, advertised).await?;
        settings.security.verify(Some(trial.advertised()))?;
        let own_address = trial.advertised().to_owned();
        drop(trial);
        let pages = crate::pages::bind(&settings.status_addr).await?;
        let mut retries = Retries::default();
        let place = Some((data.path(), &own_address[..]));
        let pd = Pd::wait_as(place, &settings.scheduler, &settings.security).await?;
        let identity = loop {
            match identify(&data, &pd).await {
                Ok(identity) => break identity,
                Err(error) => retries.wait(error).await.map_err(failed)?,
            }
        };
        let record = Record::load(data.path()).map_err(lost)?;
        let neighbours = Stores::new(identity.store_id, pd.clone(), record);
        while let Err(error) =
            stamps::check(&neighbours, data.path(), settings.accepts_older_copy).await
        {
            retries.wait(error).await.map_err(failed)?;
        }

        let id = identity.store_id;
        let mut config = Config::new(id, pd.cluster());
        config.first_regions = identity.first_regions;
        config.split_bytes = settings.split_bytes;
        config.gc.entries = settings.log_entries;
        config.raft.seed = draw(id);
        config.raft.lease_read = settings.leases;
        let extras = Extras::keep_written(&mut config.raft);
        config.tick = TICK;
        let cache_bytes = MemoryBudget::of(settings.cache_bytes).entries;
        let budget = Budget { cache_bytes, log_bytes: settings.log_bytes };
        let opened = server::open(data.path(), settings.cache_bytes, |kv, log| {
            Store::open_as_server(kv, log.clone(), config.clone(), budget, Node::new, 0)
        });
        let Opened { kv, log, mut store } = opened.map_err(lost)?;
        // Older releases must refuse the directory before they could misread it.
        data.complete()?;
        kv.separate_long_values(MIN_LONG_VALUE_BYTES).map_err(|e| lost(e.into()))?;
        if pd.is_raw_only() {
            store.hold_only_raw_keys();
        }
        let listener = Listener::bind_advertised(&settings.addr, advertised).await?;
        let listener = listener.with_security(settings.security.clone());
        let (addr, status_addr) = (listener.addr(), pages.addr()?);
        let mut about = metapb::Store {
            id,
            address: listener.advertised().to_owned(),
            status_address: advertised_status(status_addr, listener.advertised()),
            version: TIKV_VERSION.into(),
            labels: identity::labels(&pd),
            last_heartbeat: neighbours.record().stamp(id),
            ..Default::default()
        };
        while let Err(error) = stamps::renew(&neighbours, data.path(), &mut about).await {
            retries.wait(error).await.map_err(failed)?;
        }
        store.observe(Box::new(neighbours.clone()));
        for observer in observers {
            store.observe(observer);
        }

        let (stop, stopping) = (CancellationToken::new(), CancellationToken::new());
        let (inputs, incoming) = Inputs::new();
        let storage = RaftStorage::new(inputs.clone()).in_cluster(pd.cluster());
        let storage = Arc::new(storage.on_store(id));
        let space = Space::new(id, kv.clone(), spare, storage.clone(), settings.reserve_bytes);
        let (done, dones) = mpsc::unbounded_channel();
        let (counts, counted) = watch::channel(Counts {
            shortage: space.room.shortage,
            reserve_bytes: space.reserve_bytes,
            ..Counts::default()
        });
        let maintain = stamps::maintain(
            neighbours.clone(),
            settings.data.clone(),
            about.clone(),
            stop.clone(),
        );
        let metrics = status::Metrics::new(id)?;
        let log =
            Arc::new(status::Timed { log, commit_seconds: metrics.log_append_seconds.clone() });
        let transport = Transport::new(neighbours.clone(), inputs.clone(), config.raft.held);
        let driver = Driver {
            store,
            intake: Intake::new(space.room),
            space,
            had_reader: false,
            executor: Driver::executor(kv, log, transport, done, &metrics, pd.is_raw_only())?,
            reports: Reports::new(pd.clone(), inputs.clone()),
            metrics: metrics.clone(),
            commits: Commits::default(),
            counts,
            links: settings.links.clone(),
            lags: Lags::default(),
            pace: Pace::default(),
            expects_reader: false,
            stopping: stopping.clone(),
        };
        let ended = server::spawn(driver, incoming, dones)?;

        let clock = ClusterClock::default();
        let handles = Handles {
            clock: clock.clone(),
            storage,
            inputs: inputs.clone(),
            pd: pd.clone(),
            store: id,
            stores: neighbours.clone(),
            stop: stop.clone(),
            registry: metrics.registry().clone(),
        };
        let Served { clients, pages: more } = clients(handles);
        let clients =
            with_checked_hints(clients, Remote::new(pd.clone()), neighbours.probes.clone());
        let stores = StoreService::new(neighbours, inputs.clone(), stop.clone()).into_server();
        let all = ServiceRouter { takes: between_stores, first: stores, second: clients };
        let mut serving = JoinSet::new();
        serving.spawn(task(listener.serve(all, stop.clone())));
        let mut ticking = JoinSet::new();
        ticking.spawn(task(inputs.clone().tick(CancellationToken::new())));
        let (disk, counted_too) = (settings.data.clone(), counted.clone());
        let live = live(pd, about, clock, disk, counted_too, inputs.clone(), stopping.clone());
        let stopped = stop.clone().cancelled_owned();
        let ((found, twin), to_loop) = (oneshot::channel(), inputs.clone());
        // A call to a scheduler that hangs must not delay the shutdown.
        serving.spawn(task(async move {
            tokio::select! {
                () = live => {}
                Err(why) = maintain => {
                    let _ = found.send(why);
                    to_loop.put(Input::Word(Order::Die)).await;
                }
                () = stopped => {}
            }
        }));
        let router = status::router(metrics, counted.clone()).merge(more);
        serving.spawn(task(pages.serve(router, stop.clone())));
        tracing::info!(%addr, %status_addr, id, data = %settings.data.display(), "serving");
        Ok(StoreServer {
            id,
            addr,
            status_addr,
            extras,
            stop,
            stopping,
            counts: counted,
            serving,
            _ticking: ticking,
            inputs,
            ended,
            twin_error: twin,
            data,
        })
    }

    /// Returns the store's id.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns the address for clients and other stores.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the address of the status pages and the metrics.
    pub fn status_addr(&self) -> SocketAddr {
        self.status_addr
    }

    /// Returns the options of stage 2X that are on.
    pub fn extras(&self) -> Extras {
        self.extras
    }

    /// Completes when the store has stopped by itself, usually because its disk failed.
    ///
    /// # Errors
    /// The failure that has ended the store.
    pub async fn ended(&mut self) -> Result<(), AnyError> {
        match (&mut self.ended).await {
            Ok(ended) => ended.map_err(|error| {
                self.twin_error.try_recv().unwrap_or_else(|_| advise_end(self.data.path(), error))
            }),
            Err(_) => Err("the loop has panicked".into()),
        }
    }

    /// Ends at once, as if the process had crashed: connections break, and no request is answered.
    /// The files are still closed properly. To lose unsynced data in a test, crash a separate
    /// process.
    pub async fn kill(mut self) {
        self.inputs.put(Input::Word(Order::Die)).await;
        self.join_loop().await;
        // This ends streams and connections. Open calls get no answer.
        self.stop.cancel();
        self.serving.shutdown().await;
        tracing::info!(id = self.id, "killed");
    }

    /// Stops the server after it has handed over its leaderships and answered all accepted calls.
    pub async fn shutdown(self) {
        leave::hand_over(&self.stopping, self.counts.clone()).await;
        self.shutdown_with_all().await;
    }

    /// Stops the server together with all other stores, so it hands nothing over.
    pub async fn shutdown_with_all(mut self) {
        self.stop.cancel();
        while self.serving.join_next().await.is_some() {}
        self.inputs.put(Input::Stop).await;
        self.join_loop().await;
        tracing::info!(id = self.id, "stopped");
    }

    /// Waits for the end of the loop, unless [`StoreServer::ended`] has reported it already.
    async fn join_loop(&mut self) {
        if !self.ended.is_terminated() {
            // Ignore the result: the caller has told the store to end.
            let _ = (&mut self.ended).await;
        }
    }
}

/// Returns the address at which others find the status pages. Pages that listen on all interfaces
/// are on the store's advertised host.
fn advertised_status(status: SocketAddr, store: &str) -> String {
    match store.rsplit_once(':') {
        Some((host, _)) if status.ip().is_unspecified() => format!("{host}:{}", status.port()),
        _ => status.to_string(),
    }
}
