//! A scheduler that keeps changing the cluster, combined with random faults.

use std::cell::RefCell;
use std::rc::Rc;

use sim::cluster::dialect::Dialect;
use sim::cluster::faults::Chaos;
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::scenario::Scenario;
use sim::world::World;

use crate::harness::store::config::StoreConfig;
use crate::harness::store::dialect::ManyRegions;
use crate::harness::store::pd::{Pd, Unrest};

holes::graded_tests!(Cluster);

fn with(pd: Pd) -> Box<dyn Dialect> {
    Box::new(ManyRegions { pd: Rc::new(RefCell::new(pd)) })
}

const RESTLESS: Unrest =
    Unrest { stores: 4, percent: 25, splits: true, members: true, until: 8 * SECOND };

/// Returns clients with a scheduler that has no goals.
pub fn quiet() -> Box<dyn Dialect> {
    with(Pd::new())
}

/// Returns clients with a scheduler that splits regions for two seconds.
pub fn cutting() -> Box<dyn Dialect> {
    with(Pd::restless(Unrest { members: false, percent: 40, until: 2 * SECOND, ..RESTLESS }))
}

fn splitting() -> Box<dyn Dialect> {
    with(Pd::restless(Unrest { members: false, ..RESTLESS }))
}

fn moving() -> Box<dyn Dialect> {
    with(Pd::restless(Unrest { splits: false, ..RESTLESS }))
}

/// Returns clients with a scheduler that splits regions and moves their peers.
pub fn restless() -> Box<dyn Dialect> {
    with(Pd::restless(RESTLESS))
}

fn covers(world: &mut World<'_, '_>) -> Outcome {
    world.monitors().covers_all_keys()
}

fn scenario(config: &StoreConfig, dialect: fn() -> Box<dyn Dialect>) -> Scenario {
    Scenario::new(config.setup(), dialect).clients(3, 25).length(10 * SECOND).probe(covers)
}

// graded: 3B after 3B.destroy, seeds 5, chapter-3b.md#storms
/// Reads and writes stay linearizable while members and leaders change.
fn members_change_under_load(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(4, 3), moving).run(run)
}

// graded: 3B after 3B.split_ready, seeds 5, chapter-3b.md#storms
/// Reads and writes stay linearizable while regions split.
fn regions_split_under_load(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(3, 3), splitting).run(run)
}

// graded: 3B after 3B.restart, seeds 5, chapter-3b.md#storms
/// Reads and writes stay linearizable while members change and stores crash.
///
/// A crash can come between any two effects of a store.
fn members_change_while_stores_crash(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(4, 3), moving).chaos(Chaos::CRASHES).run(run)
}

// graded: 3B after 3B.split_ready, seeds 5, chapter-3b.md#storms
/// Reads and writes stay linearizable while regions split and the network fails.
///
/// Messages are lost, repeated and delayed, and links are cut.
fn regions_split_while_the_network_is_bad(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(3, 3), splitting).chaos(Chaos::NETWORK).run(run)
}

// graded: 3B after 3B.split_ready, seeds 6, chapter-3b.md#storms
/// Reads and writes stay linearizable while everything goes wrong at once.
///
/// Members change, regions split, stores crash, and disks and links fail.
fn everything_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(4, 3), restless).chaos(Chaos::ALL).length(12 * SECOND).run(run)
}

// graded: 3B after 3B.split_ready, seeds 6, chapter-3b.md#storms
/// Reads and writes stay linearizable while everything goes wrong and logs are very short.
///
/// So a peer that was away needs a snapshot, in one part or in several.
fn everything_at_once_with_snapshots(run: &mut Run<'_, Cluster>) -> Outcome {
    let install_at_once = if run.seed.is_multiple_of(2) { 1 << 20 } else { 0 };
    let config = StoreConfig { gc_entries: 6, install_at_once, ..StoreConfig::new(4, 3) };
    scenario(&config, restless)
        .mix(Mix { gets: 4, puts: 8, value: 40, ..Mix::KV })
        .chaos(Chaos::ALL)
        .length(12 * SECOND)
        .run(run)
}

// graded: 3B after 3B.restart, seeds 2, chapter-3b.md#storms
/// A power cut between any two effects loses no acknowledged write while peers move.
///
/// The power is cut at different points: while peers are created, get a snapshot or are removed.
fn a_power_cut_at_any_point_of_a_move_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { gc_entries: 6, ..StoreConfig::new(4, 3) };
    Scenario::new(config.setup(), moving).clients(2, 8).length(4 * SECOND).sweep(run, 6)
}

// graded: 3B after 3B.restart, seeds 2, chapter-3b.md#storms, since 0.1.12
/// Peers move safely through crashes, even if the data is synced between the steps of each job.
///
/// A power cut can then leave half of an installation, or half of a removal, on the disk.
///
/// Hint: `mend` must finish a removal from any of its steps.
fn busy_stores_crash_while_peers_move(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { gc_entries: 6, install_at_once: 0, ..StoreConfig::new(4, 3) };
    Scenario::new(config.setup().with_busy_jobs(), moving)
        .clients(2, 12)
        .chaos(Chaos { crash_points: 1, every: SECOND / 2, ..Chaos::NONE })
        .length(6 * SECOND)
        .run(run)
}

// graded: 3B after 3B.split_ready, seeds 2, chapter-3b.md#storms
/// Two runs with the same seed are identical.
///
/// A store may take its time and its random numbers only from its inputs.
fn the_same_seed_gives_the_same_run(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&StoreConfig::new(4, 3), restless)
        .clients(2, 10)
        .length(5 * SECOND)
        .expect_deterministic(run)
}

// graded: 3B after 3B.split_ready, seeds 3, chapter-3b.md#storms, since 0.1.4
/// Reads and writes stay linearizable while everything goes wrong and many events share a round.
///
/// A real store handles all waiting messages, requests and finished writes before it polls its
/// peers.
fn everything_at_once_in_shared_rounds(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { gc_entries: 6, ..StoreConfig::new(4, 3) };
    scenario(&config, restless).gather_events(SECOND / 20).chaos(Chaos::ALL).run(run)
}
