//! Tests that a store acts only for its own cluster, and that only one process acts as a store.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use interop::binary;
use interop::cluster::Cluster;
use interop::process::{Process, Signal};
use interop::wait::until;
use multiraft::raftstore::server::{Pd, PdError};
use multiraft::scheduler::server::{Disk, recover};
use multiraft::scheduler::{self, Config};
use prost::Message as _;
use proto::metapb::{Peer, Region, RegionEpoch, Store, StoreState};
use proto::pdpb::{
    BootstrapRequest, ErrorType, GetGcSafePointRequest, GetRegionRequest, GetStoreRequest,
    RegionHeartbeatRequest, RequestHeader, UpdateGcSafePointRequest,
};

use crate::cluster::tasks::connect;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The start of the error with which a twin ends.
const TWIN: &str = "another process runs as store";

/// Starts a cluster, and waits until it serves.
async fn start(size: usize) -> Cluster {
    let cluster = Cluster::start(size, "", &[]);
    connect(cluster.pd(), TIMEOUT).await;
    cluster
}

pub(super) fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Returns the command of a store on this directory, at a free port.
fn store_on(cluster: &Cluster, data: &Path) -> Command {
    let mut command = Command::new(binary::build_of("multiraft", "multiraft-store"));
    command.args(["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0", "--scheduler"]);
    command.arg(&cluster.pd()[0]).arg("--data").arg(data);
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scheduler_of_another_cluster_is_not_believed() {
    let mut cluster = Cluster::start(0, "", &[]);
    let ours = Pd::connect(&cluster.pd()[0]).await.unwrap();
    let ask = GetStoreRequest { header: Some(ours.header()), store_id: 9 };
    let refusal = ours.call(async |client| client.get_store(ask).await).await.unwrap_err();
    assert!(refusal.is(ErrorType::NotBootstrapped), "{refusal}");

    cluster.kill_scheduler();
    fs::remove_dir_all(cluster.scheduler_disk()).unwrap();
    cluster.revive_scheduler();
    let theirs = Pd::connect(&cluster.pd()[0]).await.unwrap();
    let raise = UpdateGcSafePointRequest { header: Some(theirs.header()), safe_point: 7 };
    theirs.call(async |client| client.update_gc_safe_point(raise).await).await.unwrap();

    let ask = GetGcSafePointRequest { header: Some(ours.header()) };
    let is_foreign = until("the new scheduler's answer", async || {
        match ours.call(async |client| client.get_gc_safe_point(ask).await).await {
            Err(PdError::Failed(_)) => None,
            answer => Some(matches!(answer, Err(PdError::Foreign { .. }))),
        }
    });
    assert!(is_foreign.await);
    #[expect(clippy::disallowed_methods, reason = "a careless caller does not check")]
    let unchecked = theirs.client().get_gc_safe_point(ask).await.unwrap();
    assert_eq!(unchecked.get_ref().safe_point, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_copies_that_start_together_only_one_serves() {
    let mut cluster = start(1).await;
    cluster.kill(0);
    copy(&cluster.disk(0), &cluster.disk(1));
    let mut twins = [0, 1].map(|disk| {
        let mut twin = Process::default();
        twin.spawn(&mut store_on(&cluster, &cluster.disk(disk))).unwrap();
        twin
    });
    let serves = twins.each_mut().map(|twin| twin.read_line().is_some());
    assert_ne!(serves[0], serves[1], "{}\n{}", twins[0].said(), twins[1].said());

    // The other directory is outdated now, even when its twin no longer runs.
    drop(twins);
    let said = cluster.refusal(usize::from(serves[0]), &[]);
    assert!(said.contains("older copy"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_running_store_does_not_start() {
    let mut cluster = start(1).await;
    cluster.store(0).signal(Signal::STOP);
    copy(&cluster.disk(0), &cluster.disk(1));
    cluster.store(0).signal(Signal::CONT);
    let said = cluster.refusal(1, &[]);
    assert!(said.contains(TWIN) && !said.contains("remove-store"), "{said}");
    assert!(!cluster.has_ended(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_store_stops_when_it_wakes_beside_its_copy() {
    for has_scheduler in [true, false] {
        let mut cluster = start(2).await;
        let knows = |cluster: &Cluster, store: usize, other: usize| {
            let record = fs::read_to_string(cluster.disk(store).join("store/cluster.json")).ok()?;
            record.contains(cluster.address(other)).then_some(())
        };
        until("a record of the second store", async || knows(&cluster, 0, 1)).await;
        cluster.store(0).signal(Signal::STOP);
        copy(&cluster.disk(0), &cluster.disk(2));
        cluster.add();
        if !has_scheduler {
            until("a witness of the copy", async || knows(&cluster, 1, 2)).await;
            cluster.kill_scheduler();
        }
        cluster.store(0).signal(Signal::CONT);
        until("the end of the paused store", async || cluster.has_ended(0).then_some(())).await;
        assert!(cluster.said(0).contains(TWIN), "{}", cluster.said(0));
        assert!(!cluster.has_ended(2));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_is_not_removed_for_good_before_all_regions_have_reported() {
    let stores = start(2).await;
    let data = stores.disk(2);
    let ids = recover(&data, &[stores.disk(0), stores.disk(1)]).unwrap();
    let saved = Disk::open(&data).unwrap().load().unwrap();
    let mut pd = scheduler::Cluster::open(Config::default(), saved, 0, 0).unwrap();
    pd.remove_store(ids[1]).unwrap();
    let mut state_after = |range: (&'static str, &'static str), id: u64| {
        let leader = Peer { id: id + 1, store_id: ids[0], ..Default::default() };
        let region =
            Region { start_key: range.0.into(), end_key: range.1.into(), ..whole(id, leader) };
        let header = Some(RequestHeader { cluster_id: pd.id(), sender_id: 0 });
        let (region, leader) = (Some(region), Some(leader));
        let report = RegionHeartbeatRequest { header, region, leader, ..Default::default() };
        pd.region_heartbeat(report, id * 1_000).unwrap();
        pd.tick(id * 1_000 + 500);
        pd.stores().find(|info| info.id() == ids[1]).unwrap().store.state()
    };
    assert_eq!(state_after(("", "a"), 100), StoreState::Offline);
    assert_eq!(state_after(("b", ""), 200), StoreState::Offline);
    assert_eq!(state_after(("a", "b"), 300), StoreState::Tombstone);
}

/// A store with only a removed peer has sent no report, so the scheduler knows no stream to it.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_leads_nothing_is_told_the_members_of_a_region() {
    let cluster = start(1).await;
    let pd = Pd::connect(&cluster.pd()[0]).await.unwrap();
    let ask = GetRegionRequest { header: Some(pd.header()), ..Default::default() };
    let region = pd.call(async |client| client.get_region(ask).await).await.unwrap().region;
    let question = RegionHeartbeatRequest {
        header: Some(pd.header()),
        region: Some(Region { id: region.as_ref().unwrap().id, ..Default::default() }),
        asking_peer: Some(Peer { id: 9_001, store_id: 9_000, ..Default::default() }),
        ..Default::default()
    };
    let questions = stream::iter([question]).chain(stream::pending());
    #[expect(clippy::disallowed_methods, reason = "the answer is checked")]
    let mut answers = pd.client().region_heartbeat(questions).await.unwrap().into_inner();
    let answer = tokio::time::timeout(TIMEOUT, answers.message()).await.expect("an answer comes");
    assert_eq!(pd.check(answer.unwrap().unwrap()).unwrap().known_region, region);
}

/// Creates a first region.
fn whole(id: u64, peer: Peer) -> Region {
    let region_epoch = Some(RegionEpoch { conf_ver: 1, version: 1 });
    Region { id, region_epoch, peers: vec![peer], ..Default::default() }
}

/// The scheduler answers no question about regions yet. That does not mean that there is none.
#[tokio::test(flavor = "multi_thread")]
async fn a_first_store_that_crashed_after_the_bootstrap_keeps_its_region() {
    let mut cluster = Cluster::start(0, "", &[]);
    let pd = Pd::connect(&cluster.pd()[0]).await.unwrap();
    let identity = BootstrapRequest {
        header: Some(pd.header()),
        store: Some(Store { id: 1, ..Default::default() }),
        region: Some(whole(2, Peer { id: 3, store_id: 1, ..Default::default() })),
    };
    fs::create_dir(cluster.disk(0)).unwrap();
    fs::write(cluster.disk(0).join("identity"), identity.encode_to_vec()).unwrap();
    pd.call(async |client| client.bootstrap(identity).await).await.unwrap();
    cluster.add();
    let client = connect(cluster.pd(), TIMEOUT / 2).await;
    client.put("key".to_owned(), "value").await.unwrap();
}
