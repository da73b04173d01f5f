//! The store's gRPC service. It passes each call to its handler. Errors that a response has no
//! field for become a gRPC status.
//!
//! | error | reported in | reaction of the client |
//! |---|---|---|
//! | wrong region, invalid request | the response ([`respond`]) | asks elsewhere, or reports it |
//! | an invalid batch get or checksum | also `region_error` ([`final_refusal`]) | reports it |
//! | an invalid scan | status InvalidArgument | reports it |
//! | the answer is too large | status ResourceExhausted | should ask for less |
//! | this machine's data is damaged | status DataLoss | tries ten times, then reports it |
//! | the disk failed: *indefinite*, a write may have happened | status Unavailable | the same |
//! | a raw scan has reached the reserved last region | status OutOfRange | reports it |
//! | a raw scan would miss the pairs of [other regions](super::workarounds) | a status | reports it |
//! | the call is not served here | status Unimplemented | reports it |
//!
//! Batch gets, checksums and scans are special because official clients do not read the error in
//! their responses. They would take the rest of the response for the result.
//!
//! # A write runs to its end
//!
//! If a client disconnects or its call times out, the server drops the call at any point. For a
//! read this saves work. A write holds latches, and its batch may already be on the way to the
//! disk. If the call were dropped then, its latches would be free before the batch is visible. The
//! next compare-and-swap would read the old value and overwrite a swap that it never saw. So every
//! write runs to its end in its own task, even if no client waits for it.
//!
//! Before any latch, each write takes a [turn](crate::turns), so that a swap cannot undo a put or a
//! deletion that runs beside it.

use bytes::Bytes;
use prost::Message;
use proto::kvrpcpb::{
    BufferBatchGetRequest, BufferBatchGetResponse, FlushRequest, FlushResponse, KeyError, KeyRange,
    RawBatchDeleteRequest, RawBatchDeleteResponse, RawBatchGetRequest, RawBatchGetResponse,
    RawBatchPutRequest, RawBatchPutResponse, RawBatchScanRequest, RawBatchScanResponse,
    RawCasRequest, RawCasResponse, RawChecksumRequest, RawChecksumResponse, RawDeleteRangeRequest,
    RawDeleteRangeResponse, RawDeleteRequest, RawDeleteResponse, RawGetKeyTtlRequest,
    RawGetKeyTtlResponse, RawGetRequest, RawGetResponse, RawPutRequest, RawPutResponse,
    RawScanRequest, RawScanResponse,
};
use proto::tikvpb::batch_commands_request::request::Cmd;
use proto::tikvpb::batch_commands_response::response::Cmd as Answered;
use proto::tikvpb::tikv_server::{Tikv, TikvServer};
use proto::tikvpb::{BatchCommandsRequest, BatchCommandsResponse};
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::grpc::as_scan;
use super::workarounds::{Remote, Sender};
use super::{
    Call, CancellationToken, Commands, GrpcService, Pairs, answer_commands, final_refusal,
    on_blocking_thread, unserved, with_commands,
};
use crate::keys::TAIL_START;
use crate::raw::{self, MAX_KEY_LEN, RawApi, respond};
use crate::turns::{Kind, Span, Turns};
use crate::{Error, Result, Storage};

/// The largest request that the server accepts, in bytes (64 MiB). gRPC's default of 4 MiB is too
/// small, because official clients send all keys of a batch get for one region in one request.
pub const MAX_REQUEST_LEN: usize = 64 << 20;

/// The service `tikvpb.Tikv` over a storage, with the raw calls. The other calls answer
/// UNIMPLEMENTED. Clones share all state.
pub struct TikvService<S> {
    raw: RawApi<S>,
    /// The other stores, if there are any.
    remote: Option<Remote>,
    turns: Turns,
    stop: CancellationToken,
}

impl<S> Clone for TikvService<S> {
    fn clone(&self) -> Self {
        TikvService {
            raw: self.raw.clone(),
            remote: self.remote.clone(),
            turns: self.turns.clone(),
            stop: self.stop.clone(),
        }
    }
}

impl<S: Storage> TikvService<S> {
    /// Creates the service of these handlers. Its streams end with their clients.
    pub fn new(raw: RawApi<S>) -> Self {
        TikvService { raw, remote: None, turns: Turns::default(), stop: CancellationToken::new() }
    }

    /// Makes the streams end with `stop`. Without this, a shutdown waits
    /// [`GRACE`](super::net::GRACE) for clients that keep their streams open.
    #[must_use]
    pub fn with_stop(self, stop: CancellationToken) -> Self {
        TikvService { stop, ..self }
    }

    /// Lets raw scans read the other stores of a cluster; see [`workarounds`](super::workarounds).
    #[must_use]
    pub fn with_remote(self, remote: Remote) -> Self {
        TikvService { remote: Some(remote), ..self }
    }

    /// Returns the service for tonic's server, with our limit for requests.
    pub(crate) fn into_server(self) -> TikvServer<Self> {
        TikvServer::new(self).max_decoding_message_size(MAX_REQUEST_LEN)
    }

    /// Returns the service for a [`Listener`](super::net::Listener). Unlike `into_server`, it checks
    /// each command of a BatchCommands stream before that command is decoded.
    pub fn into_service(self) -> impl GrpcService {
        with_commands(self.clone().into_server(), self.clone(), self.stop)
    }
}

type Answer<R> = Result<Response<R>, Status>;

/// Converts the result of a handler to the answer for the client.
fn answer<R: raw::Response>(result: Result<R>) -> Answer<R> {
    respond(result).map(Response::new).map_err(|error| status_of(&error))
}

/// Works like [`answer`], but repeats a refusal in `region_error`.
fn answer_in_both_places<R: raw::Response>(result: Result<R>) -> Answer<R> {
    let reason = refusal_of(&result);
    let mut response = answer(result)?;
    if let Some(reason) = reason {
        response.get_mut().set_region_error(final_refusal(&reason));
    }
    Ok(response)
}

/// Returns the text of an error that [`respond`] would put into the response's `error` or pair.
fn refusal_of<R>(result: &Result<R>) -> Option<String> {
    match result {
        Err(Error::AnswerTooLarge { .. }) => None,
        Err(error) if error.is_deterministic() => Some(error.to_string()),
        _ => None,
    }
}

/// Returns the gRPC status for an error that a response has no field for, and logs a failure.
pub fn status_of(error: &Error) -> Status {
    let text = error.to_string();
    match error {
        Error::AnswerTooLarge { .. } => Status::resource_exhausted(text),
        Error::Corrupt { .. } => {
            tracing::error!(%error, "refused a call");
            Status::data_loss(text)
        }
        _ => {
            tracing::error!(%error, "refused a call");
            Status::unavailable(text)
        }
    }
}

/// Returns true if this is the last part of a scan that the official Rust client would not end.
///
/// That client continues at each region's end key. The last region's end key is empty, and the
/// empty key is also the start of the first region. So the client would read all data again, until
/// it has enough pairs, or forever. We answer with a status, because only a status ends the
/// client's scan at once.
fn wraps(request: &RawScanRequest) -> bool {
    !request.reverse && request.start_key >= TAIL_START[..] && !request.end_key.is_empty()
}

/// Returns the batch that has only this scan.
fn as_batch(scan: RawScanRequest) -> RawBatchScanRequest {
    let RawScanRequest { context, start_key, limit, key_only, cf, reverse, end_key } = scan;
    let ranges = vec![KeyRange { start_key, end_key }];
    RawBatchScanRequest { context, ranges, each_limit: limit, key_only, cf, reverse }
}

/// Returns true if the key is in the last region, which is always empty. The handlers refuse such
/// keys. But some clients read the key where a region begins, so a read of one key finds nothing.
fn is_in_tail(key: &[u8]) -> bool {
    key >= &TAIL_START[..] && key.len() <= MAX_KEY_LEN
}

/// The error of a repeated compare-and-swap whose comparison fails.
const UNKNOWN_SWAP: &str = "the outcome of this swap is unknown: the key has another value now, but \
    an earlier attempt of this call may have swapped. Read the key";

/// Returns the refusal of a pipelined transaction. The Go client reports an `abort` at once.
fn no_pipelining() -> KeyError {
    let abort = "pipelined transactions are not served here: begin an ordinary transaction".into();
    KeyError { abort, ..Default::default() }
}

impl<S: Storage> TikvService<S> {
    /// Runs a write in its turn, and to its end even if the client disconnects.
    async fn write<Q, R, F>(
        &self,
        request: Request<Q>,
        kind: Kind,
        span: Span,
        run: fn(RawApi<S>, Q) -> F,
    ) -> Answer<R>
    where
        R: raw::Response + Message + 'static,
        F: Future<Output = Result<R>> + Send + 'static,
    {
        let (call, turns) = (Call::of(&request), self.turns.clone());
        let writing = run(self.raw.clone(), request.into_inner());
        let in_turn = async move {
            let _turn = turns.take(kind, span).await;
            writing.await
        };
        answer(call.to_the_end(in_turn).await)
    }

    /// Runs scans on a separate thread. Returns their pairs, and the result of `RawApi::scan_into`.
    async fn scan(
        &self,
        call: Call,
        request: RawBatchScanRequest,
    ) -> Result<(Pairs, Option<Bytes>)> {
        let (raw, mut pairs) = (self.raw.clone(), Pairs::new(call));
        let read = async move {
            let next_region_start = raw.scan_into(request, &mut pairs).await?;
            Ok((pairs, next_region_start))
        };
        as_scan(Box::pin(read)).await?
    }

    /// Returns the access to other regions, for a scan whose sender would miss their pairs.
    fn remote(&self) -> Result<&Remote, Status> {
        self.remote.as_ref().ok_or_else(|| {
            Status::unavailable(
                "this store does not have all keys of the scan: create a new client",
            )
        })
    }
}

#[tonic::async_trait]
impl<S: Storage> Tikv for TikvService<S> {
    async fn raw_get(&self, request: Request<RawGetRequest>) -> Answer<RawGetResponse> {
        let request = request.into_inner();
        if is_in_tail(&request.key) {
            return Ok(Response::new(RawGetResponse { not_found: true, ..Default::default() }));
        }
        answer(self.raw.raw_get(request).await)
    }

    async fn raw_batch_get(
        &self,
        request: Request<RawBatchGetRequest>,
    ) -> Answer<RawBatchGetResponse> {
        let mut pairs = Pairs::new(Call::of(&request));
        let read = self.raw.batch_get_into(request.into_inner(), &mut pairs).await;
        let response = |()| RawBatchGetResponse { pairs: pairs.finish(), ..Default::default() };
        answer_in_both_places(read.map(response))
    }

    async fn raw_get_key_ttl(
        &self,
        request: Request<RawGetKeyTtlRequest>,
    ) -> Answer<RawGetKeyTtlResponse> {
        let request = request.into_inner();
        if is_in_tail(&request.key) {
            let nothing = RawGetKeyTtlResponse { not_found: true, ..Default::default() };
            return Ok(Response::new(nothing));
        }
        answer(self.raw.raw_get_key_ttl(request).await)
    }

    async fn raw_scan(&self, request: Request<RawScanRequest>) -> Answer<RawScanResponse> {
        let (sender, scan) = (Sender::of(request.metadata().as_ref()), request.get_ref());
        if wraps(scan) {
            return Err(Status::out_of_range(
                "the scan ends in the reserved last region, from nine ff bytes on: give it a lower end",
            ));
        }
        let read = self.scan(Call::of(&request), as_batch(scan.clone())).await;
        // A region error is not enough here, because the Python client ignores that, too.
        if let Some(reason) = refusal_of(&read) {
            return Err(Status::invalid_argument(reason));
        }
        let (mut pairs, next_region_start) = match read {
            Ok(read) => read,
            Err(Error::Region(_)) if sender == Sender::Python && !scan.reverse => {
                let answer = self.remote()?.scan_named_region(request, Some(self)).await?;
                return Ok(Response::new(answer));
            }
            Err(error) => return answer(Err(error)),
        };
        match (sender, next_region_start) {
            (Sender::Rust, Some(start_key)) => {
                let limit = scan.limit - u32::try_from(pairs.count()).unwrap_or(scan.limit);
                let rest = RawScanRequest { start_key, limit, ..scan.clone() };
                self.remote()?.scan_into(rest, Some(self), &mut pairs).await?;
            }
            (Sender::OtherTonic, Some(_)) => {
                return Err(Status::invalid_argument(
                    "the scan continues in another region, where this client may miss it: give it an end key",
                ));
            }
            _ => {}
        }
        Ok(Response::new(RawScanResponse { kvs: pairs.finish(), ..Default::default() }))
    }

    async fn raw_batch_scan(
        &self,
        request: Request<RawBatchScanRequest>,
    ) -> Answer<RawBatchScanResponse> {
        let read = self.scan(Call::of(&request), request.into_inner()).await;
        answer(
            read.map(|(pairs, _)| RawBatchScanResponse {
                kvs: pairs.finish(),
                ..Default::default()
            }),
        )
    }

    async fn raw_checksum(
        &self,
        request: Request<RawChecksumRequest>,
    ) -> Answer<RawChecksumResponse> {
        let (raw, request) = (self.raw.clone(), request.into_inner());
        let checksum = on_blocking_thread(async move { raw.raw_checksum(request).await });
        answer_in_both_places(checksum.await.flatten())
    }

    async fn raw_put(&self, request: Request<RawPutRequest>) -> Answer<RawPutResponse> {
        let span = Span::of([&request.get_ref().key[..]]);
        self.write(request, Kind::Blind, span, |raw, r| async move { raw.raw_put(r).await }).await
    }

    async fn raw_batch_put(
        &self,
        request: Request<RawBatchPutRequest>,
    ) -> Answer<RawBatchPutResponse> {
        let span = Span::of(request.get_ref().pairs.iter().map(|pair| &pair.key[..]));
        self.write(request, Kind::Blind, span, |raw, r| async move { raw.raw_batch_put(r).await })
            .await
    }

    async fn raw_delete(&self, request: Request<RawDeleteRequest>) -> Answer<RawDeleteResponse> {
        let span = Span::of([&request.get_ref().key[..]]);
        self.write(request, Kind::Blind, span, |raw, r| async move { raw.raw_delete(r).await })
            .await
    }

    async fn raw_batch_delete(
        &self,
        request: Request<RawBatchDeleteRequest>,
    ) -> Answer<RawBatchDeleteResponse> {
        let span = Span::of(request.get_ref().keys.iter().map(|key| &key[..]));
        self.write(
            request,
            Kind::Blind,
            span,
            |raw, r| async move { raw.raw_batch_delete(r).await },
        )
        .await
    }

    async fn raw_delete_range(
        &self,
        request: Request<RawDeleteRangeRequest>,
    ) -> Answer<RawDeleteRangeResponse> {
        let span = Span::range(&request.get_ref().start_key, &request.get_ref().end_key);
        self.write(
            request,
            Kind::Blind,
            span,
            |raw, r| async move { raw.delete_whole_range(r).await },
        )
        .await
    }

    async fn raw_compare_and_swap(
        &self,
        request: Request<RawCasRequest>,
    ) -> Answer<RawCasResponse> {
        let span = Span::of([&request.get_ref().key[..]]);
        self.write(request, Kind::Dependent, span, |raw, r| async move {
            let is_repeated = r.context.as_ref().is_some_and(|context| context.is_retry_request);
            let mut response = raw.raw_compare_and_swap(r).await?;
            // The first attempt may have swapped, whatever value the key has by now.
            if is_repeated && !response.succeed {
                response.error = UNKNOWN_SWAP.into();
            }
            Ok(response)
        })
        .await
    }

    async fn kv_flush(&self, _: Request<FlushRequest>) -> Answer<FlushResponse> {
        Ok(Response::new(FlushResponse { errors: vec![no_pipelining()], ..Default::default() }))
    }

    async fn kv_buffer_batch_get(
        &self,
        _: Request<BufferBatchGetRequest>,
    ) -> Answer<BufferBatchGetResponse> {
        let error = Some(no_pipelining());
        Ok(Response::new(BufferBatchGetResponse { error, ..Default::default() }))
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
        impl<S: Storage> Commands for TikvService<S> {
            async fn run(&self, command: Cmd) -> Result<Answered, Status> {
                self.run_in(command, Call::default()).await
            }

            async fn run_in(&self, command: Cmd, call: Call) -> Result<Answered, Status> {
                match command {
                    $(Cmd::$command(request) => {
                        let answer = self.$call(call.request(request)).await?;
                        Ok(Answered::$command(answer.into_inner()))
                    })+
                    other => Err(unserved(&other)),
                }
            }
        }
    };
}

commands! {
    RawGet => raw_get,
    RawBatchGet => raw_batch_get,
    RawPut => raw_put,
    RawBatchPut => raw_batch_put,
    RawDelete => raw_delete,
    RawBatchDelete => raw_batch_delete,
    RawScan => raw_scan,
    RawDeleteRange => raw_delete_range,
    RawBatchScan => raw_batch_scan,
    Flush => kv_flush,
    BufferBatchGet => kv_buffer_batch_get,
}

#[cfg(test)]
mod tests;
