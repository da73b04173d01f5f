//! The link to one other store: two connections, with bounded queues in front.
//!
//! One connection is for entries, which may be megabytes long. The other one is for the messages
//! that keep or elect a leader. If they waited behind the entries, the members would hear no
//! heartbeat for too long, and would elect another leader.
//!
//! The responses to appends use that connection, too, or a quiet region's writes would wait for the
//! entries of all busy ones (R22). They have a queue and a stream of their own, because thousands of busy
//! regions would fill the queue of the heartbeats.
//!
//! Pings wait behind entries, too. So only the second connection can tell a dead store from a slow
//! link within seconds. So the two are opened together, and when one breaks, both are closed. The
//! messages that wait then are dropped. They are outdated, and Raft resends the necessary ones.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use proto::eraftpb::{Message, MessageType};
use proto::raft_serverpb::RaftMessage;
use proto::tikvpb::BatchRaftMessage;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::with_causes;
use tokio::sync::mpsc::{Sender, channel};
use tokio::time::sleep;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::endpoint::for_bulk_data;
use super::frames::Frames;
use super::inputs::Input;
use super::outage::Outage;
use super::transport::{Neighbours, SharedTransport, connect};
use super::waiting_appends::WaitingAppends;

/// The maximum number of messages that wait for a connection.
const MAX_QUEUED_MESSAGES: usize = 4096;

/// The maximum number of frames in transit on a connection. [`Frames`] limits their size.
const MAX_INFLIGHT_FRAMES: usize = 16;

/// The first and the longest pause between two attempts to connect.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Returns true for the messages that keep or elect a leader. They are small.
pub(super) fn is_for_leadership(message: &RaftMessage) -> bool {
    match message.message.as_ref().map(Message::msg_type) {
        Some(
            MessageType::MsgHeartbeat
            | MessageType::MsgHeartbeatResponse
            | MessageType::MsgRequestVote
            | MessageType::MsgRequestVoteResponse
            | MessageType::MsgRequestPreVote
            | MessageType::MsgRequestPreVoteResponse
            | MessageType::MsgTimeoutNow,
        ) => true,
        Some(_) => false,
        // A request to sleep must not overtake the heartbeat before it.
        None => message.extra_msg.is_some(),
    }
}

/// The sending ends of a link's queues.
pub(super) struct Link {
    leadership: Sender<RaftMessage>,
    acknowledgements: Sender<RaftMessage>,
    /// Entries, and everything else.
    entries: Sender<RaftMessage>,
    appends: WaitingAppends,
    outage: Arc<Mutex<Outage>>,
}

/// The receiving ends, and the state of the task that empties them.
pub(super) struct Courier<N: Neighbours> {
    shared: Arc<SharedTransport<N>>,
    store: u64,
    leadership: Frames,
    acknowledgements: Frames,
    entries: Frames,
    outage: Arc<Mutex<Outage>>,
    /// The pause before the next attempt to connect.
    pause: Duration,
}

impl Link {
    /// Creates the link to a store. Its messages leave while [`Courier::run`] runs.
    pub(super) fn new<N: Neighbours>(
        shared: Arc<SharedTransport<N>>,
        store: u64,
    ) -> (Link, Courier<N>) {
        let (leadership, waiting_for_leadership) = channel(MAX_QUEUED_MESSAGES);
        let (acknowledgements, waiting_acknowledgements) = channel(MAX_QUEUED_MESSAGES);
        let (entries, waiting_entries) = channel(MAX_QUEUED_MESSAGES);
        let courier = Courier {
            shared,
            store,
            leadership: Frames::new(waiting_for_leadership),
            acknowledgements: Frames::new(waiting_acknowledgements),
            entries: Frames::new(waiting_entries),
            outage: Arc::default(),
            pause: BACK_OFF.0,
        };
        let appends = courier.entries.appends.clone();
        (
            Link { leadership, acknowledgements, entries, appends, outage: courier.outage.clone() },
            courier,
        )
    }

    /// Adds a message to its queue, unless that is full or holds a copy of it.
    pub(super) fn send(&self, message: RaftMessage) {
        let queue = match message.message.as_ref().map(Message::msg_type) {
            _ if is_for_leadership(&message) => &self.leadership,
            Some(MessageType::MsgAppendResponse) => &self.acknowledgements,
            _ => &self.entries,
        };
        if let Ok(place) = queue.try_reserve()
            && self.appends.add(&message)
        {
            place.send(message);
        }
    }

    /// Returns true if the courier has given up, because the store does not exist.
    pub(super) fn is_closed(&self) -> bool {
        self.entries.is_closed()
    }

    /// Returns true if the store has been out of reach for a while, and messages for it are lost.
    pub(super) fn is_cut(&self) -> bool {
        self.outage.lock().is_cut(Instant::now())
    }

    /// Returns the ids of the peers that must get no further appends for now.
    pub(super) fn held_peers(&self) -> Vec<u64> {
        self.appends.held_peers()
    }
}

impl<N: Neighbours> Courier<N> {
    /// Delivers the messages, and reconnects as often as needed. Ends when the link is dropped, or
    /// the store does not exist.
    pub(super) async fn run(mut self) {
        let store = self.store;
        while let Err(status) = self.converse().await {
            let error = with_causes(&status);
            if self.outage.lock().fail(Instant::now()) {
                tracing::warn!(store, error, "cannot reach a store: check it, and the network");
            } else {
                tracing::debug!(store, error, "cannot reach a store");
            }
            if status.code() == Code::FailedPrecondition {
                self.shared.tell(self.shared.neighbours.rejected(status.message())).await;
            }
            self.shared.inputs.put(Input::Unreachable(store)).await;
            sleep(self.pause).await;
            self.pause = (self.pause * 2).min(BACK_OFF.1);
            if self.leadership.clear() + self.acknowledgements.clear() + self.entries.clear() > 0 {
                self.outage.lock().lose_messages(Instant::now());
            }
            if self.entries.is_closed() || status.code() == Code::NotFound {
                return;
            }
        }
    }

    /// Connects, introduces this store, and then sends messages until a connection breaks. Returns
    /// `Ok` if there will be no more messages.
    async fn converse(&mut self) -> Result<(), Status> {
        let (shared, store) = (&*self.shared, self.store);
        let endpoint = shared.endpoint_of(store).await?;
        let (mut for_leadership, for_entries) =
            tokio::try_join!(connect(endpoint.clone()), connect(for_bulk_data(endpoint)))?;
        for_leadership.raft(shared.on(store, tokio_stream::empty())).await?;
        self.pause = BACK_OFF.0;
        self.outage.lock().connect();
        shared.tell(shared.neighbours.admitted(store)).await;
        tokio::select! {
            end = send_frames(shared, store, for_leadership.clone(), &mut self.leadership) => end,
            end = send_frames(shared, store, for_leadership, &mut self.acknowledgements) => end,
            end = send_frames(shared, store, for_entries, &mut self.entries) => end,
        }
    }
}

/// Sends the frames of one queue, until the connection breaks or there will be no more.
async fn send_frames<N: Neighbours>(
    shared: &SharedTransport<N>,
    store: u64,
    mut client: TikvClient<Channel>,
    waiting: &mut Frames,
) -> Result<(), Status> {
    let (frames, stream) = channel::<BatchRaftMessage>(MAX_INFLIGHT_FRAMES);
    let appends = waiting.appends.clone();
    let stream = ReceiverStream::new(stream).map(move |frame| {
        frame.msgs.iter().for_each(|message| appends.remove(message));
        frame
    });
    let ended = || Status::unavailable("the stream ended");
    let feeding = async {
        while let Some(frame) = waiting.next().await {
            frames.send(frame).await.map_err(|_| ended())?;
        }
        Ok(())
    };
    tokio::select! {
        // The call knows why the stream has ended.
        biased;
        done = client.batch_raft(shared.on(store, stream)) => Err(done.err().unwrap_or_else(ended)),
        end = feeding => end,
    }
}

#[cfg(test)]
mod tests;
