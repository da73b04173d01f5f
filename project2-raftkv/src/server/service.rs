//! The calls between stores.
//!
//! On each stream, a store sends its identity, and [`Neighbours`] decides whether to accept it.
//! This proves nothing. It only prevents stores of different groups from talking to each other by
//! mistake.

use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::raft_serverpb::{Done, RaftMessage, SnapshotChunk};
use proto::tikvpb::BatchRaftMessage;
use proto::tikvpb::tikv_server::{Tikv, TikvServer};
use standalone::server::{CancellationToken, MAX_REQUEST_LEN};
use tokio::sync::Semaphore;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};

use super::inputs::{Input, Inputs};
use super::stages;
use super::transport::Neighbours;

/// The maximum number of snapshot parts that wait for the loop, from all stores together. They are
/// large, so they have a lower limit than other inputs.
const MAX_QUEUED_SNAPSHOT_PARTS: usize = 64;

/// The shortest time between two calls of [`Neighbours::heard`] for one stream.
const HEARD_INTERVAL: Duration = Duration::from_secs(1);

/// The service with the three calls of `tikvpb.Tikv` between stores. All other calls are for
/// clients.
pub struct StoreService<N: Neighbours> {
    neighbours: N,
    inputs: Inputs<N::Word>,
    snapshot_part_permits: Arc<Semaphore>,
    stop: CancellationToken,
}

/// Returns true if `path` is the path of a call between stores.
pub fn between_stores(path: &str) -> bool {
    matches!(path, "/tikvpb.Tikv/Raft" | "/tikvpb.Tikv/BatchRaft" | "/tikvpb.Tikv/Snapshot")
}

/// Returns a number from a request's metadata, such as the sender's id.
pub fn number(metadata: &MetadataMap, name: &str) -> Option<u64> {
    metadata.get(name)?.to_str().ok()?.parse().ok()
}

/// The name of the metadata with the id of the store that a call is meant for.
pub(super) const RECEIVER_ID_METADATA_KEY: &str = "raftkv-receiver";

/// Refuses a call that is meant for a store other than `me`, which had this address before.
///
/// # Errors
/// `Unavailable`: the caller looks up the address again.
pub fn check_receiver(metadata: &MetadataMap, me: u64) -> Result<(), Status> {
    match number(metadata, RECEIVER_ID_METADATA_KEY).filter(|&wanted| wanted != me) {
        Some(wanted) => {
            Err(Status::unavailable(format!("the address of store {wanted} belongs to store {me}")))
        }
        None => Ok(()),
    }
}

impl<N: Neighbours> StoreService<N> {
    /// Creates the service. It passes the messages of other stores to the loop, until `stop`.
    pub fn new(neighbours: N, inputs: Inputs<N::Word>, stop: CancellationToken) -> Self {
        StoreService {
            neighbours,
            inputs,
            snapshot_part_permits: Arc::new(Semaphore::new(MAX_QUEUED_SNAPSHOT_PARTS)),
            stop,
        }
    }

    /// Returns the service for tonic's server, with our limit for requests.
    pub fn into_server(self) -> TikvServer<Self> {
        TikvServer::new(self).max_decoding_message_size(MAX_REQUEST_LEN)
    }

    /// Returns the next item of a stream, or `None` at its end.
    async fn next<T>(&self, stream: &mut Streaming<T>) -> Result<Option<T>, Status> {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Status::unavailable("the store is going down")),
            next = stream.message() => next,
        }
    }

    /// Passes a message to the loop if its sender matches the connection.
    async fn hand_on(&self, from: u64, message: RaftMessage) {
        if sent_by(from, &message) && !stages::must_ignore(&message) {
            self.inputs.put(Input::Message(Box::new(message))).await;
        }
    }
}

fn sent_by(store: u64, message: &RaftMessage) -> bool {
    message.from_peer.is_some_and(|peer| peer.store_id == store)
}

#[tonic::async_trait]
impl<N: Neighbours> Tikv for StoreService<N> {
    async fn raft(
        &self,
        request: Request<Streaming<RaftMessage>>,
    ) -> Result<Response<Done>, Status> {
        let from = self.neighbours.admit(request.metadata()).await?;
        let mut stream = request.into_inner();
        while let Some(message) = self.next(&mut stream).await? {
            self.hand_on(from, message).await;
        }
        Ok(Response::new(Done {}))
    }

    async fn batch_raft(
        &self,
        request: Request<Streaming<BatchRaftMessage>>,
    ) -> Result<Response<Done>, Status> {
        let from = self.neighbours.admit(request.metadata()).await?;
        let mut stream = request.into_inner();
        let mut heard_at: Option<Instant> = None;
        while let Some(batch) = self.next(&mut stream).await? {
            if heard_at.is_none_or(|at| at.elapsed() >= HEARD_INTERVAL) {
                heard_at = Some(Instant::now());
                self.neighbours.heard(from);
            }
            for message in batch.msgs {
                self.hand_on(from, message).await;
            }
        }
        Ok(Response::new(Done {}))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<Done>, Status> {
        let from = self.neighbours.admit(request.metadata()).await?;
        let mut stream = request.into_inner();
        let mut announced = None;
        while let Some(chunk) = self.next(&mut stream).await? {
            if let Some(message) = chunk.message {
                announced = Some(message).filter(|message| sent_by(from, message));
            } else if let Some(message) = &announced {
                let closed = |_| Status::unavailable("the store is going down");
                let room =
                    self.snapshot_part_permits.clone().acquire_owned().await.map_err(closed)?;
                let part = Input::Part(Box::new(message.clone()), chunk.data, room);
                self.inputs.put(part).await;
            }
        }
        Ok(Response::new(Done {}))
    }
}
