//! Extra credit: PreVote (thesis 9.6), CheckQuorum (thesis 6.2), and reads under the leader's lease
//! (thesis 6.4.1). All three are off in every other stage.

mod cases;
mod check_quorum;
pub(crate) mod hooks;
mod late;
mod lease;
mod pre_vote;
mod storm;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        pre_vote::tests(),
        check_quorum::tests(),
        lease::tests(),
        late::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
