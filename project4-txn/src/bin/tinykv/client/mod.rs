//! A small client that finds the leader of each region and retries where that helps.
//!
//! Its region map is a cache, filled from PD. If a store names another leader, the entry is
//! corrected. Any other wrong entry is removed, and the next request asks PD again.

mod calls;
pub mod pd;
pub mod single_key;
mod stream;
pub mod transaction;
mod tso;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use multiraft::raftstore::keys;
use multiraft::raftstore::server::Pd;
use proto::errorpb;
use proto::kvrpcpb::{Context, SplitRegionRequest};
use proto::metapb::{Peer, Region};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::raw::MAX_ANSWER_LEN;
use standalone::server::{Security, task};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;
use tonic::{Code, Status};
use txn::TimeStamp;
use txn::client::{Request, Response};

use crate::AnyError;
use crate::gc::holds::Holds;
use crate::show::show;
use calls::Call;
use pd::Scheduler;
use stream::CommandStream;
use tso::Tso;

/// The time limit for all attempts of a call.
const ALL_ATTEMPTS_TIMEOUT: Duration = Duration::from_secs(10);

/// The first pause between two attempts, and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(200));

/// The number of connections to each store. One would be enough for HTTP/2, but a single task would
/// then handle it on each side.
const CONNECTIONS_PER_STORE: usize = 4;

/// A client for raw and transactional calls.
pub struct Client {
    pd: Scheduler,
    tso: Tso,
    holds: Arc<Holds>,
    uses_streams: bool,
    // Mutexes, because many tasks share these fields. They are held for a few operations, never
    // across a wait.
    /// Background work of commits and rollbacks.
    background_work: Mutex<JoinSet<()>>,
    map: Mutex<Map>,
}

#[derive(Default)]
struct Map {
    /// The regions by their first position. Outdated entries may overlap; then the one with the
    /// higher start is used.
    regions: BTreeMap<Vec<u8>, Route>,
    addresses: BTreeMap<u64, String>,
    connections: BTreeMap<String, Connections>,
    streams: BTreeMap<String, CommandStream>,
}

/// A region and its presumed leader.
#[derive(Clone)]
struct Route {
    region: Region,
    leader: Peer,
}

/// The connections to a store, used in turn.
struct Connections {
    all: Vec<TikvClient<Channel>>,
    next_index: usize,
}

/// The reason why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// All attempts failed. The last one may still have taken effect.
    #[error(
        "gave up after {} s; the last answer: {_0}. `tinykv ctl store` and `region` show what PD \
         knows",
        ALL_ATTEMPTS_TIMEOUT.as_secs()
    )]
    GaveUp(String),
    /// The call had no effect, and a retry would not help.
    #[error("{0}")]
    Refused(String),
}

/// The result of a failed attempt.
enum Attempt {
    /// The store has named another leader. Retry there at once.
    Elsewhere,
    /// Retry after a pause. Contains the reason.
    Later(String),
    Refused(String),
}

impl Client {
    /// Connects to the cluster of this PD.
    ///
    /// # Errors
    /// There is no PD at this address. The text gives the reason and the next step.
    pub async fn connect(address: &str, security: &Security) -> Result<Client, AnyError> {
        let pd = Scheduler::connect(address, security).await?;
        let tso = Tso::new(pd.line().clone());
        let holds = Holds::new(pd.clone())?;
        Ok(Client {
            pd,
            tso,
            holds,
            uses_streams: false,
            background_work: Mutex::default(),
            map: Mutex::default(),
        })
    }

    /// Makes transactions share a [`CommandStream`] to each store.
    pub fn with_streams(self) -> Client {
        Client { uses_streams: true, ..self }
    }

    /// Starts work in the background.
    pub fn behind(&self, work: impl Future<Output = ()> + Send + 'static) {
        let mut behind = self.background_work.lock().unwrap_or_else(PoisonError::into_inner);
        // Remove finished tasks first.
        while behind.try_join_next().is_some() {}
        behind.spawn(task(work));
    }

    /// Waits until all background work is done. Call this before the process ends.
    pub async fn settled(&self) {
        let behind = std::mem::take(
            &mut *self.background_work.lock().unwrap_or_else(PoisonError::into_inner),
        );
        behind.join_all().await;
        self.holds.update().await;
    }

    /// Returns the open transactions, which hold back garbage collection.
    pub fn holds(&self) -> &Holds {
        &self.holds
    }

    /// Returns the connection to PD.
    pub fn pd(&self) -> &Scheduler {
        &self.pd
    }

    fn map(&self) -> MutexGuard<'_, Map> {
        // No code panics while it holds the mutex.
        self.map.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a timestamp that is larger than all that were issued before this call.
    ///
    /// # Errors
    /// [`Failed::GaveUp`] if PD does not answer, or the error of [`Client::require_transactions`].
    pub async fn timestamp(&self) -> Result<TimeStamp, Failed> {
        self.require_transactions()?;
        let deadline = Instant::now() + ALL_ATTEMPTS_TIMEOUT;
        loop {
            match self.timestamp_once().await {
                Ok(ts) => return Ok(ts),
                Err(why) if Instant::now() >= deadline => return Err(Failed::GaveUp(why)),
                Err(_) => sleep(BACK_OFF.1).await,
            }
        }
    }

    /// Refuses a transaction in a cluster that holds only raw keys.
    pub fn require_transactions(&self) -> Result<(), Failed> {
        if self.is_raw_only() { Err(Failed::Refused(keys::NO_TRANSACTIONS.into())) } else { Ok(()) }
    }

    /// Returns true if the cluster holds only raw keys.
    pub fn is_raw_only(&self) -> bool {
        self.pd.line().is_raw_only()
    }

    /// Splits a region at this key, and returns the parts. The key is transactional, unless the
    /// cluster holds only raw keys.
    ///
    /// # Errors
    /// [`Failed::Refused`] if a region already begins at the key, or an error of [`Client::ask`].
    pub async fn split(&self, at: &[u8]) -> Result<Vec<Region>, Failed> {
        let is_raw_kv = self.is_raw_only();
        let position = if is_raw_kv { at.to_vec() } else { keys::encode(at) };
        let split_keys = vec![at.to_vec().into()];
        let request = SplitRegionRequest { split_keys, is_raw_kv, ..Default::default() };
        let mut backoff = Backoff::new();
        loop {
            // A store answers a split at its region's start with `KeyNotInRegion`, which asks for a
            // retry. Regions never merge, so even an outdated route is right about its start.
            let again = match self.route(&position).await {
                Ok(route) if route.region.start_key == position => {
                    let key = show(at);
                    let why = format!("cannot split at \"{key}\": a region already begins there");
                    return Err(Failed::Refused(why));
                }
                Ok(_) => match self.ask_once(&position, request.clone()).await {
                    Ok((answer, _)) => return Ok(answer.regions),
                    Err(again) => again,
                },
                Err(attempt) => Again(attempt),
            };
            again.wait(&mut backoff).await?;
        }
    }

    /// Returns a timestamp, with a single attempt.
    ///
    /// # Errors
    /// PD does not answer.
    pub async fn timestamp_once(&self) -> Result<TimeStamp, String> {
        self.tso
            .get()
            .await
            .ok_or_else(|| format!("PD at {} returned no timestamp", self.pd.address()))
    }

    /// Sends a call to the leader of the region at this position. Retries where that helps.
    pub async fn ask<C: Call>(&self, position: &[u8], call: C) -> Result<C::Answer, Failed> {
        Ok(self.ask_region(position, call).await?.0)
    }

    /// Does the same as [`Client::ask`], and also returns the region. A scan can then continue at
    /// the region's end.
    pub async fn ask_region<C: Call>(
        &self,
        position: &[u8],
        call: C,
    ) -> Result<(C::Answer, Region), Failed> {
        let mut backoff = Backoff::new();
        loop {
            match self.ask_once(position, call.clone()).await {
                Ok(answered) => return Ok(answered),
                Err(again) => again.wait(&mut backoff).await?,
            }
        }
    }

    /// Sends a call with a single attempt.
    ///
    /// # Errors
    /// [`Again::wait`] decides whether to retry.
    pub async fn ask_once<C: Call>(
        &self,
        position: &[u8],
        call: C,
    ) -> Result<(C::Answer, Region), Again> {
        let route = self.route(position).await.map_err(Again)?;
        let (store, address) = self.store(route.leader.store_id).await.map_err(Again)?;
        let context = Context {
            region_id: route.region.id,
            region_epoch: route.region.region_epoch,
            peer: Some(route.leader),
            cluster_id: self.pd().line().cluster(),
            ..Default::default()
        };
        match call.send(store, context).await {
            Ok(answer) => match C::region_error(&answer) {
                None => Ok((answer, route.region)),
                Some(error) => Err(Again(self.learn(route.region.id, route.leader, error))),
            },
            Err(status) => {
                self.forget(route.region.id);
                Err(Again(judged(&status, &address)))
            }
        }
    }

    /// Returns the region at a position, and its presumed leader.
    ///
    /// # Errors
    /// PD does not know the region or its leader.
    pub async fn region(&self, position: &[u8]) -> Result<(Region, Peer), String> {
        match self.route(position).await {
            Ok(Route { region, leader }) => Ok((region, leader)),
            Err(attempt) => Err(attempt.why()),
        }
    }

    /// Sends a request of a transaction to a store, with a single attempt. If the response has a
    /// region error, the region map is updated, and the response is still returned.
    ///
    /// # Errors
    /// There is no answer. The request may have taken effect.
    pub async fn deliver(&self, store: u64, request: Request) -> Result<Response, String> {
        let context = request.context();
        let (region, peer) = (context.region_id, context.peer.unwrap_or_default());
        let (connection, address) = self.store(store).await.map_err(Attempt::why)?;
        let response = if self.uses_streams {
            let open = || CommandStream::new(connection);
            let stream = self.map().streams.entry(address.clone()).or_insert_with(open).clone();
            stream.deliver(request).await
        } else {
            Box::pin(calls::deliver(request, connection)).await
        };
        match response {
            Ok(response) => {
                if let Some(error) = response.region_error() {
                    self.learn(region, peer, error);
                }
                Ok(response)
            }
            Err(status) => {
                self.forget(region);
                Err(judged(&status, &address).why())
            }
        }
    }

    /// Returns the region at a position, from the map or from PD.
    async fn route(&self, position: &[u8]) -> Result<Route, Attempt> {
        let known = self.map().route(position);
        if let Some(route) = known {
            return Ok(route);
        }
        let found = self.pd.region_at(position).await.map_err(Attempt::Later)?;
        let (Some(region), Some(leader)) = (found.region, found.leader) else {
            let text = format!("PD at {} knows no leader for the key's region", self.pd.address());
            return Err(Attempt::Later(text));
        };
        let route = Route { region, leader };
        self.map().regions.insert(route.region.start_key.to_vec(), route.clone());
        Ok(route)
    }

    /// Returns a connection to a store, and a text with its id and address for messages.
    async fn store(&self, id: u64) -> Result<(TikvClient<Channel>, String), Attempt> {
        if !self.map().addresses.contains_key(&id) {
            let stores = self.pd.stores().await.map_err(Attempt::Later)?;
            self.map().addresses = stores.into_iter().map(|s| (s.id, s.address)).collect();
        }
        let mut map = self.map();
        let address = map.addresses.get(&id).cloned();
        let address = address.ok_or_else(|| Attempt::Later(format!("PD has no store {id}")))?;
        let store = map.connection(&address, self.pd.line()).map_err(Attempt::Refused)?;
        Ok((store, format!("store {id} at {address}")))
    }

    /// Updates the region map after a region error. `asked` is the peer that returned it.
    fn learn(&self, region: u64, asked: Peer, error: &errorpb::Error) -> Attempt {
        if let Some(leader) = error.not_leader.as_ref().and_then(|not| not.leader)
            && leader.id != asked.id
        {
            if let Some(route) = self.map().regions.values_mut().find(|r| r.region.id == region) {
                route.leader = leader;
            }
            return Attempt::Elsewhere;
        }
        // This is how a store sends any final refusal that has no other place.
        if error.raft_entry_too_large.is_some() {
            return Attempt::Refused(error.message.clone());
        }
        if error.store_not_match.is_some() {
            // The store's name may be right by now, but only a new connection resolves it again.
            let mut map = self.map();
            map.connections.clear();
            map.streams.clear();
        }
        self.forget(region);
        Attempt::Later(error.message.clone())
    }

    /// Removes a region and its store's address from the map, because one of them may be out of
    /// date.
    fn forget(&self, region: u64) {
        let mut map = self.map();
        let Map { regions, addresses, .. } = &mut *map;
        regions.retain(|_, route| {
            let stays = route.region.id != region;
            if !stays {
                addresses.remove(&route.leader.store_id);
            }
            stays
        });
    }

    /// Returns the number of regions in the client's map.
    pub(crate) fn known_regions(&self) -> usize {
        self.map().regions.len()
    }

    /// Groups keys by their current region, so that each region gets one request. The keys must be
    /// sorted. Each pair is a position and its key. A part has at most `most` keys.
    ///
    /// # Errors
    /// Errors of PD.
    pub async fn parts<K>(
        &self,
        keys: Vec<(Vec<u8>, K)>,
        most: usize,
    ) -> Result<Vec<(Vec<u8>, Vec<K>)>, Failed> {
        let mut parts: Vec<(Vec<u8>, Vec<K>)> = Vec::new();
        let mut last = None;
        for (position, key) in keys {
            let mut backoff = Backoff::new();
            let region = loop {
                match self.route(&position).await {
                    Ok(route) => break route.region.id,
                    Err(attempt) => Again(attempt).wait(&mut backoff).await?,
                }
            };
            match parts.last_mut() {
                Some((_, part)) if last == Some(region) && part.len() < most => part.push(key),
                _ => parts.push((position, vec![key])),
            }
            last = Some(region);
        }
        Ok(parts)
    }
}

/// A failed attempt.
pub struct Again(Attempt);

impl Again {
    /// Waits until the next attempt.
    ///
    /// # Errors
    /// A retry would not help, or the time limit is reached.
    pub async fn wait(self, backoff: &mut Backoff) -> Result<(), Failed> {
        match &self.0 {
            Attempt::Refused(why) => return Err(Failed::Refused(why.clone())),
            Attempt::Elsewhere => {}
            Attempt::Later(_) => {
                sleep(backoff.pause).await;
                backoff.pause = (backoff.pause * 2).min(BACK_OFF.1);
            }
        }
        if Instant::now() >= backoff.deadline { Err(Failed::GaveUp(self.0.why())) } else { Ok(()) }
    }
}

impl Attempt {
    fn why(self) -> String {
        match self {
            Attempt::Elsewhere => "the region has a new leader".into(),
            Attempt::Later(why) | Attempt::Refused(why) => why,
        }
    }
}

/// The remaining time for the attempts of a call.
pub struct Backoff {
    deadline: Instant,
    pause: Duration,
}

impl Backoff {
    /// Starts with the full time limit.
    pub fn new() -> Backoff {
        Backoff { deadline: Instant::now() + ALL_ATTEMPTS_TIMEOUT, pause: BACK_OFF.0 }
    }
}

impl Map {
    fn route(&self, position: &[u8]) -> Option<Route> {
        let (_, route) = self.regions.range(..=position.to_vec()).next_back()?;
        let end = &route.region.end_key;
        (end.is_empty() || position < &end[..]).then(|| route.clone())
    }

    fn connection(&mut self, address: &str, pd: &Pd) -> Result<TikvClient<Channel>, String> {
        if !self.connections.contains_key(address) {
            let endpoint = pd
                .endpoint(address)
                .map_err(|e| format!("a store has the invalid address {address}: {e}"))?;
            let connect = || {
                TikvClient::new(endpoint.connect_lazy()).max_decoding_message_size(MAX_ANSWER_LEN)
            };
            let all = (0..CONNECTIONS_PER_STORE).map(|_| connect()).collect();
            self.connections.insert(address.to_owned(), Connections { all, next_index: 0 });
        }
        let store = self.connections.get_mut(address).ok_or("it was just put there")?;
        store.next_index = (store.next_index + 1) % CONNECTIONS_PER_STORE;
        Ok(store.all[store.next_index].clone())
    }
}

/// Decides whether a gRPC status allows a retry. A failed connection allows one, because no store
/// has refused the request.
fn judged(status: &Status, who: &str) -> Attempt {
    let why = format!("{who}: {}", standalone::server::with_causes(status));
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => {
            Attempt::Later(why)
        }
        _ => Attempt::Refused(why),
    }
}
