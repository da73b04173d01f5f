//! No client takes a refusal for an answer.
//!
//! A refusal is an empty response with an error. A client that does not look at that error sees
//! "no keys", "no locks" or "done". [`OVERLOOKED`] lists the places that an official client does not
//! look at. Each test causes refusals, alone and in a `BatchCommands` stream, and expects the reason
//! in some other place.
//!
//! A missing stage takes the same path as a cluster of raw keys. `cli::starter` shows which calls it
//! refuses. A refusal that is always a gRPC status is read by every client; `limits` has those.

mod dynamic;

use std::sync::Arc;

use interop::cluster::Cluster;
use interop::pd::{Pd, connect, endpoint};
use interop::wait::until;
use proto::kvrpcpb::{ApiVersion, Context};
use proto::metapb::Peer;
use proto::pdpb::UpdateGcSafePointRequest;
use standalone::latches::Latches;
use standalone::raw::{MAX_KEY_LEN, MAX_VALUE_LEN, RawApi};
use standalone::server::net::Listener;
use standalone::server::{CancellationToken, SystemClock, TikvService};
use standalone::storage::MemStorage;
use tonic::transport::Channel;
use txn::mvcc::{Lock, LockKind};
use txn::server::{TokioTimer, TxnService};
use txn::{Concurrency, TxnApi};

use crate::clients::go_requests::{GO, JAVA, RUST};
use crate::cluster::small_disks::disks::SmallDisks;
use dynamic::{Place, Request, STORE};

/// The places that a client does not read, and what it would conclude. This comes from the sources
/// of the versions in `docs/src/clients.md`, so read them again when a version changes.
const OVERLOOKED: &[(&str, Place, &str)] = &[
    ("RawBatchGet", Place::Pair, "Go and Java: the keys are absent"),
    ("RawScan", Place::Pair, "Go, Java and Rust: there is one pair, with an empty key"),
    ("RawChecksum", Place::Error, "Go: the range is empty"),
    ("KvBatchGet", Place::Error, "Java and Rust: the keys are absent"),
    ("KvBatchGet", Place::Lock, "Java: the keys are absent"),
    ("KvScan", Place::Error, "Rust: the range is empty"),
    ("KvCheckSecondaryLocks", Place::Error, "Go: the transaction is rolled back"),
    ("KvResolveLock", Place::Error, "Go: the locks of an async commit are resolved"),
    ("KVPessimisticRollback", Place::Error, "Go: its own locks are released"),
    ("UnsafeDestroyRange", Place::Region, "Go: the range is deleted"),
    ("Tso", Place::Header, "Go and Rust: the response has a timestamp"),
];

const RAW_WRITES: &str =
    "RawPut RawBatchPut RawDelete RawBatchDelete RawDeleteRange RawCompareAndSwap";
const RAW_READS: &str = "RawGet RawBatchGet RawGetKeyTTL RawScan RawBatchScan";
const TXN_READS: &str = "KvGet KvBatchGet KvScan";
const LOCKS: &str = "KvPrewrite KvPessimisticLock";
const ROLLBACKS: &str = "KvBatchRollback KvCleanup KvCheckTxnStatus KvCheckSecondaryLocks";
const OTHER_TXN_CALLS: &str = "KvCommit KVPessimisticRollback KvTxnHeartBeat KvResolveLock \
    KvScanLock KvGC KvDeleteRange UnsafeDestroyRange MvccGetByKey GetLockWaitInfo";

const TXN_CALLS: [&str; 4] = [TXN_READS, LOCKS, ROLLBACKS, OTHER_TXN_CALLS];
const OTHER_CALLS: [&str; 3] = [RAW_WRITES, RAW_READS, "RawChecksum SplitRegion"];

/// One way of refusing: a part of its reason, the request that causes it, and the lists of calls.
type Refusal<'a> = (&'a str, Request, &'a [&'a str]);

/// Sends the requests, and fails with all answers that a client would misread.
async fn assert_read(server: &Channel, service: &str, refusals: &[Refusal<'_>]) {
    let mut findings = Vec::new();
    for (reason, request, calls) in refusals {
        for call in calls.iter().flat_map(|list| list.split_whitespace()) {
            for (way, errors) in dynamic::send(server, service, call, request).await {
                let places = errors.iter().filter(|(_, text)| text.contains(reason));
                let conclusions: Vec<_> =
                    places.map(|(place, _)| conclusion(call, *place)).collect();
                if !conclusions.contains(&None) {
                    findings.push(format!("{call} {way}, `{reason}`: {errors:?} {conclusions:?}"));
                }
            }
        }
    }
    assert!(findings.is_empty(), "a client misses these refusals:\n{}", findings.join("\n"));
}

/// Returns the false conclusion from an error in this place, or `None` if all clients read it.
fn conclusion(call: &str, place: Place) -> Option<&'static str> {
    OVERLOOKED.iter().find(|row| row.0 == call && row.1 == place).map(|row| row.2)
}

/// Returns the leader of the region with the data, and a valid request for it.
async fn leader(pd: &Pd) -> (Channel, Request) {
    let whole = async || {
        let region = pd.region(b"a").await?.region?;
        // The split of the tail region changes the epoch.
        pd.leader(b"a").await.filter(|_| !region.end_key.is_empty())
    };
    let (address, context) = until("a leader", whole).await;
    (connect(&address).await, Request { context, ..Request::default() })
}

async fn one_store(scheduler_flags: &[&str]) -> (Cluster, Pd) {
    let cluster = Cluster::tinykv(1, &[&["--max-replicas", "1"], scheduler_flags].concat(), &[]);
    let pd = Pd::connect(&cluster.pd()[0]).await;
    (cluster, pd)
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_read_the_refusal_of_an_invalid_request() {
    let (_cluster, pd) = one_store(&[]).await;
    let (store, valid) = leader(&pd).await;
    let keyspace = Context { api_version: ApiVersion::V2.into(), ..valid.context.clone() };
    let foreign = Context { cluster_id: pd.header.cluster_id + 1, ..valid.context.clone() };
    let peer = Some(Peer { store_id: 999, ..Peer::default() });
    let misdirected = Context { peer, ..valid.context.clone() };
    let all = [&TXN_CALLS[..], &OTHER_CALLS].concat();
    let with_key = "RawGet RawBatchGet RawGetKeyTTL RawPut RawBatchPut RawDelete RawBatchDelete \
        RawCompareAndSwap";
    let with_value = "RawPut RawBatchPut RawCompareAndSwap KvPrewrite";
    let long_key = vec![b'a'; MAX_KEY_LEN + 1];
    let long_value = vec![0; MAX_VALUE_LEN + 1];
    let refusals: [Refusal; _] = [
        ("`api_version` V2", Request { context: keyspace, ..valid.clone() }, &all),
        ("belongs to cluster", Request { context: foreign, ..valid.clone() }, &all),
        ("for store 999", Request { context: misdirected, ..valid.clone() }, &all),
        ("unknown column", Request { cf: "colour", ..valid.clone() }, &[RAW_WRITES, RAW_READS]),
        (
            "use a shorter key",
            Request { key: long_key, ..valid.clone() },
            &[with_key, LOCKS, "KvGet KvBatchGet"],
        ),
        ("split it over", Request { value: long_value, ..valid.clone() }, &[with_value]),
        (
            "reserved",
            Request { key: vec![0xff; 10], ..valid.clone() },
            &["RawBatchGet RawPut RawBatchPut RawDelete RawBatchDelete RawCompareAndSwap", LOCKS],
        ),
        ("not after its start", Request { commit_ts: 1, ..valid.clone() }, &["KvResolveLock"]),
        ("pipelined", valid.clone(), &["KvFlush KvBufferBatchGet"]),
        ("is not served", valid.clone(), &["RawCoprocessor"]),
    ];
    assert_read(&store, STORE, &refusals).await;
}

/// With follower reads, the Java client sets `replica_read` in each call, and then asks the leader.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_java_client_may_name_another_store_with_replica_read() {
    let (cluster, pd) = one_store(&[]).await;
    let (_, valid) = leader(&pd).await;
    let peer = Some(Peer { store_id: 999, ..Peer::default() });
    let context = Context { peer, replica_read: true, ..valid.context.clone() };
    let request = Request { context, ..valid };
    let lists = TXN_CALLS.iter().chain(&OTHER_CALLS);
    let calls: Vec<&str> = lists.flat_map(|list| list.split_whitespace()).collect();
    for agent in [GO, RUST, JAVA] {
        let store = endpoint(cluster.address(0)).user_agent(agent).unwrap().connect_lazy();
        for call in &calls {
            // The Java client uses no streams.
            let (_, alone) = &dynamic::send(&store, STORE, call, &request).await[0];
            let is_refused = alone.iter().any(|(_, text)| text.contains("for store 999"));
            // The Python client has this agent, too, and its raw scans get pairs instead of errors.
            let is_served = agent == JAVA || (agent == RUST && *call == "RawScan");
            assert_eq!(is_refused, !is_served, "{call} of {agent}: {alone:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_read_the_refusal_of_a_timestamp() {
    let (_cluster, mut pd) = one_store(&[]).await;
    let (store, old) = leader(&pd).await;
    let raise = UpdateGcSafePointRequest { header: Some(pd.header), safe_point: old.ts + 1 };
    pd.client.update_gc_safe_point(raise).await.unwrap();
    until("the store's safe point", async || {
        let answers = dynamic::send(&store, STORE, "KvGet", &old).await;
        format!("{answers:?}").contains("GC safe point").then_some(())
    })
    .await;
    let ahead = Request { ts: u64::MAX / 2, safe_point: u64::MAX / 2, ..old.clone() };
    let refusals: [Refusal; _] = [
        ("GC safe point", old.clone(), &[TXN_READS, LOCKS]),
        ("from the future", ahead, &[TXN_READS, "KvScanLock KvGC"]),
        ("above the scheduler's", Request { safe_point: old.ts + 2, ..old }, &["KvGC"]),
    ];
    assert_read(&store, STORE, &refusals).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_read_that_there_are_no_transactions() {
    let (cluster, pd) = one_store(&["--raw-only"]).await;
    let (store, valid) = leader(&pd).await;
    assert_read(&store, STORE, &[("--raw-only", valid.clone(), &TXN_CALLS)]).await;
    let timestamp = Request { cluster_id: pd.header.cluster_id, ..valid };
    let scheduler = connect(&cluster.pd()[0]).await;
    assert_read(&scheduler, "pdpb.PD", &[("--raw-only", timestamp, &["Tso"])]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_read_the_refusal_of_a_full_store() {
    let Some(disks) = SmallDisks::start(1, &[]).await else { return };
    let (store, valid) = leader(&Pd::connect(&disks.cluster.pd()[0]).await).await;
    // The deletion of an empty range would write nothing.
    disks.txn(&[b"ab".to_vec()], Some(b"v")).await.unwrap();
    disks.leave(0, 1);
    disks.logs(0, "takes no writes").await;
    let writes = [RAW_WRITES, LOCKS, ROLLBACKS, "KvDeleteRange UnsafeDestroyRange SplitRegion"];
    assert_read(&store, STORE, &[("is almost full", valid, &writes)]).await;
}

/// An async or one-phase commit locks its keys in memory while its write is on the way.
#[tokio::test(flavor = "multi_thread")]
async fn clients_read_a_lock_that_is_only_in_memory() {
    let (storage, latches) = (Arc::new(MemStorage::default()), Latches::new());
    let (concurrency, stop) = (Concurrency::new(), CancellationToken::new());
    let raw = RawApi::new(storage.clone(), latches.clone(), Arc::new(SystemClock));
    let txn = TxnApi::new(storage, latches, concurrency.clone(), Arc::new(TokioTimer));
    let service = TxnService::new(TikvService::new(raw), txn, stop.clone());
    let listener = Listener::bind("--addr", "127.0.0.1:0").await.unwrap();
    let address = listener.addr().to_string();
    tokio::spawn(listener.serve(service.into_service(), stop));

    let read = Request::default();
    let lock = Lock::new(LockKind::Put, &read.key, 1.into(), 3_000);
    let _in_memory = concurrency.promise(2.into(), lock, [&read.key[..]]);
    let store = connect(&address).await;
    assert_read(&store, STORE, &[("locked", read, &[TXN_READS, "KvScanLock"])]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_read_the_refusal_of_a_scheduler() {
    let (cluster, pd) = one_store(&[]).await;
    let (_, valid) = leader(&pd).await;
    let calls = "Tso GetStore GetAllStores GetRegion GetPrevRegion GetRegionByID ScanRegions \
        QueryRegion SplitRegions ScatterRegion GetOperator UpdateGCSafePoint \
        UpdateServiceGCSafePoint";
    let foreign = Request { cluster_id: pd.header.cluster_id + 1, ..valid };
    let reason = foreign.cluster_id.to_string();
    // The Rust client would overlook the refusal of a look-up, so it gets a stand-in instead.
    let scheduler = endpoint(&cluster.pd()[0]).user_agent(GO).unwrap().connect_lazy();
    assert_read(&scheduler, "pdpb.PD", &[(&reason, foreign, &[calls])]).await;
}
