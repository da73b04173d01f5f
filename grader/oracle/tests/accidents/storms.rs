//! Storms for stores with a server's settings: postponed commits, rare syncs, leases, held requests,
//! budgets and sleeping regions. The graded storms have none of these.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::config::StoreConfig;
use multiraft_harness::store::dialect::ManyRegions;
use multiraft_harness::store::pd::{Pd, Unrest};
use sim::cluster::dialect::Dialect;
use sim::cluster::faults::Chaos;
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;
use sim::harness::{Run, Test};
use sim::scenario::Scenario;

use crate::list;

/// Returns the tests for the store of this project.
pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    list!("storms.rs", PROJECT:
        servers_stay_linearizable_in_a_storm,
        servers_without_readers_lose_no_write_in_crashes,
    )
}

/// Returns clients with a scheduler that splits regions and moves their peers.
fn restless() -> Box<dyn Dialect> {
    let unrest = Unrest { stores: 4, percent: 60, splits: true, members: true, until: 8 * SECOND };
    Box::new(ManyRegions { pd: Rc::new(RefCell::new(Pd::restless(unrest))) })
}

/// Returns the stores of a project. The seed chooses the settings that have a flag.
fn servers(seed: u64, project: u8) -> Scenario {
    let gc_entries = if seed.is_multiple_of(2) { 8 } else { 10_000 };
    let lease_read = !seed.is_multiple_of(5);
    if project == 2 {
        let mut config = raftkv_harness::config::StoreConfig::new(3);
        (config.gc_entries, config.lease_read) = (gc_entries, lease_read);
        Scenario::new(config.setup(), raftkv_harness::dialect::dialect)
    } else {
        let config = StoreConfig { gc_entries, lease_read, ..StoreConfig::new(4, 3) };
        Scenario::new(config.setup(), restless).probe(|world| world.monitors().covers_all_keys())
    }
}

/// Reads and writes stay linearizable while stores crash, and disks and links fail.
fn servers_stay_linearizable_in_a_storm(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    servers(run.seed, project)
        .clients(3, 30)
        .mix(Mix { value: 1_000, ..Mix::KV })
        .gather_events(SECOND / 20)
        .chaos(Chaos::ALL)
        .length(12 * SECOND)
        .run(run)
}

/// No acknowledged write is lost when stores crash that postpone their commits for long.
///
/// The clients pause for so long that logs are given up and regions go to sleep.
fn servers_without_readers_lose_no_write_in_crashes(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    let scenario = servers(run.seed, project)
        .clients(2, 20)
        .mix(Mix { gets: 0, cas: 0, scans: 0, value: 3_000, ..Mix::KV })
        .chaos(Chaos { every: 6 * SECOND, ..Chaos::CRASHES })
        .length(30 * SECOND);
    let mut plan = scenario.plan(run.seed);
    for (number, op) in plan.ops.iter_mut().enumerate() {
        op.think = if number / 2 == 12 { 18 * SECOND } else { op.think / 3 };
    }
    scenario.run_plan(run, &plan)
}
