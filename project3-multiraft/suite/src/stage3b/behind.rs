//! Stores that are behind a split: messages for the new region arrive before the split is applied
//! there.

use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::{Channel, Cluster};
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::world::World;

use crate::harness::store::config::StoreConfig;
use crate::harness::store::pd::Goal;
use crate::harness::store::test_cluster::{REGION, TestCluster, broke};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-vote-arrives-before-the-split
/// A store that has not applied a split yet can vote in the new region, and keeps its vote.
///
/// The request creates an empty peer, which votes. When the split is applied, the peer gets its
/// data. Without the vote, the region would have to wait for a leader. And if the store forgot its
/// vote, it could vote twice.
///
/// Hint: a Raft state in the log's file without a region is not garbage.
fn a_store_that_lags_behind_a_split_still_votes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"x", b"1")?;
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    let (late, down) = (others[0], others[1]);
    // One follower commits the split with the leader and crashes. The other gets a request for its
    // vote before it has the split.
    let apart = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    let split = |world: &World<'_, '_>| world.monitors().regions().len() > 1;
    if !cluster.world.run_until(10 * SECOND, split)? {
        return broke("a region was not split", "the scheduler ordered it", "ten seconds passed");
    }
    let dead = cluster.world.fault(Fault::Crash(Who::Node(down), Cut::Power), None)?;
    cluster.world.heal(apart)?;
    let regions = cluster.world.monitors().regions();
    let new = regions.into_iter().find(|region| *region != REGION).unwrap_or_default();
    let voted = cluster.world.run_until(3 * SECOND, |world| world.leader(new).is_some())?;
    if !voted {
        return broke(
            "a new region gets no leader after a split",
            format!("n{leader} has applied the split; n{late} is back; n{down} is down"),
            "two of three can elect a leader, but have not in three seconds",
        );
    }
    cluster.world.fault(Fault::Crash(Who::Node(late), Cut::Power), Some(SECOND / 4))?;
    cluster.world.run_for(SECOND)?;
    cluster.world.heal(dead)?;
    cluster.fulfil(10 * SECOND)?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.put(b"a", b"2")?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-vote-arrives-before-the-split
/// A store whose disk is too slow to apply a split can vote in the new region before the split.
///
/// The empty peer exists next to the old region, which still covers its range.
///
/// Hint: does `admit` pass a vote request on, even if another region covers its range?
fn a_peer_without_data_votes_before_its_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"x", b"1")?;
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    let (late, down) = (others[0], others[1]);
    let apart = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    cluster.world.run_until(10 * SECOND, |world| world.monitors().regions().len() > 1)?;
    let dead = cluster.world.fault(Fault::Crash(Who::Node(down), Cut::Power), None)?;
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(late), 1_000), None)?;
    cluster.world.heal(apart)?;
    let regions = cluster.world.monitors().regions();
    let new = regions.into_iter().find(|region| *region != REGION).unwrap_or_default();
    let voted = cluster.world.run_until(3 * SECOND, |world| {
        world.view(late, new).is_some_and(|view| view.range.is_none() && view.vote != 0)
    })?;
    if !voted {
        return broke(
            "a store does not vote in a new region before it has applied the split",
            format!("n{leader} has created region {new}; n{late} has not applied the split"),
            format!("three seconds later n{late} shows {}", cluster.shown(late, new)),
        );
    }
    cluster.world.heal(slow)?;
    cluster.world.heal(dead)?;
    cluster.fulfil(15 * SECOND)?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.put(b"a", b"2")?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#snapshots
/// A snapshot is refused while another region on the store still covers its range, and is accepted
/// later.
///
/// The store is behind a split, and the logs are truncated, so it needs snapshots of both regions.
/// The new region's snapshot comes first. It must wait until the old region has become smaller and
/// no longer covers its range.
///
/// Hint: which ranges does `gate` compare? Is the map right after each split and snapshot?
fn a_snapshot_waits_until_its_range_is_free(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { gc_entries: 6, ..StoreConfig::new(3, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"0")?;
    cluster.put(b"x", b"0")?;
    let late = leader % 3 + 1;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    for round in 1..10u8 {
        cluster.put(b"a", &[b'0' + round])?;
        cluster.put(b"x", &[b'0' + round])?;
        cluster.put(b"b", &[b'0' + round])?;
    }
    cluster.world.run_for(3 * SECOND)?;
    // The first snapshots of the old region are lost, so the new region's snapshot comes first.
    let old = cluster.pd().find(b"x").map(|(_, leader)| leader);
    if let Some(old) = old {
        let drop = Fault::DropNext(old.store_id, late, Channel::Snapshot, 2);
        cluster.world.fault(drop, None)?;
    }
    cluster.world.heal(away)?;
    cluster.world.run_for(3 * SECOND)?;
    cluster.expect(b"a", Some(b"9"))?;
    cluster.expect(b"x", Some(b"9"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-split-arrives-after-the-removal
/// A late split does not create a peer that was already removed from the new region.
///
/// The store was cut off during the split and the removal. It applies the split from its log when
/// it is back.
fn a_late_split_does_not_create_a_removed_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"1")?;
    let late = leader % 3 + 1;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"a", Goal::Remove(late))?;
    cluster.make(b"a", Goal::Add(4))?;
    cluster.put(b"a", b"2")?;
    let new = cluster.region(b"a").id;
    cluster.world.heal(away)?;
    let gone = |world: &World<'_, '_>| {
        world.view(late, REGION).is_some_and(|view| view.epoch.1 > 1)
            && world.view(late, new).is_none()
    };
    if !cluster.world.run_until(10 * SECOND, gone)? {
        return broke(
            "a late split created a peer that was already removed",
            format!("n{late} was removed from region {new} while it was away"),
            format!("it is back and shows {}", cluster.shown(late, new)),
        );
    }
    cluster.expect(b"a", Some(b"2"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#after-a-split
/// After a split, both regions are independent: they can have other leaders and members, and can be
/// split again.
fn the_halves_of_a_split_are_independent(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"a", Goal::Add(4))?;
    cluster.make(b"a", Goal::Lead(4))?;
    cluster.make(b"x", Goal::Lead(1))?;
    cluster.make(b"a", Goal::Remove(1))?;
    cluster.make(b"a", Goal::Split(b"c".to_vec()))?;
    for key in [b"a", b"e", b"x"] {
        cluster.put(key, b"2")?;
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#after-a-split
/// A new region's peer can be removed from a store and added there again, next to the old region.
///
/// The old region has become smaller, so it no longer covers the range of the snapshot.
///
/// Hint: which range does the old region have in the store's map after the split?
fn a_half_that_left_a_store_can_come_back(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"a", Goal::Lead(1))?;
    let new = cluster.region(b"a").id;
    cluster.make(b"a", Goal::Remove(3))?;
    cluster.world.run_until(5 * SECOND, |world| world.view(3, new).is_none())?;
    cluster.make(b"a", Goal::Add(3))?;
    let there = |world: &World<'_, '_>| world.view(3, new).is_some_and(|view| view.applied > 0);
    if !cluster.world.run_until(10 * SECOND, there)? {
        return broke(
            "a snapshot was refused although its range is free",
            format!("region {new} is next to region 1; it was added on n3, which has region 1"),
            format!("ten seconds later n3 shows {}", cluster.shown(3, new)),
        );
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#snapshots
/// A store that gets an old snapshot reaches the current regions, despite a split and a removal
/// after the snapshot.
///
/// The snapshot is slow. Meanwhile its region is split, and the new region moves its peer from this
/// store to another one. In the end, the store must have a smaller peer of the old region, and no
/// peer of the new one.
///
/// Hint: the snapshot's range was right when it was taken. What does the log after it say? And what
/// does the store know about the peer that the split in this log would create?
fn a_split_and_a_change_overtake_a_snapshot(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { part_bytes: 64, snapshot_patience: 100, ..StoreConfig::new(5, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.make(b"", Goal::Lead(1))?;
    for key in [b"a", b"b", b"x", b"y"] {
        cluster.put(key, &[b'1'; 60])?;
    }
    let slow = cluster.world.fault(Fault::SlowLink(1, 4, 2 * SECOND), None)?;
    cluster.make(b"", Goal::Add(4))?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    let new = cluster.region(b"a").id;
    cluster.make(b"a", Goal::Remove(4))?;
    cluster.make(b"a", Goal::Add(5))?;
    cluster.put(b"a", b"2")?;
    cluster.world.heal(slow)?;
    let settled = |world: &World<'_, '_>| {
        let old =
            world.view(4, REGION).is_some_and(|view| view.epoch.1 > 1 && view.range.is_some());
        let gone = world.view(4, new).is_none();
        let other = world.view(5, new).is_some_and(|view| view.range.is_some());
        old && gone && other
    };
    if !cluster.world.run_until(15 * SECOND, settled)? {
        return broke(
            "a store does not reach the current state of its regions",
            format!("n4 is a member of region {REGION}; in region {new}, n5 has replaced it"),
            format!(
                "n4 shows {} and {}, n5 shows {}",
                cluster.shown(4, REGION),
                cluster.shown(4, new),
                cluster.shown(5, new)
            ),
        );
    }
    cluster.expect(b"a", Some(b"2"))?;
    cluster.expect(b"x", Some(&[b'1'; 60]))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-tombstone-answers
/// A tombstone may tell another peer that it was removed only if the tombstone knows the members at
/// its own epoch.
///
/// The peer was cut off while a learner was added and the peer itself was removed. Then it learned
/// of its removal and was destroyed. The learner has lost contact with its leader, and asks the
/// destroyed peer: "Am I still a member?" The tombstone of the destroyed peer has a newer epoch
/// than the learner, but not the members at that epoch. If the answer were no, the learner would be
/// destroyed, although it is still a member.
///
/// Hint: an epoch and its members belong together. What does a tombstone know about an epoch that
/// it was only told of?
fn a_tombstone_without_the_member_list_reports_no_removal(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 3))?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    let apart = |groups: &[&[u64]]| Fault::Partition(groups.iter().map(|g| g.to_vec()).collect());
    let away = cluster.world.fault(apart(&[&[1, 2, 4], &[3]]), None)?;
    cluster.make(b"", Goal::AddLearner(4))?;
    let learns = |world: &World<'_, '_>| {
        world.view(4, REGION).is_some_and(|view| view.range.is_some() && view.applied > 0)
    };
    if !cluster.world.run_until(10 * SECOND, learns)? {
        let seen = cluster.shown(4, REGION);
        return broke("a learner got no data", "it was added ten seconds ago", seen);
    }
    let alone = cluster.world.fault(apart(&[&[1, 2], &[3], &[4]]), None)?;
    cluster.world.heal(away)?;
    cluster.make(b"", Goal::Remove(3))?;
    let back = cluster.world.fault(apart(&[&[1, 2, 3], &[4]]), None)?;
    cluster.world.heal(alone)?;
    if !cluster.world.run_until(20 * SECOND, |world| world.view(3, REGION).is_none())? {
        let seen = cluster.shown(3, REGION);
        return broke(
            "a removed peer was not destroyed",
            "it can reach the region's members",
            seen,
        );
    }
    let together = cluster.world.fault(apart(&[&[1, 2], &[3, 4]]), None)?;
    cluster.world.heal(back)?;
    cluster.world.run_until(10 * SECOND, |world| world.view(4, REGION).is_none())?;
    if cluster.view(4, REGION).is_none() {
        return broke(
            "a member was destroyed by mistake",
            "n4 is a learner of region 1 and could reach only n3",
            "n3 was removed before it ever saw n4 as a member, but told n4 that it is not one",
        );
    }
    cluster.world.heal(together)?;
    cluster.put(b"a", b"2")?;
    cluster.finish()
}
