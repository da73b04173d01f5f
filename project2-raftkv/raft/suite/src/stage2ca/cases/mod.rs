//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod follower;
mod leader;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    [leader::tests(), follower::tests()].into_iter().flatten().collect()
}
