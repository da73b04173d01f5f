//! Tests of `KvCommit`.

use proto::kvrpcpb::{CommitRequest, CommitResponse};
use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write};
use crate::harness::world::{
    Brief, Store, TTL, World, commit, committed, delete, expect_ok, expect_rows, get, locked,
    locked_over_rollbacks, prewrite, put, rolled_back, show_error, wrong,
};

holes::graded_tests!(Txn);

fn succeed(store: &mut Store, request: &CommitRequest) -> Outcome {
    let response = store.call(request)?;
    expect_ok("a commit", &response.error)
}

fn fail(store: &mut Store, request: &CommitRequest, why: &str) -> Outcome {
    let response = store.call(request)?;
    if response.error.as_ref().is_some_and(|error| !error.retryable.is_empty()) {
        return Ok(());
    }
    let what = format!(
        "a commit of {} at {} must fail: {why}",
        request.start_version, request.commit_version
    );
    Err(wrong(what, "`retryable`, with a text", show(&response)))
}

/// Passes if a store with these rows refuses to commit `k` for transaction 10, and stays unchanged.
fn refuses(run: &mut World, there: &[Row], why: &str) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load(there.iter().cloned())?;
    fail(&mut store, &commit(10, 15, &[b"k"]), why)?;
    expect_rows(&mut store, "after a refused commit", there)
}

fn show(response: &CommitResponse) -> String {
    show_error(response.error.as_ref())
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A commit without keys succeeds and changes nothing.
fn an_empty_commit_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    succeed(&mut store, &commit(10, 15, &[]))?;
    expect_rows(&mut store, "after a commit of nothing", &[])
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A commit replaces a lock by a record at the `commit_ts`, in one batch.
///
/// A long value stays where the prewrite has stored it.
fn a_commit_turns_a_lock_into_a_version(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        locked(b"short", b"short", 10, b"v"),
        Row::Lock(b"long".to_vec(), Lock::new(Kind::Put, b"short", 10, TTL)),
        Row::Value(b"long".to_vec(), 10, vec![7; 300]),
        Row::Lock(b"gone".to_vec(), Lock::new(Kind::Delete, b"short", 10, TTL)),
        Row::Lock(b"held".to_vec(), Lock::new(Kind::Lock, b"short", 10, TTL)),
    ])?;
    succeed(&mut store, &commit(10, 15, &[b"short", b"long", b"gone", b"held"]))?;
    let right = [
        committed(b"short", 10, 15, b"v"),
        Row::Write(b"long".to_vec(), 15, Write::new(Kind::Put, 10)),
        Row::Value(b"long".to_vec(), 10, vec![7; 300]),
        Row::Write(b"gone".to_vec(), 15, Write::new(Kind::Delete, 10)),
        Row::Write(b"held".to_vec(), 15, Write::new(Kind::Lock, 10)),
    ];
    expect_rows(&mut store, "after a commit at 15", &right)
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A commit changes only its own transaction's locks on the keys that it names.
///
/// Older versions, locks of other transactions, and its own locks on other keys stay.
fn a_commit_changes_only_its_own_locks(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let others = [
        committed(b"k", 3, 5, b"old"),
        committed(b"k\x00", 3, 5, b"neighbour"),
        locked(b"later", b"k", 10, b"own, another request"),
        locked(b"m", b"m", 9, b"other"),
        Row::Value(b"n".to_vec(), 9, vec![1; 300]),
    ];
    store.load(others.clone())?;
    store.load([locked(b"k", b"k", 10, b"new"), locked(b"j", b"k", 10, b"new, too")])?;
    succeed(&mut store, &commit(10, 15, &[b"k", b"j"]))?;
    let mut right = others.to_vec();
    right.extend([committed(b"k", 10, 15, b"new"), committed(b"j", 10, 15, b"new, too")]);
    expect_rows(&mut store, "after a commit of k and j", &right)
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A key that a request names twice is committed once.
fn a_key_may_be_named_twice(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v")])?;
    succeed(&mut store, &commit(10, 15, &[b"k", b"k"]))?;
    expect_rows(&mut store, "after a commit of k and k", &[committed(b"k", 10, 15, b"v")])
}

// graded: 4B after 4B.commit, chapter-4b.md#late-commits
/// A repeated commit succeeds and changes nothing.
///
/// The answer to a commit can be lost, and then the client sends the commit again. If it were
/// refused, the client would run the whole transaction a second time. This holds for deletions and
/// locks as well as for values.
///
/// Hint: if there is no lock, look for the transaction's record.
fn a_commit_that_comes_twice_is_done_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for kind in [Kind::Put, Kind::Delete, Kind::Lock] {
        store.anew()?;
        store.load([Row::Lock(b"k".to_vec(), Lock::new(kind, b"k", 10, TTL))])?;
        let request = commit(10, 15, &[b"k"]);
        succeed(&mut store, &request)?;
        // Meanwhile another transaction has locked the key.
        let other = locked(b"k", b"k", 20, b"next");
        store.load([other.clone()])?;
        succeed(&mut store, &request)?;
        let right = [Row::Write(b"k".to_vec(), 15, Write::new(kind, 10)), other];
        expect_rows(&mut store, "after the same commit again", &right)?;
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#late-commits
/// A commit fails if its transaction was rolled back.
///
/// Another client may have rolled it back. The owner must learn that nothing was written.
fn a_commit_after_the_rollback_fails(run: &mut World) -> Outcome {
    refuses(run, &[rolled_back(b"k", 10), committed(b"k", 3, 5, b"old")], "it was rolled back")
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A commit neither commits nor removes the lock of another transaction.
fn a_commit_leaves_the_lock_of_another_transaction(run: &mut World) -> Outcome {
    refuses(run, &[locked(b"k", b"k", 9, b"other")], "9 holds the key")
}

// graded: 4B after 4B.commit, since 0.1.17, chapter-4b.md#late-commits
/// A commit fails if a younger transaction holds the key, unless it only repeats an earlier one.
///
/// That lock shows only that this transaction has none here. It may have been rolled back.
///
/// Hint: only the transaction's own record shows that it has committed.
fn a_commit_fails_at_the_lock_of_a_younger_transaction(run: &mut World) -> Outcome {
    let younger = || locked(b"k", b"k", 11, b"other");
    refuses(run, &[younger()], "11 holds the key")?;
    refuses(run, &[rolled_back(b"k", 10), younger()], "it was rolled back, and 11 holds the key")
}

// graded: 4B after 4B.commit, since 0.1.17, chapter-4b.md#late-commits
/// A commit fails if only a younger transaction has committed the key.
///
/// Hint: a record belongs to the transaction in its `start_ts`, wherever it lies.
fn a_younger_commit_does_not_count_as_a_repeated_one(run: &mut World) -> Outcome {
    for at in [14, 15, 16] {
        let why = format!("the commit at {at} belongs to 12");
        refuses(run, &[committed(b"k", 12, at, b"other")], &why)?;
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#late-commits
/// A commit fails if its transaction has neither a prewritten lock nor a record on the key.
///
/// There is nothing to commit, so success would be a false answer. A pessimistic lock is not
/// enough, because it does not hold a value.
fn a_commit_without_a_prewrite_fails(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [committed(b"k", 3, 5, b"old"), committed(b"k\x00", 10, 15, b"neighbour")];
    store.load(there.clone())?;
    fail(&mut store, &commit(10, 15, &[b"k"]), "there is no lock, and no record of 10 on k")?;
    expect_rows(&mut store, "after a refused commit", &there)?;

    store.anew()?;
    let there = [Row::Lock(b"k".to_vec(), Lock::new(Kind::Pessimistic, b"k", 10, TTL))];
    store.load(there.clone())?;
    fail(&mut store, &commit(10, 15, &[b"k"]), "there is only a pessimistic lock")?;
    expect_rows(&mut store, "after a refused commit", &there)
}

// graded: 4B after 4B.commit, chapter-4b.md#late-commits, since 0.1.11
/// A commit finishes all its keys, even if some are committed already.
///
/// A reader that meets a lock commits that one key. The owner's request for all keys comes later.
///
/// Hint: a committed key says nothing about the keys after it. When does your loop end?
fn a_commit_goes_on_after_a_committed_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"a", 10, 15, b"1"), locked(b"b", b"a", 10, b"2")])?;
    succeed(&mut store, &commit(10, 15, &[b"a", b"b"]))?;
    let right = [committed(b"a", 10, 15, b"1"), committed(b"b", 10, 15, b"2")];
    expect_rows(&mut store, "after a commit of a and b, of which a was committed before", &right)
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// If one key of a request cannot be committed, none is.
fn a_commit_of_several_keys_is_atomic(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there =
        [locked(b"a", b"a", 10, b"1"), locked(b"b", b"b", 9, b"2"), locked(b"c", b"a", 10, b"3")];
    store.load(there.clone())?;
    fail(&mut store, &commit(10, 15, &[b"a", b"b", b"c"]), "9 holds b")?;
    expect_rows(&mut store, "after a refused commit", &there)
}

// graded: 4B after 4B.commit, chapter-4b.md#promises-and-overlaps
/// A commit below its lock's `min_commit_ts` is refused.
///
/// The `min_commit_ts` is a promise to readers: those below it may already have ignored the lock.
/// The answer is `commit_ts_expired`, and the client retries with a newer timestamp.
fn a_commit_below_min_commit_ts_is_refused(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: 20, ..Lock::put(b"k", 10, TTL, b"v") };
    store.load([Row::Lock(b"k".to_vec(), lock.clone())])?;
    let response = store.call(&commit(10, 19, &[b"k"]))?;
    let seen = response.error.as_ref().and_then(|error| error.commit_ts_expired.as_ref());
    let seen = seen.map(|e| (e.start_ts, e.attempted_commit_ts, &e.key[..], e.min_commit_ts));
    if seen != Some((10, 19, b"k", 20)) {
        let what = "a commit at 19 of a lock that has promised 20";
        return Err(wrong(
            what,
            "commit_ts_expired: k of 10 at 19, min_commit_ts 20",
            show(&response),
        ));
    }
    expect_rows(&mut store, "after a refused commit", &[Row::Lock(b"k".to_vec(), lock)])?;
    succeed(&mut store, &commit(10, 20, &[b"k"]))
}

// graded: 4B after 4B.commit, since 0.1.17, chapter-4b.md#promises-and-overlaps
/// A commit above its lock's `min_commit_ts` has the timestamp of the request.
///
/// The `min_commit_ts` is only a lower bound. All keys of a transaction commit at one timestamp.
fn a_commit_above_min_commit_ts_keeps_its_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: 20, ..Lock::put(b"k", 10, TTL, b"v") };
    store.load([Row::Lock(b"k".to_vec(), lock)])?;
    succeed(&mut store, &commit(10, 25, &[b"k"]))?;
    expect_rows(&mut store, "after a commit at 25", &[committed(b"k", 10, 25, b"v")])
}

// graded: 4B after 4B.commit, since 0.1.17, chapter-4b.md#commit
/// If several keys of a request cannot be committed, the answer has the error of the first one.
///
/// After `commit_ts_expired`, the client tries again. After another error, it stops.
fn a_commit_reports_its_first_bad_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: 20, ..Lock::put(b"b", 10, TTL, b"v") };
    store.load([Row::Lock(b"b".to_vec(), lock)])?;
    let cases: [([&[u8]; 2], &str, &str); 2] = [
        ([b"a", b"b"], "retryable", "a has no lock, and b has promised 20"),
        ([b"b", b"c"], "commit_ts_expired", "b has promised 20, and c has no lock"),
    ];
    for (keys, right, why) in cases {
        let seen = show(&store.call(&commit(10, 15, &keys))?);
        if !seen.starts_with(right) {
            return Err(wrong(format!("a commit at 15 has the wrong error: {why}"), right, seen));
        }
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A commit at or before the start of its transaction is refused.
fn a_commit_is_after_its_start(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v")])?;
    for at in [0, 9, 10] {
        let response = store.call(&commit(10, at, &[b"k"]))?;
        if response.error.is_none() {
            let what = format!("a commit of 10 at {at}");
            return Err(wrong(what, "an error", show(&response)));
        }
    }
    expect_rows(&mut store, "after refused commits", &[locked(b"k", b"k", 10, b"v")])
}

// graded: 4B after 4B.commit, chapter-4b.md#promises-and-overlaps, since 0.1.19
/// A commit record that replaces a rollback record has a flag for the rollback.
///
/// Transaction 20 was rolled back on this key, and transaction 10 commits at exactly 20. Both
/// records have the same engine key. Without the flag, a late prewrite of transaction 20 would
/// succeed.
fn a_commit_preserves_an_overlapped_rollback(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    overlaps_a_rollback(&mut store, &[20])
}

// graded: 4B after 4B.commit, since 0.1.19, chapter-4b.md#promises-and-overlaps
/// A commit record has the flag for a rollback if its timestamp is anywhere in `rollback_ts`.
///
/// Several transactions may have been rolled back while the lock was held.
fn a_commit_finds_its_timestamp_among_several_rollbacks(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    overlaps_a_rollback(&mut store, &[18, 20, 22])
}

/// Passes if a commit at 20 keeps the rollbacks of these transactions, and that of 20 as a flag.
fn overlaps_a_rollback(store: &mut Store, starts: &[u64]) -> Outcome {
    store.reload(&locked_over_rollbacks(starts))?;
    succeed(store, &commit(10, 20, &[b"k"]))?;
    let write = Write { overlapped: true, ..Write::put(10, b"v") };
    let mut right = vec![Row::Write(b"k".to_vec(), 20, write)];
    right
        .extend(starts.iter().filter(|start| **start != 20).map(|start| rolled_back(b"k", *start)));
    expect_rows(store, "after a commit at 20", &right)
}

// graded: 4B after 4B.commit, chapter-4b.md#commit
/// A read at or after a commit finds the committed value.
fn a_committed_transaction_is_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (start, value) in [(10, &b"one"[..]), (20, &[2; 300]), (30, b"")] {
        let response = store.call(&prewrite(start, &[put(b"k", value), delete(b"j")]))?;
        expect_ok("a prewrite", &response.errors)?;
        succeed(&mut store, &commit(start, start + 5, &[b"k", b"j"]))?;
        let got = store.call(&get(b"k", start + 5))?;
        if got.not_found || got.value != value {
            let what = format!("a read at {}, the commit timestamp of the value", start + 5);
            return Err(wrong(what, sim::failure::show(value), got.brief()));
        }
    }
    Ok(())
}

// graded: 4B after 4B.commit, seeds 2, chapter-4b.md#commit
/// Changes that were confirmed to a client survive a crash: locks, values and records.
fn confirmed_changes_survive_a_crash(run: &mut World) -> Outcome {
    let mut store = Store::on_disk(run)?;
    for round in 0..3 {
        let start: u64 = 10 * (round + 1);
        let value = [b"v", &start.to_be_bytes()[..]].concat();
        let response = store.call(&prewrite(start, &[put(b"a", &value), put(b"b", &[7; 300])]))?;
        expect_ok("a prewrite", &response.errors)?;
        let before = store.rows()?;
        store.crash()?;
        expect_rows(&mut store, "after a prewrite and a crash", &before)?;
        succeed(&mut store, &commit(start, start + 5, &[b"a", b"b"]))?;
        let before = store.rows()?;
        store.crash()?;
        expect_rows(&mut store, "after a commit and a crash", &before)?;
    }
    Ok(())
}
