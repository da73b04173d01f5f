//! Tests of the collector against servers in this process.

use axum::Router;
use multiraft::raftstore::server::Links;
use proto::kvrpcpb::{
    CommitRequest, Mutation, MvccGetByKeyRequest, Op, PessimisticLockRequest, PrewriteRequest,
    RawDeleteRequest, RawGetRequest, RawPutRequest, SplitRegionRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::{Config, Standalone};
use tonic::transport::Endpoint;
use txn::mvcc::key::{encode, version_key};
use txn::server::{Pages, Playground, PlaygroundConfig, start_solo};

use super::round::Report;
use super::*;
use crate::client::single_key;
use crate::client::transaction::{Protocol, Txn};

const ANY_PORT: &str = "127.0.0.1:0";
const HOUR_MS: u64 = 3_600_000;

async fn connect(pd: std::net::SocketAddr) -> Arc<Client> {
    Arc::new(Client::connect(&pd.to_string(), &Security::default()).await.unwrap())
}

async fn solo() -> (Standalone, Arc<Client>) {
    let (addr, pd_addr) = (ANY_PORT.into(), ANY_PORT.into());
    let config = Config { addr, pd_addr, data: None, cache_bytes: 1 << 20 };
    let server = start_solo(&config).await.unwrap();
    let client = connect(server.pd_addr()).await;
    (server, client)
}

async fn collect_all(client: &Client) -> Report {
    client.finish_background_work().await;
    round::run(client, Duration::ZERO, &mut TimeStamp::default()).await.unwrap()
}

async fn put(client: &Arc<Client>, key: &str, value: &str) {
    let mut txn = Txn::begin(client.clone(), Protocol::TwoPhases).await.unwrap();
    txn.put(key, value);
    txn.commit().await.unwrap();
}

async fn an_hour_ago(client: &Client) -> u64 {
    client.timestamp().await.unwrap().get() - (HOUR_MS << 18)
}

/// Locks keys of one region, with the primary `a`.
async fn prewrite(client: &Client, keys: &[String], start_version: u64, lock_ttl: u64) {
    let put = |key: &String| Mutation { key: key.clone().into(), ..Default::default() };
    let (mutations, primary_lock) = (keys.iter().map(put).collect(), "a".into());
    let ask =
        PrewriteRequest { mutations, primary_lock, start_version, lock_ttl, ..Default::default() };
    assert_eq!(client.ask(&encode(keys[0].as_bytes()), ask).await.unwrap().errors, []);
}

async fn commit_primary(client: &Client, start_version: u64) {
    let commit_version = client.timestamp().await.unwrap().get();
    let ask =
        CommitRequest { context: None, keys: vec!["a".into()], start_version, commit_version };
    assert_eq!(client.ask(&encode(b"a"), ask).await.unwrap().error, None);
}

/// Waits until a key has no lock and has records of these kinds.
async fn until_records(client: &Client, key: &'static str, kinds: &[Op]) {
    for _ in 0..2_400 {
        let ask = MvccGetByKeyRequest { key: key.into(), ..Default::default() };
        let info = client.ask(&encode(key.as_bytes()), ask).await.unwrap().info.unwrap();
        let found: Vec<Op> = info.writes.iter().map(proto::kvrpcpb::MvccWrite::r#type).collect();
        if info.lock.is_none() && found == kinds {
            return;
        }
        sleep(Duration::from_millis(50)).await;
    }
    panic!("the records of `{key}` never became {kinds:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn locks_in_all_regions_are_resolved_before_their_primary_is_collected() {
    Part::Recovery.require().unwrap();
    let data = tempfile::tempdir().unwrap();
    let config = PlaygroundConfig {
        pd_addrs: vec![ANY_PORT.into()],
        status_addr: ANY_PORT.into(),
        addrs: vec![ANY_PORT.into()],
        store_status_addrs: Vec::new(),
        raw_only: false,
        data: data.path().into(),
        cache_bytes: 1 << 20,
        links: Links::default(),
    };
    let pages = Pages { scheduler: Box::new(|_| Router::new()), store: |_| Router::new() };
    let cluster = Playground::start(config, pages, std::future::pending()).await.unwrap().unwrap();
    let client = connect(cluster.scheduler().addr()).await;
    let start = an_hour_ago(&client).await;
    let secondaries: Vec<_> =
        (0..=locks::MAX_LOCKS_PER_RESPONSE).map(|n| format!("z{n}")).collect();
    prewrite(&client, &["a".into()], start, 1).await;
    prewrite(&client, &secondaries, start, 1).await;
    prewrite(&client, &["dead".into()], start + 1, 1).await;
    commit_primary(&client, start).await;
    put(&client, "a", "newer").await;
    let split = SplitRegionRequest { split_keys: vec!["m".into()], ..Default::default() };
    client.ask(&encode(b"m"), split).await.unwrap();

    assert_eq!(collect_all(&client).await.resolved_locks, Some(secondaries.len() + 1));
    until_records(&client, "a", &[Op::Put]).await;
    until_records(&client, "z99", &[Op::Put]).await;
    until_records(&client, "dead", &[]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn a_live_lock_holds_the_safe_point() {
    Part::Recovery.require().unwrap();
    let (_server, client) = solo().await;
    let start = an_hour_ago(&client).await;
    // First the primary is missing. At the end, one lock has expired while its primary lives.
    for (key, ttl) in [("b", 2 * HOUR_MS), ("a", 2 * HOUR_MS), ("c", 1)] {
        prewrite(&client, &[key.into()], start, ttl).await;
        let report = collect_all(&client).await;
        assert_eq!((report.new_safe_point.get(), report.resolved_locks), (start - 1, Some(0)));
        assert!(report.held_by.unwrap().contains(&start.to_string()));
    }
    commit_primary(&client, start).await;
    let report = collect_all(&client).await;
    assert_eq!((report.held_by, report.resolved_locks), (None, Some(2)));
}

/// Only the Go client sets `min_commit_ts`, and only the others need a record.
#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn a_pessimistic_lock_leaves_a_record_unless_it_is_the_go_clients() {
    Part::Recovery.require().unwrap();
    let (server, client) = solo().await;
    let endpoint = Endpoint::from_shared(format!("http://{}", server.addr()));
    let mut store = TikvClient::new(endpoint.unwrap().connect_lazy());
    let start = an_hour_ago(&client).await;
    for (key, start_version, min_commit_ts) in [("rust", start, 0), ("go", start + 1, start + 2)] {
        let ask = PessimisticLockRequest {
            mutations: vec![Mutation { key: key.into(), ..Default::default() }],
            primary_lock: "has not arrived".into(),
            start_version,
            for_update_ts: start_version,
            min_commit_ts,
            ..Default::default()
        };
        assert_eq!(store.kv_pessimistic_lock(ask.clone()).await.unwrap().into_inner().errors, []);
        let now = client.timestamp().await.unwrap();
        assert_eq!(locks::Search::run(&client, now, now).await.unwrap().resolved_locks, 1);
        let again = store.kv_pessimistic_lock(ask).await.unwrap().into_inner();
        assert_eq!(again.errors.is_empty(), key == "go", "{key}: {again:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn one_search_serves_all_safe_points_below_the_oldest_lock() {
    Part::Recovery.require().unwrap();
    let (_server, client) = solo().await;
    prewrite(&client, &["a".into()], an_hour_ago(&client).await, 1).await;
    let mut resolved_to = TimeStamp::ZERO;
    for (hours, resolved) in [(3, Some(0)), (2, None), (0, Some(1))] {
        let life_time = Duration::from_millis(hours * HOUR_MS);
        let report = round::run(&client, life_time, &mut resolved_to).await.unwrap();
        assert_eq!(report.resolved_locks, resolved, "with a life time of {hours} h");
        assert!(report.new_safe_point > report.old_safe_point);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn an_open_transaction_holds_the_safe_point_until_it_ends() {
    Part::Recovery.require().unwrap();
    let (_server, client) = solo().await;
    put(&client, "a", "garbage").await;
    put(&client, "a", "old").await;
    let mut open = Txn::begin(client.clone(), Protocol::TwoPhases).await.unwrap();
    client.holds().hold_now(open.start()).await;
    put(&client, "a", "new").await;
    assert!(collect_all(&client).await.held_by.unwrap().contains("tinykv-"));
    until_records(&client, "a", &[Op::Put, Op::Put]).await;
    assert_eq!(open.get(b"a").await.unwrap().unwrap(), b"old");
    open.put("b", "late");
    open.commit().await.unwrap();
    assert_eq!(collect_all(&client).await.held_by, None);
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn the_collector_runs_by_itself_and_leaves_raw_data() {
    Part::Recovery.require().unwrap();
    let (server, client) = solo().await;
    put(&client, "a", "old").await;
    put(&client, "a", "new").await;
    let key = version_key(b"a", 1.into());
    let raw = RawPutRequest { key: key.clone().into(), value: "raw".into(), ..Default::default() };
    client.ask(&key, raw).await.unwrap();
    let start = |interval| {
        let flags = GcFlags { gc_interval: time(interval).ok(), gc_life_time: time("1ms").ok() };
        let collector = Collector::new(&flags, &GcTimes::default()).unwrap();
        collector.start(server.pd_addr().to_string(), Security::default())
    };
    assert!(start("0").is_empty());
    let _collecting = start("50ms");
    until_records(&client, "a", &[Op::Put]).await;
    let raw = RawGetRequest { key: key.clone().into(), ..Default::default() };
    assert_eq!(client.ask(&key, raw).await.unwrap().value, "raw");
}

#[test]
#[holes::skip_if_unwritten]
fn flags_override_the_file_and_wrong_times_are_refused() {
    Part::Recovery.require().unwrap();
    let mut file = GcTimes { interval: Some("5m".into()), life_time: Some("2h".into()) };
    let flags = GcFlags { gc_interval: time("30s").ok(), gc_life_time: None };
    let collector = Collector::new(&flags, &file).unwrap();
    assert_eq!((collector.interval.as_secs(), collector.life_time.as_secs()), (30, 7_200));
    file.life_time = Some("7d".into());
    assert_eq!(Collector::new(&flags, &file).unwrap().life_time.as_secs(), 7 * 24 * 3_600);
    for wrong in ["0", "", "5", "-1s", "1w", "18446744073709551615h"] {
        file.life_time = Some(wrong.into());
        assert!(Collector::new(&flags, &file).err().unwrap().starts_with("`gc-life-time` is"));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[holes::skip_if_unwritten]
async fn the_file_of_a_single_server_shrinks_after_deletions() {
    Part::Recovery.require().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let (addr, pd_addr, data) = (ANY_PORT.into(), ANY_PORT.into(), Some(dir.path().into()));
    let server = start_solo(&Config { addr, pd_addr, data, cache_bytes: 1 << 20 }).await.unwrap();
    let client = connect(server.pd_addr()).await;
    // The last value stays. It is near the end of the file, so redb cannot truncate the file.
    for n in 0..=40_u8 {
        let (key, value) = (vec![n].into(), vec![n; 1_000_000].into());
        client.ask(&[n], RawPutRequest { key, value, ..Default::default() }).await.unwrap();
    }
    for n in 0..40_u8 {
        let delete = RawDeleteRequest { key: vec![n].into(), ..Default::default() };
        client.ask(&[n], delete).await.unwrap();
    }
    let shrunk = async {
        while dir.path().join("kv.redb").metadata().unwrap().len() > 20 << 20 {
            // The server checks its file every few seconds and reports nothing, so poll.
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), shrunk).await.expect("the file shrinks");
    let get = RawGetRequest { key: vec![40].into(), ..Default::default() };
    assert_eq!(client.ask(&[40], get).await.unwrap().value.len(), 1_000_000);
    server.shutdown().await;
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_command_for_one_key_resolves_locks_as_the_collector_does() {
    Part::Recovery.require().unwrap();
    let (_server, client) = solo().await;
    let keys = ["a".to_owned(), "b".to_owned()];
    // The client died after the commit of its primary, so `b` has a value.
    let committed = client.timestamp().await.unwrap().get();
    prewrite(&client, &keys, committed, HOUR_MS).await;
    commit_primary(&client, committed).await;
    assert_eq!(single_key::get(&client, b"b").await.unwrap(), Some(Vec::new()));

    // This one died before. Its lock is still alive when the write finds it.
    let dead = client.timestamp().await.unwrap().get();
    prewrite(&client, &keys, dead, 300).await;
    single_key::write(&client, b"b", Some(b"new".to_vec())).await.unwrap();
    assert_eq!(single_key::get(&client, b"b").await.unwrap(), Some(b"new".to_vec()));
    until_records(&client, "a", &[Op::Rollback, Op::Put]).await;

    single_key::write(&client, b"b", None).await.unwrap();
    assert_eq!(single_key::get(&client, b"b").await.unwrap(), None);
}
