//! Kills real stores under load at chosen places: before and after each write, during a split, and
//! while a snapshot is created or applied.
//!
//! A *failpoint* is a named place in the code where a store can be made to die. The stores take
//! turns: each one is started with a failpoint and dies there. Then it restarts with its old data
//! and without a failpoint. The results that the tasks saw must be linearizable, and all
//! acknowledged writes must be there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use interop::cluster::Cluster;
use tikv_client::{KvPair, RawClient};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::cluster::tasks::{Crew, Recorder, connect};

/// The failpoints. The number says how many times the store passes each of them before it dies
/// there.
const POINTS: [(&str, u32); 8] = [
    ("raft_before_save", 20),
    ("raft_after_save", 20),
    ("on_handle_apply", 20),
    ("raft_between_save", 1),
    ("apply_before_split", 0),
    ("apply_after_split", 0),
    ("region_apply_snap", 0),
    ("region_gen_snap", 0),
];

const SCHEDULE: &str = "[schedule]\nregion-schedule-policy = \"count\"\n";

/// The regions are small, so splits happen all the time. The logs are short, so a store that was
/// down needs snapshots.
const FLAGS: [&str; 4] = ["--split-mib", "1", "--log-entries", "60"];

/// The time limit until a store reaches its failpoint.
const TIMEOUT: Duration = Duration::from_secs(90);

const STORES: usize = 3;
const LOADERS: u64 = 4;
const TASKS: u64 = 4;

/// The maximum number of keys to load, which is 160 MB of data.
const MOST: u64 = 40_000;

/// The pause between two writes of a loader. It keeps the load moderate.
const PAUSE: Duration = Duration::from_millis(20);

/// Returns a key of eight bytes. A split only separates raw keys that differ within this length.
fn key(n: u64) -> String {
    format!("ld/{n:05}")
}

/// Returns a value of four kilobytes that contains the key's number.
fn value(n: u64) -> String {
    format!("{n:>4096}")
}

/// Writes keys in ascending order, so that the last region grows and is split again and again.
/// Repeats each write until it is acknowledged.
async fn load(
    mut client: RawClient,
    pd: Vec<String>,
    recorder: Arc<Recorder>,
    next: Arc<AtomicU64>,
    stop: watch::Receiver<bool>,
) {
    loop {
        let n = next.fetch_add(1, Ordering::Relaxed);
        if n >= MOST {
            return;
        }
        while let Err(error) = client.put(key(n), value(n)).await {
            recorder.failed(&error);
            client = connect(&pd, TIMEOUT).await;
        }
        if *stop.borrow() {
            return;
        }
        sleep(PAUSE).await;
    }
}

/// Waits until the loaders have started to write another `more` keys.
async fn loaded(next: &AtomicU64, more: u64) {
    let until = next.load(Ordering::Relaxed) + more;
    let waiting = async {
        while next.load(Ordering::Relaxed) < until {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("two of three stores serve");
}

/// Waits until every region is on every store, so that one store may fail.
async fn whole(cluster: &Cluster) {
    let waiting = async {
        loop {
            let status = tokio::task::block_in_place(|| cluster.status());
            if status.is_some_and(|status| status.is_whole(STORES)) {
                return;
            }
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("each region gets three peers");
}

/// Waits until the store has died, or the loaders have started to write another `more` keys.
/// Returns whether the store has died.
async fn dies(cluster: &mut Cluster, store: usize, next: &AtomicU64, more: u64) -> bool {
    let until = next.load(Ordering::Relaxed) + more;
    let began = Instant::now();
    while next.load(Ordering::Relaxed) < until {
        if cluster.has_ended(store) {
            return true;
        }
        assert!(began.elapsed() < TIMEOUT, "two of three stores serve");
        sleep(Duration::from_millis(20)).await;
    }
    false
}

#[tokio::test(flavor = "multi_thread")]
async fn stores_die_at_each_failpoint_and_lose_nothing() {
    let mut cluster = Cluster::with_failpoints(STORES, SCHEDULE, &FLAGS);
    let client = connect(cluster.pd(), TIMEOUT).await;
    // Wait before the load starts. Later, some operator of the scheduler is always running, and
    // `whole` would not return. New regions get three peers from the split.
    whole(&cluster).await;
    let recorder = Recorder::new();
    let (stop, stopped) = watch::channel(false);
    let crew = Crew::start(TASKS, cluster.pd(), TIMEOUT, &recorder).await;
    let mut loaders = JoinSet::new();
    let next = Arc::new(AtomicU64::new(0));
    for _ in 0..LOADERS {
        let (client, recorder) = (client.clone(), recorder.clone());
        loaders.spawn(load(client, cluster.pd().to_vec(), recorder, next.clone(), stopped.clone()));
    }
    loaded(&next, 600).await;

    for (n, (point, passes)) in POINTS.into_iter().enumerate() {
        let victim = n % STORES;
        cluster.kill(victim);
        loaded(&next, 200).await;
        cluster.arm(victim, &format!("{point}={passes}*off->return"));
        let armed = Instant::now();
        let mut others = [1, 2].into_iter().map(|other| (victim + other) % STORES).cycle();
        while !dies(&mut cluster, victim, &next, 100).await {
            assert!(armed.elapsed() < TIMEOUT, "store {victim} did not reach {point}");
            if point == "region_gen_snap" {
                // Another store must need a snapshot from a leader on this one. If the growing
                // region's leader is on the third store, kill that one next.
                let other = others.next().expect("they take turns");
                cluster.kill(other);
                let died = dies(&mut cluster, victim, &next, 200).await;
                cluster.revive(other);
                if died {
                    break;
                }
            }
        }
        println!("{point}: store {victim} died there after {:.1} s", armed.elapsed().as_secs_f64());
        cluster.revive(victim);
        loaded(&next, 50).await;
    }

    stop.send_replace(true);
    crew.stop().await;
    loaders.join_all().await;
    let client = connect(cluster.pd(), TIMEOUT).await;
    // Each loader ends after its last key was acknowledged.
    let written = next.load(Ordering::Relaxed).min(MOST);
    for first in (0..written).step_by(400) {
        let keys: Vec<u64> = (first..written.min(first + 400)).collect();
        let found = client.batch_get(keys.iter().map(|&n| key(n)).collect::<Vec<_>>()).await;
        let found = found.expect("the cluster serves");
        let found: BTreeMap<Vec<u8>, Vec<u8>> =
            found.into_iter().map(|KvPair(key, value)| (key.into(), value)).collect();
        for n in keys {
            let is_there =
                found.get(key(n).as_bytes()).is_some_and(|v| *v == value(n).into_bytes());
            assert!(is_there, "{} was acknowledged, but is lost or has another value", key(n));
        }
    }
    let (ops, acknowledged) = recorder.judge(&client).await;
    println!(
        "{ops} linearizable operations, {acknowledged} writes and {written} loaded keys, all there"
    );
    for (error, times) in recorder.errors() {
        println!("the client gave up {times} times: {error}");
    }
}
