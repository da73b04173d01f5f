//! The answers to CheckTxnStatus and Cleanup at a key that may no longer be the primary.
//!
//! A pessimistic transaction can change its primary until it prewrites, and leave a lock that names
//! the old one. A client that meets this lock asks at the old primary, which is now in one of three
//! states:
//!
//! - **It is a prewritten secondary.** An expiry would remove one key of a committed transaction,
//!   and a push would raise the lock above its commit. So the lock stays as it is, and the store
//!   passes the question on to the real primary. An error would not do: only the later Go client's
//!   writers get past `primary_mismatch`. Test: `a_question_at_a_secondary_goes_to_its_primary`.
//! - **It has a pessimistic lock under a newer primary.** Heartbeats renew only the newest primary,
//!   so the expiry of this lock would end a live transaction. The store passes the question on, and
//!   again if that primary was abandoned, too. If it finds neither a live transaction nor a commit,
//!   this lock's own time to live decides. Test: `a_live_transaction_survives_changes_of_its_primary`.
//! - **It has a rollback record**, which an earlier question has left. The Go client would remember
//!   "rolled back" for the whole transaction, and read past its committed keys. So a caller that has
//!   met a pessimistic lock hears `LockNotExistDoNothing`. Test:
//!   `a_rollback_record_is_no_outcome_for_the_finder_of_a_pessimistic_lock`.
//!
//! A store never passes on the question of another store. It answers `primary_mismatch`, and the
//! first store follows the chain. So locks that name each other cost a bounded number of questions.

use proto::kvrpcpb::{
    Action, CheckTxnStatusRequest, CheckTxnStatusResponse, CleanupRequest, CleanupResponse,
    LockInfo, Op,
};
use standalone::Storage;

use super::handlers::{Caller, Handlers};
use super::lost_locks::{is_not_of_go, take_away};
use super::own_primary::{outcome, unfinished};
use crate::commands::{self, Decided};
use crate::mvcc::{Lock, LockKind, MvccReader};
use crate::{Error, Result, TimeStamp};

/// The maximum number of primaries that a store asks for one question.
const MAX_ASKED_PRIMARIES: usize = 8;

impl<S: Storage> Handlers<S> {
    /// Returns the status of a transaction, by the rules of this file. With `report_missing`, a
    /// missing primary is the error `txn_not_found`.
    pub(super) async fn status_at_primary(
        &self,
        request: &CheckTxnStatusRequest,
        report_missing: bool,
    ) -> Result<CheckTxnStatusResponse> {
        let answer = self.api.status(request, report_missing, status_of_primary).await;
        // Such a caller has met a prewritten lock, which names the final primary.
        let expects_the_primary = request.verify_is_primary && !request.resolving_pessimistic_lock;
        let passes_on = self.caller != Caller::Store && !expects_the_primary;
        let mut status = match secondary_in(&answer).filter(|_| passes_on) {
            None => answer?,
            Some(secondary) => {
                if let Some(status) = self.pass_on(request, secondary).await? {
                    status
                } else {
                    let unverified =
                        CheckTxnStatusRequest { verify_is_primary: false, ..request.clone() };
                    let answer = self.api.status(&unverified, report_missing, status_of_lock).await;
                    unless_prewritten_meanwhile(answer)?
                }
            }
        };
        if request.resolving_pessimistic_lock
            && status.action() == Action::NoAction
            && outcome(&status) == Some(TimeStamp::ZERO)
        {
            status.set_action(Action::LockNotExistDoNothing);
        }
        Ok(status)
    }

    /// Serves a Cleanup, by the rules of this file.
    pub(super) async fn cleanup_at_primary(
        &self,
        request: CleanupRequest,
    ) -> Result<CleanupResponse> {
        let answer = self.api.cleanup(&request, cleanup_of_primary).await;
        let Some(secondary) = secondary_in(&answer) else { return answer };
        let question = CheckTxnStatusRequest {
            context: request.context.clone(),
            primary_key: request.key.clone(),
            lock_ts: request.start_version,
            current_ts: if request.current_ts == 0 { u64::MAX } else { request.current_ts },
            ..Default::default()
        };
        let Some(status) = self.pass_on(&question, secondary).await? else {
            return unless_prewritten_meanwhile(self.api.cleanup(&request, cleanup_of_lock).await);
        };
        let Some(commit_ts) = outcome(&status) else {
            let start_ts = request.start_version.into();
            let lock =
                Lock::new(LockKind::Lock, &secondary.primary_lock, start_ts, status.lock_ttl);
            return Err(commands::locked(&request.key, &lock).into());
        };
        Ok(CleanupResponse { commit_version: commit_ts.get(), ..Default::default() })
    }

    /// Asks at a key that may be in another region, as one store asks another.
    pub(super) async fn ask_primary(
        &self,
        question: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        self.api.ask_primary(question, status_of_primary).await
    }

    /// Answers a question that has found `secondary`, by asking its primary at the caller's time.
    /// Returns `None` if pessimistic locks lead to neither a live transaction nor an outcome.
    async fn pass_on(
        &self,
        request: &CheckTxnStatusRequest,
        secondary: &LockInfo,
    ) -> Result<Option<CheckTxnStatusResponse>> {
        let mut lock = secondary.clone();
        for _ in 0..MAX_ASKED_PRIMARIES {
            let is_pessimistic = lock.lock_type() == Op::PessimisticLock;
            let answer = self.ask_primary(question_about(&lock, request)).await;
            if let Some(next) = secondary_in(&answer).filter(|_| is_pessimistic) {
                lock = next.clone();
                continue;
            }
            let lock_ttl = match answer {
                Ok(status) => match outcome(&status) {
                    // The named key may be an abandoned primary, too.
                    Some(TimeStamp::ZERO) if is_pessimistic => return Ok(None),
                    Some(_) => return Ok(Some(status)),
                    None => status.lock_ttl,
                },
                Err(Error::Key(error)) if error.txn_not_found.is_some() => lock.lock_ttl,
                Err(error) => return Err(error),
            };
            return alive(request, &lock.primary_lock, lock_ttl).map(Some);
        }
        Ok(None)
    }
}

/// Creates the question to the primary that `lock` names, for the sender of `request`.
fn question_about(lock: &LockInfo, request: &CheckTxnStatusRequest) -> CheckTxnStatusRequest {
    let expires = TimeStamp::new(request.lock_ts).physical().saturating_add(lock.lock_ttl);
    CheckTxnStatusRequest {
        context: request.context.clone(),
        primary_key: lock.primary_lock.clone(),
        lock_ts: request.lock_ts,
        current_ts: request.current_ts,
        // Until this lock expires, the primary may still arrive.
        rollback_if_not_exist: expires < TimeStamp::new(request.current_ts).physical(),
        // Without this, the store would remove a pessimistic lock that names yet another primary.
        resolving_pessimistic_lock: lock.lock_type() == Op::PessimisticLock,
        verify_is_primary: true,
        ..Default::default()
    }
}

/// Creates the answer for a transaction that is alive at another `primary`.
fn alive(
    request: &CheckTxnStatusRequest,
    primary: &[u8],
    lock_ttl: u64,
) -> Result<CheckTxnStatusResponse> {
    // A collector asks at the largest timestamp, and cannot handle "alive".
    if request.current_ts == u64::MAX {
        return Err(unfinished(request.lock_ts));
    }
    // An ordinary lock, because a client would take one for async commit for the primary's, and
    // decide the transaction from its list of secondaries.
    let lock = Lock::new(LockKind::Lock, primary, request.lock_ts.into(), lock_ttl.max(1));
    let lock_info = Some(lock.to_info(&request.primary_key));
    Ok(CheckTxnStatusResponse { lock_ttl: lock.ttl, lock_info, ..Default::default() })
}

/// Runs [`status_of_lock`], unless the key's lock names another primary.
fn status_of_primary(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
) -> Result<Decided<CheckTxnStatusResponse>> {
    refuse_secondary(reader, &request.primary_key, request.lock_ts, |_| true)?;
    status_of_lock(reader, request)
}

/// Runs the ordinary command, unless the key is a prewritten secondary. An expired pessimistic lock
/// is removed by the rule of `lost_locks.rs`.
fn status_of_lock(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
) -> Result<Decided<CheckTxnStatusResponse>> {
    refuse_secondary(reader, &request.primary_key, request.lock_ts, is_prewritten)?;
    let mut decided = commands::check_txn_status(reader, request)?;
    if decided.response.action() == Action::TtlExpirePessimisticRollback {
        decided.modifies = take_away(reader, &request.primary_key, decided.modifies, is_not_of_go)?;
    }
    Ok(decided)
}

/// Runs the ordinary command, unless the key's lock names another primary.
fn cleanup_of_primary(
    reader: &MvccReader,
    request: &CleanupRequest,
) -> Result<Decided<CleanupResponse>> {
    refuse_secondary(reader, &request.key, request.start_version, |_| true)?;
    commands::cleanup(reader, request)
}

/// Runs the ordinary command, unless the key is a prewritten secondary.
fn cleanup_of_lock(
    reader: &MvccReader,
    request: &CleanupRequest,
) -> Result<Decided<CleanupResponse>> {
    refuse_secondary(reader, &request.key, request.start_version, is_prewritten)?;
    commands::cleanup(reader, request)
}

fn is_prewritten(lock: &Lock) -> bool {
    lock.kind != LockKind::Pessimistic
}

/// Fails with `primary_mismatch` if the transaction's lock on `key` names another primary, and `counts`.
fn refuse_secondary(
    reader: &MvccReader,
    key: &[u8],
    start_version: u64,
    counts: fn(&Lock) -> bool,
) -> Result<()> {
    match reader.load_lock(key)?.filter(|lock| lock.start_ts.get() == start_version) {
        Some(lock) if lock.primary != key && counts(&lock) => {
            Err(commands::primary_mismatch(key, &lock).into())
        }
        _ => Ok(()),
    }
}

/// Returns the lock, if the answer is the error of [`refuse_secondary`].
fn secondary_in<R>(answer: &Result<R>) -> Option<&LockInfo> {
    let Err(Error::Key(error)) = answer else { return None };
    error.primary_mismatch.as_ref()?.lock_info.as_ref()
}

/// Lets the client ask again if the key has become a prewritten secondary during its question.
fn unless_prewritten_meanwhile<R>(answer: Result<R>) -> Result<R> {
    match secondary_in(&answer) {
        Some(lock) => Err(unfinished(lock.lock_version)),
        None => answer,
    }
}
