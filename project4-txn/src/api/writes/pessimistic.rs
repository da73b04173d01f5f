//! The handler that releases pessimistic locks. The handler that takes them may have to wait, so it
//! is in `api/waits.rs`.

use proto::kvrpcpb::{PessimisticRollbackRequest, PessimisticRollbackResponse, ResolveLockRequest};
use standalone::Storage;

use crate::api::{TxnApi, context};
use crate::{Result, commands};

impl<S: Storage> TxnApi<S> {
    /// Releases pessimistic locks. A request without keys means all keys of the region.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn kv_pessimistic_rollback(
        &self,
        request: PessimisticRollbackRequest,
    ) -> Result<PessimisticRollbackResponse> {
        let context = context(request.context.as_ref());
        let (start_version, for_update_ts) = (request.start_version, request.for_update_ts);
        let search = ResolveLockRequest { start_version, keys: request.keys, ..Default::default() };
        self.execute_on_locks(&context, &search, |reader, keys| {
            let keys = keys.iter().map(|key| key.clone().into()).collect();
            let part = PessimisticRollbackRequest {
                start_version,
                for_update_ts,
                keys,
                ..Default::default()
            };
            commands::pessimistic_rollback(reader, &part)
        })
        .await
    }
}
