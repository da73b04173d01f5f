//! Checks that `KvResolveLock` cannot commit a transaction into the past (chapter 4C).

use proto::kvrpcpb::{ResolveLockRequest, TxnInfo};
use txn_suite::harness::world::{get, prewrite, put, resolve};

use crate::store::{self, Store, answer};

/// Returns a store in which transaction 10 has locked `a`, and transaction 20 has locked `b`.
fn with_two_locks() -> Store {
    let store = store::empty();
    for (start, key) in [(10, b"a"), (20, b"b")] {
        assert_eq!(answer(store.kv_prewrite(prewrite(start, &[put(key, b"v")]))).errors, []);
    }
    store
}

fn resolve_both(first: u64, second: u64) -> ResolveLockRequest {
    let txn_infos = vec![TxnInfo { txn: 10, status: first }, TxnInfo { txn: 20, status: second }];
    ResolveLockRequest { txn_infos, ..Default::default() }
}

#[test]
fn a_resolve_at_or_before_the_start_is_refused_and_changes_nothing() {
    for at in [1, 19, 20] {
        let with_keys = ResolveLockRequest { keys: vec!["b".into()], ..resolve(20, at) };
        for request in [resolve(20, at), with_keys, resolve_both(15, at)] {
            let store = with_two_locks();
            let error = answer(store.kv_resolve_lock(request.clone())).error.unwrap_or_default();
            assert!(error.abort.contains("not after its start"), "not refused: {request:?}");
            assert!(answer(store.kv_get(get(b"b", 19))).not_found);
            for key in [b"a", b"b"] {
                let error = answer(store.kv_get(get(key, 30))).error.unwrap_or_default();
                assert!(error.locked.is_some(), "a lock is gone after {request:?}");
            }
        }
    }
}

#[test]
fn a_resolve_may_roll_back_or_commit_right_after_the_start() {
    let store = with_two_locks();
    // The list takes precedence, so the two single fields mean nothing.
    let request = ResolveLockRequest { start_version: 9, commit_version: 9, ..resolve_both(0, 21) };
    assert_eq!(answer(store.kv_resolve_lock(request)).error, None);
    assert!(answer(store.kv_get(get(b"a", 21))).not_found);
    assert_eq!(answer(store.kv_get(get(b"b", 21))).value, "v");
}
