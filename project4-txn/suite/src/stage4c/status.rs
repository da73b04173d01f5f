//! Tests of `KvCheckTxnStatus` and `KvCheckSecondaryLocks`.

use proto::kvrpcpb::{
    Action, CheckSecondaryLocksRequest, CheckTxnStatusRequest, CheckTxnStatusResponse,
};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write};
use crate::harness::world::{
    Brief, Store, TTL, World, check, commit, committed, deleted, expect_rows, get, locked, ms,
    prewrite, put, rolled_back, show_error, show_keys, wrong,
};

holes::graded_tests!(Txn);

pub(super) const START: u64 = 1_000 << 18;

pub(super) fn expect(
    store: &mut Store,
    request: &CheckTxnStatusRequest,
    right: (u64, u64, Action),
    why: &str,
) -> Outcome<CheckTxnStatusResponse> {
    let response = store.call(request)?;
    let seen = (response.commit_version, response.lock_ttl, response.action());
    if response.error.is_none() && seen == right && response.lock_info.is_some() == (right.1 > 0) {
        return Ok(response);
    }
    let show = |(commit, ttl, action): (u64, u64, Action)| {
        format!("commit_version {commit}, lock_ttl {ttl}, action {action:?}")
    };
    if response.error.is_none() && seen == right {
        let (right, seen) = if right.1 > 0 { ("a lock", "none") } else { ("none", "a lock") };
        return Err(wrong(format!("the lock_info of a status is wrong: {why}"), right, seen));
    }
    let error = response.error.as_ref().map(|error| show_error(Some(error)));
    let seen = error.unwrap_or_else(|| show(seen));
    Err(wrong(format!("KvCheckTxnStatus is wrong: {why}"), show(right), seen))
}

// graded: 4C after 4C.check_txn_status, since 0.1.16, chapter-4c.md#status
/// If the primary has no lock, the transaction's record decides its status, and nothing is written.
///
/// The answer has the timestamp of the commit, or 0 after a rollback.
///
/// Hint: a missing lock does not mean that the prewrite is missing. Use `find_record`.
fn a_finished_transaction_has_the_status_of_its_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for (record, at, why) in [
        (committed(b"k", 10, 15, b"v"), 15, "10 has committed at 15"),
        (rolled_back(b"k", 10), 0, "10 was rolled back before this check"),
    ] {
        let there = [record];
        store.reload(&there)?;
        expect(&mut store, &check(b"k", 10, ms(9_000)), (at, 0, Action::NoAction), why)?;
        expect_rows(&mut store, "after the status check", &there)?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.12, chapter-4c.md#status
/// A status check neither reports nor removes the lock of another transaction.
///
/// The key's lock says something about the checked transaction only if that transaction owns it.
///
/// Hint: compare the lock's `start_ts` with the request's `lock_ts`.
fn a_status_check_ignores_the_lock_of_another_transaction(run: &mut World) -> Outcome {
    ignores_the_lock(run, 20)
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#status
/// A status check neither reports nor removes the lock of an older transaction.
///
/// Hint: an older lock blocks a reader, but it says nothing about the checked transaction.
fn a_status_check_ignores_the_lock_of_an_older_transaction(run: &mut World) -> Outcome {
    ignores_the_lock(run, 5)
}

/// Passes if a check of transaction 10 neither reports nor changes a lock of `owner`.
fn ignores_the_lock(run: &mut World, owner: u64) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let other = locked(b"apple", b"apple", owner, b"new");
    for now in [ms(1), ms(9_000)] {
        store.reload(std::slice::from_ref(&other))?;
        let info = store.call(&check(b"apple", 10, now))?.lock_info;
        if let Some(info) = info.filter(|info| info.lock_version == owner) {
            let what = format!("a check of transaction 10 reports the lock of transaction {owner}");
            return Err(wrong(what, "no lock in the answer", info.brief()));
        }
        let mut rows = store.rows()?;
        for row in &mut rows {
            // The lock may note the rollback.
            if let Row::Lock(_, lock) = row {
                lock.rollbacks.retain(|start| *start != 10);
            }
        }
        if !rows.contains(&other) {
            let what = format!("a check of transaction 10 changes the lock of transaction {owner}");
            return Err(wrong(what, "the lock stays as it is", "the lock is changed or gone"));
        }
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status
/// The status of a committed transaction is its *commit* timestamp.
///
/// The caller will commit the other keys at this timestamp. At any other timestamp, the keys would
/// become visible at different times.
fn a_committed_transaction_reports_its_commit_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for record in [
        committed(b"k", START, START + 7, b"v"),
        deleted(b"k", START, START + 7),
        Row::Write(b"k".to_vec(), START + 7, Write::new(Kind::Lock, START)),
    ] {
        store.anew()?;
        let there = [record, locked(b"k", b"k", START + 9, b"next")];
        store.load(there.clone())?;
        let right = (START + 7, 0, Action::NoAction);
        expect(&mut store, &check(b"k", START, u64::MAX), right, "it committed 7 after its start")?;
        expect_rows(&mut store, "after the status check", &there)?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status
/// The status of a rolled-back transaction is an empty answer.
///
/// All fields have their default values: no commit timestamp, no time to live and no lock.
fn a_rolled_back_transaction_reports_an_empty_status(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let overlapped = Write { overlapped: true, ..Write::put(5, b"x") };
    for record in [rolled_back(b"k", START), Row::Write(b"k".to_vec(), START, overlapped)] {
        store.anew()?;
        let there = [record, locked(b"k", b"k", START + 9, b"next")];
        store.load(there.clone())?;
        let right = (0, 0, Action::NoAction);
        expect(&mut store, &check(b"k", START, u64::MAX), right, "it was rolled back")?;
        expect_rows(&mut store, "after the status check", &there)?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status
/// A status check never rolls back a transaction whose time to live has not expired.
///
/// Times are compared in milliseconds. A timestamp is the number of milliseconds times 2^18, plus a
/// counter.
fn a_live_transaction_is_left_alone(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let there = locked(b"k", b"k", START, b"v");
    store.load([there.clone()])?;
    for now in [START, ms(2_000), ms(1_000 + TTL)] {
        let right = (0, TTL, Action::NoAction);
        let why = "it started at 1000 ms, and may live for 3000";
        let response = expect(&mut store, &check(b"k", START, now), right, why)?;
        let info = response.lock_info.unwrap_or_default();
        if (info.lock_version, &info.primary_lock[..], &info.key[..]) != (START, b"k", b"k") {
            return Err(wrong(
                "the lock in the answer",
                format!("k: lock of {START}, primary k"),
                info.brief(),
            ));
        }
        expect_rows(&mut store, "after the status check", std::slice::from_ref(&there))?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status
/// An expired transaction is rolled back *before* the store reports it as rolled back.
///
/// The lock and its long value are removed, and a rollback record is written. The record is
/// necessary because the client may only be slow: its prewrite or commit may still arrive.
fn an_expired_transaction_is_rolled_back_permanently(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for now in [ms(1_001 + TTL), u64::MAX] {
        store.anew()?;
        store.load([
            Row::Lock(b"k".to_vec(), Lock::new(Kind::Put, b"k", START, TTL)),
            Row::Value(b"k".to_vec(), START, vec![7; 300]),
        ])?;
        let right = (0, 0, Action::TtlExpireRollback);
        expect(&mut store, &check(b"k", START, now), right, "its time to live has expired")?;
        expect_rows(&mut store, "after the status check", &[rolled_back(b"k", START)])?;
        let response = store.call(&commit(START, START + 5, &[b"k"]))?;
        if response.error.is_none() {
            return Err(wrong("a commit after the rollback", "it fails", "it succeeded"));
        }
        let response = store.call(&prewrite(START, &[put(b"k", b"v")]))?;
        if response.errors.is_empty() {
            return Err(wrong("a prewrite after the rollback", "it fails", "it succeeded"));
        }
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status
/// If no prewrite of the primary has arrived, the store writes a rollback record before it reports
/// a rollback.
///
/// The prewrite may still be on its way. The caller will roll back the other keys. So the record
/// must make a late prewrite of the primary fail.
fn a_missing_transaction_is_rolled_back_permanently(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let other = [committed(b"k", 3, 5, b"old"), locked(b"k", b"k", START + 9, b"next")];
    store.load(other.clone())?;
    for action in [Action::LockNotExistRollback, Action::NoAction] {
        let why = "k had neither a lock nor a record of it";
        expect(&mut store, &check(b"k", START, ms(9_000)), (0, 0, action), why)?;
        let [a, b] = other.clone();
        expect_rows(&mut store, "after the status check", &[a, b, rolled_back(b"k", START)])?;
    }
    store.anew()?;
    expect(
        &mut store,
        &check(b"k", START, ms(9_000)),
        (0, 0, Action::LockNotExistRollback),
        "its prewrite has not arrived",
    )?;
    let response = store.call(&prewrite(START, &[put(b"k", b"v")]))?;
    if response.errors.is_empty() {
        return Err(Failure::broke(
            "a prewrite succeeded after its transaction was reported as rolled back",
            "KvCheckTxnStatus of the primary answered that the transaction is rolled back",
            "then the prewrite of the primary arrived, and succeeded",
        ));
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#status
/// A transaction without a lock or a record is rolled back, even if a younger one has committed.
///
/// Hint: the newest commit of the key need not belong to the checked transaction.
fn a_younger_commit_does_not_decide_the_status(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let other = committed(b"k", 12, 15, b"other");
    store.load([other.clone()])?;
    let right = (0, 0, Action::LockNotExistRollback);
    expect(&mut store, &check(b"k", 10, ms(9_000)), right, "k has only a commit of 12")?;
    expect_rows(&mut store, "after the status check", &[other, rolled_back(b"k", 10)])
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#a-missing-primary
/// Without `rollback_if_not_exist`, a transaction counts as alive for 3 s after its start.
///
/// Official clients prewrite in parallel, so a reader may find a secondary lock before the primary
/// arrives. With `rollback_if_not_exist`, the caller asks for an immediate rollback instead.
fn a_recent_missing_transaction_counts_as_alive(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let patient =
        |now| CheckTxnStatusRequest { rollback_if_not_exist: false, ..check(b"k", START, now) };
    for now in [START, ms(4_000)] {
        expect(&mut store, &patient(now), (0, 3_000, Action::NoAction), "it is at most 3 s old")?;
        expect_rows(&mut store, "after the status check", &[])?;
    }
    let right = (0, 0, Action::LockNotExistRollback);
    expect(&mut store, &patient(ms(4_001)), right, "it started over 3 s ago")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", START)])
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#special-locks
/// The status of a live async-commit transaction contains its secondary keys.
///
/// The transaction may already be committed. This depends on the locks on these keys. A caller that
/// found out that it is not committed sets `force_sync_commit`. Then the transaction is rolled back
/// when its time to live has expired, like any other.
fn an_async_transaction_names_its_other_keys(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock {
        min_commit: START + 1,
        secondaries: Some(vec![b"s".to_vec()]),
        ..Lock::put(b"k", START, TTL, b"v")
    };
    store.load([Row::Lock(b"k".to_vec(), lock.clone())])?;
    let request = CheckTxnStatusRequest { caller_start_ts: 0, ..check(b"k", START, ms(2_000)) };
    let why = "its time is not over";
    let response = expect(&mut store, &request, (0, TTL, Action::NoAction), why)?;
    let info = response.lock_info.unwrap_or_default();
    if !info.use_async_commit || info.secondaries != [&b"s"[..]] {
        return Err(wrong("the secondary keys in the answer", "[s]", show_keys(&info.secondaries)));
    }
    expect_rows(&mut store, "after the status check", &[Row::Lock(b"k".to_vec(), lock)])?;
    let insisting =
        CheckTxnStatusRequest { force_sync_commit: true, ..check(b"k", START, u64::MAX) };
    let right = (0, 0, Action::TtlExpireRollback);
    expect(&mut store, &insisting, right, "force_sync_commit is set")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", START)])
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#special-locks
/// A check that resolves only a pessimistic lock writes no rollback record.
///
/// A pessimistic lock holds no value yet. With `resolving_pessimistic_lock`, an expired lock is
/// removed without a record. If there is no lock, nothing is written.
fn a_pessimistic_lock_is_removed_without_a_record(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let held = Row::Lock(b"k".to_vec(), Lock::new(Kind::Pessimistic, b"k", START, TTL));
    let asking =
        |now| CheckTxnStatusRequest { resolving_pessimistic_lock: true, ..check(b"k", START, now) };
    store.load([held.clone()])?;
    expect(&mut store, &asking(ms(2_000)), (0, TTL, Action::NoAction), "its time is not over")?;
    let right = (0, 0, Action::TtlExpirePessimisticRollback);
    expect(&mut store, &asking(u64::MAX), right, "its time to live has expired")?;
    expect_rows(&mut store, "after the status check", &[])?;
    let right = (0, 0, Action::LockNotExistDoNothing);
    expect(&mut store, &asking(u64::MAX), right, "there is no lock")?;
    expect_rows(&mut store, "after the status check", &[])?;
    store.load([held])?;
    let right = (0, 0, Action::TtlExpireRollback);
    expect(&mut store, &check(b"k", START, u64::MAX), right, "the caller met a prewritten lock")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", START)])
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#special-locks
/// A reader can push the `min_commit_ts` of a live lock above its own timestamp.
///
/// The reader may then ignore the lock. Only a lock with a `min_commit_ts` can be pushed, because
/// its client can commit at a later timestamp. Other locks stay as they are.
fn a_reader_can_push_min_commit_ts(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: START + 1, ..Lock::put(b"k", START, TTL, b"v") };
    store.load([committed(b"k", 3, 5, b"old"), Row::Lock(b"k".to_vec(), lock)])?;
    let reader = ms(1_500);
    expect(
        &mut store,
        &check(b"k", START, reader),
        (0, TTL, Action::MinCommitTsPushed),
        "it can be pushed",
    )?;
    let got = store.call(&get(b"k", reader))?;
    if got.value != b"old"[..] {
        return Err(wrong("a read after it has pushed the lock", "old", got.brief()));
    }
    let response = store.call(&commit(START, reader, &[b"k"]))?;
    if response.error.is_none_or(|error| error.commit_ts_expired.is_none()) {
        return Err(wrong("a commit below a pushed lock", "commit_ts_expired", "another answer"));
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, since 0.1.1, chapter-4c.md#given-additions
/// The action is `MinCommitTSPushed` whenever the caller may ignore the lock.
///
/// The caller may do so if the lock's `min_commit_ts` is already above the caller's timestamp. So
/// may a caller at the largest timestamp, which reads the newest committed version. Without this
/// action, the caller would wait for a live writer. An async-commit lock is an exception, unless
/// `force_sync_commit` is set: its transaction may be committed already.
///
/// Hint: `let_reader_pass` sets the action after your function has decided.
fn a_reader_learns_that_it_may_ignore_the_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let promising = Lock { min_commit: ms(1_600), ..Lock::put(b"k", START, TTL, b"v") };
    let plain = Lock::put(b"k", START, TTL, b"v");
    let asynchronous = Lock { secondaries: Some(Vec::new()), ..promising.clone() };
    let (passes, waits) = (Action::MinCommitTsPushed, Action::NoAction);
    for (lock, caller, action, why) in [
        (&promising, ms(1_500), passes, "it can only commit after the caller"),
        (&promising, u64::MAX, passes, "it is not committed yet"),
        (&plain, u64::MAX, passes, "it is not committed yet"),
        (&promising, 0, waits, "the caller is not a reader"),
        (&plain, ms(1_500), waits, "it may commit before the caller"),
        (&asynchronous, u64::MAX, waits, "it may be committed already"),
    ] {
        store.anew()?;
        let there = Row::Lock(b"k".to_vec(), lock.clone());
        store.load([there.clone()])?;
        let now = ms(1_500);
        let request = CheckTxnStatusRequest { caller_start_ts: caller, ..check(b"k", START, now) };
        expect(&mut store, &request, (0, TTL, action), why)?;
        expect_rows(&mut store, "after the status check", &[there])?;
    }
    Ok(())
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#special-locks
/// With `verify_is_primary`, a check of a secondary key fails and changes nothing.
///
/// If the lock names another primary, the caller has checked the wrong key. The answer is
/// `primary_mismatch`. A check of the right key has its usual answer.
fn a_primary_mismatch_is_reported(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let verify =
        |key, now| CheckTxnStatusRequest { verify_is_primary: true, ..check(key, START, now) };
    store.load([locked(b"k", b"k", START, b"v")])?;
    let right = (0, TTL, Action::NoAction);
    expect(&mut store, &verify(b"k", ms(2_000)), right, "k is its primary, and it is alive")?;
    store.anew()?;
    let there = locked(b"s", b"k", START, b"v");
    store.load([there.clone()])?;
    let response = store.call(&verify(b"s", u64::MAX))?;
    if response.error.as_ref().is_none_or(|error| error.primary_mismatch.is_none()) {
        let seen = show_error(response.error.as_ref());
        return Err(wrong("a check of s, a secondary", "primary_mismatch", seen));
    }
    expect_rows(&mut store, "after the status check", &[there])
}

// graded: 4C after 4C.check_txn_status, since 0.1.17, chapter-4c.md#special-locks
/// Without `verify_is_primary`, the key's lock decides the status, whichever primary it names.
///
/// Older clients do not set the flag, and do not know the error `primary_mismatch`.
fn the_primary_is_verified_only_on_request(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"s", b"k", START, b"v")])?;
    let why = "the lock is alive, and verify_is_primary is not set";
    expect(&mut store, &check(b"s", START, ms(2_000)), (0, TTL, Action::NoAction), why).map(drop)
}

// graded: 4C after 4C.check_txn_status, since 0.1.1, chapter-4c.md#given-additions
/// A pessimistic lock that names another primary is removed, and does not decide the status.
///
/// A pessimistic transaction can change its primary until it prewrites. The caller has found a
/// prewritten lock that names this key, so the pessimistic lock here is a leftover. A caller that
/// found a pessimistic lock (`resolving_pessimistic_lock`) cannot know this, and gets
/// `primary_mismatch`.
///
/// Hint: `remove_outdated_lock` does this before the store calls your function.
fn an_outdated_pessimistic_lock_decides_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let verify = CheckTxnStatusRequest { verify_is_primary: true, ..check(b"k", START, START) };
    let outdated = Row::Lock(b"k".to_vec(), Lock::new(Kind::Pessimistic, b"old", START, TTL));
    let committed = committed(b"k", START, START + 7, b"v");
    store.load([outdated.clone(), committed.clone()])?;
    expect(&mut store, &verify, (START + 7, 0, Action::NoAction), "k has its commit record")?;
    expect_rows(&mut store, "after the status check", &[committed])?;
    store.anew()?;
    store.load([outdated.clone()])?;
    let right = (0, 0, Action::LockNotExistRollback);
    expect(&mut store, &verify, right, "k has no lock that counts, and no record")?;
    expect_rows(&mut store, "after the status check", &[rolled_back(b"k", START)])?;
    store.anew()?;
    store.load([outdated.clone()])?;
    let unsure = CheckTxnStatusRequest { resolving_pessimistic_lock: true, ..verify };
    let response = store.call(&unsure)?;
    if response.error.as_ref().is_none_or(|error| error.primary_mismatch.is_none()) {
        let seen = show_error(response.error.as_ref());
        return Err(wrong("a check for a pessimistic lock", "primary_mismatch", seen));
    }
    expect_rows(&mut store, "after the status check", &[outdated])
}

// graded: 4C after 4C.rollback, chapter-4c.md#async-commit
/// `KvCheckSecondaryLocks` returns all locks, or a commit timestamp, or makes a commit impossible.
///
/// If all keys are locked, the answer has their locks. If one key is committed, it has the commit
/// timestamp. If one key is neither, the store writes a rollback record for this key, and the
/// answer is empty.
fn a_check_of_secondaries_finds_locks_or_prevents_the_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let ask = CheckSecondaryLocksRequest {
        keys: vec![b"a".to_vec().into(), b"b".to_vec().into()],
        start_version: 10,
        ..Default::default()
    };
    let held = |key: &[u8]| locked(key, b"p", 10, b"v");
    let pessimistic = Row::Lock(b"b".to_vec(), Lock::new(Kind::Pessimistic, b"p", 10, TTL));
    for (there, locks, committed_at, left) in [
        (vec![held(b"a"), held(b"b")], 2, 0, vec![held(b"a"), held(b"b")]),
        (
            vec![held(b"a"), committed(b"b", 10, 15, b"v")],
            0,
            15,
            vec![held(b"a"), committed(b"b", 10, 15, b"v")],
        ),
        (vec![held(b"a")], 0, 0, vec![held(b"a"), rolled_back(b"b", 10)]),
        (vec![held(b"a"), pessimistic], 0, 0, vec![held(b"a"), rolled_back(b"b", 10)]),
        (vec![held(b"a"), rolled_back(b"b", 10)], 0, 0, vec![held(b"a"), rolled_back(b"b", 10)]),
    ] {
        store.anew()?;
        let what = format!(
            "KvCheckSecondaryLocks of a and b, with {}",
            crate::harness::rows::show_rows(&there)
        );
        store.load(there)?;
        let response = store.call(&ask)?;
        let seen = (response.locks.len(), response.commit_ts);
        if seen != (locks, committed_at) || response.error.is_some() {
            let right = format!("{locks} locks, committed {committed_at}");
            return Err(wrong(what, right, format!("{} locks, committed {}", seen.0, seen.1)));
        }
        expect_rows(&mut store, &what, &left)?;
    }
    Ok(())
}
