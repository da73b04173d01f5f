//! The transport to other stores: two connections to each, with a bounded queue in front.
//!
//! One connection is for entries, which may be megabytes long. The other one is for the messages
//! that keep or elect a leader. If they waited behind the entries, the members would hear no
//! heartbeat for too long, and would elect another leader.
//!
//! [`Transport::send`] never waits. A message that does not fit into a store's queue, by its count
//! or by its bytes, is dropped. So are the messages that wait while a store cannot be reached. They
//! are outdated by then, and Raft resends the necessary ones. [`Neighbours`] knows the address of
//! each store and handles the introductions on a new connection.
//!
//! A snapshot has a connection of its own. It may take any time, as long as its chunks move.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use proto::eraftpb::{Message, MessageType};
use proto::raft_serverpb::{RaftMessage, SnapshotChunk};
use proto::tikvpb::BatchRaftMessage;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::clock::UnixSeconds;
use standalone::server::{Security, task, with_causes};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Sender, channel};
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};

use super::endpoint::{endpoint, for_bulk_data};
use super::frames::Frames;
use super::inputs::{Input, Inputs};
use super::queued_bytes::QueuedBytes;
use super::service::RECEIVER_ID_METADATA_KEY;
use super::transfers::Transfers;
use crate::store::SnapStream;

/// The maximum number of messages that wait for a store.
const MAX_QUEUED_MESSAGES: usize = 4096;

/// The maximum number of frames in transit to a store. [`Frames`] limits their size.
const MAX_INFLIGHT_FRAMES: usize = 16;

/// The maximum number of a snapshot's chunks in transit.
const MAX_INFLIGHT_CHUNKS: usize = 4;

/// The first and the longest pause between two attempts to connect.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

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

/// The purpose of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    /// Heartbeats and elections. These messages are small.
    Leadership,
    /// Entries, their acknowledgements, and everything else.
    Entries,
}

impl Lane {
    fn of(message: &RaftMessage) -> Lane {
        match message.message.as_ref().map(Message::msg_type) {
            Some(
                MessageType::MsgHeartbeat
                | MessageType::MsgHeartbeatResponse
                | MessageType::MsgRequestVote
                | MessageType::MsgRequestVoteResponse
                | MessageType::MsgRequestPreVote
                | MessageType::MsgRequestPreVoteResponse
                | MessageType::MsgTimeoutNow,
            ) => Lane::Leadership,
            // A request to sleep must not overtake the heartbeat before it.
            None if message.extra_msg.is_some() => Lane::Leadership,
            _ => Lane::Entries,
        }
    }
}

/// The sending end of a connection's queue.
struct Queue {
    messages: Sender<RaftMessage>,
    bytes: QueuedBytes,
}

/// The transport to all other stores. Connections are created when they are needed.
pub struct Transport<N: Neighbours> {
    queues: BTreeMap<(u64, Lane), Queue>,
    shared: Arc<SharedTransport<N>>,
    runtime: Handle,
}

/// The shared state of all connections.
struct SharedTransport<N: Neighbours> {
    neighbours: N,
    inputs: Inputs<N::Word>,
    transfers: Mutex<Transfers>,
}

impl<N: Neighbours> Transport<N> {
    /// Creates a transport. Call it on a tokio runtime, which will run its tasks.
    pub fn new(neighbours: N, inputs: Inputs<N::Word>) -> Self {
        let shared = Arc::new(SharedTransport { neighbours, inputs, transfers: Mutex::default() });
        Transport { queues: BTreeMap::new(), shared, runtime: Handle::current() }
    }

    /// Returns the queue for entries to a store, and creates it if necessary. Its task reconnects
    /// as often as needed, until the transport is dropped or the store does not exist.
    pub fn way(&mut self, to: u64) -> &Sender<RaftMessage> {
        &self.lane(to, Lane::Entries).messages
    }

    fn lane(&mut self, to: u64, lane: Lane) -> &Queue {
        if !self.queues.contains_key(&(to, lane)) {
            // Remove closed queues, so that messages with the ids of stores that do not exist
            // cannot fill the memory.
            self.queues.retain(|_, queue| !queue.messages.is_closed());
        }
        self.queues.entry((to, lane)).or_insert_with(|| {
            let (messages, waiting) = channel(MAX_QUEUED_MESSAGES);
            let frames = Frames::new(waiting);
            let bytes = frames.queued_bytes.clone();
            self.runtime.spawn(task(self.shared.clone().deliver(to, frames)));
            Queue { messages, bytes }
        })
    }

    /// Sends a message, or drops it if the queue is full.
    pub fn send(&mut self, message: RaftMessage) {
        let to = message.to_peer.map_or(0, |peer| peer.store_id);
        let lane = Lane::of(&message);
        let queue = self.lane(to, lane);
        if queue.messages.is_closed() {
            // The task has given up. The next message creates a new queue.
            self.queues.remove(&(to, lane));
        } else if let Ok(place) = queue.messages.try_reserve()
            && queue.bytes.add(&message)
        {
            place.send(message);
        } else {
            tracing::trace!(store = to, "the queue is full: dropped a message");
        }
    }

    /// Sends a snapshot on a separate stream, and reports the result to the loop. If the region's
    /// previous snapshot is still on its way to that store, its result counts for both.
    pub fn stream(&self, stream: SnapStream) {
        let (region, to) = (stream.message.region_id, stream.to_store());
        let shared = self.shared.clone();
        let begun = shared.transfers().begin(to, region, Instant::now());
        let Some((pause, turns)) = begun else { return };
        self.runtime.spawn(task(async move {
            sleep(pause).await;
            let _turn = turns.acquire().await;
            let error = shared.send_snapshot(to, stream).await.err().map(|e| with_causes(&e));
            let arrived = error.is_none();
            tracing::info!(region, store = to, arrived, error, "snapshot sent");
            shared.transfers().end(to, region, Instant::now());
            shared.inputs.put(Input::SnapshotSent { region, to, arrived }).await;
        }));
    }

    /// Returns the receiver of each snapshot that is being sent, in ascending order.
    pub(super) fn receivers(&self) -> Vec<u64> {
        self.shared.transfers().receivers()
    }

    /// Returns a function for [`Neighbours::confirmed_time`].
    pub(super) fn confirmed_time(&self) -> impl Fn() -> UnixSeconds + Send + use<N> {
        let shared = self.shared.clone();
        move || shared.neighbours.confirmed_time()
    }
}

impl<N: Neighbours> SharedTransport<N> {
    fn transfers(&self) -> MutexGuard<'_, Transfers> {
        self.transfers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn connect(
        &self,
        store: u64,
        adjust: fn(Endpoint) -> Endpoint,
    ) -> Result<TikvClient<Channel>, Status> {
        let address = self.neighbours.address_of(store).await?;
        let endpoint = self.neighbours.endpoint(&address);
        let endpoint = adjust(endpoint.map_err(|e| Status::invalid_argument(with_causes(&e)))?);
        let failed = |e| Status::unavailable(format!("{address}: {}", with_causes(&e)));
        let channel = endpoint.connect().await.map_err(failed)?;
        Ok(TikvClient::new(channel).max_encoding_message_size(usize::MAX))
    }

    fn on<T>(&self, to: u64, stream: T) -> Request<T> {
        let mut request = Request::new(stream);
        request.metadata_mut().insert(RECEIVER_ID_METADATA_KEY, to.into());
        self.neighbours.introduce(request.metadata_mut());
        request
    }

    async fn tell(&self, word: Option<N::Word>) {
        if let Some(word) = word {
            self.inputs.put(Input::Word(word)).await;
        }
    }

    /// Delivers the messages to a store, and reconnects as often as needed.
    async fn deliver(self: Arc<Self>, store: u64, mut waiting: Frames) {
        let (mut pause, mut has_warned) = (BACK_OFF.0, false);
        while let Err(status) = self.converse(store, &mut waiting, &mut pause).await {
            // Warn once for each outage that lasts for more than a moment.
            let (error, lasts) = (with_causes(&status), pause == BACK_OFF.1);
            if lasts && !has_warned {
                tracing::warn!(store, error, "cannot reach a store: check it and its log");
            } else {
                tracing::debug!(store, error, "cannot reach a store");
            }
            has_warned = lasts;
            if status.code() == Code::FailedPrecondition {
                self.tell(self.neighbours.rejected(status.message())).await;
            }
            self.inputs.put(Input::Unreachable(store)).await;
            sleep(pause).await;
            pause = (pause * 2).min(BACK_OFF.1);
            // The waiting messages are outdated now.
            let more = waiting.clear();
            if !more || status.code() == Code::NotFound {
                return;
            }
        }
    }

    /// Uses one connection: introduces this store, and then sends messages until the connection
    /// breaks. Returns `Ok` if there will be no more messages.
    async fn converse(
        &self,
        store: u64,
        waiting: &mut Frames,
        pause: &mut Duration,
    ) -> Result<(), Status> {
        let mut client = self.connect(store, |endpoint| endpoint).await?;
        client.raft(self.on(store, tokio_stream::empty())).await?;
        *pause = BACK_OFF.0;
        self.tell(self.neighbours.admitted(store)).await;

        let (frames, stream) = channel::<BatchRaftMessage>(MAX_INFLIGHT_FRAMES);
        let queued_bytes = waiting.queued_bytes.clone();
        let stream = ReceiverStream::new(stream).map(move |frame| {
            frame.msgs.iter().for_each(|message| queued_bytes.remove(message));
            frame
        });
        let call = client.batch_raft(self.on(store, stream));
        tokio::pin!(call);
        let ended = || Status::unavailable("the stream ended");
        loop {
            let frame = tokio::select! {
                done = &mut call => return Err(done.err().unwrap_or_else(ended)),
                frame = waiting.next() => frame,
            };
            let Some(frame) = frame else { return Ok(()) };
            tokio::select! {
                done = &mut call => return Err(done.err().unwrap_or_else(ended)),
                sent = frames.send(frame) => sent.map_err(|_| ended())?,
            }
        }
    }

    async fn send_snapshot(&self, to: u64, stream: SnapStream) -> Result<(), Status> {
        let mut client = self.connect(to, for_bulk_data).await?;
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

#[cfg(test)]
mod tests;
