//! Resolves another transaction's lock in the way of the Go client's `txnlock` package.
//!
//! It differs from the coordinator's own way (`txn::client`) in four points:
//!
//! - It asks for the rollback of a missing primary only after the store has answered
//!   `txn_not_found`, and only if the lock that it has met has expired.
//! - It releases a pessimistic lock with a PessimisticRollback that names no keys.
//! - It decides an expired async commit itself if the store has not done so.
//! - A reader passes a lock if the store has pushed the owner's `min_commit_ts`.
//!
//! Version 2.0.7 asks without `verify_is_primary`, and names the key of a pessimistic lock. Both
//! versions remember a rollback, and their readers then pass all locks of that transaction.

use proto::kvrpcpb::{
    Action, CheckSecondaryLocksRequest, CheckTxnStatusRequest, CheckTxnStatusResponse, KeyError,
    LockInfo, Op, PessimisticRollbackRequest, ResolveLockRequest,
};
use sim::failure::Failure;
use txn_suite::harness::world::{resolve as resolve_request, show_error};

use crate::cluster::{by_region, region_of};
use crate::history::Event;
use crate::net::Net;
use crate::rpc::key;
use crate::sender::Sender;

/// The state of a lock after an attempt to resolve it.
#[derive(PartialEq, Eq)]
pub(crate) enum Resolution {
    /// The owner is alive, and the caller must wait.
    Alive,
    /// The owner is alive, but can only commit after the caller's timestamp.
    Pushed,
    /// The stores have confirmed that the lock is gone.
    Gone,
}

/// Tries once to resolve a lock. `caller` is the caller's start timestamp, or 0.
pub(crate) async fn resolve(net: &Net, lock: &LockInfo, caller: u64) -> Resolution {
    let start = lock.lock_version;
    let mut check = CheckTxnStatusRequest {
        primary_key: lock.primary_lock.clone(),
        lock_ts: start,
        caller_start_ts: caller,
        current_ts: net.timestamp(),
        resolving_pessimistic_lock: lock.lock_type() == Op::PessimisticLock,
        verify_is_primary: net.sender == Sender::Go,
        ..Default::default()
    };
    loop {
        let status = ask(net, check.clone()).await;
        let is_mismatch =
            status.error.as_ref().is_some_and(|error| error.primary_mismatch.is_some());
        if is_mismatch && check.verify_is_primary && check.resolving_pessimistic_lock {
            release(net, lock).await;
            return Resolution::Gone;
        }
        if status.error.as_ref().is_some_and(|error| error.txn_not_found.is_some()) {
            net.note(start, Event::PrimaryMissing);
            if !net.is_expired(start, lock.lock_ttl) {
                return Resolution::Alive;
            }
            check.rollback_if_not_exist = true;
            continue;
        }
        if !is_accepted(net, lock, &status.error) {
            return Resolution::Alive;
        }
        if status.lock_ttl == 0 {
            clear(net, lock, &status).await;
            return Resolution::Gone;
        }
        let is_outlived = !check.force_sync_commit && net.is_expired(start, status.lock_ttl);
        match &status.lock_info {
            Some(primary) if primary.use_async_commit && is_outlived => {
                if finish_async_commit(net, primary).await {
                    return Resolution::Gone;
                }
                check.force_sync_commit = true;
            }
            _ if status.action() == Action::MinCommitTsPushed => {
                net.note(start, Event::Pushed);
                return Resolution::Pushed;
            }
            _ => return Resolution::Alive,
        }
    }
}

/// Asks for a status until the primary's region answers.
pub(crate) async fn ask(net: &Net, question: CheckTxnStatusRequest) -> CheckTxnStatusResponse {
    let status = net.insist(region_of(&question.primary_key), question.clone()).await;
    note_status(net, &question, &status);
    status
}

/// Records the events of a status check, and checks a rollback that it reports.
pub(crate) fn note_status(
    net: &Net,
    question: &CheckTxnStatusRequest,
    status: &CheckTxnStatusResponse,
) {
    let start = question.lock_ts;
    let now = net.now();
    let state = &mut *net.state();
    let txn = state.history.txn(start);
    if !question.verify_is_primary {
        txn.events.insert(Event::AskedWithoutVerifying(net.sender));
    }
    if txn.abandoned_primary.as_deref() == Some(&question.primary_key[..]) {
        txn.events.insert(Event::AskedAtAbandonedPrimary);
    }
    if status.commit_version > 0 {
        txn.events.insert(Event::FoundCommitted);
    }
    let has_error = status.error.is_some() || status.region_error.is_some();
    if has_error || status.lock_ttl > 0 || status.commit_version > 0 {
        return;
    }
    state.history.check_rollback(start, now, status.action());
    let is_final = matches!(
        status.action(),
        Action::NoAction | Action::LockNotExistRollback | Action::TtlExpireRollback
    );
    if is_final {
        state.remembered_rollbacks.insert((net.sender, start));
    }
}

/// Removes a pessimistic lock.
async fn release(net: &Net, lock: &LockInfo) {
    let names_the_key = net.sender == Sender::OldGo;
    let request = PessimisticRollbackRequest {
        context: None,
        start_version: lock.lock_version,
        for_update_ts: lock.lock_for_update_ts,
        keys: if names_the_key { vec![lock.key.clone()] } else { Vec::new() },
    };
    is_accepted(net, lock, &net.insist(region_of(&lock.key), request).await.errors);
    if !names_the_key {
        net.note(lock.lock_version, Event::ReleasedWithoutKeys);
    }
}

/// Removes a lock whose owner is no longer alive at its primary.
async fn clear(net: &Net, lock: &LockInfo, status: &CheckTxnStatusResponse) {
    let (start, region) = (lock.lock_version, region_of(&lock.key));
    if lock.key == lock.primary_lock {
        // The status check has removed this lock.
    } else if lock.lock_type() == Op::PessimisticLock {
        release(net, lock).await;
    } else {
        // The Go client names the key if the transaction is small.
        let keys = if net.chance(50) { vec![lock.key.clone()] } else { Vec::new() };
        let request = ResolveLockRequest { keys, ..resolve_request(start, status.commit_version) };
        is_accepted(net, lock, &net.insist(region, request).await.error);
        let is_committed = status.commit_version > 0;
        net.note(
            start,
            if is_committed { Event::CommittedByOthers } else { Event::RolledBackByOthers },
        );
    }
}

/// Decides an async commit from its secondaries, and resolves all its keys. Returns false if the
/// transaction has fallen back to two phases, so that only its primary can decide.
async fn finish_async_commit(net: &Net, primary: &LockInfo) -> bool {
    let Some(commit_ts) = async_outcome(net, primary).await else { return false };
    let outcome = resolve_request(primary.lock_version, commit_ts);
    for (region, keys) in by_region(primary.secondaries.iter().chain([&primary.key]).cloned()) {
        let request = ResolveLockRequest { keys, ..outcome.clone() };
        is_accepted(net, primary, &net.insist(region, request).await.error);
    }
    true
}

/// Returns the commit timestamp of an async commit, 0 for a rollback, or `None` after a fall-back.
pub(crate) async fn async_outcome(net: &Net, primary: &LockInfo) -> Option<u64> {
    let start_version = primary.lock_version;
    net.note(start_version, Event::SecondariesChecked);
    let (mut promised, mut decided) = (primary.min_commit_ts, None);
    for (region, keys) in by_region(primary.secondaries.clone()) {
        let asked = keys.len();
        let request = CheckSecondaryLocksRequest { context: None, keys, start_version };
        let answer = net.insist(region, request).await;
        is_accepted(net, primary, &answer.error);
        if answer.locks.len() < asked {
            decided = Some(answer.commit_ts);
        } else if answer.locks.iter().any(|lock| !lock.use_async_commit) {
            return None;
        }
        promised = answer.locks.iter().map(|lock| lock.min_commit_ts).fold(promised, u64::max);
    }
    Some(decided.unwrap_or(promised))
}

/// Returns true if there is no error. An error fails the run, because the lock would stay.
pub(crate) fn is_accepted<'e>(
    net: &Net,
    lock: &LockInfo,
    errors: impl IntoIterator<Item = &'e KeyError>,
) -> bool {
    let Some(error) = errors.into_iter().next() else { return true };
    let error = show_error(Some(error));
    fail_to_resolve(net, lock, format!("a call that resolves the lock is refused: {error}"));
    false
}

/// Fails the run, because a client cannot get past this lock.
pub(crate) fn fail_to_resolve(net: &Net, lock: &LockInfo, why: String) {
    let (start, locked, primary) = (lock.lock_version, key(&lock.key), key(&lock.primary_lock));
    let failure = Failure::broke(
        "a lock cannot be resolved",
        format!("a store has let transaction {start} lock {locked}, with the primary {primary}"),
        why,
    );
    net.state().history.fail(start, failure);
}
