//! The content of the page, as one JSON value.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use multiraft::raftstore::PeerReport;
use multiraft::scheduler::server::{Driver, StoreStatus, Times};
use multiraft::scheduler::{Cluster, RegionInfo, StoreInfo};
use proto::metapb::{Peer, PeerRole, Region};
use proto::pdpb::{GetGcSafePointRequest, RequestHeader};
use serde::Serialize;
use serde_json::{Value, json};
use standalone::keys::TAIL_START;
use standalone::server::SystemClock;
use txn::TimeStamp;
use txn::mvcc::key;
use txn::server::{Slot, State, Watch};

use super::numbers;
use crate::gc::Collector;
use crate::show::show;

// The sizes of regions are in bytes here. The leaders report them, and the scheduler adds them up.

/// The maximum number of regions in a view. More would be unreadable.
const MAX_SHOWN_REGIONS: usize = 2_000;

/// The card of a store.
#[derive(Serialize)]
struct StoreView {
    #[serde(flatten)]
    status: StoreStatus,
    used_mib: Option<u64>,
    free_mib: Option<u64>,
    short_of_space: bool,
    numbers: Option<Value>,
    /// In a playground: whether the store runs, and otherwise `stopped` or `killed`.
    runs: Option<bool>,
    why: Option<&'static str>,
}

/// Returns the scheduler's state with the metrics of each store. Only a playground has `slots`.
pub(super) async fn of_cluster(
    driver: Arc<Driver>,
    collector: Arc<Collector>,
    slots: Vec<Slot>,
) -> Value {
    let pages = driver.call(|cluster, _| {
        let known = cluster.stores().filter(|info| !info.is_tombstone());
        known.map(|info| (info.id(), info.store.status_address.clone())).collect::<Vec<_>>()
    });
    let asked = pages.unwrap_or_default().into_iter().filter(|(_, address)| !address.is_empty());
    let asked = asked.map(|(id, address)| async move { (id, numbers::ask(&address).await) });
    let told: BTreeMap<u64, Value> =
        join_all(asked).await.into_iter().filter_map(|(id, told)| Some((id, told?))).collect();
    let timestamps = driver.timestamps();
    let mut view = driver
        .call(|cluster, times| cluster_view(cluster, times, &told, &slots, timestamps))
        .unwrap_or_else(|status| json!({ "error": status.message() }));
    view["certificate"] = standalone::server::expiry::warning().into();
    view["gc"] = of_gc(&driver, &collector);
    view["members"] = driver.describe_members().into();
    view
}

/// Returns the collector's status with the safe point, or null if the scheduler has failed.
pub(super) fn of_gc(driver: &Driver, collector: &Collector) -> Value {
    let mut view = collector.status();
    let view = driver.call(|cluster, times| {
        let header = Some(RequestHeader { cluster_id: cluster.id(), ..Default::default() });
        let answer = cluster.get_gc_safe_point(&GetGcSafePointRequest { header });
        let safe_point = TimeStamp::new(answer.safe_point);
        let age = times.wall.saturating_sub(safe_point.physical());
        view["cluster"] = cluster.id().to_string().into();
        view["safe_point"] = safe_point.to_string().into();
        view["age_ms"] = (!safe_point.is_zero()).then_some(age).into();
        view
    });
    view.unwrap_or_default()
}

fn cluster_view(
    cluster: &Cluster,
    times: Times,
    told: &BTreeMap<u64, Value>,
    slots: &[Slot],
    timestamps: u64,
) -> Value {
    let lags = lags(told);
    let mut regions: Vec<&RegionInfo> = cluster.regions().iter().collect();
    regions.sort_by(|a, b| a.region.start_key.cmp(&b.region.start_key));
    let regions = regions.into_iter().take(MAX_SHOWN_REGIONS).map(|info| {
        let peers = info.region.peers.iter().map(|peer| {
            let state = match () {
                () if info.is_down(peer.id) => "down",
                () if info.is_pending(peer.id) => "pending",
                () => "ok",
            };
            peer_view(peer, state, lags.get(&peer.id).copied())
        });
        region_view(&info.region, serving_store(info, told), Some(info.size >> 20), peers.collect())
    });
    let live = cluster.stores().filter(|info| !info.is_tombstone());
    let stores = live.map(|info| {
        let slot = slots.iter().find(|slot| slot.id == info.id());
        store_view(StoreStatus::of(cluster, info, times), info, told.get(&info.id()), slot)
    });
    let ended = cluster.operators().history().map(|ended| {
        json!({
            "operator": ended.operator.to_string(),
            "status": ended.status.as_str_name(),
            "reason": ended.reason,
            "at_ms": ended.at,
        })
    });
    json!({
        "from": "scheduler",
        "cluster": cluster.id().to_string(),
        "at_ms": SystemClock.unix_millis(),
        "regions": regions.collect::<Vec<_>>(),
        "stores": stores.collect::<Vec<_>>(),
        "operators": cluster.operators().running().map(ToString::to_string).collect::<Vec<_>>(),
        "ended": ended.collect::<Vec<_>>(),
        "tso": timestamps,
        "links": [],
        "bank": null,
    })
}

/// Returns the store that answers a region's reads, or 0. The scheduler keeps the last leader until
/// another one reports, so the stores' own word comes first.
fn serving_store(info: &RegionInfo, told: &BTreeMap<u64, Value>) -> u64 {
    let serves = |store: u64| told.get(&store)?["serves"][info.region.id.to_string()].as_bool();
    let last_leader = info.leader_store();
    let mut stores =
        [last_leader].into_iter().chain(info.region.peers.iter().map(|peer| peer.store_id));
    let unconfirmed = if serves(last_leader).is_none() { last_leader } else { 0 };
    stores.find(|&store| serves(store) == Some(true)).unwrap_or(unconfirmed)
}

/// Returns the number of regions that a store serves by its own word.
fn served_regions(numbers: &Value) -> Option<usize> {
    Some(numbers["serves"].as_object()?.values().filter(|serves| **serves == true).count())
}

fn store_view(
    status: StoreStatus,
    info: &StoreInfo,
    told: Option<&Value>,
    slot: Option<&Slot>,
) -> StoreView {
    let measured = info.stats.as_ref().filter(|stats| stats.capacity > 0);
    let leaders = told.and_then(served_regions).unwrap_or(status.leaders);
    StoreView {
        status: StoreStatus { leaders, ..status },
        used_mib: info.stats.as_ref().map(|stats| stats.used_size >> 20),
        free_mib: measured.map(|stats| stats.available >> 20),
        short_of_space: info.stats.as_ref().is_some_and(|stats| stats.is_short_of_space),
        numbers: told.cloned(),
        runs: slot.map(|slot| slot.state == State::Runs),
        why: slot.and_then(|slot| match slot.state {
            State::Runs => None,
            State::Stopped => Some("stopped"),
            State::Killed => Some("killed"),
        }),
    }
}

/// Returns the log lag of each follower, by peer, as reported by the leaders' stores.
fn lags(told: &BTreeMap<u64, Value>) -> BTreeMap<u64, u64> {
    let pairs = told.values().filter_map(|numbers| numbers["lags"].as_array()).flatten();
    pairs.filter_map(|pair| Some((pair[0].as_u64()?, pair[1].as_u64()?))).collect()
}

/// Returns the state of one store, with its own peers.
pub(super) async fn of_store(watch: Watch) -> Value {
    let mut peers = watch.peers().await;
    peers.retain(|peer| !peer.region.peers.is_empty());
    peers.sort_by(|a, b| a.region.start_key.cmp(&b.region.start_key));
    let regions: Vec<Value> = peers.iter().take(MAX_SHOWN_REGIONS).map(own_region).collect();
    let size: u64 = peers.iter().map(|peer| peer.size).sum();
    let status = StoreStatus {
        id: watch.store(),
        address: String::new(),
        state: "Up",
        health: "Alive".into(),
        stuck: numbers::is_stuck(&watch),
        silent_ms: None,
        regions: peers.len(),
        leaders: peers.iter().filter(|peer| peer.leads).count(),
        pending: 0,
        size_mib: size >> 20,
    };
    let store = StoreView {
        status,
        used_mib: None,
        free_mib: None,
        short_of_space: false,
        numbers: Some(numbers::of(&watch).await),
        runs: None,
        why: None,
    };
    json!({
        "from": format!("store {}", watch.store()),
        "cluster": null,
        "at_ms": SystemClock.unix_millis(),
        "regions": regions,
        "stores": [store],
        "operators": [],
        "ended": [],
        "tso": null,
        "links": [],
        "bank": null,
    })
}

fn own_region(report: &PeerReport) -> Value {
    let peers = report.region.peers.iter().map(|peer| peer_view(peer, "ok", report.lag(peer.id)));
    let leader = report.leader.map_or(0, |peer| peer.store_id);
    // A follower may not know the size.
    region_view(&report.region, leader, report.leads.then_some(report.size >> 20), peers.collect())
}

fn region_view(region: &Region, leader: u64, size_mib: Option<u64>, peers: Vec<Value>) -> Value {
    let epoch = region.region_epoch.unwrap_or_default();
    json!({
        "id": region.id,
        "start": bound(&region.start_key),
        "end": bound(&region.end_key),
        "tail": region.start_key >= TAIL_START[..] && region.end_key.is_empty(),
        "epoch": format!("{}:{}", epoch.conf_ver, epoch.version),
        "leader": leader,
        "size_mib": size_mib,
        "peers": peers,
    })
}

fn peer_view(peer: &Peer, state: &str, lag: Option<u64>) -> Value {
    json!({
        "id": peer.id,
        "store": peer.store_id,
        "role": if peer.role() == PeerRole::Learner { "learner" } else { "voter" },
        "state": state,
        "lag": lag,
    })
}

/// Returns the key that a region's bound encodes, or an empty string if there is no bound.
fn bound(position: &[u8]) -> String {
    match position {
        [] => String::new(),
        encoded => key::decode(encoded).map_or_else(|_| show(encoded), |(key, _)| show(&key)),
    }
}
