//! The moments after a split, in which a store or the scheduler knows only a part of it.

use proto::eraftpb::MessageType;
use proto::metapb::{Region, RegionEpoch};
use proto::pdpb::RegionHeartbeatRequest;
use standalone::keys::TAIL_START;

use crate::net::{CHILD, HEADER, Net, REGION, Worker, peer, scheduler};

#[test]
fn a_vote_that_a_split_copies_waits_for_the_disk() {
    let mut net = Net::new(3, 3);
    net.ticks(4);
    // Store 2 gets the split into its log, and only then the child's request for its vote.
    net.stall(2, Worker::Kv);
    net.drops = Box::new(|message| message.region_id == CHILD && message.to_peer.unwrap().id == 22);
    net.split();
    let is_request = |kind| kind == MessageType::MsgRequestVote;
    let mut to_22 = net.sent.iter().filter(|sent| sent.to_peer == Some(peer(22, 2)));
    let request = to_22.find(|it| it.message.as_ref().is_some_and(|it| is_request(it.msg_type())));
    let request = request.unwrap().clone();
    net.stall(2, Worker::Log);
    net.store(2).message(request.clone()).unwrap();
    net.settle();

    net.resume(2, Worker::Kv);
    net.store(2).message(request).unwrap();
    net.settle();
    assert_eq!(net.region(2, CHILD).peers.len(), 3, "the split has replaced the peer");
    assert_eq!(net.machines[&2].log.state(CHILD).unwrap(), None);
    assert_eq!(
        net.sent_between(22, 21).count(),
        0,
        "a message has left before its term is durable"
    );

    net.resume(2, Worker::Log);
    net.settle();
    let mut answers = net.sent_between(22, 21);
    assert!(answers.any(|it| it.msg_type() == MessageType::MsgRequestVoteResponse && !it.reject));
}

#[test]
fn both_parts_of_a_split_serve_without_a_tick() {
    let mut net = Net::new(3, 3);
    net.split();
    assert!(net.put(1, CHILD, "a", &[1]) && net.put(1, REGION, "z", &[1]));
}

fn report(
    id: u64,
    [start, end]: [&[u8]; 2],
    version: u64,
    last_store: u64,
) -> RegionHeartbeatRequest {
    let peers: Vec<_> = [1, 2, last_store].map(|store| peer(10 * id + store, store)).into();
    let leader = Some(peers[0]);
    let region = Some(Region {
        id,
        start_key: start.to_vec().into(),
        end_key: end.to_vec().into(),
        region_epoch: Some(RegionEpoch { conf_ver: last_store, version }),
        peers,
    });
    RegionHeartbeatRequest { header: HEADER, region, leader, term: 6, ..Default::default() }
}

#[test]
fn a_store_becomes_a_tombstone_only_when_all_parts_of_a_split_have_reported() {
    let (left, right): ([&[u8]; 2], [&[u8]; 2]) = ([b"", b"m"], [b"m", &TAIL_START]);
    for (reported, silent) in [(left, right), (right, left)] {
        let mut cluster = scheduler(4);
        cluster.region_heartbeat(report(7, [&TAIL_START, b""], 2, 4), 0).unwrap();
        cluster.region_heartbeat(report(8, [b"", &TAIL_START], 2, 3), 0).unwrap();
        cluster.remove_store(3).unwrap();
        let mut is_tombstone_after = |report| {
            cluster.region_heartbeat(report, 1_000).unwrap();
            cluster.tick(1_000);
            cluster.stores().any(multiraft::scheduler::StoreInfo::is_tombstone)
        };
        assert!(!is_tombstone_after(report(8, reported, 3, 4)), "region 9 has not reported");
        assert!(!is_tombstone_after(report(9, silent, 3, 3)), "region 9 has a voter there");
        assert!(is_tombstone_after(report(9, silent, 3, 4)));
    }
}
