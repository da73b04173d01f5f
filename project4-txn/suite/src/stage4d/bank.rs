//! Transfers of money between accounts in several regions. All accounts begin with 0, so their sum
//! must always be 0.

use multiraft_harness::store::config::StoreConfig;
use multiraft_harness::store::pd::{Pd, Unrest};
use sim::cluster::dialect::Dialect;
use sim::cluster::faults::Chaos;
use sim::cluster::plan::Mix;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::SECOND;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{End, Micro, Op, OpResult, at, number, pair};
use sim::scenario::Scenario;
use sim::world::World;

use super::chaos::dense;
use crate::harness::cluster::config::ClusterConfig;
use crate::harness::cluster::oracle::Oracle;

holes::graded_tests!(Cluster);

fn quiet() -> Box<dyn Dialect> {
    Box::new(Oracle::new(Pd::new()).collecting())
}

fn cutting() -> Box<dyn Dialect> {
    let unrest = Unrest { stores: 3, percent: 30, splits: true, members: false, until: 4 * SECOND };
    Box::new(Oracle::new(Pd::restless(unrest)).collecting())
}

fn scenario(dialect: fn() -> Box<dyn Dialect>) -> Scenario {
    let cluster = ClusterConfig { stores: StoreConfig::new(3, 3), ..ClusterConfig::small() };
    Scenario::new(cluster.setup(), dialect)
        .clients(3, 10)
        .mix(Mix::BANK)
        .length(5 * SECOND)
        .probe(sums)
}

/// Checks that every audit, including the last one, reads a sum of 0. Then checks each account
/// against the committed transfers.
fn sums(world: &mut World<'_, '_>) -> Outcome {
    for operation in world.history().ops() {
        let (Op::Txn(steps), End::Returned(time, OpResult::Txn(values))) =
            (&operation.op, &operation.end)
        else {
            continue;
        };
        if !operation.op.is_read() {
            continue;
        }
        let seen = |value: &Option<Vec<u8>>| value.as_deref().map_or(0, number);
        let sum: i64 = values.iter().map(seen).sum();
        if sum != 0 {
            let all: Vec<String> = steps
                .iter()
                .zip(values)
                .map(|(step, value)| pair(step.key(), value.as_deref()))
                .collect();
            return Err(Failure::broke(
                "the total amount of money has changed",
                "all accounts began with 0, and each transfer takes from one what it gives to another",
                format!(
                    "client {} read a sum of {sum} at {}: {}",
                    operation.client,
                    at(*time),
                    all.join(", ")
                ),
            ));
        }
    }
    nothing_is_lost(world)
}

// Checks that each final balance fits the transfers that were reported as committed. Transfers with
// an unknown outcome may or may not be included. The last operation of the history reads all
// accounts.
fn nothing_is_lost(world: &World<'_, '_>) -> Outcome {
    let ops = world.history().ops();
    let Some((Op::Txn(steps), End::Returned(_, OpResult::Txn(values)))) =
        ops.last().map(|last| (&last.op, &last.end))
    else {
        return Ok(());
    };
    for (step, value) in steps.iter().zip(values) {
        let key = step.key();
        let (mut sure, mut least, mut most) = (0, 0, 0);
        for operation in ops {
            let Op::Txn(steps) = &operation.op else { continue };
            let moved: i64 = steps
                .iter()
                .map(|step| match step {
                    Micro::Add(account, amount) if account == key => *amount,
                    _ => 0,
                })
                .sum();
            match &operation.end {
                End::Returned(..) => sure += moved,
                End::Open => {
                    least += moved.min(0);
                    most += moved.max(0);
                }
                End::NeverHappened(..) => {}
            }
        }
        let there = value.as_deref().map_or(0, number);
        if there < sure + least || there > sure + most {
            return Err(Failure::broke(
                "a committed transfer is lost, or an aborted one took effect",
                format!(
                    "committed transfers leave {sure} on {}; transfers of unknown outcome add {least} to {most}",
                    pair(key, None).trim_end_matches(" not found")
                ),
                format!("its final balance is {there}"),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// The sum of all accounts is the same in every snapshot.
///
/// Some clients transfer money while others read all accounts at once. The network has no faults
/// here.
fn every_snapshot_has_all_the_money(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(quiet).length(4 * SECOND).run(run)
}

// graded: 4D after 4D.rollback, seeds 3, chapter-4d.md#in-a-world
/// Money neither appears nor disappears while regions split and nodes crash.
///
/// In addition, leaders change and the network is unreliable. At the end, the balances must include
/// every transfer that was reported as committed, and none that was reported as aborted.
fn money_survives_crashes_and_splits(run: &mut Run<'_, Cluster>) -> Outcome {
    scenario(cutting).chaos(dense(Chaos::ALL)).run(run)
}
