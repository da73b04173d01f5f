//! A store refuses a request for another store, and the sender then looks the address up again.
//! `schedulers/names.rs` has the same for the members of a scheduler.

use std::process::Stdio;
use std::sync::{Arc, Mutex};

use interop::cluster::Cluster;
use interop::pd::{Pd, connect};
use interop::wait::until;
use proto::errorpb::StoreNotMatch;
use proto::kvrpcpb::{Context, Mutation, Op, PessimisticLockRequest, RawGetRequest};
use proto::metapb::Peer;
use proto::pdpb::GetRegionRequest;
use proto::tikvpb::tikv_client::TikvClient;
use tokio::task::block_in_place;

use super::relay::{Fault, MARKER, Relay};
use crate::cli::playground::running::tinykv;
use crate::clients::go_clients::Servers;

const STORES: usize = 3;

/// Starts a cluster whose stores advertise relays, and whose leaders stay where they are.
pub(crate) async fn behind_relays(fault: Fault) -> (Cluster, Vec<Relay>, Pd) {
    let mut config = tempfile::NamedTempFile::new().unwrap();
    std::io::Write::write_all(&mut config, b"[schedule]\nleader-schedule-limit = 0\n").unwrap();
    let mut cluster = Cluster::tinykv(0, &["--config", config.path().to_str().unwrap()], &[]);
    let mut relays = Vec::new();
    for store in 0..STORES {
        let relay = Relay::start("127.0.0.1:0", cluster.address(store), fault.clone()).await;
        cluster.add_with(|command| command.args(["--advertise-addr", &relay.address]));
        relays.push(relay);
    }
    until("three copies", async || cluster.status().filter(|now| now.is_whole(STORES))).await;
    let pd = Pd::connect(&cluster.pd()[0]).await;
    (cluster, relays, pd)
}

/// Returns the number of the store that leads the first region, and the context for requests.
async fn leader(pd: &Pd, relays: &[Relay]) -> (usize, Context) {
    let (address, context) = until("a leader", async || pd.leader(b"").await).await;
    (relays.iter().position(|relay| relay.address == address).expect("it is a store"), context)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stores_of_all_projects_refuse_only_a_request_for_another_store() {
    let servers = Servers::start();
    for address in servers.pds() {
        let pd = Pd::connect(address).await;
        let (address, context) = until("a leader", async || pd.leader(b"").await).await;
        let own = context.peer.expect("the context names the leader").store_id;
        let mut store = TikvClient::new(connect(&address).await);
        let mut mismatch_for = async |store_id: Option<u64>| {
            let peer = store_id.map(|store_id| Peer { store_id, ..Peer::default() });
            let context = Some(Context { peer, ..context.clone() });
            let get = RawGetRequest { context, key: "key".into(), ..Default::default() };
            store.raw_get(get).await.unwrap().into_inner().region_error?.store_not_match
        };
        let both = StoreNotMatch { request_store_id: own + 1, actual_store_id: own };
        assert_eq!(mismatch_for(Some(own + 1)).await, Some(both), "{address}");
        for named in [Some(own), Some(0), None] {
            assert_eq!(mismatch_for(named).await, None, "{address} for the store {named:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn our_client_connects_again_after_it_has_reached_the_wrong_store() {
    let (cluster, relays, pd) = behind_relays(Fault::None).await;
    let (leader, _) = leader(&pd, &relays).await;
    relays[leader].point_to(cluster.address((leader + 1) % STORES));
    let mut put = tinykv();
    put.args(["ctl", "--pd", &cluster.pd()[0], "put", "key", "value"]);
    let put = put.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    // The client uses four connections in turn.
    until("the wrong store", async || (relays[leader].connections() >= 4).then_some(())).await;
    relays[leader].point_to(cluster.address(leader));
    let output = block_in_place(|| put.wait_with_output()).unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_for_deadlocks_connects_again_after_it_has_reached_the_wrong_store() {
    let (cluster, relays, pd) = behind_relays(Fault::None).await;
    let (leader, context) = leader(&pd, &relays).await;
    let mut store = TikvClient::new(connect(cluster.address(leader)).await);
    let mut lock = async |start_version| {
        let op = Op::PessimisticLock.into();
        let request = PessimisticLockRequest {
            context: Some(context.clone()),
            mutations: vec![Mutation { op, key: "key".into(), ..Default::default() }],
            primary_lock: "key".into(),
            start_version,
            for_update_ts: start_version,
            ..Default::default()
        };
        store.kv_pessimistic_lock(request).await.unwrap();
    };
    lock(1).await;
    // A request that waits makes its store ask all others for their waits.
    let other = (leader + 1) % STORES;
    for (name, target) in [("the wrong store", leader), ("the right store", other)] {
        relays[other].point_to(cluster.address(target));
        until(name, async || {
            lock(2).await;
            (relays[other].connections() > 0).then_some(())
        })
        .await;
    }
    let warnings = cluster.said(leader).matches("another store has answered").count();
    assert_eq!(warnings, 1, "{}", cluster.said(leader));
}

/// The relay drops all packets of one connection, as a router does that has forgotten it.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_replaces_a_silent_connection_to_its_scheduler() {
    let cluster = Cluster::tinykv(1, &[], &[]);
    let silence = Fault::LoseAnswer(Arc::new(Mutex::new(Some(Arc::default()))));
    let relay = Relay::start("127.0.0.1:0", &cluster.pd()[0], silence).await;
    let pd = multiraft::raftstore::server::Pd::connect(&relay.address).await.unwrap();
    until("a timestamp", async || txn::server::timestamp(&pd).await.ok()).await;
    assert_eq!(relay.connections(), 1);

    let header = Some(pd.header());
    let marked = GetRegionRequest { header, region_key: MARKER.into(), ..Default::default() };
    let call = async || Some(pd.call(async |pd| pd.get_region(marked.clone()).await).await);
    assert!(until("the end of a call without an answer", call).await.is_err());
    until("a timestamp on a new connection", async || txn::server::timestamp(&pd).await.ok()).await;
    assert_eq!(relay.connections(), 2);
}
