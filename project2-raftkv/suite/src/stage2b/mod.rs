//! Stage 2B: one replicated region that stays correct through crashes and network faults.

mod cluster;
mod disks;
mod leaders;
mod leases;
pub mod scripted;
pub mod unit;

use sim::cluster::protocol::Cluster;
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::history::{Op, OpResult};
use sim::world::World;

use crate::harness::config::StoreConfig;
use crate::harness::dialect::{show_end, without_snapshots};

/// Returns the tests, in course order.
pub fn tests() -> Vec<Test<Cluster>> {
    [cluster::tests(), leaders::tests(), disks::tests()].into_iter().flatten().collect()
}

/// Returns the extra-credit tests. They test a hole of stage 2X, so they earn no points here.
pub fn extra_tests() -> Vec<Test<Cluster>> {
    leases::tests()
}

/// Creates a world with this number of stores.
fn world<'w, 'a>(run: &'w mut Run<'a, Cluster>, count: u64) -> Outcome<World<'w, 'a>> {
    World::new(run, StoreConfig::new(count).setup(), without_snapshots())
}

/// Sends a request without any fault in the world, and checks its answer.
fn expect(world: &mut World<'_, '_>, node: u64, op: Op, wanted: &OpResult) -> Outcome {
    let text = op.to_string();
    let end = world.call(1, op, node)?;
    if end.result() == Some(wanted) {
        return Ok(());
    }
    Err(Failure::broke(
        "a request got the wrong answer, without any fault in the world",
        format!("client 1 asked n{node}, the leader, to {text}: the answer must be {wanted}"),
        format!("it was {}", show_end(&end)),
    ))
}
