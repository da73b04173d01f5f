//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod follower;
mod leader;
pub(crate) mod leaders;
mod reads;

use sim::harness::Test;

use crate::harness::protocol::RaftNode;

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    [follower::tests(), leader::tests(), reads::tests()].into_iter().flatten().collect()
}
