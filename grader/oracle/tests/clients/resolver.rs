//! Resolves another transaction's lock in the way of the Go client's `txnlock` package.
//!
//! It differs from the coordinator's own way (`txn::client`) in four points:
//!
//! - It asks for the rollback of a missing primary only after the store has answered
//!   `txn_not_found`, and only if the lock that it has met has expired.
//! - It releases a pessimistic lock with a PessimisticRollback that names no keys.
//! - It decides an expired async commit itself if the store has not done so.
//! - A reader passes a lock if the store has pushed the owner's `min_commit_ts`.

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
        verify_is_primary: true,
        ..Default::default()
    };
    loop {
        let status = net.insist(region_of(&lock.primary_lock), check.clone()).await;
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

/// Removes a lock whose owner is no longer alive at its primary.
async fn clear(net: &Net, lock: &LockInfo, status: &CheckTxnStatusResponse) {
    let (start, region) = (lock.lock_version, region_of(&lock.key));
    if status.commit_version == 0 {
        let now = net.now();
        net.state().history.check_rollback(start, now, status.action());
    }
    if lock.key == lock.primary_lock {
        // The status check has removed this lock.
    } else if lock.lock_type() == Op::PessimisticLock {
        let request = PessimisticRollbackRequest {
            start_version: start,
            for_update_ts: lock.lock_for_update_ts,
            ..Default::default()
        };
        is_accepted(net, lock, &net.insist(region, request).await.errors);
        net.note(start, Event::ReleasedWithoutKeys);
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
            return false;
        }
        promised = answer.locks.iter().map(|lock| lock.min_commit_ts).fold(promised, u64::max);
    }
    let outcome = resolve_request(start_version, decided.unwrap_or(promised));
    for (region, keys) in by_region(primary.secondaries.iter().chain([&primary.key]).cloned()) {
        let request = ResolveLockRequest { keys, ..outcome.clone() };
        is_accepted(net, primary, &net.insist(region, request).await.error);
    }
    true
}

/// Returns true if there is no error. An error fails the run, because the lock would stay.
fn is_accepted<'e>(
    net: &Net,
    lock: &LockInfo,
    errors: impl IntoIterator<Item = &'e KeyError>,
) -> bool {
    let Some(error) = errors.into_iter().next() else { return true };
    let (start, locked, primary) = (lock.lock_version, key(&lock.key), key(&lock.primary_lock));
    let failure = Failure::broke(
        "a lock cannot be resolved",
        format!("a store has let transaction {start} lock {locked}, with the primary {primary}"),
        format!("a call that resolves the lock is refused: {}", show_error(Some(error))),
    );
    net.state().history.fail(start, failure);
    false
}
