//! Decides async-commit transactions whose clients are gone.
//!
//! [`commands::async_fate`] derives the outcome from the answers of many regions. This file
//! collects the answers and writes the outcome.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, CommitRequest,
    Context, LockInfo,
};
use standalone::Storage;

use super::TxnApi;
use super::checks::can_be_locked;
use super::waits::later;
use crate::Result;
use crate::commands::{self, TxnOutcome};
use crate::timer::before;

/// The longest wait for answers of other regions, in milliseconds. Official clients limit each call
/// to two seconds.
const OTHER_REGIONS_TIMEOUT_MS: u64 = 1_000;

/// The future that the methods of [`Elsewhere`] return.
pub type Asking<T> = Pin<Box<dyn Future<Output = Result<T>> + Send>>;

/// Calls to the leaders of other regions. Each call retries until it succeeds or its future is
/// dropped. A dropped call may still take effect.
pub trait Elsewhere: Send + Sync + 'static {
    /// Sends CheckSecondaryLocks for these keys. Returns one response per region, or several if a
    /// region has many of the keys. It may stop at the first response with fewer locks than keys.
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> Asking<Vec<CheckSecondaryLocksResponse>>;

    /// Sends BatchRollback for this key.
    ///
    /// # Errors
    /// The error of the key, for example that it is committed.
    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> Asking<()>;
}

/// The transactions that are being finished now, by their `start_ts`. Clones share the set.
#[derive(Clone, Default)]
pub(super) struct Finishing {
    // A mutex, because handlers run on several threads. It is held for one operation of the set.
    start_versions: Arc<Mutex<BTreeSet<u64>>>,
}

/// The right to finish one transaction. Dropping this gives it back.
struct Turn {
    finishing: Finishing,
    start_version: u64,
}

impl Finishing {
    /// Registers a transaction. Returns `None` if another request is already finishing it.
    fn turn(&self, start_version: u64) -> Option<Turn> {
        let mut now = self.start_versions.lock().unwrap_or_else(PoisonError::into_inner);
        now.insert(start_version).then(|| Turn { finishing: self.clone(), start_version })
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut now = self.finishing.start_versions.lock().unwrap_or_else(PoisonError::into_inner);
        now.remove(&self.start_version);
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
        let Some(_turn) = self.finishing.turn(primary.lock_version) else { return };
        let keys = primary.secondaries.iter().map(|key| key.to_vec()).collect();
        let asking = self.check_everywhere(context, primary.lock_version, keys);
        let Ok(answers) = self.in_time(asking).await else { return };
        let written = match commands::async_fate(primary, &answers) {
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
        drop(written);
    }

    /// Rolls back a primary that may be in another region.
    ///
    /// # Errors
    /// `abort`, if the primary is committed. `StaleCommand`, if its region does not answer in time;
    /// the client then retries. Errors of the storage.
    pub(super) async fn roll_back_primary(
        &self,
        context: &Context,
        start_version: u64,
        key: Vec<u8>,
    ) -> Result<()> {
        match &self.elsewhere {
            Some(elsewhere) => self.in_time(elsewhere.roll_back(start_version, key)).await,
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
        self.execute(context, [key], |reader| commands::batch_rollback(reader, &request)).await?;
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
        if let Some(elsewhere) = &self.elsewhere {
            return elsewhere.check_secondary_locks(start_version, keys).await;
        }
        let keys = keys.into_iter().map(Into::into).collect();
        let context = Some(context.clone());
        let request = CheckSecondaryLocksRequest { context, keys, start_version };
        Ok(vec![self.kv_check_secondary_locks(request).await?])
    }

    async fn in_time<T>(&self, asking: impl Future<Output = Result<T>>) -> Result<T> {
        let mut answer = Err(later("another region did not answer in time: retry".into()));
        let waiting = async { answer = asking.await };
        before(waiting, &mut self.timer.sleep(OTHER_REGIONS_TIMEOUT_MS)).await;
        answer
    }
}
