//! The tests that use the protocol of [`raft_suite::seams`].

mod stage3a;

use raft_suite::seams::Seams;
use sim::harness::Test;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<Seams>> {
    stage3a::tests()
}
