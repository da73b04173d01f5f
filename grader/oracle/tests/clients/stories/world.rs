//! Three stores that call each other directly, and a clock that runs while a call waits.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, mpsc};

use proto::kvrpcpb::{
    CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, CheckTxnStatusRequest,
    CheckTxnStatusResponse, KeyError, MvccGetByKeyRequest, MvccInfo, PessimisticLockRequest,
    PrewriteRequest, PrewriteResponse, ResolveLockRequest,
};
use sim::executor::Executor;
use standalone::MemStorage;
use standalone::latches::Latches;
use txn::api::{OtherRegions, RemoteCall};
use txn::concurrency::{Oracle, TimestampFuture};
use txn::timer::Timer as _;
use txn::{Caller, Concurrency, Handlers, Result, TimeStamp, TxnApi, Workarounds};
use txn_suite::harness::world::{commit, get, ms, rollback};

use super::{SOON, START};
use crate::cluster::{LETTERS, by_region, region_of};
use crate::project4::time::ManualTime;
use crate::project4::tricky::{Inner, Tricky};
use crate::sender::Server;

/// The time after which a call counts as stuck, and the step of the clock, in milliseconds.
const PATIENCE_MS: u64 = 10_000;
const TICK_MS: u64 = 10;

/// The calls between the stores.
#[derive(Clone, Default)]
pub(super) struct Links {
    stores: Arc<OnceLock<BTreeMap<u64, Server>>>,
    time: ManualTime,
    /// The time that a call takes for each of its keys, in milliseconds.
    delay_ms: Arc<AtomicU64>,
    questions: Arc<AtomicUsize>,
    timestamps: Arc<AtomicU64>,
    /// True if the stores refuse each other's rollbacks, as on a full disk.
    refuses_rollbacks: Arc<AtomicBool>,
}

impl Links {
    fn store(&self, key: &[u8]) -> Server {
        self.stores.get().expect("the world has started")[&region_of(key)].clone()
    }

    async fn reach(&self, key: &[u8]) -> Handlers<Tricky> {
        self.time.sleep(self.delay_ms.load(Ordering::Relaxed)).await;
        self.store(key).handlers(Caller::Store)
    }
}

impl OtherRegions for Links {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> RemoteCall<Vec<CheckSecondaryLocksResponse>> {
        let links = self.clone();
        Box::pin(async move {
            let mut answers = Vec::new();
            for key in keys {
                let (store, keys) = (links.reach(&key).await, vec![key.into()]);
                let request = CheckSecondaryLocksRequest { context: None, keys, start_version };
                answers.push(store.kv_check_secondary_locks(request).await?);
            }
            Ok(answers)
        })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> RemoteCall<()> {
        let links = self.clone();
        Box::pin(async move {
            let store = links.reach(&key).await;
            if links.refuses_rollbacks.load(Ordering::Relaxed) {
                return Err(
                    KeyError { abort: "the disk is full".into(), ..Default::default() }.into()
                );
            }
            store.kv_batch_rollback(rollback(start_version, &[&key])).await.map(drop)
        })
    }

    fn check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> RemoteCall<CheckTxnStatusResponse> {
        let links = self.clone();
        links.questions.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move {
            links.reach(&request.primary_key).await.kv_check_txn_status(request).await
        })
    }

    fn resolve_locks(&self, request: ResolveLockRequest) -> RemoteCall<()> {
        let links = self.clone();
        Box::pin(async move {
            for keys in by_region(request.keys.clone()).into_values() {
                let store = links.reach(&keys[0]).await;
                store.kv_resolve_lock(ResolveLockRequest { keys, ..request.clone() }).await?;
            }
            Ok(())
        })
    }
}

/// The oracle's time starts at `SOON`.
impl Oracle for Links {
    fn timestamp(&self) -> TimestampFuture<'_> {
        let issued = self.timestamps.fetch_add(1, Ordering::Relaxed);
        Box::pin(std::future::ready((SOON + issued).into()))
    }
}

pub(super) struct World {
    links: Links,
    executor: Executor,
    storages: BTreeMap<u64, Tricky>,
}

impl World {
    pub(super) fn new() -> Self {
        World::with_seed(1)
    }

    /// Creates a world in which the seed chooses the order of concurrent calls.
    pub(super) fn with_seed(seed: u64) -> Self {
        let (links, mut stores, mut storages) =
            (Links::default(), BTreeMap::new(), BTreeMap::new());
        for letter in LETTERS {
            let storage = Tricky::new(Inner::Memory(MemStorage::new()));
            let (shared, timer) = (Arc::new(storage.clone()), Arc::new(links.time.clone()));
            let concurrency = Concurrency::new();
            concurrency.raise_horizon(TimeStamp::MAX);
            concurrency.set_oracle(links.clone());
            let api = TxnApi::new(shared, Latches::new(), concurrency, timer);
            let api = api.with_other_regions(Arc::new(links.clone()));
            let workarounds = Workarounds::default();
            stores.insert(region_of(&[letter]), Server { api, workarounds });
            storages.insert(region_of(&[letter]), storage);
        }
        links.stores.get_or_init(|| stores);
        World { links, executor: Executor::new(seed), storages }
    }

    pub(super) fn storage(&self, key: &[u8]) -> &Tricky {
        &self.storages[&region_of(key)]
    }

    pub(super) fn set_delay_ms(&self, delay_ms: u64) {
        self.links.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    pub(super) fn refuse_rollbacks(&self) {
        self.links.refuses_rollbacks.store(true, Ordering::Relaxed);
    }

    /// Returns the number of status checks that stores have sent.
    pub(super) fn questions(&self) -> usize {
        self.links.questions.load(Ordering::Relaxed)
    }

    /// Returns a new timestamp of the oracle.
    pub(super) fn timestamp(&self) -> u64 {
        SOON + self.links.timestamps.fetch_add(1, Ordering::Relaxed)
    }

    /// Works like [`World::call`], with the handlers that a server runs for this caller.
    pub(super) fn serve<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &mut self,
        key: &[u8],
        caller: Caller,
        call: impl FnOnce(Handlers<Tricky>) -> F,
    ) -> T {
        self.call(key, |store| call(store.handlers(caller)))
    }

    /// Starts a call to the store of `key`. It runs beside the next [`World::call`].
    pub(super) fn begin<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &mut self,
        key: &[u8],
        call: impl FnOnce(Server) -> F,
    ) -> mpsc::Receiver<T> {
        let (call, (sender, answer)) = (call(self.links.store(key)), mpsc::channel());
        self.executor.spawn(async move { drop(sender.send(call.await)) });
        answer
    }

    /// Calls the store of `key`, and runs until all calls have ended.
    pub(super) fn call<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &mut self,
        key: &[u8],
        call: impl FnOnce(Server) -> F,
    ) -> T {
        let answer = self.begin(key, call);
        for _ in 0..PATIENCE_MS / TICK_MS {
            if self.executor.run(usize::MAX) == 0 {
                return answer.try_recv().expect("the call has ended");
            }
            self.links.time.pass(TICK_MS);
        }
        panic!("a call has not ended after {PATIENCE_MS} ms");
    }

    pub(super) fn lock(&mut self, request: PessimisticLockRequest) -> Result<()> {
        let key = request.mutations[0].key.clone();
        self.call(&key, async move |store| store.api.kv_pessimistic_lock(request).await.map(drop))
    }

    /// Sends a prewrite that must succeed.
    pub(super) fn prewrite(&mut self, request: PrewriteRequest) -> PrewriteResponse {
        let key = request.mutations[0].key.clone();
        let answer = self.serve(&key, Caller::Other, |store| store.kv_prewrite(request)).unwrap();
        assert_eq!(answer.errors, []);
        answer
    }

    pub(super) fn commit(&mut self, key: &[u8], commit_ts: u64) -> Result<()> {
        let request = commit(START, commit_ts, &[key]);
        self.call(key, async move |store| store.api.kv_commit(request).await.map(drop))
    }

    pub(super) fn status(
        &mut self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        let key = request.primary_key.clone();
        self.serve(&key, Caller::Other, |store| store.kv_check_txn_status(request))
    }

    pub(super) fn stored(&mut self, key: &[u8]) -> MvccInfo {
        let request = MvccGetByKeyRequest { context: None, key: key.to_vec().into() };
        let answer = self.call(key, async move |store| store.api.mvcc_get_by_key(request).await);
        answer.unwrap().info.unwrap_or_default()
    }

    /// Returns the newest value of a key, or `absent`, or `locked`.
    pub(super) fn value(&mut self, key: &[u8]) -> String {
        if self.stored(key).lock.is_some() {
            return "locked".into();
        }
        let request = get(key, ms(1_000_000));
        let answer = self.call(key, async move |store| store.api.kv_get(request).await).unwrap();
        if answer.not_found { "absent".into() } else { answer.value.escape_ascii().to_string() }
    }
}
