//! Tests the details of TiKV's answers that only some clients rely on. The official Rust client
//! would not notice a difference.

use interop::pd::connect;
use interop::server::Server;
use proto::kvrpcpb::{
    CommitRequest, Context, GetRequest, KeyRange, RawChecksumRequest, RawGetKeyTtlRequest,
    RawGetRequest, RawPutRequest, TxnLockNotFound,
};
use proto::metapb::RegionEpoch;
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{
    ErrorType, GetMembersRequest, RequestHeader, ScatterRegionRequest, UpdateGcSafePointRequest,
    UpdateServiceGcSafePointRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::keys::TAIL_START;
use tempfile::TempDir;
use tonic::transport::Channel;

async fn store(server: &Server) -> TikvClient<Channel> {
    TikvClient::new(connect(&server.addr).await)
}

/// Connects to PD, and returns the header for requests.
async fn pd(server: &Server) -> (PdClient<Channel>, Option<RequestHeader>) {
    let mut pd = PdClient::new(connect(&server.pd_addr).await);
    let members = pd.get_members(GetMembersRequest::default()).await.unwrap().into_inner();
    let cluster_id = members.header.unwrap().cluster_id;
    (pd, Some(RequestHeader { cluster_id, ..Default::default() }))
}

/// Clients recognize this error by a word in its text or by its field.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_without_a_lock_has_an_error_of_its_own() {
    let server = Server::playground(None);
    let commit = CommitRequest {
        start_version: 10,
        commit_version: 15,
        keys: vec!["k".into()],
        ..Default::default()
    };
    let answer = store(&server).await.kv_commit(commit).await.unwrap().into_inner();
    let error = answer.error.unwrap();
    assert!(error.retryable.contains("TxnLockNotFound"), "{error:?}");
    assert_eq!(error.txn_lock_not_found, Some(TxnLockNotFound { key: "k".into() }));
}

/// Some clients read the keys at which the regions begin. The last region is always empty.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_where_the_last_region_begins_finds_nothing() {
    let server = Server::playground(None);
    let mut store = store(&server).await;
    let region_epoch = Some(RegionEpoch { conf_ver: 1, version: 1 });
    let context = || Some(Context { region_id: 2, region_epoch, ..Default::default() });
    let key = TAIL_START.to_vec();
    let get = RawGetRequest { context: context(), key: key.clone().into(), ..Default::default() };
    let answer = store.raw_get(get).await.unwrap().into_inner();
    assert!(answer.not_found && answer.error.is_empty(), "{answer:?}");
    let ttl = RawGetKeyTtlRequest { context: context(), key: key.into(), ..Default::default() };
    let answer = store.raw_get_key_ttl(ttl).await.unwrap().into_inner();
    assert!(answer.not_found && answer.error.is_empty(), "{answer:?}");
    // The region begins at the encoding of eight ff bytes.
    let key = vec![0xff; 8].into();
    let get = GetRequest { context: context(), key, version: u64::MAX, ..Default::default() };
    let answer = store.kv_get(get).await.unwrap().into_inner();
    assert!(answer.not_found && answer.error.is_none(), "{answer:?}");
}

/// Go and Python clients compare two clusters by this checksum. The number here comes from another
/// implementation of CRC-64.
#[tokio::test(flavor = "multi_thread")]
async fn a_checksum_covers_the_pairs_of_its_ranges() {
    let server = Server::in_memory();
    let mut store = store(&server).await;
    for (key, value) in [("a", "before"), ("k1", "v1"), ("k2", "value"), ("z", "after")] {
        let put = RawPutRequest { key: key.into(), value: value.into(), ..Default::default() };
        store.raw_put(put).await.unwrap();
    }
    let range = |start: &'static str, end: &'static str| KeyRange {
        start_key: start.into(),
        end_key: end.into(),
    };
    // One range or two: the order and the grouping of the pairs do not matter.
    for ranges in [vec![range("k", "l")], vec![range("k2", "l"), range("k", "k2")]] {
        let ask = RawChecksumRequest { ranges, ..Default::default() };
        let answer = store.raw_checksum(ask).await.unwrap().into_inner();
        let seen = (answer.checksum, answer.total_kvs, answer.total_bytes);
        assert_eq!(seen, (0xccd9_128c_4ed9_803e, 2, 11), "{answer:?}");
    }
    let ask = RawChecksumRequest { algorithm: 7, ..Default::default() };
    let answer = store.raw_checksum(ask).await.unwrap().into_inner();
    assert!(answer.error.contains("7 of `algorithm`"), "{answer:?}");
}

/// A backup holds the safe point while it reads old versions. The hold survives a restart of PD.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_can_hold_the_safe_point_of_a_single_server() {
    let data = TempDir::new().unwrap();
    let server = Server::on(&data);
    let (mut client, header) = pd(&server).await;
    let hold = |safe_point, ttl| {
        let service_id = "backup".into();
        UpdateServiceGcSafePointRequest { header, service_id, ttl, safe_point }
    };
    let raise = |safe_point| UpdateGcSafePointRequest { header, safe_point };
    let held = client.update_service_gc_safe_point(hold(100, 600)).await.unwrap().into_inner();
    assert_eq!((&held.service_id[..], held.min_safe_point), (&b"backup"[..], 100));
    let now = client.update_gc_safe_point(raise(200)).await.unwrap().into_inner();
    assert_eq!(now.new_safe_point, 100);
    server.kill();

    let server = Server::on(&data);
    let (mut client, _) = pd(&server).await;
    let now = client.update_gc_safe_point(raise(200)).await.unwrap().into_inner();
    assert_eq!(now.new_safe_point, 100, "the hold is gone after a restart");
    let late = client.update_service_gc_safe_point(hold(50, 600)).await.unwrap().into_inner();
    assert_eq!(late.min_safe_point, 100, "versions below 100 may be deleted already");
    client.update_service_gc_safe_point(hold(0, 0)).await.unwrap();
    let now = client.update_gc_safe_point(raise(200)).await.unwrap().into_inner();
    assert_eq!(now.new_safe_point, 200);
}

/// With one server, all regions are in place.
#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_has_nothing_to_scatter() {
    let server = Server::in_memory();
    let (mut pd, header) = pd(&server).await;
    let scatter = |regions_id| ScatterRegionRequest { header, regions_id, ..Default::default() };
    let answer = pd.scatter_region(scatter(vec![1, 2])).await.unwrap().into_inner();
    assert_eq!((answer.header.unwrap().error, answer.finished_percentage), (None, 100));
    let answer = pd.scatter_region(scatter(vec![1, 9])).await.unwrap().into_inner();
    assert_eq!(answer.header.unwrap().error.unwrap().r#type(), ErrorType::RegionNotFound);
}
