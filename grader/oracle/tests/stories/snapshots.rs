//! Snapshots whose streams break, in a cluster. `parts` has the rules for one receiver.

use proto::eraftpb::ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
use raftkv::store::SnapStream;
use standalone::engine::ExpiryCheck;
use standalone::raw::value::encode;

use crate::net::{CHILD, Net, REGION, Worker, has_staged_parts, peer};

/// A store without readers commits its data only after a pause.
const TICKS_UNTIL_COMMIT: u64 = 8;

/// Returns keys that belong to [`CHILD`] after a split. They fill several parts.
fn keys() -> impl Iterator<Item = String> {
    (10..70).map(|n| format!("k{n}"))
}

fn fill(net: &mut Net) {
    for key in keys() {
        assert!(net.put(1, REGION, &key, &encode(&[7; 20], 0)));
    }
}

/// Promotes the learner on store 4, lets it lead, and reads all keys there.
fn assert_store_4_has_all_keys(net: &mut Net, region: u64, learner: u64) {
    net.stop_holding_streams();
    net.ticks(40);
    net.change(region, AddNode, peer(learner, 4));
    net.ticks(4);
    net.transfer(region, 4);
    let lost: Vec<String> = keys().filter(|key| net.get(4, region, key).is_none()).collect();
    assert_eq!(lost, [""; 0], "acknowledged keys are lost");
    assert!(!has_staged_parts(&net.machines[&4].kv, region));
}

/// Adds a learner on store 4, and returns its snapshot.
fn add_learner(net: &mut Net, region: u64, learner: u64) -> SnapStream {
    net.held_streams.get_or_insert_default();
    net.change(region, AddLearnerNode, peer(learner, 4));
    net.take_stream(region)
}

fn part_count(stream: &SnapStream) -> u32 {
    stream.source.parts().next_part().unwrap().unwrap().of
}

#[test]
fn a_value_that_expires_between_two_attempts_costs_no_other_key() {
    let mut net = Net::new(4, 3);
    assert!(net.put(1, REGION, "a", &encode(&[7; 20], 100)));
    fill(&mut net);
    let first = add_learner(&mut net, REGION, 14);
    net.deliver_parts(&first, 1);
    net.cut.insert((1, 4));
    net.stop_holding_streams();
    // The leader releases its snapshot, and builds the next one at the same index.
    net.ticks(240);
    ExpiryCheck::default().run(&net.machines[&1].kv, 100, || true).unwrap();
    net.cut.clear();
    net.held_streams = Some(Vec::new());
    // The region sleeps until store 4 is heard again.
    net.ticks(200);
    let second = net.take_stream(REGION);
    assert_eq!(second.source.index(), first.source.index());
    assert_ne!(second.source.snapshot(), first.source.snapshot());
    assert_eq!(part_count(&second), part_count(&first), "the count would tell them apart");
    net.deliver_parts(&second, usize::MAX);
    assert_store_4_has_all_keys(&mut net, REGION, 14);
}

/// Returns a cluster in which store 4 has missed a split, and the child's first peer there was
/// replaced by peer 25. Also returns the snapshots of the parent, from before the split, and of the
/// child.
fn replace_a_peer_before_its_split() -> (Net, SnapStream, SnapStream) {
    let mut net = Net::new(4, 3);
    fill(&mut net);
    let parent = add_learner(&mut net, REGION, 14);
    net.split();
    net.ticks(4);
    net.change(CHILD, RemoveNode, peer(24, 4));
    net.ticks(2);
    let child = add_learner(&mut net, CHILD, 25);
    assert_eq!(child.message.to_peer.unwrap().id, 25);
    (net, parent, child)
}

#[test]
fn a_late_split_spares_the_staged_parts_of_a_newer_peer() {
    let (mut net, parent, child) = replace_a_peer_before_its_split();
    net.deliver_parts(&child, 1);
    net.deliver_parts(&parent, usize::MAX);
    net.ticks(4);
    assert!(net.store(4).tombstone(CHILD).is_some(), "the split is applied");
    assert_store_4_has_all_keys(&mut net, CHILD, 25);
}

#[test]
fn a_slow_removal_spares_the_parts_that_are_staged_meanwhile() {
    let (mut net, parent, child) = replace_a_peer_before_its_split();
    net.deliver_parts(&parent, usize::MAX);
    // The parent's snapshot is installed, but the entry of the split waits.
    net.cut.insert((1, 4));
    net.ticks(1);
    net.cut.clear();
    net.stall(4, Worker::Region);
    net.ticks(4);
    assert!(net.store(4).tombstone(CHILD).is_some(), "the split is applied");
    net.deliver_parts(&child, 1);
    net.ticks(4);
    net.resume(4, Worker::Region);
    assert_store_4_has_all_keys(&mut net, CHILD, 25);
}

#[test]
fn half_of_a_dead_leaders_snapshot_does_not_stop_a_majority() {
    let mut net = Net::with(3, 3, |config| config.gc.entries = 20);
    net.kill(3);
    fill(&mut net);
    net.ticks(80);
    // Store 2 gets this entry but not its commit, so its snapshot will have a lower index.
    assert!(net.put(1, REGION, "last", &[1]));
    net.kill(2);
    net.held_streams = Some(Vec::new());
    net.start(3);
    let first = net.take_stream(REGION);
    net.deliver_parts(&first, 1);
    net.kill(1);
    net.stop_holding_streams();
    net.start(2);
    net.ticks(100);
    assert!(net.put(2, REGION, "next", &[1]));
}

#[test]
fn the_staged_parts_of_a_peer_end_with_it() {
    let endings: [fn(&mut Net); 2] = [
        |net| {
            net.change(REGION, RemoveNode, peer(14, 4));
            net.ticks(240);
        },
        // A restart forgets an uninitialized peer.
        |net| net.restart(4),
    ];
    for end in endings {
        let mut net = Net::new(4, 3);
        fill(&mut net);
        let stream = add_learner(&mut net, REGION, 14);
        net.deliver_parts(&stream, 1);
        net.ticks(TICKS_UNTIL_COMMIT);
        assert!(has_staged_parts(&net.machines[&4].kv, REGION));
        end(&mut net);
        assert!(net.store(4).peer(REGION).is_none());
        assert!(!has_staged_parts(&net.machines[&4].kv, REGION));
    }
}

#[test]
fn a_split_removes_the_staged_parts_of_the_peer_that_it_replaces() {
    let mut net = Net::new(4, 3);
    fill(&mut net);
    let parent = add_learner(&mut net, REGION, 14);
    net.split();
    let child = net.take_stream(CHILD);
    net.deliver_parts(&child, 1);
    net.deliver_parts(&parent, usize::MAX);
    // From now on, the child's leader cannot replace the parts or make them obsolete.
    net.drops = Box::new(|message| message.region_id == CHILD);
    net.ticks(TICKS_UNTIL_COMMIT);
    assert_eq!(net.region(4, CHILD).peers.len(), 4, "the split is applied");
    assert!(!has_staged_parts(&net.machines[&4].kv, CHILD));
    net.drops = Box::new(|_| false);
    assert_store_4_has_all_keys(&mut net, CHILD, 24);
}
