//! The answers to a request that has reached the wrong store. Only the Java client gets special ones.

use interop::pd::endpoint;
use interop::wait::until;
use proto::errorpb::NotLeader;
use proto::kvrpcpb::{
    CheckTxnStatusRequest, Context, GetRequest, PessimisticRollbackRequest, ResolveLockRequest,
    ScanRequest,
};
use proto::metapb::Peer;
use proto::tikvpb::tikv_client::TikvClient;

use super::{GO, JAVA, RUST};
use crate::cluster::txn_cluster::cluster::Cluster;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Answer {
    Served,
    StoreNotMatch,
    RegionNotFound,
    /// `not_leader`, without a hint.
    NoLeader,
    /// `not_leader`, with the request's own peer.
    Redirected,
}

/// Sends the four calls in which the Java client keeps its connection, and then KvGet.
async fn answers(address: &str, agent: &str, context: &Context) -> [Answer; 5] {
    let channel = endpoint(address).user_agent(agent).unwrap().connect().await.unwrap();
    let mut store = TikvClient::new(channel);
    let own = NotLeader { region_id: context.region_id, leader: context.peer };
    let context = || Some(context.clone());
    let scan = ScanRequest { context: context(), limit: 1, ..Default::default() };
    let resolve = ResolveLockRequest { context: context(), ..Default::default() };
    let release = PessimisticRollbackRequest { context: context(), ..Default::default() };
    let status = CheckTxnStatusRequest { context: context(), ..Default::default() };
    let get = GetRequest { context: context(), ..Default::default() };
    let errors = [
        store.kv_scan(scan).await.unwrap().into_inner().region_error,
        store.kv_resolve_lock(resolve).await.unwrap().into_inner().region_error,
        store.kv_pessimistic_rollback(release).await.unwrap().into_inner().region_error,
        store.kv_check_txn_status(status).await.unwrap().into_inner().region_error,
        store.kv_get(get).await.unwrap().into_inner().region_error,
    ];
    errors.map(|error| match error {
        None => Answer::Served,
        Some(error) if error.store_not_match.is_some() => Answer::StoreNotMatch,
        Some(error) if error.region_not_found.is_some() => Answer::RegionNotFound,
        Some(error) if error.not_leader == Some(own) => Answer::Redirected,
        Some(error) if error.not_leader == Some(NotLeader { leader: None, ..own }) => {
            Answer::NoLeader
        }
        Some(error) => panic!("{agent} gets {error:?}"),
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_java_client_is_redirected_to_the_store_that_it_names() {
    use Answer::{NoLeader, Redirected, RegionNotFound, Served, StoreNotMatch};

    let cluster = Cluster::of(1, "warn").await;
    let (address, right) = until("a leader that serves", async || {
        // The split of the tail region changes the epoch.
        cluster.region("").await?.region.filter(|region| !region.end_key.is_empty())?;
        let (mut store, context) = cluster.leader("").await?;
        let get = GetRequest { context: Some(context), ..Default::default() };
        store.kv_get(get).await.ok().filter(|answer| answer.get_ref().region_error.is_none())?;
        cluster.pd.leader(b"").await
    })
    .await;
    let peer = Some(Peer { id: 998, store_id: 999, ..Peer::default() });
    let other_store = Context { peer, ..right.clone() };
    let other_cluster = Context { cluster_id: cluster.pd.header.cluster_id + 1, ..right.clone() };
    let without_copy = |context: &Context| Context { region_id: 997, ..context.clone() };
    let replica_read = |context: &Context| Context { replica_read: true, ..context.clone() };

    // The sender, its context, the answer to the four calls, and that to KvGet.
    let cases = [
        (JAVA, right.clone(), Served, Served),
        (JAVA, other_store.clone(), Served, StoreNotMatch),
        (JAVA, without_copy(&other_store), Redirected, StoreNotMatch),
        (JAVA, without_copy(&right), NoLeader, NoLeader),
        (JAVA, other_cluster, StoreNotMatch, StoreNotMatch),
        (JAVA, replica_read(&other_store), Served, Served),
        (JAVA, replica_read(&without_copy(&other_store)), Redirected, NoLeader),
        (JAVA, replica_read(&without_copy(&right)), NoLeader, NoLeader),
        (GO, without_copy(&right), RegionNotFound, RegionNotFound),
        (GO, other_store.clone(), StoreNotMatch, StoreNotMatch),
        (GO, replica_read(&other_store), StoreNotMatch, StoreNotMatch),
        (RUST, other_store.clone(), StoreNotMatch, StoreNotMatch),
        (RUST, replica_read(&other_store), StoreNotMatch, StoreNotMatch),
    ];
    for (agent, context, kept, get) in cases {
        let found = answers(&address, agent, &context).await;
        assert_eq!(found, [kept, kept, kept, kept, get], "{agent} with {context:?}");
    }
}
