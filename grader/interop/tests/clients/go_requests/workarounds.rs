//! A workaround applies to the client that needs it, and the others get TiKV's answer.

use prost::bytes::Bytes;
use proto::kvrpcpb::{CheckTxnStatusRequest, Op, PrewriteRequest};

use super::{GO, JAVA, RUST, Store, lock, mutation, prewrite};

/// The user agents of the Rust client's main branch, and of SurrealDB's fork.
const NEWER_RUST: [&str; 2] = ["tonic/0.12.3", "tonic/0.14.2"];

/// Creates the prewrite of a key that was inserted and deleted again.
fn check(key: &str, start: u64) -> PrewriteRequest {
    prewrite(mutation(Op::CheckNotExists, &key.to_owned().into()), start)
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_rust_client_gets_a_lock_on_a_checked_key() {
    let mut store = Store::start().await;
    for agent in [GO, JAVA, RUST].into_iter().chain(NEWER_RUST) {
        store.calls = store.connect_as(agent).await;
        let start = store.now().await;
        assert_eq!(store.prewrite(&check(agent, start)).await.errors, []);
    }
    assert_eq!(store.locked_keys().await, [RUST, NEWER_RUST[0], NEWER_RUST[1]]);
}

/// The program names the key neither as its primary nor as a secondary, and never commits it.
#[tokio::test(flavor = "multi_thread")]
async fn the_lock_on_a_checked_key_does_not_harm_a_correct_program() {
    let mut store = Store::start().await;
    store.calls = store.connect_as(NEWER_RUST[1]).await;
    // An async commit is acknowledged after its prewrites, so its program may end there.
    let modes = [("two phases", false, true), ("async", true, true), ("async, gone", true, false)];
    for (mode, use_async_commit, commits) in modes {
        let primary_lock = Bytes::from(format!("{mode}: primary"));
        let (checked, start) = (format!("{mode}: checked"), store.now().await);
        let put = prewrite(mutation(Op::Put, &primary_lock), start);
        let mut promised = 0;
        for part in [put, check(&checked, start)] {
            let primary_lock = primary_lock.clone();
            let request = PrewriteRequest { primary_lock, use_async_commit, lock_ttl: 1, ..part };
            let answer = store.prewrite(&request).await;
            assert_eq!(answer.errors, [], "{mode}");
            promised = promised.max(answer.min_commit_ts);
            // A read raises the timestamp that the store promises next.
            store.get(&"another key".into()).await;
        }
        if commits {
            let commit_ts = if use_async_commit { promised } else { store.now().await };
            store.commit(&primary_lock, start, commit_ts).await;
        }

        assert_eq!(store.get(&checked.clone().into()).await, "", "{mode}");
        let mut writer = store.oracle.begin_optimistic().await.unwrap();
        writer.put(checked.clone(), "later").await.unwrap();
        writer.commit().await.unwrap_or_else(|error| panic!("{mode}: the writer gets {error}"));
        assert_eq!(store.get(&checked.into()).await, "later", "{mode}");
        let mut reader = store.oracle.begin_optimistic().await.unwrap();
        assert_eq!(reader.get(primary_lock.to_vec()).await.unwrap().unwrap(), b"new", "{mode}");
        reader.rollback().await.unwrap();
        assert!(store.locked_keys().await.is_empty(), "{mode}");
    }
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
