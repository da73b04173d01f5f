//! Checks that the same seed gives exactly the same run twice. Otherwise, a replay would not show
//! the failure.

use sim::failure::Outcome;
use sim::harness::Test;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    sim::tests!("determinism.rs": the_same_seed_gives_the_same_run)
}

/// A node behaves the same in two runs with the same seed. The test runs the same random faults
/// twice and computes a checksum over all inputs and answers. The checksums must be equal.
///
/// Hint: do not depend on the order of a `HashMap`, on a clock or on threads. Take random numbers
/// only from the seed in the configuration.
fn the_same_seed_gives_the_same_run(run: &mut World) -> Outcome {
    chaos::run_twice(run, Plan { reads: 5, compact: true, ..Plan::stormy(3, 300) })
}
