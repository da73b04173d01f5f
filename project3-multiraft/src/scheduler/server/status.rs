//! HTTP pages: `/status` as JSON for people, `/metrics` for Prometheus, and commands for
//! administrators. The commands empty stores, and change the members and leaders of regions.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::http::header::ORIGIN;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use prometheus::{IntGauge, IntGaugeVec, Opts, Registry};
use serde::Serialize;
use serde_json::{Value, json};

use super::driver::{Driver, Times};
use super::roll_call::check_removal;
use crate::pages;
use crate::scheduler::{Change, Cluster, Kind, StoreInfo};

/// Returns all routes.
pub fn router(driver: Arc<Driver>) -> Router {
    Router::new()
        .route("/status", get(status))
        .route("/metrics", get(metrics))
        .merge(orders())
        .with_state(driver)
}

/// Returns the route `/members`: the addresses of the scheduler at `own_address`, and of the members
/// that it knows. They tell a cluster from its clone, and need no leader.
pub(super) fn members(driver: Arc<Driver>, own_address: &str) -> Router {
    let own_address = own_address.to_owned();
    let list = async move || {
        let voters = driver.member(|m| m.voters().map(|(_, address)| address.to_owned()).collect());
        let mut addresses: BTreeSet<String> = voters.unwrap_or_default();
        addresses.insert(own_address);
        Json(addresses)
    };
    Router::new().route("/members", get(list))
}

/// Returns the routes that change something. Any program that reaches the address may use them, but
/// web pages may not. Browsers send an `Origin` header with a page's POST requests, and
/// command-line tools do not.
fn orders() -> Router<Arc<Driver>> {
    Router::new()
        .route("/stores/{id}/remove", post(remove))
        .route("/stores/{id}/restore", post(restore))
        .route("/regions/{id}/{what}/{store}", post(plan))
        .route("/members/{address}/remove", post(remove_member))
        .layer(from_fn(no_browser))
}

async fn no_browser(request: Request, next: Next) -> Response {
    if request.headers().contains_key(ORIGIN) {
        let text = "web pages may not send commands to the scheduler: use `tinykv ctl`\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    next.run(request).await
}

type Page = Result<Response, (StatusCode, String)>;

fn failed(error: &impl ToString) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{}\n", error.to_string()))
}

async fn status(State(driver): State<Arc<Driver>>) -> Page {
    let mut told =
        driver.call(|cluster, times| as_json(cluster, times)).map_err(|e| failed(&e.message()))?;
    told["members"] = driver.describe_members().into();
    Ok(Json(told).into_response())
}

async fn metrics(State(driver): State<Arc<Driver>>) -> Page {
    let registry = match driver.call(|cluster, times| gauges(cluster, times)) {
        Ok(registry) => registry,
        // A follower is up, but has no cluster to measure.
        Err(_) if driver.member(|_| ()).is_some() => Ok(Registry::new()),
        Err(status) => return Err(failed(&status.message())),
    };
    let registry = registry.and_then(|all| with_members(all, &driver));
    let text = registry.and_then(|all| pages::metrics(&all)).map_err(|e| failed(&e))?;
    Ok(([("content-type", "text/plain; version=0.0.4")], text).into_response())
}

async fn remove(State(driver): State<Arc<Driver>>, Path(store): Path<u64>) -> Page {
    // Before the stores have reported, a store with peers may look empty and become a tombstone.
    driver.wait_for_ids().await.map_err(|e| failed(&e.message()))?;
    driver.roll_call().await.map_err(|e| failed(&e.message()))?;
    change(driver.inform(|cluster, _| cluster.remove_store(store)).await)
}

async fn restore(State(driver): State<Arc<Driver>>, Path(store): Path<u64>) -> Page {
    change(driver.inform(|cluster, _| cluster.restore_store(store)).await)
}

async fn remove_member(State(driver): State<Arc<Driver>>, Path(address): Path<String>) -> Page {
    let done = driver.remove_member(&address).await.map_err(|e| failed(&e.message()))?;
    done.map(|()| "done\n".into_response()).map_err(|why| (StatusCode::BAD_REQUEST, why + "\n"))
}

/// Starts an operator for one region: `add-peer`, `remove-peer` or `transfer-leader`, each with a
/// store.
async fn plan(
    State(driver): State<Arc<Driver>>,
    Path((region, what, store)): Path<(u64, String, u64)>,
) -> Page {
    let change = match what.as_str() {
        "add-peer" => Change::Add { to: store },
        "remove-peer" => Change::Remove { from: store },
        "transfer-leader" => Change::Transfer { to: store },
        _ => {
            return Err((
                StatusCode::NOT_FOUND,
                format!(
                    "`{what}` is not a command for a region: use `add-peer`, `remove-peer` or \
             `transfer-leader`\n"
                ),
            ));
        }
    };
    let working = match change {
        Change::Remove { .. } => Some(driver.roll_call().await.map_err(|e| failed(&e.message()))?),
        _ => None,
    };
    let taken = driver.inform(|cluster, times| {
        if let Some(working) = &working {
            check_removal(cluster, region, store, working)?;
        }
        cluster.admin(region, vec![change], times.uptime)
    });
    match taken.await.map_err(|e| failed(&e.message()))? {
        Ok(()) => Ok("accepted\n".into_response()),
        Err(why) => Err((StatusCode::BAD_REQUEST, format!("{why}\n"))),
    }
}

fn change(done: Result<Result<(), proto::pdpb::Error>, tonic::Status>) -> Page {
    match done.map_err(|e| failed(&e.message()))? {
        Ok(()) => Ok("done\n".into_response()),
        Err(error) => Err((StatusCode::BAD_REQUEST, error.message + "\n")),
    }
}

/// The state of a store, as `/status` and the dashboard show it.
#[derive(Debug, Serialize)]
pub struct StoreStatus {
    pub id: u64,
    pub address: String,
    /// `Up`, `Offline` while it is being removed, or `Tombstone`.
    pub state: &'static str,
    /// `Alive`, `Disconnected` or `Down`.
    pub health: String,
    /// True if its disk does not finish a commit.
    pub stuck: bool,
    /// The time since its last heartbeat. A store's own page has none.
    pub silent_ms: Option<u64>,
    /// The numbers of its peers: of all, of the leaders, and of those that are catching up.
    pub regions: usize,
    pub leaders: usize,
    pub pending: usize,
    pub size_mib: u64,
}

impl StoreStatus {
    /// Returns what the scheduler knows about a store.
    pub fn of(cluster: &Cluster, info: &StoreInfo, times: Times) -> Self {
        let regions = cluster.regions().on_store(info.id()).cloned().unwrap_or_default();
        StoreStatus {
            id: info.id(),
            address: info.store.address.clone(),
            state: info.store.state().as_str_name(),
            health: format!("{:?}", info.health(times.uptime, cluster.config())),
            stuck: info.stats.as_ref().is_some_and(|stats| stats.is_busy),
            silent_ms: Some(times.uptime.saturating_sub(info.heard)),
            regions: regions.peers(),
            leaders: regions.leaders.len(),
            pending: regions.pending.len(),
            size_mib: regions.size >> 20,
        }
    }
}

fn as_json(cluster: &Cluster, times: Times) -> Value {
    let stores: Vec<_> =
        cluster.stores().map(|info| StoreStatus::of(cluster, info, times)).collect();
    let operators: Vec<String> = cluster.operators().running().map(ToString::to_string).collect();
    let ended: Vec<Value> = cluster
        .operators()
        .history()
        .map(|ended| {
            json!({
                "operator": ended.operator.to_string(),
                "status": ended.status.as_str_name(),
                "reason": ended.reason,
                "at_ms": ended.at,
            })
        })
        .collect();
    json!({
        "cluster_id": cluster.id(),
        "uptime_ms": times.uptime,
        "bootstrapped": cluster.is_open(),
        "tail_split_off": cluster.has_tail(),
        "regions": cluster.regions().len(),
        "stores": stores,
        "operators": operators,
        "ended_operators": ended,
    })
}

// The names are PD's where it has the same metric. All gauges are created for each scrape, so the
// cluster is the only place that stores the numbers.
fn gauges(cluster: &Cluster, times: Times) -> Result<Registry, prometheus::Error> {
    let registry = Registry::new();
    let family = |name: &str, help: &str, labels: &[&str]| {
        let gauge = IntGaugeVec::new(Opts::new(name, help), labels)?;
        registry.register(Box::new(gauge.clone()))?;
        Ok::<_, prometheus::Error>(gauge)
    };
    let whole = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
    let cluster_status = family("pd_cluster_status", "The cluster as a whole.", &["type"])?;
    let set = |kind: &str, n: usize| cluster_status.with_label_values(&[kind]).set(whole(n));
    set("region_count", cluster.regions().len());
    set("leader_count", cluster.regions().iter().filter(|info| info.leader.is_some()).count());
    let store_status =
        family("pd_scheduler_store_status", "What each store has.", &["address", "store", "type"])?;
    for info in cluster.stores().filter(|info| !info.is_tombstone()) {
        let regions = cluster.regions().on_store(info.id()).cloned().unwrap_or_default();
        let store = info.id().to_string();
        let set = |kind: &str, n: usize| {
            let labels = [info.store.address.as_str(), &store, kind];
            store_status.with_label_values(&labels).set(whole(n));
        };
        set("region_count", regions.peers());
        set("leader_count", regions.leaders.len());
        set("pending_peer_count", regions.pending.len());
        set("region_size", usize::try_from(regions.size).unwrap_or(usize::MAX));
        set(
            "silent_ms",
            usize::try_from(times.uptime.saturating_sub(info.heard)).unwrap_or(usize::MAX),
        );
    }
    let running = family("pd_schedule_operators", "Operators under way.", &["kind"])?;
    for kind in [Kind::Leader, Kind::Region, Kind::Replica, Kind::Admin] {
        running.with_label_values(&[kind.name()]).set(whole(cluster.operators().count(kind)));
    }
    let ended =
        family("pd_schedule_operators_count", "Operators that have ended.", &["type", "event"])?;
    for ((why, status), count) in &cluster.operators().ended {
        ended.with_label_values(&[*why, *status]).set(i64::try_from(*count).unwrap_or(i64::MAX));
    }
    Ok(registry)
}

fn with_members(registry: Registry, driver: &Driver) -> Result<Registry, prometheus::Error> {
    let (leads, members) =
        driver.member(|m| (m.serves(), m.activity())).unwrap_or((true, Vec::new()));
    let leader = IntGauge::new("etcd_server_is_leader", "1 if this member leads.")?;
    leader.set(leads.into());
    let about = Opts::new("scheduler_member_active", "1 if a member votes and stores entries.");
    let active = IntGaugeVec::new(about, &["address"])?;
    for (address, is_active) in members {
        active.with_label_values(&[&address]).set(is_active.into());
    }
    registry.register(Box::new(leader))?;
    registry.register(Box::new(active))?;
    Ok(registry)
}
