//! The contracts of this stage on every small case; see [`raft_harness::cases`].

mod changes;
mod quorum;

use raft_harness::protocol::RaftNode;
use sim::harness::Test;

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    [quorum::tests(), changes::tests()].into_iter().flatten().collect()
}
