//! Tests of reads by lease, with clocks that drift and stores that are paused.
//!
//! Leases depend on clocks. They are safe as long as no clock runs more than 25% faster than
//! another. The simulated clocks stay within that limit. The tests inject all other faults that
//! could make a leader rely on an expired lease.

use sim::cluster::faults::{Chaos, Fault, Who};
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{SECOND, Setup};
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::World;

use super::expect;
use crate::harness::config::StoreConfig;
use crate::harness::dialect::without_snapshots;

pub(super) fn tests() -> Vec<Test<Cluster>> {
    sim::tests!("leases.rs":
        leases_hold_with_clock_drift_and_paused_stores,
        a_paused_leader_does_not_trust_its_lease,
        a_lease_costs_no_message,
    )
}

/// Returns the setup of three stores with leases. Their clocks are up to 10 % too fast or too slow.
fn leased() -> Setup {
    let config = StoreConfig { disciplined: true, lease_read: true, ..StoreConfig::new(3) };
    Setup { drift_ppm: 100_000, ..config.setup() }
}

/// Reads by lease return the current value, even if clocks drift by 10 %.
///
/// Stores also pause and crash, and links are cut.
fn leases_hold_with_clock_drift_and_paused_stores(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(leased(), without_snapshots)
        .clients(4, 40)
        .mix(Mix { gets: 20, keys: 3, ..Mix::KV })
        .chaos(Chaos::ALL)
        .length(15 * SECOND)
        .run(run)
}

/// A leader that was paused does not use its expired lease.
///
/// Meanwhile, the others have elected a new leader, which has committed a write. The first event
/// after the pause is a client's read, and the last tick was long ago. So the old leader must check
/// the clock, not its ticks.
///
/// Hint: call `set_now` before each request.
fn a_paused_leader_does_not_trust_its_lease(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, leased(), without_snapshots())?;
    let old = world.await_leader(5 * SECOND)?;
    expect(&mut world, old, Op::Put(b"a".to_vec(), b"1".to_vec()), &OpResult::Written)?;
    world.run_for(SECOND)?;
    let asleep = world.fault(Fault::Pause(Who::Node(old)), None)?;
    // This request is the first event after the pause.
    world.begin(7, Op::Get(b"a".to_vec()), old);
    world.run_for(2 * SECOND)?;
    let new = world.await_leader(5 * SECOND)?;
    if new == old {
        return Err(Failure::broke(
            "two of three stores did not replace a leader that was paused for two seconds",
            "an election timeout is less than a second",
            format!("n{old} still leads"),
        ));
    }
    expect(&mut world, new, Op::Put(b"a".to_vec(), b"2".to_vec()), &OpResult::Written)?;
    // This read begins after the write was acknowledged, so it must not return the old value.
    world.begin(8, Op::Get(b"a".to_vec()), old);
    world.heal(asleep)?;
    world.run_for(SECOND)?;
    world.finish()
}

/// While its lease is valid, a leader answers reads without any response from followers.
fn a_lease_costs_no_message(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = World::new(run, leased(), without_snapshots())?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Put(b"a".to_vec(), b"1".to_vec()), &OpResult::Written)?;
    world.run_for(SECOND)?;
    let alone = world.fault(Fault::Isolate(Who::Node(leader)), None)?;
    let value = OpResult::Value(Some(b"1".to_vec()));
    expect(&mut world, leader, Op::Get(b"a".to_vec()), &value)?;
    world.heal(alone)?;
    world.finish()
}
