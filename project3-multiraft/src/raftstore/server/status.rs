//! Serves `/metrics` for Prometheus, and `/status` as JSON for people. Metrics have TiKV's names
//! where TiKV has them.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router};
use prometheus::{
    Histogram, HistogramOpts, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
    exponential_buckets,
};
use proto::eraftpb::Entry;
use proto::raft_serverpb::RaftLocalState;
use raftkv::log_store::{LogBatch, LogStore};
use serde_json::json;
use tokio::sync::watch;

use super::driver::Counts;
use crate::{failpoints, pages};

/// The metrics of the loop and its workers. Clones share them. Times are in seconds, sizes in
/// bytes.
#[derive(Clone)]
pub(super) struct Metrics {
    store_id: u64,
    registry: Registry,
    regions: IntGaugeVec,
    regions_by_sleep_state: IntGaugeVec,
    /// 1 while a commit is stuck, and 0 otherwise.
    pub(super) is_stuck: IntGauge,
    /// 1 while the ticks of the regions are slow.
    pub(super) has_slow_ticks: IntGauge,
    /// 1 while the store is short of space.
    pub(super) is_short_of_space: IntGauge,
    pub(super) disk_bytes: IntGaugeVec,
    /// The number of built snapshots that are kept, whether they are being sent or not.
    pub(super) built_snapshots: IntGauge,
    /// The time that a request has waited for the loop.
    pub(super) propose_wait_seconds: Histogram,
    /// The number of requests, by kind.
    pub(super) proposals: IntCounterVec,
    /// The time of a synced commit of the log.
    pub(super) log_append_seconds: Histogram,
    /// The time from a proposal to its commit.
    pub(super) proposal_commit_seconds: Histogram,
    /// The time of a commit of the data.
    pub(super) data_commit_seconds: Histogram,
    /// The time of a synced commit of the data.
    pub(super) data_sync_seconds: Histogram,
    /// The number of effects in a round.
    pub(super) effects_per_round: Histogram,
    /// The number of effects, by kind.
    pub(super) effects_by_kind: IntCounterVec,
    /// The number of snapshots under way, by direction.
    pub(super) snapshots_in_transit: IntGaugeVec,
    /// The time to build a snapshot.
    pub(super) snapshot_build_seconds: Histogram,
    /// The size of an installed snapshot.
    pub(super) snapshot_bytes: Histogram,
}

/// Creates metrics and registers them.
struct Registrar(Registry);

impl Registrar {
    fn histogram(&self, name: &str, help: &str, first: f64) -> prometheus::Result<Histogram> {
        // Twenty buckets, each twice as large as the one before. They cover 50 us to 26 s for
        // times, and 1 to about 500,000 for counts.
        let buckets = exponential_buckets(first, 2., 20)?;
        let histogram = Histogram::with_opts(HistogramOpts::new(name, help).buckets(buckets))?;
        self.0.register(Box::new(histogram.clone()))?;
        Ok(histogram)
    }

    fn gauge(&self, name: &str, help: &str, label: &str) -> prometheus::Result<IntGaugeVec> {
        let gauge = IntGaugeVec::new(Opts::new(name, help), &[label])?;
        self.0.register(Box::new(gauge.clone()))?;
        Ok(gauge)
    }

    fn counter(&self, name: &str, help: &str) -> prometheus::Result<IntCounterVec> {
        let counter = IntCounterVec::new(Opts::new(name, help), &["type"])?;
        self.0.register(Box::new(counter.clone()))?;
        Ok(counter)
    }
}

/// The upper bound of the first bucket for times, in seconds.
const FIRST_BUCKET_SECONDS: f64 = 0.000_05;

impl Metrics {
    pub(super) fn new(store: u64) -> prometheus::Result<Metrics> {
        let all = Registrar(Registry::new());
        let stuck = IntGauge::new("multiraft_disk_stuck", "1 while a commit is stuck.")?;
        all.0.register(Box::new(stuck.clone()))?;
        let overloaded = IntGauge::new("multiraft_overloaded", "1 while the ticks are slow.")?;
        all.0.register(Box::new(overloaded.clone()))?;
        let short = IntGauge::new("multiraft_disk_short", "1 while new values are refused.")?;
        all.0.register(Box::new(short.clone()))?;
        let built_snapshots =
            IntGauge::new("multiraft_snapshots_held", "Built snapshots that are kept.")?;
        all.0.register(Box::new(built_snapshots.clone()))?;
        Ok(Metrics {
            store_id: store,
            is_stuck: stuck,
            has_slow_ticks: overloaded,
            is_short_of_space: short,
            built_snapshots,
            disk_bytes: all.gauge("tikv_store_size_bytes", "Space on the disk.", "type")?,
            regions: all.gauge("tikv_raftstore_region_count", "Peers on this store.", "type")?,
            regions_by_sleep_state: all.gauge(
                "tikv_raftstore_hibernated_peer_state",
                "Peers that are asleep, and awake.",
                "state",
            )?,
            propose_wait_seconds: all.histogram(
                "tikv_raftstore_request_wait_time_duration_secs",
                "Time that a request waits for the loop.",
                FIRST_BUCKET_SECONDS,
            )?,
            proposals: all
                .counter("tikv_raftstore_proposal_total", "Requests that reached the loop.")?,
            log_append_seconds: all.histogram(
                "tikv_raftstore_append_log_duration_seconds",
                "Time of a log commit, fsync included.",
                FIRST_BUCKET_SECONDS,
            )?,
            proposal_commit_seconds: all.histogram(
                "tikv_raftstore_commit_log_duration_seconds",
                "Time from a proposal to its commit.",
                FIRST_BUCKET_SECONDS,
            )?,
            data_commit_seconds: all.histogram(
                "tikv_raftstore_apply_log_duration_seconds",
                "Time of a data commit.",
                FIRST_BUCKET_SECONDS,
            )?,
            data_sync_seconds: all.histogram(
                "multiraft_kv_flush_duration_seconds",
                "Time of a synced data commit.",
                FIRST_BUCKET_SECONDS,
            )?,
            effects_per_round: all.histogram(
                "multiraft_round_effects",
                "Effects in a round of the loop.",
                1.,
            )?,
            effects_by_kind: all.counter(
                "tikv_raftstore_raft_ready_handled_total",
                "Effects by kind: messages, log writes, data writes, snapshots.",
            )?,
            snapshots_in_transit: all.gauge(
                "tikv_raftstore_snapshot_traffic_total",
                "Snapshots under way.",
                "type",
            )?,
            snapshot_build_seconds: all.histogram(
                "tikv_snapshot_build_time_duration_secs",
                "Time to build a snapshot.",
                FIRST_BUCKET_SECONDS,
            )?,
            snapshot_bytes: all.histogram(
                "tikv_snapshot_size",
                "Size of an installed snapshot, in bytes.",
                1024.,
            )?,
            registry: all.0,
        })
    }

    /// Counts a snapshot that begins (`change` is 1) or ends (-1).
    pub(super) fn snapshot(&self, kind: &str, change: i64) {
        self.snapshots_in_transit.with_label_values(&[kind]).add(change);
    }

    /// Returns the registry with all metrics.
    pub(super) fn registry(&self) -> &Registry {
        &self.registry
    }
}

/// A log store that measures the time of its commits.
pub(super) struct Timed {
    pub(super) log: Arc<dyn LogStore>,
    pub(super) commit_seconds: Histogram,
}

impl LogStore for Timed {
    fn commit(&self, batch: &LogBatch) -> raftkv::Result<()> {
        failpoints::reached("raft_before_save");
        // Measure only synced commits: the others cost no fsync.
        let timer = batch.sync.then(|| self.commit_seconds.start_timer());
        self.log.commit(batch)?;
        drop(timer);
        failpoints::reached("raft_after_save");
        Ok(())
    }

    fn size(&self, region: u64) -> raftkv::Result<u64> {
        self.log.size(region)
    }

    fn reclaim(&self) -> raftkv::Result<Option<standalone::engine::Engine>> {
        self.log.reclaim()
    }

    fn state(&self, region: u64) -> raftkv::Result<Option<RaftLocalState>> {
        self.log.state(region)
    }

    fn entries(
        &self,
        region: u64,
        low: u64,
        high: u64,
        max_size: u64,
    ) -> raftkv::Result<Vec<Entry>> {
        self.log.entries(region, low, high, max_size)
    }
}

type StatusState = Arc<(Metrics, watch::Receiver<Counts>)>;

/// Returns the routes of the status server.
pub(super) fn router(metrics: Metrics, counts: watch::Receiver<Counts>) -> Router {
    Router::new()
        .route("/status", get(status))
        .route("/metrics", get(scrape))
        .with_state(Arc::new((metrics, counts)))
}

async fn status(State(seen): State<StatusState>) -> impl IntoResponse {
    let counts = *seen.1.borrow();
    Json(json!({
        "store": seen.0.store_id,
        "regions": counts.regions,
        "leaders": counts.leaders,
        "asleep": counts.sleeping_regions,
        "waiting_requests": counts.waiting_requests,
        "stuck": counts.is_stuck,
        "overloaded": counts.is_overloaded,
    }))
}

async fn scrape(
    State(seen): State<StatusState>,
) -> Result<impl IntoResponse, (StatusCode, String)> {
    let (metrics, counts) = (&seen.0, *seen.1.borrow());
    let set = |kind: &str, n: usize| {
        metrics.regions.with_label_values(&[kind]).set(i64::try_from(n).unwrap_or(i64::MAX));
    };
    set("region", counts.regions);
    set("leader", counts.leaders);
    let state = |state: &str, n: usize| {
        metrics
            .regions_by_sleep_state
            .with_label_values(&[state])
            .set(i64::try_from(n).unwrap_or(i64::MAX));
    };
    state("hibernated", counts.sleeping_regions);
    state("awaken", counts.regions - counts.sleeping_regions);
    let text = pages::metrics(&metrics.registry)
        .map_err(|e| (StatusCode::SERVICE_UNAVAILABLE, e.to_string()))?;
    Ok(([("content-type", "text/plain; version=0.0.4")], text))
}
