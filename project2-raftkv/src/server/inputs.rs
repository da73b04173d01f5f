//! The inputs of the loop: one bounded queue for all of them.

use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::raft_serverpb::RaftMessage;
use standalone::server::CancellationToken;
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{MissedTickBehavior, interval};

use crate::peer::Micros;
use crate::storage::Inbox;
use crate::store::Request;

/// The maximum number of inputs that wait for the loop. If the queue is full, senders wait.
const MAX_QUEUED_INPUTS: usize = 4096;

/// The length of a tick in microseconds.
pub const TICK: Micros = 50_000;

/// An input of the loop. `W` is a type for inputs that only one kind of store has, such as messages
/// about the disks of a fixed group.
#[derive(Debug)]
pub enum Input<W> {
    /// The time [`TICK`] has passed.
    Tick,
    /// A message from another store. Its sender was checked.
    Message(Box<RaftMessage>),
    /// A message from another store, with a part of a snapshot. The permit limits the memory for
    /// waiting parts.
    Part(Box<RaftMessage>, Bytes, OwnedSemaphorePermit),
    /// This store could not be reached.
    Unreachable(u64),
    /// The transfer of a snapshot has ended.
    SnapshotSent {
        /// The region of the snapshot.
        region: u64,
        /// The store that it was sent to.
        to: u64,
        /// True if the snapshot arrived.
        arrived: bool,
    },
    /// A request from a client, and the time when it arrived.
    Request(Request, Instant),
    /// An input for one kind of store; see `W`.
    Word(W),
    /// Shut down gracefully.
    Stop,
}

/// The sender of the loop's inputs. Clones use the same queue.
#[derive(Debug)]
pub struct Inputs<W>(Sender<Input<W>>);

// Not derived, because `derive` would require that `W` implements `Clone`.
impl<W> Clone for Inputs<W> {
    fn clone(&self) -> Self {
        Inputs(self.0.clone())
    }
}

impl<W: Send + 'static> Inputs<W> {
    /// Creates a queue, and returns both of its ends.
    pub fn new() -> (Self, Receiver<Input<W>>) {
        let (sender, receiver) = channel(MAX_QUEUED_INPUTS);
        (Inputs(sender), receiver)
    }

    /// Adds an input, and waits if the queue is full. After the end of the loop, inputs are
    /// dropped. The callbacks in them then report an unknown outcome.
    pub async fn put(&self, input: Input<W>) {
        let _ = self.0.send(input).await;
    }

    /// Sends ticks until `stop`. If the queue is full, ticks are skipped, because the loop is
    /// already late.
    pub async fn tick(self, stop: CancellationToken) {
        let mut interval = interval(Duration::from_micros(TICK));
        interval.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let stopped = stop.cancelled_owned();
        tokio::pin!(stopped);
        loop {
            tokio::select! {
                () = &mut stopped => return,
                _ = interval.tick() => {
                    let _ = self.0.try_send(Input::Tick);
                }
            }
        }
    }
}

impl<W: Send + 'static> Inbox for Inputs<W> {
    async fn send(&self, request: Request) {
        // The time is for metrics, and for the time limit of a write that waits in the backlog.
        self.put(Input::Request(request, Instant::now())).await;
    }
}
