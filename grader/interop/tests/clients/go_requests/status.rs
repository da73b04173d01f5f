//! Readers that meet a secondary of an old transaction whose primary has not arrived, or that take a
//! secondary for the primary.

use prost::bytes::Bytes;
use proto::kvrpcpb::{Action, CheckTxnStatusRequest, CleanupRequest, Op, PrewriteRequest};
use tikv_client::TransactionOptions;

use super::{Store, mutation, prewrite};

/// A second, as a difference of timestamps.
const SECOND: u64 = 1_000 << 18;

/// Prewrites only the secondary of a transaction that began ten seconds ago. Returns the prewrite
/// of its primary.
async fn begin_late(store: &mut Store, lock_ttl: u64) -> PrewriteRequest {
    let start = store.now().await - 10 * SECOND;
    let primary =
        PrewriteRequest { lock_ttl, ..prewrite(mutation(Op::Put, &"primary".into()), start) };
    let mutations = vec![mutation(Op::Put, &"secondary".into())];
    assert_eq!(store.prewrite(&PrewriteRequest { mutations, ..primary.clone() }).await.errors, []);
    primary
}

fn question(about: &PrewriteRequest, current_ts: u64) -> CheckTxnStatusRequest {
    let (primary_key, lock_ts) = (about.primary_lock.clone(), about.start_version);
    CheckTxnStatusRequest { primary_key, lock_ts, current_ts, ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_primary_is_rolled_back_only_on_request() {
    let mut store = Store::start().await;
    let primary = begin_late(&mut store, 13_000).await;
    let ask = question(&primary, store.now().await);
    let answer = store.calls.kv_check_txn_status(ask.clone()).await.unwrap().into_inner();
    assert!(answer.error.as_ref().is_some_and(|e| e.txn_not_found.is_some()), "{answer:?}");
    assert_eq!(store.prewrite(&primary).await.errors, []);

    let primary_key = Bytes::from("never written");
    let ask = CheckTxnStatusRequest { primary_key, rollback_if_not_exist: true, ..ask };
    let answer = store.calls.kv_check_txn_status(ask).await.unwrap().into_inner();
    assert_eq!(answer.action(), Action::LockNotExistRollback);
}

#[tokio::test(flavor = "multi_thread")]
async fn for_the_rust_client_a_missing_primary_has_three_seconds_from_the_first_question() {
    let mut store = Store::start().await;
    let primary = begin_late(&mut store, 13_000).await;
    // A fork has another version of tonic. The next test has the client itself.
    let mut rust = store.connect_as("tonic/0.14.2").await;
    let first = store.now().await;
    // The collector asks at time 0 about locks that have not expired. That does not count.
    rust.kv_check_txn_status(question(&primary, 0)).await.unwrap();
    for (after, is_alive) in [(0, true), (3 * SECOND, true), (3 * SECOND + (1 << 18), false)] {
        let ask = question(&primary, first + after);
        let answer = rust.kv_check_txn_status(ask).await.unwrap().into_inner();
        assert_eq!((answer.error, answer.lock_ttl > 0), (None, is_alive), "after {}", after >> 18);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_read_of_the_rust_client_gets_past_the_secondary_of_a_dead_transaction() {
    let mut store = Store::start().await;
    begin_late(&mut store, 3_000).await;
    let now = store.oracle.current_timestamp().await.unwrap();
    let mut snapshot = store.oracle.snapshot(now, TransactionOptions::new_optimistic());
    assert_eq!(snapshot.get("secondary".to_owned()).await.unwrap(), None);
}

/// An old pessimistic lock can name a key that has become a secondary. Its lock lists no other keys,
/// so it looks like that of a complete transaction.
#[tokio::test(flavor = "multi_thread")]
async fn an_async_commit_is_finished_only_at_its_primary() {
    let mut store = Store::start().await;
    let start = store.now().await - 10 * SECOND;
    let mut request = prewrite(mutation(Op::Put, &"primary".into()), start);
    request.mutations.push(mutation(Op::Put, &"secondary".into()));
    request.secondaries = vec!["secondary".into(), "never locked".into()];
    request.use_async_commit = true;
    assert_eq!(store.prewrite(&request).await.errors, []);

    let at_primary = question(&request, store.now().await);
    let ask = CheckTxnStatusRequest { primary_key: "secondary".into(), ..at_primary };
    let status = store.calls.kv_check_txn_status(ask).await.unwrap().into_inner();
    assert_eq!((status.error, status.lock_ttl, status.commit_version), (None, 0, 0));
    let ask =
        CleanupRequest { key: "secondary".into(), start_version: start, ..Default::default() };
    let answer = store.calls.kv_cleanup(ask).await.unwrap().into_inner();
    assert_eq!((answer.error, answer.commit_version), (None, 0));
    assert_eq!(store.locked_keys().await, ["secondary"]);
}
