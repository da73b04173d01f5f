//! A store decides a lock, completes a commit or deletes a range, although it cannot reach another
//! store, the scheduler, or itself.

use axum::Router;
use interop::cluster::Cluster;
use interop::pd::{Leader, Pd, endpoint, split};
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use multiraft::raftstore::server::{Links, Settings, StoreServer};
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckTxnStatusRequest, CommitRequest, DeleteRangeRequest, GetRequest,
    Mutation, PrewriteRequest, ResolveLockRequest, ScanLockRequest, UnsafeDestroyRangeRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::TempDir;
use tonic::Request;
use txn::server::start_store;

use super::relay::{Fault, Relay};

/// The keys of each transaction. They are in two regions.
const PRIMARY: &str = "alice";
const SECONDARY: &str = "zoe";

/// Sends a request to a leader until it has an answer without a region error, as a client does.
macro_rules! ask {
    ($leader:expr, $call:ident, $request:expr) => {
        until(stringify!($call), async || {
            let ((mut store, context), mut request) = ($leader.clone(), $request.clone());
            request.context = Some(context);
            let answer = store.$call(request).await.ok()?.into_inner();
            answer.region_error.is_none().then_some(answer)
        })
        .await
    };
}

/// Leaves a lock of a dead pessimistic transaction, and returns its `min_commit_ts`.
async fn leave_lock(leader: &Leader, key: &'static str, start_version: u64, is_async: bool) -> u64 {
    let request = PrewriteRequest {
        mutations: vec![Mutation { key: key.into(), ..Default::default() }],
        primary_lock: PRIMARY.into(),
        secondaries: vec![SECONDARY.into()],
        use_async_commit: is_async,
        start_version,
        for_update_ts: start_version,
        pessimistic_actions: vec![0],
        lock_ttl: 1,
        ..Default::default()
    };
    let answer = ask!(leader, kv_prewrite, request);
    assert_eq!(answer.errors, []);
    answer.min_commit_ts
}

async fn has_locks(leader: &Leader) -> bool {
    let request = ScanLockRequest { max_version: 100, ..Default::default() };
    !ask!(leader, kv_scan_lock, request).locks.is_empty()
}

/// Makes the stores of the two keys send each of their three questions.
async fn decide_locks(primary: &Leader, secondary: &Leader) {
    leave_lock(secondary, SECONDARY, 10, false).await;
    let resolve = ResolveLockRequest { start_version: 10, ..Default::default() };
    assert_eq!(ask!(secondary, kv_resolve_lock, resolve).error, None);
    assert!(!has_locks(secondary).await);

    // Our user agent is that of the Rust client, whose rollbacks begin at the primary.
    leave_lock(secondary, SECONDARY, 20, false).await;
    let keys = vec![SECONDARY.into()];
    let rollback = BatchRollbackRequest { context: None, start_version: 20, keys };
    assert_eq!(ask!(secondary, kv_batch_rollback, rollback).error, None);
    assert!(!has_locks(secondary).await);

    let status = async |lock_ts| {
        let primary_key = PRIMARY.into();
        let current_ts = u64::MAX;
        let check =
            CheckTxnStatusRequest { primary_key, lock_ts, current_ts, ..Default::default() };
        ask!(primary, kv_check_txn_status, check).commit_version
    };
    leave_lock(primary, PRIMARY, 30, true).await;
    assert_eq!(status(30).await, 0, "the secondary has no lock");
    let first = leave_lock(primary, PRIMARY, 40, true).await;
    let second = leave_lock(secondary, SECONDARY, 40, true).await;
    assert_eq!(status(40).await, first.max(second));
}

/// Four stores in this process. Each region has one copy, so no cut can cause an election.
struct Scene {
    primary: Leader,
    secondary: Leader,
    links: Links,
    /// The stores, each with the relay over which it reaches the scheduler.
    stores: Vec<(StoreServer, Relay)>,
    _processes: Cluster,
    _dir: TempDir,
}

async fn leader_of(pd: &Pd, key: &str) -> Leader {
    let found = until("a leader", async || pd.leader(&encode(key.as_bytes())).await).await;
    (TikvClient::new(endpoint(&found.0).connect_lazy()), found.1)
}

fn store_of((_, context): &Leader) -> u64 {
    context.peer.expect("the context names the leader").store_id
}

impl Scene {
    async fn start() -> Scene {
        let (dir, links) = (TempDir::new().unwrap(), Links::default());
        let config = dir.path().join("scheduler.toml");
        let still =
            "max-replicas = 1\n[schedule]\nregion-schedule-limit = 0\nreplica-schedule-limit = 0\n";
        std::fs::write(&config, still).unwrap();
        let processes = Cluster::tinykv(0, &["--config", config.to_str().unwrap()], &[]);
        let mut stores = Vec::new();
        for number in 0..4 {
            let relay = Relay::start("127.0.0.1:0", &processes.pd()[0], Fault::None).await;
            let settings = Settings {
                scheduler: relay.address.clone(),
                addr: "127.0.0.1:0".into(),
                links: links.clone(),
                ..Settings::new(dir.path().join(format!("store-{number}")))
            };
            stores.push((start_store(&settings, |_| Router::new()).await.unwrap(), relay));
        }
        let pd = Pd::connect(&processes.pd()[0]).await;
        until("the tail", async || processes.status().filter(|now| now.regions == 2)).await;
        until("a split", async || {
            split(leader_of(&pd, PRIMARY).await, &[b"m".to_vec()]).await.then_some(())
        })
        .await;
        let (first, second) = (stores[0].0.id(), stores[1].0.id());
        let secondary = until("a move", async || {
            let (primary, secondary) =
                (leader_of(&pd, PRIMARY).await, leader_of(&pd, SECONDARY).await);
            let region = pd.region(&encode(SECONDARY.as_bytes())).await?.region?;
            if primary.1.region_id == region.id {
                return None;
            }
            let (order, store) = match &region.peers[..] {
                [only] if only.store_id == second => return Some(secondary),
                [_] => ("add-peer", second),
                _ => ("remove-peer", first),
            };
            let words = [order, &region.id.to_string(), &store.to_string()];
            interop::binary::ctl(&processes.pd()[0], processes.scheduler_pages(), &words);
            None
        })
        .await;
        let primary = leader_of(&pd, PRIMARY).await;
        Scene { primary, secondary, links, stores, _processes: processes, _dir: dir }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_are_decided_while_the_link_between_their_stores_is_cut() {
    let scene = Scene::start().await;
    scene.links.cut(store_of(&scene.primary), store_of(&scene.secondary));
    decide_locks(&scene.primary, &scene.secondary).await;
}

/// Cuts the link, and commits only the primary of a transaction. Returns its prewrite.
async fn commit_across_a_cut(scene: &Scene) -> PrewriteRequest {
    scene.links.cut(store_of(&scene.primary), store_of(&scene.secondary));
    let prewrite = |key: &'static str| PrewriteRequest {
        mutations: vec![Mutation { key: key.into(), value: "v".into(), ..Default::default() }],
        primary_lock: PRIMARY.into(),
        secondaries: vec![SECONDARY.into()],
        start_version: 10,
        ..Default::default()
    };
    assert_eq!(ask!(scene.primary, kv_prewrite, prewrite(PRIMARY)).errors, []);
    assert_eq!(ask!(scene.secondary, kv_prewrite, prewrite(SECONDARY)).errors, []);
    let keys = vec![PRIMARY.into()];
    let commit = CommitRequest { context: None, keys, start_version: 10, commit_version: 11 };
    assert_eq!(ask!(scene.primary, kv_commit, commit).error, None);
    prewrite(PRIMARY)
}

async fn has_value(leader: &Leader, key: &'static str) -> bool {
    let answer = ask!(
        leader,
        kv_get,
        GetRequest { key: key.into(), version: u64::MAX, ..Default::default() }
    );
    assert_eq!(answer.error, None);
    !answer.not_found
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_commit_works_while_the_link_between_its_stores_is_cut() {
    let scene = Scene::start().await;
    let prewrite = commit_across_a_cut(&scene).await;
    assert_eq!(ask!(scene.primary, kv_prewrite, prewrite).errors, []);
    assert!(has_value(&scene.secondary, SECONDARY).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn ranges_are_deleted_while_the_link_between_their_stores_is_cut() {
    let scene = Scene::start().await;
    let prewrite = commit_across_a_cut(&scene).await;
    let delete =
        DeleteRangeRequest { start_key: "a".into(), end_key: "b".into(), ..Default::default() };
    assert_eq!(ask!(scene.primary, kv_delete_range, delete).error, "");
    assert!(!has_value(&scene.primary, PRIMARY).await);
    // The primary still knows the outcome.
    assert_eq!(ask!(scene.primary, kv_prewrite, prewrite).errors, []);
    assert!(has_value(&scene.secondary, SECONDARY).await);

    let everything = UnsafeDestroyRangeRequest::default();
    assert_eq!(ask!(scene.primary, unsafe_destroy_range, everything).error, "");
    assert!(!has_value(&scene.secondary, SECONDARY).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_outlasts_its_time_limit_says_to_call_again() {
    let mut scene = Scene::start().await;
    scene.stores.remove(1).0.kill().await;
    // On a busy machine, the client's own timer may be first.
    until("the store's answer", async || {
        let mut request = Request::new(UnsafeDestroyRangeRequest::default());
        request.set_timeout(std::time::Duration::from_secs(2));
        let status = scene.primary.0.unsafe_destroy_range(request).await.err()?;
        status.message().contains("call again").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_are_decided_while_their_stores_cannot_reach_the_scheduler() {
    let scene = Scene::start().await;
    // A store learns of the others within two seconds, and a new leader needs one timestamp.
    tokio::time::sleep(std::time::Duration::from_secs(4)).await;
    for (_, relay) in &scene.stores[..2] {
        relay.freeze();
    }
    decide_locks(&scene.primary, &scene.secondary).await;
}

/// The store is behind a mapped port, so its advertised address works only for others.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_does_not_dial_its_own_address() {
    let mut cluster = Cluster::tinykv(0, &["--max-replicas", "1"], &[]);
    let relay = Relay::start("127.0.0.1:0", cluster.address(0), Fault::None).await;
    cluster.add_with(|command| command.args(["--advertise-addr", &relay.address]));
    relay.freeze();
    until("the tail", async || cluster.status().filter(|now| now.is_whole(1))).await;
    let (_, context) = leader_of(&Pd::connect(&cluster.pd()[0]).await, PRIMARY).await;
    let leader = (TikvClient::new(endpoint(cluster.address(0)).connect_lazy()), context);
    decide_locks(&leader, &leader).await;

    assert!(has_value(&leader, PRIMARY).await);
    let (start_key, end_key) = ("a".into(), "zz".into());
    let destroy = UnsafeDestroyRangeRequest { context: None, start_key, end_key };
    assert_eq!(ask!(leader, unsafe_destroy_range, destroy).error, "");
    assert!(!has_value(&leader, PRIMARY).await);
}
