//! Rollbacks, by the transaction's own client or by others.
//!
//! It is not enough to remove a lock. A prewrite of the same transaction may still arrive, and it
//! must not lock one key of a transaction that others have rolled back. So a rollback always leaves
//! a record, even if it found no lock.

use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CleanupRequest, CleanupResponse,
    PessimisticRollbackRequest, PessimisticRollbackResponse,
};

use super::{Decided, errors};
use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn, Record, Write};
use crate::{Result, TimeStamp};

/// Rolls back all keys of the request, or none. Others may have rolled back some of them already.
///
/// # Errors
/// The errors of [`rollback_key`], for the first key that fails.
pub fn batch_rollback(
    reader: &MvccReader,
    request: &BatchRollbackRequest,
) -> Result<Decided<BatchRollbackResponse>> {
    // BEGIN SOLUTION 4C.rollback
    let mut txn = MvccTxn::new(request.start_version.into());
    for key in &request.keys {
        rollback_key(reader, &mut txn, key)?;
    }
    Ok(Decided::new(txn.into_modifies(), BatchRollbackResponse::default()))
    // END SOLUTION
}

/// Rolls back the transaction on one key, unless it has committed the key.
///
/// The key may have this transaction's lock, another transaction's lock, or none. The rollback is
/// recorded in all three cases. This transaction's lock and value are removed, and another
/// transaction's lock stays. A repeated rollback succeeds and changes nothing. The record is
/// protected, unless this transaction's lock names another key as its primary.
///
/// # Errors
/// `abort`, if the transaction has committed the key.
pub(super) fn rollback_key(reader: &MvccReader, txn: &mut MvccTxn, key: &[u8]) -> Result<()> {
    // BEGIN SOLUTION 4C.rollback
    let lock = reader.load_lock(key)?;
    // Only our own lock: another transaction's may be a secondary that still has to be committed.
    if let Some(lock) = &lock
        && lock.start_ts == txn.start_ts
    {
        remove_lock(txn, key, lock);
        // Without a record, a delayed copy of the prewrite would lock the key again.
        return put_rollback(reader, txn, key, lock.primary == key, None);
    }
    match reader.find_record(key, txn.start_ts)? {
        // Readers may have seen the value. Success would tell the caller that it was never written.
        Record::Committed { commit_ts, .. } => {
            Err(errors::already_committed(key, txn.start_ts, commit_ts).into())
        }
        Record::RolledBack => Ok(()),
        // The prewrite may still arrive. Without a record, it would leave a lock for others to wait
        // on. On the primary, it would even let the transaction commit.
        Record::None => put_rollback(reader, txn, key, true, lock),
    }
    // END SOLUTION
}

/// Removes a lock of the transaction, and its long value, if it has one.
pub(super) fn remove_lock(txn: &mut MvccTxn, key: &[u8], lock: &Lock) {
    // BEGIN SOLUTION 4C.rollback
    txn.unlock(key);
    // Garbage collection finds values through their commit records, so this one would stay forever.
    if lock.has_long_value() {
        txn.delete_value(key);
    }
    // END SOLUTION
}

/// Records the rollback of the transaction on `key`. Set `protected` if it may be the primary.
/// `other` is another transaction's lock on the key, if there is one.
///
/// The record is at the transaction's own `start_ts`.
///
/// # What TiKV adds (write now, also graded)
/// There are two special cases:
///
/// - Another transaction's commit may be at exactly this timestamp. That record stays, and gets the
///   flag [`Write::has_overlapped_rollback`] instead.
/// - An async-commit `other` may later commit at exactly this timestamp. So the timestamp is added
///   to the `rollback_ts` of that lock, once, so that the commit does not overwrite the rollback.
pub(super) fn put_rollback(
    reader: &MvccReader,
    txn: &mut MvccTxn,
    key: &[u8],
    protected: bool,
    other: Option<Lock>,
) -> Result<()> {
    // BEGIN SOLUTION 4C.rollback
    let start_ts = txn.start_ts;
    match reader.seek_write(key, start_ts)? {
        // A store has chosen our `start_ts` for the commit of another transaction. A rollback
        // record would replace that row, and the committed value would be lost.
        Some((commit_ts, mut write)) if commit_ts == start_ts && write.start_ts != start_ts => {
            write.has_overlapped_rollback = true;
            txn.put_write(key, commit_ts, &write);
        }
        _ => txn.put_write(key, start_ts, &Write::rollback(start_ts, protected)),
    }
    // Only an async-commit lock can become a record at our `start_ts`. Other locks commit at a
    // timestamp of the oracle, which issues each timestamp once. The note is a second guard, as in
    // TiKV's locks: our `commit_lock` also finds the record above.
    if let Some(mut lock) = other.filter(|lock| lock.use_async_commit)
        && !lock.rollback_ts.contains(&start_ts)
    {
        lock.rollback_ts.push(start_ts);
        txn.put_lock(key, &lock);
    }
    Ok(())
    // END SOLUTION
}

/// Rolls back a transaction at its primary, if its time to live has expired. This is an older form
/// of CheckTxnStatus. A `current_ts` of 0 skips the time check. If the transaction has committed,
/// the response has its `commit_version`.
///
/// # Errors
/// `locked`, if the transaction is alive, or uses async commit. An async-commit transaction can be
/// committed without a commit record.
pub fn cleanup(reader: &MvccReader, request: &CleanupRequest) -> Result<Decided<CleanupResponse>> {
    let (key, start_ts) = (&request.key[..], TimeStamp::new(request.start_version));
    let now = TimeStamp::new(request.current_ts);
    if let Some(lock) = reader.load_lock(key)?
        && lock.start_ts == start_ts
        && cleanup_must_wait(&lock, now)
    {
        return Err(errors::locked(key, &lock).into());
    }
    if let Record::Committed { commit_ts, .. } = reader.find_record(key, start_ts)? {
        let commit_version = commit_ts.get();
        return Ok(Decided::only(CleanupResponse { commit_version, ..Default::default() }));
    }
    let mut txn = MvccTxn::new(start_ts);
    rollback_key(reader, &mut txn, key)?;
    Ok(Decided::new(txn.into_modifies(), CleanupResponse::default()))
}

mod pessimistic;

pub use pessimistic::pessimistic_rollback;

/// Returns true if the lock's transaction may still commit, or may be committed already.
fn cleanup_must_wait(lock: &Lock, now: TimeStamp) -> bool {
    let alive = !now.is_zero() && !lock.is_expired(now);
    alive || lock.use_async_commit
}
