//! The timestamps and flags of a status check. Each one has its own, limited effect.

use proto::kvrpcpb::{Action, CheckTxnStatusRequest};
use sim::failure::Outcome;

use super::status::expect;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Lock, Row};
use crate::harness::world::{
    Store, TTL, World, check, committed, expect_rows, locked, ms, rolled_back,
};

holes::graded_tests!(Txn);

const EXPIRED: (u64, u64, Action) = (0, 0, Action::TtlExpireRollback);

/// Returns a check of transaction 10 by transaction 20, `millis` after the start of both.
fn check_after(millis: u64) -> CheckTxnStatusRequest {
    CheckTxnStatusRequest { caller_start_ts: 20, ..check(b"k", 10, ms(millis)) }
}

/// Returns the primary's lock of transaction 10.
fn primary(min_commit: u64, is_async: bool) -> Row {
    let secondaries = is_async.then(Vec::new);
    Row::Lock(b"k".to_vec(), Lock { min_commit, secondaries, ..Lock::put(b"k", 10, TTL, b"v") })
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#status
/// A lock expires when its own time to live has passed at `current_ts`.
///
/// `caller_start_ts` is the same in all retries of a reader. Measured there, a lock would never
/// grow older.
fn a_lock_expires_by_its_ttl_and_the_current_time(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for ttl in [100, 9_000] {
        store.reload(&[Row::Lock(b"k".to_vec(), Lock::put(b"k", 10, ttl, b"v"))])?;
        for (age, right) in [(ttl, (0, ttl, Action::NoAction)), (ttl + 1, EXPIRED)] {
            let why = format!(
                "the lock has a ttl of {ttl} ms; it is {age} ms old at current_ts, and 0 ms at \
                 caller_start_ts"
            );
            expect(&mut store, &check_after(age), right, &why)?;
        }
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.12, chapter-4c.md#status
/// A lock is alive at a `current_ts` before its start, and with the largest time to live.
///
/// A caller's timestamp may be older than the lock. A tool that only looks sends 0.
///
/// Hint: a difference or a sum of these numbers overflows. Use `Lock::is_expired`.
fn extreme_times_do_not_expire_a_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (ttl, now) in [(TTL, 0), (TTL, 999), (u64::MAX, 9_000)] {
        store.reload(&[Row::Lock(b"k".to_vec(), Lock::put(b"k", ms(1_000), ttl, b"v"))])?;
        let why = format!("the lock starts at 1000 ms with a ttl of {ttl}; current_ts is {now} ms");
        expect(&mut store, &check(b"k", ms(1_000), ms(now)), (0, ttl, Action::NoAction), &why)?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#special-locks
/// A status check pushes `min_commit_ts` above `caller_start_ts`.
///
/// The caller reads at its start, so the next timestamp is enough. A bound in the oracle's future
/// would refuse even a commit with a new timestamp.
fn a_lock_is_pushed_above_the_start_of_the_caller(run: &mut World) -> Outcome {
    pushes(run, &check_after(1), 11, false)
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#special-locks
/// A status check pushes a `min_commit_ts` that equals `caller_start_ts`.
///
/// A commit at that timestamp would be in the caller's snapshot.
///
/// Hint: `push` decides this.
fn a_lock_at_the_start_of_the_caller_is_pushed(run: &mut World) -> Outcome {
    pushes(run, &check_after(1), 20, false)
}

/// Passes if the request raises the primary's `min_commit_ts` above 20, and changes nothing else.
fn pushes(
    run: &mut World,
    request: &CheckTxnStatusRequest,
    min_commit: u64,
    is_async: bool,
) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([primary(min_commit, is_async)])?;
    expect(&mut store, request, (0, TTL, Action::MinCommitTsPushed), "the lock can be pushed")?;
    // TiKV pushes to `current_ts`. Any bound will do that the oracle's next timestamp satisfies.
    let allowed = 21..=request.current_ts + 1;
    let bound = match &store.rows()?[..] {
        [Row::Lock(_, lock)] if allowed.contains(&lock.min_commit) => lock.min_commit,
        _ => 21,
    };
    expect_rows(&mut store, "after a check by a reader at 20", &[primary(bound, is_async)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#special-locks
/// An expired lock is rolled back, even if the caller could push it.
fn an_expired_lock_is_not_pushed(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([primary(11, false)])?;
    expect(&mut store, &check_after(TTL + 1), EXPIRED, "a lock with a min_commit_ts has expired")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", 10)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#special-locks
/// A status check does not push an async-commit lock.
///
/// Its client may already have computed the commit timestamp from the old `min_commit_ts`.
fn an_async_lock_is_not_pushed(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([primary(11, true)])?;
    let right = (0, TTL, Action::NoAction);
    expect(&mut store, &check_after(1), right, "the lock uses async commit")?;
    expect_rows(&mut store, "after a check by a reader at 20", &[primary(11, true)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#special-locks
/// With `force_sync_commit`, a live async-commit lock is pushed like any other.
///
/// The caller has found out that the transaction will commit at its primary.
fn force_sync_commit_lets_an_async_lock_be_pushed(run: &mut World) -> Outcome {
    pushes(run, &CheckTxnStatusRequest { force_sync_commit: true, ..check_after(1) }, 11, true)
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#special-locks
/// Even with `force_sync_commit`, a lock is rolled back only after its time to live.
fn force_sync_commit_leaves_a_live_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([primary(11, true)])?;
    let request =
        CheckTxnStatusRequest { force_sync_commit: true, caller_start_ts: 0, ..check_after(1) };
    let why = "the lock is 1 ms old, and a caller_start_ts of 0 needs no push";
    expect(&mut store, &request, (0, TTL, Action::NoAction), why)?;
    expect_rows(&mut store, "after the status check", &[primary(11, true)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#special-locks
/// An expired lock that is prewritten gets a rollback record, even with
/// `resolving_pessimistic_lock`.
///
/// The flag describes the lock that the caller has found. The primary may have another kind.
fn a_prewritten_primary_always_gets_a_rollback_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { for_update: 12, ..Lock::put(b"k", 10, TTL, b"v") };
    store.load([Row::Lock(b"k".to_vec(), lock)])?;
    let request =
        CheckTxnStatusRequest { resolving_pessimistic_lock: true, ..check_after(TTL + 1) };
    expect(&mut store, &request, EXPIRED, "the primary's lock has the kind Put")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", 10)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#a-missing-primary
/// With `rollback_if_not_exist`, even a young transaction without a lock is rolled back.
fn rollback_if_not_exist_does_not_wait(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let right = (0, 0, Action::LockNotExistRollback);
    expect(&mut store, &check_after(1), right, "rollback_if_not_exist is set")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", 10)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#a-missing-primary
/// With `resolving_pessimistic_lock`, a missing transaction counts as alive while it is young.
///
/// Without `rollback_if_not_exist`, the lock on its primary may still arrive.
///
/// Hint: the contract lists the cases in the order in which they apply.
fn a_young_pessimistic_transaction_counts_as_alive(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (age, right) in
        [(1, (0, 3_000, Action::NoAction)), (3_001, (0, 0, Action::LockNotExistDoNothing))]
    {
        let request = CheckTxnStatusRequest {
            rollback_if_not_exist: false,
            resolving_pessimistic_lock: true,
            ..check_after(age)
        };
        let why = format!("the transaction is {age} ms old, and has neither a lock nor a record");
        expect(&mut store, &request, right, &why)?;
        expect_rows(&mut store, "after the status check", &[])?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#status
/// The record of a transaction decides its status, whatever its age and the request's flags are.
///
/// Hint: the flags apply to the transaction's own lock, or to a transaction without a record.
fn a_record_decides_whatever_the_flags_are(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut requests = [
        ("without rollback_if_not_exist", check_after(1)),
        ("with resolving_pessimistic_lock", check_after(1)),
        ("with verify_is_primary", check_after(1)),
    ];
    requests[0].1.rollback_if_not_exist = false;
    requests[1].1.resolving_pessimistic_lock = true;
    requests[2].1.verify_is_primary = true;
    for (record, at) in [(committed(b"k", 10, 15, b"v"), 15), (rolled_back(b"k", 10), 0)] {
        let there = [record, committed(b"k", 30, 35, b"w"), locked(b"k", b"q", 40, b"next")];
        store.reload(&there)?;
        for (flag, request) in &requests {
            let why = format!("a check {flag} finds a record of 10 (1 ms old) and a lock of 40");
            expect(&mut store, request, (at, 0, Action::NoAction), &why)?;
            expect_rows(&mut store, &why, &there)?;
        }
    }
    Ok(())
}
