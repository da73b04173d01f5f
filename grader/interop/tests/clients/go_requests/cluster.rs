//! Requests that concern several stores, or the scheduler.

use futures_util::stream;
use interop::pd::{Pd, endpoint};
use interop::server::Server;
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use prost::bytes::Bytes;
use proto::kvrpcpb::{
    Context, Deadlock, Op, PessimisticLockRequest, RawGetRequest, SplitRegionRequest,
    UnsafeDestroyRangeRequest,
};
use proto::meta_storagepb::GetRequest;
use proto::meta_storagepb::meta_storage_client::MetaStorageClient;
use proto::pdpb::{
    ErrorType, QueryRegionRequest, SplitRegionsRequest, SplitRegionsResponse,
    UpdateServiceGcSafePointRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{TimestampExt as _, TransactionClient};

use super::lock;
use crate::cluster::txn_cluster::cluster::Cluster;

/// One key for each region.
const KEYS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_answers_the_go_clients_calls_about_several_regions() {
    let cluster = Cluster::start().await;
    let (pd, client) = (Pd::connect(&cluster.pd_addr).await, cluster.client().await);
    the_scheduler_splits_at_the_given_keys(&pd).await;
    a_query_finds_what_single_lookups_find(&pd).await;
    a_store_of_another_cluster_is_refused(&pd).await;
    holds_are_limited(&pd).await;
    any_store_destroys_the_whole_range(&cluster, &client).await;
    a_deadlock_over_two_stores_is_reported(&cluster, &client).await;
}

/// The Java client gives `key_not_in_region` to its user, but asks again after `epoch_not_match`.
#[tokio::test(flavor = "multi_thread")]
async fn a_split_from_a_client_that_has_missed_one_hears_of_the_new_epoch() {
    let cluster = Cluster::of(1, "info").await;
    let (mut store, outdated) = until("a split", async || {
        let leader = cluster.leader("f").await?;
        interop::pd::split(leader.clone(), &["f".into()]).await.then_some(leader)
    })
    .await;
    let (context, split_keys) = (Some(outdated), vec!["e".into()]);
    let ask = SplitRegionRequest { context, split_keys, ..Default::default() };
    let error = store.split_region(ask).await.unwrap().into_inner().region_error.unwrap();
    assert!(error.epoch_not_match.is_some(), "{error:?}");
    until("the split with the new epoch", async || cluster.split("e").await.then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_answers_queries_and_checks_the_cluster_id() {
    for server in [Server::in_memory(), Server::playground(None)] {
        let pd = Pd::connect(&server.pd_addr).await;
        // The client first looks for separate servers that answer such queries.
        let mut registry = MetaStorageClient::new(endpoint(&server.pd_addr).connect_lazy());
        registry.get(GetRequest {}).await.expect("the registry is served");
        a_query_finds_what_single_lookups_find(&pd).await;
        a_store_of_another_cluster_is_refused(&pd).await;
    }
}

async fn split(pd: &Pd, split_keys: Vec<Bytes>) -> SplitRegionsResponse {
    let ask = SplitRegionsRequest { header: Some(pd.header), split_keys, retry_limit: 0 };
    pd.client.clone().split_regions(ask).await.unwrap().into_inner()
}

async fn the_scheduler_splits_at_the_given_keys(pd: &Pd) {
    // The last key is a raw one.
    let mut keys: Vec<Bytes> = KEYS.iter().map(|key| encode(key.as_bytes()).into()).collect();
    keys.push("raw key, longer than eight bytes".into());
    let done = until("the splits", async || {
        let answer = split(pd, keys.clone()).await;
        (answer.finished_percentage == 100).then_some(answer)
    })
    .await;
    assert_eq!(done.regions_id.len(), keys.len());
    for (key, id) in KEYS.into_iter().chain(["raw key,"]).zip(done.regions_id) {
        let region = pd.region(&encode(key.as_bytes())).await.unwrap().region.unwrap();
        assert_eq!((region.id, region.start_key), (id, encode(key.as_bytes()).into()));
    }

    let known = keys[0].clone();
    assert_eq!(split(pd, vec![known.clone(); 1024]).await.finished_percentage, 100);
    for invalid in [vec![known; 1025], vec![vec![0xff; 10].into()], vec![vec![1; 9226].into()]] {
        let error = split(pd, invalid).await.header.unwrap().error;
        assert_eq!(error.map(|error| error.r#type()), Some(ErrorType::InvalidValue));
    }
}

async fn a_query_finds_what_single_lookups_find(pd: &Pd) {
    let first = pd.region(b"").await.unwrap().region.unwrap();
    let second = pd.region(&first.end_key).await.unwrap().region.unwrap();
    let (header, keys) = (Some(pd.header), vec![first.end_key.clone(), Bytes::new()]);
    let by_ids = |ids| QueryRegionRequest { header, ids, ..Default::default() };
    let queries = [
        QueryRegionRequest { keys: keys.clone(), prev_keys: keys, ..by_ids(vec![]) },
        by_ids(vec![second.id, u64::MAX]),
        by_ids(vec![first.id; 1 << 14]),
        by_ids(vec![first.id; (1 << 14) + 1]),
        QueryRegionRequest { header: None, ..by_ids(vec![first.id]) },
    ];
    let mut answers = pd.client.clone().query_region(stream::iter(queries)).await.unwrap();
    let mut next = async || answers.get_mut().message().await.unwrap().unwrap();

    let by_keys = next().await;
    assert_eq!(by_keys.key_id_map, [second.id, first.id]);
    assert_eq!(by_keys.prev_key_id_map, [first.id, 0]);
    assert_eq!(by_keys.regions_by_id[&first.id].region.as_ref().unwrap().end_key, first.end_key);
    for id in [second.id, first.id] {
        assert_eq!(next().await.regions_by_id.into_keys().collect::<Vec<_>>(), [id]);
    }
    for reason in ["the limit is 16384", "cluster"] {
        let error = next().await.header.unwrap().error.unwrap_or_default();
        assert!(error.message.contains(reason), "{reason}: {error:?}");
    }
}

async fn a_store_of_another_cluster_is_refused(pd: &Pd) {
    let read = async |cluster_id| {
        let (address, context) = pd.leader(b"").await?;
        let mut store = TikvClient::new(endpoint(&address).connect().await.ok()?);
        let context = Some(Context { cluster_id, ..context });
        let ask = RawGetRequest { context, key: "0".into(), ..Default::default() };
        Some(store.raw_get(ask).await.ok()?.into_inner())
    };
    until("a read", async || read(pd.header.cluster_id).await.filter(|got| got.not_found)).await;
    let foreign = until("an answer", async || read(pd.header.cluster_id + 1).await).await;
    assert!(foreign.region_error.unwrap_or_default().message.contains("`cluster_id`"));
}

async fn holds_are_limited(pd: &Pd) {
    let is_held = async |name: String| {
        let (header, service_id) = (Some(pd.header), name.into());
        let ask = UpdateServiceGcSafePointRequest { header, service_id, ttl: 600, safe_point: 1 };
        let answer = pd.client.clone().update_service_gc_safe_point(ask).await.unwrap();
        answer.into_inner().header.unwrap().error.is_none()
    };
    assert!(!is_held("n".repeat(257)).await);
    for service in 0..64 {
        assert!(is_held(format!("{service:256}")).await, "service {service}");
    }
    assert!(!is_held("one more".into()).await);
    assert!(is_held(format!("{:256}", 0)).await, "a hold can be renewed");
}

/// Returns the store that leads the region of a key.
async fn leader(cluster: &Cluster, key: &str) -> Option<u64> {
    Some(cluster.region(key).await?.leader?.store_id)
}

/// The client asks the stores in turn. A leader may always be on a store that it is not asking.
async fn any_store_destroys_the_whole_range(cluster: &Cluster, client: &TransactionClient) {
    for key in KEYS {
        until("a write", async || {
            let mut txn = client.begin_optimistic().await.ok()?;
            txn.put(key.to_owned(), "value").await.ok()?;
            txn.commit().await.ok()
        })
        .await;
    }
    let leader = until("a leader", async || leader(cluster, "c").await).await;
    let (_, other) = cluster.stores().await.into_iter().find(|(id, _)| *id != leader).unwrap();
    let mut store = TikvClient::new(endpoint(&other).connect().await.unwrap());
    let ask =
        UnsafeDestroyRangeRequest { context: None, start_key: "a1".into(), end_key: "g".into() };
    let answer = store.unsafe_destroy_range(ask).await.unwrap().into_inner();
    assert_eq!((answer.region_error, answer.error.as_str()), (None, ""));
    let left = until("a scan", async || {
        let now = client.current_timestamp().await.ok()?;
        let mut snapshot = client.snapshot(now, tikv_client::TransactionOptions::new_optimistic());
        let keys = snapshot.scan_keys("a".to_owned().."z".to_owned(), 99).await.ok()?;
        Some(keys.map(Vec::from).collect::<Vec<_>>())
    })
    .await;
    assert_eq!(left, [b"a", b"g", b"h"]);
}

async fn a_deadlock_over_two_stores_is_reported(cluster: &Cluster, client: &TransactionClient) {
    let now = async || until("a timestamp", async || client.current_timestamp().await.ok()).await;
    let far = until("leaders on two stores", async || {
        let near = leader(cluster, KEYS[0]).await?;
        // The first key's leader may move in the meantime, and a deadlock needs two keys.
        for &key in &KEYS[1..] {
            if leader(cluster, key).await? != near {
                return Some(key);
            }
        }
        None
    })
    .await;
    // Asks again after `locked`, as the client does. Returns the deadlock, if that is the answer.
    let take = async |key: &'static str, start| -> Option<Deadlock> {
        until("a lock or a deadlock", async || {
            let (mut store, context) = cluster.leader(key).await?;
            let context = Some(Context { resource_group_tag: key.into(), ..context });
            let request = lock(Op::PessimisticLock, &[key.into()], start);
            let request = PessimisticLockRequest { context, ..request };
            let mut answer = store.kv_pessimistic_lock(request).await.ok()?.into_inner();
            match answer.errors.pop() {
                Some(error) => error.deadlock.map(Some),
                None => answer.region_error.is_none().then_some(None),
            }
        })
        .await
    };
    let (old, young) = (now().await.version(), now().await.version());
    assert_eq!((take(KEYS[0], old).await, take(far, young).await), (None, None));
    let told = tokio::select! {
        told = take(far, old) => told,
        told = take(KEYS[0], young) => told,
    };
    let chain = told.expect("neither can get its lock").wait_chain;
    let mut tags: Vec<_> =
        chain.into_iter().map(|edge| (edge.txn, edge.resource_group_tag)).collect();
    tags.sort();
    assert_eq!(tags, [(old, far.into()), (young, KEYS[0].into())]);
}
