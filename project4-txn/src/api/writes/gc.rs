//! The handlers that remove data outside of any transaction: old versions that no read can see, or
//! a whole range of keys.

use proto::kvrpcpb::{
    Context, DeleteRangeRequest, DeleteRangeResponse, GcRequest, GcResponse,
    UnsafeDestroyRangeRequest, UnsafeDestroyRangeResponse,
};
use standalone::Storage;

use crate::api::{TxnApi, context};
use crate::mvcc::MvccReader;
use crate::{Result, TimeStamp, commands};

impl<S: Storage> TxnApi<S> {
    /// Collects all versions that no read at or above the safe point can see, one portion at a
    /// time.
    ///
    /// # Errors
    /// `error.abort`, if the safe point is in the future or above the scheduler's. Errors of the
    /// storage. Earlier portions stay collected.
    pub async fn kv_gc(&self, request: GcRequest) -> Result<GcResponse> {
        let context = context(request.context.as_ref());
        let safe_point = TimeStamp::new(request.safe_point);
        self.wait_for_horizon(request.safe_point).await?;
        // First refuse older prewrites, which might no longer find their transaction's rollback
        // record.
        self.concurrency.raise_safe_point(safe_point)?;
        let mut from = Some(Vec::new());
        while let Some(start) = from {
            let reader = self.open(&context).await?;
            let garbage = commands::garbage(&MvccReader::new(&reader), &start, safe_point)?;
            drop(reader);
            let keys = &garbage.keys;
            self.run_command(&context, keys, |reader| commands::collect(reader, keys, safe_point))
                .await?;
            from = garbage.next;
        }
        Ok(GcResponse::default())
    }

    /// Removes a range of keys with all versions and locks. It ignores running transactions, as
    /// TiKV does. A server removes only the values instead (`workarounds/deletion.rs`).
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn kv_delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse> {
        if !request.notify_only {
            let context = context(request.context.as_ref());
            self.destroy(&context, &request.start_key, &request.end_key).await?;
        }
        Ok(DeleteRangeResponse::default())
    }

    /// Does the same as [`TxnApi::kv_delete_range`], for a store with one region.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn unsafe_destroy_range(
        &self,
        request: UnsafeDestroyRangeRequest,
    ) -> Result<UnsafeDestroyRangeResponse> {
        let context = context(request.context.as_ref());
        self.destroy(&context, &request.start_key, &request.end_key).await?;
        Ok(UnsafeDestroyRangeResponse::default())
    }

    async fn destroy(&self, context: &Context, start: &[u8], end: &[u8]) -> Result<()> {
        self.storage.write(context, commands::delete_range(start, end)).await?;
        self.waits.released_all();
        Ok(())
    }
}
