//! BatchCommands: many calls over one stream, each answered as soon as it is done.
//!
//! The Go client sends all its calls in this way. It needs one HTTP/2 stream per connection instead
//! of one per call, and calls that are ready at the same time share a message (a *frame*). Each
//! answer has the number of its call. So a call that waits for a lock does not delay the calls
//! after it.
//!
//! Each command is handled like its unary call; see [`Commands`]. The stream is read and written as
//! bytes, so that each command is checked before it is decoded, and is refused alone. [`frame`]
//! splits a frame into commands, and [`refusal`] has the answers to commands that fail.
//!
//! # Bounds
//!
//! As many commands run at the same time as the connection's [`budget`](super::budget) allows,
//! which is about 4,000 small ones. Further ones stay unread until there is room, and HTTP/2's flow
//! control then stops the client.
//!
//! Answers share a frame only up to gRPC's usual message limit for clients
//! ([`CLIENT_MESSAGE_LEN`]). If the client refused a frame, the stream would end for all of its
//! calls. An answer above the limit is sent alone. As for a unary call, the client then needs a
//! higher limit.
//!
//! The stream ends when the client has ended its half and the last answer was sent, or when the
//! server stops. After an invalid frame it ends with a status, and the log has the reason.

mod frame;
mod refusal;

use std::convert::Infallible;
use std::future::{Future, ready};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use prost::encoding::{self, WireType, decode_key, decode_varint, encode_key, encode_varint};
use proto::tikvpb::batch_commands_request::{Request as Command, request::Cmd};
use proto::tikvpb::batch_commands_response::{Response, response::Cmd as Answered};
use proto::tikvpb::{
    BatchCommandsEmptyRequest, BatchCommandsEmptyResponse, BatchCommandsRequest,
    BatchCommandsResponse,
};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tonic::body::Body;
use tonic::codegen::{BoxStream, Service, http};
use tonic::{Code, Status, Streaming};

use super::admission::too_large;
use super::budget::{Admitted, Budget};
use super::weight::{self, weigh};
use super::wire::{self, Incoming, PREFIX_LEN};
use crate::raw::CLIENT_MESSAGE_LEN;
use crate::server::{Call, CancellationToken, GrpcService, MAX_REQUEST_LEN, ServiceRouter};
use refusal::Refusals;
pub use refusal::final_refusal;
pub(crate) use refusal::unserved;

/// The path of the method.
pub(in crate::server) const PATH: &str = "/tikvpb.Tikv/BatchCommands";

/// The maximum number of answers in one frame.
const MAX_ANSWERS_PER_FRAME: usize = 64;

/// The most bytes that an answer adds to its frame in addition to its content: two tags, two
/// lengths, and its number.
const FRAMING_BYTES: usize = 32;

/// The longest delay that an empty command can ask for.
const MAX_EMPTY_COMMAND_DELAY: Duration = Duration::from_secs(10);

/// A service whose calls can arrive as commands. Clones share the same service.
pub trait Commands: Clone + Send + Sync + 'static {
    /// Runs one command. The error is the status of its unary call, or [`unserved`].
    fn run(&self, command: Cmd) -> impl Future<Output = Result<Answered, Status>> + Send;

    /// Runs one command like [`Commands::run`], with a request that belongs to `call`.
    fn run_in(
        &self,
        command: Cmd,
        call: Call,
    ) -> impl Future<Output = Result<Answered, Status>> + Send {
        drop(call);
        self.run(command)
    }
}

/// Returns a service that answers BatchCommands with `commands`, and other calls with `server`. Its
/// streams end with `stop`.
pub fn with_commands<S: GrpcService, C: Commands>(
    server: S,
    commands: C,
    stop: CancellationToken,
) -> impl GrpcService {
    // Each call clones the whole service, so that must be cheap.
    ServiceRouter {
        takes: |path| path == PATH,
        first: Streams(Arc::new((commands, stop))),
        second: server,
    }
}

/// The service of the method BatchCommands.
#[derive(Clone)]
struct Streams<C>(Arc<(C, CancellationToken)>);

impl<C: Commands> Service<http::Request<Body>> for Streams<C> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = std::future::Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let ((service, stop), budget) = ((*self.0).clone(), Budget::of(request.extensions()));
        ready(Ok(wire::response(answer_frames(service, request.into_body(), budget, stop))))
    }
}

/// Returns the answers to a stream of commands. The stream ends with `stop`. Call this function on
/// a tokio runtime.
///
/// tonic has decoded these frames without a limit for their items. A server for a network uses
/// [`with_commands`] instead.
pub fn answer_commands<C: Commands>(
    service: C,
    commands: Streaming<BatchCommandsRequest>,
    stop: CancellationToken,
) -> BoxStream<BatchCommandsResponse> {
    let body =
        wire::body(commands.map_ok(|frame| wire::chunks(vec![frame.encode_to_vec().into()], ())));
    Box::pin(answer_frames(service, body, Budget::new(), stop).map(|chunks| {
        BatchCommandsResponse::decode(&chunks?.concat()[PREFIX_LEN..])
            .map_err(|error| Status::internal(error.to_string()))
    }))
}

/// Returns the chunks of each frame of answers.
fn answer_frames<C: Commands>(
    service: C,
    body: Body,
    budget: Budget,
    stop: CancellationToken,
) -> impl Stream<Item = Result<Vec<Bytes>, Status>> + Send + use<C> {
    // If this channel is full, an answer waits and keeps its share of the budget.
    let (done, answers) = mpsc::channel(MAX_ANSWERS_PER_FRAME);
    let reader = tokio::spawn(async move {
        tokio::select! {
            () = stop.cancelled_owned() => Ok(()),
            () = done.closed() => Ok(()),
            ended = take_in(Arc::new(service), Incoming::new(body), budget, &done) => ended,
        }
    });
    stream::try_unfold(
        Answers { done: answers, first_of_next_frame: None, command_reader: reader },
        async |mut answers| {
            if let Some(frame) = answers.frame().await {
                return Ok(Some((frame, answers)));
            }
            answers.command_reader.await.unwrap_or(Ok(())).map(|()| None)
        },
    )
}

/// The encoded answer to one command.
struct Answer {
    request_id: u64,
    /// The field of `BatchCommandsResponse.Response` and the parts of its content, if there is one.
    content: Option<(u32, Vec<Bytes>)>,
    /// Holds the command's share of the budget.
    admitted: Option<Admitted>,
}

/// The answers that wait to be sent.
struct Answers {
    done: mpsc::Receiver<Answer>,
    /// An answer that did not fit into the last frame.
    first_of_next_frame: Option<Answer>,
    /// The task that reads the commands. Its result is the status of the stream.
    command_reader: JoinHandle<Result<(), Status>>,
}

impl Answers {
    /// Returns the next frame, with all answers that are ready, up to the limits. Returns `None` if
    /// no command is running and none will come.
    async fn frame(&mut self) -> Option<Vec<Bytes>> {
        let mut next = match self.first_of_next_frame.take() {
            Some(held) => Some(held),
            None => Some(self.done.recv().await?),
        };
        let (mut parts, mut numbers, mut shares, mut bytes) = (vec![], vec![], vec![], 0);
        while let Some(answer) = next {
            let len: usize = answer.content.iter().flat_map(|(_, all)| all).map(Bytes::len).sum();
            bytes += len + FRAMING_BYTES;
            if bytes > CLIENT_MESSAGE_LEN && !numbers.is_empty() {
                self.first_of_next_frame = Some(answer);
                break;
            }
            parts.push(response_head(answer.content.as_ref().map(|(kind, _)| *kind), len));
            parts.extend(answer.content.into_iter().flat_map(|(_, all)| all));
            numbers.push(answer.request_id);
            shares.push(answer.admitted);
            next = if numbers.len() < MAX_ANSWERS_PER_FRAME {
                self.done.try_recv().ok()
            } else {
                None
            };
        }
        let mut request_ids = Vec::new();
        encoding::uint64::encode_packed(2, &numbers, &mut request_ids);
        parts.push(request_ids.into());
        Some(wire::chunks(parts, shares))
    }
}

/// Returns the bytes of a frame that precede an answer of this kind with `len` bytes.
fn response_head(kind: Option<u32>, len: usize) -> Bytes {
    let mut head = Vec::with_capacity(FRAMING_BYTES);
    let outer = kind.map_or(0, |kind| encoding::key_len(kind) + prost::length_delimiter_len(len));
    encode_key(1, WireType::LengthDelimited, &mut head);
    encode_varint((outer + len) as u64, &mut head);
    if let Some(kind) = kind {
        encode_key(kind, WireType::LengthDelimited, &mut head);
        encode_varint(len as u64, &mut head);
    }
    head.into()
}

/// Starts the commands of a stream, until it ends.
async fn take_in<C: Commands>(
    service: Arc<C>,
    mut incoming: Incoming,
    budget: Budget,
    done: &mpsc::Sender<Answer>,
) -> Result<(), Status> {
    let refusals = Arc::new(Refusals::default());
    while let Some(len) = incoming.next_len().await.inspect_err(log_end)? {
        let received = Arc::new(budget.receive(frame::memory(len)).await);
        let commands = frame::read(&mut incoming, len, MAX_REQUEST_LEN).await;
        for (number, frame::Command { kind, encoded }) in commands.inspect_err(log_end)? {
            let weighed = match encoded {
                Ok(encoded) => weigh(weight::command(), &encoded).await.map(|w| (encoded, w)),
                Err(len) if len > MAX_REQUEST_LEN => Err(too_large(len)),
                Err(_) => Err(refusal::crowded_out()),
            };
            let (encoded, weight) = match weighed {
                Ok(weighed) => weighed,
                Err(status) => {
                    let content = refusals.answer(kind, &status).map(|error| (kind, vec![error]));
                    // An error means that the client has disconnected.
                    let _ = done.send(Answer { request_id: number, content, admitted: None }).await;
                    continue;
                }
            };
            let admitted = budget.admit(received.clone(), encoded.len(), weight).await;
            let (service, done, refusals) = (service.clone(), done.clone(), refusals.clone());
            tokio::spawn(async move {
                let attempt = |call| Box::pin(run(service.clone(), kind, encoded.clone(), call));
                let parts = match admitted.run(attempt).await {
                    Ok(parts) => Some(parts),
                    Err(status) => refusals.answer(kind, &status).map(|error| vec![error]),
                };
                let content = parts.map(|parts| (kind, parts));
                let _ = done
                    .send(Answer { request_id: number, content, admitted: Some(admitted) })
                    .await;
            });
        }
    }
    Ok(())
}

/// Decodes a command of this kind, runs it, and returns its encoded answer.
async fn run<C: Commands>(
    service: Arc<C>,
    kind: u32,
    encoded: Bytes,
    call: Call,
) -> Result<Bytes, Status> {
    let invalid = |error: prost::DecodeError| Status::invalid_argument(error.to_string());
    let cmd = match Command::decode(encoded).map_err(invalid)?.cmd {
        Some(Cmd::Empty(request)) => wait(request).await,
        Some(command) => service.run_in(command, call).await?,
        None => return Err(refusal::unknown(kind)),
    };
    // The frame gets a new key and length, because pairs may follow this answer.
    let mut answer = Bytes::from(Response { cmd: Some(cmd) }.encode_to_vec());
    let (answered, _) = decode_key(&mut answer).map_err(invalid)?;
    decode_varint(&mut answer).map_err(invalid)?;
    if answered != kind {
        return Err(Status::internal("the command has several kinds"));
    }
    Ok(answer)
}

/// Logs why a stream ends, unless its client has disconnected.
fn log_end(status: &Status) {
    if std::error::Error::source(status).is_none() && status.code() != Code::Cancelled {
        tracing::warn!("ended a stream of commands: {}", status.message());
    }
}

/// Runs the empty command, with which clients measure the stream. It waits for the requested time,
/// but at most [`MAX_EMPTY_COMMAND_DELAY`].
async fn wait(request: BatchCommandsEmptyRequest) -> Answered {
    sleep(Duration::from_millis(request.delay_time).min(MAX_EMPTY_COMMAND_DELAY)).await;
    Answered::Empty(BatchCommandsEmptyResponse { test_id: request.test_id })
}
