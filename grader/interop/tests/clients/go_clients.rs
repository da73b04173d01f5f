//! Tests the calls that Go clients make in addition to TiKV's: etcd's calls on PD's port, and
//! gRPC's health protocol on every port. Without them, a Go program stops after 100 seconds or
//! after the first restart of a store.
//!
//! Each test runs against the servers of all four projects.

use std::collections::BTreeMap;

use interop::group::Group;
use interop::pd::{connect, endpoint};
use interop::server::Server;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::{MemberListRequest, RangeRequest};
use proto::health::health_check_response::ServingStatus;
use proto::health::health_client::HealthClient;
use proto::health::{HealthCheckRequest, HealthCheckResponse};
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{
    GetAllStoresRequest, GetMembersRequest, RequestHeader, UpdateGcSafePointRequest,
};
use standalone::pd::SAFE_POINT_KEY;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use crate::clients::go_requests::GO;

/// The servers of all four projects, each with a PD and at least one store.
pub(crate) struct Servers {
    processes: Vec<Server>,
    group: Group,
}

impl Servers {
    pub(crate) fn start() -> Servers {
        Servers {
            processes: vec![Server::in_memory(), Server::cluster(), Server::playground(None)],
            group: Group::start(1, &[]),
        }
    }

    pub(crate) fn pds(&self) -> Vec<&str> {
        let processes = self.processes.iter().map(|server| &server.pd_addr);
        processes.chain(self.group.addresses()).map(String::as_str).collect()
    }

    /// Returns the addresses of all PDs and of their stores.
    async fn ports(&self) -> Vec<String> {
        let mut ports = Vec::new();
        for address in self.pds() {
            let mut pd = PdClient::new(connect(address).await);
            let header = header(&mut pd).await;
            let ask = GetAllStoresRequest { header, ..Default::default() };
            let stores = pd.get_all_stores(ask).await.unwrap().into_inner().stores;
            assert!(!stores.is_empty(), "{address}");
            ports.push(address.to_owned());
            ports.extend(stores.into_iter().map(|store| store.address));
        }
        ports
    }
}

pub async fn header(pd: &mut PdClient<Channel>) -> Option<RequestHeader> {
    let members = pd.get_members(GetMembersRequest::default()).await.unwrap().into_inner();
    Some(RequestHeader { cluster_id: members.header?.cluster_id, ..Default::default() })
}

/// Returns the key-value pairs of a range in etcd.
pub async fn range(
    kv: &mut KvClient<Channel>,
    key: &[u8],
    end: &[u8],
) -> BTreeMap<Vec<u8>, String> {
    let ask = RangeRequest { key: key.to_vec().into(), range_end: end.to_vec().into() };
    let answer = kv.range(ask).await.unwrap().into_inner();
    assert_eq!(answer.count, i64::try_from(answer.kvs.len()).unwrap());
    let pair = |kv: proto::mvccpb::KeyValue| {
        (kv.key.to_vec(), String::from_utf8(kv.value.to_vec()).unwrap())
    };
    answer.kvs.into_iter().map(pair).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_safe_point_of_every_pd_is_in_etcd() {
    let servers = Servers::start();
    for address in servers.pds() {
        let channel = connect(address).await;
        let (mut pd, mut kv) = (PdClient::new(channel.clone()), KvClient::new(channel));
        assert_eq!(range(&mut kv, SAFE_POINT_KEY, b"").await, BTreeMap::new(), "{address}");

        let safe_point = 7 << 18;
        let ask = UpdateGcSafePointRequest { header: header(&mut pd).await, safe_point };
        assert_eq!(
            pd.update_gc_safe_point(ask).await.unwrap().get_ref().new_safe_point,
            safe_point
        );

        let found = BTreeMap::from([(SAFE_POINT_KEY.to_vec(), "1835008".to_owned())]);
        assert_eq!(range(&mut kv, SAFE_POINT_KEY, b"").await, found, "{address}");
        assert_eq!(range(&mut kv, b"/tidb/", b"/tidb0").await, found, "a prefix at {address}");
        assert_eq!(range(&mut kv, b"\0", b"\0").await, found, "all keys at {address}");
        for (key, end) in [("/tidb/", ""), ("/a", "/b"), ("/tidc", "\0"), ("", "/tidb/")] {
            let others = range(&mut kv, key.as_bytes(), end.as_bytes()).await;
            assert_eq!(others, BTreeMap::new(), "from `{key}` to `{end}` at {address}");
        }
    }
}

/// Go clients ask etcd for its members, and then connect to the addresses in the answer. They skip
/// members without a name.
#[tokio::test(flavor = "multi_thread")]
async fn etcd_has_the_members_of_every_pd() {
    let servers = Servers::start();
    for address in servers.pds() {
        let channel = connect(address).await;
        let (mut pd, mut etcd) = (PdClient::new(channel.clone()), ClusterClient::new(channel));
        let expected = pd.get_members(GetMembersRequest::default()).await.unwrap().into_inner();
        let listed = etcd.member_list(MemberListRequest::default()).await.unwrap().into_inner();
        assert!(!listed.members.is_empty(), "{address}");
        assert!(listed.members.iter().all(|member| !member.name.is_empty()), "{address}");
        let urls = |urls: &[String]| urls.to_vec();
        let expected: Vec<_> = expected.members.iter().map(|m| urls(&m.client_urls)).collect();
        let listed: Vec<_> = listed.members.iter().map(|m| urls(&m.client_urls)).collect();
        assert_eq!(listed, expected, "{address}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_port_answers_health_checks() {
    let servers = Servers::start();
    for address in servers.ports().await {
        let mut health = HealthClient::new(connect(&address).await);
        let answer = health.check(HealthCheckRequest::default()).await.unwrap().into_inner();
        assert_eq!(answer.status(), ServingStatus::Serving, "{address}");
        let unknown = HealthCheckRequest { service: "tikvpb.Tikv".into() };
        let refused = health.check(unknown).await.unwrap_err();
        assert_eq!(refused.code(), Code::NotFound, "{address}: {refused}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_health_watch_sees_the_server_stop() {
    let server = Server::in_memory();
    let mut watches = Vec::new();
    for address in [&server.addr, &server.pd_addr] {
        let mut health = HealthClient::new(connect(address).await);
        let mut watch = health.watch(HealthCheckRequest::default()).await.unwrap().into_inner();
        let first = watch.message().await.unwrap();
        assert_eq!(first.map(|answer| answer.status()), Some(ServingStatus::Serving), "{address}");
        watches.push(watch);
    }
    assert!(server.terminate().success());
    for mut watch in watches {
        let last = watch.message().await.unwrap();
        assert_eq!(last.map(|answer| answer.status()), Some(ServingStatus::NotServing));
        assert_eq!(watch.message().await.unwrap(), None, "the stream ends with the server");
    }
}

/// Calls a method with an empty message, even if the server does not have the method.
async fn call(channel: &Channel, path: &'static str) -> Result<(), Status> {
    let mut client = tonic::client::Grpc::new(channel.clone());
    client.ready().await.unwrap();
    let codec = ProstCodec::<HealthCheckRequest, HealthCheckResponse>::default();
    let request = Request::new(HealthCheckRequest::default());
    client.unary(request, PathAndQuery::from_static(path), codec).await.map(drop)
}

/// Calls a method that TiKV has and our `.proto` files leave out, a method in our `.proto` files
/// that has no handler, and a service that no port has. The error must name the method.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_is_not_served_is_named() {
    let servers = Servers::start();
    let paths =
        ["/tikvpb.Tikv/Coprocessor", "/tikvpb.Tikv/RawCoprocessor", "/keyspacepb.Keyspace/Watch"];
    for address in servers.ports().await {
        let channel = endpoint(&address).user_agent(GO).unwrap().connect_lazy();
        for path in paths {
            for _ in 0..3 {
                let refused = call(&channel, path).await.unwrap_err();
                assert_eq!(refused.code(), Code::Unimplemented, "{address}: {refused}");
                let named = format!("{path} is not served here");
                assert!(refused.message().starts_with(&named), "{address}: {refused}");
            }
        }
    }
    // The server of project 1 has two ports, and each writes one line to the log.
    let said = servers.processes[0].process().said();
    for path in paths {
        assert_eq!(said.matches(path).count(), 2, "{path} in the log:\n{said}");
    }
}

/// The most frequent mistake with addresses is a client that gets a store's address instead of
/// PD's.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_mistakes_a_store_for_pd_is_told() {
    let server = Server::in_memory();
    let refused = call(&connect(&server.addr).await, "/pdpb.PD/GetMembers").await.unwrap_err();
    assert_eq!(
        refused.message(),
        "/pdpb.PD/GetMembers is not served here: this is a store; connect to PD's address"
    );
}
