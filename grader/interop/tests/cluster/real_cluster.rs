//! Tests three real processes with the unmodified official client and kill -9.
//!
//! Sixteen tasks write and read while the members are killed and restarted in turn. The results
//! that the tasks saw must be linearizable, and all acknowledged writes must be there.
//!
//! Then one member stays down until the others have removed the log entries that it needs. It must
//! catch up with a snapshot. At the end, a member loses its data, and must not come back under its
//! old id.
//!
//! A plain `cargo test` does this for a few seconds. This command runs it longer:
//!
//! ```text
//! REAL_CLUSTER_SECONDS=60 cargo test -p interop --test main -- real_cluster --nocapture
//! ```

use std::time::{Duration, Instant};

use interop::group::Group;
use interop::wait::until;
use tikv_client::RawClient;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::cluster::tasks::{Crew, Recorder, TASKS, all_from, connect};

/// The time limit until a group has a leader.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The time after which a write is synced, and its log entry can be removed. A member syncs its
/// data every second.
const CUT: Duration = Duration::from_secs(2);

/// The memory limit of a member while another one is down, in bytes. Its caches need 80 MiB and its
/// journal 16 MiB.
const MEMORY: u64 = 256 << 20;

/// Keeps the log short. A member that is down soon needs entries that the others have removed.
const FLAGS: [&str; 2] = ["--log-entries", "1000"];

fn seconds() -> Duration {
    let wanted = std::env::var("REAL_CLUSTER_SECONDS").ok();
    Duration::from_secs(wanted.map_or(4, |text| text.parse().expect("a number of seconds")))
}

#[tokio::test(flavor = "multi_thread")]
async fn three_processes_under_kill_9() {
    let mut group = Group::start(3, &FLAGS);
    let recorder = Recorder::new();
    let crew = Crew::start(TASKS, group.addresses(), TIMEOUT, &recorder).await;
    let (began, mut kills) = (Instant::now(), 0);
    while began.elapsed() < seconds() {
        sleep(Duration::from_millis(700)).await;
        group.kill(kills % 3);
        sleep(Duration::from_millis(700)).await;
        group.revive(kills % 3);
        kills += 1;
    }
    crew.stop().await;
    let client = connect(group.addresses(), TIMEOUT).await;
    let (ops, acknowledged) = recorder.judge(&client).await;
    println!("{kills} kills, {ops} operations linearizable, {acknowledged} other writes all there");
    assert!(acknowledged > 0, "no write was acknowledged while members were killed");

    catches_up_by_snapshot(&mut group, &client).await;
    is_refused_without_its_disk(&mut group, &client).await;
}

/// Member 3 stays down until the others' logs start after its last entry. So it can get the missing
/// data only with a snapshot.
async fn catches_up_by_snapshot(group: &mut Group, client: &RawClient) {
    group.kill(2);
    for round in 0..60 {
        let mut writers = JoinSet::new();
        for n in 0..64 {
            let client = client.clone();
            let key = format!("missed/{:06}", round * 64 + n);
            writers.spawn(async move { client.put(key.clone(), format!("{key}{key:>200}")).await });
        }
        for written in writers.join_all().await {
            written.expect("two of three are a majority");
        }
    }
    for member in 0..2 {
        let used = group.resident(member).unwrap_or_default();
        assert!(used < MEMORY, "member {} keeps {used} bytes for one that is down", member + 1);
    }
    // The writes may have been faster than the syncs, and only synced entries are removed from the
    // log.
    sleep(CUT).await;
    let before = group.said(2).matches("snapshot installed").count();
    group.revive(2);
    until("a snapshot", async || {
        (group.said(2).matches("snapshot installed").count() > before).then_some(())
    })
    .await;

    // Member 2 misses the last write, so of members 2 and 3 only member 3 can lead. The reads then
    // return its data.
    group.kill(1);
    let client = connect(group.addresses(), TIMEOUT).await;
    client.put("last".to_owned(), "word").await.expect("two of three are a majority");
    group.kill(0);
    group.revive(1);
    let client = connect(group.addresses(), TIMEOUT).await;
    assert_eq!(client.get("last".to_owned()).await.unwrap(), Some(b"word".to_vec()));
    assert_eq!(all_from(&client, "missed/").await.len(), 60 * 64);
    group.revive(0);
}

/// A voter that has lost its data has forgotten its votes. The others refuse it and continue, and
/// its error gives the reason.
async fn is_refused_without_its_disk(group: &mut Group, client: &RawClient) {
    group.kill(1);
    std::fs::remove_dir_all(group.disk(1)).expect("it has a disk");
    group.revive(1);
    assert!(!group.ended(1).success(), "a member that has lost its data must end with an error");
    let said = group.said(1);
    let refused = said.lines().rev().find(|line| line.starts_with("error: ")).unwrap_or_default();
    assert!(
        refused.contains("its disk is not the one"),
        "the error does not give the reason: {said}"
    );
    client.put("after".to_owned(), "all").await.expect("two of three are a majority");
}
