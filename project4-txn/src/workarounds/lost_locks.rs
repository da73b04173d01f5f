//! The record that stops an owner whose pessimistic lock was taken away.
//!
//! TiKV removes an expired pessimistic lock without a record. The owner's prewrite then finds that
//! the lock is gone, and fails if the key was written meanwhile. But the Rust client locks the key
//! again at `put`, with a new `for_update_ts`. Its prewrite succeeds, and overwrites a value that it
//! has never read. So a store leaves a rollback record when another client removes such a lock.
//!
//! The Go client needs no record, and a record could harm it: it may go on under another primary,
//! and lock the key again. Only that client sets `min_commit_ts` in its pessimistic locks.
//!
//! | the call that removes the lock | its record comes from |
//! |---|---|
//! | CheckTxnStatus, at an expired primary | `abandoned_primary.rs` |
//! | PessimisticRollback of Go and Java | this file |
//! | ResolveLock, Cleanup and CheckSecondaryLocks | the ordinary command |
//!
//! Test: `an_owner_that_has_lost_its_lock_cannot_lock_the_key_again`.

use proto::kvrpcpb::{
    BatchRollbackRequest, PessimisticRollbackRequest, PessimisticRollbackResponse,
    ResolveLockRequest,
};
use standalone::{Modify, Storage};

use super::handlers::Handlers;
use crate::Result;
use crate::commands::{self, Decided};
use crate::mvcc::MvccReader;

/// Returns the changes that take away the pessimistic lock on `key`: the ordinary `removal`, or a
/// rollback if the owner needs a record.
///
/// # Errors
/// Errors of the storage.
pub(super) fn take_away(
    reader: &MvccReader,
    key: &[u8],
    removal: Vec<Modify>,
) -> Result<Vec<Modify>> {
    match reader.load_lock(key)? {
        Some(lock) if lock.min_commit_ts.is_zero() && !removal.is_empty() => {
            let (start_version, keys) = (lock.start_ts.get(), vec![key.to_vec().into()]);
            let request = BatchRollbackRequest { start_version, keys, ..Default::default() };
            Ok(commands::batch_rollback(reader, &request)?.modifies)
        }
        _ => Ok(removal),
    }
}

impl<S: Storage> Handlers<S> {
    /// Works like the graded `kv_pessimistic_rollback`, but a lock without a `min_commit_ts` leaves
    /// a rollback record. This is for a sender that cannot be the owner of such a lock.
    ///
    /// # Errors
    /// `StaleCommand`, if the oracle is needed and silent. Errors of the storage.
    pub(super) async fn release_with_records(
        &self,
        request: PessimisticRollbackRequest,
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
                    modifies.extend(take_away(reader, key, removal)?);
                }
                Ok(Decided::new(modifies, PessimisticRollbackResponse::default()))
            })
            .await
    }
}
