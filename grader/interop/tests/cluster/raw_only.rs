//! Raw keys with a long common prefix, in a cluster that holds only raw keys and in a mixed one.
//!
//! `RAW_ONLY_MIB=300` loads more than the usual 4 MiB, into regions of the default size.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use interop::cluster::Cluster;
use interop::pd::Pd;
use interop::wait::block_until;
use proto::kvrpcpb::GetRequest;
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{RawClient, TransactionClient};
use tokio::task::block_in_place;

use crate::cli::playground::running::tinykv;

fn key(n: u32) -> String {
    format!("user:{n:08}")
}

fn value(n: u32) -> Vec<u8> {
    n.to_be_bytes().repeat(256)
}

fn ctl(cluster: &Cluster, words: &[&str]) -> Output {
    interop::binary::ctl(&cluster.pd()[0], cluster.scheduler_pages(), words)
}

fn says(cluster: &Cluster, words: &[&str]) -> String {
    let output = ctl(cluster, words);
    String::from_utf8([output.stdout, output.stderr].concat()).expect("it is text")
}

fn wait(what: &str, so: impl FnMut() -> bool) {
    block_in_place(|| block_until(what, so));
}

/// Writes a MiB of values in each round, and reads them back until all are there. The official
/// client may report a batch as written although it has not found the regions.
async fn load(cluster: &Cluster, mib: u32) -> RawClient {
    wait("a healthy cluster", || ctl(cluster, &["health"]).status.success());
    let client = RawClient::new(cluster.pd().to_vec()).await.expect("it connects");
    for round in 0..mib {
        let keys = || round * 1024..(round + 1) * 1024;
        let mut attempts = 0..100;
        while client.batch_put(keys().map(|n| (key(n), value(n)))).await.is_err()
            || !client.batch_get(keys().map(key)).await.is_ok_and(|found| found.len() == 1024)
        {
            assert!(attempts.next().is_some(), "MiB {round} cannot be written");
        }
    }
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn raw_keys_split_anywhere_spread_over_all_stores_and_move_to_a_new_one() {
    let wanted = std::env::var("RAW_ONLY_MIB").ok().map(|mib| mib.parse().expect("a number"));
    let (mib, split) = wanted.map_or((4, 1), |mib| (mib, 16));
    let mut cluster = Cluster::tinykv(3, &["--raw-only"], &["--split-mib", &split.to_string()]);
    let client = load(&cluster, mib).await;
    wait("regions of the right size, led by all stores", || {
        let said = says(&cluster, &["region"]);
        let regions = said.lines().filter(|line| line.contains("[user:"));
        let leaders: Vec<_> =
            regions.filter_map(|l| l.split(" leads").next()?.rsplit(' ').next()).collect();
        let is_spread = !says(&cluster, &["store"]).contains("leads 0");
        leaders.len() >= (mib / split) as usize
            && is_spread
            && leaders.iter().collect::<BTreeSet<_>>().len() > 1
    });
    wait("a split", || {
        says(&cluster, &["split", "user:00000007+"]).contains("[user:00000007+, ")
            || says(&cluster, &["region"]).contains("[user:00000007+, ")
    });

    let pd = Pd::connect(&cluster.pd()[0]).await;
    let stores = pd.stores().await.expect("the scheduler answers");
    let lost = stores.iter().find(|store| store.address == cluster.address(0)).expect("it joined");
    cluster.kill(0);
    cluster.add();
    wait("a removal", || ctl(&cluster, &["remove-store", &lost.id.to_string()]).status.success());
    wait("a tombstone", || says(&cluster, &["store"]).contains("Tombstone"));
    wait("a healthy cluster", || ctl(&cluster, &["health"]).status.success());
    println!("{}", says(&cluster, &["store"]));
    // Now each read needs the new store, and the boundaries must have survived a restart.
    cluster.kill(1);
    cluster.kill(2);
    cluster.revive(2);
    wait("a degraded cluster", || ctl(&cluster, &["health"]).status.code() == Some(3));
    for n in (0..mib * 1024).step_by(97) {
        let mut found = client.get(key(n)).await;
        for _ in 0..5 {
            found = if found.is_ok() { found } else { client.get(key(n)).await };
        }
        assert_eq!(found.expect("the region answers"), Some(value(n)), "{}", key(n));
    }
    let scanned = says(&cluster, &["scan", &key(6), &key(10)]);
    assert_eq!(scanned.lines().count(), 4, "a scan crosses a boundary");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_raw_cluster_refuses_transactions_by_name_also_with_a_rebuilt_scheduler() {
    const REFUSAL: &str = "created with --raw-only";
    let mut cluster = Cluster::tinykv(1, &["--max-replicas", "1", "--raw-only"], &[]);
    load(&cluster, 0).await;
    let transactions = TransactionClient::new(cluster.pd().to_vec()).await.expect("it connects");
    assert!(transactions.begin_optimistic().await.is_err(), "a transaction has begun");
    let (address, context) = Pd::connect(&cluster.pd()[0]).await.leader(b"k").await.unwrap();
    let mut store = TikvClient::new(interop::pd::endpoint(&address).connect_lazy());
    let get =
        GetRequest { context: Some(context), key: "k".into(), version: 1, ..Default::default() };
    let answer = format!("{:?}", store.kv_get(get).await);
    assert!(answer.contains(REFUSAL), "{answer}");
    assert_eq!(fs::read_to_string(cluster.disk(0).join("format")).unwrap(), "store format 3\n");

    cluster.kill_scheduler();
    fs::remove_dir_all(cluster.scheduler_disk()).unwrap();
    let mut recover = tinykv();
    recover.args(["recover-scheduler", "--data"]).arg(cluster.scheduler_disk());
    assert!(recover.arg("--from").arg(cluster.disk(0)).output().unwrap().status.success());
    cluster.revive_scheduler();
    for command in
        [&["tso"][..], &["txn", "put", "k", "v"], &["mvcc", "k"], &["gc", "--life-time", "0"]]
    {
        let said = says(&cluster, command);
        assert!(said.contains(REFUSAL), "{command:?}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mixed_cluster_stays_mixed_and_says_why_a_region_cannot_split() {
    let mut cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &["--split-mib", "1"]);
    load(&cluster, 0).await;
    assert!(!says(&cluster, &["health"]).contains("note:"));
    assert!(!says(&cluster, &["split", "a transactional key"]).contains("--raw-only"));
    let client = RawClient::new(cluster.pd().to_vec()).await.expect("it connects");
    for round in 0..2 {
        client.batch_put((0..1024).map(|n| (key(2 * n + round), value(n)))).await.unwrap();
    }
    wait("a note", || says(&cluster, &["health"]).contains("--raw-only"));
    assert!(ctl(&cluster, &["health"]).status.success(), "it is only a note");
    let said = says(&cluster, &["split", &key(1000)]);
    assert!(said.contains("stay in the left part") && said.contains("--raw-only"), "{said}");
    cluster.kill_scheduler();
    let said = cluster.scheduler_refusal(&["--raw-only"]);
    assert!(said.contains("holds a mixed one"), "{said}");
}
