//! The release of pessimistic locks. Unlike a rollback, it does not end the transaction: a client
//! also sends it when a single statement has failed.

use super::{Decided, LockKind, PessimisticRollbackRequest, PessimisticRollbackResponse};
use crate::Result;
use crate::mvcc::{MvccReader, MvccTxn};

/// Releases pessimistic locks without leaving a record. The locks hold no values, and the
/// transaction may lock the keys again.
///
/// # Errors
/// Errors of the storage.
pub fn pessimistic_rollback(
    reader: &MvccReader,
    request: &PessimisticRollbackRequest,
) -> Result<Decided<PessimisticRollbackResponse>> {
    let mut txn = MvccTxn::new(request.start_version.into());
    for key in &request.keys {
        if let Some(lock) = reader.load_lock(key)?
            && lock.start_ts == txn.start_ts
            && lock.kind == LockKind::Pessimistic
            // A lock that was taken later belongs to a newer attempt.
            && lock.for_update_ts.get() <= request.for_update_ts
        {
            txn.unlock(key);
        }
    }
    Ok(Decided::new(txn.into_modifies(), PessimisticRollbackResponse::default()))
}
