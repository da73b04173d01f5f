//! Timestamps in batches.
//!
//! While one request to the scheduler is on its way, the next callers queue up. The next request
//! then gets the timestamps for all of them. So even a thousand transactions per second need only
//! one request per round trip.

use std::time::Duration;

use multiraft::raftstore::server::Pd;
use proto::pdpb::TsoRequest;
use standalone::server::task;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use txn::TimeStamp;

/// The maximum number of queued callers. When the queue is full, further callers wait for a place.
const MAX_QUEUED_CALLERS: usize = 1024;

/// The maximum number of timestamps in one request, as in official clients.
const MAX_TIMESTAMPS_PER_REQUEST: usize = 64;

/// The time limit for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

type Place = oneshot::Sender<TimeStamp>;

/// A source of timestamps.
pub struct Tso(mpsc::Sender<Place>);

impl Tso {
    /// Starts the task that requests the timestamps. Call this on a tokio runtime. The task ends
    /// when the result is dropped.
    pub fn new(pd: Pd) -> Tso {
        let (queue, places) = mpsc::channel(MAX_QUEUED_CALLERS);
        tokio::spawn(task(serve(pd, places)));
        Tso(queue)
    }

    /// Returns a timestamp that is larger than all that were issued before this call, or `None` if
    /// the scheduler did not answer.
    pub async fn get(&self) -> Option<TimeStamp> {
        let (place, filled) = oneshot::channel();
        self.0.send(place).await.ok()?;
        filled.await.ok()
    }
}

async fn serve(pd: Pd, mut places: mpsc::Receiver<Place>) {
    while let Some(first) = places.recv().await {
        // If a request fails, its callers see their channel closed and decide whether to retry.
        if let Err(status) = pd.with_this_leader(converse(&pd, &mut places, first)).await {
            tracing::debug!(error = status.message(), "cannot get timestamps");
        }
    }
}

/// Uses one stream until it breaks or the source is dropped.
async fn converse(pd: &Pd, queue: &mut mpsc::Receiver<Place>, first: Place) -> Result<(), Status> {
    let (asks, stream) = mpsc::channel(1);
    #[expect(clippy::disallowed_methods, reason = "each answer is checked")]
    let mut answers = pd.client().tso(ReceiverStream::new(stream)).await?.into_inner();
    let ended = || Status::unavailable("the stream has ended");
    let mut places = vec![first];
    loop {
        while places.len() < MAX_TIMESTAMPS_PER_REQUEST
            && let Ok(place) = queue.try_recv()
        {
            places.push(place);
        }
        let count = u32::try_from(places.len()).unwrap_or(u32::MAX);
        let ask = TsoRequest { header: Some(pd.header()), count, ..Default::default() };
        asks.send(ask).await.map_err(|_| ended())?;
        let answer = timeout(ANSWER_TIMEOUT, answers.message()).await;
        let answer = answer.map_err(|_| Status::deadline_exceeded("no answer"))??;
        let largest = pd.check(answer.ok_or_else(ended)?)?.timestamp.ok_or_else(ended)?;
        let largest = (largest.physical.cast_unsigned() << 18) + largest.logical.cast_unsigned();
        // The response has the largest timestamp of the batch.
        for (behind, place) in (0..).zip(places.drain(..).rev()) {
            let _ = place.send(TimeStamp::new(largest - behind));
        }
        match queue.recv().await {
            Some(place) => places.push(place),
            None => return Ok(()),
        }
    }
}
