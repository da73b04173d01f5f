//! Tests a leader without a timestamp.
//!
//! The scheduler is down when a store dies and another one takes over its regions. The new leader
//! does not know the timestamps of the reads that the old leader served, and cannot ask the
//! scheduler for a larger one. So it must not choose a commit timestamp: a commit below such a read
//! would change the read's result. It does not know the newest GC safe point either, so it refuses
//! to read old versions. Reads of the newest version and ordinary writes still work.

use std::time::Duration;

use interop::wait::until;
use proto::kvrpcpb::{CommitRequest, Context, GetRequest, Mutation, Op, PrewriteRequest};
use proto::metapb::Peer;
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::TimestampExt as _;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::cluster::{Cluster, STORES};

const KEY: &str = "unsynced";

fn prewrite(context: &Context, key: &str, start_version: u64) -> PrewriteRequest {
    PrewriteRequest {
        context: Some(context.clone()),
        mutations: vec![Mutation {
            op: Op::Put.into(),
            key: key.to_owned().into(),
            value: "v".into(),
            ..Default::default()
        }],
        primary_lock: key.to_owned().into(),
        start_version,
        lock_ttl: 20_000,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_a_timestamp_chooses_none() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client().await;
    // The region must have all its replicas now: nothing reports changes while the scheduler is
    // down.
    let found = until("a region with all its copies", async || {
        let found = cluster.region(KEY).await?;
        let whole = found.region.as_ref().is_some_and(|region| region.peers.len() == STORES);
        (whole && found.leader.is_some() && found.pending_peers.is_empty()).then_some(found)
    });
    let found = found.await;
    let region = found.region.expect("it is led");
    let old = found.leader.expect("it is led").store_id;
    let stores = cluster.stores().await;
    // This timestamp is from before the scheduler's failure.
    let start = client.current_timestamp().await.unwrap().version();

    cluster.kill(0);
    let at = |id: u64| stores.iter().position(|store| store.0 == id).expect("it is one of ours");
    cluster.kill(1 + at(old));
    assert_eq!(stores.len(), STORES);

    let peers: Vec<_> = region.peers.iter().filter(|peer| peer.store_id != old).collect();
    let connect = async |peer: &Peer| {
        let context = Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(*peer),
            ..Default::default()
        };
        let url = format!("http://{}", stores[at(peer.store_id)].1);
        let channel = Channel::from_shared(url).ok()?.connect().await.ok()?;
        Some((TikvClient::new(channel), context))
    };
    // A read goes through ReadIndex, so only the new leader can answer it.
    let (mut store, context) = until("another leader", async || {
        for peer in &peers {
            let (mut store, context) = connect(peer).await?;
            let key = KEY.to_owned().into();
            let read = GetRequest {
                context: Some(context.clone()),
                key,
                version: u64::MAX,
                ..Default::default()
            };
            let answer = store.kv_get(read).await.ok()?.into_inner();
            if answer.region_error.is_none() {
                return Some((store, context));
            }
        }
        None
    })
    .await;
    // Garbage collection may have removed the versions that a read at `start` needs.
    let key = KEY.to_owned().into();
    let read =
        GetRequest { context: Some(context.clone()), key, version: start, ..Default::default() };
    let error = store.kv_get(read).await.unwrap().into_inner().region_error;
    assert!(error.as_ref().is_some_and(|error| error.stale_command.is_some()), "{error:?}");

    let answer = store.kv_prewrite(prewrite(&context, "ordinary", start)).await.unwrap();
    assert_eq!((answer.get_ref().region_error.clone(), answer.get_ref().errors.len()), (None, 0));
    let commit = CommitRequest {
        context: Some(context.clone()),
        start_version: start,
        keys: vec!["ordinary".into()],
        commit_version: start + 1,
    };
    let answer = store.kv_commit(commit).await.unwrap().into_inner();
    assert_eq!((answer.region_error, answer.error), (None, None));

    // A transaction that needs a timestamp from the store is held for a while, and then refused.
    for one_phase in [true, false] {
        let request = PrewriteRequest {
            try_one_pc: one_phase,
            use_async_commit: true,
            ..prewrite(&context, KEY, start + 2)
        };
        let began = Instant::now();
        let answer = store.kv_prewrite(request).await.unwrap().into_inner();
        let error = answer.region_error.expect("the leader has no timestamp");
        assert!(error.stale_command.is_some(), "{error:?}");
        assert!(
            began.elapsed() > Duration::from_millis(900),
            "the request was not held before the refusal"
        );
    }

    // The scheduler is back and issues larger timestamps.
    cluster.revive(0);
    let now = until("a timestamp", async || client.current_timestamp().await.ok()).await.version();
    assert!(now > start);
    // The scheduler may also move the leader to balance the stores.
    let committed = until("a timestamp of the store's own", async || {
        for peer in &peers {
            let (mut store, context) = connect(peer).await?;
            let request = PrewriteRequest {
                try_one_pc: true,
                use_async_commit: true,
                ..prewrite(&context, KEY, start + 2)
            };
            let answer = store.kv_prewrite(request).await.ok()?.into_inner();
            assert_eq!(answer.errors, []);
            if answer.region_error.is_none() {
                return Some(answer.one_pc_commit_ts);
            }
        }
        None
    })
    .await;
    // All reads of the previous leader had timestamps below this one.
    assert!(committed > start + 3, "the store has chosen {committed} without asking the oracle");
    assert!(committed >> 18 > start >> 18, "{committed} is not later than the start {start}");
}
