//! One of three stores is dead, and is replaced. The other two run all the time, so no region may
//! stop, whatever happens to the dead store or to its replacement.

use multiraft::raftstore::keys::encode;
use proto::eraftpb::ConfChangeType::{self, AddLearnerNode, AddNode, RemoveNode};
use sim::cluster::protocol::{Cluster, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::world::World;

use super::scheduler::{Command, Order, Scheduler};
use super::{FAILING_STORE, LAST_STORE, REPAIR_TIMEOUT, Storm, WINDOW};
use crate::list;

pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    list!("replacement.rs", PROJECT:
        servers_keep_their_majority_if_a_replacement_dies,
        servers_keep_their_majority_if_a_replaced_store_returns,
    )
}

/// The orders of a move.
const STEPS: [ConfChangeType; 3] = [AddLearnerNode, RemoveNode, AddNode];

/// The times from an order to the death. With 0, the store dies just after the report that has
/// caused the order. With the others, it dies during the step, or before the next report.
const DEATH_DELAYS: [Micros; 4] = [0, 20 * MS, 100 * MS, 500 * MS];

/// The time that `operations.md` asks for between a death and `remove-store`.
const REMOVAL_DELAY: Micros = 25 * SECOND;

/// The new store dies for good, at each step of the move in turn.
fn servers_keep_their_majority_if_a_replacement_dies(run: &mut Run<'_, Cluster>, _: u8) -> Outcome {
    for step in STEPS {
        for delay in DEATH_DELAYS {
            let mut storm = Storm::start(run, &[1, 2, 3])?;
            let dead = storm.replace_until(step)?;
            storm.run_for(delay)?;
            storm.crash(FAILING_STORE)?;
            storm.run_for(REMOVAL_DELAY)?;

            // This world has no clients, but a split is an entry of the log, too.
            let regions = |scheduler: &Scheduler| scheduler.cluster.regions().len();
            let before = regions(&storm.scheduler.borrow());
            storm.command(Command::Split(encode(b"k")));
            let stopped = format!("a death {} ms after {step:?} stops a region", delay / MS);
            storm.expect_end(&stopped, |scheduler| regions(scheduler) > before)?;

            storm.replace(FAILING_STORE, LAST_STORE);
            storm.expect_end("a failed store is not emptied", |scheduler| {
                scheduler.is_buried(dead) && scheduler.is_buried(FAILING_STORE)
            })?;
            storm.expect_repairs()?;
        }
    }
    Ok(())
}

/// The dead store returns and is kept, at each step of the move in turn.
fn servers_keep_their_majority_if_a_replaced_store_returns(
    run: &mut Run<'_, Cluster>,
    _: u8,
) -> Outcome {
    for step in STEPS {
        let mut storm = Storm::start(run, &[1, 2, 3])?;
        let dead = storm.replace_until(step)?;
        storm.revive_one()?;
        storm.scheduler.borrow_mut().cluster.restore_store(dead).expect("it still has a peer");
        storm.run_for(WINDOW)?;
        storm.expect_repairs()?;
        storm.expect_end("a kept store is buried", |scheduler| !scheduler.is_buried(dead))?;
    }
    Ok(())
}

impl Storm<'_, '_> {
    fn replace(&mut self, old: NodeId, new: NodeId) {
        let mut scheduler = self.scheduler.borrow_mut();
        scheduler.cluster.remove_store(old).expect("the store is known");
        scheduler.announce(new, self.world.now() / MS);
    }

    /// Kills a store, and replaces it until the scheduler first orders `step`. Returns that store.
    fn replace_until(&mut self, step: ConfChangeType) -> Outcome<NodeId> {
        self.expect_repairs()?;
        let dead = self.pick_running();
        self.crash(dead)?;
        self.run_for(REMOVAL_DELAY)?;
        self.replace(dead, FAILING_STORE);
        let scheduler = self.scheduler.clone();
        let is_step = |order: &Order| order.change.change_type() == step;
        let is_ordered = |_: &World<'_, '_>| scheduler.borrow().sent.iter().any(is_step);
        if !self.world.run_until(REPAIR_TIMEOUT, is_ordered)? {
            let seen = format!("the scheduler never orders {step:?}");
            return Err(Failure::broke(
                "a store is not replaced",
                format!("n{dead} is dead"),
                seen,
            ));
        }
        Ok(dead)
    }
}
