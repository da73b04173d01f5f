//! Phase two of a commit: turn locks into versions.

use proto::kvrpcpb::{CommitRequest, CommitResponse};

use super::{Decided, errors};
use crate::mvcc::{Lock, MvccReader, MvccTxn, Record, Write, WriteKind};
use crate::{Result, TimeStamp};

/// Commits all keys of the request, or none.
///
/// Some keys may be committed already: a client repeats requests, and readers commit the keys that
/// they meet. A key that is already committed stays as it is, and the keys after it are still
/// committed.
///
/// The response has the timestamp of the last key's commit, or the request's if there are no keys.
///
/// # Errors
/// `abort`, if `commit_version` is not above `start_version`. Otherwise the errors of
/// [`commit_key`], for the first key that fails.
pub fn commit(reader: &MvccReader, request: &CommitRequest) -> Result<Decided<CommitResponse>> {
    // BEGIN SOLUTION 4B.commit
    let start_ts = TimeStamp::new(request.start_version);
    let commit_ts = TimeStamp::new(request.commit_version);
    // Readers before the start have ignored our locks, so an earlier commit would change their
    // snapshots. The row at the start itself is reserved for a rollback.
    if commit_ts <= start_ts {
        let text = format!("cannot commit at {commit_ts}: it is not after the start at {start_ts}");
        return Err(errors::abort(text).into());
    }
    let mut txn = MvccTxn::new(start_ts);
    let mut response = CommitResponse { commit_version: commit_ts.get(), ..Default::default() };
    for key in &request.keys {
        response.commit_version = commit_key(reader, &mut txn, key, commit_ts)?.get();
    }
    Ok(Decided::new(txn.into_modifies(), response))
    // END SOLUTION
}

/// Commits one key at `commit_ts`, and returns the timestamp of its commit.
///
/// If this transaction has no lock on the key, its record decides whether the call succeeds.
/// Another transaction's lock on the key does not matter. Other transactions' records do not
/// matter.
///
/// A repeated commit changes nothing and returns the timestamp of the first one. A record of the
/// kind `Lock` is a commit, too.
///
/// # What TiKV adds (write now, also graded)
/// - A pessimistic lock has no value to commit, so the call fails and the lock stays.
/// - The call fails with `commit_ts_expired` if `commit_ts` is below the lock's `min_commit_ts`.
///   Readers rely on that promise.
///
/// # Errors
/// - `commit_ts_expired`: see above.
/// - `retryable` ([`errors::lock_not_found`]): the transaction has neither a commit record nor a
///   lock here. A pessimistic lock does not count.
pub(super) fn commit_key(
    reader: &MvccReader,
    txn: &mut MvccTxn,
    key: &[u8],
    commit_ts: TimeStamp,
) -> Result<TimeStamp> {
    // BEGIN SOLUTION 4B.commit
    match reader.load_lock(key)? {
        // Percolator 2.2: only our own lock proves that we were not rolled back. Committing
        // another lock would publish the write of an undecided transaction.
        Some(lock) if lock.start_ts == txn.start_ts => {
            // Readers below `min_commit_ts` have passed this lock and read the old value. This
            // commit would appear in their snapshots afterwards.
            if commit_ts < lock.min_commit_ts {
                return Err(errors::commit_ts_expired(key, &lock, commit_ts).into());
            }
            // A pessimistic lock has no value. Success would confirm a write that never arrived.
            let Some(kind) = WriteKind::of_lock(lock.kind) else {
                return Err(errors::lock_not_found(key, txn.start_ts).into());
            };
            commit_lock(reader, txn, key, (lock, kind), commit_ts)?;
            Ok(commit_ts)
        }
        // This transaction may have committed before another one locked the key.
        _ => match reader.find_record(key, txn.start_ts)? {
            // A retry. After an error, the application would run the transaction a second time. The
            // recorded timestamp may differ from the request's, after a one-phase commit.
            Record::Committed { commit_ts, .. } => Ok(commit_ts),
            // Success would confirm a write that no reader will ever see.
            Record::RolledBack | Record::None => {
                Err(errors::lock_not_found(key, txn.start_ts).into())
            }
        },
    }
    // END SOLUTION
}

/// Replaces a lock with its commit record.
///
/// A short value moves into the record. A long value is already in `default`.
///
/// # What TiKV adds (write now, also graded)
/// Another transaction may have been rolled back at exactly `commit_ts`. Then this timestamp is in
/// the lock's `rollback_ts`, or the key has a rollback record there. In this case, the new record
/// has the flag `has_overlapped_rollback`. Without the flag, a late prewrite of the other
/// transaction would succeed.
fn commit_lock(
    reader: &MvccReader,
    txn: &mut MvccTxn,
    key: &[u8],
    (lock, kind): (Lock, WriteKind),
    commit_ts: TimeStamp,
) -> Result<()> {
    // BEGIN SOLUTION 4B.commit
    let mut write = Write::new(kind, lock.start_ts, lock.short_value);
    // Only a rollback at exactly `commit_ts` loses its row to our record. Without the flag, its
    // late prewrite would succeed. A needless flag would abort a transaction that starts there.
    let there = reader.seek_write(key, commit_ts)?.filter(|(ts, _)| *ts == commit_ts);
    write.has_overlapped_rollback = lock.rollback_ts.contains(&commit_ts)
        || there.is_some_and(|(_, write)| write.kind == WriteKind::Rollback);
    txn.put_write(key, commit_ts, &write);
    txn.unlock(key);
    Ok(())
    // END SOLUTION
}
