//! The metrics of a store for the page. Most are counters that only grow; the page computes rates
//! from them.

use std::time::Duration;

use prometheus::proto::MetricFamily;
use serde_json::{Value, json};
use tokio::time::timeout;
use txn::server::Watch;
use txn::server::measured::{CALLS, reads, writes};

use crate::http;

/// The path of a store's metrics.
pub(super) const PATH: &str = "/dashboard/numbers";

/// The metric for the duration of a commit to the Raft log.
const APPEND_METRIC: &str = "tikv_raftstore_append_log_duration_seconds";

/// The time limit for a store's answer. Without an answer, the store is drawn without metrics.
const METRICS_TIMEOUT: Duration = Duration::from_millis(700);

/// Returns the metrics of a store.
pub(super) async fn of(watch: &Watch) -> Value {
    let peers = watch.peers().await;
    let followers = peers.iter().filter(|peer| peer.leads).flat_map(|peer| {
        let others = peer.region.peers.iter().filter(|member| member.id != peer.me.id);
        others.map(|member| (member.id, peer.lag(member.id)))
    });
    let lags: Vec<(u64, Option<u64>)> = followers.collect();
    let metrics = watch.metrics();
    let family = |name: &str| metrics.iter().find(|family| family.name() == name);
    json!({
        "lag": lags.iter().filter_map(|(_, lag)| *lag).sum::<u64>(),
        "unknown_lags": lags.iter().filter(|(_, lag)| lag.is_none()).count(),
        // By peer, so that the page can show each follower of a region.
        "lags": lags,
        "serves": watch.serves(&peers),
        "certificate": standalone::server::expiry::warning(),
        "old_locks": watch.old_locks().await,
        "asleep": peers.iter().filter(|peer| peer.asleep).count(),
        "reads": histogram(family(CALLS), reads),
        "writes": histogram(family(CALLS), writes),
        "append": histogram(family(APPEND_METRIC), |_| true),
    })
}

/// Returns true if the store's disk does not finish a commit.
pub(super) fn is_stuck(watch: &Watch) -> bool {
    let metrics = watch.metrics();
    let stuck = metrics.iter().filter(|family| family.name() == "multiraft_disk_stuck");
    stuck.flat_map(MetricFamily::get_metric).any(|metric| metric.get_gauge().get_value() > 0.)
}

/// Returns the sum of a metric's histograms, for the labels that `wanted` accepts.
fn histogram(family: Option<&MetricFamily>, wanted: impl Fn(&str) -> bool) -> Value {
    let (mut count, mut sum, mut buckets) = (0, 0., Vec::<(f64, u64)>::new());
    for metric in family.map_or(&[][..], MetricFamily::get_metric) {
        let label = metric.get_label().first().map_or("", |label| label.value());
        if !wanted(label) {
            continue;
        }
        let one = metric.get_histogram();
        count += one.get_sample_count();
        sum += one.get_sample_sum();
        for (n, bucket) in one.get_bucket().iter().enumerate() {
            match buckets.get_mut(n) {
                Some((_, sum)) => *sum += bucket.cumulative_count(),
                None => buckets.push((bucket.upper_bound(), bucket.cumulative_count())),
            }
        }
    }
    json!({ "count": count, "sum": sum, "buckets": buckets })
}

/// Requests the metrics of the store with this status address.
pub(super) async fn ask(status_address: &str) -> Option<Value> {
    let asking = http::ask("GET", status_address, PATH, None);
    let told = timeout(METRICS_TIMEOUT, asking).await.ok()?.ok()?;
    serde_json::from_str(&told).ok()
}
