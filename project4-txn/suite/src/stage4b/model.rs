//! Compares random prewrites, commits and reads with a model that consists of maps.

use sim::failure::Outcome;

use crate::harness::model::{Command, compare};
use crate::harness::protocol::Txn;
use crate::harness::world::World;

holes::graded_tests!(Txn);

// graded: 4B after 4B.commit, seeds 4, since 0.1.17, chapter-4b.md#random-commands
/// Prewrites, commits and reads have the same answers and effects as in a simple map-based model.
///
/// The test runs them in random order. It uses few keys and few transactions, so each command meets
/// the locks and records of older and of younger ones. Each message may arrive twice in a row, or
/// again much later.
///
/// Hint: look at the last call in the failure, and at the rows before it.
fn prewrites_commits_and_reads_match_the_model(run: &mut World) -> Outcome {
    compare(run, &Command::Commit.and_earlier())
}
