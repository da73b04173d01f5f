//! Prewrites and commits of keys that other requests have used in the meantime.

use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{CommitRequest, PrewriteRequest};
use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Ts, Write, show_rows, text};
use crate::harness::world::{
    Brief, Store, TTL, World, commit, committed, expect_ok, expect_rows, locked,
    locked_over_rollbacks, ms, prewrite_under, put, rolled_back, wrong,
};

holes::graded_tests!(Txn);

/// Returns a prewrite of `k`, whose primary is `p`.
fn secondary(start: Ts) -> PrewriteRequest {
    prewrite_under(b"p", start, &[put(b"k", b"v")])
}

/// Returns the same prewrite for transaction 10, which is pessimistic and has read at 20.
fn pessimistic(action: PessimisticAction) -> PrewriteRequest {
    PrewriteRequest { for_update_ts: 20, pessimistic_actions: vec![action.into()], ..secondary(10) }
}

/// Passes if a store with these rows stays unchanged, and its answer begins with `right`.
fn answers(store: &mut Store, there: &[Row], request: &PrewriteRequest, right: &str) -> Outcome {
    store.reload(there)?;
    let what = format!("a prewrite of {} finds {}", request.start_version, show_rows(there));
    let seen = store.call(request)?.brief();
    if !seen.starts_with(right) {
        return Err(wrong(what, right, seen));
    }
    expect_rows(store, &what, there)
}

/// Passes if the commit succeeds and returns the timestamp `right`.
fn commits_at(store: &mut Store, what: &str, request: &CommitRequest, right: Ts) -> Outcome {
    let response = store.call(request)?;
    expect_ok(what, &response.error)?;
    if response.commit_version == right {
        return Ok(());
    }
    Err(wrong(format!("{what} returns the wrong timestamp"), right, response.commit_version))
}

// graded: 4B after 4B.execute, since 0.1.4, chapter-4b.md#pessimistic-transactions
/// A pessimistic prewrite that arrives after its own commit succeeds and changes nothing.
fn a_late_pessimistic_prewrite_changes_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for action in [PessimisticAction::DoPessimisticCheck, PessimisticAction::SkipPessimisticCheck] {
        answers(&mut store, &[committed(b"k", 10, 25, b"v")], &pessimistic(action), "no error")?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#prewrite
/// Every lock with another `start_ts` blocks a prewrite, whatever its kind, primary and age are.
///
/// A key has room for one lock. Even an expired one may belong to a committed transaction.
///
/// Hint: `Lock::blocks` and `Lock::is_expired` are not meant for writers.
fn every_lock_of_another_transaction_blocks_a_prewrite(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for kind in [Kind::Put, Kind::Delete, Kind::Lock, Kind::Pessimistic] {
        for (start, min_commit) in [(10, 0), (10, 30), (ms(2 * TTL), 0)] {
            let lock = Lock { min_commit, ..Lock::new(kind, b"p", 9, TTL) };
            let there = [Row::Lock(b"k".to_vec(), lock)];
            answers(&mut store, &there, &secondary(start), "locked: k by 9")?;
        }
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#prewrite
/// A prewrite reports another transaction's lock before it looks at any record.
///
/// The tests with a model expect this order. TiKV differs: it looks for the transaction's own commit
/// before it reports a lock. Here the given `commands/repeat.rs` does that, where a client needs it.
fn a_lock_is_reported_before_any_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for record in
        [committed(b"k", 12, 15, b"w"), committed(b"k", 10, 15, b"v"), rolled_back(b"k", 10)]
    {
        let there = [record, locked(b"k", b"q", 20, b"next")];
        answers(&mut store, &there, &secondary(10), "locked: k by 20")?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#prewrite
/// A commit at exactly the start of a transaction is in its snapshot, so it is not a conflict.
///
/// The two timestamps can be equal if a store has chosen the commit timestamp.
fn a_commit_at_the_start_is_not_a_conflict(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b"old")])?;
    expect_ok("a prewrite of 10 after a commit at 10", &store.call(&secondary(10))?.errors)
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#prewrite
/// The conflict check uses the transaction's start, even if the request has a `for_update_ts`.
///
/// A pessimistic transaction asks for this check on keys that it has read at its start.
fn a_constraint_check_uses_the_start_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let request = pessimistic(PessimisticAction::DoConstraintCheck);
    answers(&mut store, &[committed(b"k", 12, 15, b"w")], &request, "conflict")
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#prewrite
/// A conflict names the refused key and the primary of the refused transaction.
fn a_conflict_names_its_key_and_the_primary(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for there in [committed(b"k", 12, 15, b"w"), rolled_back(b"k", 10)] {
        let what = format!("a prewrite of 10 finds {}", there.show());
        store.reload(&[there])?;
        let response = store.call(&secondary(10))?;
        let seen = match response.errors.first().and_then(|error| error.conflict.as_ref()) {
            Some(found) => {
                format!("conflict on {}, primary {}", text(&found.key), text(&found.primary))
            }
            None => response.brief(),
        };
        let right = "conflict on k, primary p";
        if seen != right {
            return Err(wrong(what, right, seen));
        }
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#late-and-double
/// A repeated prewrite does not write its lock again.
///
/// Since the first request, a heartbeat may have extended the time to live, and a reader may have
/// raised `min_commit_ts`. A new lock would undo both.
fn a_repeated_prewrite_keeps_later_changes_of_its_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: 30, ..Lock::put(b"p", 10, 3 * TTL, b"v") };
    answers(&mut store, &[Row::Lock(b"k".to_vec(), lock)], &secondary(10), "no error")
}

// graded: 4B after 4B.commit, since 0.1.4, chapter-4b.md#late-commits
/// A commit returns the timestamp of the transaction's commit record.
///
/// A retry and its first request may name different timestamps. The client tells its user the
/// timestamp in the answer.
fn a_commit_returns_the_timestamp_of_its_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v")])?;
    commits_at(&mut store, "a commit of 10 at 15", &commit(10, 15, &[b"k"]), 15)?;
    let what = "a commit of 10 at 18, after its commit at 15,";
    commits_at(&mut store, what, &commit(10, 18, &[b"k"]), 15)?;
    expect_rows(&mut store, "after both commits", &[committed(b"k", 10, 15, b"v")])
}

// graded: 4B after 4B.commit, since 0.1.19, chapter-4b.md#late-commits
/// A commit of several keys returns the timestamp of the last one, and one of none the request's.
fn a_commit_returns_the_timestamp_of_its_last_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    commits_at(&mut store, "a commit of no keys at 18", &commit(10, 18, &[]), 18)?;
    store.load([committed(b"a", 10, 15, b"v"), committed(b"b", 10, 15, b"v")])?;
    let what = "a commit of a and b at 18, after their commit at 15,";
    commits_at(&mut store, what, &commit(10, 18, &[b"a", b"b"]), 15)
}

// graded: 4B after 4B.commit, since 0.1.4, chapter-4b.md#late-commits
/// Newer records and locks of other transactions do not change the answer to a repeated commit.
///
/// Hint: check the owner of a lock before its other fields. The transaction's record need not be
/// the newest one.
fn a_repeated_commit_ignores_later_transactions(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for later in [
        committed(b"k", 20, 25, b"next"),
        rolled_back(b"k", 20),
        Row::Lock(b"k".to_vec(), Lock { min_commit: 21, ..Lock::put(b"k", 20, TTL, b"next") }),
        Row::Lock(b"k".to_vec(), Lock::new(Kind::Pessimistic, b"k", 8, TTL)),
    ] {
        let what = format!("a repeated commit of 10 at 15 that also finds ({})", later.show());
        let there = [committed(b"k", 10, 15, b"v"), later];
        store.reload(&there)?;
        commits_at(&mut store, &what, &commit(10, 15, &[b"k"]), 15)?;
        expect_rows(&mut store, &what, &there)?;
    }
    Ok(())
}

// graded: 4B after 4B.commit, since 0.1.19, chapter-4b.md#promises-and-overlaps
/// A commit record has the flag for a rollback if and only if there is one at exactly `commit_ts`.
///
/// A wrong flag makes a healthy transaction count as rolled back.
///
/// Hint: `seek_write` also returns records below its timestamp.
fn only_a_rollback_at_the_commit_timestamp_is_overlapped(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for overlapped in [false, true] {
        let starts: &[Ts] = if overlapped { &[18, 20, 22] } else { &[18, 22] };
        store.reload(&locked_over_rollbacks(starts))?;
        let mut right = vec![rolled_back(b"k", 18), rolled_back(b"k", 22)];
        expect_ok("a commit", &store.call(&commit(10, 20, &[b"k"]))?.error)?;
        right.push(Row::Write(b"k".to_vec(), 20, Write { overlapped, ..Write::put(10, b"v") }));
        let others = if overlapped { "18, 20 and 22" } else { "18 and 22" };
        expect_rows(&mut store, &format!("a commit at 20 after rollbacks of {others}"), &right)?;
    }
    Ok(())
}
