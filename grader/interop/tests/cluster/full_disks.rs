//! Tests stores that are short of space, because their reserve is larger than the free space. The
//! disks of `small_disks` really run out.

use std::fs;

use interop::cluster::Cluster;
use interop::wait::until;
use proto::kvrpcpb::{
    BatchRollbackRequest, CommitRequest, Mutation, Op, PrewriteRequest, ResolveLockRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{TimestampExt as _, TransactionClient};
use tonic::transport::Endpoint;

use super::sickness::ctl;

const HUGE: &str = "999999999999";

async fn says(cluster: &Cluster, command: &str, part: &str) {
    until(part, async || ctl(cluster, command).contains(part).then_some(())).await;
}

#[tokio::test]
async fn a_short_store_refuses_only_new_values() {
    let config = tempfile::NamedTempFile::new().unwrap();
    let flags = ["--config", config.path().to_str().unwrap()];
    let mut cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &flags);
    says(&cluster, "health", "healthy").await;
    ctl(&cluster, "put raw old");
    let oracle = TransactionClient::new(cluster.pd().to_vec()).await.unwrap();
    let now = async || oracle.current_timestamp().await.unwrap().version();
    let pd = interop::pd::Pd::connect(&cluster.pd()[0]).await;
    let context = Some(until("a leader", async || pd.leader(b"a").await).await.1);
    let prewrite = |op: Op, key: &'static str, start_version| PrewriteRequest {
        context: context.clone(),
        mutations: vec![Mutation { op: op.into(), key: key.into(), ..Default::default() }],
        primary_lock: key.into(),
        start_version,
        lock_ttl: 600_000,
        ..Default::default()
    };
    let address = Endpoint::from_shared(format!("http://{}", cluster.address(0))).unwrap();
    let mut store = TikvClient::new(address.connect_lazy());
    let [a, b, c] = [now().await, now().await, now().await];
    for (key, start) in [("a", a), ("b", b), ("c", c)] {
        let answer = store.kv_prewrite(prewrite(Op::Put, key, start)).await.unwrap().into_inner();
        assert_eq!(answer, proto::kvrpcpb::PrewriteResponse::default());
    }

    let free = until("the free space", async || {
        cluster.measured(0)?.get("tikv_store_size_bytes{type=\"available\"}").copied()
    });
    // The store must be below its reserve, but above the floor at half of it.
    let mib = 1.4 * free.await / f64::from(1 << 20);
    cluster.kill(0);
    fs::write(&config, format!("reserve-mib = {mib:.0}")).unwrap();
    cluster.revive(0);
    says(&cluster, "put raw new", "is almost full").await;
    says(&cluster, "health", "left on its disk").await;
    says(&cluster, "get raw", "old").await;
    ctl(&cluster, "delete raw");
    says(&cluster, "get raw", "(nothing)").await;

    let mut store = TikvClient::new(address.connect_lazy());
    let new = now().await;
    for (op, key, start, is_refused) in
        [(Op::Put, "d", new, true), (Op::Put, "a", a, false), (Op::Del, "d", new, false)]
    {
        let answer = store.kv_prewrite(prewrite(op, key, start)).await.unwrap().into_inner();
        let why = answer.errors.first().map(|error| error.abort.contains("almost full"));
        assert_eq!((&answer.region_error, why), (&None, is_refused.then_some(true)), "{answer:?}");
    }
    let (keys, commit_version) = (vec!["a".into()], now().await);
    let commit = CommitRequest { context: context.clone(), keys, start_version: a, commit_version };
    assert_eq!(store.kv_commit(commit).await.unwrap().into_inner().error, None);
    let rollback =
        BatchRollbackRequest { context: context.clone(), keys: vec!["b".into()], start_version: b };
    assert_eq!(store.kv_batch_rollback(rollback).await.unwrap().into_inner().error, None);
    let resolve =
        ResolveLockRequest { context, start_version: c, commit_version, ..Default::default() };
    assert_eq!(store.kv_resolve_lock(resolve).await.unwrap().into_inner().error, None);
}

#[tokio::test]
async fn a_short_store_gets_no_peers() {
    let mut cluster = Cluster::start(2, "", &[]);
    cluster.add_with(|store| store.args(["--reserve-mib", HUGE]));
    says(&cluster, "health", "left on its disk").await;
    until("the metric", async || {
        (cluster.measured(2)?["multiraft_disk_short"] > 0.0).then_some(())
    })
    .await;
    // A store that is only near its reserve gets a warning, and still takes peers.
    let free = cluster.measured(2).unwrap()["tikv_store_size_bytes{type=\"available\"}"];
    let near = format!("{:.0}", 0.7 * free / f64::from(1 << 20));
    cluster.add_with(|store| store.args(["--reserve-mib", &near]));
    says(&cluster, "health", &format!("refuses new values below {near} MiB")).await;
    let stores = until("three copies", async || {
        let status = cluster.status()?;
        let peers: u64 = status.stores.iter().map(|store| store.regions).sum();
        (status.regions > 0 && peers >= 3 * status.regions).then_some(status.stores)
    });
    assert_eq!(stores.await[2].regions, 0);
}
