//! Measures a cluster while it grows and shrinks: `cargo bench -p interop --bench scale`.
//!
//! A scheduler and three stores go through these steps:
//!
//! 1. `tinykv bench` loads values of 1,000 bytes under random keys, as fast as it can.
//! 2. The data is split into one region per megabyte, and the cluster rests.
//! 3. A store is killed and started again.
//! 4. All data is deleted, and the files shrink.
//!
//! All the time, a probe writes and reads keys among the loaded ones. Its longest operation,
//! with all retries, is the *longest wait*. Memory and files are those of the largest store.
//!
//! No durable write is faster than the disk. So a separate thread syncs 512 bytes of its own file
//! again and again, and the table also shows its *slowest sync*.
//!
//! A second cluster is split into more empty regions than its stores can keep awake. After each
//! event that wakes them, the table has the time until every region has answered a read.
//!
//! `SCALE_MB` has the amounts of data ("100,1000"), `SCALE_REGIONS` the number of regions per
//! megabyte (1), and `SCALE_EMPTY_REGIONS` the sizes of the second cluster ("10000"). This bench
//! needs Linux.

mod common;
#[path = "../tests/cluster/txn_cluster/crowd.rs"]
mod crowd;

use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use proto::kvrpcpb::{RawDeleteRangeRequest, RawGetRequest, RawPutRequest};
use tokio::task::block_in_place;
use tokio::time::sleep;

use common::cluster::{self, STORES};
use common::{Cluster, numbers, run_if_measuring};
use crowd::Crowd;

/// The time for regions to fall asleep, and for their logs to be truncated.
const REST: Duration = Duration::from_secs(25);

/// A file without data shrinks unless it is already smaller than this.
const SHRUNK_MB: u64 = 20;

/// The time after which an operation that keeps failing ends the bench.
const PATIENCE: Duration = Duration::from_secs(120);

/// The duration from which an operation is printed.
const SLOW: Duration = Duration::from_millis(500);

/// Returns a key at `part / parts` of the range that `tinykv bench` loads.
fn key_at(part: u64, parts: u64) -> Vec<u8> {
    format!("user{:04x}", part * 0x1_0000 / parts).into_bytes()
}

#[derive(Debug, Clone, Copy)]
enum Operation {
    Put,
    Get,
    /// Deletes the key and all later ones in its region.
    DeleteRest,
}

/// Returns the end of a raw key's region.
async fn region_end(cluster: &Cluster, key: &[u8]) -> Option<Vec<u8>> {
    Some(cluster.pd.region(key).await?.region?.end_key.to_vec())
}

/// Makes one attempt. Returns `None` if it failed.
async fn attempt(cluster: &Cluster, operation: Operation, key: &[u8]) -> Option<()> {
    let (mut store, context) = cluster.shared_leader(key).await?;
    let (context, key) = (Some(context), key.to_vec().into());
    let (region_error, error) = match operation {
        Operation::Put => {
            let put = RawPutRequest { context, key, value: "probe".into(), ..Default::default() };
            let answer = store.raw_put(put).await.ok()?.into_inner();
            (answer.region_error, answer.error)
        }
        Operation::Get => {
            let get = RawGetRequest { context, key, ..Default::default() };
            let answer = store.raw_get(get).await.ok()?.into_inner();
            (answer.region_error, answer.error)
        }
        Operation::DeleteRest => {
            let end_key = region_end(cluster, &key).await?.into();
            let delete =
                RawDeleteRangeRequest { context, start_key: key, end_key, ..Default::default() };
            let answer = store.raw_delete_range(delete).await.ok()?.into_inner();
            (answer.region_error, answer.error)
        }
    };
    (region_error.is_none() && error.is_empty()).then_some(())
}

/// Repeats an operation until it succeeds, and returns the time that this took.
async fn complete(cluster: &Cluster, operation: Operation, key: &[u8]) -> Duration {
    let began = Instant::now();
    let mut attempts = 1;
    while attempt(cluster, operation, key).await.is_none() {
        attempts += 1;
        assert!(began.elapsed() < PATIENCE, "{} is unavailable", key.escape_ascii());
        sleep(Duration::from_millis(10)).await;
    }
    let took = began.elapsed();
    if took >= SLOW {
        eprintln!("slow: {operation:?} took {took:.1?} and {attempts} attempts");
    }
    took
}

/// Writes and reads sixteen keys in turn, and records the longest wait in milliseconds.
async fn probe(cluster: Arc<Cluster>, longest: Arc<AtomicU64>) {
    for part in (0..16).cycle() {
        for operation in [Operation::Put, Operation::Get] {
            let took = complete(&cluster, operation, &key_at(part, 16)).await;
            longest.fetch_max(took.as_millis().try_into().unwrap_or(u64::MAX), Ordering::Relaxed);
        }
        sleep(Duration::from_millis(5)).await;
    }
}

/// The slowest sync of [`probe_disk`] since the last row, in milliseconds.
static SLOWEST_SYNC: AtomicU64 = AtomicU64::new(0);

fn probe_disk() {
    let file = tempfile::tempfile().expect("there is room");
    loop {
        let began = Instant::now();
        file.write_all_at(&[7; 512], 0).and_then(|()| file.sync_data()).expect("the disk works");
        let took = began.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        SLOWEST_SYNC.fetch_max(took, Ordering::Relaxed);
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Returns the largest disk space that the file `name` takes in any store.
fn file_mb(cluster: &Cluster, name: &str) -> u64 {
    let path = |store| cluster.processes().disk(store).join("store").join(name);
    let bytes = |store| path(store).metadata().map_or(0, |file| file.blocks() * 512);
    (0..STORES).map(bytes).max().unwrap_or(0) / 1_000_000
}

/// Prints one row, and resets the longest wait and the slowest sync.
fn report(cluster: &Cluster, step: &str, took: Duration, longest: &AtomicU64) {
    let resident = |store| cluster.processes().store(store).resident().unwrap_or(0);
    let memory = (0..STORES).map(resident).max().unwrap_or(0) / 1_000_000;
    let [data, log] = ["kv.redb", "raft.redb"].map(|name| file_mb(cluster, name));
    let peers = |state| format!("tikv_raftstore_hibernated_peer_state{{state=\"{state}\"}}");
    let regions = (cluster.metric(&peers("awaken")) + cluster.metric(&peers("hibernated"))) / 3.;
    let (seconds, wait) = (took.as_secs_f64(), longest.swap(0, Ordering::Relaxed));
    let sync = SLOWEST_SYNC.swap(0, Ordering::Relaxed);
    print!("{step:<8} {seconds:>8.1} {wait:>13} {sync:>13} ");
    println!("{regions:>8.0} {memory:>7} {data:>8} {log:>10}");
}

async fn measure(megabytes: u64) {
    let cluster = Arc::new(Cluster::of(STORES, "error").await);
    let longest = Arc::new(AtomicU64::new(0));
    let probe = tokio::spawn(probe(cluster.clone(), longest.clone()));
    println!("\n{megabytes} MB; waits in ms, sizes in MB");
    println!("step      seconds  longest wait  slowest sync  regions  memory  kv.redb  raft.redb");

    let began = Instant::now();
    let mut load = Command::new(interop::binary::build_of("txn", "tinykv"));
    load.args(["bench", "raw-c", "--value-size", "1000", "--seconds", "1"]);
    load.args(["--pd", &cluster.pd_addr, "--keys", &(megabytes * 1_000).to_string()]);
    let output = block_in_place(|| load.output()).expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    report(&cluster, "load", began.elapsed(), &longest);

    let began = Instant::now();
    let each: u64 = numbers("SCALE_REGIONS", "1")[0];
    for part in 1..megabytes * each {
        cluster.split_raw(&[[key_at(part, megabytes * each), b"0".to_vec()].concat()]).await;
    }
    report(&cluster, "split", began.elapsed(), &longest);
    sleep(REST).await;
    report(&cluster, "rest", REST, &longest);

    let took = block_in_place(|| {
        let mut processes = cluster.processes();
        processes.kill(0);
        let began = Instant::now();
        processes.revive(0);
        began.elapsed()
    });
    sleep(REST).await;
    report(&cluster, "restart", took, &longest);

    let (began, mut from) = (Instant::now(), b"user".to_vec());
    while from.starts_with(b"user") {
        complete(&cluster, Operation::DeleteRest, &from).await;
        from = region_end(&cluster, &from).await.expect("the scheduler knows the region");
    }
    report(&cluster, "delete", began.elapsed(), &longest);

    let began = Instant::now();
    while file_mb(&cluster, "kv.redb") >= SHRUNK_MB && began.elapsed() < PATIENCE {
        sleep(Duration::from_millis(100)).await;
    }
    report(&cluster, "shrink", began.elapsed(), &longest);
    probe.abort();
    assert!(probe.await.is_err_and(|ended| ended.is_cancelled()), "the probe has failed");
}

/// Prints the times from an event until all regions have served, and until they sleep.
async fn report_recovery(crowd: &Crowd, event: &str, began: Instant) {
    crowd.await_service().await;
    let served = began.elapsed().as_secs_f64();
    crowd.await_sleep().await;
    println!("{event:<8} {served:>10.1} {:>7.1}", began.elapsed().as_secs_f64());
}

async fn measure_overload(regions: usize) {
    let cluster = Cluster::of(STORES, "error").await;
    println!("\n{regions} empty regions; times in seconds");
    println!("event    all served  asleep");

    let began = Instant::now();
    let crowd = Crowd::grow(cluster, regions).await;
    report_recovery(&crowd, "split", began).await;

    let began = Instant::now();
    block_in_place(|| crowd.restart_all());
    report_recovery(&crowd, "restart", began).await;

    let began = Instant::now();
    let health = block_in_place(|| crowd.health());
    assert!(health.status.success(), "{}", String::from_utf8_lossy(&health.stdout));
    report_recovery(&crowd, "health", began).await;

    let began = Instant::now();
    crowd.cluster.processes().kill(0);
    report_recovery(&crowd, "death", began).await;
}

fn main() {
    run_if_measuring(async {
        std::thread::spawn(probe_disk);
        for megabytes in numbers("SCALE_MB", "100,1000") {
            measure(megabytes).await;
        }
        for regions in numbers("SCALE_EMPTY_REGIONS", "10000") {
            measure_overload(regions).await;
        }
    });
}
