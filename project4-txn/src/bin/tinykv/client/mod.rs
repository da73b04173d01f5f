//! A small client that finds the leader of each region and retries where that helps.
//!
//! `routes` has its map of the regions, and `retries` decides about the next attempt.

mod calls;
pub mod pd;
mod retries;
mod routes;
pub mod single_key;
mod stream;
pub mod transaction;
mod tso;

use std::sync::Arc;

use multiraft::raftstore::keys;
use parking_lot::Mutex;
use proto::kvrpcpb::{Context, SplitRegionRequest};
use proto::metapb::{Peer, Region};
use standalone::server::{Security, task};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use txn::TimeStamp;
use txn::client::{Request, Response};

use crate::AnyError;
use crate::gc::holds::Holds;
use crate::show::show;
use calls::Call;
use pd::Scheduler;
use retries::{ALL_ATTEMPTS_TIMEOUT, Attempt, MAX_RETRY_DELAY, attempt_after};
pub use retries::{Again, Backoff, Failed};
use routes::{Map, Route};
use stream::CommandStream;
use tso::Tso;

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
    pub fn spawn_in_background(&self, work: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.background_work.lock();
        // Remove finished tasks first.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task(work));
    }

    /// Waits until all background work is done. Call this before the process ends.
    pub async fn finish_background_work(&self) {
        let tasks = std::mem::take(&mut *self.background_work.lock());
        tasks.join_all().await;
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
                Err(_) => sleep(MAX_RETRY_DELAY).await,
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
                Err(Again(attempt_after(&status, &address)))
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
            let stream =
                self.map.lock().streams.entry(address.clone()).or_insert_with(open).clone();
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
                Err(attempt_after(&status, &address).why())
            }
        }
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
