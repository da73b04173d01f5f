//! Random transactions, with crashes, network faults, splits and membership changes.

use multiraft_harness::store::config::StoreConfig;
use multiraft_harness::store::pd::{Pd, Unrest};
use sim::cluster::dialect::Dialect;
use sim::cluster::faults::Chaos;
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::scenario::Scenario;
use sim::world::World;

use crate::harness::cluster::config::ClusterConfig;
use crate::harness::cluster::oracle::Oracle;

holes::graded_tests!(Cluster);

/// The scheduler splits regions, transfers leaders and changes members, on four stores.
const RESTLESS: Unrest =
    Unrest { stores: 4, percent: 25, splits: true, members: true, until: 4 * SECOND };

fn quiet() -> Box<dyn Dialect> {
    Box::new(Oracle::new(Pd::new()).collecting())
}

fn restless() -> Box<dyn Dialect> {
    Box::new(Oracle::new(Pd::restless(RESTLESS)).collecting())
}

fn handing_over() -> Box<dyn Dialect> {
    let unrest = Unrest { stores: 3, percent: 40, members: false, ..RESTLESS };
    Box::new(Oracle::new(Pd::restless(unrest)))
}

fn covers(world: &mut World<'_, '_>) -> Outcome {
    world.monitors().covers_all_keys()
}

fn scenario(cluster: &ClusterConfig, dialect: fn() -> Box<dyn Dialect>) -> Scenario {
    Scenario::new(cluster.setup(), dialect)
        .clients(3, 10)
        .mix(Mix::LISTS)
        .length(5 * SECOND)
        .probe(covers)
}

/// Makes faults short and frequent.
pub(super) fn dense(chaos: Chaos) -> Chaos {
    Chaos { every: SECOND / 2, lasts: 2 * SECOND, ..chaos }
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// The results of all transactions are consistent with snapshot isolation.
///
/// Three clients read lists and append to them in whole transactions, through two entry nodes. No
/// snapshot may be torn, no append may be lost, and no client may see a value that was never
/// written. The network has no faults here.
fn list_appends_without_faults(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&ClusterConfig::small(), quiet).length(4 * SECOND).run(run)
}

// graded: 4D after 4D.rollback, seeds 2, chapter-4d.md#in-a-world
/// Transactions keep snapshot isolation while regions split and their members change.
///
/// At the end of a transaction, its keys may be in different regions than at its beginning.
fn list_appends_while_regions_split_and_move(run: &mut Run<'_, Cluster>) -> Outcome {
    let cluster = ClusterConfig { stores: StoreConfig::new(4, 3), ..ClusterConfig::small() };
    scenario(&cluster, restless).chaos(dense(Chaos::NETWORK)).run(run)
}

// graded: 4D after 4D.rollback, seeds 3, chapter-4d.md#in-a-world
/// Transactions keep snapshot isolation while coordinators and stores crash.
///
/// A node may crash between any two messages. Its locks stay behind. When their time to live has
/// expired, any transaction that meets them resolves them according to their primaries.
fn list_appends_while_coordinators_and_stores_crash(run: &mut Run<'_, Cluster>) -> Outcome {
    let cluster = ClusterConfig { stores: StoreConfig::new(4, 3), ..ClusterConfig::small() };
    scenario(&cluster, restless).chaos(dense(Chaos::ALL)).run(run)
}

// graded: 4D after 4D.rollback, seeds 2, chapter-4d.md#in-a-world
/// A one-phase commit gets a timestamp above all earlier reads, even after a leader change.
///
/// The store chooses the commit timestamp of such a transaction. A new leader must not choose one
/// below the timestamp of a read that the previous leader has served.
fn list_appends_in_one_phase_while_leaders_change(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = ClusterConfig::small();
    cluster.coordinators.one_pc = true;
    scenario(&cluster, handing_over).chaos(dense(Chaos::NETWORK)).run(run)
}

// graded: 4D after 4D.rollback, seeds 2, since 0.1.4, chapter-4d.md#in-a-world
/// Transactions keep snapshot isolation if a store handles several events in one round.
///
/// A busy store finds requests, Raft messages and ticks waiting together. So commands overlap with
/// each other, and with splits and changes of the leader.
fn list_appends_while_stores_handle_events_in_batches(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = ClusterConfig::small();
    cluster.coordinators.one_pc = true;
    scenario(&cluster, handing_over).gather_events(30 * MS).chaos(dense(Chaos::ALL)).run(run)
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// Transactions keep snapshot isolation after a power cut at any point between two effects.
///
/// The test cuts the power of one entry node or store, between two of its effects. An effect is a
/// sync, a message or an answer.
fn a_power_cut_at_any_point_of_a_transaction(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&ClusterConfig::small(), quiet).clients(2, 4).length(2 * SECOND).sweep(run, 6)
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// A coordinator behaves in the same way if it has the same seed and the same inputs.
///
/// So it must take time and random numbers only from its environment in the test.
fn the_same_seed_gives_the_same_transactions(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(&ClusterConfig::small(), handing_over)
        .clients(2, 5)
        .length(3 * SECOND)
        .expect_deterministic(run)
}
