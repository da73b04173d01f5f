//! The handlers that remove data outside of any transaction: old versions that no read can see, or
//! a whole range of keys.

use proto::kvrpcpb::{
    Context, DeleteRangeRequest, DeleteRangeResponse, GcRequest, GcResponse,
    UnsafeDestroyRangeRequest, UnsafeDestroyRangeResponse,
};
use standalone::turns::{Kind, Span};
use standalone::{Storage, StorageReader as _};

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

    /// Removes a range of keys with all versions and locks. It ignores running transactions, but
    /// waits for their running commands.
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

    /// Deletes a range, unless `check` finds an obstacle, which is then returned. No command on the
    /// range's keys runs between the check and the deletion.
    pub(crate) async fn delete_range_unless<T>(
        &self,
        request: &DeleteRangeRequest,
        check: impl FnOnce(&MvccReader) -> Result<Option<T>> + Send,
    ) -> Result<Option<T>> {
        let (start, end) = (&request.start_key[..], &request.end_key[..]);
        let _turn = self.concurrency.turns().take(Kind::Blind, Span::range(start, end)).await;
        let mut context = context(request.context.as_ref());
        let reader = self.open(&context).await?;
        if let Some(obstacle) = check(&MvccReader::new(&reader))? {
            return Ok(Some(obstacle));
        }
        // As in `execute`: another leader may have written since the check.
        context.term = reader.term();
        drop(reader);
        self.write_deletion(&context, start, end).await.map(|()| None)
    }

    async fn destroy(&self, context: &Context, start: &[u8], end: &[u8]) -> Result<()> {
        let _turn = self.concurrency.turns().take(Kind::Blind, Span::range(start, end)).await;
        self.write_deletion(context, start, end).await
    }

    async fn write_deletion(&self, context: &Context, start: &[u8], end: &[u8]) -> Result<()> {
        self.storage.write(context, commands::delete_range(start, end)).await?;
        self.waits.released_all();
        Ok(())
    }
}
