//! Fair locks, locks that are taken again, and small requests for large locks.

use prost::bytes::Bytes;
use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{
    Assertion, AssertionLevel, MvccGetByKeyRequest, MvccLock, Op,
    PessimisticLockKeyResultType as Outcome, PessimisticLockRequest, PessimisticLockResponse,
    PessimisticLockWakeUpMode, PrewriteRequest,
};
use standalone::raw::MAX_KEY_LEN;

use super::{Store, lock, mutation, prewrite};

fn fair(key: &'static str, start: u64) -> PessimisticLockRequest {
    let wake_up_mode = PessimisticLockWakeUpMode::WakeUpModeForceLock.into();
    let request = lock(Op::PessimisticLock, &[key.into()], start);
    PessimisticLockRequest { wake_up_mode, wait_timeout: -1, ..request }
}

async fn ask(store: &mut Store, request: PessimisticLockRequest) -> PessimisticLockResponse {
    store.calls.kv_pessimistic_lock(request).await.unwrap().into_inner()
}

async fn stored(store: &mut Store, key: &'static str) -> Option<MvccLock> {
    let ask = MvccGetByKeyRequest { context: None, key: key.into() };
    store.calls.mvcc_get_by_key(ask).await.unwrap().into_inner().info?.lock
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fair_lock_is_taken_in_spite_of_a_newer_commit_and_returns_its_value() {
    let mut store = Store::start().await;
    store.write("calm", "old").await;
    let start = store.now().await;
    let commit_ts = store.write("busy", "new").await;

    let calm = PessimisticLockRequest { return_values: true, ..fair("calm", start) };
    let result = ask(&mut store, calm).await.results.remove(0);
    assert_eq!((result.r#type(), &result.value[..]), (Outcome::LockResultNormal, &b"old"[..]));
    for attempt in ["first", "repeated"] {
        let result = ask(&mut store, fair("busy", start)).await.results.remove(0);
        assert_eq!(result.r#type(), Outcome::LockResultLockedWithConflict, "{attempt}");
        assert_eq!((result.locked_with_conflict_ts, &result.value[..]), (commit_ts, &b"new"[..]));
    }
    assert_eq!(stored(&mut store, "busy").await.unwrap().for_update_ts, commit_ts);
}

/// With causal consistency, the client takes no new timestamp before its prewrite.
#[tokio::test(flavor = "multi_thread")]
async fn a_fair_lock_commits_above_the_version_that_it_has_read() {
    let mut store = Store::start().await;
    for (key, try_one_pc) in [("async", false), ("one phase", true)] {
        let start = store.now().await;
        let passed = store.write(key, "old").await;
        ask(&mut store, fair(key, start)).await;
        let mut request = prewrite(mutation(Op::Put, &key.into()), start);
        request.push_pessimistic_actions(PessimisticAction::DoPessimisticCheck);
        let request =
            PrewriteRequest { for_update_ts: start, use_async_commit: true, try_one_pc, ..request };
        let answer = store.prewrite(&request).await;
        assert!(answer.min_commit_ts.max(answer.one_pc_commit_ts) > passed, "{key}: {answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fair_lock_that_fails_has_a_failed_result_beside_its_error() {
    let mut store = Store::start().await;
    let (start, other) = (store.now().await, store.now().await);
    ask(&mut store, fair("held", other)).await;
    store.write("created", "new").await;
    let mut insert = fair("created", start);
    insert.mutations[0].set_assertion(Assertion::NotExist);

    let held = ask(&mut store, fair("held", start)).await;
    let created = ask(&mut store, insert).await;
    assert!(held.errors[0].locked.is_some() && created.errors[0].conflict.is_some());
    for answer in [held, created] {
        assert_eq!(answer.results[0].r#type(), Outcome::LockResultFailed);
    }
    assert_eq!(stored(&mut store, "created").await, None);

    let mut two = fair("one", start);
    two.mutations.push(mutation(Op::PessimisticLock, &"two".into()));
    assert!(store.lock(two).await.contains("`wake_up_mode`"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_names_the_primary_of_its_newest_request() {
    let mut store = Store::start().await;
    let (start, later) = (store.now().await, store.now().await);
    let attempts =
        [("first", start, "first"), ("second", later, "second"), ("first", start, "second")];
    for (primary, for_update_ts, expected) in attempts {
        let request = lock(Op::PessimisticLock, &["key".into()], start);
        let request =
            PessimisticLockRequest { primary_lock: primary.into(), for_update_ts, ..request };
        assert_eq!(store.lock(request).await, "");
        assert_eq!(stored(&mut store, "key").await.unwrap().primary, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_request_cannot_make_huge_locks_or_answers() {
    let mut store = Store::start().await;
    store.write("large", &"v".repeat(1 << 20)).await;
    let start = store.now().await;
    let again = lock(Op::PessimisticLock, &vec!["large".into(); 65], start);
    let values = PessimisticLockRequest { return_values: true, ..again };
    let refusal = store.calls.kv_pessimistic_lock(values).await.unwrap_err();
    assert!(refusal.message().contains("ask for fewer keys"), "{refusal}");

    // 1,023 copies of this primary fit into a batch.
    let keys: Vec<Bytes> = (0..1024).map(|n| n.to_string().into()).collect();
    let primary_lock = Bytes::from(vec![b'p'; MAX_KEY_LEN]);
    let many = PessimisticLockRequest { primary_lock, ..lock(Op::PessimisticLock, &keys, start) };
    assert!(store.lock(many.clone()).await.contains("send fewer keys"));
    let one = prewrite(mutation(Op::Put, &keys[0]), start);
    let mutations = keys.iter().map(|key| mutation(Op::Put, key)).collect();
    let primaries =
        PrewriteRequest { mutations, primary_lock: many.primary_lock.clone(), ..one.clone() };
    let lists = PrewriteRequest {
        mutations: vec![one.mutations[0].clone(); keys.len()],
        use_async_commit: true,
        secondaries: vec![many.primary_lock.clone()],
        ..one
    };
    for request in [&primaries, &lists] {
        let errors = store.prewrite(request).await.errors;
        assert!(errors.first().is_some_and(|e| e.abort.contains("send fewer keys")), "{errors:?}");
    }

    // Each error about one of these locks repeats their primary.
    let fewer = PessimisticLockRequest { mutations: many.mutations[..512].to_vec(), ..many };
    assert_eq!(store.lock(fewer).await, "");
    let (primary_lock, start_version) = (keys[0].clone(), store.now().await);
    let blocked = PrewriteRequest { primary_lock, start_version, ..primaries };
    assert_eq!(store.prewrite(&blocked).await.errors.len(), 128, "they fill a megabyte");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_lock_is_reported_before_a_failed_assertion() {
    let mut store = Store::start().await;
    let start = store.now().await;
    store.write("lost", "by another transaction").await;
    let mut request = prewrite(mutation(Op::Put, &"absent".into()), start);
    request.mutations[0].set_assertion(Assertion::Exist);
    request.set_assertion_level(AssertionLevel::Strict);
    request.mutations.push(mutation(Op::Put, &"lost".into()));
    request.push_pessimistic_actions(PessimisticAction::SkipPessimisticCheck);
    request.push_pessimistic_actions(PessimisticAction::DoPessimisticCheck);
    request.for_update_ts = start;
    let errors = store.prewrite(&request).await.errors;
    assert!(errors[0].abort.starts_with("pessimistic lock not found"), "{errors:?}");
    assert!(errors[1].assertion_failed.is_some(), "{errors:?}");
}
