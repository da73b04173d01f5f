//! Tests of `KvPrewrite` for optimistic transactions.

use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{Assertion, AssertionLevel, Mutation, Op, PrewriteRequest, PrewriteResponse};
use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write, text};
use crate::harness::world::{
    Brief, Store, TTL, World, committed, delete, deleted, expect_ok, expect_rows, locked, mutation,
    prewrite, prewrite_under, put, rolled_back, wrong,
};

holes::graded_tests!(Txn);

fn errors(response: &PrewriteResponse) -> String {
    response.errors.brief()
}

fn succeed(store: &mut Store, request: &PrewriteRequest) -> Outcome {
    let response = store.call(request)?;
    expect_ok("a prewrite", &response.errors)
}

// graded: 4B after 4B.execute, chapter-4b.md#prewrite
/// A prewrite without keys succeeds and changes nothing.
fn an_empty_prewrite_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, &prewrite(10, &[]))?;
    expect_rows(&mut store, "after a prewrite of nothing", &[])
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A prewrite stores a lock with the kind of change, the primary key, the start and the time to
/// live.
///
/// A value of up to 255 bytes is part of the lock. A longer one is stored in `default`. A deletion
/// has no value.
fn a_prewrite_locks_its_key_and_stores_the_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let request = PrewriteRequest { txn_size: 3, ..prewrite_under(b"p", 10, &[put(b"k", b"v")]) };
    succeed(&mut store, &request)?;
    let lock = Lock { txn_size: 3, ..Lock::put(b"p", 10, TTL, b"v") };
    expect_rows(
        &mut store,
        "after a prewrite of a short value",
        &[Row::Lock(b"k".to_vec(), lock)],
    )?;

    for (len, long) in [(0, false), (255, false), (256, true)] {
        store.anew()?;
        let value = vec![7; len];
        succeed(&mut store, &prewrite(10, &[put(b"k", &value)]))?;
        let mut rows = vec![Row::Lock(b"k".to_vec(), Lock::put(b"k", 10, TTL, &value))];
        if long {
            let lock = Lock::new(Kind::Put, b"k", 10, TTL);
            rows = vec![Row::Lock(b"k".to_vec(), lock), Row::Value(b"k".to_vec(), 10, value)];
        }
        expect_rows(&mut store, &format!("after a prewrite of {len} bytes"), &rows)?;
    }
    for (op, kind) in [(Op::Del, Kind::Delete), (Op::Lock, Kind::Lock)] {
        store.anew()?;
        succeed(&mut store, &prewrite(10, &[mutation(op, b"k", b"")]))?;
        let lock = Lock::new(kind, b"k", 10, TTL);
        expect_rows(
            &mut store,
            &format!("after a prewrite of {op:?}"),
            &[Row::Lock(b"k".to_vec(), lock)],
        )?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A prewrite locks all its keys, and all locks name the same primary.
///
/// Locks of other transactions on other keys do not matter.
fn a_prewrite_locks_all_its_keys(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, &prewrite(10, &[put(b"b", b"1"), put(b"a", b"2"), delete(b"c")]))?;
    succeed(&mut store, &prewrite(11, &[put(b"d", b"4")]))?;
    let right = [
        locked(b"b", b"b", 10, b"1"),
        locked(b"a", b"b", 10, b"2"),
        Row::Lock(b"c".to_vec(), Lock::new(Kind::Delete, b"b", 10, TTL)),
        locked(b"d", b"d", 11, b"4"),
    ];
    expect_rows(&mut store, "after prewrites of 10 and 11", &right)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// If a request names a key twice, the later mutation takes effect.
fn the_later_mutation_of_a_key_wins(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mutations =
        [put(b"k", b"1"), put(b"j", b"2"), delete(b"k"), put(b"k", b"3"), put(b"z", b"4")];
    succeed(&mut store, &prewrite(10, &mutations))?;
    let right =
        [locked(b"k", b"k", 10, b"3"), locked(b"j", b"k", 10, b"2"), locked(b"z", b"k", 10, b"4")];
    expect_rows(&mut store, "after a prewrite that names a key three times", &right)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A prewrite of a key that another transaction has locked is refused, and the answer describes
/// that lock.
fn a_prewrite_stops_at_another_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for owner in [9, 11] {
        store.anew()?;
        store.load([locked(b"k", b"p", owner, b"v")])?;
        let response = store.call(&prewrite(10, &[put(b"k", b"w")]))?;
        let right = format!("locked: k by {owner}");
        if errors(&response) != right {
            let what = format!("{owner} holds k, and 10 prewrites it");
            return Err(wrong(what, right, errors(&response)));
        }
        let right = [locked(b"k", b"p", owner, b"v")];
        expect_rows(&mut store, "after a refused prewrite", &right)?;
    }
    Ok(())
}

fn conflicts(
    store: &mut Store,
    request: &PrewriteRequest,
    reason: Reason,
    with: (u64, u64),
) -> Outcome {
    let response = store.call(request)?;
    let seen = response.errors.first().and_then(|error| error.conflict.as_ref());
    let found = seen.map(|c| (c.reason(), c.start_ts, c.conflict_ts, c.conflict_commit_ts));
    if found == Some((reason, request.start_version, with.0, with.1)) {
        return Ok(());
    }
    let what =
        format!("transaction {} is too late, so its prewrite must fail", request.start_version);
    let right = format!("conflict ({reason:?}): {} started, committed {}", with.0, with.1);
    Err(wrong(what, right, errors(&response)))
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A prewrite fails if another transaction has committed the key *after* the start of this one.
///
/// The other commit is not in this transaction's snapshot. The new value was computed without it,
/// so writing it would lose the other update. Only the other transaction's commit timestamp
/// matters. It may have *started* earlier.
///
/// Hint: compare the `commit_ts` of the newest commit with your `start_ts`.
fn a_commit_after_the_start_is_a_conflict(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let other = committed(b"k", 80, 101, b"v");
    store.load([other.clone(), committed(b"k", 10, 20, b"old")])?;
    let request = prewrite(100, &[put(b"k", b"w")]);
    conflicts(&mut store, &request, Reason::Optimistic, (80, 101))?;
    let right = [other, committed(b"k", 10, 20, b"old")];
    expect_rows(&mut store, "after a refused prewrite", &right)?;

    store.anew()?;
    store.load([deleted(b"k", 150, 160)])?;
    conflicts(&mut store, &request, Reason::Optimistic, (150, 160))?;
    // Newer rollbacks do not hide the commit.
    store.load([rolled_back(b"k", 170), rolled_back(b"k", 180)])?;
    conflicts(&mut store, &request, Reason::Optimistic, (150, 160))
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// Commits before the start of a transaction, and rollbacks at any time, do not block its prewrite.
fn a_commit_before_the_start_is_not_a_conflict(run: &mut World) -> Outcome {
    passes_a_rollback(run, 120)
}

// graded: 4B after 4B.prewrite, since 0.1.17, chapter-4b.md#prewrite
/// The rollback of an older transaction does not block a prewrite.
///
/// Hint: `seek_write` also returns records below its timestamp. Whose rollback has it found?
fn an_older_rollback_is_not_a_conflict(run: &mut World) -> Outcome {
    passes_a_rollback(run, 95)
}

/// Passes if transaction 100 locks a key that has a commit at 90 and the rollback of `other`.
fn passes_a_rollback(run: &mut World, other: u64) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [committed(b"k", 80, 90, b"v"), rolled_back(b"k", other)];
    store.load(there.clone())?;
    succeed(&mut store, &prewrite(100, &[put(b"k", b"w")]))?;
    let [a, b] = there;
    let right = [a, b, locked(b"k", b"k", 100, b"w")];
    expect_rows(&mut store, &format!("90 is before 100, and {other} did nothing"), &right)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A newer record of kind Lock is a conflict, like any other commit.
///
/// Its transaction has not changed the key, but it relied on the key staying unchanged.
fn a_record_that_changed_nothing_is_a_conflict_too(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([Row::Write(b"k".to_vec(), 101, Write::new(Kind::Lock, 80))])?;
    let request = prewrite(100, &[put(b"k", b"w")]);
    conflicts(&mut store, &request, Reason::Optimistic, (80, 101))
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// If one key of a prewrite is refused, no key is locked.
///
/// The answer has an error for every refused key.
fn one_bad_key_spoils_the_whole_prewrite(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [locked(b"b", b"b", 9, b"x"), committed(b"d", 90, 110, b"y")];
    store.load(there.clone())?;
    let mutations =
        [put(b"a", b"1"), put(b"b", b"2"), put(b"c", &[3; 300]), put(b"d", b"4"), put(b"e", b"5")];
    let response = store.call(&prewrite(100, &mutations))?;
    if response.errors.len() != 2 {
        let what = "b is locked and d was written since: a prewrite of a to e must name both";
        return Err(wrong(what, "two errors", errors(&response)));
    }
    expect_rows(&mut store, "after a prewrite that two keys have refused", &there)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#late-and-double
/// A repeated prewrite succeeds and changes nothing.
///
/// The answer can be lost, and then the client sends the prewrite again. A transaction's own lock
/// never blocks it.
fn a_prewrite_that_comes_twice_is_done_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let request = prewrite(10, &[put(b"a", b"1"), put(b"b", &[2; 300]), delete(b"c")]);
    succeed(&mut store, &request)?;
    let after_one = store.rows()?;
    for _ in 0..2 {
        succeed(&mut store, &request)?;
        expect_rows(&mut store, "after the same prewrite again", &after_one)?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#late-and-double
/// A prewrite that arrives after its own transaction's commit succeeds and changes nothing.
///
/// This happens if a retry is delayed. A new lock would never be removed, because its owner has
/// already finished. The transaction's own commit is not a conflict.
///
/// Hint: look for the transaction's own record before any conflict. It may lie below a newer
/// commit.
fn a_prewrite_after_its_commit_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for record in [
        committed(b"k", 10, 15, b"v"),
        deleted(b"k", 10, 15),
        Row::Write(b"k".to_vec(), 15, Write::new(Kind::Lock, 10)),
    ] {
        store.anew()?;
        let later = committed(b"k", 20, 25, b"somebody else's");
        store.load([record.clone(), later.clone()])?;
        let response = store.call(&prewrite(10, &[put(b"k", b"v")]))?;
        let what = "a repeated prewrite of transaction 10, which committed k before 20 did,";
        expect_ok(what, &response.errors)?;
        expect_rows(
            &mut store,
            "after a prewrite that its commit has overtaken",
            &[record, later],
        )?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#late-and-double
/// A prewrite that arrives after its own transaction's *rollback* fails.
///
/// Other clients were told that the transaction is dead, and have rolled back its other keys. If
/// this key were locked now, half of the transaction could be committed.
///
/// Hint: the rollback's record has the transaction's `start_ts` as its timestamp. A check for
/// commits *after* the start does not find it.
fn a_prewrite_after_its_rollback_fails(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let overlapped = Write { overlapped: true, ..Write::put(5, b"x") };
    for there in [
        vec![rolled_back(b"k", 10)],
        vec![rolled_back(b"k", 10), committed(b"k", 3, 5, b"old")],
        vec![rolled_back(b"k", 10), rolled_back(b"k", 20)],
        vec![Row::Write(b"k".to_vec(), 10, overlapped)],
    ] {
        finds_its_rollback(&mut store, &there)?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.17, chapter-4b.md#late-and-double
/// A late prewrite reports its own rollback, even if another transaction has committed since then.
///
/// Hint: other commits count only if the transaction has no record of its own.
fn a_prewrite_reports_its_rollback_before_a_newer_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    finds_its_rollback(&mut store, &[rolled_back(b"k", 10), committed(b"k", 20, 25, b"next")])
}

/// Passes if a store with these rows answers that transaction 10 was rolled back.
fn finds_its_rollback(store: &mut Store, there: &[Row]) -> Outcome {
    store.reload(there)?;
    conflicts(store, &prewrite(10, &[put(b"k", b"v")]), Reason::SelfRolledBack, (10, 0))?;
    expect_rows(store, "after a prewrite that its rollback has overtaken", there)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// `Insert` and `CheckNotExists` fail if the key has a value.
///
/// `Insert` then writes the key. `CheckNotExists` only checks, and leaves no lock.
fn an_insert_needs_an_absent_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there =
        [committed(b"k", 3, 5, b""), committed(b"gone", 3, 5, b"v"), deleted(b"gone", 6, 8)];
    store.load(there.clone())?;
    for op in [Op::Insert, Op::CheckNotExists] {
        let response = store.call(&prewrite(10, &[mutation(op, b"k", b"w")]))?;
        let seen = response.errors.first().and_then(|error| error.already_exist.clone());
        if seen.as_ref().map(|error| &error.key[..]) != Some(b"k") {
            let what = format!("{op:?} of a key that has a value (an empty one)");
            return Err(wrong(what, "already_exist: k", errors(&response)));
        }
    }
    let mutations = [mutation(Op::Insert, b"gone", b"w"), mutation(Op::CheckNotExists, b"n", b"")];
    succeed(&mut store, &prewrite(10, &mutations))?;
    let [a, b, c] = there;
    let right = [a, b, c, locked(b"gone", b"gone", 10, b"w")];
    expect_rows(&mut store, "after an insert of a deleted key", &right)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite
/// A prewrite fails if its assertion about the existence of a key is wrong.
///
/// A wrong assertion points to a bug in the client.
fn a_wrong_assertion_fails(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 3, 5, b"v")])?;
    let with = |key: &[u8], assertion: Assertion, level: AssertionLevel| {
        let mutation = Mutation { assertion: assertion.into(), ..put(key, b"w") };
        PrewriteRequest { assertion_level: level.into(), ..prewrite(10, &[mutation]) }
    };
    for (key, assertion) in [(&b"k"[..], Assertion::NotExist), (b"absent", Assertion::Exist)] {
        let response = store.call(&with(key, assertion, AssertionLevel::Strict))?;
        let failed = response.errors.first().is_some_and(|error| error.assertion_failed.is_some());
        if !failed {
            let what = format!("the assertion {assertion:?} about {} is wrong", text(key));
            return Err(wrong(what, "assertion_failed", errors(&response)));
        }
    }
    succeed(&mut store, &with(b"k", Assertion::Exist, AssertionLevel::Strict))?;
    succeed(&mut store, &with(b"absent", Assertion::Exist, AssertionLevel::Off))
}
