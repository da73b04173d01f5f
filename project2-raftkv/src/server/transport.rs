//! The transport to other stores: a [`Link`] to each, and a connection for each snapshot.
//!
//! [`Transport::send`] never waits. A message is dropped if its queue is full or holds a copy of it,
//! or if its store cannot be reached. Raft resends the necessary ones. [`Neighbours`] knows the
//! address of each store and handles the introductions on a new connection.
//!
//! A snapshot may take any time, as long as its chunks move.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use proto::raft_serverpb::{RaftMessage, SnapshotChunk};
use proto::tikvpb::tikv_client::TikvClient;
use raftcore::HeldMembers;
use standalone::clock::UnixSeconds;
use standalone::server::{Security, task, with_causes};
use tokio::runtime::Handle;
use tokio::sync::mpsc::channel;
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::endpoint::{endpoint, for_bulk_data};
use super::inputs::{Input, Inputs};
use super::link::Link;
use super::service::RECEIVER_ID_METADATA_KEY;
use super::transfers::Transfers;
use crate::store::SnapStream;

/// The maximum number of a snapshot's chunks in transit.
const MAX_INFLIGHT_CHUNKS: usize = 4;

/// A snapshot is given up after a whole interval of this length in which no chunk has left.
const SNAPSHOT_STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Identifies the stores to each other, before they exchange messages.
pub trait Neighbours: Send + Sync + 'static {
    /// The input that reports these introductions to the store's loop; see [`Input`].
    type Word: Send + 'static;

    /// Returns the current address of a store. Called before each connection, because stores may
    /// move.
    ///
    /// # Errors
    /// The address is currently unknown. `NotFound` means that there is no such store. The
    /// transport then gives up, until there is a new message for this store.
    fn address_of(&self, store: u64) -> impl Future<Output = Result<String, Status>> + Send;

    /// Returns the endpoint of another store. By default, connections are not encrypted.
    ///
    /// # Errors
    /// The address is invalid.
    fn endpoint(&self, address: &str) -> Result<Endpoint, tonic::transport::Error> {
        endpoint(address, &Security::default())
    }

    /// Adds our identity to a request.
    fn introduce(&self, metadata: &mut MetadataMap);

    /// Returns the id of the store that sent a request, if it is accepted.
    ///
    /// # Errors
    /// The status for the other store. `FailedPrecondition` means that it will never be accepted.
    fn admit(&self, metadata: &MetadataMap) -> impl Future<Output = Result<u64, Status>> + Send;

    /// Called about once a second while messages of another store arrive.
    fn heard(&self, _store: u64) {}

    /// Called when another store has accepted us. Returns an input for the loop, if needed.
    fn admitted(&self, _store: u64) -> Option<Self::Word> {
        None
    }

    /// Called when another store will never accept us. Returns an input for the loop, if needed.
    fn rejected(&self, _why: &str) -> Option<Self::Word> {
        None
    }

    /// Returns a time that the clock of another store has reached, or the largest number if there
    /// are no other stores. Values that expire later stay on the disk. So one wrong clock destroys
    /// no data.
    fn confirmed_time(&self) -> UnixSeconds {
        0
    }
}

/// The transport to all other stores. Connections are created when they are needed.
pub struct Transport<N: Neighbours> {
    links: BTreeMap<u64, Link>,
    held: HeldMembers,
    shared: Arc<SharedTransport<N>>,
    runtime: Handle,
}

/// The shared state of all connections.
pub(super) struct SharedTransport<N: Neighbours> {
    pub(super) neighbours: N,
    pub(super) inputs: Inputs<N::Word>,
    transfers: Mutex<Transfers>,
}

impl<N: Neighbours> Transport<N> {
    /// Creates a transport. Call it on a tokio runtime, which will run its tasks. `held` is the set
    /// in the configuration of the store's nodes.
    pub fn new(neighbours: N, inputs: Inputs<N::Word>, held: HeldMembers) -> Self {
        let shared = Arc::new(SharedTransport { neighbours, inputs, transfers: Mutex::default() });
        Transport { links: BTreeMap::new(), held, shared, runtime: Handle::current() }
    }

    /// Returns the link to a store, and creates it if necessary. It reconnects as often as needed,
    /// until the transport is dropped or the store does not exist.
    pub(super) fn link(&mut self, to: u64) -> &Link {
        if self.links.get(&to).is_none_or(Link::is_closed) {
            // Remove closed links, so that messages with the ids of stores that do not exist
            // cannot fill the memory.
            self.links.retain(|_, link| !link.is_closed());
        }
        self.links.entry(to).or_insert_with(|| {
            let (link, courier) = Link::new(self.shared.clone(), to);
            self.runtime.spawn(task(courier.run()));
            link
        })
    }

    /// Sends a message, or drops it.
    pub(crate) fn send(&mut self, message: RaftMessage) {
        self.link(message.to_peer.map_or(0, |peer| peer.store_id)).send(message);
    }

    /// Holds the peers whose appends wait in a long queue, and releases the others.
    pub(super) fn tick(&self) {
        self.held.replace(self.links.values().flat_map(Link::held_peers).collect());
    }

    /// Returns a store whose messages have been lost for a while, because it is out of reach.
    pub(super) fn unreached_store(&self) -> Option<u64> {
        self.links.iter().find(|(_, link)| link.is_cut()).map(|(&store, _)| store)
    }

    /// Sends a snapshot on a separate stream, and reports the result to the loop. If the region's
    /// previous snapshot is still on its way to that store, its result counts for both.
    pub(crate) fn stream(&self, stream: SnapStream) {
        let (region, to) = (stream.message.region_id, stream.to_store());
        let shared = self.shared.clone();
        let begun = shared.transfers.lock().begin(to, region, Instant::now());
        let Some((pause, turns)) = begun else { return };
        self.runtime.spawn(task(async move {
            sleep(pause).await;
            let _turn = turns.acquire().await;
            let error = shared.send_snapshot(to, stream).await.err().map(|e| with_causes(&e));
            let arrived = error.is_none();
            tracing::info!(region, store = to, arrived, error, "snapshot sent");
            shared.transfers.lock().end(to, region, Instant::now());
            shared.inputs.put(Input::SnapshotSent { region, to, arrived }).await;
        }));
    }

    /// Returns the receiver of each snapshot that is being sent, in ascending order.
    pub(super) fn receivers(&self) -> Vec<u64> {
        self.shared.transfers.lock().receivers()
    }

    /// Returns a function for [`Neighbours::confirmed_time`].
    pub(super) fn confirmed_time(&self) -> impl Fn() -> UnixSeconds + Send + use<N> {
        let shared = self.shared.clone();
        move || shared.neighbours.confirmed_time()
    }
}

impl<N: Neighbours> SharedTransport<N> {
    /// Returns the endpoint at the current address of a store.
    pub(super) async fn endpoint_of(&self, store: u64) -> Result<Endpoint, Status> {
        let address = self.neighbours.address_of(store).await?;
        self.neighbours.endpoint(&address).map_err(|e| Status::invalid_argument(with_causes(&e)))
    }

    /// Creates a request to the store `to`, which names both stores.
    pub(super) fn on<T>(&self, to: u64, stream: T) -> Request<T> {
        let mut request = Request::new(stream);
        request.metadata_mut().insert(RECEIVER_ID_METADATA_KEY, to.into());
        self.neighbours.introduce(request.metadata_mut());
        request
    }

    pub(super) async fn tell(&self, word: Option<N::Word>) {
        if let Some(word) = word {
            self.inputs.put(Input::Word(word)).await;
        }
    }

    async fn send_snapshot(&self, to: u64, stream: SnapStream) -> Result<(), Status> {
        let mut client = connect(for_bulk_data(self.endpoint_of(to).await?)).await?;
        let (chunks, outgoing) = channel(MAX_INFLIGHT_CHUNKS);
        let reading = tokio::task::spawn_blocking(move || -> crate::Result<()> {
            let first = SnapshotChunk { message: Some(stream.message), ..Default::default() };
            let mut parts = stream.source.parts();
            let mut next = Some(first);
            while let Some(chunk) = next {
                // An error means that the receiver has disconnected. The call returns the reason.
                if chunks.blocking_send(chunk).is_err() {
                    return Ok(());
                }
                next = parts
                    .next_part()?
                    .map(|part| SnapshotChunk { message: None, data: part.encode().into() });
            }
            Ok(())
        });
        let has_moved = Arc::new(AtomicBool::new(false));
        let moves = has_moved.clone();
        let outgoing = ReceiverStream::new(outgoing).map(move |chunk| {
            moves.store(true, Ordering::Relaxed);
            chunk
        });
        let call = client.snapshot(self.on(to, outgoing));
        tokio::pin!(call);
        loop {
            match timeout(SNAPSHOT_STALL_TIMEOUT, &mut call).await {
                Ok(answer) => break drop(answer?),
                Err(_) if has_moved.swap(false, Ordering::Relaxed) => {}
                Err(_) => {
                    return Err(Status::deadline_exceeded("the store accepts no more chunks"));
                }
            }
        }
        let read = reading.await.map_err(|e| Status::internal(e.to_string()))?;
        read.map_err(|e| Status::internal(e.to_string()))
    }
}

/// Opens a connection to a store.
pub(super) async fn connect(endpoint: Endpoint) -> Result<TikvClient<Channel>, Status> {
    let failed = |e| Status::unavailable(format!("{}: {}", endpoint.uri(), with_causes(&e)));
    let channel = endpoint.connect().await.map_err(failed)?;
    Ok(TikvClient::new(channel).max_encoding_message_size(usize::MAX))
}

#[cfg(test)]
mod tests;
