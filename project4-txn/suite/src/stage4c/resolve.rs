//! Tests of `KvResolveLock` and `KvScanLock`.

use proto::kvrpcpb::{ResolveLockRequest, ResolveLockResponse, ScanLockRequest, TxnInfo};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write, show_rows, text};
use crate::harness::world::{
    Responds, Store, TTL, World, commit, committed, expect_ok, expect_rows, locked, prewrite, put,
    resolve, rollback, rolled_back, show_keys, wrong,
};

holes::graded_tests!(Txn);

fn succeed(store: &mut Store, request: &ResolveLockRequest) -> Outcome {
    let response = store.call(request)?;
    expect_ok("a resolve", &response.error)
}

/// Loads locks of transactions 10 and 11 from the first to the last key of the region.
fn fill(store: &mut Store) -> Outcome {
    store.load([
        locked(b"a", b"a", 10, b"1"),
        locked(b"b", b"b", 11, b"2"),
        Row::Lock(b"c".to_vec(), Lock::new(Kind::Put, b"a", 10, TTL)),
        Row::Value(b"c".to_vec(), 10, vec![3; 300]),
        Row::Lock(b"d".to_vec(), Lock::new(Kind::Delete, b"a", 10, TTL)),
        Row::Lock(b"e".to_vec(), Lock::new(Kind::Pessimistic, b"a", 10, TTL)),
        locked(b"\xff\xff", b"a", 10, b"last"),
    ])
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving
/// A resolve with a `commit_version` commits all locks of the transaction in the region.
///
/// The locks may be on any key. A pessimistic lock has no change to commit, so it is only removed.
/// Locks of other transactions stay.
fn all_locks_of_a_committed_transaction_are_committed(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    succeed(&mut store, &resolve(10, 15))?;
    let right = [
        committed(b"a", 10, 15, b"1"),
        locked(b"b", b"b", 11, b"2"),
        Row::Write(b"c".to_vec(), 15, Write::new(Kind::Put, 10)),
        Row::Value(b"c".to_vec(), 10, vec![3; 300]),
        Row::Write(b"d".to_vec(), 15, Write::new(Kind::Delete, 10)),
        committed(b"\xff\xff", 10, 15, b"last"),
    ];
    expect_rows(&mut store, "after a resolve of 10 at 15", &right)
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving
/// A resolve with a `commit_version` of 0 rolls back all locks of the transaction.
///
/// Each key gets a rollback record. 0 is never a commit timestamp, so it can have this meaning.
fn all_locks_of_a_dead_transaction_are_rolled_back(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    succeed(&mut store, &resolve(10, 0))?;
    let keys: [&[u8]; 5] = [b"a", b"c", b"d", b"e", b"\xff\xff"];
    let mut right = keys.map(|key| rolled_back(key, 10)).to_vec();
    right.push(locked(b"b", b"b", 11, b"2"));
    expect_rows(&mut store, "after a resolve of 10 at 0", &right)
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving
/// A resolve without matching locks succeeds and changes nothing.
fn a_resolve_of_nothing_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for request in [resolve(0, 0), resolve(10, 15), resolve(10, 0)] {
        succeed(&mut store, &request)?;
        expect_rows(&mut store, "after a resolve without locks", &[])?;
    }
    // The same request finds a lock that comes later.
    store.load([locked(b"a", b"a", 10, b"1")])?;
    succeed(&mut store, &resolve(10, 15))?;
    expect_rows(&mut store, "after a resolve of one lock", &[committed(b"a", 10, 15, b"1")])
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving
/// A resolve changes only locks of its own transaction.
///
/// Keys that the transaction has already committed or rolled back stay as they are. So do all rows
/// of other transactions.
fn a_resolve_changes_only_locks_of_its_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [
        committed(b"a", 10, 15, b"1"),
        rolled_back(b"b", 10),
        Row::Value(b"c".to_vec(), 10, vec![1; 300]),
        locked(b"d", b"d", 11, b"2"),
    ];
    store.load(there.clone())?;
    store.load([locked(b"e", b"a", 10, b"5")])?;
    let right = [&there[..], &[committed(b"e", 10, 15, b"5")]].concat();
    // The first request commits the lock, and the second one finds no lock.
    for request in [resolve(10, 15), resolve(10, 0)] {
        succeed(&mut store, &request)?;
        expect_rows(&mut store, "after a resolve of 10, whose only lock is at e", &right)?;
    }
    Ok(())
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving
/// A resolve with `txn_infos` finishes each listed transaction with its own status.
///
/// A status is a commit timestamp, or 0 for a rollback. One request can finish many transactions.
fn many_transactions_are_resolved_at_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let key = |n: u64| format!("key{n}").into_bytes();
    store.load((10..40).map(|n| locked(&key(n), &key(n), n, b"v")))?;
    let txn_infos = (10..30)
        .map(|n| TxnInfo { txn: n, status: if n % 2 == 0 { n + 100 } else { 0 } })
        .collect();
    succeed(&mut store, &ResolveLockRequest { txn_infos, ..Default::default() })?;
    let right: Vec<Row> = (10..40)
        .map(|n| match n {
            30.. => locked(&key(n), &key(n), n, b"v"),
            n if n % 2 == 0 => committed(&key(n), n, n + 100, b"v"),
            n => rolled_back(&key(n), n),
        })
        .collect();
    expect_rows(&mut store, "a resolve of 10 to 29, but not of 30 to 39", &right)
}

// graded: 4C after 4C.resolve_lock, since 0.1.4, chapter-4c.md#resolving
/// A resolve skips keys that its transaction no longer holds, and continues with the others.
///
/// The keys were collected earlier. A lock may be gone, or belong to another transaction by now.
fn a_resolve_skips_keys_that_have_changed(run: &mut World) -> Outcome {
    skips_changed_keys(run, 20)
}

// graded: 4C after 4C.resolve_lock, since 0.1.17, chapter-4c.md#resolving
/// A resolve leaves the lock of an older transaction in place, even on a key that it names.
///
/// Transactions do not lock a key in the order of their starts.
fn a_resolve_skips_the_lock_of_an_older_transaction(run: &mut World) -> Outcome {
    skips_changed_keys(run, 5)
}

/// Resolves transaction 10 on a key without a lock, one that `other` holds, and one of its own.
fn skips_changed_keys(run: &mut World, other: u64) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for at in [15, 0] {
        let ended = |key| if at == 0 { rolled_back(key, 10) } else { committed(key, 10, at, b"v") };
        let mut right = vec![ended(b"a"), ended(b"b"), locked(b"b", b"p", other, b"next")];
        store.reload(&right)?;
        store.load([locked(b"c", b"p", 10, b"v")])?;
        let keys = vec!["a".into(), "b".into(), "c".into()];
        let what =
            &format!("a resolve of 10 on a (no lock), b (locked by {other}) and c (locked by 10)");
        expect_ok(what, &store.call(&ResolveLockRequest { keys, ..resolve(10, at) })?.error)?;
        right.push(ended(b"c"));
        expect_rows(&mut store, what, &right)?;
    }
    Ok(())
}

// graded: 4C after 4C.resolve_lock, seeds 4, chapter-4c.md#resolving
/// Every key ends with the decision that was made at the transaction's primary.
///
/// The resolver and the owner send their requests at the same instant, twice each. Another
/// transaction starts to write one of the keys. The order of the requests must not matter.
fn racing_resolvers_and_owners_reach_the_same_outcome(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for round in 0..20 {
        store.anew()?;
        let keys: [&[u8]; 3] = [b"s", b"t", b"u"];
        store.load(keys.map(|key| locked(key, b"p", 10, b"v")))?;
        let commits = round % 2 == 0;
        let mut calls = vec![resolve(10, if commits { 15 } else { 0 }).call(); 2];
        if commits {
            store.load([committed(b"p", 10, 15, b"v")])?;
            calls.extend([commit(10, 15, &[b"s", b"t"]).call(), commit(10, 15, &keys).call()]);
        } else {
            store.load([rolled_back(b"p", 10)])?;
            calls.extend([rollback(10, &keys).call(), rollback(10, &keys[1..]).call()]);
        }
        calls.push(prewrite(20, &[put(b"t", b"next")]).call());
        let answers = store.race(calls)?;
        for answer in &answers[..2] {
            expect_ok("a resolve", &answer.to::<ResolveLockResponse>()?.error)?;
        }
        let rows = store.rows()?;
        for key in keys {
            let records: Vec<Row> = rows
                .iter()
                .filter(|row| matches!(row, Row::Write(k, ..) if k == key))
                .cloned()
                .collect();
            let right = if commits { committed(key, 10, 15, b"v") } else { rolled_back(key, 10) };
            let own_lock = rows
                .iter()
                .any(|row| matches!(row, Row::Lock(k, lock) if k == key && lock.start == 10));
            if crate::harness::rows::without_marks(&records) != [right.clone()] || own_lock {
                return Err(Failure::broke(
                    format!("{} does not have the outcome of its primary", text(key)),
                    format!("expected: {}", right.show()),
                    format!("the storage holds: {}", show_rows(&rows)),
                ));
            }
        }
    }
    Ok(())
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#given-additions
/// `KvScanLock` returns the locks of a range in key order, at most `limit` of them.
///
/// It lists only locks whose owners started at or before `max_version`. A `limit` of 0 means no
/// limit.
fn old_locks_are_listed_in_order(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    for (start, end, max, limit, right) in [
        (&b""[..], &b""[..], 20, 0, &[&b"a"[..], b"b", b"c", b"d", b"e", b"\xff\xff"][..]),
        (b"", b"", 10, 0, &[b"a", b"c", b"d", b"e", b"\xff\xff"]),
        (b"", b"", 10, 2, &[b"a", b"c"]),
        (b"b", b"d", 20, 0, &[b"b", b"c"]),
        (b"", b"", 9, 0, &[]),
    ] {
        let request = ScanLockRequest {
            max_version: max,
            start_key: start.to_vec().into(),
            end_key: end.to_vec().into(),
            limit,
            ..Default::default()
        };
        let response = store.call(&request)?;
        let seen: Vec<&[u8]> = response.locks.iter().map(|lock| &lock.key[..]).collect();
        if seen != right {
            let what = format!("KvScanLock up to {max}, limit {limit}");
            return Err(wrong(what, show_keys(right), show_keys(&seen)));
        }
    }
    // The course provides KvScanLock. This resolve makes the test depend on the stage's own code.
    succeed(&mut store, &resolve(11, 0))?;
    let all = ScanLockRequest { max_version: 11, ..Default::default() };
    match store.call(&all)?.locks.len() {
        5 => Ok(()),
        seen => Err(wrong("KvScanLock, after 11 is resolved", 5, seen)),
    }
}

// graded: 4C after 4C.resolve_lock, since 0.1.4, chapter-4c.md#resolving
/// A resolve writes a commit record for every lock whose kind is not `Pessimistic`.
///
/// The prewritten locks of a pessimistic transaction keep their `for_update_ts`. A lock of kind
/// `Lock` changes no value, but later writers need its record for their conflict check.
fn every_prewritten_lock_gets_a_commit_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (kind, for_update) in [(Kind::Lock, 0), (Kind::Delete, 12)] {
        let lock = Row::Lock(b"k".to_vec(), Lock { for_update, ..Lock::new(kind, b"p", 10, TTL) });
        let what = format!("a resolve of 10 at 15 finds {}", lock.show());
        store.reload(&[lock])?;
        succeed(&mut store, &resolve(10, 15))?;
        expect_rows(&mut store, &what, &[Row::Write(b"k".to_vec(), 15, Write::new(kind, 10))])?;
    }
    Ok(())
}
