//! A whole cluster in one process, to try things out. You can also kill its stores and cut its
//! links.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures_util::future::{BoxFuture, join_all, select_all};
use multiraft::process::AnyError;
use multiraft::raftstore::server::{self as store, Links, Pd, PdError, Settings, StoreServer};
use multiraft::scheduler::Config as Schedule;
use multiraft::scheduler::server::{
    Driver, LocalGroup, Options, Scheduler, Settings as SchedulerSettings,
};
use proto::pdpb::ErrorType;
use standalone::server::Security;
use standalone::server::net::through_loopback;
use tokio::time::{Instant, sleep, timeout};

use super::{Watch, start_store_with_options};

/// The maximum time for which the files of a stopped store stay in use.
const FILE_RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum time that an order waits for the scheduler to have a leader.
const PD_LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of stores in a playground.
const MAX_STORES: usize = 9;

/// The configuration of a [`Playground`].
#[derive(Debug, Clone)]
pub struct PlaygroundConfig {
    /// The address of the scheduler (PD in TiKV's words) for clients.
    pub pd_addr: String,
    /// The address of the scheduler's status pages.
    pub status_addr: String,
    /// The address of each store.
    pub addrs: Vec<String>,
    /// The data directory. If it contains stores that were added in an earlier run, the playground
    /// restarts them too.
    pub data: PathBuf,
    /// Memory for cached pages, in bytes per store.
    pub cache_bytes: usize,
    /// The network links, which the dashboard can cut.
    pub links: Links,
}

impl PlaygroundConfig {
    fn folder(&self, n: usize) -> PathBuf {
        self.data.join(format!("store-{}", n + 1))
    }

    /// Returns the address of a store. Added stores use the host of the first one, and a free port.
    /// On all interfaces they use the next ports, which a container can publish in advance.
    fn addr(&self, n: usize) -> String {
        let first = self.addrs.first().map_or("", String::as_str);
        let (host, port) = first.rsplit_once(':').unwrap_or(("127.0.0.1", "0"));
        let port = through_loopback(first).and(port.parse().ok()).map_or(0, |port: usize| port + n);
        self.addrs.get(n).cloned().unwrap_or_else(|| format!("{host}:{port}"))
    }
}

/// Additional pages, served beside the status pages.
pub struct Pages {
    /// The pages of the scheduler.
    pub scheduler: Box<dyn FnOnce(Arc<Driver>) -> Router + Send>,
    /// The pages of each store.
    pub store: fn(Watch) -> Router,
}

/// The state of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The store runs.
    Runs,
    /// The store was shut down cleanly.
    Stopped,
    /// The store was killed.
    Killed,
}

/// A store of the playground, running or not.
#[derive(Debug, Clone, Copy)]
pub struct Slot {
    /// The id of the store.
    pub id: u64,
    /// The state of the store.
    pub state: State,
}

struct Place {
    slot: Slot,
    settings: Settings,
    server: Option<StoreServer>,
}

/// A scheduler and some stores in one process, connected over loopback.
pub struct Playground {
    config: PlaygroundConfig,
    schedulers: LocalGroup,
    store_pages: fn(Watch) -> Router,
    status_addrs: Vec<String>,
    places: Vec<Place>,
    /// The number of folders in use, with those of removed stores.
    folder_count: usize,
}

impl Playground {
    /// Starts the scheduler and all stores. Clients can connect as soon as this returns. A new
    /// cluster begins with one copy of its data and adds the others within a few seconds.
    ///
    /// # Errors
    /// The errors of [`Scheduler::start`] and [`StoreServer::start`]. Everything that was already
    /// started is shut down.
    pub async fn start(config: PlaygroundConfig, pages: Pages) -> Result<Playground, AnyError> {
        Self::start_with_status_addrs(config, pages, Vec::new()).await
    }

    /// Works like [`Playground::start`], with the addresses of the stores' status pages. Stores
    /// without an address get a free port.
    pub async fn start_with_status_addrs(
        config: PlaygroundConfig,
        pages: Pages,
        status_addrs: Vec<String>,
    ) -> Result<Playground, AnyError> {
        let mut once = Some(pages.scheduler);
        let of_scheduler =
            move |driver| once.take().map_or_else(Router::new, |pages| pages(driver));
        let options = Options::default();
        Self::start_with_options(config, options, of_scheduler, pages.store, status_addrs).await
    }

    /// Works like [`Playground::start_with_status_addrs`], with options of the scheduler. If they
    /// list several members, these replace `config.pd_addr`, and each gets its `scheduler_pages`.
    pub async fn start_with_options(
        config: PlaygroundConfig,
        options: Options,
        scheduler_pages: impl FnMut(Arc<Driver>) -> Router + Send + 'static,
        store_pages: fn(Watch) -> Router,
        status_addrs: Vec<String>,
    ) -> Result<Playground, AnyError> {
        super::Part::Cluster.require()?;
        // The stores of an earlier run start, too, and keep their copies.
        let mut count = config.addrs.len();
        while config.folder(count).exists() {
            count += 1;
        }
        // The number of replicas is odd.
        let max_replicas = count.min(3).saturating_sub(1) / 2 * 2 + 1;
        let settings = SchedulerSettings {
            addr: config.pd_addr.clone(),
            status_addr: config.status_addr.clone(),
            data: config.data.join("scheduler"),
            log: String::new(),
            schedule: Schedule { max_replicas, ..Schedule::default() },
            security: Security::default(),
        };
        let schedulers = start_schedulers(settings, options, Box::new(scheduler_pages)).await;
        let schedulers = schedulers.map_err(|error| rename_flag(error, "--addr", "--pd-addr"))?;
        let places = Vec::new();
        let mut playground =
            Playground { config, schedulers, store_pages, status_addrs, places, folder_count: 0 };
        if let Err(error) = playground.open_all(count).await {
            playground.shutdown().await;
            return Err(error);
        }
        Ok(playground)
    }

    async fn open_all(&mut self, count: usize) -> Result<(), AnyError> {
        if !(0..count).any(|n| self.config.folder(n).exists()) {
            let pd = Pd::connect(&self.schedulers.addrs()).await?;
            for n in 0..count {
                store::reserve_id(&self.config.folder(n), &pd).await?;
            }
        }
        let is_removed = |error: &PdError| error.is(ErrorType::StoreTombstone);
        for n in 1..=count {
            match self.open().await {
                Ok(_) => {}
                Err(error) if error.downcast_ref().is_some_and(is_removed) => {
                    self.folder_count += 1;
                }
                Err(error) => return Err(format!("the folder store-{n}: {error}").into()),
            }
        }
        Ok(())
    }

    /// Starts the next store and returns its id.
    async fn open(&mut self) -> Result<u64, AnyError> {
        let status_addr = self.status_addrs.get(self.folder_count);
        let settings = Settings {
            status_addr: status_addr.map_or("127.0.0.1:0", String::as_str).into(),
            scheduler: self.schedulers.addrs(),
            addr: self.config.addr(self.folder_count),
            cache_bytes: self.config.cache_bytes,
            links: self.config.links.clone(),
            ..Settings::new(self.config.folder(self.folder_count))
        };
        let server = start_store(&settings, self.store_pages).await;
        let server = server.map_err(|e| rename_flag(e, "--status-addr", "--store-status-addr"))?;
        // Keep the addresses for a restart of this store.
        let (addr, status_addr) = (server.addr().to_string(), server.status_addr().to_string());
        let settings = Settings { addr, status_addr, ..settings };
        let slot = Slot { id: server.id(), state: State::Runs };
        self.places.push(Place { slot, settings, server: Some(server) });
        self.folder_count += 1;
        Ok(slot.id)
    }

    /// Returns the scheduler, or the first of its members that runs.
    pub fn scheduler(&self) -> &Scheduler {
        self.schedulers.first()
    }

    /// Returns the members of the scheduler.
    pub fn schedulers(&mut self) -> &mut LocalGroup {
        &mut self.schedulers
    }

    /// Returns the running stores.
    pub fn stores(&self) -> impl Iterator<Item = &StoreServer> {
        self.places.iter().filter_map(|place| place.server.as_ref())
    }

    /// Returns all stores, running or not.
    pub fn slots(&self) -> Vec<Slot> {
        self.places.iter().map(|place| place.slot).collect()
    }

    fn place(&mut self, id: u64) -> Result<&mut Place, String> {
        let unknown = unknown_store(id, self.places.iter().map(|place| place.slot.id));
        self.places.iter_mut().find(|place| place.slot.id == id).ok_or(unknown)
    }

    /// A starting store waits for a leader, and would hold up the order that brings one back.
    async fn require_leader(&self) -> Result<(), String> {
        let none = "the scheduler has no leader: first run `tinykv ctl start-scheduler ADDRESS`";
        timeout(PD_LEADER_TIMEOUT, Pd::connect(&self.schedulers.addrs()))
            .await
            .map_err(|_| none)?
            .map(drop)
    }

    /// Ends removed stores, and replaces removed members that were started. Call this regularly.
    ///
    /// # Errors
    /// As [`LocalGroup::replace_removed`].
    pub async fn finish_removals(&mut self) -> Result<(), AnyError> {
        let removed =
            self.places.extract_if(.., |place| self.schedulers.is_tombstone(place.slot.id));
        join_all(removed.filter_map(|place| place.server).map(StoreServer::kill)).await;
        self.schedulers.replace_removed().await
    }

    /// Shuts down a store cleanly.
    ///
    /// # Errors
    /// The store does not exist or does not run.
    pub async fn stop_store(&mut self, id: u64) -> Result<(), String> {
        let place = self.place(id)?;
        let server = place.server.take().ok_or_else(|| format!("store {id} is not running"))?;
        server.shutdown().await;
        place.slot.state = State::Stopped;
        Ok(())
    }

    /// Kills a store: see [`StoreServer::kill`].
    ///
    /// # Errors
    /// The store does not exist or does not run.
    pub async fn kill_store(&mut self, id: u64) -> Result<(), String> {
        let place = self.place(id)?;
        let server = place.server.take().ok_or_else(|| format!("store {id} is not running"))?;
        server.kill().await;
        place.slot.state = State::Killed;
        Ok(())
    }

    /// Starts a stopped store again, with its data and its address.
    ///
    /// # Errors
    /// The store does not exist, already runs, or cannot be started.
    pub async fn start_store(&mut self, id: u64) -> Result<(), String> {
        self.require_leader().await?;
        let pages = self.store_pages;
        let place = self.place(id)?;
        if place.server.is_some() {
            return Err(format!("store {id} is already running"));
        }
        // Threads of the previous run may still be closing their files.
        let deadline = Instant::now() + FILE_RELEASE_TIMEOUT;
        let server = loop {
            match start_store(&place.settings, pages).await {
                Ok(server) => break server,
                Err(error) if Instant::now() >= deadline => return Err(error.to_string()),
                Err(_) => sleep(FILE_RELEASE_TIMEOUT / 10).await,
            }
        };
        place.server = Some(server);
        place.slot.state = State::Runs;
        Ok(())
    }

    /// Adds an empty store and returns its id.
    ///
    /// # Errors
    /// The playground already has nine stores, or the store cannot be started.
    pub async fn add_store(&mut self) -> Result<u64, String> {
        if self.places.len() >= MAX_STORES {
            return Err(format!("cannot add a store: a playground has at most {MAX_STORES}"));
        }
        self.require_leader().await?;
        self.open().await.map_err(|error| error.to_string())
    }

    /// Waits until the scheduler or a store stops by itself, for example because its disk has
    /// failed.
    ///
    /// # Errors
    /// Always returns an error, which says what has stopped and why.
    pub async fn ended(&mut self) -> Result<(), AnyError> {
        let running = self.places.iter_mut().filter_map(|place| {
            let id = place.slot.id;
            let server = place.server.as_mut()?;
            Some(Box::pin(async move { (id, server.ended().await) }))
        });
        let running: Vec<_> = running.collect();
        let store = async {
            if running.is_empty() {
                return std::future::pending().await;
            }
            select_all(running).await.0
        };
        tokio::select! {
            why = self.schedulers.ended() => Err(format!("the scheduler has stopped: {why}").into()),
            (id, ended) = store => {
                let why = ended.err().map_or_else(|| "no reason".into(), |error| error.to_string());
                Err(format!("store {id} has stopped: {why}").into())
            }
        }
    }

    /// Shuts down the stores, and then the scheduler.
    pub async fn shutdown(self) {
        let stores = self.places.into_iter().filter_map(|place| place.server);
        join_all(stores.map(StoreServer::shutdown_with_all)).await;
        self.schedulers.shutdown().await;
    }
}

// An `async fn` is compiled in each program that awaits it. These two futures are compiled here, once.
fn start_schedulers(
    settings: SchedulerSettings,
    options: Options,
    pages: Box<dyn FnMut(Arc<Driver>) -> Router + Send>,
) -> BoxFuture<'static, Result<LocalGroup, AnyError>> {
    Box::pin(LocalGroup::start(settings, options, pages))
}

fn start_store(
    of: &Settings,
    pages: fn(Watch) -> Router,
) -> BoxFuture<'_, Result<StoreServer, AnyError>> {
    let mut options = store::Options::default();
    options.advertise_addr = through_loopback(&of.addr);
    Box::pin(async move { start_store_with_options(of, &options, pages).await })
}

/// Returns the answer to a command with an id that is not among the `known` ones.
pub fn unknown_store(id: u64, known: impl Iterator<Item = u64>) -> String {
    format!("no store has the id {id}: `tinykv ctl store` shows {:?}", known.collect::<Vec<_>>())
}

/// Makes an error about a server's address name the playground's flag for that address.
fn rename_flag(mut error: AnyError, servers: &str, ours: &'static str) -> AnyError {
    if let Some(standalone::Error::CannotListen { flag, .. }) = error.downcast_mut()
        && *flag == servers
    {
        *flag = ours;
    }
    error
}
