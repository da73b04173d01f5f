//! Members with slow disks or old data, or with other options than the rest.

use super::world::{World, address};
use super::{expect_timestamps, formed, is_written};

/// Returns groups that serve, with their leaders: one with extra credit, and one without.
fn serving(size: usize) -> impl Iterator<Item = (World, usize)> {
    (0..2).filter(|_| is_written()).map(move |seed| {
        let mut world = formed(seed, size, Vec::new());
        let leader = settle(&mut world);
        (world, leader)
    })
}

fn settle(world: &mut World) -> usize {
    world.run(30);
    expect_timestamps(world);
    world.leader().expect("it has just answered")
}

fn inactive(world: &mut World, leader: usize) -> Vec<String> {
    let members = world.member(leader).activity().into_iter();
    members.filter(|(_, is_active)| !is_active).map(|(address, _)| address).collect()
}

#[test]
fn members_with_slow_disks_keep_their_leader_and_elect_the_next() {
    for (mut world, leader) in serving(3) {
        world.machines.iter_mut().for_each(|machine| machine.sync_steps = 25);
        for _ in 0..300 {
            world.run(1);
            assert_eq!(world.leader(), Some(leader));
            assert!(inactive(&mut world, leader).is_empty());
        }
        expect_timestamps(&mut world);
        world.crash(leader);
        expect_timestamps(&mut world);
    }
}

#[test]
fn a_member_with_a_fast_disk_waits_for_a_slow_voter() {
    for (mut world, leader) in serving(3) {
        world.machines[(leader + 1) % 3].sync_steps = 25;
        world.run(150);
        world.crash(leader);
        expect_timestamps(&mut world);
    }
}

#[test]
fn no_timestamp_leaves_before_a_majority_has_synced_its_bound() {
    for (mut world, leader) in serving(3) {
        world.machines.iter_mut().for_each(|machine| machine.sync_steps = 25);
        (world.machines[leader].skew, world.machines[leader].sync_steps) = (600_000, 0);
        world.run(20);
        (0..3).for_each(|n| world.crash(n));
        (0..3).filter(|n| *n != leader).for_each(|n| world.start(n));
        expect_timestamps(&mut world);
    }
}

#[test]
fn a_leader_with_a_stuck_disk_is_replaced_and_reported_until_it_recovers() {
    for (mut world, stuck) in serving(3) {
        for (sync_steps, expected) in [(u64::MAX, vec![(address(stuck), false)]), (0, vec![])] {
            world.machines[stuck].sync_steps = sync_steps;
            world.run(200);
            let leader = settle(&mut world);
            let mut inactive = world.member(leader).activity();
            inactive.retain(|(_, is_active)| !is_active);
            assert_eq!(inactive, expected);
        }
    }
}

#[test]
fn members_that_answer_but_store_no_entries_are_reported_until_they_do() {
    for (mut world, leader) in serving(3) {
        for (loses_entries, expected) in [(true, 2), (false, 0)] {
            // This clock needs a new bound, so the log grows.
            world.machines[leader].skew += 60_000;
            world.loses_entries = loses_entries;
            world.run(120);
            assert_eq!(inactive(&mut world, leader).len(), expected);
        }
    }
}

#[test]
fn a_member_on_an_older_copy_is_reported_unless_it_catches_up() {
    for (mut world, leader) in serving(3) {
        let (restored, other) = ((leader + 1) % 3, (leader + 2) % 3);
        world.crash(restored);
        let copy = world.machines[restored].image.clone();
        world.start(restored);
        world.machines[leader].skew = 60_000;
        settle(&mut world);
        world.crash(restored);
        world.machines[restored].image = copy;
        world.start(restored);
        // Without PreVote, it forces an election, and the next leader probes its log anew.
        let leader = settle(&mut world);
        let [has, all] = [restored, leader].map(|n| world.member(n).node.raft().log.last_index());
        assert_eq!(inactive(&mut world, leader) == [address(restored)], has < all);
        world.crash(other);
        world.machines[leader].skew = 120_000;
        expect_timestamps(&mut world);
    }
}

#[test]
fn a_replaced_member_joins_through_followers() {
    for (mut world, leader) in serving(5) {
        let known = [1, 2, 3].map(|n| (leader + n) % 5);
        world.lose_disk(known[0]);
        world.machines[known[0]].members = Some(known.map(address).into());
        world.start(known[0]);
        world.run_until("a whole group", World::is_whole);
    }
}

#[test]
fn copies_are_dropped_only_when_all_members_agree() {
    let copies = |world: &mut World| {
        let leader = settle(world);
        let member = world.member(leader);
        (member.call(|cluster| cluster.config().max_replicas), member.overridden_settings().len())
    };
    for (mut world, _) in serving(3) {
        (0..3).for_each(|n| world.crash(n));
        world.machines.iter_mut().for_each(|machine| machine.max_replicas = Some(1));
        (1..3).for_each(|n| world.start(n));
        assert_eq!(copies(&mut world), (Some(3), 2), "a member that is down still counts");
        world.start(0);
        assert_eq!(copies(&mut world), (Some(1), 0));
    }
}
