//! The work of a real store, counted and never timed: requests, commits, and bytes read at a start.

use interop::cluster::Cluster;
use interop::wait::block_until;
use tikv_client::{RawClient, TransactionClient};

use crate::cli::playground::running::tinykv;

const PROPOSALS: &str = "tikv_raftstore_proposal_total{type=\"normal\"}";
const COMMITS: &str = "tikv_raftstore_apply_log_duration_seconds_count";

/// Runs a command of `tinykv`, and returns whether it succeeded.
fn run(cluster: &Cluster, command: &str, words: &[&str]) -> bool {
    let status = tinykv().args([command, "--pd", &cluster.pd()[0]]).args(words).status();
    status.expect("it runs").success()
}

fn one_store() -> Cluster {
    let cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &[]);
    block_until("a leader", || run(&cluster, "ctl", &["put", "a", "1"]));
    cluster
}

fn count(cluster: &Cluster, metric: &str) -> f64 {
    cluster.measured(0).expect("the store has metrics")[metric]
}

async fn raw_client(cluster: &Cluster) -> RawClient {
    RawClient::new(cluster.pd().to_vec()).await.expect("it connects")
}

/// Returns the range of the keys that `tinykv bench` loads.
fn records() -> std::ops::Range<String> {
    "user".into().."uses".into()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_loader_sends_full_requests_to_many_regions() {
    let cluster = one_store();
    for n in 1..16 {
        block_until("a split", || run(&cluster, "ctl", &["split", &format!("user{n:x}")]));
    }
    // A transaction has two proposals for each batch.
    for (workload, most) in [("raw-c", 1_000.), ("txn-c", 2_000.)] {
        let before = count(&cluster, PROPOSALS);
        let flags = [workload, "--keys", "10000", "--value-size", "1", "--count", "1"];
        assert!(run(&cluster, "bench", &flags));
        let proposals = count(&cluster, PROPOSALS) - before;
        assert!(proposals < most, "{workload}: 10,000 records took {proposals} proposals");
    }
    let raw = raw_client(&cluster).await.scan_keys(records(), 10_001).await.unwrap();
    let client = TransactionClient::new(cluster.pd().to_vec()).await.expect("it connects");
    let mut txn = client.begin_optimistic().await.unwrap();
    let transactional = txn.scan_keys(records(), 10_001).await.unwrap().count();
    txn.rollback().await.unwrap();
    assert_eq!((raw.len(), transactional), (10_000, 10_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_store_commits_a_step_before_the_next_read_asks_for_it() {
    let cluster = one_store();
    let plain = raw_client(&cluster).await;
    let atomic = plain.with_atomic_for_cas();
    let before = count(&cluster, COMMITS);
    for n in 0..100 {
        // The read of the swap needs one commit. The swap itself is committed early, and so not
        // together with the put.
        atomic.compare_and_swap(format!("swapped{n}"), None, "1").await.unwrap();
        plain.put("put".to_owned(), "1").await.unwrap();
    }
    let commits = count(&cluster, COMMITS) - before;
    assert!(commits > 150., "100 swaps and 100 puts had {commits} commits");
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_large_store_starts_without_reading_its_data_and_has_all_of_it() {
    let mut cluster = one_store();
    // 90 MB, so regions split during the load.
    let flags = ["raw-c", "--keys", "3000", "--value-size", "30000", "--count", "1"];
    assert!(run(&cluster, "bench", &flags));
    // A start reads the whole log, so wait until it is truncated.
    let log = cluster.disk(0).join("store/raft.redb");
    block_until("a short log", || log.metadata().is_ok_and(|file| file.len() < 10_000_000));
    cluster.kill(0);
    cluster.revive(0);
    let io = format!("/proc/{}/io", cluster.process(0).expect("it runs"));
    let io = std::fs::read_to_string(io).unwrap();
    let read: u64 = io.split_whitespace().nth(1).expect("rchar comes first").parse().unwrap();
    assert!(read < 60_000_000, "the start has read {read} bytes");

    block_until("a leader", || run(&cluster, "ctl", &["put", "a", "2"]));
    let keys = raw_client(&cluster).await.scan_keys(records(), 3_001).await.unwrap();
    assert_eq!(keys.len(), 3_000);
}
