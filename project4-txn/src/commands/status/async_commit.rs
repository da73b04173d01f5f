//! The status of an async-commit transaction, which its primary alone cannot tell.
//!
//! Such a transaction is committed as soon as all its locks are written, so each region is asked
//! about its keys. `commands/finish.rs` derives the outcome from the answers.

use super::{
    AnswerLen, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, Decided, put_rollback,
    remove_lock,
};
use crate::mvcc::{LockKind, MvccReader, MvccTxn, Record};
use crate::{Result, TimeStamp};

/// Checks whether an async-commit transaction has locked all of these keys. If a key is neither
/// locked nor committed, this call rolls it back first, so the answer stays true.
///
/// # Errors
/// Errors of the storage.
pub fn check_secondary_locks(
    reader: &MvccReader,
    request: &CheckSecondaryLocksRequest,
) -> Result<Decided<CheckSecondaryLocksResponse>> {
    let start_ts = TimeStamp::new(request.start_version);
    let mut txn = MvccTxn::new(start_ts);
    let (mut response, mut len) = (CheckSecondaryLocksResponse::default(), AnswerLen::default());
    for key in &request.keys {
        let lock = reader.load_lock(key)?;
        match lock {
            Some(lock) if lock.start_ts == start_ts && lock.kind != LockKind::Pessimistic => {
                let info = lock.to_info(key);
                len.add(&info)?;
                response.locks.push(info);
                continue;
            }
            Some(lock) if lock.start_ts == start_ts => {
                remove_lock(&mut txn, key, &lock);
                put_rollback(reader, &mut txn, key, true, None)?;
            }
            other => match reader.find_record(key, start_ts)? {
                Record::Committed { commit_ts, .. } => response.commit_ts = commit_ts.get(),
                Record::RolledBack => {}
                Record::None => put_rollback(reader, &mut txn, key, true, other)?,
            },
        }
        // A single key without a lock decides the whole transaction.
        response.locks.clear();
        break;
    }
    Ok(Decided::new(txn.into_modifies(), response))
}
