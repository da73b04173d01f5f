//! Communication with the scheduler: heartbeats of regions and of the store, operators, and ids for
//! splits.
//!
//! Nothing is remembered here, because lost messages are repeated. Leaders send heartbeats
//! regularly, and the store asks again for ids that did not arrive.

use std::mem::replace;
use std::time::Duration;

use proto::metapb::Store;
use proto::pdpb::{
    AskBatchSplitRequest, RegionHeartbeatRequest, ReportBatchSplitRequest, StoreHeartbeatRequest,
    StoreReport, StoreStats,
};
use raftkv::server::Input;
use raftkv::storage::Shortage;
use standalone::clock::{Clock as _, UnixSeconds};
use standalone::server::{Beats, CancellationToken, SystemClock, task, with_causes};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::{oneshot, watch};
use tokio::time::sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::cluster_clock::ClusterClock;
use super::driver::{Counts, Inputs, Order};
use super::identity::announce;
use super::pd::{Pd, PdError, RETRY_INTERVAL};
use super::space::Disk;
use crate::raftstore::ToScheduler;

/// The maximum number of reports that wait for the scheduler.
const MAX_QUEUED_REPORTS: usize = 4096;

/// The interval between two heartbeats of a store.
const STORE_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

/// The time that other stores need to connect to a new process. A leadership that moved here
/// earlier would leave its region without service until then.
const WARM_UP_DELAY: Duration = Duration::from_millis(1500);

/// The number of heartbeats without new counts after which the loop itself counts as stuck.
const HEARTBEATS_UNTIL_STUCK: u32 = 3;

/// The loop's queue to the scheduler.
pub(super) struct Reports {
    queue: Sender<ToScheduler>,
}

impl Reports {
    /// Starts the task that sends the reports. Must be called on a tokio runtime.
    pub(super) fn new(pd: Pd, inputs: Inputs) -> Self {
        let (queue, waiting) = channel(MAX_QUEUED_REPORTS);
        tokio::spawn(task(report(pd, waiting, inputs)));
        Reports { queue }
    }

    /// Queues a message, or drops it if the queue is full.
    pub(super) fn tell(&self, message: ToScheduler) {
        let _ = self.queue.try_send(message);
    }
}

/// Keeps a stream to the scheduler open until the store ends. Opens a new one after each failure.
async fn report(pd: Pd, mut waiting: Receiver<ToScheduler>, inputs: Inputs) {
    loop {
        match pd.with_this_leader(converse(&pd, &mut waiting, &inputs)).await {
            Ok(()) => return,
            Err(status) => {
                tracing::debug!(error = with_causes(&status), "the scheduler is unreachable");
            }
        }
        sleep(RETRY_INTERVAL).await;
        // These reports are outdated.
        while waiting.try_recv().is_ok() {}
    }
}

/// Exchanges messages on one stream. Returns `Ok` when the store ends.
async fn converse(
    pd: &Pd,
    waiting: &mut Receiver<ToScheduler>,
    inputs: &Inputs,
) -> Result<(), Status> {
    let (beats, stream) = channel::<RegionHeartbeatRequest>(MAX_QUEUED_REPORTS);
    #[expect(clippy::disallowed_methods, reason = "each order is checked")]
    let answer = pd.client().region_heartbeat(ReceiverStream::new(stream)).await?;
    let mut orders = answer.into_inner();
    let ended = || Status::unavailable("the stream ended");
    loop {
        tokio::select! {
            order = orders.message() => {
                let order = order?.ok_or_else(ended)?;
                let region = order.region_id;
                match pd.check(order) {
                    Ok(order) => inputs.put(Input::Word(Order::Operator(Box::new(order)))).await,
                    Err(why) => tracing::debug!(region, %why, "a report was refused"),
                }
            }
            message = waiting.recv() => match message {
                None => return Ok(()),
                Some(ToScheduler::Region(mut beat)) => {
                    beat.header = Some(pd.header());
                    beats.send(beat).await.map_err(|_| ended())?;
                }
                Some(ToScheduler::AskSplit(ask)) => {
                    tokio::spawn(task(ask_split(pd.clone(), ask, inputs.clone())));
                }
                Some(ToScheduler::ReportSplit(split)) => {
                    tokio::spawn(task(report_split(pd.clone(), split)));
                }
            },
        }
    }
}

async fn ask_split(pd: Pd, mut ask: AskBatchSplitRequest, inputs: Inputs) {
    ask.header = Some(pd.header());
    let Some(region) = ask.region.clone() else { return };
    match pd.call(async |client| client.ask_batch_split(ask).await).await {
        Ok(answer) => inputs.put(Input::Word(Order::SplitIds(Box::new(region), answer.ids))).await,
        Err(why) => tracing::debug!(region = region.id, %why, "no ids for a split"),
    }
}

async fn report_split(pd: Pd, mut split: ReportBatchSplitRequest) {
    split.header = Some(pd.header());
    if let Err(why) = pd.call(async |client| client.report_batch_split(split).await).await {
        // The heartbeats of the parts report the split, too.
        tracing::debug!(%why, "a split was not reported");
    }
}

/// Sends a heartbeat of this store every two seconds, with its size and its state. Sends one at
/// once when `stopping` is cancelled, so that the scheduler moves no leaders back. Never returns.
///
/// A scheduler that was restored from an older copy may not know the store. Then the store
/// announces itself again. The scheduler may also ask for a report of all peers, which the store
/// sends at once.
pub(super) async fn live(
    pd: Pd,
    store: Store,
    clock: ClusterClock,
    data: std::path::PathBuf,
    mut counts: watch::Receiver<Counts>,
    inputs: Inputs,
    stopping: CancellationToken,
) {
    let start_time = u32::try_from(SystemClock.now()).unwrap_or(u32::MAX);
    let (mut beats, mut is_stopping) =
        (Beats::new(CancellationToken::new(), STORE_HEARTBEAT_INTERVAL), false);
    let (mut silent_beats, mut was_unreachable) = (0, false);
    let mut was_off = false;
    let warm_at = tokio::time::Instant::now() + WARM_UP_DELAY;
    loop {
        tokio::select! {
            _ = beats.wait() => {}
            () = stopping.clone().cancelled_owned(), if !is_stopping => is_stopping = true,
        }
        // The loop reads the log and writes small commits itself, so the disk can block it.
        silent_beats = if matches!(counts.has_changed(), Ok(true)) { 0 } else { silent_beats + 1 };
        if silent_beats == HEARTBEATS_UNTIL_STUCK {
            tracing::error!("the store's loop is stuck, so other stores take over: check the disk");
        }
        let Counts {
            regions,
            sending_snapshots: sending,
            is_stuck,
            is_overloaded,
            shortage: level,
            reserve_bytes: reserve,
            unsplittable_region_id: unsplittable,
            unreached_store_id,
            lagging_store_id,
            ..
        } = *counts.borrow_and_update();
        // A capacity of 0 means that the size is unknown.
        let Disk { capacity, available } = Disk::measure(&data).unwrap_or_default();
        let clock_error_seconds = clock.error_seconds();
        if !replace(&mut was_off, clock_error_seconds != 0) && was_off {
            tracing::warn!(
                seconds_ahead = clock_error_seconds,
                "this machine's clock is off, so values expire by the other stores' clocks: set it"
            );
        }
        let stats = StoreStats {
            store_id: store.id,
            capacity,
            // The last margin belongs to the writes that the store has accepted already.
            available: if level == Some(Shortage::Full) { 0 } else { available },
            is_short_of_space: level.is_some(),
            reserve,
            used_size: used(&data),
            region_count: u32::try_from(regions).unwrap_or(u32::MAX),
            sending_snap_count: u32::try_from(sending).unwrap_or(u32::MAX),
            is_busy: is_stuck || silent_beats >= HEARTBEATS_UNTIL_STUCK,
            is_overloaded,
            // The protocol has no other field that means "give me no leaders".
            is_stopping: is_stopping || tokio::time::Instant::now() < warm_at,
            start_time,
            unsplittable_region: unsplittable.unwrap_or(0),
            unreached_store: unreached_store_id.unwrap_or(0),
            lagging_store: lagging_store_id.unwrap_or(0),
            clock: SystemClock.now(),
            clock_error_seconds,
            ..Default::default()
        };
        let sent_at = tokio::time::Instant::now();
        let sent = beat(&pd, &store, stats, &inputs).await;
        // The readings in a late answer would look like clocks that are behind.
        if let Ok(readings) = &sent
            && sent_at.elapsed() < STORE_HEARTBEAT_INTERVAL
        {
            clock.compare(readings);
        }
        let is_repeated = replace(&mut was_unreachable, matches!(sent, Err(PdError::Failed(_))));
        let (why, next) = match sent {
            Ok(_) => continue,
            Err(why @ PdError::Refused(_)) => (why, "tinykv ctl store"),
            Err(why @ PdError::Foreign { .. }) => (why, "tinykv ctl scheduler"),
            Err(_) if is_repeated => continue,
            Err(why) => {
                tracing::warn!(%why, "cannot reach the scheduler: check it and its log");
                continue;
            }
        };
        tracing::warn!(%why, "the scheduler refuses this store: see `{next}`");
    }
}

/// Sends one heartbeat, and does what the response asks for. Returns the other stores' clocks.
async fn beat(
    pd: &Pd,
    store: &Store,
    stats: StoreStats,
    inputs: &Inputs,
) -> Result<Vec<UnixSeconds>, PdError> {
    let send = |store_report| {
        let (header, stats) = (Some(pd.header()), Some(stats.clone()));
        let beat = StoreHeartbeatRequest { header, stats, store_report };
        pd.call(async move |client| client.store_heartbeat(beat).await)
    };
    let answer = match send(None).await {
        Err(why @ PdError::Refused(_)) => {
            tracing::warn!(%why, "the heartbeat was refused: the store announces itself again");
            announce(store, store.last_heartbeat, pd).await?;
            send(None).await?
        }
        answer => answer?,
    };
    if let Some(plan) = answer.recovery_plan {
        let (report, reported) = oneshot::channel();
        inputs.put(Input::Word(Order::Report(report))).await;
        // An error means that the store is ending.
        let Ok(report) = reported.await else { return Ok(answer.clocks) };
        send(Some(StoreReport { step: plan.step, ..report })).await?;
    }
    Ok(answer.clocks)
}

/// Returns the total size of the files in the store's folder, in bytes.
fn used(data: &std::path::Path) -> u64 {
    let files = std::fs::read_dir(data.join("store")).into_iter().flatten().flatten();
    files.filter_map(|file| file.metadata().ok()).map(|about| about.len()).sum()
}
