//! Stage 3X, extra credit: joint consensus, which changes several members at once
//! (paper, section 6).
//!
//! The world and most inputs are those of stage 3A. Two inputs are new: `ProposeConfChangeV2` and
//! `ApplyConfChangeV2`. The monitors know joint configurations: a committed entry must be on a
//! majority of both halves.

mod apply;
mod auto_leave;
mod cases;
mod enter;
mod forwarded;
pub(crate) mod hooks;
mod leave;
mod propose;
mod quorum;
mod remove_leader;
mod storm;

use raft_harness::protocol::RaftNode;
use sim::harness::Test;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        quorum::tests(),
        apply::tests(),
        enter::tests(),
        leave::tests(),
        propose::tests(),
        remove_leader::tests(),
        forwarded::tests(),
        auto_leave::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
