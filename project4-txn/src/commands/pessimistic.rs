//! Pessimistic locks, which a transaction takes before it knows what it will write.
//!
//! An optimistic transaction learns only at its end that another one was faster, and must start
//! again. A pessimistic transaction locks each key when it first uses it. It reads the newest value
//! *now* (at `for_update_ts`), not the value at its start. So it waits for other transactions
//! instead of failing because of them.
//!
//! The transaction that it waits for usually commits after `for_update_ts`. The client must then ask
//! again with a newer timestamp, and a newcomer may be faster. A *fair* request (`wake_up_mode`
//! ForceLock) avoids that. It gets the lock at the timestamp of that commit, with the new value.

use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{
    Assertion, Mutation, PessimisticLockKeyResult, PessimisticLockKeyResultType,
    PessimisticLockRequest, PessimisticLockResponse, PessimisticLockWakeUpMode,
};

use super::answer::AnswerLen;
use super::{Decided, errors};
use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn, Record, WriteKind};
use crate::{Result, TimeStamp};

/// The result of a lock request.
#[derive(Debug)]
pub enum Locking {
    /// All keys are locked.
    Done(Box<PessimisticLockResponse>),
    /// Another transaction holds this key. No key was locked.
    Wait {
        /// The locked key.
        key: Vec<u8>,
        /// The lock of the other transaction.
        lock: Lock,
    },
}

/// Returns true if the response shows the values of the keys, or whether they exist. The request is
/// then also a read at `for_update_ts`.
pub fn reads_values(request: &PessimisticLockRequest) -> bool {
    request.return_values
        || request.check_existence
        || request.lock_only_if_exists
        || request.mutations.iter().any(|mutation| mutation.assertion() == Assertion::NotExist)
}

/// Returns true if the request is for a fair lock. Its response has the outcome in `results`.
pub(crate) fn is_fair(request: &PessimisticLockRequest) -> bool {
    request.wake_up_mode() == PessimisticLockWakeUpMode::WakeUpModeForceLock
}

/// Locks all keys of the request, or none.
///
/// # Errors
/// - `conflict` with the reason `PessimisticRetry`: a key was committed after `for_update_ts`. A
///   fair request gets this error only if that commit also prevents the lock.
/// - `conflict` with the reason `SelfRolledBack`: this transaction was rolled back on a key.
/// - `already_exist`: a key has a value, but the mutation asserts that it has none.
/// - `abort`: this transaction has already prewritten or committed a key.
/// - `AnswerTooLarge`: the values have more than 64 MiB.
pub fn pessimistic_lock(
    reader: &MvccReader,
    request: &PessimisticLockRequest,
) -> Result<Decided<Locking>> {
    let mut txn = MvccTxn::new(request.start_version.into());
    let (mut response, mut len) = (PessimisticLockResponse::default(), AnswerLen::default());
    for mutation in &request.mutations {
        let key = &mutation.key[..];
        let own = match reader.load_lock(key)? {
            Some(lock) if lock.start_ts != txn.start_ts => {
                return Ok(Decided::only(Locking::Wait { key: key.to_vec(), lock }));
            }
            Some(lock) if lock.kind != LockKind::Pessimistic => {
                let text = format!("cannot lock {}: it is already prewritten", key.escape_ascii());
                return Err(errors::abort(text).into());
            }
            own => own,
        };
        let result = lock_key(reader, &mut txn, request, mutation, own)?;
        len.add(&result)?;
        if is_fair(request) {
            response.results.push(result);
            continue;
        }
        if request.return_values || request.check_existence {
            response.not_founds.push(!result.existence);
        }
        if request.return_values {
            response.values.push(result.value);
        }
    }
    Ok(Decided::new(txn.into_modifies(), Locking::Done(Box::new(response))))
}

/// Locks a key that no other transaction holds. `own` is the lock that this transaction has on it.
fn lock_key(
    reader: &MvccReader,
    txn: &mut MvccTxn,
    request: &PessimisticLockRequest,
    mutation: &Mutation,
    own: Option<Lock>,
) -> Result<PessimisticLockKeyResult> {
    let (key, asked) = (&mutation.key[..], TimeStamp::new(request.for_update_ts));
    if own.is_none() {
        check_undecided(reader, request, key)?;
    }
    let change = reader.seek_change(key, TimeStamp::MAX)?;
    let version = change.map(|(_, write)| write).filter(|write| write.kind == WriteKind::Put);
    let is_taken = version.is_some() && mutation.assertion() == Assertion::NotExist;
    let is_wanted = version.is_some() || !request.lock_only_if_exists;

    let mut for_update_ts = own.as_ref().map_or(asked, |own| own.for_update_ts.max(asked));
    if (own.is_none() || is_fair(request))
        && let Some((commit_ts, write)) = reader.newest_commit(key)?
        && commit_ts > asked
    {
        if !is_fair(request) || is_taken || !is_wanted {
            let (primary, newest) = (&request.primary_lock, (commit_ts, &write));
            let reason = Reason::PessimisticRetry;
            return Err(errors::conflict(key, primary, txn.start_ts, newest, reason).into());
        }
        for_update_ts = for_update_ts.max(commit_ts);
    }
    if is_taken {
        return Err(errors::already_exists(key).into());
    }
    if is_wanted {
        put(txn, request, key, for_update_ts, own);
    }

    let mut result =
        PessimisticLockKeyResult { existence: version.is_some(), ..Default::default() };
    let has_conflict = is_fair(request) && for_update_ts > asked;
    if has_conflict {
        result.set_type(PessimisticLockKeyResultType::LockResultLockedWithConflict);
        result.locked_with_conflict_ts = for_update_ts.get();
    }
    if let Some(write) = version.filter(|_| request.return_values || has_conflict) {
        result.value = reader.load_value(key, write)?.into();
    }
    Ok(result)
}

/// Refuses a late request of a transaction that has ended on this key.
fn check_undecided(
    reader: &MvccReader,
    request: &PessimisticLockRequest,
    key: &[u8],
) -> Result<()> {
    let start_ts = TimeStamp::new(request.start_version);
    match reader.find_record(key, start_ts)? {
        Record::RolledBack => Err(errors::rolled_back(key, &request.primary_lock, start_ts).into()),
        Record::Committed { commit_ts, .. } => {
            Err(errors::already_committed(key, start_ts, commit_ts).into())
        }
        Record::None => Ok(()),
    }
}

/// Writes the lock, unless the transaction's `own` lock is as new and lives as long.
fn put(
    txn: &mut MvccTxn,
    request: &PessimisticLockRequest,
    key: &[u8],
    for_update_ts: TimeStamp,
    own: Option<Lock>,
) {
    let (primary, ttl) = (&request.primary_lock, request.lock_ttl);
    let new = || Lock::new(LockKind::Pessimistic, primary, txn.start_ts, ttl);
    let mut lock = own.clone().unwrap_or_else(new);
    lock.ttl = lock.ttl.max(ttl);
    // A later attempt may have another primary. Others would ask the old one, which may be unlocked,
    // and take this transaction for dead.
    if own.is_none() || for_update_ts > lock.for_update_ts {
        lock.primary = primary.to_vec();
        lock.for_update_ts = for_update_ts;
        lock.min_commit_ts = lock.min_commit_ts.max(request.min_commit_ts.into());
        // A fair lock has passed a newer commit, of which the prewrite's timestamps know nothing. If
        // the store chose a commit timestamp below it, this transaction's write would be hidden.
        if for_update_ts.get() > request.for_update_ts {
            lock.min_commit_ts = lock.min_commit_ts.max(for_update_ts.next());
        }
    }
    if own.as_ref() != Some(&lock) {
        txn.put_lock(key, &lock);
    }
}
