//! A fault that a store survives, and the checks that a healed cluster is as good as new.
//!
//! A kill clears a store's memory, and a new leadership may clean up after an old one. So the checks
//! for leftovers come before any restart, and before the test moves a leader.

use std::time::Duration;

use futures_util::future::join_all;
use interop::binary;
use interop::pd::{self, Leader};
use interop::process::Signal;
use interop::wait::until;
use proto::kvrpcpb::{
    Context, GetRequest, Mutation, Op, PrewriteRequest, PrewriteResponse, ScanLockRequest,
    ScanRequest,
};
use proto::metapb::Region;
use proto::pdpb::GetGcSafePointRequest;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::keys::TAIL_START;
use tikv_client::{TimestampExt as _, TransactionClient};
use tokio::task::block_in_place;
use tokio::time::sleep;
use tonic::Status;
use txn::mvcc::key;

use super::cluster::{Cluster, STORES};

/// The gauges that are 0 on an idle store.
const GAUGES: [&str; 5] = [
    "txn_memory_locks",
    "txn_latches",
    "txn_lock_waiters",
    "txn_regions_without_timestamp",
    "multiraft_snapshots_held",
];

/// The beginning of the keys that only the last fault writes. A later write could clean up.
const PREFIX: &str = "unknown/";

/// The number of clients that write these keys without a pause.
const WRITERS: usize = 8;

/// Repeats a check until it finds nothing. A failed test shows what it has found.
async fn until_right(what: &str, mut check: impl AsyncFnMut() -> Result<(), String>) {
    let mut last = String::new();
    until(what, async || match check().await {
        Ok(()) => Some(()),
        Err(found) => {
            if found != last {
                println!("{what}: {found}");
            }
            last = found;
            None
        }
    })
    .await;
}

fn require(is_right: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if is_right { Ok(()) } else { Err(otherwise()) }
}

/// Runs `tinykv ctl`, and returns its output.
fn ctl(cluster: &Cluster, words: &[&str]) -> String {
    let pages = cluster.processes().scheduler_pages().to_owned();
    let done = block_in_place(|| binary::ctl(&cluster.pd_addr, &pages, words));
    String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into()
}

async fn now(client: &TransactionClient) -> u64 {
    client.current_timestamp().await.expect("the scheduler runs").version()
}

/// Returns all regions that can have data.
async fn regions(cluster: &Cluster) -> Vec<Region> {
    let (mut regions, mut from) = (Vec::new(), Vec::new());
    while from != TAIL_START {
        let region = until("a region", async || cluster.pd.region(&from).await?.region).await;
        from = region.end_key.to_vec();
        regions.push(region);
    }
    regions
}

/// Writes a key in one phase. Its value is the transaction's timestamp.
async fn write(leader: &Leader, key: &str, start: u64) -> Result<PrewriteResponse, Status> {
    let (mut store, context) = leader.clone();
    let (key, value) = (key.to_owned(), start.to_string().into());
    let request = PrewriteRequest {
        context: Some(context),
        mutations: vec![Mutation { key: key.clone().into(), value, ..Default::default() }],
        primary_lock: key.into(),
        start_version: start,
        lock_ttl: 3_000,
        try_one_pc: true,
        ..Default::default()
    };
    Ok(store.kv_prewrite(request).await?.into_inner())
}

/// Lets a leader lose its majority and then its leadership, with one-phase commits under way.
pub async fn outlive_a_majority(cluster: &Cluster) {
    let (client, stores) = (cluster.client().await, cluster.stores().await);
    until("a write with an unknown outcome", async || {
        let leader = cluster.leader(PREFIX).await?;
        let id = leader.1.peer?.store_id;
        let survivor = stores.iter().position(|(store, _)| *store == id)?;
        let signal = |signal, is_survivor| {
            for store in (0..STORES).filter(|&store| (store == survivor) == is_survivor) {
                cluster.processes().store(store).signal(signal);
            }
        };
        let is_unknown = async |writer| loop {
            match write(&leader, &format!("{PREFIX}{writer}"), now(&client).await).await {
                Ok(done) if done.one_pc_commit_ts > 0 => {}
                end => return end.is_err(),
            }
        };
        let pause_followers = async {
            sleep(Duration::from_millis(500)).await;
            signal(Signal::STOP, false);
        };
        let (ends, ()) = tokio::join!(join_all((0..WRITERS).map(is_unknown)), pause_followers);

        // The survivor has the longest log, and would be elected again.
        signal(Signal::STOP, true);
        signal(Signal::CONT, false);
        until("another leader", async || {
            let leader = cluster.region(PREFIX).await?.leader?;
            (leader.store_id != id).then_some(())
        })
        .await;
        signal(Signal::CONT, true);
        ends.contains(&true).then_some(())
    })
    .await;
}

/// Checks that garbage collection reaches the present, and that no store holds anything.
pub async fn expect_nothing_left(cluster: &Cluster) {
    let client = cluster.client().await;
    let present = now(&client).await;
    until_right("garbage collection up to the present", async || {
        let said = ctl(cluster, &["gc", "--life-time", "0"]);
        let ask = GetGcSafePointRequest { header: Some(cluster.pd.header) };
        let answer = cluster.pd.client.clone().get_gc_safe_point(ask).await;
        let safe_point = answer.expect("the scheduler runs").get_ref().safe_point;
        require(safe_point >= present, || said.lines().nth(2).unwrap_or(&said).to_owned())
    })
    .await;

    for (number, (id, address)) in cluster.stores().await.into_iter().enumerate() {
        let mut store = TikvClient::new(pd::connect(&address).await);
        for region in regions(cluster).await {
            let (region_id, region_epoch) = (region.id, region.region_epoch);
            let context = Some(Context { region_id, region_epoch, ..Default::default() });
            let scan = ScanLockRequest { context, max_version: present, ..Default::default() };
            until_right(&format!("no lock in region {region_id} on store {id}"), async || {
                // A follower answers with a region error, unless a memory lock is in the way.
                let found = store.kv_scan_lock(scan.clone()).await.expect("the store runs");
                let found = found.into_inner();
                assert_eq!(found.error, None, "a memory lock on store {id}");
                // The client may still retry for a transfer that was given up, and take a pessimistic
                // lock behind the collector's search. A later search must remove it.
                for lock in &found.locks {
                    assert_eq!(lock.lock_type(), Op::PessimisticLock, "on store {id}: {lock:?}");
                    ctl(cluster, &["gc", "--life-time", "0"]);
                }
                require(found.locks.is_empty(), || format!("{:?}", found.locks))
            })
            .await;
        }
        until_right(&format!("the gauges of store {id} at 0"), async || {
            let metrics = cluster.processes().measured(number).ok_or("it does not answer")?;
            GAUGES.into_iter().try_for_each(|name| {
                let value = metrics.get(name);
                require(value == Some(&0.), || format!("{name} is {value:?}"))
            })
        })
        .await;
    }
}

/// Checks that each store can lead each region, and then serves a write, a read and a scan.
pub async fn expect_service_of_each_store(cluster: &Cluster) {
    let client = cluster.client().await;
    for (store, _) in cluster.stores().await {
        for region in regions(cluster).await {
            let first = key::decode(&region.start_key).map_or(Vec::new(), |(first, _)| first);
            let key = format!("{}!", String::from_utf8_lossy(&first));
            until_right(&format!("the service of store {store} for {key}"), async || {
                let leader = cluster.leader(&key).await.ok_or("no leader is known")?;
                if leader.1.peer.is_some_and(|peer| peer.store_id == store) {
                    return serve(&leader, &key, &client).await;
                }
                Err(ctl(cluster, &["transfer-leader", &region.id.to_string(), &store.to_string()]))
            })
            .await;
        }
    }
}

async fn serve(leader: &Leader, key: &str, client: &TransactionClient) -> Result<(), String> {
    let failed = |status: Status| status.to_string();
    let start = now(client).await;
    let written = write(leader, key, start).await.map_err(failed)?;
    require(written.one_pc_commit_ts > 0, || format!("{written:?}"))?;

    let (mut store, context) = leader.clone();
    let (context, version) = (Some(context), now(client).await);
    let (key, value) = (key.to_owned(), start.to_string());
    let get = GetRequest {
        context: context.clone(),
        key: key.clone().into(),
        version,
        ..Default::default()
    };
    let got = store.kv_get(get).await.map_err(failed)?.into_inner();
    require(got.value == value, || format!("{got:?}"))?;

    // Without an end, a scan also meets the memory locks of later regions.
    let scan =
        ScanRequest { context, start_key: key.into(), limit: 1, version, ..Default::default() };
    let found = store.kv_scan(scan).await.map_err(failed)?.into_inner();
    require(found.pairs.first().is_some_and(|pair| pair.value == value), || format!("{found:?}"))
}
