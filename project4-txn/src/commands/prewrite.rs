//! Phase one of a commit: lock every key and store the new value with the lock.
//!
//! Each key is checked separately. If any key fails its check, nothing is written. This file has
//! the checks of optimistic transactions; `prewrite_pessimistic.rs` has those of pessimistic ones.
//!
//! Two optimizations that avoid waiting for the second phase share this code:
//!
//! - *Async commit*: the transaction is committed as soon as all its locks are written. Its commit
//!   timestamp is the largest `min_commit_ts` of these locks. A client that finds one of the locks
//!   can check the others, because the primary's lock lists them.
//! - *One-phase commit*: all keys are in this request, so the store writes commit records instead
//!   of locks.
//!
//! In both cases, this store, not the oracle, chooses the timestamp. The timestamp must be above
//! every read that the store has served. [`Concurrency`](crate::Concurrency) chooses it and passes
//! it in as `min_commit_ts`.

use std::collections::BTreeMap;

use prost::Message as _;
use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{Assertion, AssertionLevel, Mutation, Op, PrewriteRequest, PrewriteResponse};

use super::prewrite_pessimistic::{check_held, check_pessimistic};
use super::{Decided, errors};
use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn, Record, SHORT_VALUE_MAX, Write, WriteKind};
use crate::{Error, Result, TimeStamp};

/// The size of a response's errors, in bytes, after which no further keys are checked.
const MAX_ERRORS_LEN: usize = 1 << 20;

/// The result of the checks of a key.
pub(super) enum Checked {
    /// The key can be locked. Contains this transaction's own lock if the new one replaces it.
    Free(Option<Lock>),
    /// The transaction has already prewritten the key, so this request is a retry.
    Locked(Lock),
    /// The transaction has already committed the key, so this request is a late retry.
    Committed(TimeStamp),
}

/// Locks all keys of the request, or none.
///
/// `min_commit_ts` is set for async commit and one-phase commit. It is above all reads that this
/// store has served. It is `None` if that would be above the request's `max_commit_ts`.
///
/// # Errors
/// Errors of the storage. Key errors go into the response, one for each key that failed its check,
/// until they fill a megabyte. The client finds the others when it tries again.
pub fn prewrite(
    reader: &MvccReader,
    request: &PrewriteRequest,
    min_commit_ts: Option<TimeStamp>,
) -> Result<Decided<PrewriteResponse>> {
    let constraints = request.for_update_ts_constraints.iter();
    let mut work = Prewriting {
        request,
        taken_at: constraints.map(|c| (c.index as usize, c.expected_for_update_ts)).collect(),
        start_ts: request.start_version.into(),
        min_commit_ts,
        txn: MvccTxn::new(request.start_version.into()),
        commits: Vec::new(),
        promised: Vec::new(),
    };
    let (mut response, mut errors_len) = (PrewriteResponse::default(), 0);
    for (at, mutation) in request.mutations.iter().enumerate() {
        match work.mutation(reader, at, mutation) {
            Ok(()) => {}
            Err(Error::Key(error)) => {
                errors_len += error.encoded_len();
                response.errors.push(*error);
            }
            Err(error) => return Err(error),
        }
        if errors_len > MAX_ERRORS_LEN {
            break;
        }
    }
    if !response.errors.is_empty() {
        // Clients report the first error. A failed assertion means damaged data to them, but it may
        // only follow from a conflict or a lost lock on another key.
        response.errors.sort_by_key(|error| error.assertion_failed.is_some());
        return Ok(Decided::only(response));
    }
    Ok(work.finish(response))
}

struct Prewriting<'q> {
    request: &'q PrewriteRequest,
    /// The `for_update_ts` that the client expects in a pessimistic lock, by the mutation's index.
    taken_at: BTreeMap<usize, u64>,
    start_ts: TimeStamp,
    min_commit_ts: Option<TimeStamp>,
    txn: MvccTxn,
    /// The locks that a one-phase commit turns into records: the key, the lock, and whether the key
    /// was locked before.
    commits: Vec<(Vec<u8>, Lock, bool)>,
    /// For each key, the `min_commit_ts` of its lock (zero if it is not for async commit), or the
    /// timestamp of the commit that was found.
    promised: Vec<TimeStamp>,
}

impl Prewriting<'_> {
    fn mutation(&mut self, reader: &MvccReader, at: usize, mutation: &Mutation) -> Result<()> {
        let key = &mutation.key[..];
        let action = self.request.pessimistic_actions.get(at).copied().unwrap_or_default();
        let optimistic = self.request.for_update_ts == 0
            || action == i32::from(PessimisticAction::DoConstraintCheck);
        let checked = if optimistic {
            match check_optimistic(reader, self.request, key)? {
                // A pessimistic lock has no value yet, so this is not a retry. The lock must be
                // replaced.
                Checked::Locked(own) if own.kind == LockKind::Pessimistic => {
                    check_held(reader, self.request, key, own)?
                }
                checked => checked,
            }
        } else {
            check_pessimistic(reader, self.request, at, key, self.taken_at.get(&at).copied())?
        };
        let own = match checked {
            Checked::Free(own) => own,
            Checked::Locked(lock) => {
                let promised =
                    if lock.use_async_commit { lock.min_commit_ts } else { TimeStamp::ZERO };
                self.promised.push(promised);
                return Ok(());
            }
            Checked::Committed(commit_ts) => {
                self.promised.push(commit_ts);
                return Ok(());
            }
        };
        check_existence(reader, self.request, mutation)?;
        match mutation.op() {
            Op::CheckNotExists => return Ok(()),
            // Every lock is exclusive here.
            Op::SharedLock => self.lock(&Mutation { op: Op::Lock.into(), ..mutation.clone() }, own),
            _ => self.lock(mutation, own),
        }
        if self.min_commit_ts.is_none() {
            self.promised.push(TimeStamp::ZERO);
        }
        Ok(())
    }

    /// Locks a key that has passed its checks, and stores its new value. The finished lock goes to
    /// `store_lock`.
    ///
    /// The operation is `Put`, `Insert` (a put), `Del` or `Lock`. Only a put has a value. A value
    /// of up to [`SHORT_VALUE_MAX`] bytes, even an empty one, is in the lock. A longer one is in
    /// `default`, and the lock has none.
    ///
    /// The lock has the request's primary, time to live, `for_update_ts`, `txn_size` and
    /// `min_commit_ts`. It may replace `own`, a pessimistic lock of this transaction. Others rely
    /// on that lock, so neither its time to live nor its `min_commit_ts` may shrink, and its
    /// `rollback_ts` stay.
    fn lock(&mut self, mutation: &Mutation, own: Option<Lock>) {
        // BEGIN SOLUTION 4B.prewrite
        let (key, request) = (&mutation.key[..], self.request);
        let kind = match mutation.op() {
            Op::Del => LockKind::Delete,
            Op::Lock => LockKind::Lock,
            _ => LockKind::Put,
        };
        let mut lock = Lock::new(kind, &request.primary_lock, self.start_ts, request.lock_ttl);
        lock.for_update_ts = request.for_update_ts.into();
        lock.txn_size = request.txn_size;
        lock.min_commit_ts = request.min_commit_ts.into();
        let had_lock = own.is_some();
        if let Some(own) = own {
            // The new lock keeps the promises of the one that it replaces.
            lock.ttl = lock.ttl.max(own.ttl);
            lock.min_commit_ts = lock.min_commit_ts.max(own.min_commit_ts);
            lock.rollback_ts = own.rollback_ts;
        }
        if kind == LockKind::Put {
            if mutation.value.len() <= SHORT_VALUE_MAX {
                lock.short_value = Some(mutation.value.to_vec());
            } else {
                self.txn.put_value(key, mutation.value.to_vec());
            }
        }
        self.store_lock(key, lock, had_lock);
        // END SOLUTION
    }

    /// Writes a lock, with the promises of an async commit if this is one. A one-phase commit keeps
    /// the lock for `finish` instead. `had_lock` says whether the transaction has locked the key
    /// before.
    fn store_lock(&mut self, key: &[u8], mut lock: Lock, had_lock: bool) {
        let request = self.request;
        let Some(promised) = self.min_commit_ts else { return self.txn.put_lock(key, &lock) };
        lock.min_commit_ts = lock.min_commit_ts.max(promised);
        self.promised.push(lock.min_commit_ts);
        if request.try_one_pc {
            self.commits.push((key.to_vec(), lock, had_lock));
            return;
        }
        lock.use_async_commit = true;
        if key == &request.primary_lock[..] {
            lock.secondaries = request.secondaries.iter().map(|key| key.to_vec()).collect();
        }
        self.txn.put_lock(key, &lock);
    }

    /// Adds the commit timestamp to the response. Zero tells the client to commit in two phases, at
    /// a new timestamp. So a retry must repeat the timestamp of the locks or commits that it finds,
    /// even if the store can promise no new one. A reader may already have committed keys there.
    fn finish(mut self, mut response: PrewriteResponse) -> Decided<PrewriteResponse> {
        let highest = self.promised.iter().max().copied().unwrap_or_default();
        if self.request.try_one_pc {
            for (key, lock, had_lock) in self.commits {
                let kind =
                    WriteKind::of_lock(lock.kind).expect("a mutation has something to commit");
                let mut write = Write::new(kind, self.start_ts, lock.short_value);
                write.has_overlapped_rollback = lock.rollback_ts.contains(&highest);
                self.txn.put_write(&key, highest, &write);
                if had_lock {
                    self.txn.unlock(&key);
                }
            }
            // A request without locks (only CheckNotExists) commits, too. A retry returns the
            // timestamp of the commit that has already happened.
            let chosen = if self.promised.is_empty() { self.min_commit_ts } else { Some(highest) };
            response.one_pc_commit_ts = chosen.unwrap_or_default().get();
        } else if self.request.use_async_commit && !self.promised.contains(&TimeStamp::ZERO) {
            response.min_commit_ts = highest.max(self.start_ts.next()).get();
        }
        Decided::new(self.txn.into_modifies(), response)
    }
}

/// Checks one key of an optimistic transaction. No other transaction may hold a lock on it, or have
/// committed it after this transaction started. Otherwise, the values that this transaction has
/// read would be out of date.
///
/// The same prewrite may arrive twice, or after the commit or rollback of its own transaction. Any
/// lock of this transaction is `Checked::Locked`, even a pessimistic one, which the caller handles.
/// A commit of this transaction is `Checked::Committed`.
///
/// For a conflict, only the commit timestamp of the other transaction counts, not its start.
/// Records of the kind `Lock` count, too, although they change no value. A commit at exactly
/// `start_version` is in the snapshot, so it is not a conflict.
///
/// If the key has a lock, the lock alone decides, whatever its kind and age are. Otherwise this
/// transaction's own record decides. Other commits count only if there is no such record.
///
/// # Errors
/// - `locked`: another transaction holds a lock on the key.
/// - `conflict` with the reason `Optimistic`: the key was committed after the start of this
///   transaction.
/// - `conflict` with the reason `SelfRolledBack`: this transaction was rolled back on the key
///   (`errors::rolled_back`).
fn check_optimistic(reader: &MvccReader, request: &PrewriteRequest, key: &[u8]) -> Result<Checked> {
    // BEGIN SOLUTION 4B.prewrite
    let start_ts = TimeStamp::new(request.start_version);
    match reader.load_lock(key)? {
        Some(lock) if lock.start_ts != start_ts => {
            return Err(errors::locked(key, &lock).into());
        }
        Some(lock) => return Ok(Checked::Locked(lock)),
        None => {}
    }
    match reader.find_record(key, start_ts)? {
        Record::Committed { commit_ts, .. } => return Ok(Checked::Committed(commit_ts)),
        // A late message. If it locked the key again, this key could be committed even though the
        // other keys were rolled back.
        Record::RolledBack => {
            return Err(errors::rolled_back(key, &request.primary_lock, start_ts).into());
        }
        Record::None => {}
    }
    match reader.newest_commit(key)? {
        // Compare the commit timestamp: a transaction that started earlier and committed later is
        // not in our snapshot.
        Some((commit_ts, write)) if commit_ts > start_ts => {
            let newest = (commit_ts, &write);
            let primary = &request.primary_lock;
            Err(errors::conflict(key, primary, start_ts, newest, Reason::Optimistic).into())
        }
        _ => Ok(Checked::Free(None)),
    }
    // END SOLUTION
}

/// Returns the keys of the request whose existence is checked. If the prewrite succeeds, the client
/// knows whether they have values, as if it had read them at the transaction's timestamp.
pub fn keys_read(request: &PrewriteRequest) -> impl Iterator<Item = &[u8]> {
    let checked =
        move |mutation: &&Mutation| must_be_absent(mutation) || asserts(request, mutation);
    request.mutations.iter().filter(checked).map(|mutation| &mutation.key[..])
}

fn must_be_absent(mutation: &Mutation) -> bool {
    matches!(mutation.op(), Op::Insert | Op::CheckNotExists)
}

fn asserts(request: &PrewriteRequest, mutation: &Mutation) -> bool {
    request.assertion_level() != AssertionLevel::Off && mutation.assertion() != Assertion::None
}

/// Checks the key's current value against the mutation. `Insert` and `CheckNotExists` require that
/// the key has no value. The client's assertion is checked only if the request enables assertions.
fn check_existence(
    reader: &MvccReader,
    request: &PrewriteRequest,
    mutation: &Mutation,
) -> Result<()> {
    let (must_be_absent, asserts) = (must_be_absent(mutation), asserts(request, mutation));
    if !must_be_absent && !asserts {
        return Ok(());
    }
    let change = reader.seek_change(&mutation.key, TimeStamp::MAX)?;
    let present = change.as_ref().is_some_and(|(_, write)| write.kind == WriteKind::Put);
    if must_be_absent && present {
        return Err(errors::already_exists(&mutation.key).into());
    }
    let wrong = match mutation.assertion() {
        Assertion::Exist => !present,
        Assertion::NotExist => present,
        Assertion::None => false,
    };
    if asserts && wrong {
        let start_ts = request.start_version.into();
        let assertion = mutation.assertion();
        let failed = errors::assertion_failed(&mutation.key, start_ts, assertion, change.as_ref());
        return Err(failed.into());
    }
    Ok(())
}
