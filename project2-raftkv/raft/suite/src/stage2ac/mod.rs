//! Stage 2AC: the Ready contract between Raft and its driver.
//!
//! A Ready says what to write, what to send and what to apply. The driver reports when each part is
//! done. The paper says that state must be "updated on stable storage before responding to RPCs".
//! For an implementation, that means: some messages may leave before the write is durable, others
//! must wait, and new inputs may arrive in the meantime.

mod cases;
mod compacted;
mod contract;
mod gathered;
pub(crate) mod hooks;
mod inflight;
mod replaced;
mod start;
mod steps;
mod storm;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<RaftNode>> {
    [
        steps::tests(),
        start::tests(),
        compacted::tests(),
        contract::tests(),
        inflight::tests(),
        replaced::tests(),
        gathered::tests(),
        cases::tests(),
        storm::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
