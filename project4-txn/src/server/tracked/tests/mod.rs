//! Tests of hot keys and idle regions, on a storage that counts its readers and cursor moves.

mod histories;

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

use proto::kvrpcpb::{
    BatchRollbackRequest, GetRequest, Mutation, Op, PessimisticLockRequest, PrewriteRequest,
    ScanRequest,
};
use proto::tikvpb::tikv_server::Tikv as _;
use standalone::StorageReader;
use standalone::engine::{CF_LOCK, CfName, Direction};
use standalone::keys::KeyRange;
use standalone::latches::Latches;
use standalone::raw::RawApi;
use standalone::server::{CancellationToken, SystemClock, TikvService};
use standalone::storage::{Cursor, DynCursor, MemReader, MemStorage};
use tonic::Request;

use super::skip::MIN_RECORDS_PER_RUN;
use super::*;
use crate::mvcc::{MvccReader, key};
use crate::server::gc::Sweeper;
use crate::server::{Part, TokioTimer, TxnService};
use crate::{Concurrency, TxnApi, commands};

const KEY: &[u8] = b"hot";

#[derive(Default)]
struct Counting {
    data: MemStorage,
    term: AtomicU64,
    readers: AtomicUsize,
    moves: Arc<AtomicUsize>,
}

struct CountingReader(MemReader, Arc<AtomicUsize>, u64);

struct CountingCursor(DynCursor, Arc<AtomicUsize>);

impl Storage for Counting {
    type Reader = CountingReader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        self.data.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> Result<CountingReader> {
        self.readers.fetch_add(1, Relaxed);
        let reader = self.data.reader(context).await?;
        Ok(CountingReader(reader, self.moves.clone(), self.term.load(Relaxed)))
    }
}

impl StorageReader for CountingReader {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get_cf(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        Ok(Box::new(CountingCursor(self.0.iter_cf(cf, range, direction)?, self.1.clone())))
    }

    fn term(&self) -> u64 {
        self.2
    }
}

impl Cursor for CountingCursor {
    fn advance(&mut self) -> Result<bool> {
        self.1.fetch_add(1, Relaxed);
        self.0.advance()
    }

    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.1.fetch_add(1, Relaxed);
        self.0.seek(key)
    }

    fn key(&self) -> &[u8] {
        self.0.key()
    }

    fn value(&self) -> &[u8] {
        self.0.value()
    }
}

struct TestStore {
    disk: Arc<Counting>,
    tracked: Arc<Tracked<Counting>>,
    txn: TxnApi<Tracked<Counting>>,
    service: TxnService<Tracked<Counting>>,
}

fn record(ts: u64, write: &Write) -> Modify {
    Modify::Put { cf: CF_WRITE, key: key::version_key(KEY, ts.into()), value: write.to_bytes() }
}

fn commit(ts: u64) -> Vec<Modify> {
    vec![record(ts, &Write::new(WriteKind::Put, (ts - 1).into(), Some(b"value".to_vec())))]
}

fn pessimistic_lock(start_version: u64, for_update_ts: u64) -> PessimisticLockRequest {
    let op = Op::PessimisticLock.into();
    PessimisticLockRequest {
        mutations: vec![Mutation { op, key: KEY.into(), ..Default::default() }],
        primary_lock: KEY.into(),
        start_version,
        for_update_ts,
        return_values: true,
        wait_timeout: -1,
        ..Default::default()
    }
}

async fn write(storage: &impl Storage, batch: Vec<Modify>) {
    storage.write(&Context::default(), batch).await.unwrap();
}

fn newest_commit(reader: &dyn StorageReader) -> u64 {
    MvccReader::new(reader).newest_commit(KEY).unwrap().unwrap().0.get()
}

impl TestStore {
    /// Creates a store with a commit at 5, and rollbacks at 10, 20 and so on.
    async fn with_rollbacks(count: u64) -> TestStore {
        // In an unfinished stage, the service and the sweeper refuse their work without a panic.
        Part::Recovery.require().unwrap();
        let (disk, tracker) = (Arc::new(Counting::default()), Tracker::default());
        let tracked = tracker.track(disk.clone());
        let raw = RawApi::new(tracked.clone(), Latches::new(), Arc::new(SystemClock));
        let timer = Arc::new(TokioTimer);
        let txn = TxnApi::new(tracked.clone(), Latches::new(), Concurrency::new(), timer);
        let service = TxnService::new(TikvService::new(raw), txn.clone(), CancellationToken::new());
        let rollback = |n: u64| record(10 * n, &Write::rollback((10 * n).into(), true));
        write(&*tracked, (1..=count).map(rollback).chain(commit(5)).collect()).await;
        TestStore { disk, tracked, txn, service: service.with_tracker(tracker) }
    }

    async fn reader(&self) -> impl StorageReader + use<> {
        let (storage, tracker) = (self.tracked.clone(), Some(self.tracked.tracker.clone()));
        Skipping { storage, tracker, writer: None, refusal: None }
            .reader(&Context::default())
            .await
            .unwrap()
    }

    async fn can_prewrite(&self, start_version: u64) -> bool {
        let mutations = vec![Mutation { key: KEY.into(), ..Default::default() }];
        let primary_lock = KEY.into();
        let ask = PrewriteRequest { mutations, primary_lock, start_version, ..Default::default() };
        self.service.kv_prewrite(Request::new(ask)).await.unwrap().get_ref().errors.is_empty()
    }

    fn assert_few_moves(&self, call: &str) {
        let moves = self.disk.moves.swap(0, Relaxed);
        assert!(moves <= 3 * MIN_RECORDS_PER_RUN, "the {call} moved cursors {moves} times");
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn calls_do_not_slow_down_with_the_number_of_failed_transactions() {
    let store = TestStore::with_rollbacks(100_000).await;
    assert_eq!(newest_commit(&store.reader().await), 5);
    assert_eq!(store.disk.moves.swap(0, Relaxed), 100_001, "the first reader finds the run");
    assert!(!store.can_prewrite(10).await);
    assert!(store.disk.moves.swap(0, Relaxed) < 100_100, "the first writer finds its own run");
    // New transactions extend the run, and old ones start in its middle.
    for version in (1..500).flat_map(|n| [1_000_000 + n, 1_000 * n + 1]) {
        let get = GetRequest { key: KEY.into(), version, ..Default::default() };
        assert_eq!(store.service.kv_get(Request::new(get)).await.unwrap().get_ref().value, "value");
        store.assert_few_moves("get");
        for reverse in [false, true] {
            let scan = ScanRequest { limit: 9, version, reverse, ..Default::default() };
            let found = store.service.kv_scan(Request::new(scan)).await.unwrap();
            assert_eq!(found.get_ref().pairs.len(), 1);
            store.assert_few_moves("scan");
        }
        assert!(store.can_prewrite(version).await);
        store.assert_few_moves("prewrite");
        let keys = vec![KEY.into()];
        let rollback = BatchRollbackRequest { start_version: version, keys, context: None };
        store.service.kv_batch_rollback(Request::new(rollback)).await.unwrap();
        store.assert_few_moves("rollback");
        assert!(!store.can_prewrite(version).await, "{version} was rolled back");
        store.assert_few_moves("late prewrite");
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn calls_do_not_slow_down_with_the_number_of_transactions_that_only_lock() {
    let store = TestStore::with_rollbacks(500).await;
    let lock = |ts: u64| record(ts, &Write::new(WriteKind::Lock, (ts - 1).into(), None));
    write(&*store.tracked, (1..=10_000).map(|n| lock(10 * n + 5)).collect()).await;
    assert_eq!(newest_commit(&store.reader().await), 5);
    store.disk.moves.store(0, Relaxed);
    for version in (0..500).map(|n| 1_000_000 + 10 * n) {
        let get = GetRequest { key: KEY.into(), version, ..Default::default() };
        assert_eq!(store.service.kv_get(Request::new(get)).await.unwrap().get_ref().value, "value");
        store.assert_few_moves("get");
        let scan = ScanRequest { limit: 9, version, ..Default::default() };
        store.service.kv_scan(Request::new(scan)).await.unwrap();
        store.assert_few_moves("scan");
        let get_for_update = Request::new(pessimistic_lock(version, version));
        let locked = store.service.kv_pessimistic_lock(get_for_update).await.unwrap();
        assert_eq!(locked.get_ref().values, ["value"]);
        store.assert_few_moves("pessimistic lock");
        let unlock = Modify::Delete { cf: CF_LOCK, key: key::lock_key(KEY) };
        write(&*store.tracked, vec![unlock, lock(version + 1)]).await;
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_commit_inside_a_run_is_visible() {
    let store = TestStore::with_rollbacks(100).await;
    let earlier = store.reader().await;
    assert_eq!(newest_commit(&earlier), 5);
    write(&*store.tracked, commit(505)).await;
    assert_eq!(newest_commit(&earlier), 5, "this reader finds the outdated run again");
    assert_eq!(newest_commit(&store.reader().await), 505);
    assert!(!store.can_prewrite(501).await, "the commit is a conflict");
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_commit_that_lands_late_is_visible() {
    for outcome_is_unknown in [false, true] {
        let store = TestStore::with_rollbacks(100).await;
        let begun = InFlight::begin(&store.tracked.tracker, &Context::default(), &commit(505));
        let _in_flight = (!outcome_is_unknown).then_some(begun);
        assert_eq!(newest_commit(&store.reader().await), 5);
        write(&*store.disk, commit(505)).await;
        assert_eq!(newest_commit(&store.reader().await), 505);
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_commit_of_another_leader_is_visible() {
    let store = TestStore::with_rollbacks(100).await;
    assert_eq!(newest_commit(&store.reader().await), 5);
    write(&*store.disk, commit(505)).await;
    store.disk.term.store(2, Relaxed);
    assert_eq!(newest_commit(&store.reader().await), 505);
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_deleted_commit_stays_visible_to_earlier_readers() {
    let store = TestStore::with_rollbacks(100).await;
    write(&*store.tracked, commit(505)).await;
    let earlier = store.reader().await;
    let key = key::version_key(KEY, 505.into());
    write(&*store.tracked, vec![Modify::Delete { cf: CF_WRITE, key }]).await;
    assert_eq!(newest_commit(&store.reader().await), 5);
    assert_eq!(newest_commit(&earlier), 505);
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_region_is_read_only_when_the_safe_point_passes_a_record() {
    let store = TestStore::with_rollbacks(2).await;
    let mut sweeper = Sweeper::new(store.txn.clone(), store.tracked.tracker.clone());
    // Returns whether the region was read, and the number of remaining records.
    let mut sweep = async |term: u64, safe_point: u64| {
        store.disk.readers.store(0, Relaxed);
        sweeper.sweep(vec![(Context::default(), term)], safe_point.into()).await;
        let reader = store.disk.data.reader(&Context::default()).await.unwrap();
        let records = commands::mvcc_info(&MvccReader::new(&reader), KEY).unwrap().writes;
        (store.disk.readers.load(Relaxed) > 0, records.len())
    };
    assert_eq!(sweep(1, 10).await, (true, 2));
    assert_eq!(sweep(1, 19).await, (false, 2));
    assert_eq!(sweep(1, 20).await, (true, 1));
    write(&*store.tracked, commit(50)).await;
    assert_eq!(sweep(1, 49).await, (false, 2));
    assert_eq!(sweep(1, 50).await, (true, 1));
    assert_eq!(sweep(1, 60).await, (false, 1));
    write(&*store.disk, commit(70)).await;
    assert_eq!(sweep(3, 80).await, (true, 1), "another leader has written");
}
