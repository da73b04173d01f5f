//! The status of a pessimistic transaction that has changed its primary. An old lock of such a
//! transaction may name the wrong primary, and must not decide the status.

use super::{CheckTxnStatusRequest, Modify};
use crate::Result;
use crate::mvcc::{LockKind, MvccReader, MvccTxn};

/// Returns the changes that remove an outdated pessimistic lock from `primary_key`, or `None` if
/// there is no such lock. Call this before [`check_txn_status`](super::check_txn_status).
///
/// A pessimistic transaction can change its primary until it prewrites. If the caller has found a
/// *prewritten* lock that names `primary_key`, this key is the final primary. A pessimistic lock
/// with another primary is then a leftover, and says nothing about the transaction.
///
/// # Errors
/// Errors of the storage.
pub fn remove_outdated_lock(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
) -> Result<Option<Vec<Modify>>> {
    if !request.verify_is_primary || request.resolving_pessimistic_lock {
        return Ok(None);
    }
    let key = &request.primary_key[..];
    let outdated = reader.load_lock(key)?.filter(|lock| {
        lock.start_ts.get() == request.lock_ts
            && lock.kind == LockKind::Pessimistic
            && lock.primary != key
    });
    Ok(outdated.map(|lock| {
        let mut txn = MvccTxn::new(lock.start_ts);
        txn.unlock(key);
        txn.into_modifies()
    }))
}
