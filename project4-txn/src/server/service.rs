//! The store's gRPC service, with the transactional calls.
//!
//! [`respond`] puts errors into the response. Errors that the response has no field for become a
//! gRPC status, as in project 1. [`Handlers`], [`guide_java`] and [`repeat_error`] work around the
//! mistakes of official clients.
//!
//! # A write always runs to its end
//!
//! If a client disconnects, the server drops its call, at any `await`. But a write holds latches
//! and perhaps memory locks. It must not release them before its batch is in the storage or has
//! definitely failed. So each write runs as a separate task, to its end.
//!
//! A request that waits for a lock also continues, for at most a second. If it gets the lock, the
//! lock expires after its time to live, or the client's retry finds it.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use multiraft::raftstore::keys::NO_TRANSACTIONS;
use prometheus::HistogramVec;
use proto::kvrpcpb::{
    BatchGetRequest, BatchGetResponse, BatchRollbackRequest, BatchRollbackResponse,
    BufferBatchGetRequest, BufferBatchGetResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, CleanupRequest,
    CleanupResponse, CommitRequest, CommitResponse, Context, DeleteRangeRequest,
    DeleteRangeResponse, FlushRequest, FlushResponse, GcRequest, GcResponse,
    GetLockWaitInfoRequest, GetLockWaitInfoResponse, GetRequest, GetResponse, MvccGetByKeyRequest,
    MvccGetByKeyResponse, PessimisticLockRequest, PessimisticLockResponse,
    PessimisticRollbackRequest, PessimisticRollbackResponse, PrewriteRequest, PrewriteResponse,
    RawBatchDeleteRequest, RawBatchDeleteResponse, RawBatchGetRequest, RawBatchGetResponse,
    RawBatchPutRequest, RawBatchPutResponse, RawBatchScanRequest, RawBatchScanResponse,
    RawCasRequest, RawCasResponse, RawChecksumRequest, RawChecksumResponse, RawDeleteRangeRequest,
    RawDeleteRangeResponse, RawDeleteRequest, RawDeleteResponse, RawGetKeyTtlRequest,
    RawGetKeyTtlResponse, RawGetRequest, RawGetResponse, RawPutRequest, RawPutResponse,
    RawScanRequest, RawScanResponse, ResolveLockRequest, ResolveLockResponse, ScanLockRequest,
    ScanLockResponse, ScanRequest, ScanResponse, SplitRegionRequest, SplitRegionResponse,
    TxnHeartBeatRequest, TxnHeartBeatResponse, UnsafeDestroyRangeRequest,
    UnsafeDestroyRangeResponse,
};
use proto::tikvpb::batch_commands_request::request::Cmd;
use proto::tikvpb::batch_commands_response::response::Cmd as Answered;
use proto::tikvpb::tikv_server::{Tikv, TikvServer};
use proto::tikvpb::{BatchCommandsRequest, BatchCommandsResponse};
use standalone::server::{
    Call, CancellationToken, Commands, GrpcService, MAX_REQUEST_LEN, TikvService, answer_commands,
    status_of, time_limit_of, with_commands,
};
use standalone::{Error, Storage};
use tokio::time::timeout;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::detours::of_detour;
use super::large_reads;
use super::measured::time_command;
use super::regions::Regions;
use super::remote_regions::AllRegions;
use super::shortage::Refusal;
use super::stages::Part;
use super::tracked::{Skipping, Tracker, Writer};
use crate::api::{self, TxnApi, respond};
use crate::workarounds::{StoreRequest, call_again, guide_java, repeat_error};
use crate::{Caller, Handlers, Workarounds};

/// The service `tikvpb.Tikv` over a storage: the raw calls of project 1, and the transactional
/// calls. Clones share all state.
pub struct TxnService<S> {
    raw: Arc<TikvService<S>>,
    txn: TxnApi<S>,
    workarounds: Workarounds,
    /// The calls about regions. `None` for a store without regions.
    regions: Option<Arc<Regions>>,
    tracker: Option<Tracker>,
    call_seconds: Option<HistogramVec>,
    stop: CancellationToken,
}

impl<S> Clone for TxnService<S> {
    fn clone(&self) -> Self {
        TxnService {
            raw: self.raw.clone(),
            txn: self.txn.clone(),
            workarounds: self.workarounds.clone(),
            regions: self.regions.clone(),
            tracker: self.tracker.clone(),
            call_seconds: self.call_seconds.clone(),
            stop: self.stop.clone(),
        }
    }
}

impl<S: Storage> TxnService<S> {
    /// Creates the service from these handlers. Its streams end at `stop`.
    pub fn new(raw: TikvService<S>, txn: TxnApi<S>, stop: CancellationToken) -> Self {
        TxnService {
            raw: Arc::new(raw),
            txn,
            workarounds: Workarounds::default(),
            regions: None,
            tracker: None,
            call_seconds: None,
            stop,
        }
    }

    /// Adds the calls about regions.
    #[must_use]
    pub(super) fn with_regions(self, regions: Regions) -> Self {
        TxnService { regions: Some(Arc::new(regions)), ..self }
    }

    /// Adds the tracker of the storage, with which readers skip long runs of records.
    #[must_use]
    pub(super) fn with_tracker(self, tracker: Tracker) -> Self {
        TxnService { tracker: Some(tracker), ..self }
    }

    /// Adds the metric for the commands of streams.
    #[must_use]
    pub(super) fn with_metric(self, times: HistogramVec) -> Self {
        TxnService { call_seconds: Some(times), ..self }
    }

    /// Returns handlers for reads, which see only the records that change a value.
    fn reading(&self) -> TxnApi<Skipping<S>> {
        let tracker = self.tracker.clone();
        self.txn
            .over(|storage| Arc::new(Skipping { storage, tracker, writer: None, refusal: None }))
    }

    /// Returns handlers that see no rollbacks except those of `writer`, and refuse the writes that
    /// the disk has no room for. Do not commit locks with them: such a commit must see the rollback
    /// that it overlaps.
    fn writing(
        &self,
        writer: Writer,
        refusal: impl FnOnce(&Regions) -> Option<Refusal>,
    ) -> TxnApi<Skipping<S>> {
        let (tracker, writer) = (self.tracker.clone(), Some(writer));
        let refusal = self.regions.as_deref().and_then(refusal);
        self.txn.over(|storage| Arc::new(Skipping { storage, tracker, writer, refusal }))
    }

    /// Returns the handlers for the sender of a request.
    fn handlers<V, Q>(&self, api: TxnApi<V>, request: &Request<Q>) -> Handlers<V> {
        self.workarounds.handlers(api, Caller::of(request))
    }

    /// Converts this to a tonic service with our limit for the size of requests.
    pub(crate) fn into_server(self) -> TikvServer<Self> {
        TikvServer::new(self).max_decoding_message_size(MAX_REQUEST_LEN)
    }

    /// Returns the service for a [`Listener`](standalone::server::net::Listener). Unlike `into_server`, it checks
    /// each command of a BatchCommands stream before that command is decoded.
    pub fn into_service(self) -> impl GrpcService {
        with_commands(self.clone().into_server(), self.clone(), self.stop)
    }
}

type Answer<R> = Result<Response<R>, Status>;

impl<S: Storage> TxnService<S> {
    /// Runs a call, with the corrections for a Java client that has reached the wrong store.
    async fn serve<Q: StoreRequest, F: Future<Output = Answer<Q::Response>>>(
        &self,
        mut request: Request<Q>,
        call: impl FnOnce(Request<Q>) -> F,
    ) -> Answer<Q::Response> {
        let correct = guide_java(&mut request, |context| {
            self.regions.as_ref().is_some_and(|regions| regions.check(Some(context)).is_err())
        });
        let mut response = call(request).await?;
        correct(response.get_mut());
        Ok(response)
    }

    /// Runs a handler if the cluster has transactions and the holes of its `part` are written.
    /// Converts its result to the gRPC response.
    async fn answer<Q, R, F>(
        &self,
        part: Part,
        request: Request<Q>,
        handler: impl FnOnce(Q, Call) -> F,
    ) -> Answer<R>
    where
        Q: StoreRequest<Response = R>,
        R: api::Response,
        F: Future<Output = crate::Result<R>>,
    {
        let is_raw_only = self.regions.as_ref().is_some_and(|regions| regions.pd.is_raw_only());
        let run = |request: Request<Q>| async move {
            let call = Call::of(&request);
            let result = match part.require() {
                _ if is_raw_only => Err(Error::Refused(NO_TRANSACTIONS.into()).into()),
                Ok(()) => handler(request.into_inner(), call).await,
                Err(why) => Err(Error::Refused(why).into()),
            };
            respond(result).map(Response::new).map_err(|error| status_of(&error))
        };
        self.serve(request, run).await
    }

    /// Returns access to all regions, if another store sends this question on a detour. The question
    /// then ends when its sender no longer waits.
    fn passes_on(&self, context: Option<&Context>) -> Option<&AllRegions> {
        let regions = self.regions.as_deref()?;
        regions.check(Some(&of_detour(context)?)).ok().map(|()| &regions.all.regions)
    }

    /// Works like `answer`, but runs the handler to its end even if the client disconnects.
    async fn write<Q, R, F>(
        &self,
        part: Part,
        request: Request<Q>,
        handler: impl FnOnce(Q) -> F,
    ) -> Answer<R>
    where
        Q: StoreRequest<Response = R>,
        R: api::Response + prost::Message + 'static,
        F: Future<Output = crate::Result<R>> + Send + 'static,
    {
        self.answer(part, request, |r, call| call.to_the_end(handler(r))).await
    }
}

#[tonic::async_trait]
impl<S: Storage> Tikv for TxnService<S> {
    async fn raw_get(&self, request: Request<RawGetRequest>) -> Answer<RawGetResponse> {
        self.serve(request, |r| self.raw.raw_get(r)).await
    }

    async fn raw_batch_get(
        &self,
        request: Request<RawBatchGetRequest>,
    ) -> Answer<RawBatchGetResponse> {
        self.serve(request, |r| self.raw.raw_batch_get(r)).await
    }

    async fn raw_get_key_ttl(
        &self,
        request: Request<RawGetKeyTtlRequest>,
    ) -> Answer<RawGetKeyTtlResponse> {
        self.serve(request, |r| self.raw.raw_get_key_ttl(r)).await
    }

    async fn raw_put(&self, request: Request<RawPutRequest>) -> Answer<RawPutResponse> {
        self.serve(request, |r| self.raw.raw_put(r)).await
    }

    async fn raw_batch_put(
        &self,
        request: Request<RawBatchPutRequest>,
    ) -> Answer<RawBatchPutResponse> {
        self.serve(request, |r| self.raw.raw_batch_put(r)).await
    }

    async fn raw_delete(&self, request: Request<RawDeleteRequest>) -> Answer<RawDeleteResponse> {
        self.serve(request, |r| self.raw.raw_delete(r)).await
    }

    async fn raw_batch_delete(
        &self,
        request: Request<RawBatchDeleteRequest>,
    ) -> Answer<RawBatchDeleteResponse> {
        self.serve(request, |r| self.raw.raw_batch_delete(r)).await
    }

    async fn raw_delete_range(
        &self,
        request: Request<RawDeleteRangeRequest>,
    ) -> Answer<RawDeleteRangeResponse> {
        self.serve(request, |r| self.raw.raw_delete_range(r)).await
    }

    async fn raw_scan(&self, request: Request<RawScanRequest>) -> Answer<RawScanResponse> {
        self.serve(request, |r| self.raw.raw_scan(r)).await
    }

    async fn raw_batch_scan(
        &self,
        request: Request<RawBatchScanRequest>,
    ) -> Answer<RawBatchScanResponse> {
        self.serve(request, |r| self.raw.raw_batch_scan(r)).await
    }

    async fn raw_checksum(
        &self,
        request: Request<RawChecksumRequest>,
    ) -> Answer<RawChecksumResponse> {
        self.serve(request, |r| self.raw.raw_checksum(r)).await
    }

    async fn raw_compare_and_swap(
        &self,
        request: Request<RawCasRequest>,
    ) -> Answer<RawCasResponse> {
        self.serve(request, |r| self.raw.raw_compare_and_swap(r)).await
    }

    async fn kv_get(&self, request: Request<GetRequest>) -> Answer<GetResponse> {
        let txn = self.reading();
        self.answer(Part::Transactions, request, |r, _| txn.kv_get(r)).await
    }

    async fn kv_batch_get(&self, request: Request<BatchGetRequest>) -> Answer<BatchGetResponse> {
        let read = |r, call| large_reads::batch_get(self.reading(), r, call);
        self.answer(Part::Transactions, request, read).await.map(repeat_error)
    }

    async fn kv_scan(&self, request: Request<ScanRequest>) -> Answer<ScanResponse> {
        let caller = Caller::of(&request);
        let scan = |r, call: Call| async move {
            caller.check_scan(&self.txn, &r).await?;
            call.clone().scan(large_reads::scan(self.reading(), r, call)).await
        };
        self.answer(Part::Recovery, request, scan).await
    }

    async fn kv_scan_lock(&self, request: Request<ScanLockRequest>) -> Answer<ScanLockResponse> {
        let txn = self.txn.clone();
        let scan = |r, call: Call| call.scan(async move { txn.kv_scan_lock(r).await });
        self.answer(Part::Transactions, request, scan).await
    }

    async fn mvcc_get_by_key(
        &self,
        request: Request<MvccGetByKeyRequest>,
    ) -> Answer<MvccGetByKeyResponse> {
        let txn = self.txn.clone();
        let versions = |r, call: Call| call.scan(async move { txn.mvcc_get_by_key(r).await });
        self.answer(Part::Transactions, request, versions).await
    }

    async fn kv_prewrite(&self, request: Request<PrewriteRequest>) -> Answer<PrewriteResponse> {
        let asked = request.get_ref();
        let txn =
            self.writing(Writer::at(asked.start_version), |on| Refusal::of_prewrite(on, asked));
        let handlers = self.handlers(txn, &request);
        self.write(Part::Transactions, request, |r| handlers.kv_prewrite(r)).await
    }

    async fn kv_commit(&self, request: Request<CommitRequest>) -> Answer<CommitResponse> {
        let handlers = self.handlers(self.txn.clone(), &request);
        self.write(Part::Transactions, request, |r| handlers.kv_commit(r)).await
    }

    async fn kv_batch_rollback(
        &self,
        request: Request<BatchRollbackRequest>,
    ) -> Answer<BatchRollbackResponse> {
        if let Some(regions) = self.passes_on(request.get_ref().context.as_ref()) {
            return Ok(Response::new(regions.roll_back(request.get_ref()).await));
        }
        let txn = self.writing(Writer::at(request.get_ref().start_version), Refusal::of_rollback);
        let handlers = self.handlers(txn, &request);
        self.write(Part::Recovery, request, |r| handlers.kv_batch_rollback(r)).await
    }

    async fn kv_pessimistic_lock(
        &self,
        request: Request<PessimisticLockRequest>,
    ) -> Answer<PessimisticLockResponse> {
        let start_ts = request.get_ref().start_version;
        let oldest_conflict_ts = start_ts.min(request.get_ref().for_update_ts);
        let txn = self.writing(Writer { start_ts, oldest_conflict_ts }, Refusal::of_locks);
        let handlers = self.handlers(txn, &request);
        self.write(Part::Transactions, request, |r| handlers.kv_pessimistic_lock(r)).await
    }

    async fn kv_pessimistic_rollback(
        &self,
        request: Request<PessimisticRollbackRequest>,
    ) -> Answer<PessimisticRollbackResponse> {
        let handlers = self.handlers(self.txn.clone(), &request);
        let release = |r| handlers.kv_pessimistic_rollback(r);
        self.write(Part::Transactions, request, release).await.map(repeat_error)
    }

    async fn kv_txn_heart_beat(
        &self,
        request: Request<TxnHeartBeatRequest>,
    ) -> Answer<TxnHeartBeatResponse> {
        let txn = self.txn.clone();
        self.write(Part::Transactions, request, |r| async move { txn.kv_txn_heart_beat(r).await })
            .await
    }

    async fn kv_check_txn_status(
        &self,
        request: Request<CheckTxnStatusRequest>,
    ) -> Answer<CheckTxnStatusResponse> {
        if let Some(regions) = self.passes_on(request.get_ref().context.as_ref()) {
            return Ok(Response::new(regions.check_txn_status(request.get_ref()).await));
        }
        let handlers = self.handlers(self.txn.clone(), &request);
        self.write(Part::Recovery, request, |r| handlers.kv_check_txn_status(r)).await
    }

    async fn kv_check_secondary_locks(
        &self,
        request: Request<CheckSecondaryLocksRequest>,
    ) -> Answer<CheckSecondaryLocksResponse> {
        if let Some(regions) = self.passes_on(request.get_ref().context.as_ref()) {
            return Ok(Response::new(regions.check_secondary_locks(request.get_ref()).await));
        }
        let handlers = self.handlers(self.txn.clone(), &request);
        let check = |r| handlers.kv_check_secondary_locks(r);
        self.write(Part::Recovery, request, check).await.map(repeat_error)
    }

    async fn kv_resolve_lock(
        &self,
        request: Request<ResolveLockRequest>,
    ) -> Answer<ResolveLockResponse> {
        if let Some(regions) = self.passes_on(request.get_ref().context.as_ref()) {
            return Ok(Response::new(regions.resolve_lock(request.get_ref()).await));
        }
        let handlers = self.handlers(self.txn.clone(), &request);
        let resolve = |r| handlers.kv_resolve_lock(r);
        self.write(Part::Recovery, request, resolve).await.map(repeat_error)
    }

    async fn kv_cleanup(&self, request: Request<CleanupRequest>) -> Answer<CleanupResponse> {
        let handlers = self.handlers(self.txn.clone(), &request);
        self.write(Part::Recovery, request, |r| handlers.kv_cleanup(r)).await
    }

    async fn kv_gc(&self, request: Request<GcRequest>) -> Answer<GcResponse> {
        let txn = self.txn.clone();
        self.write(Part::Transactions, request, |r| async move { txn.kv_gc(r).await }).await
    }

    async fn kv_delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Answer<DeleteRangeResponse> {
        if let Some(regions) = self.passes_on(request.get_ref().context.as_ref()) {
            return Ok(Response::new(regions.delete_range(request.get_ref()).await));
        }
        let (txn, caller) = (self.txn.clone(), Caller::of(&request));
        let handlers = self.handlers(txn.clone(), &request);
        let delete = |r| async move {
            caller.check_deletion(&txn, &r).await?;
            handlers.kv_delete_range(r).await
        };
        self.write(Part::Transactions, request, delete).await
    }

    async fn unsafe_destroy_range(
        &self,
        request: Request<UnsafeDestroyRangeRequest>,
    ) -> Answer<UnsafeDestroyRangeResponse> {
        let (txn, regions) = (self.txn.clone(), self.regions.clone());
        let handlers = self.workarounds.handlers(txn.clone(), Caller::Other);
        let destroy = |UnsafeDestroyRangeRequest { context, start_key, end_key }| async move {
            let range = DeleteRangeRequest { context, start_key, end_key, notify_only: false };
            match regions {
                Some(regions) => regions.destroy(range, txn.timestamp().await?).await?,
                None => _ = handlers.kv_delete_range(range).await?,
            }
            Ok(UnsafeDestroyRangeResponse::default())
        };
        // The work goes on. The Rust client tries again, and in the end gives this text to its user.
        let limit = time_limit_of(request.metadata().as_ref());
        let patience = limit.map_or(Duration::MAX, |limit| limit / 10 * 9);
        let answer = timeout(patience, self.write(Part::Transactions, request, destroy)).await;
        answer.map_err(|_| Status::deadline_exceeded(call_again().message))?.map(repeat_error)
    }

    async fn get_lock_wait_info(
        &self,
        request: Request<GetLockWaitInfoRequest>,
    ) -> Answer<GetLockWaitInfoResponse> {
        let waits = |r: GetLockWaitInfoRequest, _| async move {
            if let Some(regions) = &self.regions {
                regions.check(r.context.as_ref())?;
            }
            let entries = self.txn.lock_waits().edges();
            Ok(GetLockWaitInfoResponse { entries, ..Default::default() })
        };
        self.answer(Part::Transactions, request, waits).await
    }

    async fn split_region(
        &self,
        request: Request<SplitRegionRequest>,
    ) -> Answer<SplitRegionResponse> {
        let Some(regions) = &self.regions else {
            return Err(Status::unimplemented("this store has one region that cannot be split"));
        };
        let split = async |r: Request<_>| regions.split(r.into_inner()).await.map(Response::new);
        self.serve(request, split).await
    }

    async fn kv_flush(&self, request: Request<FlushRequest>) -> Answer<FlushResponse> {
        self.raw.kv_flush(request).await
    }

    async fn kv_buffer_batch_get(
        &self,
        request: Request<BufferBatchGetRequest>,
    ) -> Answer<BufferBatchGetResponse> {
        self.raw.kv_buffer_batch_get(request).await
    }

    async fn batch_commands(
        &self,
        request: Request<Streaming<BatchCommandsRequest>>,
    ) -> Answer<BoxStream<BatchCommandsResponse>> {
        let answers = answer_commands(self.clone(), request.into_inner(), self.stop.clone());
        Ok(Response::new(answers))
    }
}

macro_rules! commands {
    ($($command:ident => $call:ident),+ $(,)?) => {
        impl<S: Storage> Commands for TxnService<S> {
            async fn run(&self, command: Cmd) -> Result<Answered, Status> {
                self.run_in(command, Call::default()).await
            }

            async fn run_in(&self, command: Cmd, call: Call) -> Result<Answered, Status> {
                let _timer =
                    self.call_seconds.as_ref().and_then(|times| time_command(times, &command));
                match command {
                    $(Cmd::$command(request) => {
                        let answer = self.$call(call.request(request)).await?;
                        Ok(Answered::$command(answer.into_inner()))
                    })+
                    raw => self.raw.run_in(raw, call).await,
                }
            }
        }
    };
}

commands! {
    Get => kv_get,
    Scan => kv_scan,
    Prewrite => kv_prewrite,
    Commit => kv_commit,
    Cleanup => kv_cleanup,
    BatchGet => kv_batch_get,
    BatchRollback => kv_batch_rollback,
    ScanLock => kv_scan_lock,
    ResolveLock => kv_resolve_lock,
    Gc => kv_gc,
    DeleteRange => kv_delete_range,
    PessimisticLock => kv_pessimistic_lock,
    PessimisticRollback => kv_pessimistic_rollback,
    CheckTxnStatus => kv_check_txn_status,
    TxnHeartBeat => kv_txn_heart_beat,
    CheckSecondaryLocks => kv_check_secondary_locks,
}
