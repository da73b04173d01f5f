//! The handlers of Percolator's writes: prewrite, commit, rollback, and the calls with which others
//! finish a transaction or its client keeps it alive.
//!
//! Each handler checks its request, and passes its command to `execute`, by way of `run_command`.
//! The handlers of TiKV's other writes are in `writes/`: `async_commit.rs`, `pessimistic.rs` and
//! `gc.rs`.

mod async_commit;
mod gc;
mod pessimistic;

use std::collections::BTreeSet;

use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CleanupRequest, CleanupResponse, CommitRequest,
    CommitResponse, Context, PrewriteRequest, PrewriteResponse, ResolveLockRequest,
    ResolveLockResponse, TxnHeartBeatRequest, TxnHeartBeatResponse,
};
use standalone::Storage;
use standalone::storage::MAX_BATCH_LEN;

use super::checks::{can_be_locked, check_prewrite, check_resolve};
use super::{TxnApi, context};
use crate::commands::{self, Decided, PrewriteRules};
use crate::mvcc::{LockKind, MvccReader};
use crate::{Error, Result};

/// The result of one attempt to roll back.
enum RollbackStep {
    /// All keys are rolled back.
    Done(Box<BatchRollbackResponse>),
    /// Nothing was written. This key must be rolled back before the others.
    PrimaryFirst(Vec<u8>),
    /// Nothing was written. No key is committed, but the changes need several log entries.
    InPortions,
}

/// The graded handler has no further rules.
struct NoAdditions;

impl PrewriteRules for NoAdditions {}

impl<S: Storage> TxnApi<S> {
    /// Calls `execute`, which is private to this module.
    pub(crate) async fn run_command<K: AsRef<[u8]>, R: Send>(
        &self,
        context: &Context,
        keys: impl IntoIterator<Item = K>,
        decide: impl FnOnce(&MvccReader) -> Result<Decided<R>> + Send,
    ) -> Result<R> {
        self.execute(context, keys, decide).await
    }

    /// Phase one of a commit. Async commit and one-phase commit wait until the region's `max_ts` is
    /// in sync. They may have committed the transaction in an earlier attempt, so they are refused
    /// only if the keys show no such attempt.
    ///
    /// # Errors
    /// `errors`: see [`commands::prewrite`]. `abort`, for a transaction that is not above the GC
    /// safe point. Errors of the storage.
    pub async fn kv_prewrite(&self, request: PrewriteRequest) -> Result<PrewriteResponse> {
        self.prewrite(&request, &NoAdditions).await
    }

    /// Works like [`TxnApi::kv_prewrite`], with further rules.
    pub(crate) async fn prewrite(
        &self,
        request: &PrewriteRequest,
        rules: &dyn PrewriteRules,
    ) -> Result<PrewriteResponse> {
        check_prewrite(request)?;
        self.wait_for_horizon(request.start_version.max(request.for_update_ts)).await?;
        let context = context(request.context.as_ref());
        if request.use_async_commit || request.try_one_pc {
            return self.prewrite_and_promise(&context, request, rules).await;
        }
        let keys = request.mutations.iter().map(|mutation| &mutation.key);
        self.run_command(&context, keys, |reader| {
            let checked = self.read_in_prewrite(request);
            let attempt = checked.and_then(|()| commands::prewrite(reader, request, None));
            rules.review(reader, request, attempt)
        })
        .await
    }

    /// Registers the read of a prewrite that checks whether keys exist. Refuses a transaction that
    /// is not above the safe point.
    fn read_in_prewrite(&self, request: &PrewriteRequest) -> Result<()> {
        let (start, at) = (request.start_version, request.for_update_ts);
        self.check_records(request.context.as_ref(), start)?;
        self.read_in_write(start, at, commands::keys_read(request))
    }

    /// Phase two of a commit.
    ///
    /// # Errors
    /// `error`: see [`commands::commit`]. Errors of the storage.
    pub async fn kv_commit(&self, request: CommitRequest) -> Result<CommitResponse> {
        let context = context(request.context.as_ref());
        self.run_command(&context, &request.keys, |reader| commands::commit(reader, &request)).await
    }

    /// Rolls back all keys, or none. Prewrites that arrive later fail. If the changes do not fit
    /// into one log entry, the whole request is checked first and then written in portions.
    ///
    /// # Errors
    /// `error`: see [`commands::batch_rollback`]. Errors of the storage.
    pub async fn kv_batch_rollback(
        &self,
        mut request: BatchRollbackRequest,
    ) -> Result<BatchRollbackResponse> {
        request.keys.retain(|key| can_be_locked(key));
        let context = context(request.context.as_ref());
        self.note(&[request.start_version]).await?;
        let mut primary_went = false;
        loop {
            let attempt = self.run_command(&context, &request.keys, |reader| {
                let absent = commands::absent_primary(reader, &request)?;
                if let Some(primary) = absent.filter(|_| !primary_went) {
                    return Ok(Decided::only(RollbackStep::PrimaryFirst(primary)));
                }
                let Decided { modifies, response } = commands::batch_rollback(reader, &request)?;
                if commands::entry_len(&modifies) <= MAX_BATCH_LEN {
                    return Ok(Decided::new(modifies, RollbackStep::Done(Box::new(response))));
                }
                // Here, too, the primary goes first, because the portions do not take effect at the
                // same moment.
                let primary = commands::async_primary(reader, &request)?;
                let primary = primary.filter(|_| !primary_went);
                let next = primary.map_or(RollbackStep::InPortions, RollbackStep::PrimaryFirst);
                Ok(Decided::only(next))
            });
            match attempt.await? {
                RollbackStep::Done(response) => return Ok(*response),
                RollbackStep::PrimaryFirst(primary) => {
                    self.roll_back_primary(&context, request.start_version, primary).await?;
                    primary_went = true;
                }
                RollbackStep::InPortions => break,
            }
        }
        let start_version = request.start_version;
        self.execute_in_portions(&context, &request.keys, |reader, keys| {
            let keys = keys.to_vec();
            let part = BatchRollbackRequest { start_version, keys, ..Default::default() };
            commands::batch_rollback(reader, &part)
        })
        .await
    }

    /// Returns the primaries that the transaction's prewritten locks on the request's keys name.
    pub(crate) async fn prewritten_primaries(
        &self,
        request: &BatchRollbackRequest,
    ) -> Result<BTreeSet<Vec<u8>>> {
        let reader = self.open(&context(request.context.as_ref())).await?;
        let mut primaries = BTreeSet::new();
        for key in request.keys.iter().filter(|key| can_be_locked(key)) {
            if let Some(lock) = MvccReader::new(&reader).load_lock(key)?
                && lock.start_ts.get() == request.start_version
                && lock.kind != LockKind::Pessimistic
            {
                primaries.insert(lock.primary);
            }
        }
        Ok(primaries)
    }

    /// Rolls back a transaction at its primary if its time to live has expired.
    ///
    /// # Errors
    /// `error`: see [`commands::cleanup`]. Errors of the storage.
    pub async fn kv_cleanup(&self, request: CleanupRequest) -> Result<CleanupResponse> {
        self.cleanup(&request, commands::cleanup).await
    }

    /// Serves a Cleanup with [`commands::cleanup`], or with a command around it.
    pub(crate) async fn cleanup(
        &self,
        request: &CleanupRequest,
        command: fn(&MvccReader, &CleanupRequest) -> Result<Decided<CleanupResponse>>,
    ) -> Result<CleanupResponse> {
        if !can_be_locked(&request.key) {
            return Ok(CleanupResponse::default());
        }
        let context = context(request.context.as_ref());
        self.note(&[request.start_version]).await?;
        let ask = || self.run_command(&context, [&request.key], |reader| command(reader, request));
        let answer = ask().await;
        let Err(Error::Key(error)) = &answer else { return answer };
        let now = if request.current_ts == 0 { u64::MAX } else { request.current_ts };
        match &error.locked {
            Some(lock) if commands::is_outlived(lock, now.into()) => {
                Box::pin(self.finish(&context, lock)).await;
                ask().await
            }
            _ => answer,
        }
    }

    /// Keeps a transaction alive.
    ///
    /// # Errors
    /// `error`: see [`commands::txn_heart_beat`]. Errors of the storage.
    pub async fn kv_txn_heart_beat(
        &self,
        request: TxnHeartBeatRequest,
    ) -> Result<TxnHeartBeatResponse> {
        let context = context(request.context.as_ref());
        self.run_command(&context, [&request.primary_lock], |reader| {
            commands::txn_heart_beat(reader, &request)
        })
        .await
    }

    /// Resolves all locks that the request's transactions have left in the region. It answers only
    /// when all are resolved, because the client then treats the region as clean.
    ///
    /// # Errors
    /// `error`: see [`commands::resolve_lock`]. Errors of the storage. Locks that were resolved
    /// before the error stay resolved. If a commit timestamp is not after its transaction's start,
    /// the whole request is refused with `error.abort`.
    pub async fn kv_resolve_lock(
        &self,
        request: ResolveLockRequest,
    ) -> Result<ResolveLockResponse> {
        let context = self.begin_resolve(&request).await?;
        self.execute_on_locks(&context, &request, |reader, keys| {
            commands::resolve_lock(reader, &request, keys)
        })
        .await
    }

    /// Checks a ResolveLock, and raises `max_ts` to its transactions. Returns its context.
    pub(crate) async fn begin_resolve(&self, request: &ResolveLockRequest) -> Result<Context> {
        check_resolve(request)?;
        let mut transactions = vec![request.start_version];
        transactions.extend(request.txn_infos.iter().map(|info| info.txn));
        self.note(&transactions).await?;
        Ok(context(request.context.as_ref()))
    }
}
