//! Tests a split whose new region has the id of an existing region on a follower. The leader does
//! not know that region, so the split is committed, and every store applies it.

use multiraft::membership::Node;
use multiraft::raftstore::{Config, Store, keys};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, RaftRequestHeader, SplitRequest,
};
use raftkv::callback::callback;
use raftkv::cmd;
use raftkv::store::Request;
use standalone::keys::TAIL_START;

use crate::hostile::{REGION, TestCluster};

/// The id of both regions.
const TAKEN: u64 = 9;

/// Returns the region that has the id first: the tail region, with a single peer on store 3.
fn tail() -> Region {
    Region {
        id: TAKEN,
        start_key: TAIL_START.to_vec().into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: vec![Peer { id: 30, store_id: 3, ..Peer::default() }],
        ..Region::default()
    }
}

/// Runs `ticks` ticks and delivers all messages.
fn run(cluster: &mut TestCluster, ticks: u32) {
    for _ in 0..ticks {
        cluster.tick();
        while let Some(packet) = cluster.packets.pop_front() {
            cluster.deliver(packet);
        }
    }
}

/// Returns a store's region with the taken id.
fn seen(store: &Store) -> Option<Region> {
    store.peer(TAKEN).map(|peer| peer.region().clone())
}

#[test]
fn a_region_survives_a_split_that_takes_its_id() {
    let mut cluster = TestCluster::with(1, &[tail()]);
    cluster.go_on(0);
    run(&mut cluster, 40);
    assert_eq!(seen(&cluster.members[2].store), Some(tail()));

    let split = SplitRequest {
        split_key: keys::encode(b"k").into(),
        new_region_id: TAKEN,
        new_peer_ids: vec![901, 902, 903],
        ..Default::default()
    };
    let admin = AdminRequest {
        cmd_type: AdminCmdType::BatchSplit.into(),
        splits: Some(BatchSplitRequest { requests: vec![split], right_derive: true }),
        ..Default::default()
    };
    for at in 0..3 {
        // Only the leader accepts the split, and only the third store knows the id.
        let region_epoch = Some(RegionEpoch { conf_ver: 1, version: 1 });
        let header = RaftRequestHeader { region_id: REGION, region_epoch, ..Default::default() };
        let (callback, _) = callback();
        let request = Request::Write(cmd::admin_request(header, admin.clone()), callback);
        cluster.members[at].store.request(request, 2_000_000, 3_000_000).expect("it is served");
        cluster.go_on(at);
    }
    run(&mut cluster, 200);

    for member in &cluster.members {
        let kept = member.store.peer(REGION).expect("the split region is on all stores").region();
        assert_eq!(
            kept.start_key,
            keys::encode(b"k"),
            "all replicas apply the split in the same way"
        );
    }
    let new = seen(&cluster.members[0].store).expect("the new region is on the leader's store");
    assert_eq!(new.end_key, keys::encode(b"k"));
    let leads = |at: usize| {
        cluster.members[at].store.peer(TAKEN).is_some_and(|peer| peer.status().is_leader())
    };
    assert!(leads(0) || leads(1), "the new region works with two of three peers");
    assert_eq!(seen(&cluster.members[2].store), Some(tail()), "the old region is unchanged");

    // The old region is also there after a restart of the store.
    let member = cluster.members.remove(2);
    drop(member.store);
    let store = Store::open(&member.kv, member.log, Config::new(3, 1), Node::new, 0);
    assert_eq!(seen(&store.expect("it opens")), Some(tail()));
}
