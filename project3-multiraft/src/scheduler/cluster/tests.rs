//! The receiver is a client that asks the scheduler for regions. It has gRPC's default limit of 4
//! MiB per message.

use prost::Message as _;
use proto::metapb::{Peer, Region, RegionEpoch, Store};
use proto::pdpb::{
    BootstrapRequest, RegionHeartbeatRequest, RequestHeader, ScanRegionsRequest,
    ScanRegionsResponse,
};
use standalone::keys::TAIL_START;
use standalone::raw::CLIENT_MESSAGE_LEN;

use crate::scheduler::{Cluster, Config};

/// Returns the boundary between region `n` - 1 and region `n`. It is as long as an encoded key of 8
/// KiB.
fn boundary(n: u64) -> Vec<u8> {
    format!("{n:09216}").into_bytes()
}

/// Returns a heartbeat for a region with a single peer.
fn report(header: RequestHeader, id: u64, start: Vec<u8>, end: Vec<u8>) -> RegionHeartbeatRequest {
    let peer = Peer { id: 10_000 + id, store_id: 1, ..Default::default() };
    let region = Region {
        id,
        start_key: start.into(),
        end_key: end.into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 2 }),
        peers: vec![peer],
    };
    let (header, region) = (Some(header), Some(region));
    RegionHeartbeatRequest { header, region, leader: Some(peer), term: 6, ..Default::default() }
}

/// A client that continues after the last region of each response finds every region exactly once.
#[test]
#[holes::skip_if_unwritten]
fn a_client_with_the_usual_limit_can_scan_all_regions() {
    const REGIONS: u64 = 400;
    let mut cluster = Cluster::open(Config::default(), [], 1, 0).unwrap();
    let header = RequestHeader { cluster_id: cluster.id(), ..Default::default() };
    let store = Some(Store { id: 1, address: "127.0.0.1:1".into(), ..Default::default() });
    let mut first = report(header, 1, Vec::new(), Vec::new()).region;
    first.as_mut().unwrap().region_epoch = Some(RegionEpoch { conf_ver: 1, version: 1 });
    let opened =
        cluster.bootstrap(BootstrapRequest { header: Some(header), store, region: first }, 0);
    assert_eq!(opened.header.unwrap().error, None);
    let tail = report(header, 2, TAIL_START.to_vec(), Vec::new());
    cluster.region_heartbeat(tail, 0).unwrap();
    for n in 0..REGIONS {
        let start = if n == 0 { Vec::new() } else { boundary(n) };
        let end = if n + 1 == REGIONS { TAIL_START.to_vec() } else { boundary(n + 1) };
        cluster.region_heartbeat(report(header, 100 + n, start, end), 0).unwrap();
    }

    let (mut ids, mut from, mut answers) = (Vec::new(), Vec::new(), 0);
    loop {
        let start_key = from.clone().into();
        let request = ScanRegionsRequest { header: Some(header), start_key, ..Default::default() };
        let answer: ScanRegionsResponse = cluster.scan_regions(&request, 0);
        assert!(answer.encoded_len() <= CLIENT_MESSAGE_LEN, "{} bytes", answer.encoded_len());
        ids.extend(answer.region_metas.iter().map(|region| region.id));
        answers += 1;
        from = answer.region_metas.last().expect("each response has a region").end_key.to_vec();
        if from.is_empty() {
            break;
        }
    }
    assert_eq!(ids, (100..100 + REGIONS).chain([2]).collect::<Vec<_>>());
    assert!(answers > 1, "this test needs more regions than fit into one response");
}
