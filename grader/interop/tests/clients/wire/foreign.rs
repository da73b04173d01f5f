//! Tests the messages for which the official Rust client has no types.
//!
//! The bytes for etcd and gRPC come from their Go packages (`go.etcd.io/etcd/api` 3.5 and
//! `google.golang.org/grpc/health`). Every field is set, including those that we leave out.

use std::collections::BTreeSet;
use std::fmt::Debug;

use interop::{FOREIGN, NEWER_FILE};
use prost::Message;
use prost_reflect::DescriptorPool;
use proto::health::health_check_response::ServingStatus;
use proto::{etcdserverpb as etcd, health, mvccpb, pdpb};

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

/// The bytes come from `protoc --encode` with kvproto's `pdpb.proto`.
#[test]
fn the_bytes_of_the_newer_gc_calls_are_understood() {
    let asked = Some(pdpb::RequestHeader { cluster_id: 1, sender_id: 0 });
    let header = || Some(pdpb::ResponseHeader { cluster_id: 1, error: None });
    let scope = pdpb::KeyspaceScope { keyspace_id: 2 };
    let keyspace_scope = Some(scope);
    let barrier = pdpb::GcBarrierInfo { barrier_id: "b".into(), barrier_ts: 3, ttl_seconds: 4 };
    let gc_barriers = vec![pdpb::GcBarrierInfo::default()];
    let state = pdpb::GcState { keyspace_scope, txn_safe_point: 5, gc_safe_point: 6, gc_barriers };
    let compared = [
        check("KeyspaceScope", b"\x08\x02", scope),
        check("GCBarrierInfo", b"\x0a\x01\x62\x10\x03\x18\x04", barrier),
        check("GCState", b"\x0a\x02\x08\x02\x10\x01\x18\x05\x20\x06\x2a\x00", state),
        check(
            "GetGCStateRequest",
            b"\x0a\x02\x08\x01\x12\x02\x08\x02\x18\x01",
            pdpb::GetGcStateRequest { header: asked, keyspace_scope, exclude_gc_barriers: true },
        ),
        check(
            "GetGCStateResponse",
            b"\x0a\x02\x08\x01\x12\x00",
            pdpb::GetGcStateResponse { header: header(), gc_state: Some(pdpb::GcState::default()) },
        ),
        check(
            "AdvanceTxnSafePointRequest",
            b"\x0a\x02\x08\x01\x12\x02\x08\x02\x18\x07",
            pdpb::AdvanceTxnSafePointRequest { header: asked, keyspace_scope, target: 7 },
        ),
        check(
            "AdvanceTxnSafePointResponse",
            b"\x0a\x02\x08\x01\x10\x08\x18\x09\x22\x01\x62",
            pdpb::AdvanceTxnSafePointResponse {
                header: header(),
                old_txn_safe_point: 8,
                new_txn_safe_point: 9,
                blocker_description: "b".into(),
            },
        ),
        check(
            "AdvanceGCSafePointRequest",
            b"\x0a\x02\x08\x01\x12\x02\x08\x02\x18\x07",
            pdpb::AdvanceGcSafePointRequest { header: asked, keyspace_scope, target: 7 },
        ),
        check(
            "AdvanceGCSafePointResponse",
            b"\x0a\x02\x08\x01\x10\x08\x18\x09",
            pdpb::AdvanceGcSafePointResponse {
                header: header(),
                old_gc_safe_point: 8,
                new_gc_safe_point: 9,
            },
        ),
    ];
    let all = DescriptorPool::decode(proto::FILE_DESCRIPTOR_SET).unwrap();
    let file = all.get_file_by_name(NEWER_FILE).unwrap();
    let newer: BTreeSet<String> = file.messages().map(|m| m.name().to_owned()).collect();
    assert_eq!(newer, BTreeSet::from(compared.map(str::to_owned)), "a message has no bytes here");
}
