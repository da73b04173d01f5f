//! The contracts of this stage on every small case; see [`raft_harness::cases`].
//!
//! `rules.rs` has the words of the contracts, such as *pending* and *can lead*, and `starts.rs` has
//! the leaders with which the cases begin. Stage 3X uses both, too.

pub(crate) mod changes;
pub(crate) mod rules;
pub(crate) mod starts;
mod transfers;

use raft_harness::protocol::RaftNode;
use sim::harness::Test;

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    [changes::tests(), transfers::tests()].into_iter().flatten().collect()
}
