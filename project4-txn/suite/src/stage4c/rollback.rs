//! Tests of `KvBatchRollback` and `KvCleanup`.

use proto::kvrpcpb::{BatchRollbackResponse, CleanupRequest, CommitResponse, KeyError};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write};
use crate::harness::world::{
    Brief, Responds, Store, TTL, World, commit, committed, deleted, expect_ok, expect_rows, get,
    locked, ms, prewrite, put, rollback, rolled_back, show_error, wrong,
};

holes::graded_tests!(Txn);

fn succeed(store: &mut Store, start: u64, keys: &[&[u8]]) -> Outcome {
    let response = store.call(&rollback(start, keys))?;
    expect_ok("a rollback", &response.error)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback removes the lock and its long value, and writes a record at the `start_ts`.
fn a_rollback_removes_lock_and_value_and_leaves_a_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let stay = [Row::Value(b"long".to_vec(), 9, vec![1; 300]), committed(b"short", 3, 5, b"old")];
    store.load(stay.clone())?;
    store.load([
        locked(b"short", b"short", 10, b"v"),
        Row::Lock(b"long".to_vec(), Lock::new(Kind::Put, b"short", 10, TTL)),
        Row::Value(b"long".to_vec(), 10, vec![7; 300]),
        Row::Lock(b"gone".to_vec(), Lock::new(Kind::Delete, b"short", 10, TTL)),
        Row::Lock(b"held".to_vec(), Lock::new(Kind::Pessimistic, b"short", 10, TTL)),
    ])?;
    succeed(&mut store, 10, &[b"short", b"long", b"gone", b"held"])?;
    let [a, b] = stay;
    let keys: [&[u8]; 4] = [b"short", b"long", b"gone", b"held"];
    let right: Vec<Row> = [a, b].into_iter().chain(keys.map(|key| rolled_back(key, 10))).collect();
    expect_rows(&mut store, "after a rollback of four locks", &right)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback writes its record even if the prewrite has not arrived yet.
///
/// A rollback may overtake its prewrite. The record then makes the late prewrite fail.
fn a_rollback_before_its_prewrite_leaves_a_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, 10, &[b"k"])?;
    expect_rows(&mut store, "after a rollback that overtook its prewrite", &[rolled_back(b"k", 10)])
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback without keys changes nothing, but one of the empty key writes a record.
///
/// The empty key is a key like any other: a rollback of it writes a record.
fn an_empty_rollback_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, 10, &[])?;
    expect_rows(&mut store, "after a rollback of nothing", &[])?;
    succeed(&mut store, 10, &[b""])?;
    expect_rows(&mut store, "after a rollback of the empty key", &[rolled_back(b"", 10)])
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback leaves another transaction's lock in place, and still writes its own record.
fn a_rollback_leaves_the_lock_of_another_transaction(run: &mut World) -> Outcome {
    leaves_the_rows(run, &prewritten(9), "9 holds k")
}

// graded: 4C after 4C.rollback, since 0.1.17, chapter-4c.md#rollback
/// A rollback leaves a younger transaction's lock in place, and still writes its own record.
///
/// The younger transaction may be rolled back, too. Then only this record stops a late prewrite.
fn a_rollback_leaves_the_lock_of_a_younger_transaction(run: &mut World) -> Outcome {
    leaves_the_rows(run, &prewritten(11), "11 holds k")
}

// graded: 4C after 4C.rollback, since 0.1.17, chapter-4c.md#rollback
/// A rollback succeeds and writes its record, even if a younger transaction has committed the key.
///
/// Hint: only a commit of the transaction itself forbids its rollback.
fn a_younger_commit_does_not_prevent_a_rollback(run: &mut World) -> Outcome {
    leaves_the_rows(run, &[committed(b"k", 12, 15, b"other")], "12 has committed k")
}

/// Returns the lock and the long value of a transaction that has prewritten `k`.
fn prewritten(start: u64) -> [Row; 2] {
    [
        Row::Lock(b"k".to_vec(), Lock::new(Kind::Put, b"k", start, TTL)),
        Row::Value(b"k".to_vec(), start, vec![1; 300]),
    ]
}

/// Passes if a rollback of transaction 10 only adds its record to these rows of other transactions.
fn leaves_the_rows(run: &mut World, others: &[Row], fact: &str) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load(others.iter().cloned())?;
    succeed(&mut store, 10, &[b"k"])?;
    let right = [others, &[rolled_back(b"k", 10)]].concat();
    expect_rows(&mut store, &format!("{fact}, and 10 is rolled back"), &right)
}

fn refuse(store: &mut Store, start: u64, keys: &[&[u8]], there: &[Row]) -> Outcome {
    let response = store.call(&rollback(start, keys))?;
    let aborted = |error: &KeyError| !error.abort.is_empty();
    if !response.error.as_ref().is_some_and(aborted) {
        let what = format!("a rollback of transaction {start}, which is committed");
        return Err(wrong(what, "`abort`, with a text", show_error(response.error.as_ref())));
    }
    expect_rows(store, "after a refused rollback", there)
}

// graded: 4C after 4C.rollback, since 0.1.16, chapter-4c.md#rollback
/// A rollback that arrives after the commit of its transaction is refused.
///
/// Hint: a key without a lock may be committed already. Which row shows that?
fn a_rollback_after_the_commit_is_refused(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [committed(b"k", 10, 15, b"v")];
    store.load(there.clone())?;
    refuse(&mut store, 10, &[b"k"], &there)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback fails if one of its keys is committed, and then changes no key.
///
/// The kind of the committed change does not matter: a value, a deletion or a lock's record.
fn a_committed_key_is_not_rolled_back(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for record in [
        committed(b"k", 10, 15, b"v"),
        deleted(b"k", 10, 15),
        Row::Write(b"k".to_vec(), 15, Write::new(Kind::Lock, 10)),
    ] {
        store.anew()?;
        let there = [record, locked(b"a", b"k", 10, b"w"), locked(b"k", b"k", 20, b"next")];
        store.load(there.clone())?;
        refuse(&mut store, 10, &[b"k"], &there)?;
        refuse(&mut store, 10, &[b"a", b"k"], &there)?;
    }
    Ok(())
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A repeated rollback succeeds and changes nothing.
fn a_rollback_that_comes_twice_is_done_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v")])?;
    succeed(&mut store, 10, &[b"k", b"j"])?;
    let other = locked(b"k", b"k", 20, b"next");
    store.load([other.clone()])?;
    succeed(&mut store, 10, &[b"k", b"j"])?;
    let right = [rolled_back(b"k", 10), rolled_back(b"j", 10), other];
    expect_rows(&mut store, "after the same rollback again", &right)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback, since 0.1.11
/// A rollback finishes all its keys, even if some are rolled back already.
///
/// Another client has rolled back the primary. The owner's request for all keys comes later.
///
/// Hint: a finished key says nothing about the keys after it. When does your loop end?
fn a_rollback_goes_on_after_a_rolled_back_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([rolled_back(b"a", 10), locked(b"b", b"b", 10, b"2")])?;
    expect_ok("a rollback", &store.call(&rollback(10, &[b"a", b"b"]))?.error)?;
    let when = "after a rollback of a and b, of which a was rolled back before";
    expect_rows(&mut store, when, &[rolled_back(b"a", 10), rolled_back(b"b", 10)])
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A key that a request names twice is rolled back once.
fn a_key_may_be_named_twice(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v"), locked(b"j", b"k", 10, b"w")])?;
    succeed(&mut store, 10, &[b"k", b"j", b"k"])?;
    let right = [rolled_back(b"k", 10), rolled_back(b"j", 10)];
    expect_rows(&mut store, "after a rollback of k, j and k", &right)
}

// graded: 4C after 4C.rollback, chapter-4c.md#the-naive-version-that-fails
/// A prewrite that arrives after the rollback of its transaction fails.
///
/// This is the purpose of the rollback record. It must also work if other transactions were rolled
/// back or committed on the key since then.
fn a_late_prewrite_fails_after_the_rollback(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, 10, &[b"k"])?;
    for other in [8, 12] {
        succeed(&mut store, other, &[b"k"])?;
    }
    for _ in 0..2 {
        let response = store.call(&prewrite(10, &[put(b"k", b"v")]))?;
        if response.errors.is_empty() {
            return Err(Failure::broke(
                "a prewrite succeeded after the rollback of its transaction",
                "transaction 10 was rolled back on k, and 8 and 12 were, too",
                "a later prewrite of transaction 10 was accepted",
            ));
        }
        store.load([committed(b"k", 14, 16, b"x")])?;
    }
    Ok(())
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback
/// A rollback does not change the result of any read.
///
/// Committed values stay visible, and the records of other transactions stay as they are.
fn a_rollback_hides_no_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b"v"), rolled_back(b"k", 15)])?;
    succeed(&mut store, 20, &[b"k"])?;
    succeed(&mut store, 30, &[b"k"])?;
    let got = store.call(&get(b"k", 40))?;
    if got.value != b"v"[..] {
        return Err(wrong(
            "a read of k, committed at 10, after rollbacks of other transactions",
            "v",
            got.brief(),
        ));
    }
    let right = [5, 15, 20, 30].map(|ts| match ts {
        5 => committed(b"k", 5, 10, b"v"),
        ts => rolled_back(b"k", ts),
    });
    expect_rows(&mut store, "after two rollbacks", &right)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollbacks-that-overlap
/// A rollback does not overwrite a commit record that has the same timestamp.
///
/// The record of a rollback is at the `start_ts` of its transaction. Another transaction may have
/// *committed* at exactly that timestamp. Then the commit record stays, and gets a flag for the
/// rollback.
fn a_rollback_does_not_overwrite_a_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 10, 50, b"v")])?;
    for _ in 0..2 {
        succeed(&mut store, 50, &[b"k"])?;
        let got = store.call(&get(b"k", 60))?;
        if got.value != b"v"[..] {
            return Err(Failure::broke(
                "after a rollback, a read no longer finds a committed value",
                "transaction 10 committed k at 50, then transaction 50 was rolled back on k",
                format!("a read at 60 returns {}", got.brief()),
            ));
        }
        let write = Write { overlapped: true, ..Write::put(10, b"v") };
        expect_rows(&mut store, "after the rollback", &[Row::Write(b"k".to_vec(), 50, write)])?;
    }
    Ok(())
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollbacks-that-overlap
/// A rollback stays recorded if an async-commit lock later commits at the rollback's timestamp.
///
/// The commit would replace the rollback's record. With the timestamp in the lock, the commit
/// record gets the flag that there was a rollback.
fn a_rollback_is_recorded_in_an_async_lock_that_may_overlap_it(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock =
        Lock { min_commit: 11, secondaries: Some(Vec::new()), ..Lock::put(b"k", 10, TTL, b"v") };
    store.load([Row::Lock(b"k".to_vec(), lock.clone())])?;
    succeed(&mut store, 20, &[b"k"])?;
    let response = store.call(&commit(10, 20, &[b"k"]))?;
    expect_ok("a commit at 20", &response.error)?;
    let write = Write { overlapped: true, ..Write::put(10, b"v") };
    let right = [Row::Write(b"k".to_vec(), 20, write)];
    expect_rows(&mut store, "20 was rolled back, then 10 committed at 20", &right)?;
    let response = store.call(&prewrite(20, &[put(b"k", b"late")]))?;
    if response.errors.is_empty() {
        let what = "20 was rolled back, then 10 committed at 20";
        return Err(wrong(what, "a prewrite of 20 fails", "it succeeded"));
    }
    let got = store.call(&get(b"k", 30))?;
    if got.value == b"v"[..] {
        Ok(())
    } else {
        Err(wrong("a read of k, which 10 has committed", "v", got.brief()))
    }
}

// graded: 4C after 4C.rollback, seeds 4, chapter-4c.md#rollback
/// Of a concurrent commit and rollback of one transaction, exactly one succeeds.
///
/// The storage must agree with the two answers. Without latches, both requests read the lock and
/// both write.
fn either_a_commit_or_a_racing_rollback_wins(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..16 {
        store.anew()?;
        store.load([locked(b"a", b"a", 10, b"1"), locked(b"b", b"a", 10, b"2")])?;
        let keys: [&[u8]; 2] = [b"b", b"a"];
        let answers =
            store.race(vec![commit(10, 15, &[b"a", b"b"]).call(), rollback(10, &keys).call()])?;
        let committed_ok = answers[0].to::<CommitResponse>()?.error.is_none();
        let rolled_ok = answers[1].to::<BatchRollbackResponse>()?.error.is_none();
        let rows = store.rows()?;
        let is = |kind: Kind| {
            rows.len() == 2
                && rows.iter().all(|row| matches!(row, Row::Write(_, _, w) if w.kind == kind))
        };
        let agrees = if committed_ok { is(Kind::Put) } else { is(Kind::Rollback) };
        if committed_ok == rolled_ok || !agrees {
            return Err(Failure::broke(
                "a commit and a rollback of one transaction must not both succeed or both fail",
                format!("commit succeeded: {committed_ok}; rollback succeeded: {rolled_ok}"),
                format!("the storage holds {}", crate::harness::rows::show_rows(&rows)),
            ));
        }
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, chapter-4c.md#given-additions
/// `KvCleanup` never rolls back a live transaction.
///
/// Older clients send this request for a primary key. With a `current_ts` of 0, every lock counts
/// as expired. The answer is `locked` for a live transaction, and the commit timestamp for a
/// committed one. An async-commit transaction is never rolled back only because its time to live
/// has expired.
fn a_cleanup_leaves_a_live_transaction_alone(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let start = ms(1_000);
    let ask = |now| CleanupRequest {
        key: b"k".to_vec().into(),
        start_version: start,
        current_ts: now,
        ..Default::default()
    };
    let there = locked(b"k", b"k", start, b"v");
    store.load([there.clone()])?;
    let response = store.call(&ask(ms(4_000)))?;
    if response.error.as_ref().is_none_or(|error| error.locked.is_none()) {
        let what = "a cleanup at 4000 ms, when the time to live is not yet over";
        return Err(wrong(what, "locked", show_error(response.error.as_ref())));
    }
    for now in [ms(4_001), 0] {
        store.load([there.clone()])?;
        expect_ok("a cleanup of an expired transaction", &store.call(&ask(now))?.error)?;
        expect_rows(&mut store, "after a cleanup", &[rolled_back(b"k", start)])?;
        store.anew()?;
    }
    store.load([committed(b"k", start, start + 9, b"v")])?;
    let response = store.call(&ask(0))?;
    if response.commit_version != start + 9 || response.error.is_some() {
        let seen = format!("{}, {}", response.commit_version, show_error(response.error.as_ref()));
        return Err(wrong("the commit_version in the answer to a cleanup", start + 9, seen));
    }
    store.anew()?;
    let lock = Lock {
        min_commit: start + 1,
        secondaries: Some(Vec::new()),
        ..Lock::put(b"k", start, 1, b"v")
    };
    store.load([Row::Lock(b"k".to_vec(), lock)])?;
    let response = store.call(&ask(u64::MAX))?;
    match response.error {
        Some(error) if error.locked.is_some() => Ok(()),
        None if response.commit_version > 0 => Ok(()),
        error => {
            let seen = error.map_or("rolled back".into(), |error| show_error(Some(&error)));
            Err(wrong("a cleanup of an async commit with all its locks", "no rollback", seen))
        }
    }
}
