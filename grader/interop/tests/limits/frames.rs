//! Tests the frames that stores send to each other. A store refuses a frame over 64 MiB.
//!
//! This command runs a large test and prints its measurements:
//!
//! ```text
//! LARGE_CLIENTS=40 LARGE_PUTS=4 cargo test -p interop --test main -- limits::frames --nocapture
//! ```

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use interop::cluster::Cluster;
use interop::pd::Pd;
use tikv_client::{Config, RawClient};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::cluster::tasks::connect;

/// The scheduler moves no leaders and no regions. So a region changes its leader only if the leader
/// fails.
const SCHEDULE: &str = "[schedule]\nleader-schedule-limit = 0\nregion-schedule-limit = 0\n";

/// A limit so high that no region is split.
const FLAGS: [&str; 2] = ["--split-mib", "4096"];

/// The size of a value in bytes, unless `LARGE_VALUE` sets another one.
const VALUE: usize = 3 << 20;

fn number(name: &str, usual: usize) -> usize {
    std::env::var(name).map_or(usual, |text| text.parse().expect("a number"))
}

/// Records each new leader of the first region, until the task is aborted.
async fn watch_the_leader(pd: String, leaders: Arc<Mutex<Vec<u64>>>) {
    let pd = Pd::connect(&pd).await;
    loop {
        let found = pd.region(b"").await.expect("it answers");
        let leader = found.leader.map_or(0, |peer| peer.store_id);
        note(&leaders, leader);
        sleep(Duration::from_millis(50)).await;
    }
}

fn note(leaders: &Mutex<Vec<u64>>, leader: u64) {
    let mut leaders = leaders.lock().unwrap();
    if leaders.last() != Some(&leader) {
        leaders.push(leader);
    }
}

/// Many clients write large values at the same time. All writes succeed.
///
/// The leaders are only printed, because a busy machine can cause an election under this load.
/// [`super::heartbeats`] tests that waiting entries cause none.
#[tokio::test(flavor = "multi_thread")]
async fn large_values_of_many_clients_are_written() {
    let (clients, puts) = (number("LARGE_CLIENTS", 16), number("LARGE_PUTS", 2));
    let cluster = Cluster::start(3, SCHEDULE, &FLAGS);
    drop(connect(cluster.pd(), Duration::from_secs(30)).await);
    while !cluster.status().is_some_and(|status| status.is_whole(3)) {
        sleep(Duration::from_millis(100)).await;
    }
    let config = Config::default().with_timeout(Duration::from_secs(20));
    let client = RawClient::new_with_config(cluster.pd().to_vec(), config).await.unwrap();
    let leaders = Arc::new(Mutex::new(Vec::new()));
    let watching = tokio::spawn(watch_the_leader(cluster.pd()[0].clone(), leaders.clone()));

    let (began, mut tasks) = (Instant::now(), JoinSet::new());
    for task in 0..clients {
        let client = client.clone();
        tasks.spawn(async move {
            let mut failures = Vec::new();
            for n in 0..puts {
                let key = format!("large/{task}/{n}");
                if let Err(error) = client.put(key, vec![7; number("LARGE_VALUE", VALUE)]).await {
                    failures.push(error.to_string());
                }
            }
            failures
        });
    }
    let failures: Vec<String> = tasks.join_all().await.concat();
    watching.abort();
    let leaders = leaders.lock().unwrap().clone();
    println!("{clients} clients, {puts} puts each: {:?}; leaders {leaders:?}", began.elapsed());
    assert!(failures.is_empty(), "{} failed, the first: {}", failures.len(), failures[0]);
}
