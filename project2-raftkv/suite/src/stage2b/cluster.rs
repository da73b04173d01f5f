//! Tests of one region on one, three or five stores, with all kinds of faults.

use sim::cluster::faults::{Chaos, Cut, Fault, Who};
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::World;

use super::{expect, world};
use crate::harness::config::StoreConfig;
use crate::harness::dialect::without_snapshots;

holes::graded_tests!(Cluster);

// graded: 2B after 2B.round, chapter-2b.md#rounds
/// A group of one store serves requests as soon as its own disk has the entries.
///
/// Hint: with one voter, the entries of a Ready are committed by `on_persisted`, not before.
fn a_group_of_one_serves(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 1)?;
    world.await_leader(5 * SECOND)?;
    let (key, value) = (b"a".to_vec(), b"1".to_vec());
    expect(&mut world, 1, Op::Get(key.clone()), &OpResult::Value(None))?;
    expect(&mut world, 1, Op::Put(key.clone(), value.clone()), &OpResult::Written)?;
    expect(&mut world, 1, Op::Get(key), &OpResult::Value(Some(value)))?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#rounds
/// Reads through the leader see all acknowledged writes, and all stores end with the same data.
fn three_stores_serve(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(3, 20)
        .length(3 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#crashes
/// An acknowledged write survives a power cut on all stores.
///
/// A majority has it on disk.
///
/// Hint: applied data may be lost. The store restores it from the log and the commit index (R1,
/// R2).
fn acknowledged_writes_survive_a_power_cut_on_all_stores(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    for round in 0..3u8 {
        let leader = world.await_leader(10 * SECOND)?;
        let (key, value) = (vec![b'k', b'0' + round], vec![b'v', b'0' + round]);
        expect(&mut world, leader, Op::Put(key.clone(), value.clone()), &OpResult::Written)?;
        let all = [1, 2, 3].map(|node| Fault::Crash(Who::Node(node), Cut::Power));
        for fault in all {
            world.fault(fault, Some(SECOND / 2))?;
        }
        world.run_for(SECOND)?;
        let leader = world.await_leader(10 * SECOND)?;
        expect(&mut world, leader, Op::Get(key), &OpResult::Value(Some(value)))?;
    }
    world.finish()
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#crashes
/// A power cut between any two steps of a store loses no acknowledged write.
///
/// Writes that were refused must not take effect, either.
fn a_power_cut_at_any_point_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(2, 6)
        .length(2 * SECOND)
        .sweep(run, 6)
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#crashes
/// A power cut between any two steps of a lone store loses no acknowledged write.
///
/// No other store has a copy.
fn a_power_cut_at_any_point_of_a_lone_store_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(1).setup(), without_snapshots)
        .clients(2, 6)
        .length(2 * SECOND)
        .sweep(run, 6)
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#the-log-on-disk
/// After a crash, a log still ends where the current leader's log ends.
///
/// A leader that is cut off appends entries that no other store has. When it reconnects, the new
/// leader replaces them with a shorter tail. Then the old leader loses power. If its state still
/// had the old last index, it would name entries that are gone, and the store could not start.
///
/// Hint: which last index is in the state on the disk, and what happens to the entries after it?
fn a_replaced_long_tail_is_gone_after_a_crash(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let old = world.await_leader(5 * SECOND)?;
    expect(&mut world, old, Op::Put(b"a".to_vec(), b"1".to_vec()), &OpResult::Written)?;
    let away = world.fault(Fault::Isolate(Who::Node(old)), None)?;
    for number in 0..12u8 {
        // Use one key per write, because writes to the same key wait for each other.
        let op = Op::Put(vec![b'l', b'a' + number], b"lost".to_vec());
        world.begin(10 + u64::from(number), op, old);
    }
    let others = |world: &World<'_, '_>| {
        (1..=3)
            .any(|node| node != old && world.view(node, 1).is_some_and(|view| view.leader == node))
    };
    world.run_until(5 * SECOND, others)?;
    world.run_for(SECOND / 5)?;
    world.heal(away)?;
    let replaced = |world: &World<'_, '_>| {
        let end = |node| world.view(node, 1).map(|view| (view.last, view.persisted));
        (1..=3).any(|node| node != old && end(node) == end(old))
    };
    world.run_until(5 * SECOND, replaced)?;
    world.fault(Fault::Crash(Who::Node(old), Cut::Power), Some(SECOND / 2))?;
    world.run_for(SECOND)?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#crashes
/// No acknowledged write is lost when stores crash and restart with the synced data.
fn crashes_lose_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(Chaos::CRASHES)
        .length(10 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#leaders-come-and-go
/// Stores stay correct when messages are lost, duplicated or late, or when links are cut in one or
/// both directions.
fn stores_stay_correct_over_an_unreliable_network(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(Chaos::NETWORK)
        .length(10 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#crashes
/// Five stores stay correct under all faults together.
///
/// There are crashes, partitions, message storms, slow and failing disks, and pauses.
fn everything_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(5).setup(), without_snapshots)
        .clients(4, 30)
        .mix(Mix { scans: 2, ..Mix::KV })
        .chaos(Chaos::ALL)
        .length(15 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, chapter-2b.md#crashes
/// The same seed gives the same run: a store uses only the clock and the random numbers that it is
/// given.
fn the_same_seed_gives_the_same_run(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(2, 10)
        .chaos(Chaos::CRASHES)
        .length(5 * SECOND)
        .expect_deterministic(run)
}

// graded: 2B after 2B.round, seeds 2, since 0.1.4, chapter-2b.md#rounds
/// Stores stay correct when they handle many events in one round, under all faults together.
///
/// Hint: the round may already have work from earlier events and Readys.
fn many_events_in_one_round_lose_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .gather_events(40 * MS)
        .clients(5, 25)
        .chaos(Chaos::ALL)
        .length(6 * SECOND)
        .run(run)
}
