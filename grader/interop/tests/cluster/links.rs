//! Links that are slow, stalled or broken, and what an operator is told about them.

use std::time::Duration;

use futures_util::future::join_all;
use interop::binary::ctl;
use interop::cluster::Cluster;
use interop::pd::{Pd, connect};
use interop::process::Signal;
use interop::wait::until;
use proto::kvrpcpb::{Mutation, PrewriteRequest, RawGetRequest, RawPutRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::relay::{Fault, MARKER, Relay};

/// The exit code of `ctl health` for a cluster that needs attention.
const DEGRADED: Option<i32> = Some(3);

/// Returns the exit code and the whole output of a command of `ctl`.
fn run(cluster: &Cluster, words: &[&str]) -> (Option<i32>, String) {
    let output = block_in_place(|| ctl(&cluster.pd()[0], "", words));
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into())
}

async fn wait_for_health(cluster: &Cluster, code: Option<i32>, text: &str) {
    let is_shown = |(found, said): (_, String)| found == code && said.contains(text);
    until(text, async || is_shown(run(cluster, &["health"])).then_some(())).await;
}

/// Starts two stores, and adds a third one behind a relay to the store `target`. The first one leads.
async fn with_a_relay(target: usize, fault: Fault) -> (Cluster, Relay) {
    let mut config = tempfile::NamedTempFile::new().unwrap();
    std::io::Write::write_all(&mut config, b"[schedule]\nleader-schedule-limit = 0\n").unwrap();
    let mut cluster = Cluster::tinykv(2, &["--config", config.path().to_str().unwrap()], &[]);
    let relay = Relay::start("127.0.0.1:0", cluster.address(target), fault).await;
    cluster.add_with(|command| command.args(["--advertise-addr", &relay.address]));
    (cluster, relay)
}

fn id_of(cluster: &Cluster, store: usize) -> &str {
    cluster.store(store).field("id").expect("a store prints its id")
}

/// To the sender, the stall looks like a large entry on a slow link: its pings wait, too.
#[tokio::test(flavor = "multi_thread")]
async fn an_entry_that_takes_long_is_reported_and_arrives() {
    let (cluster, _relay) = with_a_relay(2, Fault::Stall(Duration::from_secs(50))).await;
    wait_for_health(&cluster, Some(0), "healthy").await;
    assert_eq!(run(&cluster, &["put", "key", str::from_utf8(MARKER).unwrap()]).0, Some(0));
    let line = format!("store {} stays behind", id_of(&cluster, 2));
    wait_for_health(&cluster, DEGRADED, &line).await;
    // After a broken connection, the entry would stall on the next one.
    wait_for_health(&cluster, Some(0), "healthy").await;
    let said = cluster.said(0) + &cluster.said(1);
    assert_eq!(said.matches("a copy has lacked an entry").count(), 1, "{said}");
}

/// The first store's entries for the third one stall, and the third one's region needs the first.
#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledgement_does_not_wait_behind_the_entries_of_another_region() {
    let (mut cluster, _relay) = with_a_relay(2, Fault::Stall(Duration::from_secs(600))).await;
    wait_for_health(&cluster, Some(0), "healthy").await;
    assert_eq!(run(&cluster, &["split", "m"]).0, Some(0));
    wait_for_health(&cluster, Some(0), "regions 3").await;
    let pd = Pd::connect(&cluster.pd()[0]).await;
    until("a new leader", async || {
        let found = pd.region(b"z").await?;
        let (region, store) = (found.region?.id.to_string(), id_of(&cluster, 2));
        let order = ["transfer-leader", &region, store];
        block_in_place(|| ctl(&cluster.pd()[0], cluster.scheduler_pages(), &order));
        (found.leader?.store_id.to_string() == store).then_some(())
    })
    .await;
    assert_eq!(run(&cluster, &["put", "a", str::from_utf8(MARKER).unwrap()]).0, Some(0));
    cluster.kill(1);
    assert_eq!(run(&cluster, &["put", "z", "v"]).0, Some(0));
}

/// The address of the third store leads to the second one, which answers `ctl` in its place.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_only_the_other_stores_cannot_reach_is_reported() {
    let (cluster, relay) = with_a_relay(1, Fault::None).await;
    let (from, to) = (id_of(&cluster, 0), id_of(&cluster, 2));
    wait_for_health(&cluster, DEGRADED, &format!("store {from} cannot reach store {to}")).await;
    let said = cluster.said(0);
    let warning = said.lines().find(|line| line.contains("cannot reach a store"));
    assert!(warning.is_some_and(|line| line.contains("belongs to store")), "{said}");
    relay.point_to(cluster.address(2));
    wait_for_health(&cluster, Some(0), "healthy").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_time_out_during_a_stall_leave_their_connection_open() {
    const IMPATIENT_CALLS: usize = 500;
    let cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &[]);
    wait_for_health(&cluster, Some(0), "regions 2").await;
    let (address, context) = Pd::connect(&cluster.pd()[0]).await.leader(b"").await.unwrap();
    let (mut store, context) = (TikvClient::new(connect(&address).await), Some(context));
    let get = RawGetRequest { context: context.clone(), key: "key".into(), ..Default::default() };
    let put = RawPutRequest { context, key: "key".into(), ..Default::default() };
    store.raw_get(get.clone()).await.unwrap();

    cluster.store(0).signal(Signal::STOP);
    let impatient = vec![store.clone(); IMPATIENT_CALLS].into_iter().map(async |mut store| {
        timeout(Duration::from_millis(500), store.raw_get(get.clone())).await.is_err()
    });
    let stall = async {
        let timed_out = join_all(impatient).await;
        // The cancellations leave in the background.
        tokio::time::sleep(Duration::from_millis(300)).await;
        cluster.store(0).signal(Signal::CONT);
        assert!(timed_out.contains(&true));
    };
    let (patient, ()) = tokio::join!(store.raw_put(put), stall);
    assert_eq!(patient.expect("the connection is open").into_inner().region_error, None);
}

/// The relay makes each question to a primary take a second, so the scan outlasts its time limit.
#[tokio::test(flavor = "multi_thread")]
async fn a_scan_goes_on_for_as_long_as_it_resolves_locks() {
    let mut cluster = Cluster::tinykv(0, &["--max-replicas", "1"], &[]);
    let slow = Fault::Delay(Duration::from_secs(1));
    let relay = Relay::start("127.0.0.1:0", cluster.address(0), slow).await;
    cluster.add_with(|command| command.args(["--advertise-addr", &relay.address]));
    wait_for_health(&cluster, Some(0), "regions 2").await;
    assert_eq!(run(&cluster, &["txn", "put", "z", "last"]).0, Some(0));
    let (_, context) = Pd::connect(&cluster.pd()[0]).await.leader(b"").await.unwrap();
    let mut store = TikvClient::new(connect(cluster.address(0)).await);
    for start_version in 1..=13 {
        let key = format!("k{start_version}").into();
        let request = PrewriteRequest {
            context: Some(context.clone()),
            mutations: vec![Mutation { key, ..Default::default() }],
            primary_lock: MARKER.into(),
            start_version,
            lock_ttl: 1,
            ..Default::default()
        };
        assert_eq!(store.kv_prewrite(request).await.unwrap().into_inner().errors, []);
    }
    assert_eq!(run(&cluster, &["txn", "scan"]), (Some(0), "z = last\n".into()));
}
