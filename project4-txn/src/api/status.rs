//! The handlers of CheckTxnStatus, and the case of a primary that has not arrived.
//!
//! A client prewrites its regions in parallel. So a reader may meet a secondary while the primary
//! has neither a lock nor a record. The owner may be slow or dead. Only the secondary's lock shows
//! how long the owner may take, and only the reader has seen that lock.
//!
//! | handler | answer without `rollback_if_not_exist` |
//! |---|---|
//! | [`TxnApi::check_txn_status_as_tikv`] | `txn_not_found`. The reader waits until the lock has expired, and asks again with that flag. |
//! | [`TxnApi::check_txn_status_with_grace`] | "alive" for three seconds after the first such question, then "rolled back" |
//! | [`TxnApi::kv_check_txn_status`] | "alive" for three seconds after the transaction's start, then "rolled back" |
//!
//! Servers use the first one. The second is for the official Rust client and its forks, and is in
//! `workarounds/status.rs`. Both also have the rules of `workarounds/abandoned_primary.rs`. The third
//! is the rule of stage 4C alone. It is safe, but may roll back a transaction that was merely open
//! for long.

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse, Context};
use standalone::Storage;

use super::checks::can_be_locked;
use super::{TxnApi, context};
use crate::Result;
use crate::commands::{self, Decided};
use crate::mvcc::MvccReader;
use crate::timer::Timer;
pub(super) use crate::workarounds::FirstAsked;

/// [`commands::check_txn_status`], or a command around it.
type StatusCommand =
    fn(&MvccReader, &CheckTxnStatusRequest) -> Result<Decided<CheckTxnStatusResponse>>;

impl<S: Storage> TxnApi<S> {
    /// Returns the status of a transaction. If it uses async commit and its time to live has
    /// expired, it is finished first.
    ///
    /// # Errors
    /// `error`: see [`commands::check_txn_status`]. Errors of the storage.
    pub async fn kv_check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        self.status(&request, false, commands::check_txn_status).await
    }

    /// Works like [`TxnApi::kv_check_txn_status`], but rolls back a missing primary only on request.
    /// A question at a prewritten secondary is passed on to its primary.
    ///
    /// # Errors
    /// Also `txn_not_found`, for a missing primary without `rollback_if_not_exist`. `StaleCommand`,
    /// if a question was passed on and not answered.
    pub async fn check_txn_status_as_tikv(
        &self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        self.status_on_server(&request, !request.rollback_if_not_exist).await
    }

    /// Returns the parts of the handlers' state that the grace for a missing primary needs.
    pub(crate) fn grace_state(&self) -> (&FirstAsked, &dyn Timer) {
        (&self.first_asked, &*self.timer)
    }

    /// Returns the status. With `report_missing`, a missing primary is the error `txn_not_found`.
    pub(crate) async fn status(
        &self,
        request: &CheckTxnStatusRequest,
        report_missing: bool,
        check: StatusCommand,
    ) -> Result<CheckTxnStatusResponse> {
        if !can_be_locked(&request.primary_key) {
            return Ok(CheckTxnStatusResponse::default());
        }
        let context = context(request.context.as_ref());
        self.note(&[request.lock_ts, request.caller_start_ts]).await?;
        let mut status = self.status_now(&context, request, report_missing, check).await?;
        if let Some(lock) = commands::outlived(request, &status) {
            // This is rare, and its future is large.
            Box::pin(self.finish(&context, lock)).await;
            status = self.status_now(&context, request, report_missing, check).await?;
        }
        commands::let_reader_pass(request, &mut status);
        Ok(status)
    }

    /// Checks the status once. If the primary has an outdated lock, removes that first.
    async fn status_now(
        &self,
        context: &Context,
        request: &CheckTxnStatusRequest,
        report_missing: bool,
        check: StatusCommand,
    ) -> Result<CheckTxnStatusResponse> {
        let primary = &request.primary_key;
        loop {
            let attempt = self.run_command(context, [primary], |reader| {
                if let Some(unlock) = commands::remove_outdated_lock(reader, request)? {
                    return Ok(Decided::new(unlock, None));
                }
                if report_missing && commands::has_no_trace(reader, request)? {
                    return Err(commands::txn_not_found(primary, request.lock_ts.into()).into());
                }
                let decided = check(reader, request)?;
                Ok(Decided::new(decided.modifies, Some(decided.response)))
            });
            if let Some(status) = attempt.await? {
                return Ok(status);
            }
        }
    }
}
