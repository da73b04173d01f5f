//! The `rollback` of a pessimistic transaction of the Rust client.
//!
//! The client only releases its pessimistic locks, even after a `commit` with an unknown outcome. TiKV
//! ignores all other keys, so the program hears that a committed transaction was rolled back.
//!
//! If the transaction has prewritten or committed one of the keys, a store ends it at its primary, and
//! reports a commit as an error. It asks for the status there and does not simply roll back: the same
//! call follows a failed batch of locks, and a late copy of it must not undo an async commit.
//!
//! A prewrite may also be still on its way. So this client's prewrite needs its pessimistic locks,
//! where TiKV would take them again.
//!
//! Test: `a_pessimistic_rollback_of_a_committed_transaction_is_refused`.

use proto::kvrpcpb::prewrite_request::PessimisticAction::DoPessimisticCheck;
use proto::kvrpcpb::{
    BatchRollbackRequest, PessimisticRollbackRequest, PessimisticRollbackResponse, PrewriteRequest,
    ResolveLockRequest,
};
use standalone::Storage;

use super::handlers::Handlers;
use super::lost_locks::was_locked_again;
use crate::mvcc::{LockKind, MvccReader, Record};
use crate::{Result, commands};

impl<S: Storage> Handlers<S> {
    /// Releases the sender's own locks, and then ends a transaction that has begun to commit.
    ///
    /// # Errors
    /// Also `abort`, if the transaction is committed, and `StaleCommand`, if its primary is silent.
    pub(super) async fn release_and_end(
        &self,
        request: PessimisticRollbackRequest,
    ) -> Result<PessimisticRollbackResponse> {
        let response = self.release_with_records(request.clone(), was_locked_again).await?;
        // This needs no latches, because no prewrite succeeds after the release.
        let reader = self.api.open(&request.context.clone().unwrap_or_default()).await?;
        let mut keys = Vec::new();
        for key in &request.keys {
            if has_begun_commit(&MvccReader::new(&reader), &request, key)? {
                keys.push(key.clone());
            }
        }
        drop(reader);
        if !keys.is_empty() {
            let PessimisticRollbackRequest { context, start_version, .. } = request;
            let rollback = BatchRollbackRequest { context, start_version, keys };
            let BatchRollbackRequest { context, keys, .. } = rollback.clone();
            let resolve = ResolveLockRequest { context, start_version, keys, ..Default::default() };
            self.resolve_by_primary(resolve).await?;
            // Each key now has its outcome, so this only reports a commit.
            self.api.kv_batch_rollback(rollback).await?;
        }
        Ok(response)
    }
}

fn has_begun_commit(
    reader: &MvccReader,
    request: &PessimisticRollbackRequest,
    key: &[u8],
) -> Result<bool> {
    let start_ts = request.start_version.into();
    Ok(match reader.load_lock(key)?.filter(|lock| lock.start_ts == start_ts) {
        // A transaction that has locked more keys since has outlived this release.
        Some(lock) => {
            lock.kind != LockKind::Pessimistic
                && (1..=request.for_update_ts).contains(&lock.for_update_ts.get())
        }
        None => matches!(reader.find_record(key, start_ts)?, Record::Committed { .. }),
    })
}

/// Refuses a prewrite if a key that it expects to be locked has no lock.
pub(super) fn check_locks(reader: &MvccReader, request: &PrewriteRequest) -> Result<()> {
    for (mutation, action) in request.mutations.iter().zip(request.pessimistic_actions()) {
        if action == DoPessimisticCheck && reader.load_lock(&mutation.key)?.is_none() {
            let start_ts = request.start_version.into();
            return Err(commands::pessimistic_lock_not_found(&mutation.key, start_ts).into());
        }
    }
    Ok(())
}
