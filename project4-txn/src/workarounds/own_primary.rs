//! Only its own primary decides a prewritten lock.
//!
//! In TiKV, a store does with a lock what the request says. But the sender may be wrong:
//!
//! | call | why its sender may be wrong | the store first |
//! |---|---|---|
//! | ResolveLock | it has met an old pessimistic lock, and asked at an abandoned primary | asks the primary of each lock of a pessimistic transaction that it would roll back |
//! | BatchRollback of Rust | its commit has failed, but may have taken effect | rolls back the primary |
//! | CheckSecondaryLocks of Go | it takes all locks for a commit, while a Rust owner can still roll back | lets the primary decide |
//!
//! The question to a primary ends its transaction, as a collector's does. It is a status check and
//! not a rollback, because an async commit with all its locks may have been acknowledged. The store
//! holds no latch while it asks, since the primary may be one of its own keys.
//!
//! An optimistic transaction never changes its primary, so every client has asked at the right key.
//! Its locks are rolled back without a question, which would need a second store (R19).
//!
//! A ResolveLock that commits needs no question: a commit record is the outcome, on whichever key
//! its sender has found it. The exception is a secondary whose `min_commit_ts` is above that commit.
//! A read ahead of the oracle can cause this. The lock would refuse the commit and stay forever, so
//! it follows its primary, too.
//!
//! Tests: `a_resolve_gives_a_prewritten_lock_the_outcome_of_its_primary`,
//! `a_rollback_after_the_commit_of_the_primary_is_refused`, and
//! `a_reader_cannot_commit_an_async_transaction_that_its_owner_rolls_back`.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::{Mutex, PoisonError};

use proto::errorpb::{self, StaleCommand};
use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, Context, LockInfo,
    ResolveLockRequest, ResolveLockResponse,
};
use standalone::Storage;

use super::handlers::Handlers;
use crate::commands::{self, Decided};
use crate::mvcc::{Lock, LockKind, MvccReader, MvccTxn};
use crate::{Error, Result, TimeStamp};

/// A transaction, and the primary that one of its locks names.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Primary {
    start_version: u64,
    key: Vec<u8>,
}

impl Primary {
    fn of(lock: &LockInfo) -> Primary {
        Primary { start_version: lock.lock_version, key: lock.primary_lock.to_vec() }
    }
}

/// The state of one ResolveLock. An outcome is a commit timestamp, or zero for a rollback.
struct Resolving {
    /// The outcomes in the request, by `start_ts`.
    claimed: BTreeMap<u64, u64>,
    /// The outcomes that primaries have reported.
    confirmed: BTreeMap<Primary, TimeStamp>,
    /// The primaries of the locks that the current pass has left. It is a mutex only because a
    /// command cannot borrow mutably.
    postponed: Mutex<BTreeSet<Primary>>,
}

impl<S: Storage> Handlers<S> {
    /// Works like the graded `kv_resolve_lock`, but a prewritten lock that the request may be wrong
    /// about, or cannot commit, gets the outcome of its own primary. Each primary is asked once.
    ///
    /// # Errors
    /// Also `StaleCommand`, if a primary reports no outcome. Its locks then stay.
    pub(super) async fn resolve_by_primary(
        &self,
        request: ResolveLockRequest,
    ) -> Result<ResolveLockResponse> {
        let context = self.api.begin_resolve(&request).await?;
        let mut resolving = Resolving::new(&request);
        let mut asked = Ok(());
        loop {
            let pass = |reader: &MvccReader, keys: &[Vec<u8>]| resolving.decide(reader, keys);
            self.api.execute_on_locks(&context, &request, pass).await?;
            let postponed = resolving.take_postponed();
            if postponed.is_empty() {
                return Ok(ResolveLockResponse::default());
            }
            // The error comes after one more pass, so that a retry need not repeat the questions.
            asked?;
            asked = self.confirm(&context, postponed, &mut resolving.confirmed).await;
        }
    }

    /// Adds the outcomes at these primaries to `confirmed`, until one fails.
    async fn confirm(
        &self,
        context: &Context,
        primaries: BTreeSet<Primary>,
        confirmed: &mut BTreeMap<Primary, TimeStamp>,
    ) -> Result<()> {
        for primary in primaries {
            if let Entry::Vacant(entry) = confirmed.entry(primary) {
                let outcome = self.end_at(context, entry.key()).await?;
                entry.insert(outcome);
            }
        }
        Ok(())
    }

    /// Ends a transaction at its primary, and returns its outcome.
    async fn end_at(&self, context: &Context, primary: &Primary) -> Result<TimeStamp> {
        let question = CheckTxnStatusRequest {
            context: Some(context.clone()),
            primary_key: primary.key.clone().into(),
            lock_ts: primary.start_version,
            current_ts: u64::MAX,
            rollback_if_not_exist: true,
            verify_is_primary: true,
            ..Default::default()
        };
        let status = self.ask_primary(question).await;
        status.ok().as_ref().and_then(outcome).ok_or_else(|| unfinished(primary.start_version))
    }

    /// Works like the graded `kv_batch_rollback`, but the primary of each prewritten lock is rolled
    /// back before that lock, or together with it.
    ///
    /// # Errors
    /// Also `abort`, if that primary is committed, and `StaleCommand`, if it does not answer.
    pub(super) async fn roll_back_primary_first(
        &self,
        mut request: BatchRollbackRequest,
    ) -> Result<BatchRollbackResponse> {
        let context = request.context.clone().unwrap_or_default();
        self.api.note(&[request.start_version]).await?;
        // This needs no latches. An owner that has sent its commit had all its locks before.
        for primary in self.api.prewritten_primaries(&request).await? {
            match request.keys.iter().position(|key| key[..] == primary[..]) {
                // A large request is written in portions, in the order of its keys.
                Some(at) => request.keys.swap(0, at),
                None => self.roll_back_or_end(&context, request.start_version, primary).await?,
            }
        }
        self.api.kv_batch_rollback(request).await
    }

    /// Rolls back a primary. A store that is short of space refuses this if the primary has no lock,
    /// but it still serves a status check. So the owner can remove its other locks even then.
    async fn roll_back_or_end(
        &self,
        context: &Context,
        start_version: u64,
        key: Vec<u8>,
    ) -> Result<()> {
        let answer = self.api.roll_back_primary(context, start_version, key.clone()).await;
        if matches!(answer, Err(Error::Key(_)))
            && let Ok(TimeStamp::ZERO) = self.end_at(context, &Primary { start_version, key }).await
        {
            return Ok(());
        }
        answer
    }

    /// Works like the graded `kv_check_secondary_locks`, but reports the locks of an async commit
    /// only when its primary is committed. If that is rolled back, the answer has no locks.
    ///
    /// # Errors
    /// Also `StaleCommand`, if the primary reports no outcome.
    pub(super) async fn check_secondaries_by_primary(
        &self,
        request: CheckSecondaryLocksRequest,
    ) -> Result<CheckSecondaryLocksResponse> {
        let context = request.context.clone().unwrap_or_default();
        let answer = self.api.kv_check_secondary_locks(request).await?;
        // After an ordinary lock, the client asks the primary itself.
        let is_async = answer.locks.iter().all(|lock| lock.use_async_commit);
        let Some(lock) = answer.locks.first().filter(|_| is_async) else { return Ok(answer) };
        if self.end_at(&context, &Primary::of(lock)).await?.is_zero() {
            return Ok(CheckSecondaryLocksResponse::default());
        }
        Ok(answer)
    }
}

impl Resolving {
    fn new(request: &ResolveLockRequest) -> Self {
        let mut claimed: BTreeMap<u64, u64> =
            request.txn_infos.iter().map(|info| (info.txn, info.status)).collect();
        if claimed.is_empty() {
            claimed.insert(request.start_version, request.commit_version);
        }
        Resolving { claimed, confirmed: BTreeMap::new(), postponed: Mutex::default() }
    }

    /// Resolves the locks on `keys` that are ready for it, and postpones the others.
    fn decide(&self, reader: &MvccReader, keys: &[Vec<u8>]) -> Result<Decided<()>> {
        let mut modifies = Vec::new();
        for key in keys {
            let Some(lock) = reader.load_lock(key)? else { continue };
            let start_version = lock.start_ts.get();
            let Some(&claimed) = self.claimed.get(&start_version) else { continue };
            let mut commit_ts = TimeStamp::new(claimed);
            if needs_its_primary(key, &lock, commit_ts) {
                let primary = Primary { start_version, key: lock.primary.clone() };
                let Some(&confirmed) = self.confirmed.get(&primary) else {
                    self.postpone(primary);
                    continue;
                };
                commit_ts = confirmed;
                if !commit_ts.is_zero() && commit_ts < lock.min_commit_ts {
                    // The next pass commits the lock.
                    let mut txn = MvccTxn::new(lock.start_ts);
                    txn.put_lock(key, &Lock { min_commit_ts: commit_ts, ..lock });
                    modifies.extend(txn.into_modifies());
                    self.postpone(primary);
                    continue;
                }
            }
            let commit_version = commit_ts.get();
            let one = ResolveLockRequest { start_version, commit_version, ..Default::default() };
            modifies.extend(commands::resolve_lock(reader, &one, slice::from_ref(key))?.modifies);
        }
        Ok(Decided::new(modifies, ()))
    }

    fn postpone(&self, primary: Primary) {
        self.postponed.lock().unwrap_or_else(PoisonError::into_inner).insert(primary);
    }

    fn take_postponed(&mut self) -> BTreeSet<Primary> {
        std::mem::take(self.postponed.get_mut().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Returns true if a request's outcome is not enough to resolve this lock.
fn needs_its_primary(key: &[u8], lock: &Lock, claimed: TimeStamp) -> bool {
    let is_stuck = claimed < lock.min_commit_ts && lock.primary != key;
    let may_have_changed_primary = !lock.for_update_ts.is_zero();
    let is_in_doubt = if claimed.is_zero() { may_have_changed_primary } else { is_stuck };
    lock.kind != LockKind::Pessimistic && is_in_doubt
}

/// Returns the commit timestamp in a status, zero for a rollback, or `None` if it says "alive".
pub(super) fn outcome(status: &CheckTxnStatusResponse) -> Option<TimeStamp> {
    status.lock_info.is_none().then_some(status.commit_version.into())
}

/// Creates the `StaleCommand` for a transaction without a known outcome. The client then retries.
pub(super) fn unfinished(start_version: u64) -> Error {
    let message = format!("transaction {start_version} is not finished yet: retry");
    let error =
        errorpb::Error { message, stale_command: Some(StaleCommand {}), ..Default::default() };
    standalone::Error::Region(Box::new(error)).into()
}
