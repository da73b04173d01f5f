//! The handlers that a server runs. Each call has one function here, which chooses by the caller. The
//! gRPC service and the storms of `grader/oracle` both come through them.
//!
//! | call | graded handler, in [`api`](crate::api) | a server's handler |
//! |---|---|---|
//! | KvPrewrite | `kv_prewrite` | all: `prewrite.rs`. Rust: also `checked_keys.rs`, `pessimistic_rollback.rs`, `second_commit.rs` |
//! | KvCommit | `kv_commit` | Rust: `second_commit.rs` |
//! | KvPessimisticLock | `kv_pessimistic_lock` | Rust: `blind_locks.rs`, `lost_locks.rs` |
//! | KVPessimisticRollback | `kv_pessimistic_rollback` | all: `lost_locks.rs`. Rust: also `pessimistic_rollback.rs` |
//! | KvBatchRollback | `kv_batch_rollback` | Rust: `own_primary.rs` |
//! | KvCheckTxnStatus | `kv_check_txn_status` | all: `abandoned_primary.rs`. Rust: also `status.rs` |
//! | KvCleanup | `kv_cleanup` | all: `abandoned_primary.rs` |
//! | KvCheckSecondaryLocks | `kv_check_secondary_locks` | Go, Java: `own_primary.rs` |
//! | KvResolveLock | `kv_resolve_lock` | all: `own_primary.rs` |
//! | KvDeleteRange | `kv_delete_range` | all: `deletion.rs` |
//!
//! A caller that a row does not name gets the graded handler, and so does every other call. Our own
//! programs count as Rust, except for pessimistic locks and in `second_commit.rs`.

use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, CleanupRequest,
    CleanupResponse, CommitRequest, CommitResponse, DeleteRangeRequest, DeleteRangeResponse,
    PessimisticLockRequest, PessimisticLockResponse, PessimisticRollbackRequest,
    PessimisticRollbackResponse, PrewriteRequest, PrewriteResponse, ResolveLockRequest,
    ResolveLockResponse,
};
use standalone::Storage;

use super::blind_locks::lock_unless_changed;
use super::checked_keys::lock_checked_keys;
use super::deletion::Deletions;
use super::lost_locks::is_not_of_go;
use super::prewrite::ServerRules;
use super::second_commit::Completed;
use crate::{Result, TxnApi};

/// The sender of a request. A user agent names only the client's gRPC library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// A program with any version of tonic: the crate `tikv-client`, one of its forks, or the Python
    /// package that wraps it. So a workaround for this client must not harm a correct program.
    Rust,
    /// `tinykv`'s client and collector.
    Own,
    /// One of our stores. A workaround that asks another store must spare it, or locks that name each
    /// other would keep the stores asking in a circle.
    Store,
    /// `tikv-client-java` 3.3.5.
    Java,
    /// Any other client, such as Go's.
    Other,
}

/// The state of a store's workarounds. Clones share it.
#[derive(Clone, Default)]
pub struct Workarounds {
    pub(super) completed: Completed,
    pub(super) deletions: Deletions,
}

impl Workarounds {
    /// Returns the handlers for the requests of one caller.
    pub fn handlers<S>(&self, api: TxnApi<S>, caller: Caller) -> Handlers<S> {
        Handlers { api, caller, shared: self.clone() }
    }
}

/// A server's handlers for one caller. Each has the errors of the [`TxnApi`] method of its name. One
/// that needs another region also has `StaleCommand`, after which the client retries.
pub struct Handlers<S> {
    pub(super) api: TxnApi<S>,
    pub(super) caller: Caller,
    pub(super) shared: Workarounds,
}

/// Returns false in a student's server without stage 4C, which can neither roll back nor resolve.
pub(super) fn has_recovery() -> bool {
    #[cfg(feature = "server")]
    return crate::server::Part::Recovery.require().is_ok();
    #[cfg(not(feature = "server"))]
    true
}

impl<S: Storage> Handlers<S> {
    /// Serves KvPrewrite.
    pub async fn kv_prewrite(self, mut request: PrewriteRequest) -> Result<PrewriteResponse> {
        if matches!(self.caller, Caller::Rust | Caller::Own) {
            lock_checked_keys(&mut request);
        }
        let answer = match self.caller {
            Caller::Rust => self.prewrite_and_complete(&request).await,
            _ => self.api.prewrite(&request, &ServerRules::default()).await,
        };
        self.shared.deletions.note(&request);
        answer
    }

    /// Serves KvCommit.
    pub async fn kv_commit(self, request: CommitRequest) -> Result<CommitResponse> {
        match self.caller {
            Caller::Rust => self.commit_at_one_timestamp(&request).await,
            _ => self.api.kv_commit(request).await,
        }
    }

    /// Serves KvPessimisticLock.
    pub async fn kv_pessimistic_lock(
        self,
        request: PessimisticLockRequest,
    ) -> Result<PessimisticLockResponse> {
        match self.caller {
            Caller::Rust => self.api.pessimistic_lock(request, lock_unless_changed).await,
            _ => self.api.kv_pessimistic_lock(request).await,
        }
    }

    /// Serves KVPessimisticRollback. The Rust client sends this call only for its own locks.
    pub async fn kv_pessimistic_rollback(
        self,
        request: PessimisticRollbackRequest,
    ) -> Result<PessimisticRollbackResponse> {
        match self.caller {
            Caller::Rust if has_recovery() => self.release_and_end(request).await,
            Caller::Java | Caller::Other if has_recovery() => {
                self.release_with_records(request, is_not_of_go).await
            }
            _ => self.api.kv_pessimistic_rollback(request).await,
        }
    }

    /// Serves KvBatchRollback. The other clients roll back only if their transaction cannot be
    /// committed, so they need no round trip to the primary.
    pub async fn kv_batch_rollback(
        self,
        request: BatchRollbackRequest,
    ) -> Result<BatchRollbackResponse> {
        match self.caller {
            Caller::Rust | Caller::Own => self.roll_back_primary_first(request).await,
            _ => self.api.kv_batch_rollback(request).await,
        }
    }

    /// Serves KvCheckTxnStatus. For most callers, a missing primary is the error `txn_not_found`,
    /// unless they ask for its rollback.
    pub async fn kv_check_txn_status(
        self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        match self.caller {
            Caller::Rust | Caller::Own => self.status_with_grace(request).await,
            _ => self.status_at_primary(&request, !request.rollback_if_not_exist).await,
        }
    }

    /// Serves KvCleanup.
    pub async fn kv_cleanup(self, request: CleanupRequest) -> Result<CleanupResponse> {
        self.cleanup_at_primary(request).await
    }

    /// Serves KvCheckSecondaryLocks. The Rust client hears only outcomes, so it never sends this call.
    pub async fn kv_check_secondary_locks(
        self,
        request: CheckSecondaryLocksRequest,
    ) -> Result<CheckSecondaryLocksResponse> {
        match self.caller {
            Caller::Java | Caller::Other => self.check_secondaries_by_primary(request).await,
            _ => self.api.kv_check_secondary_locks(request).await,
        }
    }

    /// Serves KvResolveLock.
    pub async fn kv_resolve_lock(self, request: ResolveLockRequest) -> Result<ResolveLockResponse> {
        self.resolve_by_primary(request).await
    }

    /// Serves KvDeleteRange.
    pub async fn kv_delete_range(self, request: DeleteRangeRequest) -> Result<DeleteRangeResponse> {
        if request.notify_only {
            return Ok(DeleteRangeResponse::default());
        }
        self.delete_values(&request).await
    }
}
