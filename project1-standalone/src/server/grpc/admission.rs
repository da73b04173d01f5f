//! Checks each request against the limits before it is decoded.
//!
//! [`Admission`] stands in front of the services of every port. For each message it
//!
//! 1. reads the length, and refuses more than [`MAX_REQUEST_LEN`];
//! 2. reserves that length in the connection's [`budget`](super::budget), and reads the bytes;
//! 3. counts the items of its lists, and refuses too many ([`weight`](super::weight));
//! 4. passes it on to tonic, which decodes it and calls the handler.
//!
//! A call with one request and one answer then holds its share of the budget until the client has
//! taken the answer. The handler of a stream takes one message at a time, so a stream holds room
//! for its largest message. BatchCommands has many calls in a message, and does these steps for
//! each of them; see [`batch`](super::batch).

use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::stream;
use http_body_util::BodyExt as _;
use tokio::sync::OwnedSemaphorePermit as Permit;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};

use super::budget::Budget;
use super::health::about_health;
use super::weight::{self, Shape, weigh};
use super::wire::{self, Incoming, PREFIX_LEN};
use super::{batch, expiry};
use crate::server::{GrpcService, MAX_REQUEST_LEN};

/// The calls that must not run twice. Their answers repeat each key of the request twice.
const SPLIT_METHOD_PATHS: [&str; 2] = ["/tikvpb.Tikv/SplitRegion", "/pdpb.PD/SplitRegions"];

/// A service whose requests are checked before they are decoded.
#[derive(Clone)]
pub(super) struct Admission<S>(pub(super) S);

impl<S: GrpcService> Service<http::Request<Body>> for Admission<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let path = request.uri().path();
        // No service decodes the request of an unknown method.
        let Some(method) = weight::method(path).filter(|_| path != batch::PATH) else {
            return Box::pin(self.0.call(request));
        };
        let budget = Budget::of(request.extensions());
        if method.is_streaming {
            let request = request.map(|body| checked_stream(body, method.request, budget));
            return Box::pin(self.0.call(request));
        }
        let answer = unary(self.0.clone(), request, method.request, budget);
        Box::pin(async move { Ok(answer.await.unwrap_or_else(Status::into_http)) })
    }
}

/// Returns the status of a request of `len` bytes, which is over [`MAX_REQUEST_LEN`].
pub(super) fn too_large(len: usize) -> Status {
    Status::out_of_range(format!(
        "the request is too large: it has {len} bytes, the limit is {MAX_REQUEST_LEN}: send less \
         at a time"
    ))
}

/// Returns the length of the next message, if there is one and it is within the limit.
async fn next_len(incoming: &mut Incoming) -> Result<Option<usize>, Status> {
    match incoming.next_len().await? {
        Some(len) if len > MAX_REQUEST_LEN => Err(too_large(len)),
        len => Ok(len),
    }
}

/// Answers a call with one request and one answer.
async fn unary<S: GrpcService>(
    service: S,
    request: http::Request<Body>,
    shape: Shape,
    budget: Budget,
) -> Result<http::Response<Body>, Status> {
    let (head, body) = request.into_parts();
    let mut incoming = Incoming::new(body);
    let len = next_len(&mut incoming).await?;
    let len = len.ok_or_else(|| Status::internal("the call has no request"))?;
    let received = Arc::new(budget.try_receive(len)?);
    let message = incoming.take(len).await?;
    if !incoming.has_ended().await? {
        return Err(Status::internal("the call has more than one request"));
    }
    let weight = weigh(shape, &message).await?;
    // With a length that no answer reaches, the first answer always fits.
    let covered = if SPLIT_METHOD_PATHS.contains(&head.uri.path()) { usize::MAX / 2 } else { len };
    let admitted = budget.admit(received, covered, weight).await;
    let warning = about_health(head.uri.path()).then(expiry::warning).flatten();
    let answer = admitted.run(move |call| {
        let chunks = vec![wire::prefix(len).into(), message.clone()];
        let body = wire::body(stream::iter([Ok(chunks)]));
        let mut request = http::Request::from_parts(head.clone(), body);
        request.extensions_mut().insert(call);
        encoded_answer(service.clone(), request)
    });
    let parts = answer.await?;
    let mut response = wire::response(stream::iter([Ok(wire::chunks(parts, admitted))]));
    // The service cannot add this, because only its message is kept.
    if let Some(warning) = warning.and_then(|text| text.parse().ok()) {
        response.headers_mut().insert(expiry::METADATA, warning);
    }
    Ok(response)
}

/// Calls the service, and returns the message of its answer.
async fn encoded_answer<S: GrpcService>(
    mut service: S,
    request: http::Request<Body>,
) -> Result<Bytes, Status> {
    let Ok(()) = poll_fn(|context| service.poll_ready(context)).await;
    let Ok(response) = service.call(request).await;
    if let Some(status) = Status::from_header_map(response.headers()) {
        return Err(status);
    }
    let body = response.into_body().collect().await?;
    if let Some(status) = body.trailers().and_then(Status::from_header_map)
        && status.code() != tonic::Code::Ok
    {
        return Err(status);
    }
    let bytes = body.to_bytes();
    Ok(bytes.slice(PREFIX_LEN.min(bytes.len())..))
}

/// Returns a body that passes on the messages of `body`, and fails at the first refused one.
fn checked_stream(body: Body, shape: Shape, budget: Budget) -> Body {
    let start = (Incoming::new(body), budget, None::<Permit>);
    wire::body(stream::try_unfold(start, move |(mut incoming, budget, mut room)| async move {
        let Some(len) = next_len(&mut incoming).await.inspect_err(log_refusal)? else {
            return Ok(None);
        };
        // tonic keeps the buffer of the largest message until the stream ends.
        if room.as_ref().is_none_or(|room| room.num_permits() < len) {
            drop(room);
            room = Some(budget.try_receive(len)?);
        }
        let message = incoming.take(len).await?;
        weigh(shape, &message).await.inspect_err(log_refusal)?;
        Ok(Some((vec![wire::prefix(len).into(), message], (incoming, budget, room))))
    }))
}

/// Logs a limit that has ended a stream, because some handlers end their answers without a status.
fn log_refusal(status: &Status) {
    if matches!(status.code(), tonic::Code::OutOfRange | tonic::Code::ResourceExhausted) {
        tracing::warn!("ended a stream: {}", status.message());
    }
}
