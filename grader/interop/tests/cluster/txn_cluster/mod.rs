//! Tests transactions of the unmodified official client over many regions, with real processes and
//! kill -9.
//!
//! Sixteen tasks transfer money between accounts, while the stores are killed and restarted in turn
//! and regions are split. Some of the clients die, too. Every snapshot must have the same total.
//! Each transfer also writes two receipts, at the two ends of the key space. At the end, a transfer
//! must have both receipts or none. A transfer that was reported as committed must have both.
//!
//! All kinds of transactions take part. When a client dies in an async commit, the other official
//! clients ask the stores for the result, because they cannot determine it by themselves. Our
//! stores finish such a transaction in all its regions.
//!
//! The last fault is one that a leader survives. Then [`healing`] checks that nothing stays behind.
//!
//! A plain `cargo test` does this for a few seconds. This command runs it longer:
//!
//! ```text
//! TXN_CLUSTER_SECONDS=60 cargo test -p interop --test main -- txn_cluster --nocapture
//! ```

pub mod cluster;
pub mod crowd;
mod dead;
mod healing;
mod scans;
mod unsynced;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use cluster::{Cluster, STORES};
use interop::wait::until;
use proto::kvrpcpb::{CommitRequest, Mutation, MvccGetByKeyRequest, Op, PrewriteRequest};
use tikv_client::{
    CheckLevel, Key, Result, Timestamp, TimestampExt as _, Transaction, TransactionClient,
    TransactionOptions, Value,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::clients::txn_client::kinds;

const TASKS: u64 = 16;
const ACCOUNTS: u64 = 24;
const EACH: u64 = 1_000;

/// The time limit for a transfer. After it, the client stops without any cleanup, as if it had
/// died.
const LIFE: Duration = Duration::from_secs(20);

async fn begin(client: &TransactionClient, kind: &TransactionOptions) -> Result<Transaction> {
    client.begin_with_options(kind.clone().drop_check(CheckLevel::None)).await
}

async fn read(client: &TransactionClient, key: &str) -> Result<Option<Value>> {
    let now = client.current_timestamp().await?;
    client.snapshot(now, TransactionOptions::new_optimistic()).get(key.to_owned()).await
}

fn account(n: u64) -> String {
    format!("account/{n:02}")
}

fn number(value: Option<Value>) -> u64 {
    let text = String::from_utf8(value.expect("the account is there")).expect("it is text");
    text.parse().expect("it is a number")
}

/// Returns the next number of a pseudorandom sequence.
fn roll(state: &mut u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    *state >> 33
}

/// Transfers some money and writes two receipts with this name.
async fn transfer(
    client: &TransactionClient,
    kind: &TransactionOptions,
    dice: &mut u64,
    name: &str,
) -> Result<()> {
    let (from, step) = (roll(dice) % ACCOUNTS, 1 + roll(dice) % (ACCOUNTS - 1));
    let (from, to) = (account(from), account((from + step) % ACCOUNTS));
    let mut txn = begin(client, kind).await?;
    let done = async {
        let (has, gets) = if kind.is_pessimistic() {
            (txn.get_for_update(from.clone()).await?, txn.get_for_update(to.clone()).await?)
        } else {
            (txn.get(from.clone()).await?, txn.get(to.clone()).await?)
        };
        let (has, gets) = (number(has), number(gets));
        let amount = (roll(dice) % 10).min(has);
        txn.put(from, (has - amount).to_string()).await?;
        txn.put(to, (gets + amount).to_string()).await?;
        txn.put(format!("a-receipt/{name}"), name).await?;
        txn.put(format!("z-receipt/{name}"), name).await?;
        txn.commit().await.map(drop)
    }
    .await;
    if done.is_err() {
        let _ = txn.rollback().await;
    }
    done
}

#[derive(Default)]
struct Counts {
    committed: AtomicU64,
    failed: AtomicU64,
    given_up: AtomicU64,
    snapshots: AtomicU64,
}

/// Runs one task. Returns the names of the transfers that were reported as committed.
async fn move_money(
    task: u64,
    client: TransactionClient,
    counts: Arc<Counts>,
    stop: watch::Receiver<bool>,
) -> BTreeSet<String> {
    let mut dice = task + 1;
    let mut told = BTreeSet::new();
    let kinds = kinds();
    for n in 0u64.. {
        if *stop.borrow() {
            break;
        }
        let name = format!("{task:02}-{n:06}");
        // One client in eight dies early, at any point of its transfer.
        let life = if n % 8 == 7 { Duration::from_millis(roll(&mut dice) % 60) } else { LIFE };
        let kind = &kinds[usize::try_from((task + n) % 5).expect("small")];
        let done = timeout(life, transfer(&client, kind, &mut dice, &name)).await;
        let count = match done {
            Ok(Ok(())) => {
                told.insert(name);
                &counts.committed
            }
            Ok(Err(_)) => &counts.failed,
            Err(_) => &counts.given_up,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }
    told
}

async fn sum(client: &TransactionClient, at: Timestamp) -> Result<u64> {
    let mut snapshot = client.snapshot(at, TransactionOptions::new_optimistic());
    let range = Key::from(account(0))..Key::from("account0".to_owned());
    let pairs: Vec<_> = snapshot.scan(range, 1000).await?.collect();
    assert_eq!(pairs.len() as u64, ACCOUNTS, "an account is missing in a snapshot");
    Ok(pairs.into_iter().map(|pair| number(Some(pair.1))).sum())
}

/// Takes snapshots and checks their totals.
async fn watch_the_sum(
    client: TransactionClient,
    counts: Arc<Counts>,
    stop: watch::Receiver<bool>,
) {
    while !*stop.borrow() {
        let Ok(now) = client.current_timestamp().await else { continue };
        if let Ok(Ok(sum)) = timeout(LIFE, sum(&client, now.clone())).await {
            assert_eq!(sum, ACCOUNTS * EACH, "the sum of a snapshot at {}", now.version());
            counts.snapshots.fetch_add(1, Ordering::Relaxed);
        }
        sleep(Duration::from_millis(100)).await;
    }
}

fn seconds() -> Duration {
    let wanted = std::env::var("TXN_CLUSTER_SECONDS").ok();
    Duration::from_secs(wanted.map_or(15, |text| text.parse().expect("a number of seconds")))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bank_under_kill_9_and_splits() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client().await;
    let mut txn = begin(&client, &kinds()[0]).await.unwrap();
    for n in 0..ACCOUNTS {
        txn.put(account(n), EACH.to_string()).await.unwrap();
    }
    txn.commit().await.unwrap();

    let counts = Arc::new(Counts::default());
    let (stop, stopped) = watch::channel(false);
    let (mut tasks, mut watchers) = (JoinSet::new(), JoinSet::new());
    for task in 0..TASKS {
        let client = cluster.client().await;
        tasks.spawn(move_money(task, client, counts.clone(), stopped.clone()));
    }
    watchers.spawn(watch_the_sum(cluster.client().await, counts.clone(), stopped));

    let (began, mut kills, mut splits) = (Instant::now(), 0, 0);
    while began.elapsed() < seconds() {
        sleep(Duration::from_secs(1)).await;
        let wanted = account((splits * 7) % ACCOUNTS);
        splits += u64::from(cluster.split(&wanted).await);
        let victim = 1 + kills % STORES;
        cluster.kill(victim);
        sleep(Duration::from_secs(1)).await;
        cluster.revive(victim);
        kills += 1;
        sleep(Duration::from_millis(1500)).await;
    }
    healing::outlive_a_majority(&cluster).await;
    stop.send_replace(true);
    let told: BTreeSet<String> = tasks.join_all().await.into_iter().flatten().collect();
    watchers.join_all().await;
    healing::expect_nothing_left(&cluster).await;

    let total = until("the last sum", async || {
        let now = client.current_timestamp().await.ok()?;
        sum(&client, now).await.ok()
    });
    assert_eq!(total.await, ACCOUNTS * EACH, "the total at the end");
    let left = receipts(&client, "a-receipt/").await;
    let right = receipts(&client, "z-receipt/").await;
    let half: Vec<_> = left.symmetric_difference(&right).collect();
    assert!(half.is_empty(), "transactions with only one of two receipts: {half:?}");
    let lost: Vec<_> = told.difference(&left).collect();
    assert!(lost.is_empty(), "committed, but lost: {lost:?}");
    healing::expect_service_of_each_store(&cluster).await;

    let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
    println!(
        "{kills} kills, {splits} splits; transfers: {} committed, {} failed, {} given up; {} snapshots",
        load(&counts.committed),
        load(&counts.failed),
        load(&counts.given_up),
        load(&counts.snapshots)
    );
    assert!(load(&counts.committed) > 0, "no transfer was committed while stores were killed");
    assert!(load(&counts.snapshots) > 0, "no snapshot could be read");
    assert!(splits > 0, "no region was split");
}

/// Returns the names of all receipts with this prefix.
async fn receipts(client: &TransactionClient, prefix: &str) -> BTreeSet<String> {
    until("the receipts", async || {
        let now = client.current_timestamp().await.ok()?;
        let mut snapshot = client.snapshot(now, TransactionOptions::new_optimistic());
        let (mut names, mut from) = (BTreeSet::new(), prefix.to_owned());
        loop {
            let range = Key::from(from.clone())..Key::from(format!("{prefix}~"));
            let keys: Vec<Key> = snapshot.scan_keys(range, 500).await.ok()?.collect();
            let full = keys.len() == 500;
            for key in keys {
                let key = String::from_utf8(key.into()).expect("it is text");
                from = format!("{key}\0");
                names.insert(key.trim_start_matches(prefix).to_owned());
            }
            if !full {
                return Some(names);
            }
        }
    })
    .await
}

/// Tests every kind of transaction over four regions, then the locks of dead clients, and then
/// garbage collection.
#[tokio::test(flavor = "multi_thread")]
async fn transactions_over_many_regions() {
    let cluster = Cluster::start().await;
    let client = cluster.client().await;
    for boundary in ["d", "m", "t"] {
        until("a split", async || cluster.split(boundary).await.then_some(())).await;
    }
    scans::over_boundaries(&cluster, &client).await;
    for (n, kind) in kinds().iter().enumerate() {
        let keys = ["a", "f", "p", "z"].map(|region| format!("{region}/{n}"));
        let mut txn = begin(&client, kind).await.unwrap();
        for key in &keys {
            assert_eq!(txn.get(key.clone()).await.unwrap(), None);
            txn.put(key.clone(), key.clone()).await.unwrap();
        }
        assert_eq!(read(&client, &keys[3]).await.unwrap(), None, "not committed yet");
        txn.commit().await.unwrap();
        for key in &keys {
            assert_eq!(read(&client, key).await.unwrap(), Some(key.clone().into_bytes()), "{key}");
        }
    }
    a_client_dies(&cluster, &client, "lost", false).await;
    a_client_dies(&cluster, &client, "kept", true).await;
    dead::async_commits(&cluster, &client).await;
    garbage_is_collected(&cluster, &client).await;
}

/// Simulates a client that dies after it has prewritten two keys in two regions, and perhaps
/// committed the primary.
async fn a_client_dies(cluster: &Cluster, client: &TransactionClient, name: &str, committed: bool) {
    let (primary, secondary) = (format!("a/{name}"), format!("z/{name}"));
    let start_version = client.current_timestamp().await.unwrap().version();
    for key in [&primary, &secondary] {
        until("a prewrite", async || {
            let (mut store, context) = cluster.leader(key).await?;
            let mutation = Mutation {
                op: Op::Put.into(),
                key: key.clone().into(),
                value: "left".into(),
                ..Default::default()
            };
            let request = PrewriteRequest {
                context: Some(context),
                mutations: vec![mutation],
                primary_lock: primary.clone().into(),
                start_version,
                lock_ttl: 1_000,
                txn_size: 2,
                ..Default::default()
            };
            let answer = store.kv_prewrite(request).await.ok()?.into_inner();
            assert_eq!(answer.errors, [], "there are no other writers");
            answer.region_error.is_none().then_some(())
        })
        .await;
    }
    if committed {
        let commit_version = client.current_timestamp().await.unwrap().version();
        until("a commit", async || {
            let (mut store, context) = cluster.leader(&primary).await?;
            let request = CommitRequest {
                context: Some(context),
                start_version,
                keys: vec![primary.clone().into()],
                commit_version,
            };
            let answer = store.kv_commit(request).await.ok()?.into_inner();
            assert_eq!(answer.error, None);
            answer.region_error.is_none().then_some(())
        })
        .await;
    }
    let found = until("the lock to be resolved", async || read(client, &secondary).await.ok());
    let there = committed.then(|| b"left".to_vec());
    assert_eq!(found.await, there, "the secondary follows its primary");
    assert_eq!(read(client, &primary).await.unwrap(), there);
}

/// Old versions are collected below the safe point, and the newest one stays. A snapshot from
/// before the safe point is refused; it must not look empty.
async fn garbage_is_collected(cluster: &Cluster, client: &TransactionClient) {
    let mut before = Vec::new();
    for value in ["one", "two", "three"] {
        let mut txn = begin(client, &kinds()[0]).await.unwrap();
        txn.put("f/old".to_owned(), value).await.unwrap();
        txn.commit().await.unwrap();
        before.push(client.current_timestamp().await.unwrap());
    }
    let safe_point = client.current_timestamp().await.unwrap();
    assert!(client.gc(safe_point).await.unwrap());
    until("the stores to collect", async || {
        let (mut store, context) = cluster.leader("f/old").await?;
        let request = MvccGetByKeyRequest { context: Some(context), key: "f/old".into() };
        let info = store.mvcc_get_by_key(request).await.ok()?.into_inner().info?;
        (info.writes.len() == 1).then_some(())
    })
    .await;
    assert_eq!(read(client, "f/old").await.unwrap(), Some(b"three".to_vec()));
    let old = || client.snapshot(before[0].clone(), TransactionOptions::new_optimistic());
    let key = || "f/old".to_owned();
    let got = old().get(key()).await;
    assert!(got.is_err(), "a get at a collected timestamp has returned {got:?}");
    let got = old().batch_get(vec![key()]).await.map(Iterator::count);
    assert!(got.is_err(), "a batch get at a collected timestamp has returned {got:?} pairs");
    let got = old().scan(key().., 10).await.map(Iterator::count);
    assert!(got.is_err(), "a scan at a collected timestamp has returned {got:?} pairs");
}
