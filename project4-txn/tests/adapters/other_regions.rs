//! Makes one storage look like many regions, for transactions that use async commit.

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, Context, ResolveLockRequest,
};
use txn::TxnApi;
use txn::api::{OtherRegions, RemoteCall};

use super::tricky::Tricky;

/// Sends a separate request for each key to the same handlers.
pub struct RegionPerKey {
    pub api: TxnApi<Tricky>,
    pub context: Context,
}

impl OtherRegions for RegionPerKey {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> RemoteCall<Vec<CheckSecondaryLocksResponse>> {
        let (api, context) = (self.api.clone(), self.context.clone());
        Box::pin(async move {
            let mut answers = Vec::new();
            for key in keys {
                let (context, keys) = (Some(context.clone()), vec![key.into()]);
                let request = CheckSecondaryLocksRequest { context, keys, start_version };
                answers.push(api.kv_check_secondary_locks(request).await?);
            }
            Ok(answers)
        })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> RemoteCall<()> {
        let (api, context) = (self.api.clone(), Some(self.context.clone()));
        let request = BatchRollbackRequest { context, start_version, keys: vec![key.into()] };
        Box::pin(async move { api.kv_batch_rollback(request).await.map(drop) })
    }

    fn check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> RemoteCall<CheckTxnStatusResponse> {
        let (api, context) = (self.api.clone(), Some(self.context.clone()));
        let request = CheckTxnStatusRequest { context, ..request };
        Box::pin(async move { api.kv_check_txn_status(request).await })
    }

    fn resolve_locks(&self, request: ResolveLockRequest) -> RemoteCall<()> {
        let (api, context) = (self.api.clone(), Some(self.context.clone()));
        let request = ResolveLockRequest { context, ..request };
        Box::pin(async move { api.kv_resolve_lock(request).await.map(drop) })
    }
}
