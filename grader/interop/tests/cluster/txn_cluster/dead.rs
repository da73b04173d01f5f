//! Tests clients that die between the prewrites of an async commit over several regions. Only the
//! stores can finish such a transaction. The next reader must soon get the right answer.

use std::time::{Duration, Instant};

use interop::wait::until;
use proto::kvrpcpb::{CleanupRequest, Mutation, Op, PrewriteRequest, PrewriteResponse};
use tikv_client::{TimestampExt as _, TransactionClient};

use super::cluster::Cluster;
use super::{begin, kinds, read};

/// One key per region.
const REGIONS: [&str; 4] = ["a", "f", "p", "z"];

/// The time to live of the dead clients' locks, in milliseconds.
const TTL: u64 = 1_000;

/// The time limit for a reader. An official reader gives up after 1.5 seconds and tries again, so a
/// few retries are possible, even on a busy machine. If the stores did not finish such
/// transactions, the reader would retry until a garbage collection.
const PROMPT: Duration = Duration::from_secs(5);

/// Tests clients that die after different numbers of prewrites. The reads must agree with the
/// transaction's result.
pub async fn async_commits(cluster: &Cluster, client: &TransactionClient) {
    for (name, prewritten, committed) in
        [("all", 4, true), ("but-one", 3, false), ("primary", 1, false), ("single", 1, true)]
    {
        let single = name == "single";
        let regions = if single { &REGIONS[..1] } else { &REGIONS[..] };
        let keys: Vec<String> = regions.iter().map(|region| format!("{region}/{name}")).collect();
        let (start, promised) = leave(cluster, client, &keys, prewritten).await;
        let mut found = Vec::new();
        for key in keys.iter().rev() {
            let began = Instant::now();
            let value = until("a reader", async || read(client, key).await.ok()).await;
            assert!(began.elapsed() < PROMPT, "{key}: a reader waited {:?}", began.elapsed());
            found.push(value.is_some());
        }
        assert_eq!(
            found,
            vec![committed; keys.len()],
            "{name}: every key must have the same result"
        );
        if committed {
            // The commit timestamp is the one that the stores promised to the client, and not an
            // earlier one.
            assert!(promised > start);
            for (at, there) in [(promised, true), (promised - 1, false)] {
                let at = tikv_client::Timestamp::from_version(at);
                let kind = tikv_client::TransactionOptions::new_optimistic();
                let value = client.snapshot(at, kind).get(keys[0].clone()).await.unwrap();
                assert_eq!(
                    value.is_some(),
                    there,
                    "{name}: visible at the commit timestamp, but not before"
                );
            }
        }
    }
    writers_are_not_held_up(cluster, client).await;
    a_cleanup_finishes(cluster, client).await;
}

/// Prewrites the first `prewritten` keys, with one request each, and waits until the locks have
/// expired. Returns the start timestamp and the largest promised commit timestamp.
async fn leave(
    cluster: &Cluster,
    client: &TransactionClient,
    keys: &[String],
    prewritten: usize,
) -> (u64, u64) {
    let start_version = client.current_timestamp().await.unwrap().version();
    let mut promised = 0;
    for key in &keys[..prewritten] {
        let request = PrewriteRequest {
            mutations: vec![Mutation {
                op: Op::Put.into(),
                key: key.clone().into(),
                value: "left".into(),
                ..Default::default()
            }],
            primary_lock: keys[0].clone().into(),
            start_version,
            lock_ttl: TTL,
            txn_size: keys.len() as u64,
            use_async_commit: true,
            secondaries: keys[1..].iter().map(|key| key.clone().into()).collect(),
            ..Default::default()
        };
        let answer = until("a prewrite", async || prewrite(cluster, key, &request).await).await;
        assert_eq!(answer.errors, [], "there are no other writers");
        promised = promised.max(answer.min_commit_ts);
    }
    let over = start_version + ((TTL + 50) << 18);
    until("the locks' time to be over", async || {
        let now = client.current_timestamp().await.ok()?.version();
        (now > over).then_some(())
    })
    .await;
    (start_version, promised)
}

async fn prewrite(
    cluster: &Cluster,
    key: &str,
    request: &PrewriteRequest,
) -> Option<PrewriteResponse> {
    let (mut store, context) = cluster.leader(key).await?;
    let request = PrewriteRequest { context: Some(context), ..request.clone() };
    let answer = store.kv_prewrite(request).await.ok()?.into_inner();
    answer.region_error.is_none().then_some(answer)
}

/// Dead clients do not block writers for long either, whatever the kind of transaction.
async fn writers_are_not_held_up(cluster: &Cluster, client: &TransactionClient) {
    for (n, kind) in kinds().iter().enumerate() {
        let keys: Vec<String> =
            REGIONS.iter().map(|region| format!("{region}/written-{n}")).collect();
        leave(cluster, client, &keys, 4).await;
        let key = &keys[2];
        let began = Instant::now();
        until("a writer", async || {
            let mut txn = begin(client, kind).await.ok()?;
            let done = async {
                let value = txn.get_for_update(key.clone()).await?;
                assert_eq!(
                    value,
                    Some(b"left".to_vec()),
                    "the dead client's transaction is committed in every region"
                );
                txn.put(key.clone(), "over").await?;
                txn.commit().await
            };
            let done = done.await;
            if done.is_err() {
                let _ = txn.rollback().await;
            }
            done.ok()
        })
        .await;
        assert!(began.elapsed() < 2 * PROMPT, "a writer waited {:?}", began.elapsed());
        assert_eq!(read(client, key).await.unwrap(), Some(b"over".to_vec()));
    }
}

/// Older clients use KvCleanup and do not know async commit at all.
async fn a_cleanup_finishes(cluster: &Cluster, client: &TransactionClient) {
    let keys: Vec<String> = REGIONS.iter().map(|region| format!("{region}/cleanup")).collect();
    let (start_version, promised) = leave(cluster, client, &keys, 4).await;
    let current_ts = client.current_timestamp().await.unwrap().version();
    let commit_version = until("a cleanup", async || {
        let (mut store, context) = cluster.leader(&keys[0]).await?;
        let key = keys[0].clone().into();
        let request = CleanupRequest { context: Some(context), key, start_version, current_ts };
        let answer = store.kv_cleanup(request).await.ok()?.into_inner();
        (answer.region_error.is_none() && answer.error.is_none()).then_some(answer.commit_version)
    })
    .await;
    assert_eq!(commit_version, promised);
}
