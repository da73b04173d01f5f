//! Tests with logs that are truncated early, so that a follower needs a snapshot after a short
//! absence.

use sim::cluster::faults::{Chaos, Cut, Fault, Who};
use sim::cluster::plan::Mix;
use sim::cluster::protocol::{Channel, Cluster};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::World;

use crate::harness::config::StoreConfig;
use crate::harness::dialect::{dialect, show_end};

holes::graded_tests!(Cluster);

/// Returns the settings of stores that truncate their logs after a few entries. They install
/// snapshots in one transaction (`at_once`) or in several.
pub(super) fn config(count: u64, at_once: bool) -> StoreConfig {
    let install_at_once = if at_once { 1 << 20 } else { 0 };
    StoreConfig { gc_entries: 8, install_at_once, ..StoreConfig::new(count) }
}

pub(super) const WRITES: Mix = Mix { gets: 2, puts: 8, cas: 2, deletes: 1, value: 60, ..Mix::KV };

pub(super) fn put(world: &mut World<'_, '_>, leader: u64, number: u32) -> Outcome {
    let (key, value) = (format!("k{}", number % 20), format!("value {number}"));
    let end = world.call(1, Op::Put(key.into(), value.into()), leader)?;
    if end.result() == Some(&OpResult::Written) {
        return Ok(());
    }
    Err(Failure::broke(
        "a write without any fault in the world failed",
        format!("client 1 asked n{leader}, the leader, for write number {number}"),
        format!("the answer was {}", show_end(&end)),
    ))
}

/// Isolates a follower until the others have truncated entries that it lacks. Returns the follower,
/// the fault that isolates it, and the leader.
pub(super) fn leave_behind(world: &mut World<'_, '_>) -> Outcome<(u64, usize, u64)> {
    let leader = world.await_leader(5 * SECOND)?;
    put(world, leader, 0)?;
    let follower = (1..=3).find(|&node| node != leader).unwrap_or(1);
    let away = world.fault(Fault::Isolate(Who::Node(follower)), None)?;
    for number in 1..60 {
        put(world, leader, number)?;
    }
    await_cut(world, leader, follower)?;
    Ok((follower, away, leader))
}

/// Waits until the leader has truncated entries that the follower lacks. The limit is 8 entries,
/// and far more have been written.
pub(super) fn await_cut(world: &mut World<'_, '_>, leader: u64, follower: u64) -> Outcome {
    let has = world.view(follower, 1).map_or(0, |view| view.last);
    let cut =
        |world: &World<'_, '_>| world.view(leader, 1).is_some_and(|view| view.truncated.0 > has);
    if world.run_until(10 * SECOND, cut)? {
        return Ok(());
    }
    let applied = world.view(leader, 1).map_or(0, |view| view.applied);
    Err(Failure::broke(
        "the log is not truncated",
        format!(
            "the limit is 8; n{leader} has applied {applied}, and n{follower}, isolated, has {has}"
        ),
        "ten seconds after the last write, the leader still has all entries after that",
    ))
}

pub(super) fn expect_caught_up(world: &mut World<'_, '_>, follower: u64, leader: u64) -> Outcome {
    let caught_up = |world: &World<'_, '_>| {
        let applied = |node| world.view(node, 1).map_or(0, |view| view.applied);
        applied(follower) > 0 && applied(follower) >= applied(leader)
    };
    if world.run_until(10 * SECOND, caught_up)? {
        return Ok(());
    }
    let applied = |node| world.view(node, 1).map_or(0, |view| view.applied);
    Err(Failure::broke(
        "a follower that lacks compacted entries never catches up",
        format!("the leader n{leader} has applied {}", applied(leader)),
        format!("ten seconds after it came back, n{follower} has applied {}", applied(follower)),
    ))
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#cutting-the-log
/// Old entries are removed from the log once their effect is durable in the data.
///
/// Otherwise the log would grow forever.
///
/// Hint: the leader proposes `CompactLog`. Each replica that applies it moves the truncated state,
/// and removes the entries when that is durable (R4).
fn logs_are_truncated(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let leader = world.await_leader(5 * SECOND)?;
    for number in 0..100 {
        put(&mut world, leader, number)?;
    }
    world.run_for(5 * SECOND)?;
    for node in 1..=3 {
        let Some(view) = world.view(node, 1) else { continue };
        let kept = view.last - view.truncated.0;
        if kept > 24 {
            return Err(Failure::broke(
                "a log grows without limit",
                "the limit is 8 entries; without faults, 24 must be enough",
                format!("n{node} has {kept}, from {} to {}", view.truncated.0 + 1, view.last),
            ));
        }
    }
    world.finish()
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#snapshots
/// A follower that lacks truncated entries gets a snapshot (paper, section 7).
fn a_follower_that_was_away_too_long_gets_a_snapshot(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    world.heal(away)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#on-the-way
/// A lost snapshot is soon sent again.
fn a_lost_snapshot_is_sent_again(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, true).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    for other in (1..=3).filter(|&node| node != follower) {
        world.fault(Fault::DropNext(other, follower, Channel::Snapshot, 3), None)?;
    }
    world.heal(away)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#installing
/// A crash during the installation of a large snapshot never leaves a part of it visible.
///
/// Such a snapshot is installed in several transactions. The next start finishes the installation.
fn a_snapshot_in_pieces_survives_crashes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, config(3, false).setup(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    for nth in 1..4 {
        let point = sim::cluster::faults::Point::AfterSync;
        world.fault(Fault::CrashAt(Who::Node(follower), point, nth, Cut::Power), Some(SECOND))?;
    }
    world.heal(away)?;
    world.run_for(3 * SECOND)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 4, since 0.1.12, chapter-2c.md#installing
/// A power cut between two steps of an installation loses nothing, even if each step was synced.
///
/// A store's other threads sync the same engine at any time.
fn an_installation_on_a_busy_store_survives_a_power_cut(run: &mut Run<'_, Cluster>) -> Outcome {
    // Consecutive seeds cut the power after every other sync.
    let nth = 2 + 2 * (run.seed % 6);
    let mut world = World::new(run, config(3, false).setup().with_busy_jobs(), dialect())?;
    let (follower, away, leader) = leave_behind(&mut world)?;
    let point = sim::cluster::faults::Point::AfterSync;
    world.fault(Fault::CrashAt(Who::Node(follower), point, nth, Cut::Power), Some(SECOND))?;
    world.heal(away)?;
    world.run_for(3 * SECOND)?;
    expect_caught_up(&mut world, follower, leader)?;
    world.finish()
}

// graded: 2CB after 2CB.snap_install, seeds 2, chapter-2c.md#on-the-way
/// A power cut between any two steps loses nothing, while logs are truncated and snapshots are
/// under way.
fn a_power_cut_at_any_point_of_a_snapshot_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    Scenario::new(config(3, at_once).setup(), dialect)
        .clients(2, 25)
        .mix(WRITES)
        .length(3 * SECOND)
        .sweep(run, 6)
}

// graded: 2CB after 2CB.snap_install, seeds 5, since 0.1.28, chapter-2c.md#on-the-way
/// Stores stay correct under all faults together, while logs are truncated all the time.
fn everything_at_once_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    Scenario::new(config(3, at_once).setup(), dialect)
        .clients(4, 40)
        .mix(WRITES)
        .chaos(Chaos::ALL)
        .length(15 * SECOND)
        .run(run)
}

// graded: 2CB after 2CB.snap_install, seeds 2, since 0.1.4, chapter-2c.md#on-the-way
/// Stores stay correct when snapshots and truncations share a round with other events.
fn many_events_in_one_round_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    let at_once = run.seed.is_multiple_of(2);
    Scenario::new(config(3, at_once).setup(), dialect)
        .gather_events(40 * MS)
        .clients(5, 30)
        .mix(WRITES)
        .chaos(Chaos::ALL)
        .length(8 * SECOND)
        .run(run)
}
