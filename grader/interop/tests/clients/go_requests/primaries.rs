//! Each client's calls reach the rules that keep a transaction whole. `stories` in
//! `grader/oracle/tests/clients` tests the rules themselves.

use interop::pd::endpoint;
use interop::wait::until;
use prost::bytes::Bytes;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckTxnStatusRequest, CleanupRequest,
    CommitRequest, GetRequest, Op, PessimisticRollbackRequest, PrewriteRequest, ResolveLockRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{CheckLevel, TimestampExt as _, TransactionOptions};

use super::{GO, RUST, Store, lock, mutation, prewrite};
use crate::cluster::txn_cluster::cluster::Cluster;

/// A minute, as a difference of timestamps.
const MINUTE: u64 = 60_000 << 18;

/// Sends a request to the leader of the only region until it is answered, as a client does.
macro_rules! ask {
    ($cluster:expr, $store:expr, $call:ident, $request:expr) => {
        until(stringify!($call), async || {
            let mut request = $request.clone();
            request.context = Some($cluster.leader("a").await?.1);
            let answer = $store.clone().$call(request).await.ok()?.into_inner();
            answer.region_error.is_none().then_some(answer)
        })
        .await
    };
}

/// A store of a cluster asks even its own keys through its service.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_of_a_cluster_asks_the_primary_of_a_lock() {
    let cluster = Cluster::of(1, "info").await;
    let (client, (_, address)) = (cluster.client().await, cluster.stores().await.remove(0));
    let now = async || client.current_timestamp().await.unwrap().version();
    let connect =
        |agent| TikvClient::new(endpoint(&address).user_agent(agent).unwrap().connect_lazy());
    let (go, rust) = (connect(GO), connect(RUST));
    let begin = async |primary: &'static str, secondary: &'static str, use_async_commit| {
        let mut request = prewrite(mutation(Op::Put, &primary.into()), now().await);
        request.mutations.push(mutation(Op::Put, &secondary.into()));
        let secondaries = vec![secondary.into()];
        let request = PrewriteRequest {
            use_async_commit,
            secondaries,
            for_update_ts: request.start_version,
            pessimistic_actions: vec![0, 0],
            ..request
        };
        assert_eq!(ask!(cluster, go, kv_prewrite, request).errors, []);
        request.start_version
    };
    let status = async |primary: &'static str, lock_ts| {
        let request =
            CheckTxnStatusRequest { primary_key: primary.into(), lock_ts, ..Default::default() };
        ask!(cluster, go, kv_check_txn_status, request)
    };

    let (start_version, commit_version) = (begin("a", "b", false).await, now().await);
    let commit =
        CommitRequest { context: None, keys: vec!["a".into()], start_version, commit_version };
    assert_eq!(ask!(cluster, go, kv_commit, commit).error, None);
    let rollback = BatchRollbackRequest { context: None, keys: vec!["b".into()], start_version };
    let refusal = ask!(cluster, rust, kv_batch_rollback, rollback).error.unwrap_or_default();
    assert!(refusal.abort.contains("has committed a"), "{refusal:?}");
    let cleanup = CleanupRequest { key: "b".into(), start_version, ..Default::default() };
    assert_eq!(ask!(cluster, rust, kv_cleanup, cleanup).commit_version, commit_version);
    let resolve = ResolveLockRequest { start_version, ..Default::default() };
    assert_eq!(ask!(cluster, go, kv_resolve_lock, resolve).error, None);
    let get = GetRequest { key: "b".into(), version: now().await, ..Default::default() };
    assert_eq!(ask!(cluster, go, kv_get, get).value, "new");

    // An owner's rollback through Go does not go to the primary.
    let start_version = begin("c", "d", false).await;
    let rollback = BatchRollbackRequest { context: None, keys: vec!["d".into()], start_version };
    assert_eq!(ask!(cluster, go, kv_batch_rollback, rollback).error, None);
    assert_ne!(status("c", start_version).await.lock_ttl, 0);

    let start_version = begin("e", "f", true).await;
    let check = CheckSecondaryLocksRequest { context: None, keys: vec!["f".into()], start_version };
    let locks = ask!(cluster, go, kv_check_secondary_locks, check).locks;
    assert_eq!(status("e", start_version).await.commit_version, locks[0].min_commit_ts);
}

/// The rival is a minute ahead, so the lock has expired for it.
#[tokio::test(flavor = "multi_thread")]
async fn the_rust_client_cannot_write_a_key_whose_lock_it_has_lost() {
    let mut store = Store::start().await;
    for key in ["primary", "secondary"] {
        let options = TransactionOptions::default().drop_check(CheckLevel::None);
        let mut txn = store.oracle.begin_with_options(options).await.unwrap();
        let start = txn.start_timestamp().version();
        txn.get_for_update(key.to_owned()).await.unwrap();
        if key == "primary" {
            let ask = CheckTxnStatusRequest {
                primary_key: key.into(),
                lock_ts: start,
                current_ts: start + MINUTE,
                resolving_pessimistic_lock: true,
                ..Default::default()
            };
            store.calls.kv_check_txn_status(ask).await.unwrap();
        } else {
            store.calls.kv_pessimistic_rollback(release(key, start)).await.unwrap();
        }
        store.write(key, "of the rival").await;
        let error = txn.put(key.to_owned(), "of the owner").await.unwrap_err();
        assert!(format!("{error:?}").contains("SelfRolledBack"), "{key}: {error:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rust_client_may_lock_a_key_that_it_has_released() {
    let mut store = Store::start().await;
    store.calls = store.connect_as(RUST).await;
    let start = store.now().await;
    let request = lock(Op::PessimisticLock, &[Bytes::from("key")], start);
    assert_eq!(store.lock(request.clone()).await, "");
    store.calls.kv_pessimistic_rollback(release("key", start)).await.unwrap();
    assert!(store.locked_keys().await.is_empty());
    assert_eq!(store.lock(request).await, "");
}

fn release(key: &'static str, start_version: u64) -> PessimisticRollbackRequest {
    let keys = vec![key.into()];
    PessimisticRollbackRequest { context: None, start_version, for_update_ts: u64::MAX, keys }
}
