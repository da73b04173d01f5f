//! Three regions, each on a store of its own, and the loop that moves the time.
//!
//! A store is the reference's handlers over the storage of stages 4A to 4C. Each has its own
//! `max_ts`, so one region can refuse a commit timestamp that another one has promised.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, Context, ResolveLockRequest, ScanLockRequest,
};
use proto::metapb::Region;
use sim::executor::Executor;
use sim::failure::Failure;
use standalone::engine::{CF_LOCK, CF_WRITE, Direction};
use standalone::keys::KeyRange;
use standalone::latches::Latches;
use standalone::{MemStorage, Storage, StorageReader};
use txn::api::{Asking, Elsewhere};
use txn::{Concurrency, RegionLocks, TimeStamp, TxnApi, Workarounds};
use txn_suite::harness::protocol::{Cf, Fault};
use txn_suite::harness::rows::{Row, encode};

use crate::net::{Net, TICK};
use crate::project4::tricky::{Inner, Tricky};
use crate::sender::{Sender, Server};

/// The first letter of the keys in regions 1, 2 and 3.
pub(crate) const LETTERS: [u8; 3] = *b"abc";

/// The time after which tasks count as stuck, in milliseconds.
const PATIENCE: u64 = 300_000;

/// The maximum number of polls in one tick. It ends tasks that keep waking each other.
const MAX_POLLS: usize = 100_000;

/// Returns the id of the region that contains a key or a position.
pub(crate) fn region_of(key: &[u8]) -> u64 {
    u64::from(key[0] - LETTERS[0]) + 1
}

/// Returns the region that contains a position, as the scheduler would.
pub(crate) fn region_at(position: &[u8]) -> Region {
    let (start_key, end_key) = (encode(&[position[0]]).into(), encode(&[position[0] + 1]).into());
    Region { id: region_of(position), start_key, end_key, ..Default::default() }
}

/// Returns the first letter of the region in which a scan begins, and the start of the next region.
pub(crate) fn scanned_region(request: &ScanLockRequest) -> (u8, Option<Vec<u8>>) {
    let letter = request.start_key.first().copied().unwrap_or(LETTERS[0]);
    (letter, LETTERS.contains(&(letter + 1)).then(|| vec![letter + 1]))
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
    server: Server,
    storage: Tricky,
    concurrency: Concurrency,
    /// The time at which a new leader gets its first timestamp. Until then, it refuses reads and
    /// async commits.
    syncs_at: Option<u64>,
}

pub(crate) struct Cluster {
    net: Net,
    executor: Executor,
    stores: BTreeMap<u64, Store>,
}

impl Cluster {
    pub fn new(seed: u64, net: &Net) -> Self {
        let store = |letter: &u8| {
            let concurrency = Concurrency::new();
            let storage = Tricky::new(Inner::Memory(MemStorage::new()));
            let (shared, timer) = (Arc::new(storage.clone()), Arc::new(net.time.clone()));
            let api = TxnApi::new(shared, Latches::new(), concurrency.clone(), timer)
                .with_elsewhere(Arc::new(net.of(Sender::Store)));
            let workarounds = Workarounds::in_cluster(Arc::new(net.of(Sender::Store)));
            let server = Server { api, workarounds };
            (region_of(&[*letter]), Store { server, storage, concurrency, syncs_at: None })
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
                self.executor.spawn((delivery.serve)(self.stores[&delivery.region].server.clone()));
            }
            drop(state);
            self.net.time.set(now);
            self.disturb(now);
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
            if store.syncs_at.take_if(|at| *at <= now).is_some() {
                store.concurrency.sync(region, 1, net.timestamp().into());
            }
            if !net.faults().refusals {
                continue;
            }
            if net.chance(2) {
                store.storage.fail_once(Fault::NotLeader);
            }
            if store.syncs_at.is_none() && net.between(0, 10_000) < TICK {
                store.concurrency.unsync(region, 1);
                store.syncs_at = Some(now + net.between(100, 3_000));
            }
        }
    }

    /// Returns the locks and records of all regions.
    pub fn rows(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for store in self.stores.values() {
            let context = Context::default();
            let mut opening = pin!(store.storage.reader(&context));
            // The storage yields a few times, but waits for nothing.
            let opened = (0..MAX_POLLS).find_map(|_| opening.as_mut().now_or_never());
            let reader = opened.and_then(Result::ok).expect("the faults have ended");
            for (cf, name) in [(Cf::Lock, CF_LOCK), (Cf::Write, CF_WRITE)] {
                let range = KeyRange { start: b"x".to_vec(), end: b"y".to_vec() };
                let mut cursor = reader.iter_cf(name, range, Direction::Forward).expect("as above");
                while cursor.advance().expect("as above") {
                    rows.push(Row::parse(cf, cursor.key(), cursor.value()));
                }
            }
        }
        rows
    }
}

/// The calls between stores use the same network as the clients.
impl Elsewhere for Net {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> Asking<Vec<CheckSecondaryLocksResponse>> {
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

    fn check_txn_status(&self, request: CheckTxnStatusRequest) -> Asking<CheckTxnStatusResponse> {
        let net = self.clone();
        Box::pin(async move { Ok(net.insist(region_of(&request.primary_key), request).await) })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> Asking<()> {
        let (net, region) = (self.clone(), region_of(&key));
        let request = BatchRollbackRequest { context: None, start_version, keys: vec![key.into()] };
        Box::pin(async move {
            net.insist(region, request).await.error.map_or(Ok(()), |error| Err(error.into()))
        })
    }
}

impl txn::Cluster for Net {
    fn timestamp(&self) -> Asking<TimeStamp> {
        Box::pin(std::future::ready(Ok(Net::timestamp(self).into())))
    }

    fn scan_locks(&self, request: ScanLockRequest) -> Asking<RegionLocks> {
        let (net, (letter, next_key)) = (self.clone(), scanned_region(&request));
        Box::pin(async move {
            let response = net.insist(region_of(&[letter]), request).await;
            Ok(RegionLocks { response, next_key })
        })
    }

    fn resolve_locks(&self, request: ResolveLockRequest) -> Asking<()> {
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
