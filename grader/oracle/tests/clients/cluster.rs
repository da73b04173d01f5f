//! Three stores, and the loop that moves the time.
//!
//! A store is the reference's handlers over the storage of stages 4A to 4C. Each has its own
//! `max_ts`, so one region can refuse a commit timestamp that another one has promised.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, ResolveLockRequest,
};
use proto::metapb::Region;
use sim::executor::Executor;
use sim::failure::Failure;
use standalone::latches::Latches;
use txn::api::{OtherRegions, RemoteCall};
use txn::concurrency::{Oracle, TimestampFuture};
use txn::{Concurrency, TimeStamp, TxnApi, Workarounds};
use txn_suite::harness::rows::encode;

use crate::net::{Net, TICK};
use crate::regions::Replicas;
use crate::sender::{Sender, Server};

/// The first letter of the keys in regions 1, 2 and 3.
pub(crate) const LETTERS: [u8; 3] = *b"abc";

/// The time after which tasks count as stuck, in milliseconds.
const PATIENCE: u64 = 300_000;

/// The maximum number of polls in one tick. It ends tasks that keep waking each other.
const MAX_POLLS: usize = 100_000;

/// Returns the number of the first letter of a key or a position. Clients take it for a region.
pub(crate) fn region_of(key: &[u8]) -> u64 {
    u64::from(key[0] - LETTERS[0]) + 1
}

/// Returns the region that contains a position, as the scheduler would.
pub(crate) fn region_at(position: &[u8]) -> Region {
    let (start_key, end_key) = (encode(&[position[0]]).into(), encode(&[position[0] + 1]).into());
    Region { id: region_of(position), start_key, end_key, ..Default::default() }
}

/// Groups keys by the id of their region.
pub(crate) fn by_region<K: AsRef<[u8]>>(
    keys: impl IntoIterator<Item = K>,
) -> BTreeMap<u64, Vec<K>> {
    let mut groups: BTreeMap<u64, Vec<K>> = BTreeMap::new();
    for key in keys {
        groups.entry(region_of(key.as_ref())).or_default().push(key);
    }
    groups
}

struct Store {
    server: Server<Replicas>,
    storage: Arc<Replicas>,
    concurrency: Concurrency,
    /// The time at which each new leader gets its first timestamp, by its region. Until then, it
    /// refuses reads and async commits.
    syncs_at: BTreeMap<u64, u64>,
}

impl Store {
    fn unsync(&mut self, region: u64, until: u64) {
        self.concurrency.unsync(region, 1);
        self.syncs_at.insert(region, until);
    }
}

pub(crate) struct Cluster {
    net: Net,
    executor: Executor,
    stores: BTreeMap<u64, Store>,
}

impl Cluster {
    pub fn new(seed: u64, net: &Net) -> Self {
        let store = |letter: &u8| {
            let (store, concurrency) = (region_of(&[*letter]), Concurrency::new());
            concurrency.raise_horizon(TimeStamp::MAX);
            concurrency.set_oracle(net.clone());
            let regions = net.regions.clone();
            let storage = Arc::new(Replicas { store, regions, refuses_once: false.into() });
            let timer = Arc::new(net.time.clone());
            let api = TxnApi::new(storage.clone(), Latches::new(), concurrency.clone(), timer)
                .with_other_regions(Arc::new(net.of(Sender::Store)));
            let server = Server { api, workarounds: Workarounds::default() };
            (store, Store { server, storage, concurrency, syncs_at: BTreeMap::new() })
        };
        let stores = LETTERS.iter().map(store).collect();
        Cluster { net: net.clone(), executor: Executor::new(seed), stores }
    }

    pub fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.executor.spawn(task);
    }

    /// Runs until all tasks have ended and all requests have arrived, or until a rule is broken.
    pub fn run(&mut self) {
        let deadline = self.net.now() + PATIENCE;
        loop {
            let tasks = self.executor.run(MAX_POLLS);
            let mut state = self.net.state();
            if state.now > deadline {
                let fact = format!("the clients had {PATIENCE} ms to end their transactions");
                let stuck = format!("{tasks} clients and handlers are still running");
                state.history.fail(0, Failure::broke("the run never ends", fact, stuck));
            }
            if state.history.has_failed() || (tasks == 0 && state.in_flight.is_empty()) {
                return;
            }
            state.now += TICK;
            let now = state.now;
            for delivery in state.in_flight.extract_if(.., |delivery| delivery.due <= now) {
                self.executor.spawn((delivery.serve)(self.stores[&delivery.store].server.clone()));
            }
            drop(state);
            self.net.time.set(now);
            self.disturb(now);
            self.change_regions(now);
        }
    }

    /// Raises `max_ts` in single regions, as reads of other keys would. With refusals, also makes
    /// them refuse: once with `not_leader`, or for seconds as a new leader does.
    fn disturb(&mut self, now: u64) {
        let net = &self.net;
        for (&region, store) in &mut self.stores {
            if net.chance(15) {
                store.concurrency.raise(net.timestamp().into());
            }
            for (region, _) in store.syncs_at.extract_if(.., |_, at| *at <= now) {
                store.concurrency.sync(region, 1, net.timestamp().into());
            }
            if !net.faults().refusals {
                continue;
            }
            if net.chance(2) {
                store.storage.refuses_once.store(true, Ordering::Relaxed);
            }
            if store.syncs_at.is_empty() && net.between(0, 10_000) < TICK {
                store.unsync(region, now + net.between(100, 3_000));
            }
        }
    }

    /// Splits a region, or gives it another leader, every few seconds.
    fn change_regions(&mut self, now: u64) {
        let net = &self.net;
        if !net.faults().deletions || net.between(0, 1_500) >= TICK {
            return;
        }
        let letter = *net.state().rng.pick(&LETTERS);
        if net.chance(35) {
            net.regions.split(letter);
        } else {
            net.regions.elect(letter, net.between(1, 4));
        }
        let region = net.regions.of(letter);
        let leader = self.stores.get_mut(&region.leader).expect("one of the three");
        leader.unsync(region.id(), now + net.between(0, 4 * TICK));
    }
}

/// The calls between stores use the same network as the clients.
impl OtherRegions for Net {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> RemoteCall<Vec<CheckSecondaryLocksResponse>> {
        let net = self.clone();
        Box::pin(async move {
            let mut answers = Vec::new();
            for (region, keys) in by_region(keys) {
                let keys = keys.into_iter().map(Into::into).collect();
                let request = CheckSecondaryLocksRequest { context: None, keys, start_version };
                answers.push(net.insist(region, request).await);
            }
            Ok(answers)
        })
    }

    fn check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> RemoteCall<CheckTxnStatusResponse> {
        let net = self.clone();
        Box::pin(async move { Ok(net.insist(region_of(&request.primary_key), request).await) })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> RemoteCall<()> {
        let (net, region) = (self.clone(), region_of(&key));
        let request = BatchRollbackRequest { context: None, start_version, keys: vec![key.into()] };
        Box::pin(async move {
            net.insist(region, request).await.error.map_or(Ok(()), |error| Err(error.into()))
        })
    }

    fn resolve_locks(&self, request: ResolveLockRequest) -> RemoteCall<()> {
        let net = self.clone();
        Box::pin(async move {
            for (region, keys) in by_region(request.keys.clone()) {
                let part = ResolveLockRequest { keys, ..request.clone() };
                if let Some(error) = net.insist(region, part).await.error {
                    return Err(error.into());
                }
            }
            Ok(())
        })
    }
}

impl Oracle for Net {
    fn timestamp(&self) -> TimestampFuture<'_> {
        Box::pin(std::future::ready(Net::timestamp(self).into()))
    }
}
