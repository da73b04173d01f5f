//! Tests of truncated logs with slow followers, and of snapshots over bad networks.

use sim::cluster::faults::{Chaos, Cut, Fault, TimedFault, Who};
use sim::cluster::protocol::{Channel, Cluster};
use sim::cluster::setup::{MS, NetworkModel, SECOND};
use sim::coverage;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::{CallEnd, World};

use super::snapshots::{WRITES, await_cut, config, expect_caught_up, leave_behind, put};
use crate::harness::config::StoreConfig;
use crate::harness::dialect::{dialect, show_end};

holes::graded_tests!(Cluster);

// graded: 2CB after 2CB.snap_install, chapter-2c.md#where-to-cut
/// The log is truncated even if a follower has been down for a long time.
///
/// At twice the limit, the others no longer wait for it. It will get a snapshot when it returns.
///
/// Hint: what does `slowest_match` say about a failed follower, and how long does that matter?
fn the_log_is_truncated_despite_a_dead_follower(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let leader = world.await_leader(5 * SECOND)?;
    put(&mut world, leader, 0)?;
    let dead = (1..=3).find(|&node| node != leader).unwrap_or(1);
    world.fault(Fault::Crash(Who::Node(dead), Cut::Power), Some(60 * SECOND))?;
    for number in 1..120 {
        put(&mut world, leader, number)?;
    }
    world.run_for(3 * SECOND)?;
    for node in (1..=3).filter(|&node| node != dead) {
        let Some(view) = world.view(node, 1) else { continue };
        let kept = view.last - view.truncated.0;
        if kept > 40 {
            return Err(Failure::broke(
                "a failed follower keeps the logs of all others from being truncated",
                format!(
                    "n{dead} is down; the limit is 8 entries, and n{dead} counts up to twice that"
                ),
                format!("after 120 writes, n{node} has {kept} entries in its log"),
            ));
        }
    }
    world.finish()
}

// graded: 2CB after 2CB.log_gc, seeds 3, chapter-2c.md#where-to-cut
/// A truncation of the log does not change the answers to writes.
///
/// Many clients write, the network and the data's disk are slow, and the log is truncated again and
/// again. The leader never changes, so each write succeeds, and its client must learn that. A
/// client that gets `StaleCommand` would write again, and could overwrite a later value.
///
/// Hint: `Peer::answer` treats each write before an answered entry as replaced. A truncation and
/// the writes next to it are answered by `on_applied`. Does it answer all of them, in order?
fn truncation_does_not_change_the_answers_to_writes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = config(3, true).setup();
    setup.times.apply = (20 * MS, 40 * MS);
    let mut world = World::new(run, setup, dialect())?;
    let leader = world.await_leader(5 * SECOND)?;
    let mut calls = Vec::new();
    for _ in 0..10 {
        // The writes that the leader collects meanwhile are committed at once, with a truncation
        // among them.
        let away = world.fault(Fault::Isolate(Who::Node(leader)), None)?;
        for write in 0..60 {
            if write == 20 {
                world.heal(away)?;
            }
            let client = 1 + calls.len() as u64;
            let (key, value) = (format!("k{client}"), format!("{client}"));
            calls.push(world.begin(client, Op::Put(key.into(), value.into()), leader));
            world.run_for(4 * MS)?;
        }
    }
    world.run_for(SECOND)?;
    for (client, call) in (1u64..).zip(calls) {
        let end = world.ended(call);
        if end.and_then(CallEnd::result) != Some(&OpResult::Written) {
            return Err(Failure::broke(
                "a write succeeded, but its client got another answer",
                format!("n{leader} has been the only leader; client {client} wrote k{client}"),
                format!("the answer was {}", end.map_or("missing".into(), show_end)),
            ));
        }
    }
    world.finish()
}

// graded: 2CB after 2CB.log_gc, seeds 3, chapter-2c.md#where-to-cut
/// Truncated entries are durable in the data, so a power cut on all stores loses nothing (R4).
///
/// Hint: truncate the log only up to the index of the last *synced* commit of the data.
fn a_truncated_log_survives_a_power_cut_on_all_stores(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    for round in 0..3u32 {
        let leader = world.await_leader(10 * SECOND)?;
        for number in 0..25 {
            put(&mut world, leader, 100 * round + number)?;
        }
        let pause = u64::try_from(world.rng().below(1_500)).unwrap_or_default();
        world.run_for(pause * MS)?;
        for node in 1..=3 {
            world.fault(Fault::Crash(Who::Node(node), Cut::Power), Some(SECOND / 2))?;
        }
        world.run_for(SECOND)?;
    }
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#installing
/// After a snapshot, a follower has exactly the leader's keys.
///
/// It has all keys that were set, and none that were deleted.
fn a_snapshot_brings_all_data(run: &mut Run<'_, Cluster>) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    let mut world = World::new(run, config(3, at_once).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    let end = world.call(1, Op::Delete(b"k3".to_vec()), leader)?;
    if end.result() != Some(&OpResult::Written) {
        return Err(Failure::broke(
            "a delete without faults failed",
            "client 1 deleted k3",
            format!("the answer was {}", show_end(&end)),
        ));
    }
    world.heal(away)?;
    expect_caught_up(&mut world, follower, leader)?;
    // The follower must now lead, and serve all of the data.
    let other = (1..=3).find(|&node| node != follower && node != leader).unwrap_or(1);
    let cut = world.fault(Fault::Isolate(Who::Node(leader)), None)?;
    world.fault(Fault::Pause(Who::Node(other)), Some(SECOND / 2))?;
    world.run_for(2 * SECOND)?;
    world.heal(cut)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#on-the-way
/// A slow follower is not sent one snapshot after another while writes continue.
///
/// With a new snapshot for each write, it would never catch up.
///
/// Hint: while a snapshot is under way, send nothing else. After it has arrived, continue with the
/// entries after it.
fn a_slow_follower_is_not_flooded_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let (follower, away, _) = leave_behind(&mut world)?;
    for other in (1..=3).filter(|&node| node != follower) {
        world.fault(Fault::SlowLink(other, follower, 100 * MS), None)?;
    }
    let before = world.coverage().count(coverage::SNAPSHOTS);
    world.heal(away)?;
    // The follower comes back with a higher term, so the leader may change.
    for number in 100..140u64 {
        let leader = world.leader(1).unwrap_or(1);
        world.begin(number, Op::Put(format!("l{number}").into(), vec![b'v'; 60]), leader);
        world.run_for(50 * MS)?;
    }
    let installed = world.coverage().count(coverage::SNAPSHOTS) - before;
    if installed > 20 {
        return Err(Failure::broke(
            "a follower is flooded with snapshots",
            format!("messages to n{follower} take 100 ms, and 40 writes came in two seconds"),
            format!("{installed} snapshots were installed in that time"),
        ));
    }
    let leader = world.await_leader(10 * SECOND)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#installing
/// A log write that ends after a snapshot was installed does not change the snapshot's state.
///
/// The follower's disk is slow when an entry arrives, and fast when a snapshot does. So the
/// snapshot is installed before the older write is done. That write no longer matters.
///
/// Hint: if the log begins with a snapshot, up to which index is it durable, regardless of older
/// writes?
fn a_late_log_write_does_not_undo_a_snapshot(run: &mut Run<'_, Cluster>) -> Outcome {
    // No store campaigns while the follower is away.
    let mut setup = StoreConfig { election_tick: 200, ..config(3, true) }.setup();
    setup.times.log_write = (MS, 2 * MS);
    let mut world = World::new(run, setup, dialect())?;
    let leader = world.await_leader(60 * SECOND)?;
    put(&mut world, leader, 0)?;
    let follower = (1..=3).find(|&node| node != leader).unwrap_or(1);
    // One write takes five to ten seconds.
    let slow = world.fault(Fault::SlowDisk(Who::Node(follower), 5_000), None)?;
    put(&mut world, leader, 1)?;
    world.run_for(20 * MS)?;
    world.heal(slow)?;
    let away = world.fault(Fault::Isolate(Who::Node(follower)), None)?;
    for number in 2..30 {
        put(&mut world, leader, number)?;
    }
    await_cut(&mut world, leader, follower)?;
    world.heal(away)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.run_for(8 * SECOND)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#the-followers-four-cases
/// An old snapshot never replaces newer data.
///
/// Parts and messages of snapshots arrive twice, out of order, and seconds late.
///
/// Hint: a store needs no snapshot up to an index that it has already committed.
fn snapshots_come_twice_and_late(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    let bad = NetworkModel {
        loss: 5,
        duplicate: 50,
        reorder: 40,
        late: 2 * SECOND,
        ..NetworkModel::CALM
    };
    let storm = world.fault(Fault::Network(bad), None)?;
    world.heal(away)?;
    for number in 100..130u32 {
        world.begin(
            50 + u64::from(number),
            Op::Put(format!("l{number}").into(), b"v".to_vec()),
            leader,
        );
        world.run_for(50 * MS)?;
    }
    world.heal(storm)?;
    let leader = world.await_leader(10 * SECOND)?;
    if leader != follower {
        expect_caught_up(&mut world, follower, leader)?;
    }
    world.finish()
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#on-the-way
/// If a leader fails while it sends a snapshot, its successor sends a new one.
///
/// The parts of the first snapshot do no harm.
fn a_new_leader_resends_an_interrupted_snapshot(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, false).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    world.fault(Fault::SlowLink(leader, follower, 300 * MS), None)?;
    world.heal(away)?;
    world.run_for(200 * MS)?;
    world.fault(Fault::Crash(Who::Node(leader), Cut::Power), Some(3 * SECOND))?;
    world.run_for(4 * SECOND)?;
    let now = world.await_leader(10 * SECOND)?;
    expect_caught_up(&mut world, follower, now)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#installing
/// A follower gets its snapshot even if it crashes several times while it receives or installs it.
///
/// Some parts are lost, too.
fn a_receiver_crashes_again_and_again(run: &mut Run<'_, Cluster>) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    let mut world = World::new(run, config(3, at_once).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    world.fault(Fault::DropNext(leader, follower, Channel::Snapshot, 1), None)?;
    world.heal(away)?;
    for _ in 0..5 {
        let pause = u64::try_from(world.rng().below(400)).unwrap_or_default();
        world.run_for(pause * MS)?;
        world.fault(Fault::Crash(Who::Node(follower), Cut::Power), Some(100 * MS))?;
        world.run_for(150 * MS)?;
    }
    let leader = world.await_leader(10 * SECOND)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#on-the-way, since 0.1.12
/// Stores stay correct through crashes while logs are truncated all the time.
fn crashes_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    chaos(run, 3, Chaos::CRASHES)
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#on-the-way, since 0.1.12
/// Stores stay correct while messages are lost, duplicated and late, and logs are truncated all the
/// time.
fn storms_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    chaos(run, 3, Chaos { storms: 1, slow: 1, one_way: 1, ..Chaos::NONE })
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#on-the-way, since 0.1.12
/// Five stores stay correct through partitions and crashes, with many writes and truncated logs.
fn partitions_and_crashes_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    chaos(run, 5, Chaos { partitions: 2, crashes: 2, crash_points: 1, storms: 1, ..Chaos::NONE })
}

/// Runs random faults. Store 1 is also away for so long that it needs a snapshot.
fn chaos(run: &mut Run<'_, Cluster>, stores: u64, chaos: Chaos) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    let scenario = Scenario::new(config(stores, at_once).setup(), dialect)
        .clients(4, 30)
        .mix(WRITES)
        .chaos(chaos)
        .length(10 * SECOND);
    let mut plan = scenario.plan(run.seed);
    let away = Fault::Isolate(Who::Node(1));
    plan.faults.insert(0, TimedFault { at: 0, lasts: 5 * SECOND, fault: away });
    scenario.run_plan(run, &plan)
}
