//! The status of a transaction. Clients that find one of its locks ask for it at the primary.

use proto::kvrpcpb::{
    Action, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, CheckTxnStatusRequest,
    CheckTxnStatusResponse, TxnHeartBeatRequest, TxnHeartBeatResponse,
};
use standalone::Modify;

use super::answer::AnswerLen;
use super::rollback::{put_rollback, remove_lock};
use super::{Decided, errors};
use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn, Record};
use crate::{Result, TimeStamp};

/// The time for which a transaction counts as alive although its primary is not locked yet, in
/// milliseconds after its start.
///
/// Clients prewrite keys in parallel, so a reader may find a secondary before the primary's lock is
/// written. TiKV returns `txn_not_found` in this case. The official Rust client then reports a
/// failure to its user. A server also protects older transactions: see `api/status.rs`.
pub const GRACE_MS: u64 = 3_000;

mod async_commit;
mod pessimistic;

pub use async_commit::check_secondary_locks;
pub use pessimistic::remove_outdated_lock;

/// Returns the status of the transaction `lock_ts` at its primary, `primary_key`. If the
/// transaction is dead, this rolls it back first, so the answer stays true.
///
/// There are three possible answers:
///
/// - committed: `commit_version` is the commit timestamp;
/// - rolled back: `commit_version` and `lock_ttl` are 0, and there is no `lock_info`;
/// - alive: `lock_ttl` and `lock_info` are set.
///
/// `action` shows what this call changed. If the transaction holds the lock, `live_lock` decides.
/// Otherwise its record decides, with `NoAction`. If it has neither, the rollback is recorded, with
/// `LockNotExistRollback`. Another transaction's lock on the key decides nothing, and stays.
///
/// # What TiKV adds (write now, also graded)
/// If the transaction has neither a lock nor a record, there are two exceptions. The first that
/// fits applies:
///
/// - `rollback_if_not_exist` is false and the transaction is young: the primary may still arrive,
///   so the transaction counts as alive. The answer is that of `not_there_yet`.
/// - `resolving_pessimistic_lock` is true: nothing is written, with `LockNotExistDoNothing`.
///
/// # Errors
/// `primary_mismatch`, from `live_lock`.
pub fn check_txn_status(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
) -> Result<Decided<CheckTxnStatusResponse>> {
    // BEGIN SOLUTION 4C.check_txn_status
    let (key, start_ts) = (&request.primary_key[..], TimeStamp::new(request.lock_ts));
    let found = reader.load_lock(key)?;
    // Another transaction's lock says nothing about this one. If `live_lock` found that lock
    // expired, we would answer "rolled back", although this transaction may have committed before
    // the lock was taken.
    if let Some(lock) = &found
        && lock.start_ts == start_ts
    {
        return live_lock(reader, request, lock.clone());
    }
    let mut response = CheckTxnStatusResponse::default();
    // The record comes before the cases below. They would report a committed transaction as alive
    // or as rolled back, and after "rolled back", the caller removes its other locks.
    match reader.find_record(key, start_ts)? {
        Record::Committed { commit_ts, .. } => {
            response.commit_version = commit_ts.get();
            Ok(Decided::only(response))
        }
        Record::RolledBack => Ok(Decided::only(response)),
        // Prewrites travel in parallel, so a rollback now could abort a healthy transaction.
        Record::None if !request.rollback_if_not_exist && is_young(request) => {
            Ok(Decided::only(not_there_yet(request)))
        }
        // The caller only removes a lock without a value, so it needs no lasting decision. A record
        // would keep a live transaction from locking this key again under another primary.
        Record::None if request.resolving_pessimistic_lock => {
            response.set_action(Action::LockNotExistDoNothing);
            Ok(Decided::only(response))
        }
        Record::None => {
            // Without this record, the primary could still be prewritten, although the answer was
            // "rolled back".
            let mut txn = MvccTxn::new(start_ts);
            // The record is protected (`true`) because this is the primary, which matters only for
            // compatibility with TiKV. `found` can only be another transaction's lock here.
            put_rollback(reader, &mut txn, key, true, found)?;
            response.set_action(Action::LockNotExistRollback);
            Ok(Decided::new(txn.into_modifies(), response))
        }
    }
    // END SOLUTION
}

/// Returns the status of a transaction that still has its lock on the primary.
///
/// If the lock has expired at `current_ts`, the transaction is rolled back, with the action
/// `TtlExpireRollback`. Otherwise it is alive, with `NoAction`. `caller_start_ts` plays no part in
/// the expiry.
///
/// # What TiKV adds (write now, also graded)
/// There are four special cases, which take precedence:
///
/// - With `verify_is_primary`, the lock must name `primary_key` as its primary. Otherwise, nothing
///   is decided here. The primary is verified first, even if the lock has expired.
/// - An async-commit transaction may be committed although it still has its locks. It counts as
///   alive and is never rolled back or pushed here, unless the request has `force_sync_commit`.
///   With `force_sync_commit`, the time to live still counts.
/// - With `resolving_pessimistic_lock`, an expired pessimistic lock is removed without a rollback
///   record. The action is `TtlExpirePessimisticRollback`. An expired lock that is not pessimistic
///   always gets its rollback record.
/// - The `min_commit_ts` of a live lock is raised above `caller_start_ts`, if `push` allows it. The
///   changed lock is written, and the action is `MinCommitTsPushed`.
///
/// # Errors
/// `primary_mismatch`, if `verify_is_primary` is set and the lock names another primary.
fn live_lock(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
    lock: Lock,
) -> Result<Decided<CheckTxnStatusResponse>> {
    // BEGIN SOLUTION 4C.check_txn_status
    let mut lock = lock;
    let key = &request.primary_key[..];
    // A lock that names another primary is a secondary, and its transaction may be committed there.
    // So check this before the expiry, which would roll back one key of that transaction.
    if request.verify_is_primary && lock.primary != key {
        return Err(errors::primary_mismatch(key, &lock).into());
    }
    // The user may already have heard "committed". An expiry would undo that, and a push would make
    // the store refuse the timestamp that the client has calculated. A caller sets
    // `force_sync_commit` when it has found an ordinary lock of this transaction: its client has
    // then fallen back to two phases, so the primary decides.
    if lock.use_async_commit && !request.force_sync_commit {
        return Ok(Decided::only(alive(key, &lock, Action::NoAction)));
    }
    let mut txn = MvccTxn::new(lock.start_ts);
    // Not `caller_start_ts`, which is the same in all retries: a reader that began before the
    // expiry would never see the lock of a dead client expire.
    if !lock.is_expired(request.current_ts.into()) {
        let pushed = push(&mut lock, request.caller_start_ts.into());
        // The reader passes the lock on this promise, so the commit must find it in the storage.
        if pushed {
            txn.put_lock(key, &lock);
        }
        let action = if pushed { Action::MinCommitTsPushed } else { Action::NoAction };
        return Ok(Decided::new(txn.into_modifies(), alive(key, &lock, action)));
    }
    let mut response = CheckTxnStatusResponse::default();
    // Percolator 2.2: the owner may only be slow. If its lock stayed, it could commit the primary
    // while the caller rolls back a secondary.
    remove_lock(&mut txn, key, &lock);
    // If this lock and the one that the caller has met are both pessimistic, no write is decided,
    // and a record would only keep the owner from locking this key again. In all other cases, a
    // late prewrite could revive the primary.
    if lock.kind == LockKind::Pessimistic && request.resolving_pessimistic_lock {
        response.set_action(Action::TtlExpirePessimisticRollback);
    } else {
        put_rollback(reader, &mut txn, key, true, None)?;
        response.set_action(Action::TtlExpireRollback);
    }
    Ok(Decided::new(txn.into_modifies(), response))
    // END SOLUTION
}

/// Creates the answer for a live transaction.
fn alive(key: &[u8], lock: &Lock, action: Action) -> CheckTxnStatusResponse {
    CheckTxnStatusResponse {
        lock_ttl: lock.ttl,
        action: action.into(),
        lock_info: Some(lock.to_info(key)),
        ..Default::default()
    }
}

/// Raises the lock's `min_commit_ts` above `caller`, so that this reader can ignore the lock.
/// Returns true if it changed. A lock without a `min_commit_ts` may belong to a client that cannot
/// handle a later one, so it stays as it is.
fn push(lock: &mut Lock, caller: TimeStamp) -> bool {
    let pushable = !lock.min_commit_ts.is_zero() && caller != TimeStamp::MAX;
    let pushed = pushable && caller >= lock.min_commit_ts;
    if pushed {
        lock.min_commit_ts = caller.next();
    }
    pushed
}

/// Returns true if the transaction has neither a lock nor a record at its primary.
///
/// # Errors
/// Errors of the storage.
pub fn has_no_trace(reader: &MvccReader, request: &CheckTxnStatusRequest) -> Result<bool> {
    let (key, start_ts) = (&request.primary_key[..], TimeStamp::new(request.lock_ts));
    let is_locked = reader.load_lock(key)?.is_some_and(|lock| lock.start_ts == start_ts);
    Ok(!is_locked && reader.find_record(key, start_ts)? == Record::None)
}

/// Returns true if the primary may still arrive, because the transaction started at most
/// [`GRACE_MS`] ago.
pub fn is_young(request: &CheckTxnStatusRequest) -> bool {
    let started = TimeStamp::new(request.lock_ts).physical();
    TimeStamp::new(request.current_ts).physical() <= started.saturating_add(GRACE_MS)
}

/// Creates the answer for a transaction whose primary has not arrived. The answer has the same form
/// as for a live transaction.
pub fn not_there_yet(request: &CheckTxnStatusRequest) -> CheckTxnStatusResponse {
    let key = &request.primary_key[..];
    let lock = Lock::new(LockKind::Lock, key, request.lock_ts.into(), GRACE_MS);
    alive(key, &lock, Action::NoAction)
}

/// Keeps a transaction alive: raises the time to live of its primary's lock to `advise_lock_ttl`. A
/// heartbeat never shortens it.
///
/// # Errors
/// `txn_not_found`, if the transaction has no lock on its primary.
pub fn txn_heart_beat(
    reader: &MvccReader,
    request: &TxnHeartBeatRequest,
) -> Result<Decided<TxnHeartBeatResponse>> {
    let (key, start_ts) = (&request.primary_lock[..], TimeStamp::new(request.start_version));
    let Some(mut lock) = reader.load_lock(key)?.filter(|lock| lock.start_ts == start_ts) else {
        return Err(errors::txn_not_found(key, start_ts).into());
    };
    let mut txn = MvccTxn::new(start_ts);
    if request.advise_lock_ttl > lock.ttl {
        lock.ttl = request.advise_lock_ttl;
        txn.put_lock(key, &lock);
    }
    let response = TxnHeartBeatResponse { lock_ttl: lock.ttl, ..Default::default() };
    Ok(Decided::new(txn.into_modifies(), response))
}

/// Sets the action to `MinCommitTsPushed` if the caller may ignore the locks of this live
/// transaction, even if an earlier call did the push.
///
/// The caller may ignore them if the transaction can only commit after the caller's timestamp. A
/// caller at [`TimeStamp::MAX`] reads the newest committed version of one key, and this transaction
/// is not committed. Neither rule applies to an async-commit transaction, which may be committed
/// although it still has its locks. With `force_sync_commit`, it counts as an ordinary one.
pub fn let_reader_pass(request: &CheckTxnStatusRequest, status: &mut CheckTxnStatusResponse) {
    let Some(lock) = &status.lock_info else { return };
    let &CheckTxnStatusRequest { caller_start_ts, force_sync_commit, .. } = request;
    let caller = TimeStamp::new(caller_start_ts);
    let is_later = !caller.is_zero() && lock.min_commit_ts > caller.get();
    let is_decided_here = !lock.use_async_commit || force_sync_commit;
    if is_decided_here && (is_later || caller == TimeStamp::MAX) {
        status.set_action(Action::MinCommitTsPushed);
    }
}
