//! Stage 3B: a store with many regions. Regions split and members change while clients work without
//! interruption.
//!
//! - [`config`]: the settings of a store. The world passes them on without reading them.
//! - [`talk`] and [`pd`]: the scheduler, which the world simulates.
//! - [`dialect`]: clients that use the raw API and find regions through the scheduler.
//! - `test_cluster`: the cluster under test, with its world and scheduler.
//! - `member_steps` and `split_steps`: steps that several tests share.
//! - All other modules contain tests. A test's doc comment is the long form of its failure message.

mod behind;
mod chaos;
pub mod config;
pub mod dialect;
mod idle;
mod leases;
mod meantime;
mod member_steps;
mod members;
pub mod pd;
mod report;
mod serve;
mod split;
mod split_steps;
pub mod talk;
mod test_cluster;

use sim::cluster::protocol::Cluster;
use sim::harness::Test;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<Cluster>> {
    let extra = if crate::with_extras() { leases::tests() } else { Vec::new() };
    [
        serve::tests(),
        members::tests(),
        split::tests(),
        behind::tests(),
        meantime::tests(),
        report::tests(),
        idle::tests(),
        extra,
        chaos::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
