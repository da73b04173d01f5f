//! Tests real servers on machines that half work, and the work that they must do by themselves.
//! The simulator's part is `grader/oracle/tests/accidents/sickness.rs`.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use interop::binary;
use interop::cluster::Cluster;
use interop::process::Signal;
use interop::server::Server;
use interop::wait::until;
use tempfile::TempDir;
use tikv_client::RawClient;
use tokio::sync::watch;

use crate::cluster::tasks::connect;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Leaders stay where they are.
const STILL: &str = "[schedule]\nleader-schedule-limit = 0\n";

/// The part of an error that reports damage.
const CHANGED: &str = "has changed on the disk";

async fn whole(cluster: &Cluster) {
    until("three copies", async || cluster.status().filter(|status| status.is_whole(3))).await;
}

/// Returns the number of regions that a store leads, as the scheduler knows it.
fn leaders(cluster: &Cluster, store: usize) -> u64 {
    cluster.status().unwrap().stores[store].leaders
}

/// Runs `tinykv ctl`, and returns its output.
pub(super) fn ctl(cluster: &Cluster, command: &str) -> String {
    let output = binary::ctl(&cluster.pd()[0], "", &command.split(' ').collect::<Vec<_>>());
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Writes about 3 MiB.
async fn fill(client: &RawClient) {
    for batch in 0..8 {
        let pairs = (0..100).map(|n| (format!("fill{batch}{n:02}"), vec![7; 4_000]));
        client.batch_put(pairs).await.unwrap();
    }
}

/// Changes the value of `account` in a file, and reads it until the store has noticed. The cache
/// must be smaller than the other values.
async fn damage(client: &RawClient, file: &Path, mut has_noticed: impl FnMut() -> bool) {
    client.put("account".to_owned(), "BALANCE=1000").await.unwrap();
    fill(client).await;
    until("the error about the damage", async || {
        let (bytes, writer) =
            (fs::read(file).unwrap(), File::options().write(true).open(file).unwrap());
        let text: String = bytes.iter().map(|&b| char::from(b & 0x7f)).collect();
        for (at, _) in text.match_indices("E=1000") {
            writer.write_at(b"E=9", at as u64).unwrap();
        }
        let _ = client.scan_keys("fill".to_owned().., 1_000).await;
        if let Ok(value) = client.get("account".to_owned()).await {
            assert_eq!(value.unwrap(), b"BALANCE=1000");
        }
        has_noticed().then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_with_a_damaged_page_stops_and_the_others_serve() {
    let mut cluster = Cluster::start(3, STILL, &["--cache-mib", "1"]);
    whole(&cluster).await;
    let (client, file) =
        (connect(cluster.pd(), TIMEOUT).await, cluster.disk(0).join("store/kv.redb"));
    // On a busy machine, another store may have been elected. A write reads the page, too.
    let writer = client.clone();
    let writing = tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_secs(10)).await;
            fill(&writer).await;
            let _ = writer.put("account2".to_owned(), "").await;
        }
    });
    damage(&client, &file, || cluster.has_ended(0)).await;
    writing.abort();
    let said = cluster.said(0);
    assert!(said.contains(CHANGED) && said.contains("start the store again"), "{said}");
    assert!(!said.contains("remove-store"), "{said}");
    let client = connect(cluster.pd(), TIMEOUT).await;
    assert_eq!(client.get("account".to_owned()).await.unwrap().unwrap(), b"BALANCE=1000");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_with_a_damaged_page_stops() {
    let dir = TempDir::new().unwrap();
    let server =
        Server::start(&["--data", dir.path().to_str().unwrap(), "--cache-mib", "1"]).unwrap();
    let client = connect(std::slice::from_ref(&server.pd_addr), TIMEOUT).await;
    let has_ended = || server.process().said().contains("\nerror: ");
    damage(&client, &dir.path().join("kv.redb"), has_ended).await;
    assert!(server.process().said().lines().last().unwrap().contains(CHANGED));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_of_a_worker_ends_the_store() {
    let mut cluster = Cluster::with_failpoints(0, "", &[]);
    cluster.add_with(|store| store.env("FAILPOINTS", "region_gen_snap=panic"));
    cluster.add();
    until("the end of the store", async || cluster.has_ended(0).then_some(())).await;
    assert!(cluster.said(0).contains("the server ends because of this bug"), "{}", cluster.said(0));
    // Otherwise the panic would fail this test.
    fs::remove_file(cluster.disk(0).with_extension("log")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_with_a_stuck_commit_steps_aside_and_is_reported() {
    let mut cluster = Cluster::with_failpoints(0, STILL, &[]);
    cluster.add_with(|store| store.env("FAILPOINTS", "raft_before_save=300*off->pause"));
    cluster.add();
    cluster.add();
    whole(&cluster).await;
    let client = connect(cluster.pd(), TIMEOUT).await;
    until("the message of the store", async || {
        for _ in 0..50 {
            if client.put("key".to_owned(), "before").await.is_err() {
                break;
            }
        }
        cluster.said(0).contains("a commit is stuck").then_some(())
    })
    .await;
    until("other leaders", async || (leaders(&cluster, 0) == 0).then_some(())).await;
    connect(cluster.pd(), TIMEOUT).await;
    until("the report", async || ctl(&cluster, "store").contains("Stuck").then_some(())).await;
    let health = ctl(&cluster, "health");
    assert!(health.contains("is stuck: its disk") && !health.contains("start"), "{health}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_restart_shows_clients_no_error() {
    let mut cluster = Cluster::start(3, STILL, &[]);
    whole(&cluster).await;
    let (client, (written, mut count)) = (connect(cluster.pd(), TIMEOUT).await, watch::channel(0));
    let writing = tokio::spawn(async move {
        while !written.is_closed() {
            client.put("key".to_owned(), "value").await.unwrap();
            written.send_modify(|count| *count += 1);
        }
    });
    let mut progress = async || {
        let goal = *count.borrow() + 50;
        count.wait_for(|&count| count >= goal).await.expect("the client sees no error");
    };
    for store in 0..3 {
        progress().await;
        cluster.store(store).signal(Signal::TERM);
        until("the end of the store", async || cluster.has_ended(store).then_some(())).await;
        let said = cluster.said(store);
        assert!(
            said.contains("handed over all leaderships") && !said.contains("gave up"),
            "{said}"
        );
        cluster.revive(store);
        progress().await;
        whole(&cluster).await;
    }
    drop(count);
    writing.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_and_expired_values_leave_the_sizes_and_the_files() {
    let cluster = Cluster::start(1, "max-replicas = 1", &[]);
    let client = connect(cluster.pd(), TIMEOUT).await;
    let size = || {
        let metrics = cluster.scheduler_measured().unwrap();
        *metrics.iter().find(|(name, _)| name.contains("region_size")).unwrap().1
    };
    fill(&client).await;
    until("a large size", async || (size() > 3e6).then_some(())).await;
    client.delete_range("fill".to_owned().."film".to_owned()).await.unwrap();
    until("a small size", async || (size() < 1e3).then_some(())).await;

    for batch in 0..20 {
        let pairs = (0..100).map(|n| (format!("cache{batch}/{n}"), vec![7; 7_000]));
        client.batch_put_with_ttl(pairs, [4; 100]).await.unwrap();
    }
    // This value lies behind the others in the file. Without it, redb may cut off the end by
    // itself, and leave a file that is too small for the shrinker.
    client.put("stays".to_owned(), vec![7; 400_000]).await.unwrap();
    let len = || cluster.disk(0).join("store/kv.redb").metadata().unwrap().len();
    until("a large file", async || (len() > 16 << 20).then_some(())).await;
    until("a small file", async || (len() < 8 << 20).then_some(())).await;
}
