//! Tests of the members under faults. They are not graded, and pass over unwritten stages.
//!
//! `SCHEDULER_SEEDS=1000 cargo test -p multiraft --lib replicated` runs more seeds.

mod sickness;
mod world;

use prost::Message as _;
use proto::metapb::Store;
use proto::pdpb::{RequestHeader, SyncMaxTsRequest, Timestamp};

use super::Pairs;
use crate::scheduler::saved;
use world::{World, address};

fn is_written() -> bool {
    crate::stages::require_member().is_ok()
}

/// Returns a group that has formed. One member begins with `data`.
fn formed(seed: u64, size: usize, data: Pairs) -> World {
    let mut world = World::new(seed, size);
    let single = world.rng.below(size);
    world.machines[single].data = data;
    world.start_all();
    world.run_until("a whole group", World::is_whole);
    world
}

fn numbers(pairs: &[(&[u8], u64)]) -> Pairs {
    pairs.iter().map(|&(key, value)| (key.to_vec(), saved::number(value).into())).collect()
}

fn expect_timestamps(world: &mut World) {
    let before = world.answered;
    world.run_until("timestamps", |world| world.answered > before + 3);
}

fn heal(world: &mut World) {
    world.loss = 0;
    for machine in &mut world.machines {
        (machine.side, machine.is_paused) = (0, false);
    }
    // A late greeting from a lost disk can remove a member. It then starts on an empty disk.
    for _ in 0..3 {
        world.start_all();
        world.run(30);
    }
    world.start_all();
    world.run_until("a whole group", World::is_whole);
    expect_timestamps(world);
}

fn storm(seed: u64) {
    let size = if seed % 5 == 4 { 5 } else { 3 };
    let mut world = World::new(seed, size);
    if seed.is_multiple_of(3) {
        // A single scheduler has handed out these numbers, with a clock that was far ahead.
        let bounds = [(saved::CLUSTER_ID, 7), (saved::ID_BOUND, 3), (saved::TSO_BOUND, 2_000_000)];
        world.machines[size - 1].data = numbers(&bounds);
        (world.latest, world.ids) = ((2_000_000 << 18) - 1, [1, 2].into());
    }
    world.start_all();
    for phase in 0..3 {
        if phase > 0 {
            let lost = world.rng.below(size);
            world.lose_disk(lost);
            world.start(lost);
        }
        for _ in 0..10 {
            let any = world.rng.below(size);
            let victim = world.leader().filter(|_| world.rng.chance(60)).unwrap_or(any);
            match world.rng.below(10) {
                0 => world.crash(victim),
                1 => world.machines[victim].is_paused = true,
                2 => world.machines[victim].side = 1 + world.rng.below(2),
                3 => world.machines[victim].skew = world.rng.below(20_000) as u64,
                4 => world.loss = 20 - world.loss,
                5 if world.rng.chance(30) => (0..size).for_each(|n| world.crash(n)),
                6 | 7 => world.machines[victim].sync_steps = world.rng.below(16) as u64,
                _ => {
                    world.start_all();
                    for machine in &mut world.machines {
                        (machine.side, machine.is_paused) = (0, false);
                    }
                }
            }
            let steps = world.rng.below(45) as u64;
            world.run(steps);
        }
        heal(&mut world);
    }
}

#[test]
fn no_id_repeats_and_no_timestamp_goes_back_in_storms() {
    let seeds = std::env::var("SCHEDULER_SEEDS").map_or(12, |n| n.parse().expect("a number"));
    (0..seeds).filter(|_| is_written()).for_each(storm);
}

#[test]
fn a_new_leader_serves_at_once_but_a_restarted_group_waits_for_the_stores() {
    if !is_written() {
        return;
    }
    let mut data = numbers(&[(saved::CLUSTER_ID, 7), (saved::BOOTSTRAPPED, 1)]);
    data.push((saved::store_key(1), Store { id: 1, ..Default::default() }.encode_to_vec().into()));
    let mut world = formed(0, 3, data);
    for _ in 0..2 {
        let before = world.answered;
        world.run(100);
        assert_eq!(world.answered, before, "the data may be an older copy");
        let header = Some(RequestHeader { cluster_id: 7, sender_id: 1 });
        let report = SyncMaxTsRequest { header, max_ts: Some(Timestamp::default()) };
        let leader = world.leader().expect("there is one");
        world.member(leader).call(|cluster| cluster.sync_max_ts(&report, 0, 0));
        expect_timestamps(&mut world);
        world.run(5);
        world.crash(leader);
        expect_timestamps(&mut world);
        (0..3).for_each(|n| world.crash(n));
        world.start_all();
    }
}

#[test]
fn no_timestamp_leaves_before_its_bound_is_committed() {
    if !is_written() {
        return;
    }
    let mut world = formed(0, 3, Vec::new());
    expect_timestamps(&mut world);
    let leader = world.leader().expect("there is one");
    // This clock needs a new bound, which reaches no other member.
    (world.machines[leader].skew, world.loses_entries) = (60_000, true);
    world.run(20);
    world.crash(leader);
    world.loses_entries = false;
    expect_timestamps(&mut world);
}

#[test]
fn empty_disks_found_nothing_while_another_member_may_have_data() {
    if !is_written() {
        return;
    }
    let mut world = formed(0, 3, Vec::new());
    world.crash(2);
    for n in [0, 1] {
        world.lose_disk(n);
        world.start(n);
    }
    world.run(200);
    assert_eq!(world.leader(), None, "the third member is down");
    world.start(2);
    world.run(200);
    assert_eq!(world.leader(), None, "the third member has lost its majority");
}

#[test]
fn only_a_stopped_member_is_removed_and_it_cannot_return() {
    if !is_written() {
        return;
    }
    let mut world = formed(1, 3, Vec::new());
    world.run(50);
    let leader = world.leader().expect("there is one");
    let other = (leader + 1) % 3;
    for running in [leader, other] {
        let said = world.member(leader).remove(&address(running)).expect_err("it runs");
        assert!(said.contains("stop it"), "{said}");
    }
    world.crash(other);
    world.run(50);
    assert_eq!(world.member(leader).remove(&address(other)), Ok(()));
    world.run(10);
    assert_eq!(world.member(leader).voters().count(), 2);
    world.start(other);
    world.run_until("its end", |world| world.machines[other].process.is_none());
    assert_eq!(world.leader(), Some(leader), "its votes have disturbed the group");
}
