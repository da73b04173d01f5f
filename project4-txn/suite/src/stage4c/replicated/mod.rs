//! The commands of 4A to 4C on the replicated store.
//!
//! Three replicas run in a simulated world. Leaders change and the power fails while commands run.

mod commands;

use sim::cluster::protocol::Cluster;
use sim::harness::Test;

pub fn tests() -> Vec<Test<Cluster>> {
    commands::tests()
}
