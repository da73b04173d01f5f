//! Keeps a follower from sending the Rust client to a dead leader.
//!
//! A follower names its leader for a moment after that leader has died. The client caches the hint.
//! If it has never connected to that store, the connection fails, and the client keeps the hint
//! nevertheless. Rust then fails until that store returns, and Python reports writes that it has not
//! sent. Without a hint, both ask PD.
//!
//! A hint at a living leader stays, because it also works while PD is down.

use std::convert::Infallible;
use std::future::ready;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use prost::Message;
use proto::errorpb;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, http};
use tower::service_fn;

use super::{Probes, Remote, Sender};
use crate::server::GrpcService;
use crate::server::grpc::{BATCH_PATH, PREFIX_LEN, prefix};

/// The time limit for finding the leader's address. After it, the hint stays.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(400);

/// The field that all responses of a store have in common.
#[derive(Message)]
struct AnyResponse {
    #[prost(message, optional, tag = "1")]
    region_error: Option<errorpb::Error>,
}

/// Wraps a store's service for clients, so that the Rust client gets no hint at a dead store.
/// The store's Raft messages are the signs of life for `probes`.
pub fn with_checked_hints(
    service: impl GrpcService,
    remote: Remote,
    probes: Probes,
) -> impl GrpcService {
    service_fn(move |request: http::Request<Body>| -> BoxFuture<_, Infallible> {
        let is_stream = request.uri().path() == BATCH_PATH;
        let is_checked = Sender::of(request.headers()).is_tikv_client() && !is_stream;
        // Our services are always ready.
        let response = service.clone().call(request);
        if !is_checked {
            return Box::pin(response);
        }
        let (remote, probes) = (remote.clone(), probes.clone());
        Box::pin(async move {
            let Ok(response) = response.await;
            Ok(check(response, &remote, &probes).await.unwrap_or_else(Status::into_http))
        })
    })
}

async fn check(
    response: http::Response<Body>,
    remote: &Remote,
    probes: &Probes,
) -> Result<http::Response<Body>, Status> {
    let (head, body) = response.into_parts();
    let body = body.collect().await?;
    let trailers = body.trailers().cloned();
    let mut frame = body.to_bytes();
    if let Some(message) = without_dead_leader(&frame, remote, probes).await {
        frame = [prefix(message.len()), message].concat().into();
    }
    let body = Full::new(frame).with_trailers(ready(trailers.map(Ok)));
    Ok(http::Response::from_parts(head, Body::new(body)))
}

/// Returns the encoded response without its hint, or `None` if it needs no change.
async fn without_dead_leader(frame: &Bytes, remote: &Remote, probes: &Probes) -> Option<Vec<u8>> {
    let mut response = AnyResponse::decode(frame.get(PREFIX_LEN..)?).ok()?;
    let leader = response.region_error.as_mut()?.not_leader.as_mut()?.leader.take()?;
    let lookup = timeout(LOOKUP_TIMEOUT, remote.directory.endpoint_of(leader.store_id));
    let endpoint = lookup.await.ok()?.ok()?;
    let is_alive = probes.is_alive(endpoint.uri().authority()?.as_str()).await;
    (!is_alive).then(|| response.encode_to_vec())
}
