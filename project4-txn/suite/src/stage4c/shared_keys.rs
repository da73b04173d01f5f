//! Rollbacks, status checks and resolves of keys that other transactions use, too.

use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write};
use crate::harness::world::{
    Call, Responds, Store, TTL, World, check, commit, committed, expect_ok, expect_rows, locked,
    locked_over_rollbacks, ms, resolve, rollback, rolled_back, wrong,
};

holes::graded_tests!(Txn);

/// Returns the async-commit lock of transaction 10 on its only key, `k`.
fn async_lock() -> Row {
    let lock = Lock::put(b"k", 10, TTL, b"v");
    Row::Lock(b"k".to_vec(), Lock { min_commit: 11, secondaries: Some(Vec::new()), ..lock })
}

/// Passes if `call` rolls back transaction 20 on `k`, and keeps a commit at 20.
fn keeps_the_commit(store: &mut Store, call: &Call, has_lock: bool) -> Outcome {
    for write in [Write::put(10, b"v"), Write::new(Kind::Delete, 10), Write::new(Kind::Lock, 10)] {
        store.reload(&[Row::Write(b"k".to_vec(), 20, write.clone()), rolled_back(b"k", 30)])?;
        store.load(has_lock.then(|| locked(b"k", b"k", 20, b"w")))?;
        store.race(vec![call.clone()])?;
        let what = format!(
            "{} rolls back 20, which has {} lock; k has a commit at 20 and a newer record",
            call.method,
            if has_lock { "a" } else { "no" }
        );
        let flagged = Row::Write(b"k".to_vec(), 20, Write { overlapped: true, ..write });
        expect_rows(store, &what, &[flagged, rolled_back(b"k", 30)])?;
    }
    Ok(())
}

// graded: 4C after 4C.rollback, since 0.1.4, chapter-4c.md#rollbacks-that-overlap
/// Every rollback keeps a commit at its `start_ts`, whatever the kind of that commit is.
///
/// This also holds if the transaction has a lock, or if the commit is not the newest record.
///
/// Hint: does every path use `put_rollback`? At which timestamp does it seek?
fn every_rollback_keeps_an_overlapped_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let call = rollback(20, &[b"k"]).call();
    keeps_the_commit(&mut store, &call, false)?;
    keeps_the_commit(&mut store, &call, true)
}

// graded: 4C after 4C.rollback, since 0.1.4, chapter-4c.md#rollback
/// A rollback finds its transaction's commit even below newer records.
fn a_late_rollback_finds_a_commit_below_newer_records(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [committed(b"k", 10, 15, b"v"), committed(b"k", 20, 25, b"w")];
    store.reload(&there)?;
    let what = "a rollback of 10, after commits of 10 and 20";
    if store.call(&rollback(10, &[b"k"]))?.error.is_none() {
        return Err(wrong(what, "abort", "no error"));
    }
    expect_rows(&mut store, what, &there)
}

// graded: 4C after 4C.rollback, since 0.1.4, chapter-4c.md#rollbacks-that-overlap
/// A rollback removes its own async-commit lock, and does not write it back.
///
/// Hint: the argument `other` of `put_rollback` is only for the lock of another transaction.
fn a_rollback_removes_its_own_async_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([async_lock()])?;
    expect_ok("a rollback", &store.call(&rollback(10, &[b"k"]))?.error)?;
    expect_rows(&mut store, "after a rollback of 10", &[rolled_back(b"k", 10)])
}

// graded: 4C after 4C.rollback, since 0.1.4, chapter-4c.md#rollbacks-that-overlap
/// A rollback writes its record even if it is also noted in another transaction's lock.
///
/// That transaction may commit at another timestamp. The note then disappears with its lock.
fn a_rollback_outlasts_the_async_lock_of_another_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([async_lock()])?;
    expect_ok("a rollback", &store.call(&rollback(20, &[b"k"]))?.error)?;
    expect_ok("a commit", &store.call(&commit(10, 15, &[b"k"]))?.error)?;
    let what = "20 was rolled back while 10 held k for async commit, then 10 committed at 15";
    expect_rows(&mut store, what, &[committed(b"k", 10, 15, b"v"), rolled_back(b"k", 20)])
}

// graded: 4C after 4C.check_txn_status, since 0.1.4, chapter-4c.md#rollbacks-that-overlap
/// A status check that rolls back a transaction keeps a commit at its `start_ts`.
///
/// Hint: `put_rollback` handles this case.
fn a_status_check_keeps_an_overlapped_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let call = check(b"k", 20, ms(2 * TTL)).call();
    keeps_the_commit(&mut store, &call, false)?;
    keeps_the_commit(&mut store, &call, true)
}

// graded: 4C after 4C.resolve_lock, since 0.1.19, chapter-4c.md#rollbacks-that-overlap
/// A resolve keeps both a commit and a rollback that have the same timestamp.
///
/// Hint: `commit_key` and `rollback_key` handle this case.
fn a_resolve_keeps_overlapped_records(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load(locked_over_rollbacks(&[20]))?;
    expect_ok("a resolve", &store.call(&resolve(10, 20))?.error)?;
    let flagged = Row::Write(b"k".to_vec(), 20, Write { overlapped: true, ..Write::put(10, b"v") });
    expect_rows(&mut store, "20 was rolled back, then a resolve committed 10 at 20", &[flagged])?;
    keeps_the_commit(&mut store, &resolve(20, 0).call(), true)
}
