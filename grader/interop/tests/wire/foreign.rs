//! Tests the messages of packages that do not belong to TiKV. The official Rust client has no types
//! for them.
//!
//! So the bytes here come from the Go packages that Go clients use (`go.etcd.io/etcd/api` 3.5 and
//! `google.golang.org/grpc/health`). Every field is set, including those that we leave out.

use std::collections::BTreeSet;
use std::fmt::Debug;

use interop::FOREIGN;
use prost::Message;
use prost_reflect::DescriptorPool;
use proto::health::health_check_response::ServingStatus;
use proto::{etcdserverpb as etcd, health, mvccpb};

/// Checks that the original bytes decode to `expected`, and returns the message's name.
fn check<M: Message + Default + PartialEq + Debug>(
    name: &'static str,
    original: &[u8],
    expected: M,
) -> &'static str {
    assert_eq!(M::decode(original).unwrap(), expected, "{name}");
    name
}

#[test]
fn the_bytes_of_etcd_and_grpc_are_understood() {
    let header = etcd::ResponseHeader { cluster_id: 1 };
    let pair = mvccpb::KeyValue { key: "k".into(), value: "v".into() };
    let member = etcd::Member {
        id: 1,
        name: "n".into(),
        peer_urls: vec!["p".into()],
        client_urls: vec!["c".into(), "d".into()],
    };
    let range = etcd::RangeRequest { key: "a".into(), range_end: "b".into() };
    let found = etcd::RangeResponse { header: Some(header), kvs: vec![pair.clone()], count: 5 };
    let members = etcd::MemberListResponse { header: Some(header), members: vec![member.clone()] };
    let compared = [
        check("etcdserverpb.ResponseHeader", b"\x08\x01\x10\x02\x18\x03 \x04", header),
        check("mvccpb.KeyValue", b"\n\x01k\x10\x02\x18\x03 \x04*\x01v0\x06", pair),
        check("etcdserverpb.RangeRequest", b"\n\x01a\x12\x01b\x18\x038\x01", range),
        check(
            "etcdserverpb.RangeResponse",
            b"\n\x08\x08\x01\x10\x02\x18\x03 \x04\x12\x0e\n\x01k\x10\x02\x18\x03 \x04*\x01v0\x06\x18\x01 \x05",
            found,
        ),
        check("etcdserverpb.Member", b"\x08\x01\x12\x01n\x1a\x01p\"\x01c\"\x01d(\x01", member),
        check("etcdserverpb.MemberListRequest", b"\x08\x01", etcd::MemberListRequest {}),
        check(
            "etcdserverpb.MemberListResponse",
            b"\n\x08\x08\x01\x10\x02\x18\x03 \x04\x12\x10\x08\x01\x12\x01n\x1a\x01p\"\x01c\"\x01d(\x01",
            members,
        ),
        check(
            "grpc.health.v1.HealthCheckRequest",
            b"\n\x01s",
            health::HealthCheckRequest { service: "s".into() },
        ),
        check(
            "grpc.health.v1.HealthCheckResponse",
            b"\x08\x01",
            health::HealthCheckResponse { status: ServingStatus::Serving.into() },
        ),
    ];
    let states = [ServingStatus::Unknown, ServingStatus::Serving, ServingStatus::NotServing];
    assert_eq!(states.map(i32::from), [0, 1, 2], "as Go prints them");
    assert_eq!(i32::from(ServingStatus::ServiceUnknown), 3);

    let all = DescriptorPool::decode(proto::FILE_DESCRIPTOR_SET).unwrap();
    let foreign = all.all_messages().filter(|m| FOREIGN.contains(&m.package_name()));
    let foreign: BTreeSet<String> = foreign.map(|m| m.full_name().to_owned()).collect();
    let compared = BTreeSet::from(compared.map(str::to_owned));
    assert_eq!(foreign, compared, "a message has no bytes here");
}
