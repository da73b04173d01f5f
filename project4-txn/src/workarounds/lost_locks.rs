//! Makes a transaction fail if another client has removed its pessimistic lock.
//!
//! TiKV removes an expired pessimistic lock without a record. The owner's prewrite then finds that
//! the lock is gone, and fails if the key was written meanwhile. But the Rust client locks the key
//! again at `put`, with a new `for_update_ts`. Its prewrite succeeds, and overwrites a value that it
//! has never read. So a store leaves a rollback record when another client removes such a lock.
//!
//! The Go client needs no record, and a record could harm it: it may go on under another primary,
//! and lock the key again. Only that client sets `min_commit_ts` in its pessimistic locks.
//!
//! The Rust client can also lose a lock by itself. If a batch of locks fails, it releases the batch's
//! other keys, even those that it held before. So a lock that is taken again gets a mark, and its
//! release leaves a record. A program that held none of the keys may repeat its batch.
//!
//! | the call that removes the lock | its record comes from |
//! |---|---|
//! | CheckTxnStatus, at an expired primary | `abandoned_primary.rs` |
//! | PessimisticRollback | this file |
//! | ResolveLock, Cleanup and CheckSecondaryLocks | the ordinary command |
//!
//! Tests: `an_owner_that_has_lost_its_lock_cannot_lock_the_key_again`, and
//! `a_key_that_rust_held_before_a_failed_batch_cannot_be_locked_again`.

use proto::kvrpcpb::{
    BatchRollbackRequest, PessimisticRollbackRequest, PessimisticRollbackResponse,
    ResolveLockRequest,
};
use standalone::engine::CF_LOCK;
use standalone::{Modify, Storage};

use super::handlers::Handlers;
use crate::Result;
use crate::commands::{self, Decided};
use crate::mvcc::{Lock, MvccReader};

/// The `txn_size` of a pessimistic lock that was taken again. Such a lock has no other use for that
/// field, and stores of 0.1.27 would refuse a new one.
const LOCKED_AGAIN_MARK: u64 = 1;

/// Marks the locks in a lock request's changes that an earlier call of the owner has taken.
pub(super) fn mark_locked_again(reader: &MvccReader, modifies: &mut [Modify]) -> Result<()> {
    for modify in modifies {
        // A retry of the same call has the same `for_update_ts`, and so writes nothing.
        if let Modify::Put { cf: CF_LOCK, key, value } = modify
            && reader.inner().get_cf(CF_LOCK, key)?.is_some()
        {
            *value = Lock { txn_size: LOCKED_AGAIN_MARK, ..Lock::parse(value)? }.to_bytes();
        }
    }
    Ok(())
}

pub(super) fn was_locked_again(lock: &Lock) -> bool {
    lock.txn_size == LOCKED_AGAIN_MARK
}

pub(super) fn is_not_of_go(lock: &Lock) -> bool {
    lock.min_commit_ts.is_zero()
}

/// Returns the changes that take away the pessimistic lock on `key`: the ordinary `removal`, or a
/// rollback if the lock `needs_record`.
///
/// # Errors
/// Errors of the storage.
pub(super) fn take_away(
    reader: &MvccReader,
    key: &[u8],
    removal: Vec<Modify>,
    needs_record: fn(&Lock) -> bool,
) -> Result<Vec<Modify>> {
    match reader.load_lock(key)? {
        Some(lock) if needs_record(&lock) && !removal.is_empty() => {
            let (start_version, keys) = (lock.start_ts.get(), vec![key.to_vec().into()]);
            let request = BatchRollbackRequest { start_version, keys, ..Default::default() };
            Ok(commands::batch_rollback(reader, &request)?.modifies)
        }
        _ => Ok(removal),
    }
}

impl<S: Storage> Handlers<S> {
    /// Works like the graded `kv_pessimistic_rollback`, but a lock that `needs_record` leaves one.
    ///
    /// # Errors
    /// `StaleCommand`, if the oracle is needed and silent. Errors of the storage.
    pub(super) async fn release_with_records(
        &self,
        request: PessimisticRollbackRequest,
        needs_record: fn(&Lock) -> bool,
    ) -> Result<PessimisticRollbackResponse> {
        let PessimisticRollbackRequest { context, start_version, for_update_ts, keys } = request;
        let search = ResolveLockRequest { context, start_version, keys, ..Default::default() };
        let context = self.api.begin_resolve(&search).await?;
        self.api
            .execute_on_locks(&context, &search, |reader, keys| {
                let mut modifies = Vec::new();
                for key in keys {
                    let keys = vec![key.clone().into()];
                    let one = PessimisticRollbackRequest {
                        context: None,
                        start_version,
                        for_update_ts,
                        keys,
                    };
                    let removal = commands::pessimistic_rollback(reader, &one)?.modifies;
                    modifies.extend(take_away(reader, key, removal, needs_record)?);
                }
                Ok(Decided::new(modifies, PessimisticRollbackResponse::default()))
            })
            .await
    }
}
