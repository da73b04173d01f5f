//! A removed peer finds out through the scheduler, and a member is never taken for one.

use proto::eraftpb::ConfChangeType::{AddLearnerNode, RemoveNode};

use crate::net::{Net, REGION, ends, peer};
use crate::removals::{assert_serves, remove_in_secret};

/// Moves the region from stores 1 to 3 to stores 4 to 6. Store 3 hears nothing of it.
fn move_on(net: &mut Net) {
    for store in 4..=6 {
        net.add_voter(REGION, peer(10 + store, store));
    }
    net.transfer(REGION, 4);
    for store in 1..=3 {
        net.change(REGION, RemoveNode, peer(10 + store, store));
        net.ticks(4);
    }
}

#[test]
fn a_peer_whose_members_have_all_left_is_destroyed() {
    let mut net = Net::new(6, 3);
    net.kill(3);
    move_on(&mut net);
    net.kill(1);
    net.kill(2);
    net.start(3);
    net.ticks(240);
    assert!(net.store(3).peer(REGION).is_none());
    net.add_voter(REGION, peer(33, 3));
    net.transfer(REGION, 3);
}

#[test]
fn a_peer_that_sleeps_through_its_removal_is_destroyed() {
    let mut net = Net::new(6, 3);
    net.ticks(240);
    assert!(net.store(3).sleeps(REGION));
    // Store 1 keeps sending signs of life, as if it led another region with a peer on store 3.
    let is_sign = |sent: &&proto::raft_serverpb::RaftMessage| sent.region_id == 0;
    let sign = net.sent.iter().filter(is_sign).find(|it| ends(it) == (1, 3)).unwrap().clone();
    net.paused.insert(3);
    move_on(&mut net);
    net.kill(1);
    net.kill(2);
    net.paused.clear();
    for _ in 0..1_200 {
        assert!(net.store(3).sleeps(REGION) || net.store(3).peer(REGION).is_none());
        net.store(3).message(sign.clone()).unwrap();
        net.ticks(1);
    }
    assert!(net.store(3).peer(REGION).is_none());
}

#[test]
fn a_scheduler_that_is_behind_destroys_no_new_peer() {
    let mut net = Net::new(4, 3);
    net.ticks(40);
    // Neither the scheduler nor store 3 learns of the new peer, which gets no snapshot.
    net.reports_arrive = false;
    net.held_streams = Some(Vec::new());
    net.cut.extend([(1, 3), (2, 3)]);
    net.change(REGION, AddLearnerNode, peer(14, 4));
    net.ticks(10);
    net.cut.insert((1, 4));
    net.ticks(440);
    assert!(net.store(4).peer(REGION).is_some());
}

#[test]
fn a_member_that_is_cut_off_stays() {
    let mut net = Net::new(4, 3);
    net.cut.extend([(1, 3), (2, 3), (3, 4)]);
    net.add_voter(REGION, peer(14, 4));
    net.ticks(440);
    assert!(net.store(3).peer(REGION).is_some());
}

#[test]
fn the_schedulers_word_does_not_take_a_voter_that_the_others_still_count() {
    let mut net = Net::new(4, 4);
    net.cut.extend([(1, 3), (2, 3), (3, 4)]);
    remove_in_secret(&mut net);
    net.ticks(1);
    net.kill(1);
    assert_eq!(net.scheduler.regions().get(REGION).unwrap().region.peers.len(), 3);
    net.ticks(440);
    net.cut.clear();
    assert_serves(&mut net);
    net.ticks(240);
    assert!(net.store(3).peer(REGION).is_none());
}
