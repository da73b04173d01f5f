//! Checks that each metric of real stores and of a real scheduler changes when its event happens.

use std::collections::BTreeMap;
use std::time::Duration;

use interop::cluster::Cluster;
use interop::wait::block_until;
use tikv_client::RawClient;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::tasks::connect;
use crate::hostile::grpc;

const SCHEDULE: &str = "[schedule]\nregion-schedule-policy = \"count\"\n";

/// The regions are small. The logs are short, so a store that was down needs a snapshot.
const FLAGS: [&str; 4] = ["--split-mib", "1", "--log-entries", "60"];

const TIMEOUT: Duration = Duration::from_secs(90);

/// Metrics that must be above 0 for at least one store at the end.
const OF_STORES: [&str; 17] = [
    "tikv_raftstore_request_wait_time_duration_secs_count",
    "tikv_raftstore_proposal_total{type=\"normal\"}",
    "tikv_raftstore_proposal_total{type=\"read_index\"}",
    "tikv_raftstore_append_log_duration_seconds_count",
    "tikv_raftstore_commit_log_duration_seconds_count",
    "tikv_raftstore_apply_log_duration_seconds_count",
    "tikv_raftstore_raft_ready_handled_total{type=\"message\"}",
    "tikv_raftstore_raft_ready_handled_total{type=\"append\"}",
    "tikv_raftstore_raft_ready_handled_total{type=\"commit\"}",
    "tikv_raftstore_raft_ready_handled_total{type=\"snapshot\"}",
    "multiraft_round_effects_count",
    "tikv_raftstore_region_count{type=\"region\"}",
    "tikv_raftstore_region_count{type=\"leader\"}",
    "tikv_raftstore_hibernated_peer_state{state=\"awaken\"}",
    "tikv_snapshot_build_time_duration_secs_count",
    "tikv_snapshot_size_count",
    "tikv_snapshot_size_sum",
];

/// Writes 400 keys of four kilobytes, a few at a time.
async fn put_many(client: &RawClient, pd: &[String], from: u32) {
    const WRITERS: usize = 16;
    let mut writers = JoinSet::new();
    for first in (from..).take(WRITERS) {
        let (mut client, pd) = (client.clone(), pd.to_vec());
        writers.spawn(async move {
            for n in (first..from + 400).step_by(WRITERS) {
                let (key, value) = (format!("m/{n:06}"), format!("{n:>4096}"));
                while client.put(key.clone(), value.clone()).await.is_err() {
                    client = connect(&pd, TIMEOUT).await;
                }
            }
        });
    }
    timeout(TIMEOUT, writers.join_all()).await.expect("two of three stores serve");
}

/// Waits until `missing` returns nothing. A failed test shows its results.
fn until(mut missing: impl FnMut() -> Vec<String>) {
    let is_empty = || missing().iter().inspect(|name| println!("missing: {name}")).count() == 0;
    tokio::task::block_in_place(|| block_until("all metrics have changed", is_empty));
}

/// Returns whether a gauge exists. Gauges that are back at 0 remain on the page.
fn has(all: &BTreeMap<String, f64>, name: &str) -> bool {
    all.keys().any(|key| key.starts_with(name))
}

#[tokio::test(flavor = "multi_thread")]
async fn each_metric_moves() {
    let mut cluster = Cluster::start(3, SCHEDULE, &FLAGS);
    let client = connect(cluster.pd(), TIMEOUT).await;
    put_many(&client, cluster.pd(), 0).await;
    client.get("m/000000".to_owned()).await.expect("it is there");
    // Each region must be on three stores, so that one may be down.
    until(|| match cluster.status() {
        Some(status) if status.regions > 1 && status.is_whole(3) => Vec::new(),
        other => vec![format!("{other:?}")],
    });
    cluster.kill(2);
    put_many(&client, cluster.pd(), 1000).await;
    cluster.revive(2);

    until(|| {
        let stores: Vec<_> = (0..3).filter_map(|store| cluster.measured(store)).collect();
        let moved = |name: &&str| stores.iter().any(|all| all.get(*name).is_some_and(|n| *n > 0.));
        let mut missing: Vec<String> =
            OF_STORES.iter().filter(|name| !moved(name)).map(ToString::to_string).collect();
        for kind in ["sending", "applying"] {
            let name = format!("tikv_raftstore_snapshot_traffic_total{{type=\"{kind}\"}}");
            if !stores.iter().any(|all| has(all, &name)) {
                missing.push(name);
            }
        }
        missing
    });
    until(|| {
        let Some(all) = cluster.scheduler_measured() else { return vec!["/metrics".into()] };
        let counts = |name: &str| all.iter().any(|(key, n)| key.starts_with(name) && *n > 0.);
        let names = [
            "pd_cluster_status{type=\"region_count\"}",
            "pd_cluster_status{type=\"leader_count\"}",
            "pd_scheduler_store_status{",
            "pd_schedule_operators_count{",
        ];
        names.into_iter().filter(|name| !counts(name)).map(str::to_owned).collect()
    });
}

/// A call is either not served, or it has its own label.
#[tokio::test(flavor = "multi_thread")]
async fn each_served_call_is_measured() {
    const UNIMPLEMENTED: &str = "12";
    let cluster = Cluster::tinykv(1, &[], &[]);
    let sender = grpc::connect(cluster.address(0)).await;
    let labels = || {
        let all = cluster.measured(0).expect("the store answers").into_keys();
        all.filter(|name| name.starts_with("tikv_grpc_msg_duration_seconds_count")).count()
    };
    let service = interop::ours().get_service_by_name("tikvpb.Tikv").unwrap();
    for method in service.methods().filter(|method| !method.is_client_streaming()) {
        let (before, path) = (labels(), format!("/tikvpb.Tikv/{}", method.name()));
        let status = grpc::call(&sender, &path, &[], grpc::message(0, 0, &[])).await.unwrap();
        assert!(status.unwrap() == UNIMPLEMENTED || labels() > before, "{path} is not measured");
    }
}
