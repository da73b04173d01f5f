//! Stage 4C: scans, and the cleanup of transactions whose clients have died.

mod async_commit;
mod bank;
mod cases;
mod model;
mod read_errors;
pub mod replicated;
mod resolve;
mod rollback;
mod scan;
mod shared_keys;
mod status;
mod status_fields;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests. For each hole, its plainest cases come first. So `async_commit` precedes
/// `rollback`, whose test of `KvCleanup` needs the same hole.
pub fn tests() -> Vec<Test<Txn>> {
    [
        scan::tests(),
        async_commit::tests(),
        rollback::tests(),
        status::tests(),
        status_fields::tests(),
        resolve::tests(),
        shared_keys::tests(),
        read_errors::tests(),
        model::tests(),
        bank::tests(),
        cases::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
