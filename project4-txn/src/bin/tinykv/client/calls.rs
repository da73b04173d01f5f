//! The calls of `tikvpb.Tikv` that the commands use, each with its response type.

use std::time::Duration;

use proto::errorpb;
use proto::kvrpcpb::{
    BatchGetRequest, BatchGetResponse, BatchRollbackRequest, BatchRollbackResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, CommitRequest, CommitResponse, Context,
    GcRequest, GcResponse, GetRequest, GetResponse, MvccGetByKeyRequest, MvccGetByKeyResponse,
    PessimisticRollbackRequest, PessimisticRollbackResponse, PrewriteRequest, PrewriteResponse,
    RawBatchPutRequest, RawBatchPutResponse, RawDeleteRequest, RawDeleteResponse, RawGetRequest,
    RawGetResponse, RawPutRequest, RawPutResponse, RawScanRequest, RawScanResponse,
    ResolveLockRequest, ResolveLockResponse, ScanLockRequest, ScanLockResponse, ScanRequest,
    ScanResponse, SplitRegionRequest, SplitRegionResponse,
};
use proto::tikvpb::tikv_client::TikvClient;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;
use txn::client::{Request, Response};

/// The time limit for an answer. It includes the wait for a connection, which a limit on the
/// endpoint would leave out.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A request to a region.
pub trait Call: Clone + Send + Sync + 'static {
    /// The type of the response.
    type Answer: Send;

    /// Sends the request to the peer in the context.
    ///
    /// # Errors
    /// A failed connection, and errors that the response has no field for.
    fn send(
        self,
        store: TikvClient<Channel>,
        context: Context,
    ) -> impl Future<Output = Result<Self::Answer, Status>> + Send;

    /// Returns the region error of a response, if there is one.
    fn region_error(answer: &Self::Answer) -> Option<&errorpb::Error>;
}

fn no_answer() -> Status {
    Status::deadline_exceeded(format!("no answer in {} s", ANSWER_TIMEOUT.as_secs()))
}

macro_rules! calls {
    ($($request:ident => $method:ident -> $answer:ident),+ $(,)?) => {
        $(impl Call for $request {
            type Answer = $answer;

            async fn send(
                self,
                mut store: TikvClient<Channel>,
                context: Context,
            ) -> Result<$answer, Status> {
                let request = $request { context: Some(context), ..self };
                let answer = timeout(ANSWER_TIMEOUT, store.$method(request)).await;
                Ok(answer.map_err(|_| no_answer())??.into_inner())
            }

            fn region_error(answer: &$answer) -> Option<&errorpb::Error> {
                answer.region_error.as_ref()
            }
        })+
    };
}

calls!(
    RawGetRequest => raw_get -> RawGetResponse,
    RawPutRequest => raw_put -> RawPutResponse,
    RawBatchPutRequest => raw_batch_put -> RawBatchPutResponse,
    RawDeleteRequest => raw_delete -> RawDeleteResponse,
    RawScanRequest => raw_scan -> RawScanResponse,
    GetRequest => kv_get -> GetResponse,
    BatchGetRequest => kv_batch_get -> BatchGetResponse,
    ScanRequest => kv_scan -> ScanResponse,
    PrewriteRequest => kv_prewrite -> PrewriteResponse,
    CommitRequest => kv_commit -> CommitResponse,
    BatchRollbackRequest => kv_batch_rollback -> BatchRollbackResponse,
    CheckTxnStatusRequest => kv_check_txn_status -> CheckTxnStatusResponse,
    ResolveLockRequest => kv_resolve_lock -> ResolveLockResponse,
    ScanLockRequest => kv_scan_lock -> ScanLockResponse,
    PessimisticRollbackRequest => kv_pessimistic_rollback -> PessimisticRollbackResponse,
    GcRequest => kv_gc -> GcResponse,
    MvccGetByKeyRequest => mvcc_get_by_key -> MvccGetByKeyResponse,
    SplitRegionRequest => split_region -> SplitRegionResponse,
);

/// Sends a request of the transaction client to the peer in its context.
///
/// # Errors
/// A failed connection, and errors that the response has no field for.
pub async fn deliver(request: Request, store: TikvClient<Channel>) -> Result<Response, Status> {
    macro_rules! by_name {
        ($($name:ident),+) => {
            match request {
                $(Request::$name(request) => {
                    let context = request.context.clone().unwrap_or_default();
                    Ok(Response::$name(request.send(store, context).await?))
                })+
            }
        };
    }
    by_name!(BatchGet, Prewrite, Commit, BatchRollback, CheckTxnStatus, ResolveLock)
}
