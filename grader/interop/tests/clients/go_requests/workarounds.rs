//! A workaround applies to the client that needs it, and the others get TiKV's answer.

use interop::pd::{Pd, endpoint};
use proto::kvrpcpb::{
    CheckTxnStatusRequest, GetRequest, Op, PessimisticRollbackRequest, PrewriteRequest,
    ResolveLockRequest, ScanRequest,
};
use proto::tikvpb::tikv_client::TikvClient;

use super::{RUST, Store, lock, mutation, prewrite};

const GO: &str = "grpc-go/1.63.2";
const JAVA: &str = "grpc-java-netty/1.48.0";

/// Creates the prewrite of a key that was inserted and deleted again.
fn check(key: &str, start: u64) -> PrewriteRequest {
    prewrite(mutation(Op::CheckNotExists, &key.to_owned().into()), start)
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_rust_client_gets_a_lock_on_a_checked_key() {
    let mut store = Store::start().await;
    for agent in [GO, JAVA, RUST] {
        store.calls = store.connect_as(agent).await;
        let start = store.now().await;
        assert_eq!(store.prewrite(&check(agent, start)).await.errors, []);
    }
    // Our own client sends tonic's own user agent.
    store.calls = TikvClient::new(endpoint(&store.server.addr).connect().await.unwrap());
    let start = store.now().await;
    assert_eq!(store.prewrite(&check("ours", start)).await.errors, []);
    assert_eq!(store.locked_keys().await, [RUST]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checked_key_that_exists_still_refuses_the_rust_client() {
    let mut store = Store::start().await;
    store.write("taken", "old").await;
    store.calls = store.connect_as(RUST).await;
    let start = store.now().await;
    let errors = store.prewrite(&check("taken", start)).await.errors;
    assert!(matches!(&errors[..], [error] if error.already_exist.is_some()), "{errors:?}");
    assert!(store.locked_keys().await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_check_of_the_rust_client_gets_its_first_answer() {
    let mut store = Store::start().await;
    store.calls = store.connect_as(RUST).await;
    let modes = [("two phases", false, false), ("async", true, false), ("one phase", false, true)];
    for (key, use_async_commit, try_one_pc) in modes {
        let start = store.now().await;
        let request = PrewriteRequest { use_async_commit, try_one_pc, ..check(key, start) };
        let first = store.prewrite(&request).await;
        assert_eq!(first.errors, [], "{key}");
        assert_eq!(store.prewrite(&request).await, first, "{key}");

        if !try_one_pc {
            let commit_ts = if use_async_commit { first.min_commit_ts } else { store.now().await };
            store.commit(&key.into(), start, commit_ts).await;
        }
        assert_eq!(store.get(&key.into()).await, "", "{key}");
        store.write(key, "of the next transaction").await;
        let next = store.now().await;
        assert_eq!(store.lock(lock(Op::PessimisticLock, &[key.into()], next)).await, "");
        assert_eq!(store.prewrite(&request).await, first, "{key}, after other transactions");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gc_of_the_rust_client_never_hears_that_an_async_commit_is_alive() {
    let mut store = Store::start().await;
    let (mut go, mut rust) = (store.connect_as(GO).await, store.connect_as(RUST).await);
    // A lock that never expires is not finished, like one whose other regions are silent.
    for (key, lock_ttl, can_be_finished) in [("usual", 3_000, true), ("endless", u64::MAX, false)] {
        let lock_ts = store.now().await;
        let put = prewrite(mutation(Op::Put, &key.into()), lock_ts);
        store.prewrite(&PrewriteRequest { use_async_commit: true, lock_ttl, ..put }).await;
        let ask = CheckTxnStatusRequest {
            primary_key: key.into(),
            lock_ts,
            current_ts: u64::MAX,
            rollback_if_not_exist: true,
            ..Default::default()
        };
        let status = rust.kv_check_txn_status(ask.clone()).await.unwrap().into_inner();
        let must_retry = status.region_error.is_some_and(|error| error.stale_command.is_some());
        assert_eq!((status.commit_version > 0, must_retry), (can_be_finished, !can_be_finished));
        let status = go.kv_check_txn_status(ask).await.unwrap().into_inner();
        assert_eq!((status.region_error, status.lock_info.is_none()), (None, can_be_finished));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_three_calls_of_the_java_client_may_name_another_store() {
    let store = Store::start().await;
    let (_, mut context) = Pd::connect(&store.server.pd_addr).await.leader(b"").await.unwrap();
    context.peer.as_mut().unwrap().store_id += 1;
    let (context, version) = (Some(context), store.now().await);
    let scan = ScanRequest { context: context.clone(), version, limit: 1, ..Default::default() };
    let start_version = version;
    let resolve =
        ResolveLockRequest { context: context.clone(), start_version, ..Default::default() };
    let release = PessimisticRollbackRequest {
        context: context.clone(),
        start_version,
        keys: vec!["key".into()],
        ..Default::default()
    };
    let get = GetRequest { context, key: "key".into(), version, ..Default::default() };
    for agent in [GO, JAVA, RUST] {
        let mut calls = store.connect_as(agent).await;
        let errors = [
            calls.kv_scan(scan.clone()).await.unwrap().into_inner().region_error,
            calls.kv_resolve_lock(resolve.clone()).await.unwrap().into_inner().region_error,
            calls.kv_pessimistic_rollback(release.clone()).await.unwrap().into_inner().region_error,
            calls.kv_get(get.clone()).await.unwrap().into_inner().region_error,
        ];
        let mismatches = errors.map(|error| error.map(|error| error.store_not_match.is_some()));
        let of_three = (agent != JAVA).then_some(true);
        assert_eq!(mismatches, [of_three, of_three, of_three, Some(true)], "{agent}");
    }
}
