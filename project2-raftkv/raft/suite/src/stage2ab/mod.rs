//! Stage 2AB: log replication (sections 5.3, 5.4 and 8 of the paper).

mod answers;
mod append;
pub(crate) mod cases;
mod compacted;
mod crash;
mod figures;
mod flow;
mod group;
pub(crate) mod hooks;
mod late;
mod leadership;
mod progress;
mod read;
mod replicate;
mod steps;
mod storm;
mod unwritten;
mod uptodate;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        answers::tests(),
        replicate::tests(),
        append::tests(),
        steps::tests(),
        uptodate::tests(),
        progress::tests(),
        leadership::tests(),
        group::tests(),
        figures::tests(),
        crash::tests(),
        flow::tests(),
        read::tests(),
        late::tests(),
        compacted::tests(),
        unwritten::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
