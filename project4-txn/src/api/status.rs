//! The handlers of CheckTxnStatus, and the case of a primary that has not arrived.
//!
//! A client prewrites its regions in parallel. So a reader may meet a secondary while the primary
//! has neither a lock nor a record. The owner may be slow or dead. Only the secondary's lock shows
//! how long the owner may take, and only the reader has seen that lock.
//!
//! | handler | answer without `rollback_if_not_exist` |
//! |---|---|
//! | a server's | `txn_not_found`. The reader waits until the lock has expired, and asks again with that flag. |
//! | a server's, for the Rust client | "alive" for three seconds after the first such question, then "rolled back" |
//! | [`TxnApi::kv_check_txn_status`] | "alive" for three seconds after the transaction's start, then "rolled back" |
//!
//! The first two are in `workarounds/handlers.rs`. The third is the rule of stage 4C alone. It is safe,
//! but may roll back a transaction that was merely open for long.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse, Context};
use standalone::Storage;

use super::checks::can_be_locked;
use super::{TxnApi, context};
use crate::Result;
use crate::commands::{self, Decided};
use crate::mvcc::MvccReader;
use crate::timer::Timer;

/// [`commands::check_txn_status`], or a command around it.
pub(crate) type StatusCommand =
    fn(&MvccReader, &CheckTxnStatusRequest) -> Result<Decided<CheckTxnStatusResponse>>;

/// The maximum number of transactions with a missing primary that a store remembers. It forgets the
/// one that was first asked about, whose grace then starts again.
const MAX_REMEMBERED_TXNS: usize = 4096;

/// The time of the first question about each missing primary, in milliseconds, by the transaction's
/// `start_ts`. Clones share the map.
#[derive(Clone, Default)]
pub(super) struct FirstAsked {
    // A mutex, because handlers run on several threads. It is held for map operations only.
    millis_by_start_ts: Arc<Mutex<BTreeMap<u64, u64>>>,
}

impl FirstAsked {
    /// Notes a question at the time `now`, and returns the time of the first one.
    fn note(&self, start_ts: u64, now: u64) -> u64 {
        let mut times = self.millis_by_start_ts.lock().unwrap_or_else(PoisonError::into_inner);
        if times.len() >= MAX_REMEMBERED_TXNS && !times.contains_key(&start_ts) {
            let oldest = times.iter().min_by_key(|(_, time)| **time).map(|(txn, _)| *txn);
            times.remove(&oldest.unwrap_or_default());
        }
        *times.entry(start_ts).and_modify(|first| *first = now.min(*first)).or_insert(now)
    }
}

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

    /// Notes a question about a missing primary at the time `now`, and returns the time of the first
    /// one. Both are in milliseconds.
    pub(crate) fn first_question_ms(&self, start_version: u64, now: u64) -> u64 {
        self.first_asked.note(start_version, now)
    }

    pub(crate) fn timer(&self) -> &dyn Timer {
        &*self.timer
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
