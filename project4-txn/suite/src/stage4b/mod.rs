//! Stage 4B: reads, then the two phases of a commit, then latches, terms and errors.
//!
//! Three modules test parts that the course provides: pessimistic locks, commits whose timestamp
//! the store chooses, and garbage collection. They depend on the student's commands.

mod bank;
mod cases;
mod commit;
mod execute;
mod gc;
mod get;
mod model;
mod order;
mod own_commit;
mod pessimistic;
mod prewrite;
mod read_errors;
mod shared_keys;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests. For each hole, its plainest cases come first. So `own_commit` precedes
/// `execute`, whose races also fail if an async prewrite writes the wrong lock.
pub fn tests() -> Vec<Test<Txn>> {
    [
        get::tests(),
        prewrite::tests(),
        commit::tests(),
        order::tests(),
        own_commit::tests(),
        execute::tests(),
        shared_keys::tests(),
        read_errors::tests(),
        model::tests(),
        bank::tests(),
        pessimistic::tests(),
        gc::tests(),
        cases::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
