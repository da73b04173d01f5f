//! Stage 2AA: leader election (sections 5.1, 5.2 and 5.4.1 of the paper).

mod campaign;
mod cases;
mod compacted;
mod duties;
mod group;
mod heartbeat;
pub(crate) mod hooks;
mod late;
mod leader;
mod proposals;
mod restriction;
mod steps;
mod storm;
mod term;
mod timeout;
mod vote;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        steps::tests(),
        campaign::tests(),
        leader::tests(),
        vote::tests(),
        restriction::tests(),
        term::tests(),
        timeout::tests(),
        proposals::tests(),
        heartbeat::tests(),
        group::tests(),
        late::tests(),
        duties::tests(),
        compacted::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
