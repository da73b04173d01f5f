//! Stage 3A: membership changes and leadership transfers (thesis, chapter 4 and section 3.10).
//!
//! The world is that of `raft_harness`. A node gets the same inputs as in project 2, and three more:
//! `ProposeConfChange`, `ApplyConfChange` and `TransferLeader`. The world applies committed
//! membership changes. It knows the result of each change, and compares the node's answer with it.

mod apply;
mod campaign;
pub(crate) mod cases;
mod catch_up;
mod forwarded;
mod give_up;
pub(crate) mod hooks;
mod leave;
mod pass_on;
mod pending;
mod propose;
mod storm;
mod transfer;
mod under_way;

use raft_harness::protocol::RaftNode;
use sim::harness::Test;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        apply::tests(),
        campaign::tests(),
        propose::tests(),
        forwarded::tests(),
        transfer::tests(),
        give_up::tests(),
        catch_up::tests(),
        pass_on::tests(),
        leave::tests(),
        pending::tests(),
        under_way::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
