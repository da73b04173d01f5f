//! A new leader that cannot reach the scheduler does not know how far its region was collected.

use axum::Router;
use interop::cluster::Cluster;
use interop::pd::{Pd, connect, endpoint};
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use multiraft::raftstore::server::Settings;
use proto::kvrpcpb::{
    Context, GcRequest, Mutation, MvccGetByKeyRequest, PrewriteRequest, PrewriteResponse,
};
use proto::pdpb::UpdateGcSafePointRequest;
use proto::pdpb::pd_client::PdClient;
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::TempDir;
use tikv_client::{TimestampExt as _, TransactionClient};
use txn::server::start_store;

use super::relay::{Fault, Relay};
use crate::clients::go_clients::header;

const KEY: &str = "alice";

async fn prewrite(address: &str, context: &Context, start: u64) -> Option<PrewriteResponse> {
    let request = PrewriteRequest {
        context: Some(context.clone()),
        mutations: vec![Mutation { key: KEY.into(), ..Default::default() }],
        primary_lock: KEY.into(),
        start_version: start,
        ..Default::default()
    };
    let mut store = TikvClient::new(endpoint(address).connect_lazy());
    Some(store.kv_prewrite(request).await.ok()?.into_inner())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_the_scheduler_refuses_only_old_transactions() {
    let dir = TempDir::new().unwrap();
    let config = dir.path().join("scheduler.toml");
    std::fs::write(&config, "[schedule]\nleader-schedule-limit = 0\n").unwrap();
    let processes = Cluster::tinykv(0, &["--config", config.to_str().unwrap()], &[]);
    let mut stores = Vec::new();
    for number in 0..3 {
        let relay = Relay::start("127.0.0.1:0", &processes.pd()[0], Fault::None).await;
        let settings = Settings {
            scheduler: relay.address.clone(),
            addr: "127.0.0.1:0".into(),
            ..Settings::new(dir.path().join(format!("store-{number}")))
        };
        stores.push((start_store(&settings, |_| Router::new()).await.unwrap(), relay));
    }
    let (pd, position) = (Pd::connect(&processes.pd()[0]).await, encode(KEY.as_bytes()));
    pd.wait_for_replicas(3).await;
    let client = TransactionClient::new(processes.pd().to_vec()).await.unwrap();
    let now = async || client.current_timestamp().await.unwrap().version();

    // The old transaction conflicts with this deletion.
    let old = now().await;
    until("a commit", async || {
        let mut txn = client.begin_optimistic().await.ok()?;
        txn.delete(KEY.to_owned()).await.ok()?;
        txn.commit().await.ok()
    })
    .await;

    let (address, context) = until("a leader", async || pd.leader(&position).await).await;
    let leader = stores.iter().position(|(store, _)| store.addr().to_string() == address);
    let (leader, _its_relay) = stores.remove(leader.unwrap());
    let peers = pd.region(&position).await.unwrap().region.unwrap().peers;
    for (_, relay) in &stores {
        relay.freeze();
    }
    let (mut scheduler, safe_point) =
        (PdClient::new(connect(&processes.pd()[0]).await), now().await);
    let raise = UpdateGcSafePointRequest { header: header(&mut scheduler).await, safe_point };
    scheduler.update_gc_safe_point(raise).await.unwrap();
    let mut store = TikvClient::new(connect(&address).await);
    until("the collection of the deletion", async || {
        let context = Some(context.clone());
        store.kv_gc(GcRequest { context: context.clone(), safe_point }).await.ok()?;
        let left = store.mvcc_get_by_key(MvccGetByKeyRequest { context, key: KEY.into() }).await;
        left.ok()?.into_inner().info?.writes.is_empty().then_some(())
    })
    .await;
    leader.kill().await;

    let (address, context, refusal) = until("a new leader", async || {
        for (store, _) in &stores {
            let peer = peers.iter().copied().find(|peer| peer.store_id == store.id());
            let (address, context) =
                (store.addr().to_string(), Context { peer, ..context.clone() });
            let answer = prewrite(&address, &context, old).await?;
            let error = answer.region_error.expect("the old transaction has missed its conflict");
            if error.message.contains("safe point") {
                return Some((address, context, error));
            }
        }
        None
    })
    .await;
    assert!(refusal.stale_command.is_some(), "{refusal:?}");
    let answer = prewrite(&address, &context, now().await).await;
    assert_eq!(answer, Some(PrewriteResponse::default()), "a new transaction goes on");
}
