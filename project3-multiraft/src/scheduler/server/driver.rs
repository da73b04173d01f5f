//! Runs the scheduler's [`Cluster`]: passes each call to it, saves its writes, and sends its orders.
//! `member` has the methods for a scheduler with several members.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use proto::pdpb::RegionHeartbeatResponse;
use standalone::server::{CancellationToken, SystemClock};
use tokio::sync::{Notify, mpsc, watch};
use tonic::Status;

use super::Disk;
use super::member::{Confirmation, Replicated};
use crate::scheduler::replicated::Needs;
use crate::scheduler::{Cluster, Millis};

/// The maximum time for which an incomplete answer is held. Clients wait for two seconds.
pub(crate) const INCOMPLETE_ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum time for which a request for ids is held after a restart. It is a little longer than
/// the cluster waits for a store that is down.
const ID_REQUEST_TIMEOUT: Duration = Duration::from_secs(35);

/// The maximum number of orders that wait for one store's stream. If the queue is full, orders are
/// dropped. They are sent again after the region's next report, or after a few seconds.
pub(crate) const MAX_QUEUED_ORDERS: usize = 1024;

/// The time on both clocks, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct Times {
    /// The time since the process started.
    pub uptime: Millis,
    /// The time since 1970.
    pub wall: Millis,
}

/// An item of a heartbeat stream to a store: an order, or the error that ends the stream.
pub type Order = Result<RegionHeartbeatResponse, Status>;

/// The place where the cluster's writes are saved.
pub(super) enum Persistence {
    Alone(Box<Cluster>, Disk),
    Replicated(Box<Replicated>),
}

pub(super) struct State {
    pub(super) persistence: Persistence,
    streams: BTreeMap<u64, mpsc::Sender<Order>>,
}

impl State {
    pub(super) fn send(&self, order: RegionHeartbeatResponse) {
        let store = order.target_peer.map_or(0, |peer| peer.store_id);
        if let Some(stream) = self.streams.get(&store) {
            // If the stream is full or closed, the order is sent again later.
            let _ = stream.try_send(Ok(order));
        }
    }
}

/// The owner of the cluster. See the module.
pub struct Driver {
    // A lock, since calls come from many tasks, and each must be one step. A call during a write
    // must not be answered from unsaved state. So a single scheduler holds the lock during the
    // fsync, which few calls need.
    state: Mutex<State>,
    change_count: watch::Sender<u64>,
    /// Wakes the loop of a member.
    pub(super) wake_member: Notify,
    stop: CancellationToken,
    /// The reason why the scheduler has stopped by itself. No answer leaves afterwards.
    pub(super) failure: OnceLock<String>,
    started_at: Instant,
    /// The number of timestamps that this process has handed out.
    issued_timestamps: AtomicU64,
}

impl Driver {
    /// Creates a driver whose uptime starts now. If saving fails, it triggers `stop`.
    pub(super) fn new(persistence: Persistence, stop: CancellationToken) -> Self {
        Driver {
            state: Mutex::new(State { persistence, streams: BTreeMap::new() }),
            change_count: watch::Sender::new(0),
            wake_member: Notify::new(),
            failure: OnceLock::new(),
            stop,
            // Only this outer layer reads the clock. The cluster gets the time since this moment.
            started_at: Instant::now(),
            issued_timestamps: AtomicU64::new(0),
        }
    }

    /// Ends the scheduler. `why` includes the next step.
    pub(super) fn fail(&self, why: &str) {
        self.failure.get_or_init(|| why.to_owned());
        self.stop.cancel();
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Calls the cluster. A single scheduler returns the answer after the data that it relies on is
    /// saved. One of several members returns at once, so its answer is good for display only.
    ///
    /// # Errors
    /// Unavailable: this member does not lead, or the disk has failed and the process will end.
    pub fn call<T>(&self, call: impl FnOnce(&mut Cluster, Times) -> T) -> Result<T, Status> {
        self.call_locked(&mut self.lock(), call)
    }

    fn call_locked<T>(
        &self,
        state: &mut State,
        call: impl FnOnce(&mut Cluster, Times) -> T,
    ) -> Result<T, Status> {
        if let Some(why) = self.failure.get() {
            return Err(Status::unavailable(why));
        }
        let (cluster, disk) = match &mut state.persistence {
            Persistence::Alone(cluster, disk) => (cluster, disk),
            Persistence::Replicated(replicated) => {
                self.wake_member.notify_one();
                return replicated.call(|cluster| call(cluster, self.times()));
            }
        };
        let answer = call(cluster, self.times());
        let (outbox, header) = (cluster.take_outbox(), cluster.header(None));
        if !outbox.writes.is_empty() {
            let save = || disk.save(&outbox.writes, outbox.must_sync);
            // An fsync takes milliseconds, so let the runtime move its other tasks to another
            // thread.
            let saved = if outbox.must_sync { tokio::task::block_in_place(save) } else { save() };
            if let Err(error) = saved {
                tracing::error!(%error, "cannot save, so the scheduler ends: check its disk");
                // The cluster is now ahead of its disk.
                self.fail("the disk has failed: free some space or repair it, then start the scheduler again");
                return Err(Status::unavailable(error.to_string()));
            }
        }
        for order in outbox.orders {
            state.send(RegionHeartbeatResponse { header: header.clone(), ..order });
        }
        Ok(answer)
    }

    /// Calls the cluster, and returns an answer that may be sent, however many members there are.
    ///
    /// # Errors
    /// As [`Driver::call`], or no majority has confirmed this leader. The call may have taken effect.
    pub(super) async fn answer<T>(
        &self,
        call: impl FnOnce(&mut Cluster, Times) -> T,
    ) -> Result<T, Status> {
        self.answer_after(Needs::AllWrites, call).await
    }

    /// Works like [`Driver::answer`], for an answer that relies on fewer writes.
    pub(super) async fn answer_after<T>(
        &self,
        needs: Needs,
        call: impl FnOnce(&mut Cluster, Times) -> T,
    ) -> Result<T, Status> {
        self.wait_for_leadership().await?;
        let (answer, confirmation) = {
            let mut state = self.lock();
            (self.call_locked(&mut state, call)?, Confirmation::of(&mut state.persistence, needs))
        };
        confirmation.wait(self.stop()).await.map(|()| answer)
    }

    /// Works like [`Driver::answer`], for calls that may change a held answer.
    pub(super) async fn inform<T>(
        &self,
        call: impl FnOnce(&mut Cluster, Times) -> T,
    ) -> Result<T, Status> {
        let answer = self.answer(call).await;
        self.change_count.send_modify(|news| *news += 1);
        answer
    }

    /// Works like [`Driver::call`], for calls that may change a held answer. All held requests then
    /// ask again.
    pub fn tell<T>(&self, call: impl FnOnce(&mut Cluster, Times) -> T) -> Result<T, Status> {
        let answer = self.call(call);
        self.change_count.send_modify(|news| *news += 1);
        answer
    }

    /// Asks until the answer is `complete`, or until [`INCOMPLETE_ANSWER_TIMEOUT`] has passed. Then
    /// returns the last answer.
    pub(crate) async fn hold<T>(
        &self,
        ask: impl Fn(&Cluster, Times) -> T,
        complete: impl Fn(&T) -> bool,
    ) -> Result<T, Status> {
        self.wait_for_leadership().await?;
        let mut news = self.change_count.subscribe();
        // Answers are held here, not in the cluster, which always answers at once.
        let deadline = tokio::time::Instant::now() + INCOMPLETE_ANSWER_TIMEOUT;
        loop {
            let answer = self.call(|cluster, times| ask(cluster, times))?;
            if complete(&answer) {
                return Ok(answer);
            }
            let told = tokio::time::timeout_at(deadline, news.changed()).await;
            if !matches!(told, Ok(Ok(()))) {
                return Ok(answer);
            }
        }
    }

    /// Waits until the cluster allocates ids. After a restart it first needs the stores' reports. A
    /// late answer is better for clients than an error. After [`ID_REQUEST_TIMEOUT`] this returns
    /// `Ok` in any case, and the cluster's own answer says which reports are missing.
    ///
    /// # Errors
    /// As [`Driver::call`], or the scheduler is shutting down.
    pub(crate) async fn wait_for_ids(&self) -> Result<(), Status> {
        let wait = self.wait_until(Cluster::gives_ids);
        tokio::time::timeout(ID_REQUEST_TIMEOUT, wait).await.unwrap_or(Ok(()))
    }

    /// Waits until the cluster allocates timestamps. There is no time limit: after an error, an
    /// official client would connect again and repeat its request at once.
    pub(crate) async fn wait_for_timestamps(&self) -> Result<(), Status> {
        self.wait_until(|cluster| cluster.gives_timestamps() || cluster.is_raw_only()).await
    }

    async fn wait_until(&self, ready: fn(&Cluster) -> bool) -> Result<(), Status> {
        self.wait_for_leadership().await?;
        let mut news = self.change_count.subscribe();
        while !self.call(|cluster, _| ready(cluster))? {
            tokio::select! {
                _ = news.changed() => {}
                () = self.stop.cancelled() => {
                    return Err(Status::unavailable("the scheduler is shutting down"));
                }
            }
        }
        Ok(())
    }

    /// Counts timestamps that are being sent.
    pub(super) fn count_timestamps(&self, count: u32) {
        self.issued_timestamps.fetch_add(count.into(), Ordering::Relaxed);
    }

    /// Returns the signal that ends the process.
    pub fn stop(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Returns the number of timestamps that this process has handed out.
    pub fn timestamps(&self) -> u64 {
        self.issued_timestamps.load(Ordering::Relaxed)
    }

    /// Sends the orders for this store to this stream from now on.
    pub(crate) fn connect(&self, store: u64, stream: &mpsc::Sender<Order>) {
        let mut state = self.lock();
        let known = state.streams.get(&store).is_some_and(|known| known.same_channel(stream));
        if !known {
            state.streams.insert(store, stream.clone());
        }
    }

    /// Removes a stream that has ended.
    pub(crate) fn disconnect(&self, stream: &mpsc::Sender<Order>) {
        self.lock().streams.retain(|_, known| !known.same_channel(stream));
    }

    pub(super) fn times(&self) -> Times {
        let uptime = u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        Times { uptime, wall: SystemClock.unix_millis() }
    }
}
