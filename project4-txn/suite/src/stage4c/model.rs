//! Compares random sequences of commands with a model that consists of maps.
//!
//! Each test adds one command to those of the test before it. So the first test that fails names
//! the hole of the command that has the mistake.

use sim::failure::Outcome;

use crate::harness::model::{Command, compare};
use crate::harness::protocol::Txn;
use crate::harness::world::World;

holes::graded_tests!(Txn);

// graded: 4C after 4C.rollback, seeds 4, since 0.1.17, chapter-4c.md#random-commands
/// Rollbacks have the same answers and effects as in a simple map-based model.
///
/// The test mixes them with random prewrites, commits and reads.
///
/// Hint: look at the last call in the failure, and at the rows before it.
fn rollbacks_match_the_model(run: &mut World) -> Outcome {
    compare(run, &Command::Rollback.and_earlier())
}

// graded: 4C after 4C.check_txn_status, seeds 4, since 0.1.17, chapter-4c.md#random-commands
/// Status checks have the same answers and effects as in a simple map-based model.
///
/// The test mixes them with random prewrites, commits, rollbacks and reads.
///
/// Hint: look at the last call in the failure, and at the rows before it.
fn status_checks_match_the_model(run: &mut World) -> Outcome {
    compare(run, &Command::CheckStatus.and_earlier())
}

// graded: 4C after 4C.resolve_lock, seeds 4, chapter-4c.md#everything-against-maps
/// Every command has the same answer and effect as in a simple map-based model.
///
/// The test runs random prewrites, commits, rollbacks, status checks, resolves and reads. It uses
/// few keys and few transactions, some with equal timestamps. Each message may arrive twice in a
/// row, or again much later.
///
/// Hint: if only this test fails, look at the last calls in the failure. Then look for a smaller
/// test of the last call's handler.
fn commands_in_any_order_match_the_model(run: &mut World) -> Outcome {
    compare(run, &Command::Resolve.and_earlier())
}
