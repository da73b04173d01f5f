//! The answers to CheckTxnStatus and Cleanup at a key that may no longer be the primary.
//!
//! A pessimistic transaction can change its primary until it prewrites, and leave a lock that names
//! the old one. A client that meets this lock asks at the old primary, which is now in one of two
//! states:
//!
//! - **It is a prewritten secondary.** An expiry would remove one key of a committed transaction,
//!   and a push would raise the lock above its commit. So the lock stays as it is, and the store
//!   passes the question on to the real primary. An error would not do: only the later Go client's
//!   writers get past `primary_mismatch`. Test: `a_question_at_a_secondary_goes_to_its_primary`.
//! - **It has a rollback record**, which an earlier question has left. The Go client would remember
//!   "rolled back" for the whole transaction, and read past its committed keys. So a caller that has
//!   met a pessimistic lock hears `LockNotExistDoNothing`. Test:
//!   `a_rollback_record_is_no_outcome_for_the_finder_of_a_pessimistic_lock`.

use proto::kvrpcpb::{
    Action, CheckTxnStatusRequest, CheckTxnStatusResponse, CleanupRequest, CleanupResponse,
    LockInfo, Op,
};
use standalone::Storage;

use super::lost_locks::take_away;
use super::own_primary::{outcome, unfinished};
use crate::commands::{self, Decided};
use crate::mvcc::{Lock, LockKind, MvccReader};
use crate::{Error, Result, TimeStamp, TxnApi};

impl<S: Storage> TxnApi<S> {
    /// Returns the status of a transaction, by the rules of this file. With `report_missing`, a
    /// missing primary is the error `txn_not_found`.
    pub(crate) async fn status_on_server(
        &self,
        request: &CheckTxnStatusRequest,
        report_missing: bool,
    ) -> Result<CheckTxnStatusResponse> {
        let answer = self.status(request, report_missing, check_txn_status).await;
        // A store asks in this way, too, so a question is passed on only once.
        let expects_the_primary = request.verify_is_primary && !request.resolving_pessimistic_lock;
        let mut status = match secondary_in(&answer) {
            Some(lock) if !expects_the_primary => self.pass_on(request, lock).await?,
            _ => answer?,
        };
        if request.resolving_pessimistic_lock
            && status.action() == Action::NoAction
            && outcome(&status) == Some(TimeStamp::ZERO)
        {
            status.set_action(Action::LockNotExistDoNothing);
        }
        Ok(status)
    }

    /// Works like [`TxnApi::kv_cleanup`], but a question at a prewritten secondary is passed on to
    /// its primary.
    ///
    /// # Errors
    /// Also `StaleCommand`, if that primary does not answer.
    pub async fn cleanup_by_primary(&self, request: CleanupRequest) -> Result<CleanupResponse> {
        let answer = self.cleanup(&request, cleanup).await;
        let Some(secondary) = secondary_in(&answer) else { return answer };
        let question = CheckTxnStatusRequest {
            context: request.context,
            primary_key: request.key.clone(),
            lock_ts: request.start_version,
            current_ts: if request.current_ts == 0 { u64::MAX } else { request.current_ts },
            ..Default::default()
        };
        let status = self.pass_on(&question, secondary).await?;
        let Some(commit_ts) = outcome(&status) else {
            let start_ts = request.start_version.into();
            let lock =
                Lock::new(LockKind::Lock, &secondary.primary_lock, start_ts, status.lock_ttl);
            return Err(commands::locked(&request.key, &lock).into());
        };
        Ok(CleanupResponse { commit_version: commit_ts.get(), ..Default::default() })
    }

    /// Answers a question that has found `secondary`, by asking its primary at the caller's time.
    async fn pass_on(
        &self,
        request: &CheckTxnStatusRequest,
        secondary: &LockInfo,
    ) -> Result<CheckTxnStatusResponse> {
        let (start_ts, now) = (TimeStamp::new(request.lock_ts), TimeStamp::new(request.current_ts));
        let expires = start_ts.physical().saturating_add(secondary.lock_ttl);
        let question = CheckTxnStatusRequest {
            context: request.context.clone(),
            primary_key: secondary.primary_lock.clone(),
            lock_ts: request.lock_ts,
            current_ts: request.current_ts,
            // Until this lock expires, the primary may still arrive.
            rollback_if_not_exist: expires < now.physical(),
            verify_is_primary: true,
            ..Default::default()
        };
        let lock_ttl = match self.ask_primary(question).await {
            Ok(status) if outcome(&status).is_some() => return Ok(status),
            Ok(status) => status.lock_ttl,
            Err(Error::Key(error)) if error.txn_not_found.is_some() => secondary.lock_ttl,
            Err(error) => return Err(error),
        };
        // A collector asks at the largest timestamp, and cannot handle "alive".
        if now == TimeStamp::MAX {
            return Err(unfinished(request.lock_ts));
        }
        // An ordinary lock, because a client would take one for async commit for the primary's, and
        // decide the transaction from its list of secondaries.
        let lock = Lock::new(LockKind::Lock, &secondary.primary_lock, start_ts, lock_ttl.max(1));
        let lock_info = Some(lock.to_info(&request.primary_key));
        Ok(CheckTxnStatusResponse { lock_ttl: lock.ttl, lock_info, ..Default::default() })
    }
}

/// Runs the ordinary command, unless the key is a prewritten secondary. An expired pessimistic lock
/// is removed by the rule of `lost_locks.rs`.
fn check_txn_status(
    reader: &MvccReader,
    request: &CheckTxnStatusRequest,
) -> Result<Decided<CheckTxnStatusResponse>> {
    refuse_secondary(reader, &request.primary_key, request.lock_ts)?;
    let mut decided = commands::check_txn_status(reader, request)?;
    if decided.response.action() == Action::TtlExpirePessimisticRollback {
        decided.modifies = take_away(reader, &request.primary_key, decided.modifies)?;
    }
    Ok(decided)
}

/// Runs the ordinary command, unless the key is a prewritten secondary.
fn cleanup(reader: &MvccReader, request: &CleanupRequest) -> Result<Decided<CleanupResponse>> {
    refuse_secondary(reader, &request.key, request.start_version)?;
    commands::cleanup(reader, request)
}

/// Fails with `primary_mismatch` if the transaction has prewritten `key` under another primary.
fn refuse_secondary(reader: &MvccReader, key: &[u8], start_version: u64) -> Result<()> {
    match reader.load_lock(key)?.filter(|lock| lock.start_ts.get() == start_version) {
        Some(lock) if lock.kind != LockKind::Pessimistic && lock.primary != key => {
            Err(commands::primary_mismatch(key, &lock).into())
        }
        _ => Ok(()),
    }
}

/// Returns the lock, if the answer is the error of [`refuse_secondary`].
fn secondary_in<R>(answer: &Result<R>) -> Option<&LockInfo> {
    let Err(Error::Key(error)) = answer else { return None };
    let lock = error.primary_mismatch.as_ref()?.lock_info.as_ref();
    lock.filter(|lock| lock.lock_type() != Op::PessimisticLock)
}
