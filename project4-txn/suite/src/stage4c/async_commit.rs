//! Tests of async-commit transactions whose clients have died.

use proto::kvrpcpb::{
    Action, BatchRollbackResponse, CheckTxnStatusResponse, CleanupRequest, PrewriteRequest,
    PrewriteResponse,
};
use sim::failure::{Failure, Outcome};

use super::status::{START, expect};
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Ts, show_rows};
use crate::harness::world::{
    Responds, Store, TTL, World, check, committed, expect_ok, expect_rows, locked, ms,
    prewrite_under, put, resolve, rollback, rolled_back, show_error, wrong,
};

holes::graded_tests!(Txn);

/// A time at which every lock of these tests has expired.
const LATE: Ts = ms(1_001 + TTL);

/// The lock on `k`, the primary of `s` and `t`. Its `min_commit_ts` is `promise`.
fn primary(promise: Ts) -> Row {
    let secondaries = Some(vec![b"s".to_vec(), b"t".to_vec()]);
    let lock = Lock { min_commit: promise, secondaries, ..Lock::put(b"k", START, TTL, b"v") };
    Row::Lock(b"k".to_vec(), lock)
}

/// The lock on a secondary key. Its `min_commit_ts` is `promise`.
fn secondary(key: &[u8], promise: Ts) -> Row {
    let lock = Lock {
        min_commit: promise,
        secondaries: Some(Vec::new()),
        ..Lock::put(b"k", START, TTL, b"v")
    };
    Row::Lock(key.to_vec(), lock)
}

fn at(commit: Ts) -> (u64, u64, Action) {
    (commit, 0, Action::NoAction)
}

const DEAD: (u64, u64, Action) = (0, 0, Action::NoAction);

// graded: 4C after 4C.async_fate, chapter-4c.md#async-commit
/// An expired async-commit transaction is committed if all its locks are there.
///
/// With all locks, the transaction is already committed, and its client may have reported this to
/// the user. The commit timestamp is the largest `min_commit_ts` of *all* locks, as the client
/// computes it. Before its time to live has expired, the transaction counts as alive.
fn an_async_transaction_with_all_its_locks_is_committed(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (k, s, t) in [(1, 2, 9), (1, 9, 2), (9, 2, 1), (3, 3, 3)] {
        store.anew()?;
        let there = [primary(START + k), secondary(b"s", START + s), secondary(b"t", START + t)];
        store.load(there.clone())?;
        let alive = (0, TTL, Action::NoAction);
        expect(&mut store, &check(b"k", START, ms(1_000 + TTL)), alive, "its time is not over")?;
        expect_rows(&mut store, "before its time to live has expired", &there)?;
        let right = START + k.max(s).max(t);
        let why = "all its locks are there";
        expect(&mut store, &check(b"k", START, LATE), at(right), why)?;
        let [_, s, t] = there;
        let left = [committed(b"k", START, right, b"v"), s, t];
        expect_rows(&mut store, "after the status check", &left)?;
        expect_ok("a resolve", &store.call(&resolve(START, right))?.error)?;
        let keys: [&[u8]; 3] = [b"k", b"s", b"t"];
        let left = keys.map(|key| committed(key, START, right, b"v"));
        expect_rows(&mut store, "after a resolve", &left)?;
    }
    // A transaction with one key is complete with one lock.
    store.anew()?;
    let lock = Lock { min_commit: START + 4, ..Lock::put(b"k", START, TTL, b"v") };
    store.load([Row::Lock(b"k".to_vec(), Lock { secondaries: Some(Vec::new()), ..lock })])?;
    let why = "its only lock is there";
    expect(&mut store, &check(b"k", START, u64::MAX), at(START + 4), why)?;
    expect_rows(&mut store, "after the status check", &[committed(b"k", START, START + 4, b"v")])
}

// graded: 4C after 4C.async_fate, chapter-4c.md#async-commit
/// An expired async-commit transaction is rolled back if one of its locks is missing.
///
/// Then the transaction is not committed. The missing key gets a rollback record before the answer,
/// so that a late prewrite of this key fails. The result is the same if a key has a lock without
/// async commit. In that case, the client was told to commit at the primary, and has not done so.
fn an_async_transaction_that_lacks_a_lock_is_rolled_back(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let s = || secondary(b"s", START + 2);
    let ordinary = locked(b"t", b"k", START, b"v");
    let held = Row::Lock(b"t".to_vec(), Lock::new(Kind::Pessimistic, b"k", START, TTL));
    let others = locked(b"t", b"x", START + 5, b"w");
    let dead = || rolled_back(b"t", START);
    for (t, left) in [
        (None, vec![dead()]),
        (Some(dead()), vec![dead()]),
        (Some(held), vec![dead()]),
        (Some(others.clone()), vec![others, dead()]),
        (Some(ordinary.clone()), vec![ordinary]),
    ] {
        store.anew()?;
        store.load([primary(START + 1), s()])?;
        store.load(t)?;
        let why = "t is not locked for async commit";
        expect(&mut store, &check(b"k", START, LATE), DEAD, why)?;
        let left: Vec<Row> = [rolled_back(b"k", START), s()].into_iter().chain(left).collect();
        expect_rows(&mut store, "after the status check", &left)?;
    }
    store.anew()?;
    store.load([primary(START + 1), s()])?;
    expect(&mut store, &check(b"k", START, LATE), DEAD, "t is not prewritten")?;
    let late = PrewriteRequest {
        use_async_commit: true,
        ..prewrite_under(b"k", START, &[put(b"t", b"v")])
    };
    if store.call(&late)?.errors.is_empty() {
        let what = "a late prewrite of t, after its transaction was rolled back";
        return Err(wrong(what, "it fails", "it succeeded"));
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, chapter-4c.md#async-commit
/// If one key of an async-commit transaction is committed, all others get the same timestamp.
///
/// Another client has begun to finish the transaction and has died, too. Some locks may already be
/// gone, so that only the commit records are left.
fn a_partly_committed_async_transaction_keeps_its_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (s, t) in [
        (committed(b"s", START, START + 9, b"v"), secondary(b"t", START + 2)),
        (secondary(b"s", START + 2), committed(b"t", START, START + 9, b"v")),
        (committed(b"s", START, START + 9, b"v"), committed(b"t", START, START + 9, b"v")),
    ] {
        store.anew()?;
        store.load([primary(START + 1), s.clone(), t.clone()])?;
        let why = "one key is committed 9 after the start";
        expect(&mut store, &check(b"k", START, LATE), at(START + 9), why)?;
        let left = [committed(b"k", START, START + 9, b"v"), s, t];
        expect_rows(&mut store, "after the status check", &left)?;
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, chapter-4c.md#async-commit
/// `KvCleanup` decides an expired async-commit transaction in the same way as `KvCheckTxnStatus`.
///
/// Both commit the transaction if all locks are there. `KvCleanup` is the older request.
fn a_cleanup_finishes_an_async_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let ask = |now| CleanupRequest {
        key: b"k".to_vec().into(),
        start_version: START,
        current_ts: now,
        ..Default::default()
    };
    let there = [primary(START + 1), secondary(b"s", START + 2), secondary(b"t", START + 3)];
    for (now, whole, right) in [
        (ms(2_000), true, None),
        (LATE, true, Some(START + 3)),
        (0, true, Some(START + 3)),
        (LATE, false, Some(0)),
    ] {
        store.anew()?;
        store.load(there.iter().take(if whole { 3 } else { 2 }).cloned())?;
        let response = store.call(&ask(now))?;
        let is_locked = response.error.as_ref().is_some_and(|error| error.locked.is_some());
        let seen = if is_locked { None } else { Some(response.commit_version) };
        if seen != right || (response.error.is_some() && !is_locked) {
            let show = |version: Option<u64>| match version {
                None => "locked".to_owned(),
                Some(0) => "rolled back".to_owned(),
                Some(ts) => format!("committed at {ts}"),
            };
            let error = response.error.as_ref().map(|error| show_error(Some(error)));
            let locks = if whole { "all locks are there" } else { "the lock of t is missing" };
            let what = format!("KvCleanup of an async-commit transaction at {now}, and {locks}");
            return Err(wrong(what, show(right), error.unwrap_or_else(|| show(seen))));
        }
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, seeds 4, chapter-4c.md#async-commit
/// Every status check of an async-commit transaction agrees with the answer that its client got.
///
/// The client is slow, not dead: its last prewrite arrives at the same instant as several status
/// checks. If the prewrite succeeds, the client tells its user that the transaction is committed,
/// at the largest timestamp that it received. Then no status check may ever give another result.
fn an_async_status_agrees_with_the_answer_to_its_client(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..30 {
        store.anew()?;
        store.load([primary(START + 1), secondary(b"s", START + 2)])?;
        let late = PrewriteRequest {
            use_async_commit: true,
            ..prewrite_under(b"k", START, &[put(b"t", b"v")])
        };
        let asking = check(b"k", START, LATE).call();
        let calls = vec![asking.clone(), late.call(), asking.clone(), asking];
        let answers = store.race(calls)?;
        let told: PrewriteResponse = answers[1].to()?;
        let right = if told.errors.is_empty() { told.min_commit_ts.max(START + 2) } else { 0 };
        let last = store.call(&check(b"k", START, LATE))?;
        for answer in [answers[0].to()?, answers[2].to()?, answers[3].to()?, last.clone()] {
            let CheckTxnStatusResponse { commit_version, lock_ttl, .. } = answer;
            if commit_version == right || lock_ttl > 0 {
                continue;
            }
            return Err(Failure::broke(
                "an async-commit transaction has two different outcomes",
                if right > 0 {
                    format!("the answer to the client's last prewrite means: committed at {right}")
                } else {
                    "the client's last prewrite has failed".into()
                },
                format!("a status check answered: committed at {commit_version} (0: rolled back)"),
            ));
        }
        if last.lock_ttl > 0 {
            let what = "a status check after its time to live, without concurrent requests";
            return Err(wrong(what, "committed or rolled back", "alive"));
        }
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, seeds 4, chapter-4c.md#async-commit
/// A rollback of an async-commit transaction starts with its primary.
///
/// The client has lost the answer to its last prewrite and gives up. It sends a rollback for each
/// key separately. At the same time, another client finds all locks and commits the transaction. A
/// secondary key must not be rolled back while the other keys are committed. So the store rolls
/// back the primary first, in whichever region it is.
fn an_async_transaction_is_rolled_back_from_its_primary(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = || [primary(START + 1), secondary(b"s", START + 2), secondary(b"t", START + 3)];
    store.load(there())?;
    expect_ok("a rollback of s", &store.call(&rollback(START, &[b"s"]))?.error)?;
    let left = [rolled_back(b"k", START), rolled_back(b"s", START), secondary(b"t", START + 3)];
    expect_rows(&mut store, "after a rollback of s, whose primary is k", &left)?;

    store.anew()?;
    store.load([committed(b"k", START, START + 3, b"v"), secondary(b"s", START + 2)])?;
    if store.call(&rollback(START, &[b"s"]))?.error.is_none() {
        return Err(wrong("a rollback of s, after k was committed", "refused", "done"));
    }
    for _ in 0..30 {
        store.anew()?;
        store.load(there())?;
        let ask = check(b"k", START, LATE).call();
        let answers = store.race(vec![ask, rollback(START, &[b"s"]).call()])?;
        let told: BatchRollbackResponse = answers[1].to()?;
        let rows = store.rows()?;
        let is_committed = rows.contains(&committed(b"k", START, START + 3, b"v"));
        if is_committed == told.error.is_none() {
            let half = if is_committed { "its primary is committed" } else { "its primary is not" };
            return Err(Failure::broke(
                "an async-commit transaction was committed only in part",
                format!("a rollback of s was answered: {}", show_error(told.error.as_ref())),
                format!("{half}: {}", show_rows(&rows)),
            ));
        }
    }
    Ok(())
}

// graded: 4C after 4C.async_fate, since 0.1.4, chapter-4c.md#async-commit
/// The outcome of an async-commit transaction depends on the answers of all regions.
///
/// Here `s` and `t` are in different regions, so `async_fate` gets two answers.
fn the_answers_of_all_regions_decide_an_async_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (t, right, why) in [
        (secondary(b"t", START + 9), at(START + 9), "has the largest min_commit_ts"),
        (secondary(b"t", START + 2), at(START + 5), "has a smaller min_commit_ts than the first"),
        (committed(b"t", START, START + 9, b"v"), at(START + 9), "has a commit"),
        (rolled_back(b"t", START), DEAD, "has no lock"),
    ] {
        store.reload(&[primary(START + 1), secondary(b"s", START + 5), t])?;
        let mut request = check(b"k", START, LATE);
        request.context = Some(store.become_replica()?);
        expect(&mut store, &request, right, &format!("the second region's answer {why}"))?;
    }
    Ok(())
}
