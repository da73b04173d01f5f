//! A committed removal leaves the others a majority, even if only the removed voter hears of it.

use proto::eraftpb::ConfChangeType::RemoveNode;
use proto::eraftpb::MessageType;
use proto::raft_serverpb::RaftMessage;

use crate::net::{Net, REGION, Worker, ends, peer};

/// Lets store 1 remove the voter on store 3 from four. No message tells store 2 or 4 of the commit.
pub fn remove_in_secret(net: &mut Net) {
    net.ticks(4);
    let removal = net.store(1).peer(REGION).unwrap().status().last_index + 1;
    net.drops = Box::new(move |envelope| {
        let has_commit = envelope.message.as_ref().is_some_and(|it| it.commit >= removal);
        has_commit && matches!(ends(envelope), (1, 2 | 4))
    });
    net.change(REGION, RemoveNode, peer(13, 3));
    assert_eq!(voters(net, [1, 2, 4]), [3, 4, 4]);
}

fn voters<const N: usize>(net: &mut Net, stores: [u64; N]) -> [usize; N] {
    stores.map(|store| net.region(store, REGION).peers.len())
}

pub fn assert_serves(net: &mut Net) {
    let leader = net.wait_for_leader(REGION);
    net.ticks(4);
    assert!(net.put(leader, REGION, "a", &[1]));
}

#[test]
fn the_leader_may_die_in_the_last_step_of_a_move() {
    for pre_vote in [true, false] {
        let mut net = Net::with(4, 3, |config| config.raft.pre_vote = pre_vote);
        net.add_voter(REGION, peer(14, 4));
        remove_in_secret(&mut net);
        assert!(net.store(3).tombstone(REGION).is_some());
        net.kill(1);
        net.sent.clear();
        assert_serves(&mut net);
        let mut answers = net.sent_between(13, 12).chain(net.sent_between(13, 14));
        assert!(answers.all(|answer| answer.reject), "a destroyed peer has voted");
    }
}

#[test]
fn a_leader_that_removes_the_other_voter_may_crash() {
    let mut net = Net::new(2, 2);
    net.stall(1, Worker::Kv);
    net.change(REGION, RemoveNode, peer(12, 2));
    assert!(net.store(2).tombstone(REGION).is_some());
    net.restart(1);
    assert_eq!(voters(&mut net, [1]), [2]);
    assert_serves(&mut net);
}

#[test]
fn the_tombstones_entry_survives_a_crash_at_each_step_of_the_removal() {
    for unfinished in [Some(Worker::Kv), Some(Worker::Region), None] {
        let mut net = Net::new(4, 4);
        net.ticks(4);
        if let Some(worker) = unfinished {
            net.stall(3, worker);
        }
        remove_in_secret(&mut net);
        net.kill(1);
        net.restart(3);
        assert_serves(&mut net);
    }
}

#[test]
fn one_commit_has_the_tombstone_and_its_entry() {
    let mut net = Net::new(4, 4);
    net.ticks(4);
    net.stall(3, Worker::Kv);
    remove_in_secret(&mut net);
    net.kill(1);
    net.resume(3, Worker::Kv);
    net.restart(3);
    assert!(net.store(3).tombstone(REGION).is_some());
    assert_serves(&mut net);
}

/// Returns a cluster in which a tombstone message has destroyed the voter on store 3.
fn told_of_its_removal() -> Net {
    let mut net = Net::new(4, 4);
    net.cut.extend([(1, 3), (2, 3), (3, 4)]);
    remove_in_secret(&mut net);
    net.cut.remove(&(1, 3));
    while net.store(3).tombstone(REGION).is_none() {
        net.ticks(1);
    }
    net.kill(1);
    net.cut.clear();
    assert_eq!(voters(&mut net, [2, 4]), [4, 4]);
    net
}

#[test]
fn a_peer_that_was_told_of_its_removal_names_the_commit() {
    let mut net = told_of_its_removal();
    assert!(net.sent.iter().all(|sent| !sent.is_tombstone || sent.message.is_none()));
    net.restart(3);
    assert_serves(&mut net);
}

#[test]
fn a_tombstone_from_an_older_releases_message_stays_silent() {
    let mut net = Net::new(3, 3);
    net.kill(1);
    let mut region_epoch = net.region(3, REGION).region_epoch;
    region_epoch.as_mut().unwrap().conf_ver += 1;
    let told = RaftMessage {
        region_id: REGION,
        from_peer: Some(peer(11, 1)),
        to_peer: Some(peer(13, 3)),
        region_epoch,
        is_tombstone: true,
        ..RaftMessage::default()
    };
    net.store(3).message(told).unwrap();
    net.sent.clear();
    net.ticks(40);
    assert!(net.sent_between(12, 13).any(|it| it.msg_type() == MessageType::MsgRequestPreVote));
    assert_eq!(net.sent_between(13, 12).count(), 0);
}
