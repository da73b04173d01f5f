//! Stage 3B: a store with many regions. Regions split and members change while clients work without
//! interruption.
//!
//! - [`config`]: the settings of a store. The world passes them on without reading them.
//! - [`talk`] and [`pd`]: the scheduler, which the world simulates.
//! - [`dialect`]: clients that use the raw API and find regions through the scheduler.
//! - `test_cluster`: the cluster under test, with its world and scheduler.
//! - `bench` and `script`: a single store, whose messages and disk the test controls.
//! - `member_steps` and `split_steps`: steps that several tests share.
//! - All other modules contain tests. A test's doc comment is the long form of its failure message.

mod behind;
mod bench;
mod changes;
mod chaos;
pub mod config;
mod consent;
pub mod dialect;
mod idle;
mod late;
mod leases;
mod meantime;
mod member_steps;
mod members;
mod parts;
pub mod pd;
mod ranges;
mod report;
mod reuse;
mod script;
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
        changes::tests(),
        late::tests(),
        reuse::tests(),
        ranges::tests(),
        members::tests(),
        parts::tests(),
        split::tests(),
        behind::tests(),
        meantime::tests(),
        report::tests(),
        consent::tests(),
        idle::tests(),
        extra,
        chaos::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
