//! A whole cluster in one process, to try things out. You can also kill its stores and cut its
//! links.
//!
//! A store whose folder is lost or corrupt stays down, as it would on a machine of its own, and the
//! others go on. [`folders`] finds out which store that is. Any other failure ends the playground.

mod copies;
mod folders;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures_util::future::{BoxFuture, join_all, select_all};
use multiraft::process::AnyError;
use multiraft::raftstore::server::{
    self as store, CorruptStore, Links, Pd, PdError, Settings, StoreServer,
};
use multiraft::scheduler::Config as Schedule;
use multiraft::scheduler::server::{
    Driver, GcTimes, LocalGroup, Scheduler, Settings as SchedulerSettings,
};
use proto::metapb::{Cluster, Store};
use proto::pdpb::{ErrorType, GetAllStoresRequest, PutClusterConfigRequest};
use standalone::server::Security;
use standalone::server::net::through_loopback;
use tokio::time::{Instant, sleep, timeout};

use super::Watch;
pub use folders::LostStore;
use folders::{MAX_FOLDER_NUMBER, Usage};

/// The maximum time for which the files of a stopped store stay in use.
const FILE_RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum time that an order waits for the scheduler to have a leader.
const PD_LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause before a call to the scheduler is repeated.
const PD_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The maximum number of stores in a playground.
const MAX_STORES: usize = 9;

/// The configuration of a [`Playground`].
#[derive(Debug, Clone)]
pub struct PlaygroundConfig {
    /// The address of each member of the scheduler (PD in TiKV's words). There is at least one.
    pub pd_addrs: Vec<String>,
    /// The address of the scheduler's status pages.
    pub status_addr: String,
    /// The address of each store.
    pub addrs: Vec<String>,
    /// The addresses of the stores' status pages. Stores without one get a free port.
    pub store_status_addrs: Vec<String>,
    /// True if a new cluster holds only raw keys.
    pub raw_only: bool,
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
        folders::path(&self.data, n)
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
    /// The pages of each member of the scheduler.
    pub scheduler: Box<dyn FnMut(Arc<Driver>) -> Router + Send>,
    /// The pages of each store.
    pub store: fn(Watch) -> Router,
}

/// The state of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The store runs.
    Runs,
    /// The store was shut down cleanly, or its folder is lost.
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
    places: Vec<Place>,
    /// The number of used folders, with those of lost and removed stores.
    folder_count: usize,
    /// The losses that the caller has not taken yet.
    losses: Vec<LostStore>,
}

impl Playground {
    /// Starts the scheduler and all stores. Clients can connect as soon as this returns. A new
    /// cluster begins with one copy of its data; see [`Playground::wait_for_copies`]. A store
    /// with a lost or corrupt folder stays down; see [`Playground::take_losses`].
    ///
    /// The start may wait long for the scheduler's leader and for ids. If `interrupted` completes
    /// first, it shuts everything down and returns `None`.
    ///
    /// # Errors
    /// All stores are lost, a store's folder cannot be read, two folders have the same store, or
    /// another error of [`Scheduler::start`] or [`StoreServer::start`]. Everything that was already
    /// started is shut down.
    pub async fn start(
        config: PlaygroundConfig,
        pages: Pages,
        interrupted: impl Future<Output = ()>,
    ) -> Result<Option<Playground>, AnyError> {
        super::Part::Cluster.require()?;
        // The stores of an earlier run start, too, and keep their copies.
        let max_replicas = replicas(config.addrs.len().max(folders::highest_number(&config.data)));
        let settings = SchedulerSettings {
            addr: config.pd_addrs.first().cloned().unwrap_or_default(),
            advertise_addr: None,
            status_addr: config.status_addr.clone(),
            data: config.data.join("scheduler"),
            members: config.pd_addrs.clone(),
            raw_only: config.raw_only,
            log: String::new(),
            gc: GcTimes::default(),
            schedule: Schedule { max_replicas, ..Schedule::default() },
            security: Security::default(),
        };
        let schedulers = start_schedulers(settings, pages.scheduler).await;
        let schedulers = schedulers.map_err(|error| rename_flag(error, "--addr", "--pd-addr"))?;
        let mut playground = Playground {
            config,
            schedulers,
            store_pages: pages.store,
            places: Vec::new(),
            folder_count: 0,
            losses: Vec::new(),
        };
        // For the store that is just starting, an interruption is like a crash.
        let ended = tokio::select! {
            opened = playground.open_all(max_replicas) => match opened {
                Ok(()) => return Ok(Some(playground)),
                Err(error) => Err(error),
            },
            () = interrupted => Ok(None),
        };
        playground.shutdown().await;
        ended
    }

    /// Starts the stores of the used folders, and then the new ones. The scheduler has started with
    /// `max_replicas`.
    async fn open_all(&mut self, max_replicas: usize) -> Result<(), AnyError> {
        let (pd, listed) = self.listed_stores().await?;
        let used = folders::used(&self.config.data, &listed);
        folders::check(&self.config.data, &used)?;
        self.folder_count = used.len().max(self.config.addrs.len());
        // Only the scheduler knows of lost folders after the highest one. Without their stores, it
        // might give up all copies but one.
        if replicas(self.folder_count) > max_replicas {
            set_replicas(&pd, replicas(self.folder_count)).await?;
        }
        if used.is_empty() {
            for n in 0..self.folder_count {
                store::reserve_id(&self.config.folder(n), &pd).await?;
            }
        }
        // A restarted scheduler gives new stores their ids only after the old ones have reported.
        let mut new = Vec::new();
        for n in 0..self.folder_count {
            match used.get(n) {
                Some(&Usage::Listed(id)) => self.open_at_start(n, Some(id)).await?,
                Some(Usage::Unlisted) => self.open_at_start(n, None).await?,
                Some(Usage::Begun) | None => new.push(n),
                Some(Usage::Retired) => {}
            }
        }
        if self.stores().next().is_none() && !self.losses.is_empty() {
            let causes: Vec<String> = self.losses.iter().map(LostStore::to_string).collect();
            let next = "Restore a copy of the whole data directory, or give --data an empty one";
            return Err(format!("all stores are lost: {}. {next}", causes.join("; ")).into());
        }
        for n in new {
            self.open_at_start(n, None).await?;
        }
        Ok(())
    }

    /// Waits for the scheduler's leader, and returns its stores, with the tombstones.
    async fn listed_stores(&self) -> Result<(Pd, Vec<Store>), AnyError> {
        let pd = Pd::connect(&self.schedulers.addrs()).await.map_err(|_| {
            "the scheduler gets no leader. If it had several members, it needs the folders of a \
             majority, and the same --pd-addr: restore them, or give --data an empty directory"
        })?;
        let list = || {
            let request = GetAllStoresRequest { header: Some(pd.header()), ..Default::default() };
            pd.call(async move |client| client.get_all_stores(request).await)
        };
        match until_answered(list).await {
            Ok(answer) => Ok((pd, answer.stores)),
            Err(error) if error.is(ErrorType::NotBootstrapped) => Ok((pd, Vec::new())),
            Err(error) => Err(error.into()),
        }
    }

    /// Works like [`Playground::open`], but a lost or removed store is not an error.
    async fn open_at_start(&mut self, n: usize, id: Option<u64>) -> Result<(), AnyError> {
        let Err(error) = self.open(n, id).await else { return Ok(()) };
        if let Some(lost) = error.downcast_ref::<LostStore>() {
            let slot = Slot { id: lost.id, state: State::Stopped };
            self.places.push(Place { slot, settings: self.settings(n), server: None });
            self.losses.push(lost.clone());
            return Ok(());
        }
        // A removal may have ended since the scheduler has listed its stores.
        if error.downcast_ref().is_some_and(|error: &PdError| error.is(ErrorType::StoreTombstone)) {
            return Ok(());
        }
        Err(format!("the folder store-{}: {error}", n + 1).into())
    }

    fn settings(&self, n: usize) -> Settings {
        let status_addr = self.config.store_status_addrs.get(n);
        Settings {
            status_addr: status_addr.map_or("127.0.0.1:0", String::as_str).into(),
            scheduler: self.schedulers.addrs(),
            addr: self.config.addr(n),
            cache_bytes: self.config.cache_bytes,
            links: self.config.links.clone(),
            ..Settings::new(self.config.folder(n))
        }
    }

    /// Starts the store of folder `n` and returns its id. `id` is given if the scheduler lists it.
    async fn open(&mut self, n: usize, id: Option<u64>) -> Result<u64, AnyError> {
        let settings = self.settings(n);
        let server = match id {
            Some(id) => restart_store(id, &settings, self.store_pages).await,
            None => start_store(&settings, self.store_pages).await,
        };
        let server = server.map_err(|e| rename_flag(e, "--status-addr", "--store-status-addr"))?;
        // Keep the addresses for a restart of this store.
        let (addr, status_addr) = (server.addr().to_string(), server.status_addr().to_string());
        let settings = Settings { addr, status_addr, ..settings };
        let slot = Slot { id: server.id(), state: State::Runs };
        self.places.push(Place { slot, settings, server: Some(server) });
        Ok(slot.id)
    }

    /// Returns the stores that were found to be lost since the last call. Each stays among the
    /// [`slots`](Playground::slots) until it is removed.
    pub fn take_losses(&mut self) -> Vec<LostStore> {
        std::mem::take(&mut self.losses)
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
            match restart_store(id, &place.settings, pages).await {
                Ok(server) => break server,
                Err(error) if error.is::<LostStore>() => {
                    self.losses.extend(error.downcast_ref().cloned());
                    return Err(format!("{error}. The playground prints how to replace it"));
                }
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
        // The next start would ignore the new folder.
        if self.folder_count >= MAX_FOLDER_NUMBER {
            return Err(format!(
                "cannot add a store: store-{MAX_FOLDER_NUMBER} is the last folder of a playground"
            ));
        }
        self.require_leader().await?;
        let id = self.open(self.folder_count, None).await.map_err(|error| error.to_string())?;
        self.folder_count += 1;
        Ok(id)
    }

    /// Waits until the scheduler or a store stops by itself, for example because its disk has
    /// failed. A store that finds its data corrupt is only lost, and the wait goes on.
    ///
    /// # Errors
    /// Always returns an error, which says what has stopped and why.
    pub async fn ended(&mut self) -> Result<(), AnyError> {
        loop {
            let (id, why) = tokio::select! {
                why = self.schedulers.ended() => {
                    return Err(format!("the scheduler has stopped: {why}").into());
                }
                ended = next_end(&mut self.places) => ended,
            };
            let Some(corrupt) = why.downcast_ref::<CorruptStore>() else {
                return Err(format!("store {id} has stopped: {why}").into());
            };
            let place = self.place(id)?;
            place.slot.state = State::Stopped;
            // The caller may cancel this wait, so a task closes the store's connections.
            place.server.take().map(|server| tokio::spawn(server.kill()));
            let lost = LostStore::corrupt(id, &place.settings.data, &corrupt.damage);
            self.losses.push(lost);
        }
    }

    /// Shuts down the stores, and then the scheduler.
    pub async fn shutdown(self) {
        let stores = self.places.into_iter().filter_map(|place| place.server);
        join_all(stores.map(StoreServer::shutdown_with_all)).await;
        self.schedulers.shutdown().await;
    }
}

/// Returns the number of replicas for this number of stores. It is odd.
fn replicas(store_count: usize) -> usize {
    if store_count < 3 { 1 } else { 3 }
}

async fn set_replicas(pd: &Pd, count: usize) -> Result<(), AnyError> {
    let cluster = Some(Cluster { id: pd.cluster(), max_peer_count: count.try_into()? });
    let save = || {
        let request = PutClusterConfigRequest { header: Some(pd.header()), cluster };
        pd.call(async move |client| client.put_cluster_config(request).await)
    };
    until_answered(save).await?;
    Ok(())
}

/// Repeats a call until the scheduler answers or refuses it. Members that have just started may
/// change their leader during any call.
async fn until_answered<A, F>(mut call: impl FnMut() -> F) -> Result<A, PdError>
where
    F: Future<Output = Result<A, PdError>>,
{
    loop {
        match call().await {
            Err(PdError::Failed(_)) => {}
            answer => return answer,
        }
        sleep(PD_RETRY_INTERVAL).await;
    }
}

/// Waits until a running store stops by itself, and returns its id and the reason.
async fn next_end(places: &mut [Place]) -> (u64, AnyError) {
    let running = places.iter_mut().filter_map(|place| {
        let id = place.slot.id;
        let server = place.server.as_mut()?;
        Some(Box::pin(async move { (id, server.ended().await) }))
    });
    let running: Vec<_> = running.collect();
    if running.is_empty() {
        return std::future::pending().await;
    }
    let (id, ended) = select_all(running).await.0;
    (id, ended.err().unwrap_or_else(|| "no reason".into()))
}

/// Starts a store that has run before. The error is a [`LostStore`] if its folder is lost or corrupt.
async fn restart_store(
    id: u64,
    of: &Settings,
    pages: fn(Watch) -> Router,
) -> Result<StoreServer, AnyError> {
    folders::require_readable(&of.data)?;
    if let Some(lost) = LostStore::if_absent(id, &of.data) {
        return Err(lost.into());
    }
    start_store(of, pages).await.map_err(|error| match error.downcast_ref::<CorruptStore>() {
        Some(corrupt) => LostStore::corrupt(id, &of.data, &corrupt.damage).into(),
        None => error,
    })
}

// An `async fn` is compiled in each program that awaits it. These two futures are compiled here, once.
fn start_schedulers(
    settings: SchedulerSettings,
    pages: Box<dyn FnMut(Arc<Driver>) -> Router + Send>,
) -> BoxFuture<'static, Result<LocalGroup, AnyError>> {
    Box::pin(LocalGroup::start(settings, pages))
}

fn start_store(
    of: &Settings,
    pages: fn(Watch) -> Router,
) -> BoxFuture<'_, Result<StoreServer, AnyError>> {
    let settings = Settings { advertise_addr: through_loopback(&of.addr), ..of.clone() };
    Box::pin(async move {
        super::start_store(&settings, pages).await.map_err(folders::advise_older_copy)
    })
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

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tonic::Status;

    use super::{PdError, until_answered};

    #[tokio::test]
    async fn a_call_is_repeated_after_a_change_of_leader_but_not_after_a_refusal() {
        let not_leader = PdError::Failed(Status::unavailable("not leader"));
        let refused = PdError::Refused(proto::pdpb::Error::default());
        let mut answers = [Err(not_leader), Ok(1), Err(refused), Ok(2)].into_iter();
        let mut call = || ready(answers.next().expect("an answer is left"));
        assert!(matches!(until_answered(&mut call).await, Ok(1)));
        assert!(matches!(until_answered(&mut call).await, Err(PdError::Refused(_))));
    }
}
