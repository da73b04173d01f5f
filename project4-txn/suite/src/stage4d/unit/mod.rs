//! Stage 4D in parts: tests of the transaction client, one hole at a time. The judge plays all
//! stores.
//!
//! There is one module per hole. `unanswered` tests a lost answer, which concerns several holes.

mod commit;
mod group;
mod prewrite;
mod read;
mod refused;
mod resolve;
mod rollback;
mod unanswered;

use sim::harness::Test;

use crate::harness::unit::protocol::Coordinator;

/// Returns the tests. For each hole, its plainest cases come first. So `resolve` precedes
/// `refused`, whose last test needs the same hole.
pub fn tests() -> Vec<Test<Coordinator>> {
    [
        group::tests(),
        read::tests(),
        resolve::tests(),
        refused::tests(),
        prewrite::tests(),
        commit::tests(),
        unanswered::tests(),
        rollback::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
