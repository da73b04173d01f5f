//! Tests with slow and failing disks.

use sim::cluster::faults::{Chaos, Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::coverage;
use sim::disk::DiskCall;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;

use super::{expect, world};
use crate::harness::config::StoreConfig;
use crate::harness::dialect::{show_end, without_snapshots};

holes::graded_tests!(Cluster);

fn key(text: &str) -> Vec<u8> {
    text.as_bytes().to_vec()
}

// graded: 2B after 2B.round, chapter-2b.md#disks
/// One slow follower does not delay writes.
///
/// Its disk is 200 times slower than the others, which are a majority.
///
/// Hint: a leader never waits for one particular follower.
fn one_slow_disk_does_not_delay_writes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Put(key("k"), key("0")), &OpResult::Written)?;
    let slow = (1..=3).find(|&node| node != leader).unwrap_or(1);
    world.fault(Fault::SlowDisk(Who::Node(slow), 200), None)?;
    for number in 1..=10 {
        let begun = world.now();
        let value = format!("{number}").into_bytes();
        expect(&mut world, leader, Op::Put(key("k"), value), &OpResult::Written)?;
        let took = world.now() - begun;
        if took > 100 * MS {
            return Err(Failure::broke(
                "a slow follower delays writes",
                format!(
                    "the disk of n{slow} is slow; n{leader} and the third store are a majority"
                ),
                format!("write number {number} took {} ms", took / MS),
            ));
        }
    }
    world.finish()
}

// graded: 2B after 2B.round, chapter-2b.md#proposals
/// A write that only the leader's disk has is not acknowledged.
///
/// The leader is cut off from its followers, and then its power fails. Its own copy is not a
/// majority.
///
/// Hint: a leader counts its own copy like any other, once it is durable.
fn a_write_on_the_leader_alone_is_not_acknowledged(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Put(key("k"), key("0")), &OpResult::Written)?;
    let cut = world.fault(Fault::Isolate(Who::Node(leader)), None)?;
    // The leader's disk has the entry at once, but no follower gets it.
    let alone = world.begin(2, Op::Put(key("k"), key("1")), leader);
    world.run_for(SECOND / 5)?;
    if let Some(end) = world.ended(alone).filter(|end| end.result().is_some()) {
        return Err(Failure::broke(
            "a write was acknowledged that only one store has",
            format!("n{leader} is cut off from the two others"),
            format!("within 200 ms, client 2 got the answer {}", show_end(end)),
        ));
    }
    world.fault(Fault::Crash(Who::Node(leader), Cut::Power), Some(2 * SECOND))?;
    world.run_for(3 * SECOND)?;
    world.heal(cut)?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 4, chapter-2b.md#disks
/// A store whose disk fails stops and reports it.
///
/// After a failed write or sync, the content of the disk is unknown, so the store must not promise
/// anything based on it. It starts again on a new disk, with the synced data.
///
/// Hint: pass on every error with `?`. A successful sync after a failed one proves nothing.
fn a_store_whose_disk_fails_stops_and_says_so(run: &mut Run<'_, Cluster>) -> Outcome {
    let call = if run.rng.chance(50) { DiskCall::Sync } else { DiskCall::Write };
    let nth = 1 + run.rng.below(4) as u64;
    let mut world = world(run, 3)?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Put(key("k"), key("0")), &OpResult::Written)?;
    let fault = Fault::DiskError(Who::Node(leader), "raft.wal".into(), call, nth);
    world.fault(fault, Some(10 * SECOND))?;
    for number in 1..=8u64 {
        let value = format!("{number}").into_bytes();
        world.begin(10 + number, Op::Put(format!("k{number}").into_bytes(), value), leader);
        world.run_for(SECOND / 20)?;
    }
    world.run_for(3 * SECOND)?;
    let stopped = world.coverage().count(coverage::STOPS);
    if stopped == 0 {
        return Err(Failure::broke(
            "a store continues after its disk has failed",
            format!("{call:?} number {nth} on raft.wal of n{leader} failed (EIO)"),
            "it did not report that it stops",
        ));
    }
    world.finish()
}

// graded: 2B after 2B.round, seeds 3, chapter-2b.md#disks
/// No acknowledged write is lost when disks fail and stores crash, while clients continue.
fn failing_disks_lose_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    let chaos = Chaos { disk_errors: 2, crashes: 1, ..Chaos::NONE };
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(chaos)
        .length(10 * SECOND)
        .run(run)
}
