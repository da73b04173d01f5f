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
//! Servers use the first one. The second is for the official Rust client 0.4.0, which would report
//! `txn_not_found` to its user and never set the flag. The third is the rule of stage 4C alone. It
//! is safe, but may roll back a transaction that was merely open for long.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse, Context};
use standalone::Storage;

use super::checks::can_be_locked;
use super::{TxnApi, context};
use crate::commands::{self, Decided, GRACE_MS};
use crate::{Error, Result, TimeStamp};

/// The time for which an answer waits for a missing primary, in milliseconds. The Rust client gives
/// up after ten answers and 1.5 s of its own pauses. With these waits, it outlasts the grace.
const HOLD_MS: u64 = 400;

/// The maximum number of transactions with a missing primary that a store remembers. It forgets the
/// one that was first asked about, whose grace then starts again.
const REMEMBERED: usize = 4096;

/// The time of the first question about each missing primary, in milliseconds, by the transaction's
/// `start_ts`. Clones share the map.
#[derive(Clone, Default)]
pub(super) struct FirstAsked {
    // A mutex, because handlers run on several threads. It is held for map operations only.
    times: Arc<Mutex<BTreeMap<u64, u64>>>,
}

impl FirstAsked {
    /// Notes a question at the time `now`, and returns the time of the first one.
    fn note(&self, start_ts: u64, now: u64) -> u64 {
        let mut times = self.times.lock().unwrap_or_else(PoisonError::into_inner);
        if times.len() >= REMEMBERED && !times.contains_key(&start_ts) {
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
        self.status(&request, false).await
    }

    /// Works like [`TxnApi::kv_check_txn_status`], but rolls back a missing primary only on request.
    ///
    /// # Errors
    /// Also `txn_not_found`, for a missing primary without `rollback_if_not_exist`.
    pub async fn check_txn_status_as_tikv(
        &self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        self.status(&request, !request.rollback_if_not_exist).await
    }

    /// Works like [`TxnApi::kv_check_txn_status`], but a missing primary has three seconds from the
    /// first question about it, however old the transaction is.
    ///
    /// # Errors
    /// The errors of [`TxnApi::kv_check_txn_status`].
    pub async fn check_txn_status_with_grace(
        &self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        let now = TimeStamp::new(request.current_ts);
        // These two times are not real ones: they let nothing expire, or everything.
        if request.rollback_if_not_exist || now.is_zero() || now == TimeStamp::MAX {
            return self.status(&request, false).await;
        }
        match self.status(&request, true).await {
            Err(Error::Key(error)) if error.txn_not_found.is_some() => {}
            found => return found,
        }
        let end = self.first_asked.note(request.lock_ts, now.physical()) + GRACE_MS;
        if now.physical() > end {
            return self.status(&request, false).await;
        }
        // The primary of a young transaction is about to arrive, so its reader should not wait long.
        if !commands::is_young(&request) {
            self.timer.sleep(HOLD_MS).await;
        }
        let mut alive = commands::not_there_yet(&request);
        alive.lock_ttl =
            end.saturating_sub(TimeStamp::new(request.lock_ts).physical()).max(GRACE_MS);
        alive.lock_info.iter_mut().for_each(|lock| lock.lock_ttl = alive.lock_ttl);
        Ok(alive)
    }

    /// Returns the status. With `report_missing`, a missing primary is the error `txn_not_found`.
    async fn status(
        &self,
        request: &CheckTxnStatusRequest,
        report_missing: bool,
    ) -> Result<CheckTxnStatusResponse> {
        if !can_be_locked(&request.primary_key) {
            return Ok(CheckTxnStatusResponse::default());
        }
        let context = context(request.context.as_ref());
        self.note(&[request.lock_ts, request.caller_start_ts]).await?;
        let mut status = self.status_now(&context, request, report_missing).await?;
        if let Some(lock) = commands::outlived(request, &status) {
            // This is rare, and its future is large.
            Box::pin(self.finish(&context, lock)).await;
            status = self.status_now(&context, request, report_missing).await?;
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
    ) -> Result<CheckTxnStatusResponse> {
        let primary = &request.primary_key;
        loop {
            let attempt = self.execute(context, [primary], |reader| {
                if let Some(unlock) = commands::remove_outdated_lock(reader, request)? {
                    return Ok(Decided::new(unlock, None));
                }
                if report_missing && commands::has_no_trace(reader, request)? {
                    return Err(commands::txn_not_found(primary, request.lock_ts.into()).into());
                }
                let decided = commands::check_txn_status(reader, request)?;
                Ok(Decided::new(decided.modifies, Some(decided.response)))
            });
            if let Some(status) = attempt.await? {
                return Ok(status);
            }
        }
    }
}
