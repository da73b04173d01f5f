//! The receiver is the log: it refuses a batch whose entry would be larger than 8 MiB.
//!
//! These tests need no cluster. [`Logged`] keeps its data in memory and checks each batch with the
//! same function as a leader.

mod client;

use std::sync::{Arc, Mutex};

use proto::kvrpcpb::{
    BatchRollbackRequest, Context, GcRequest, PessimisticRollbackRequest, ResolveLockRequest,
    ScanLockRequest, TxnInfo,
};
use proto::metapb::{Peer, PeerRole, RegionEpoch};
use proto::raft_cmdpb::RaftRequestHeader;
use raftkv::cmd;
use standalone::engine::{CF_WRITE, Direction};
use standalone::latches::Latches;
use standalone::storage::{MAX_BATCH_LEN, MemReader, MemStorage};
use standalone::{Modify, Result, Storage, StorageReader as _};

use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn, Record, Write, WriteKind, key};
use crate::server::TokioTimer;
use crate::{Concurrency, Error, TimeStamp, TxnApi};

/// The transaction in most of these tests.
const START: TimeStamp = TimeStamp::new(10);
const COMMIT: TimeStamp = TimeStamp::new(20);

/// A storage that refuses the same batches as a region's leader.
#[derive(Default)]
struct Logged {
    data: MemStorage,
    /// The first key of each log entry.
    entries: Mutex<Vec<Vec<u8>>>,
}

/// Returns a header whose numbers have the longest possible encoding.
fn header() -> RaftRequestHeader {
    let peer = Peer { id: u64::MAX, store_id: u64::MAX, role: PeerRole::Learner.into() };
    RaftRequestHeader {
        region_id: u64::MAX,
        peer: Some(peer),
        region_epoch: Some(RegionEpoch { conf_ver: u64::MAX, version: u64::MAX }),
        term: u64::MAX,
        ..Default::default()
    }
}

impl Storage for Logged {
    type Reader = MemReader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        cmd::encode(&cmd::write_request(header(), batch.clone()))?;
        if let Some(Modify::Put { key, .. } | Modify::Delete { key, .. }) = batch.first() {
            self.entries.lock().unwrap().push(key.clone());
        }
        self.data.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> Result<MemReader> {
        self.data.reader(context).await
    }
}

/// A store and its storage.
struct Store {
    api: TxnApi<Logged>,
    logged: Arc<Logged>,
}

impl Store {
    fn new() -> Store {
        let logged = Arc::new(Logged::default());
        let (latches, concurrency) = (Latches::new(), Concurrency::new());
        let api = TxnApi::new(logged.clone(), latches, concurrency, Arc::new(TokioTimer));
        Store { api, logged }
    }

    /// Writes data without the log.
    async fn load(&self, batch: Vec<Modify>) {
        self.logged.data.write(&Context::default(), batch).await.unwrap();
    }

    /// Locks these keys for the transaction [`START`].
    async fn lock(&self, kind: LockKind, keys: &[Vec<u8>], value: &[u8]) {
        let mut lock = Lock::new(kind, &keys[0], START, 3_000);
        lock.short_value = (kind == LockKind::Put).then(|| value.to_vec());
        let mut txn = MvccTxn::new(START);
        for key in keys {
            txn.put_lock(key, &lock);
        }
        self.load(txn.into_modifies()).await;
    }

    /// Returns the number of locked keys.
    async fn locks(&self) -> usize {
        let request = ScanLockRequest { max_version: u64::MAX, ..Default::default() };
        self.api.kv_scan_lock(request).await.unwrap().locks.len()
    }

    /// Returns the state of the transaction [`START`] on a key.
    async fn record(&self, key: &[u8]) -> Record {
        let reader = self.logged.reader(&Context::default()).await.unwrap();
        MvccReader::new(&reader).find_record(key, START).unwrap()
    }

    async fn is_committed(&self, key: &[u8]) -> bool {
        matches!(self.record(key).await, Record::Committed { commit_ts: COMMIT, .. })
    }

    /// Returns the number of log entries so far. Checks that there is more than one.
    fn entries(&self) -> usize {
        let entries = self.logged.entries.lock().unwrap().len();
        assert!(entries > 1, "this test needs data for more than one entry");
        entries
    }
}

/// Returns `count` keys of `len` bytes each.
fn keys(count: usize, len: usize) -> Vec<Vec<u8>> {
    (0..count).map(|n| format!("{n:0len$}").into_bytes()).collect()
}

fn bytes(keys: &[Vec<u8>]) -> Vec<prost::bytes::Bytes> {
    keys.iter().map(|key| key.clone().into()).collect()
}

/// `Modify::entry_len` is an upper bound: a batch at the limit is accepted, whatever changes it
/// contains.
#[test]
fn a_batch_at_the_limit_makes_an_entry_that_is_taken() {
    let put = |len: usize| Modify::Put { cf: "default", key: vec![1; 9], value: vec![2; len] };
    let delete = || Modify::Delete { cf: "default", key: vec![3; 200] };
    let range = standalone::keys::KeyRange { start: vec![4; 9_000], end: vec![5; 9_000] };
    let cut = || Modify::DeleteRange { cf: "default", range: range.clone() };
    for change in [put(0), put(100), put(20_000), put(3 << 20), delete(), cut()] {
        let mut batch = vec![change.clone(); MAX_BATCH_LEN / change.entry_len()];
        let rest = MAX_BATCH_LEN - batch.iter().map(Modify::entry_len).sum::<usize>();
        batch.extend((rest > put(0).entry_len()).then(|| put(rest - put(0).entry_len())));
        assert!(
            cmd::encode(&cmd::write_request(header(), batch)).is_ok(),
            "{}",
            change.entry_len()
        );
    }
}

/// A client has committed the primary key and died before it committed the other keys. The client
/// that finds their locks sends one ResolveLock and then expects the region to have no more of
/// them.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn all_locks_of_a_region_are_resolved_before_the_answer() {
    for (count, len, value) in [(97_000, 16, 0), (28_800, 16, 200), (1_500, 4_000, 0)] {
        let (store, keys) = (Store::new(), keys(count, len));
        store.lock(LockKind::Put, &keys, &vec![7; value]).await;
        let request = ResolveLockRequest {
            start_version: START.get(),
            commit_version: COMMIT.get(),
            ..Default::default()
        };
        store.api.kv_resolve_lock(request).await.unwrap();
        assert_eq!(store.locks().await, 0, "{count} keys with {len} bytes");
        for key in [&keys[0], &keys[count / 2], &keys[count - 1]] {
            assert!(store.is_committed(key).await);
        }
        store.entries();
    }
}

/// The same holds for requests that name the keys, and for requests that list several transactions.
/// The locks of other transactions stay.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn each_form_of_resolve_lock_is_written_in_portions() {
    let info = TxnInfo { txn: START.get(), status: 0 };
    let all = keys(1_500, 4_000);
    let named =
        ResolveLockRequest { start_version: START.get(), keys: bytes(&all), ..Default::default() };
    let listed = ResolveLockRequest { txn_infos: vec![info], ..Default::default() };
    for request in [named, listed] {
        let store = Store::new();
        store.lock(LockKind::Put, &all, b"v").await;
        let mut other = MvccTxn::new(TimeStamp::new(11));
        other.put_lock(b"1 is between them", &Lock::new(LockKind::Put, b"p", other.start_ts, 0));
        store.load(other.into_modifies()).await;
        store.api.kv_resolve_lock(request).await.unwrap();
        assert_eq!(store.locks().await, 1, "only the lock of the other transaction is left");
        assert_eq!(store.record(&all[1_499]).await, Record::RolledBack);
        store.entries();
    }
}

/// A rollback of many keys is refused as a whole if one of them is committed, even if it needs
/// several log entries.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_large_rollback_is_all_or_nothing() {
    let (store, keys) = (Store::new(), keys(1_500, 4_000));
    let request = BatchRollbackRequest {
        start_version: START.get(),
        keys: bytes(&keys),
        ..Default::default()
    };
    store.lock(LockKind::Put, &keys[..1_499], b"v").await;
    let mut txn = MvccTxn::new(START);
    txn.put_write(&keys[1_499], COMMIT, &Write::new(WriteKind::Put, START, Some(b"v".to_vec())));
    store.load(txn.into_modifies()).await;
    let refused = store.api.kv_batch_rollback(request.clone()).await;
    assert!(matches!(&refused, Err(Error::Key(why)) if !why.abort.is_empty()), "{refused:?}");
    assert_eq!(store.locks().await, 1_499);

    let mut txn = MvccTxn::new(START);
    txn.delete_write(&keys[1_499], COMMIT);
    store.load(txn.into_modifies()).await;
    store.api.kv_batch_rollback(request).await.unwrap();
    assert_eq!(store.locks().await, 0);
    assert_eq!(store.record(&keys[1_499]).await, Record::RolledBack);
    store.entries();
}

/// Once all keys of an async-commit transaction are locked, any client may commit it. So a rollback
/// that needs several log entries starts with the primary. Without the primary lock, no client can
/// commit a transaction that is half rolled back.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_large_rollback_begins_with_the_async_primary() {
    let (store, keys) = (Store::new(), keys(1_500, 4_000));
    let primary = keys.last().unwrap();
    let mut lock = Lock::new(LockKind::Put, primary, START, 3_000);
    (lock.use_async_commit, lock.short_value) = (true, Some(b"v".to_vec()));
    let mut txn = MvccTxn::new(START);
    for key in &keys {
        txn.put_lock(key, &lock);
    }
    store.load(txn.into_modifies()).await;
    let start_version = START.get();
    let request = BatchRollbackRequest { start_version, keys: bytes(&keys), ..Default::default() };
    store.api.kv_batch_rollback(request).await.unwrap();
    assert_eq!(store.locks().await, 0);
    store.entries();
    let first = store.logged.entries.lock().unwrap()[0].clone();
    assert_eq!(first, key::lock_key(primary), "the first entry contains the primary");
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn many_pessimistic_locks_are_released() {
    let (store, keys) = (Store::new(), keys(2_000, 8_000));
    store.lock(LockKind::Pessimistic, &keys, b"").await;
    let request = PessimisticRollbackRequest {
        start_version: START.get(),
        for_update_ts: START.get(),
        keys: bytes(&keys),
        ..Default::default()
    };
    store.api.kv_pessimistic_rollback(request).await.unwrap();
    assert_eq!(store.locks().await, 0);
    store.entries();
}

/// Garbage collection also writes its deletions in several log entries. The version that a reader
/// at the safe point sees stays.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn keys_with_many_versions_are_collected() {
    for (keys, versions) in [(keys(20, 16), 11_500), (keys(3, 8_000), 600)] {
        let store = Store::new();
        for key in &keys {
            for ts in 1..=versions {
                let start = TimeStamp::new(10 * ts);
                let mut txn = MvccTxn::new(start);
                let value = Some(ts.to_string().into_bytes());
                txn.put_write(key, start.next(), &Write::new(WriteKind::Put, start, value));
                store.load(txn.into_modifies()).await;
            }
        }
        let safe_point = 10 * versions + 5;
        store.api.kv_gc(GcRequest { safe_point, ..Default::default() }).await.unwrap();
        let reader = store.logged.reader(&Context::default()).await.unwrap();
        let mut cursor =
            reader.iter_cf(CF_WRITE, key::range(b"", b""), Direction::Forward).unwrap();
        let mut left = 0;
        while cursor.advance().unwrap() {
            let (_, commit_ts) = key::key_of_version(cursor.key()).unwrap();
            assert_eq!(commit_ts.get(), 10 * versions + 1, "only the newest version is left");
            left += 1;
        }
        assert_eq!(left, keys.len());
        store.entries();
    }
}
