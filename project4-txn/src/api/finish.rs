//! Decides async-commit transactions whose clients are gone.
//!
//! [`commands::async_fate`] derives the outcome from the answers of many regions. This file
//! collects the answers and writes the outcome. It also has a store's other calls to a primary.
//!
//! A transaction may span a thousand regions, so its keys are checked in *steps*, each with its own
//! time limit. An attempt goes on until a step fails, even if its client no longer waits. An answer
//! stays true, so the next attempt continues from that [`Progress`].

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, CommitRequest, Context, LockInfo,
    ResolveLockRequest,
};
use standalone::Storage;

use super::TxnApi;
use super::checks::can_be_locked;
use super::status::StatusCommand;
use super::waits::later;
use crate::Result;
use crate::commands::{self, TxnOutcome};
use crate::timer::before;

/// The longest wait for answers of other regions, in milliseconds. Official clients limit each call
/// to two seconds.
const OTHER_REGIONS_TIMEOUT_MS: u64 = 1_000;

/// The maximum number of secondaries in one step. Their regions are asked at the same time. If one
/// of them does not answer, the next attempt asks all of them again.
const MAX_STEP_KEYS: usize = 16;

/// The longest wait for a step of a transaction that needs several, in milliseconds. No client waits
/// for all of them anyway, and on busy stores, the slowest of many calls often takes over a second.
const WIDE_STEP_TIMEOUT_MS: u64 = 5_000;

/// The maximum number of transactions whose [`Progress`] a store remembers. It forgets the youngest
/// one, because the oldest holds back garbage collection.
const MAX_UNFINISHED_TXNS: usize = 4096;

/// The future that the methods of [`OtherRegions`] return.
pub type RemoteCall<T> = Pin<Box<dyn Future<Output = Result<T>> + Send>>;

/// Calls to the leaders of other regions. Each call retries until it succeeds or its future is
/// dropped. A dropped call may still take effect.
pub trait OtherRegions: Send + Sync + 'static {
    /// Sends CheckSecondaryLocks for these keys. Returns one response per region, or several if a
    /// region has many of the keys. It may stop at the first response with fewer locks than keys.
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> RemoteCall<Vec<CheckSecondaryLocksResponse>>;

    /// Sends BatchRollback for this key.
    ///
    /// # Errors
    /// The error of the key, for example that it is committed.
    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> RemoteCall<()>;

    /// Sends CheckTxnStatus to the region of the request's primary, and adds the context. That
    /// region must answer as a server answers another store.
    fn check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> RemoteCall<CheckTxnStatusResponse>;

    /// Sends ResolveLock to the regions of the request's keys, each with its own keys and context.
    ///
    /// # Errors
    /// The first error in a response.
    fn resolve_locks(&self, request: ResolveLockRequest) -> RemoteCall<()>;
}

/// The transactions that this store is finishing. Clones share the state.
#[derive(Clone, Default)]
pub(super) struct Finishing {
    // A mutex, because handlers run on several threads. It is held for a few map operations.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The `start_ts` of the transactions for which an attempt is running.
    running: BTreeSet<u64>,
    /// The transactions whose last attempt has failed, by their `start_ts`.
    unfinished: BTreeMap<u64, Progress>,
}

/// The secondaries that are known to be locked for async commit.
#[derive(Clone, Copy, Default)]
struct Progress {
    /// Their number, from the start of the primary's list.
    locked_keys: usize,
    /// Their largest `min_commit_ts`.
    min_commit_ts: u64,
}

/// The right to finish one transaction. Dropping this gives it back, and saves the progress.
struct Turn {
    finishing: Finishing,
    start_version: u64,
    /// `None` before the first step, and when the outcome is written.
    progress: Option<Progress>,
}

impl Finishing {
    /// Registers a transaction. Returns `None` if another request is already finishing it.
    fn turn(&self, start_version: u64) -> Option<Turn> {
        let mut state = self.state();
        state.running.insert(start_version).then(|| {
            let progress = state.unfinished.remove(&start_version);
            Turn { finishing: self.clone(), start_version, progress }
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.finishing.state();
        state.running.remove(&self.start_version);
        state.unfinished.extend(self.progress.map(|progress| (self.start_version, progress)));
        if state.unfinished.len() > MAX_UNFINISHED_TXNS {
            state.unfinished.pop_last();
        }
    }
}

impl<S: Storage> TxnApi<S> {
    /// Decides an async-commit transaction whose time to live has expired, and writes the outcome
    /// at its primary. `primary` is the lock there.
    ///
    /// The attempt can fail without an error: another request may be faster, or a region may not
    /// answer. So check the primary again afterwards.
    pub(super) async fn finish(&self, context: &Context, primary: &LockInfo) {
        // Many requests may find the same lock, but only one checks the keys. The others report
        // that the transaction is alive, and their clients retry.
        let Some(mut turn) = self.finishing.turn(primary.lock_version) else { return };
        let progress = turn.progress.get_or_insert_default();
        let Ok(outcome) = self.find_outcome(context, primary, progress).await else { return };
        let written = match outcome {
            TxnOutcome::Committed(commit_ts) => {
                let request = CommitRequest {
                    context: Some(context.clone()),
                    start_version: primary.lock_version,
                    keys: vec![primary.key.clone()],
                    commit_version: commit_ts.get(),
                };
                self.kv_commit(request).await.map(drop)
            }
            TxnOutcome::RolledBack => {
                self.roll_back_here(context, primary.lock_version, primary.key.to_vec()).await
            }
        };
        // On failure, the next check of the primary shows the reason.
        if written.is_ok() {
            turn.progress = None;
        }
    }

    /// Checks the secondaries after `progress`, and notes each step there.
    async fn find_outcome(
        &self,
        context: &Context,
        primary: &LockInfo,
        progress: &mut Progress,
    ) -> Result<TxnOutcome> {
        // A single storage answers for all keys at once.
        let is_wide = self.other_regions.is_some() && primary.secondaries.len() > MAX_STEP_KEYS;
        let timeout_ms = if is_wide { WIDE_STEP_TIMEOUT_MS } else { OTHER_REGIONS_TIMEOUT_MS };
        let mut step = primary.clone();
        loop {
            let rest = primary.secondaries.get(progress.locked_keys..).unwrap_or_default();
            let is_last = !is_wide || rest.len() <= MAX_STEP_KEYS;
            step.secondaries = if is_last { rest } else { &rest[..MAX_STEP_KEYS] }.to_vec();
            step.min_commit_ts = primary.min_commit_ts.max(progress.min_commit_ts);
            let keys = step.secondaries.iter().map(|key| key.to_vec()).collect();
            let asking = self.check_everywhere(context, primary.lock_version, keys);
            let answers = self.within(timeout_ms, asking).await?;
            let has_commit = answers.iter().any(|answer| answer.commit_ts > 0);
            match commands::async_fate(&step, &answers) {
                TxnOutcome::Committed(so_far) if !is_last && !has_commit => {
                    progress.locked_keys += MAX_STEP_KEYS;
                    progress.min_commit_ts = so_far.get();
                }
                outcome => return Ok(outcome),
            }
        }
    }

    /// Checks the status at a primary that may be in another region. Call this without latches. `command`
    /// runs if this storage has all keys.
    ///
    /// # Errors
    /// `StaleCommand`, if its region does not answer in time. The key errors of the primary.
    pub(crate) async fn ask_primary(
        &self,
        request: CheckTxnStatusRequest,
        command: StatusCommand,
    ) -> Result<CheckTxnStatusResponse> {
        let Some(other_regions) = &self.other_regions else {
            let report_missing = !request.rollback_if_not_exist;
            return Box::pin(self.status(&request, report_missing, command)).await;
        };
        let mut status = self.in_time(other_regions.check_txn_status(request)).await?;
        status.error.take().map_or(Ok(status), |error| Err(error.into()))
    }

    /// Resolves locks in any regions. Returns `None` if this storage has all keys.
    pub(crate) async fn resolve_in_other_region(
        &self,
        request: &ResolveLockRequest,
    ) -> Option<Result<()>> {
        let resolving = self.other_regions.as_ref()?.resolve_locks(request.clone());
        Some(self.within(WIDE_STEP_TIMEOUT_MS, resolving).await)
    }

    /// Rolls back a primary that may be in another region.
    ///
    /// # Errors
    /// `abort`, if the primary is committed. `StaleCommand`, if its region does not answer in time;
    /// the client then retries. Errors of the storage.
    pub(crate) async fn roll_back_primary(
        &self,
        context: &Context,
        start_version: u64,
        key: Vec<u8>,
    ) -> Result<()> {
        match &self.other_regions {
            Some(other_regions) => self.in_time(other_regions.roll_back(start_version, key)).await,
            None => self.roll_back_here(context, start_version, key).await,
        }
    }

    async fn roll_back_here(
        &self,
        context: &Context,
        start_version: u64,
        key: Vec<u8>,
    ) -> Result<()> {
        if !can_be_locked(&key) {
            return Ok(());
        }
        let keys = vec![key.clone().into()];
        let request = BatchRollbackRequest { start_version, keys, ..Default::default() };
        self.run_command(context, [key], |reader| commands::batch_rollback(reader, &request))
            .await?;
        Ok(())
    }

    async fn check_everywhere(
        &self,
        context: &Context,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> Result<Vec<CheckSecondaryLocksResponse>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        if let Some(other_regions) = &self.other_regions {
            return other_regions.check_secondary_locks(start_version, keys).await;
        }
        let keys = keys.into_iter().map(Into::into).collect();
        let context = Some(context.clone());
        let request = CheckSecondaryLocksRequest { context, keys, start_version };
        Ok(vec![self.kv_check_secondary_locks(request).await?])
    }

    async fn in_time<T>(&self, asking: impl Future<Output = Result<T>>) -> Result<T> {
        self.within(OTHER_REGIONS_TIMEOUT_MS, asking).await
    }

    /// Waits this long for another region, and then fails with `StaleCommand`.
    async fn within<T>(&self, millis: u64, asking: impl Future<Output = Result<T>>) -> Result<T> {
        let mut answer = Err(later("another region did not answer in time: retry".into()));
        let waiting = async { answer = asking.await };
        before(waiting, &mut self.timer.sleep(millis)).await;
        answer
    }
}
