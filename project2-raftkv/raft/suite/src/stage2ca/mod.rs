//! Stage 2C, the part in the Raft core: snapshots and log compaction (section 7 of the paper).

mod cases;
mod compact;
pub(crate) mod hooks;
pub(crate) mod install;
mod pending;
mod send;
mod storm;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        install::tests(),
        send::tests(),
        compact::tests(),
        pending::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
