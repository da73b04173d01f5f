//! Tests of `KvPessimisticLock`, and of the prewrites of pessimistic transactions.

use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{
    Mutation, PessimisticLockRequest, PessimisticLockResponse, PessimisticRollbackRequest,
    PrewriteRequest, TxnHeartBeatRequest,
};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row};
use crate::harness::world::{
    Brief, Store, TTL, World, commit, committed, expect_ok, expect_rows, lock, locked, prewrite,
    put, rolled_back, show_error, show_keys, wrong,
};

holes::graded_tests!(Txn);

fn errors(response: &PessimisticLockResponse) -> String {
    response.errors.brief()
}

fn held(start: u64, for_update: u64) -> Lock {
    Lock { for_update, ..Lock::new(Kind::Pessimistic, b"k", start, TTL) }
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A pessimistic lock holds the key without a value, and can return the newest committed value.
///
/// With `return_values`, the answer has the newest value *now*, even if it was committed after the
/// transaction's start. A repeated request succeeds.
fn a_pessimistic_lock_is_taken_and_returns_the_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = [committed(b"k", 12, 15, b"v"), rolled_back(b"j", 18)];
    store.load(there.clone())?;
    let request = PessimisticLockRequest { return_values: true, ..lock(10, 20, &[b"k", b"j"]) };
    for _ in 0..2 {
        let response = store.call(&request)?;
        expect_ok("a pessimistic lock", &response.errors)?;
        let seen = (response.values.clone(), response.not_founds.clone());
        if seen.0 != [&b"v"[..], b""] || seen.1 != [false, true] {
            let what = "a lock with return_values; k has a value, and j has none";
            let seen = format!("values {}, not_founds {:?}", show_keys(&seen.0), seen.1);
            return Err(wrong(what, "values [v \"\"], not_founds [false, true]", seen));
        }
        let [a, b] = there.clone();
        let right =
            [a, b, Row::Lock(b"k".to_vec(), held(10, 20)), Row::Lock(b"j".to_vec(), held(10, 20))];
        expect_rows(&mut store, "after a pessimistic lock", &right)?;
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#pessimistic-transactions
/// A lock request waits until the current lock is released, and then continues at once.
///
/// The request must not wait for a timer. After the wait, it checks all its keys again, and locks
/// all or none.
fn a_lock_request_waits_for_the_holder(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for commits in [false, true] {
        store.anew()?;
        expect_ok("the first lock", &store.call(&lock(10, 10, &[b"k"]))?.errors)?;
        let waiting = store.begin_one(&lock(11, 30, &[b"a", b"k"]))?;
        if store.poll(&waiting)?.is_some() || store.waiting() != 1 {
            return Err(wrong("a lock of 11 on k, which 10 holds", "it waits", "it was answered"));
        }
        if commits {
            let mut request = prewrite(10, &[put(b"k", b"v")]);
            (request.for_update_ts, request.pessimistic_actions) = (10, vec![1]);
            expect_ok("its prewrite", &store.call(&request)?.errors)?;
            expect_ok("its commit", &store.call(&commit(10, 20, &[b"k"]))?.error)?;
        } else {
            let keys = vec![b"k".to_vec().into()];
            let release = PessimisticRollbackRequest {
                start_version: 10,
                for_update_ts: 10,
                keys,
                ..Default::default()
            };
            expect_ok("a pessimistic rollback", &store.call(&release)?.errors)?;
        }
        match store.poll(&waiting)? {
            Some(response) => expect_ok("a lock whose obstacle is gone", &response.errors)?,
            None => return Err(wrong("10 has released k", "11 gets the lock", "11 still waits")),
        }
    }
    Ok(())
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A lock request waits at most for its `wait_timeout`, and never longer than one second.
///
/// After this time, the answer is `locked`. A negative timeout means that the request does not wait
/// at all.
fn a_lock_wait_ends_at_its_timeout(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 9, b"v")])?;
    for (patience, millis) in [(0, 1_000), (100, 100), (60_000, 1_000)] {
        let request = PessimisticLockRequest { wait_timeout: patience, ..lock(10, 10, &[b"k"]) };
        let waiting = store.begin_one(&request)?;
        store.pass(millis - 1)?;
        if store.poll(&waiting)?.is_some() {
            let what = format!("a lock with a wait of {patience} ms, after {} ms", millis - 1);
            return Err(wrong(what, "it waits", "it was answered"));
        }
        store.pass(1)?;
        let response = store.poll(&waiting)?;
        let seen = response.as_ref().map_or("it waits".into(), errors);
        if seen != "locked: k by 9" {
            let what = format!("a lock with a wait of {patience} ms, after {millis} ms");
            return Err(wrong(what, "locked: k by 9", seen));
        }
    }
    let request = PessimisticLockRequest { wait_timeout: -1, ..lock(10, 10, &[b"k"]) };
    let response = store.call(&request)?;
    if errors(&response) != "locked: k by 9" || store.waiting() != 0 {
        return Err(wrong(
            "a lock request that must not wait",
            "locked: k by 9",
            errors(&response),
        ));
    }
    Ok(())
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A lock request that would cause a deadlock is refused, and the answer lists the cycle.
///
/// If 10 waits for 11, 11 waits for 12, and 12 requests a key of 10, none of them can continue.
/// Transaction 12 gets the error `deadlock`. When it releases its own lock, the others continue.
fn a_deadlock_is_refused(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (start, key) in [(10, b"a"), (11, b"b"), (12, b"c")] {
        expect_ok("the first locks", &store.call(&lock(start, 20, &[key]))?.errors)?;
    }
    let ten = store.begin_one(&lock(10, 20, &[b"b"]))?;
    let eleven = store.begin_one(&lock(11, 20, &[b"c"]))?;
    let refused = store.call(&lock(12, 20, &[b"a"]))?;
    let deadlock = refused.errors.first().and_then(|error| error.deadlock.as_ref());
    let ring = deadlock.map(|d| d.wait_chain.iter().map(|e| (e.txn, e.wait_for_txn)).collect());
    let right: Vec<(u64, u64)> = vec![(10, 11), (11, 12), (12, 10)];
    if ring.as_ref() != Some(&right) {
        let what = "10 waits for 11, 11 for 12, and 12 requests a key that 10 holds";
        return Err(wrong(what, format!("a deadlock with the cycle {right:?}"), errors(&refused)));
    }
    let give_up = |start, key: &[u8]| PessimisticRollbackRequest {
        start_version: start,
        for_update_ts: 20,
        keys: vec![key.to_vec().into()],
        ..Default::default()
    };
    store.call(&give_up(12, b"c"))?;
    let Some(eleven) = store.poll(&eleven)? else {
        return Err(wrong("12 has released c", "11 gets it", "11 waits"));
    };
    expect_ok("the lock of 11 on c", &eleven.errors)?;
    store.call(&give_up(11, b"b"))?;
    match store.poll(&ten)? {
        Some(response) => expect_ok("the lock of 10 on b", &response.errors),
        None => Err(wrong("11 has released b", "10 gets it", "10 waits")),
    }
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A commit after the `for_update_ts` of a pessimistic lock request is a conflict.
///
/// The client has read the newest value at its `for_update_ts`, so it must retry with a newer one.
/// A transaction that was rolled back on the key can no longer lock it.
fn a_commit_after_for_update_ts_is_a_conflict(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 12, 21, b"v"), rolled_back(b"dead", 10)])?;
    for (key, reason) in [(&b"k"[..], Reason::PessimisticRetry), (b"dead", Reason::SelfRolledBack)]
    {
        let response = store.call(&lock(10, 20, &[key]))?;
        let seen = response.errors.first().and_then(|e| Some(e.conflict.as_ref()?.reason()));
        if seen != Some(reason) {
            let what = format!("a lock of 10 at 20 on {}", key.escape_ascii());
            return Err(wrong(what, format!("conflict ({reason:?})"), errors(&response)));
        }
    }
    expect_ok("a lock with a newer for_update_ts", &store.call(&lock(10, 21, &[b"k"]))?.errors)
}

fn pessimistic(start: u64, mutations: &[Mutation]) -> PrewriteRequest {
    PrewriteRequest {
        for_update_ts: start + 10,
        pessimistic_actions: vec![1; mutations.len()],
        ..prewrite(start, mutations)
    }
}

// graded: 4B after 4B.prewrite, chapter-4b.md#pessimistic-transactions
/// The prewrite of a pessimistic transaction needs its pessimistic lock, and adds the value to it.
///
/// Commits since the transaction's start do not matter: the transaction accepted them when it took
/// the lock. If the lock is gone and another transaction has written or locked the key since, the
/// prewrite fails.
fn a_pessimistic_prewrite_replaces_the_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"k", 12, 15, b"old"),
        Row::Lock(b"k".to_vec(), Lock { ttl: 9_000, ..held(10, 20) }),
    ])?;
    let request = pessimistic(10, &[put(b"k", b"new")]);
    for _ in 0..2 {
        expect_ok("the prewrite of a locked key", &store.call(&request)?.errors)?;
        let lock = Lock { for_update: 20, ttl: 9_000, ..Lock::put(b"k", 10, TTL, b"new") };
        let right = [committed(b"k", 12, 15, b"old"), Row::Lock(b"k".to_vec(), lock)];
        expect_rows(&mut store, "after a pessimistic prewrite", &right)?;
    }
    for there in
        [committed(b"k", 12, 15, b"v"), locked(b"k", b"k", 11, b"v"), rolled_back(b"k", 10)]
    {
        store.anew()?;
        store.load([there.clone()])?;
        let response = store.call(&request)?;
        if response.errors.is_empty() {
            return Err(Failure::broke(
                "the prewrite of a pessimistic transaction has succeeded without its lock",
                format!("the lock of 10 is gone, and there is {}", there.show()),
                "the prewrite was answered without an error",
            ));
        }
        expect_rows(&mut store, "after a refused prewrite", &[there])?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#replacing-a-lock, since 0.1.11
/// A new lock has the larger `min_commit_ts` of the request and of the lock that it replaces, and
/// keeps that lock's `rollback_ts`.
///
/// Readers below a lock's `min_commit_ts` have ignored it. An earlier commit would change their
/// snapshots.
fn a_prewrite_keeps_the_promises_of_its_lock(run: &mut World) -> Outcome {
    for (promised, asked) in [(30, 25), (25, 30)] {
        let own = Lock { min_commit: promised, rollbacks: vec![22], ..held(10, 20) };
        let request =
            PrewriteRequest { min_commit_ts: asked, ..pessimistic(10, &[put(b"k", b"v")]) };
        let lock = Lock::put(b"k", 10, TTL, b"v");
        let lock = Lock { for_update: 20, min_commit: 30, rollbacks: vec![22], ..lock };
        let when = format!("after a prewrite with min_commit_ts {asked} of a lock with {promised}");
        replaces(run, own, &request, lock, &when)?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#replacing-a-lock, since 0.1.17
/// A new lock has the request's time to live, if that is longer than the replaced lock's.
///
/// The time counts from the transaction's start, so a slow client asks for more when it prewrites.
fn a_prewrite_can_extend_the_time_to_live_of_its_lock(run: &mut World) -> Outcome {
    let request = PrewriteRequest { lock_ttl: 9_000, ..pessimistic(10, &[put(b"k", b"v")]) };
    let right = Lock { for_update: 20, ..Lock::put(b"k", 10, 9_000, b"v") };
    let when = "after a prewrite with a ttl of 9000 of a lock with 3000";
    replaces(run, held(10, 20), &request, right, when)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#replacing-a-lock, since 0.1.17
/// A new lock has the request's primary, `for_update_ts` and `txn_size`, not the replaced lock's.
///
/// A pessimistic transaction can change its primary until it prewrites. A reader that follows the
/// old primary would ask the wrong key for the transaction's status.
///
/// Hint: build the lock from the request. Take only the promises from `own`.
fn a_prewrite_replaces_the_other_fields_of_its_lock(run: &mut World) -> Outcome {
    let request = PrewriteRequest {
        primary_lock: "p".into(),
        txn_size: 3,
        ..pessimistic(10, &[put(b"k", b"v")])
    };
    let right = Lock { for_update: 20, txn_size: 3, ..Lock::put(b"p", 10, TTL, b"v") };
    replaces(run, held(10, 15), &request, right, "after a prewrite that names a new primary")
}

/// Passes if the request turns `own`, the lock on `k`, into `right`.
fn replaces(
    run: &mut World,
    own: Lock,
    request: &PrewriteRequest,
    right: Lock,
    when: &str,
) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([Row::Lock(b"k".to_vec(), own)])?;
    expect_ok("the prewrite of a locked key", &store.call(request)?.errors)?;
    expect_rows(&mut store, when, &[Row::Lock(b"k".to_vec(), right)])
}

// graded: 4B after 4B.prewrite, chapter-4b.md#replacing-a-lock
/// A prewrite counts as repeated only if the existing lock holds a value.
///
/// A client can ask a prewrite to check a key for newer commits although the transaction has locked
/// the key (`DoConstraintCheck`). The pessimistic lock does not hold a value yet, so the prewrite
/// must add it. A success without the value would leave the transaction half written.
///
/// Hint: only a lock with a value proves that the prewrite has happened.
fn a_checked_prewrite_replaces_its_own_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let checked = i32::from(PessimisticAction::DoConstraintCheck);
    let request = PrewriteRequest {
        pessimistic_actions: vec![checked],
        ..pessimistic(10, &[put(b"k", b"new")])
    };
    let (old, own) = (committed(b"k", 3, 5, b"old"), Row::Lock(b"k".to_vec(), held(10, 20)));
    store.load([old.clone(), own.clone()])?;
    for _ in 0..2 {
        expect_ok("the prewrite of a locked key", &store.call(&request)?.errors)?;
        let lock = Lock { for_update: 20, ..Lock::put(b"k", 10, TTL, b"new") };
        let right = [old.clone(), Row::Lock(b"k".to_vec(), lock)];
        expect_rows(&mut store, "after a prewrite with a constraint check", &right)?;
    }
    store.anew()?;
    let there = [committed(b"k", 12, 15, b"newer"), own];
    store.load(there.clone())?;
    let response = store.call(&request)?;
    if !response.errors.iter().any(|error| error.conflict.is_some()) {
        let what = "k was committed at 15, and 10 checks it for newer commits";
        return Err(wrong(what, "conflict", response.brief()));
    }
    expect_rows(&mut store, "after a refused prewrite", &there)
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A pessimistic rollback releases locks without a value, and leaves no record.
///
/// The transaction continues and may lock the key again. Three kinds of locks stay: prewritten
/// ones, those of other transactions, and those with a later `for_update_ts` than the request.
fn a_pessimistic_rollback_leaves_no_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let stay = [
        locked(b"prewritten", b"k", 10, b"v"),
        Row::Lock(b"other".to_vec(), held(11, 20)),
        Row::Lock(b"later".to_vec(), held(10, 21)),
    ];
    store.load(stay.clone())?;
    store.load([Row::Lock(b"k".to_vec(), held(10, 20))])?;
    let keys = [&b"k"[..], b"prewritten", b"other", b"later", b"absent"];
    let request = PessimisticRollbackRequest {
        start_version: 10,
        for_update_ts: 20,
        keys: keys.iter().map(|key| key.to_vec().into()).collect(),
        ..Default::default()
    };
    expect_ok("a pessimistic rollback", &store.call(&request)?.errors)?;
    expect_rows(&mut store, "after a pessimistic rollback at 20", &stay)?;
    expect_ok("a new lock on the key", &store.call(&lock(10, 22, &[b"k"]))?.errors)
}

// graded: 4B after 4B.execute, chapter-4b.md#pessimistic-transactions
/// A heartbeat extends the time to live of the primary's lock and never shortens it.
///
/// Without a lock, it returns an error.
fn a_heartbeat_extends_the_ttl_of_a_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"k", 10, b"v")])?;
    for (advised, right) in [(5_000, 5_000), (4_000, 5_000), (6_000, 6_000)] {
        let request = TxnHeartBeatRequest {
            primary_lock: b"k".to_vec().into(),
            start_version: 10,
            advise_lock_ttl: advised,
            ..Default::default()
        };
        let response = store.call(&request)?;
        if response.lock_ttl != right || response.error.is_some() {
            let what = format!("a heartbeat that requests {advised} ms");
            return Err(wrong(
                what,
                right,
                format!("{}, {}", response.lock_ttl, show_error(response.error.as_ref())),
            ));
        }
    }
    let lock = Lock { ttl: 6_000, ..Lock::put(b"k", 10, TTL, b"v") };
    expect_rows(&mut store, "after three heartbeats", &[Row::Lock(b"k".to_vec(), lock)])?;
    let request = TxnHeartBeatRequest {
        primary_lock: b"k".to_vec().into(),
        start_version: 11,
        ..Default::default()
    };
    match store.call(&request)?.error {
        Some(error) if error.txn_not_found.is_some() => Ok(()),
        error => Err(wrong("11 has no lock", "txn_not_found", show_error(error.as_ref()))),
    }
}
