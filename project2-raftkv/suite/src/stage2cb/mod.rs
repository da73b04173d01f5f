//! Stage 2C: truncated logs, and snapshots for the followers that then lack entries.

mod gc;
pub mod scripted;
mod snapshots;
pub mod unit;

use sim::cluster::protocol::Cluster;
use sim::harness::Test;

/// Returns the tests, in course order.
pub fn tests() -> Vec<Test<Cluster>> {
    [snapshots::tests(), gc::tests()].into_iter().flatten().collect()
}
