//! The regions that this store leads, and whether `max_ts` covers their earlier reads.
//!
//! A store that becomes the leader of a region has not served the reads of the previous leader. The
//! observer runs in the store's loop, before any message of the round is sent, and marks the region
//! as *unsynced*. A task then asks the scheduler for a timestamp, which is larger than that of
//! every earlier read. With this timestamp, the region is in sync.
//!
//! The task also asks for the GC safe point, for the same reason. The previous leader may have
//! collected garbage up to a safe point that this store does not know.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multiraft::raftstore::server::Pd;
use parking_lot::Mutex;
use proto::kvrpcpb::Context;
use proto::pdpb::{GetGcSafePointRequest, TsoRequest};
use raftkv::observer::{PeerObserver, PeerView};
use standalone::server::CancellationToken;
use tokio::sync::Notify;
use tokio::time::timeout;
use tonic::Status;

use super::remote_regions::insist;
use crate::{Concurrency, TimeStamp};

/// The time limit for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

/// The regions that a store leads. Clones share the state.
#[derive(Clone)]
pub(super) struct Leaderships {
    concurrency: Concurrency,
    // A mutex, because the loop writes and tasks read. It is held for a few map operations.
    state: Arc<Mutex<State>>,
    new_leadership: Arc<Notify>,
}

#[derive(Default)]
struct State {
    led: BTreeMap<u64, PeerView>,
    /// The regions that wait for a timestamp, with the term of the new leadership. At most one
    /// entry per region.
    terms_awaiting_timestamp: BTreeMap<u64, u64>,
}

impl Leaderships {
    /// Creates an empty list. Changes of leadership are reported to `concurrency`.
    pub(super) fn new(concurrency: Concurrency) -> Self {
        Leaderships { concurrency, state: Arc::default(), new_leadership: Arc::default() }
    }

    /// Returns the regions that this store leads, as far as it knows.
    pub(super) fn all(&self) -> Vec<PeerView> {
        self.state.lock().led.values().cloned().collect()
    }

    /// Returns a region if this store leads it.
    pub(super) fn get(&self, region: u64) -> Option<PeerView> {
        self.state.lock().led.get(&region).cloned()
    }

    /// Learns the scheduler's safe point and returns a new timestamp.
    async fn catch_up(&self, pd: &Pd) -> Result<TimeStamp, Status> {
        let known = safe_point(pd).await?;
        if let Err(error) = self.concurrency.learn_safe_point(known) {
            return Err(Status::unavailable(error.to_string()));
        }
        timestamp(pd).await
    }

    /// Brings new regions into sync, until the store stops.
    pub(super) async fn synchronise(self, pd: Pd, stop: CancellationToken) {
        let forever = async {
            loop {
                self.new_leadership.notified().await;
                let fresh = std::mem::take(&mut self.state.lock().terms_awaiting_timestamp);
                // The timestamp is requested now, after all these leaderships have begun.
                let ts = insist(|| self.catch_up(&pd)).await;
                for (region, term) in fresh {
                    self.concurrency.sync(region, term, ts);
                }
            }
        };
        tokio::select! {
            () = stop.cancelled_owned() => {}
            () = forever => {}
        }
    }
}

impl PeerObserver for Leaderships {
    fn changed(&mut self, view: &PeerView) {
        let region = &view.region;
        let mut state = self.state.lock();
        if !view.is_leader {
            state.led.remove(&region.id);
            return;
        }
        let before = state.led.insert(region.id, view.clone());
        if before.is_some_and(|before| before.term == view.term) {
            return;
        }
        // This comes first. `synchronise` may take a fresh region at any moment, and it would never
        // sync that region again after a late `unsync`.
        self.concurrency.unsync(region.id, view.term);
        state.terms_awaiting_timestamp.insert(region.id, view.term);
        self.new_leadership.notify_one();
    }
}

/// Returns the context for a request that this store sends to its own region.
pub(super) fn context(view: &PeerView) -> Context {
    Context {
        region_id: view.region.id,
        region_epoch: view.region.region_epoch,
        peer: Some(view.me),
        ..Default::default()
    }
}

/// Returns the scheduler's GC safe point, or 0 if there is none.
///
/// # Errors
/// The scheduler cannot be reached, or refuses the call.
pub(super) async fn safe_point(pd: &Pd) -> Result<TimeStamp, Status> {
    let ask = GetGcSafePointRequest { header: Some(pd.header()) };
    let asking = pd.call(async |client| client.get_gc_safe_point(ask).await);
    let late = |_| Status::deadline_exceeded("the scheduler does not answer");
    Ok(timeout(ATTEMPT_TIMEOUT, asking).await.map_err(late)??.safe_point.into())
}

/// Returns a timestamp that is larger than all that were issued before this call.
///
/// # Errors
/// The scheduler cannot be reached, or refuses the call.
pub async fn timestamp(pd: &Pd) -> Result<TimeStamp, Status> {
    let asking = async {
        let ask = TsoRequest { header: Some(pd.header()), count: 1, ..Default::default() };
        #[expect(clippy::disallowed_methods, reason = "the answer is checked")]
        let mut answers = pd.client().tso(tokio_stream::once(ask)).await?.into_inner();
        let answer = answers.message().await?.map(|answer| pd.check(answer)).transpose()?;
        answer.and_then(|answer| answer.timestamp).ok_or_else(|| {
            Status::unavailable("the scheduler has ended the stream without a timestamp")
        })
    };
    let late = |_| Status::deadline_exceeded("the scheduler does not answer");
    let ts = timeout(ATTEMPT_TIMEOUT, pd.with_this_leader(asking)).await.map_err(late)??;
    Ok(TimeStamp::new((ts.physical.cast_unsigned() << 18) + ts.logical.cast_unsigned()))
}
