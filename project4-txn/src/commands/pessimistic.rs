//! Pessimistic locks, which a transaction takes before it knows what it will write.
//!
//! An optimistic transaction learns only at its end that another one was faster, and must start
//! again. A pessimistic transaction locks each key when it first uses it. It reads the newest value
//! *now* (at `for_update_ts`), not the value at its start. So it waits for other transactions
//! instead of failing because of them.

use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{Assertion, Mutation, PessimisticLockRequest, PessimisticLockResponse};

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

/// Locks all keys of the request, or none.
///
/// # Errors
/// - `conflict` with the reason `PessimisticRetry`: a key was committed after `for_update_ts`.
/// - `conflict` with the reason `SelfRolledBack`: this transaction was rolled back on a key.
/// - `already_exist`: a key has a value, but the mutation asserts that it has none.
/// - `abort`: this transaction has already prewritten or committed a key.
pub fn pessimistic_lock(
    reader: &MvccReader,
    request: &PessimisticLockRequest,
) -> Result<Decided<Locking>> {
    let mut txn = MvccTxn::new(request.start_version.into());
    let mut response = PessimisticLockResponse::default();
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
        if own.is_none() {
            check(reader, request, key)?;
        }
        let change = reader.seek_change(key, TimeStamp::MAX)?;
        let present = change.as_ref().is_some_and(|(_, write)| write.kind == WriteKind::Put);
        if present && mutation.assertion() == Assertion::NotExist {
            return Err(errors::already_exists(key).into());
        }
        if request.return_values || request.check_existence {
            response.not_founds.push(!present);
        }
        if request.return_values {
            let value = match change {
                Some((_, write)) if present => reader.load_value(key, write)?,
                _ => Vec::new(),
            };
            response.values.push(value.into());
        }
        if present || !request.lock_only_if_exists {
            put(&mut txn, request, mutation, own);
        }
    }
    Ok(Decided::new(txn.into_modifies(), Locking::Done(Box::new(response))))
}

/// Checks whether the transaction may lock a key that it does not hold yet.
fn check(reader: &MvccReader, request: &PessimisticLockRequest, key: &[u8]) -> Result<()> {
    let start_ts = TimeStamp::new(request.start_version);
    match reader.find_record(key, start_ts)? {
        Record::RolledBack => {
            return Err(errors::rolled_back(key, &request.primary_lock, start_ts).into());
        }
        Record::Committed { commit_ts, .. } => {
            return Err(errors::already_committed(key, start_ts, commit_ts).into());
        }
        Record::None => {}
    }
    match reader.newest_commit(key)? {
        Some((commit_ts, write)) if commit_ts.get() > request.for_update_ts => {
            let (primary, newest) = (&request.primary_lock, (commit_ts, &write));
            let reason = Reason::PessimisticRetry;
            Err(errors::conflict(key, primary, start_ts, newest, reason).into())
        }
        _ => Ok(()),
    }
}

fn put(
    txn: &mut MvccTxn,
    request: &PessimisticLockRequest,
    mutation: &Mutation,
    own: Option<Lock>,
) {
    let for_update_ts = TimeStamp::new(request.for_update_ts);
    let lock = match own {
        Some(own) if own.for_update_ts >= for_update_ts && own.ttl >= request.lock_ttl => return,
        Some(own) => Lock {
            for_update_ts: own.for_update_ts.max(for_update_ts),
            ttl: own.ttl.max(request.lock_ttl),
            ..own
        },
        None => {
            let (primary, ttl) = (&request.primary_lock, request.lock_ttl);
            let mut lock = Lock::new(LockKind::Pessimistic, primary, txn.start_ts, ttl);
            lock.for_update_ts = for_update_ts;
            lock.min_commit_ts = request.min_commit_ts.into();
            lock
        }
    };
    txn.put_lock(&mutation.key, &lock);
}
