//! Sends requests as the official Go client does after a fault, and checks TiKV's answers. The
//! Rust client and our own never send them. Some tests repeat a request as another client.

mod cluster;
mod java;
mod locks;
mod primaries;
mod reads;
mod status;
mod workarounds;

use interop::pd::endpoint;
use interop::server::Server;
use prost::bytes::Bytes;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckTxnStatusRequest, CleanupRequest,
    CommitRequest, GetRequest, Mutation, MvccGetByKeyRequest, MvccInfo, Op, PessimisticLockRequest,
    PessimisticRollbackRequest, PrewriteRequest, PrewriteResponse, ScanLockRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::raw::MAX_KEY_LEN;
use tikv_client::{TimestampExt as _, TransactionClient};
use tonic::transport::Channel;

/// The numbers of kvproto's `Op::SharedLock` and `Op::SharedPessimisticLock`.
const SHARED_LOCK: i32 = 7;
const SHARED_PESSIMISTIC_LOCK: i32 = 8;

/// The user agents of the official clients.
pub(super) const RUST: &str = "tonic/0.10.2";
pub(super) const GO: &str = "grpc-go/1.63.2";
pub(super) const JAVA: &str = "grpc-java-netty/1.48.0";

/// A server with one store, and a source of timestamps.
struct Store {
    calls: TikvClient<Channel>,
    oracle: TransactionClient,
    server: Server,
}

fn mutation(op: impl Into<i32>, key: &Bytes) -> Mutation {
    Mutation { op: op.into(), key: key.clone(), value: "new".into(), ..Default::default() }
}

/// Creates the prewrite of a transaction whose primary is its only key.
fn prewrite(mutation: Mutation, start_version: u64) -> PrewriteRequest {
    let (primary_lock, mutations) = (mutation.key.clone(), vec![mutation]);
    PrewriteRequest {
        mutations,
        primary_lock,
        start_version,
        lock_ttl: 3_000,
        ..Default::default()
    }
}

fn lock(op: impl Into<i32> + Copy, keys: &[Bytes], start_version: u64) -> PessimisticLockRequest {
    PessimisticLockRequest {
        mutations: keys.iter().map(|key| mutation(op, key)).collect(),
        primary_lock: keys[0].clone(),
        start_version,
        for_update_ts: start_version,
        lock_ttl: 3_000,
        ..Default::default()
    }
}

impl Store {
    async fn start() -> Store {
        let server = Server::playground(None);
        let channel = endpoint(&server.addr).user_agent("grpc-go").unwrap();
        let calls = TikvClient::new(channel.connect().await.unwrap());
        let oracle = TransactionClient::new(vec![&server.pd_addr]).await.unwrap();
        Store { calls, oracle, server }
    }

    /// Opens another connection, whose user agent begins with `agent`.
    async fn connect_as(&self, agent: &str) -> TikvClient<Channel> {
        let channel = endpoint(&self.server.addr).user_agent(agent).unwrap();
        TikvClient::new(channel.connect().await.unwrap())
    }

    async fn now(&self) -> u64 {
        self.oracle.current_timestamp().await.unwrap().version()
    }

    async fn prewrite(&mut self, request: &PrewriteRequest) -> PrewriteResponse {
        self.calls.kv_prewrite(request.clone()).await.unwrap().into_inner()
    }

    /// Returns the `abort` of a lock request, or an empty text if it succeeds.
    async fn lock(&mut self, request: PessimisticLockRequest) -> String {
        let mut errors = self.calls.kv_pessimistic_lock(request).await.unwrap().into_inner().errors;
        errors.pop().map_or_else(String::new, |error| format!("refused: {}", error.abort))
    }

    async fn commit(&mut self, key: &Bytes, start_version: u64, commit_version: u64) {
        let keys = vec![key.clone()];
        let request = CommitRequest { context: None, keys, start_version, commit_version };
        assert_eq!(self.calls.kv_commit(request).await.unwrap().into_inner().error, None);
    }

    /// Commits a value in a transaction of its own, and returns the commit timestamp.
    async fn write(&mut self, key: &str, value: &str) -> u64 {
        let (key, start) = (Bytes::from(key.to_owned()), self.now().await);
        let put = Mutation { value: value.to_owned().into(), ..mutation(Op::Put, &key) };
        assert_eq!(self.prewrite(&prewrite(put, start)).await.errors, []);
        let commit_ts = self.now().await;
        self.commit(&key, start, commit_ts).await;
        commit_ts
    }

    /// Reads a key now. Later commits that the store chooses are above this read.
    async fn get(&mut self, key: &Bytes) -> Bytes {
        let request =
            GetRequest { key: key.clone(), version: self.now().await, ..Default::default() };
        let answer = self.calls.kv_get(request).await.unwrap().into_inner();
        assert_eq!(answer.error, None);
        answer.value
    }

    async fn locked_keys(&mut self) -> Vec<Bytes> {
        let request = ScanLockRequest { max_version: self.now().await, ..Default::default() };
        let locks = self.calls.kv_scan_lock(request).await.unwrap().into_inner().locks;
        locks.into_iter().map(|lock| lock.key).collect()
    }
}

/// An answer of 0 makes the client commit in two phases, at a new timestamp. But a reader may
/// already have committed some keys at the timestamp that the lost answer had promised.
#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_prewrite_gets_its_first_timestamp_even_after_max_commit_ts() {
    let mut store = Store::start().await;
    let cases = [
        ("locked", Op::Put, false),
        ("committed", Op::Put, false),
        ("only checked", Op::CheckNotExists, false),
        ("one phase", Op::Put, true),
    ];
    for (name, op, try_one_pc) in cases {
        let (key, start) = (Bytes::from(name), store.now().await);
        let request = PrewriteRequest {
            use_async_commit: true,
            try_one_pc,
            max_commit_ts: store.now().await,
            ..prewrite(mutation(op, &key), start)
        };
        let lost = store.prewrite(&request).await;
        assert!(lost.min_commit_ts.max(lost.one_pc_commit_ts) > start, "{name}: {lost:?}");
        if name == "committed" {
            store.commit(&key, start, lost.min_commit_ts).await;
        }
        store.get(&"another key".into()).await;
        assert_eq!(store.prewrite(&request).await, lost, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_lock_after_max_commit_ts_makes_the_transaction_an_ordinary_one() {
    let mut store = Store::start().await;
    let (early, late, start) = (Bytes::from("early"), Bytes::from("late"), store.now().await);
    let mut request = PrewriteRequest {
        use_async_commit: true,
        max_commit_ts: store.now().await,
        ..prewrite(mutation(Op::Put, &early), start)
    };
    assert!(store.prewrite(&request).await.min_commit_ts > start);
    store.get(&"another key".into()).await;
    request.mutations.push(mutation(Op::Put, &late));
    for _ in 0..2 {
        assert_eq!(store.prewrite(&request).await, PrewriteResponse::default());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_put_or_a_delete_changes_a_value() {
    let (mut store, key) = (Store::start().await, Bytes::from("key"));
    let start = store.now().await;
    store.prewrite(&prewrite(mutation(Op::Put, &key), start)).await;
    store.commit(&key, start, store.now().await).await;

    // A shared lock is served as an exclusive one.
    let start = store.now().await;
    let keys = std::slice::from_ref(&key);
    assert_eq!(store.lock(lock(SHARED_PESSIMISTIC_LOCK, keys, start)).await, "");
    let shared = Mutation { value: Bytes::new(), ..mutation(SHARED_LOCK, &key) };
    let request = PrewriteRequest { for_update_ts: start, ..prewrite(shared, start) };
    assert_eq!(store.prewrite(&request).await.errors, []);
    store.commit(&key, start, store.now().await).await;
    assert_eq!(store.get(&key).await, "new");

    let others =
        [(3, "Rollback"), (5, "PessimisticLock"), (8, "SharedPessimisticLock"), (99, "99")];
    for (op, name) in others {
        let errors = store.prewrite(&prewrite(mutation(op, &key), store.now().await)).await.errors;
        assert!(errors.first().is_some_and(|e| e.abort.contains(name)), "{name}: {errors:?}");
    }
    let unknown = store.lock(lock(99, keys, store.now().await)).await;
    assert!(unknown.contains("99"), "{unknown}");
    assert_eq!(store.locked_keys().await, [] as [Bytes; 0]);
}

/// The client does this when it finds a second expired lock of one transaction in a region.
#[tokio::test(flavor = "multi_thread")]
async fn a_pessimistic_rollback_without_keys_releases_all_locks_of_its_transaction() {
    let mut store = Store::start().await;
    let (start, other) = (store.now().await, store.now().await);
    // A store searches 4,096 locks at a time.
    let many: Vec<Bytes> = (0..5_000).map(|n| format!("key {n:04}").into()).collect();
    assert_eq!(store.lock(lock(Op::PessimisticLock, &many, start)).await, "");
    let kept = ["later attempt", "other transaction", "prewritten"].map(Bytes::from);
    let later = lock(Op::PessimisticLock, &kept[..1], start);
    assert_eq!(store.lock(PessimisticLockRequest { for_update_ts: other, ..later }).await, "");
    assert_eq!(store.lock(lock(Op::PessimisticLock, &kept[1..2], other)).await, "");
    assert_eq!(store.prewrite(&prewrite(mutation(Op::Put, &kept[2]), start)).await.errors, []);

    let (start_version, for_update_ts) = (start, start);
    let all = PessimisticRollbackRequest { start_version, for_update_ts, ..Default::default() };
    assert_eq!(store.calls.kv_pessimistic_rollback(all).await.unwrap().into_inner().errors, []);
    let left = store.locked_keys().await;
    assert!(left == kept, "{} keys are locked, the first is {:?}", left.len(), left.first());
}

/// Keys that no transaction may lock: one that is too long, and one in the empty last region.
fn invalid_keys() -> [Bytes; 2] {
    [vec![b'k'; MAX_KEY_LEN + 1].into(), vec![0xff; 8].into()]
}

/// Such a lock would send every reader to a key whose region refuses it.
#[tokio::test(flavor = "multi_thread")]
async fn no_lock_may_name_an_invalid_key() {
    let (mut store, key) = (Store::start().await, Bytes::from("key"));
    for invalid in invalid_keys() {
        let start = store.now().await;
        let valid = prewrite(mutation(Op::Put, &key), start);
        let secondaries = vec![invalid.clone()];
        let requests = [
            PrewriteRequest { primary_lock: invalid.clone(), ..valid.clone() },
            PrewriteRequest { use_async_commit: true, secondaries, ..valid },
        ];
        for request in requests {
            let errors = store.prewrite(&request).await.errors;
            assert!(errors.first().is_some_and(|error| !error.abort.is_empty()), "{errors:?}");
        }
        let valid = lock(Op::PessimisticLock, std::slice::from_ref(&key), start);
        assert_ne!(store.lock(PessimisticLockRequest { primary_lock: invalid, ..valid }).await, "");
    }
    assert_eq!(store.locked_keys().await, [] as [Bytes; 0]);
}

/// The client rolls back its primary first, and stops if that fails. And data from an earlier
/// release may have locks that name an invalid key.
#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_key_counts_as_rolled_back_and_gets_no_record() {
    let (mut store, key) = (Store::start().await, Bytes::from("key"));
    for invalid in invalid_keys() {
        let start_version = store.now().await;
        store.prewrite(&prewrite(mutation(Op::Put, &key), start_version)).await;
        let (calls, keys) = (&mut store.calls, vec![key.clone(), invalid.clone()]);

        let (primary_key, lock_ts) = (invalid.clone(), start_version);
        let ask = CheckTxnStatusRequest { primary_key, lock_ts, ..Default::default() };
        let status = calls.kv_check_txn_status(ask).await.unwrap().into_inner();
        assert_eq!((status.error, status.lock_ttl, status.commit_version), (None, 0, 0));
        let ask = CheckSecondaryLocksRequest { context: None, keys: keys.clone(), start_version };
        let found = calls.kv_check_secondary_locks(ask).await.unwrap().into_inner();
        assert_eq!((found.error, found.locks.len(), found.commit_ts), (None, 0, 0));
        let ask = CleanupRequest { key: invalid.clone(), start_version, ..Default::default() };
        assert_eq!(calls.kv_cleanup(ask).await.unwrap().into_inner().error, None);
        let ask = BatchRollbackRequest { keys, start_version, ..Default::default() };
        assert_eq!(calls.kv_batch_rollback(ask).await.unwrap().into_inner().error, None);

        let ask = MvccGetByKeyRequest { context: None, key: invalid };
        let stored = calls.mvcc_get_by_key(ask).await.unwrap().into_inner().info;
        assert_eq!(stored.unwrap_or_default(), MvccInfo::default());
        assert_eq!(store.locked_keys().await, [] as [Bytes; 0]);
    }
}
