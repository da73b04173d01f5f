//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod check_quorum;
mod lease;
mod pre_vote;

use sim::harness::Test;

use crate::harness::cases::{Call, Event};
use crate::harness::protocol::RaftNode;

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    [pre_vote::tests(), check_quorum::tests(), lease::tests()].into_iter().flatten().collect()
}

/// Returns the number of ticks among these calls.
fn ticks(calls: &[Call]) -> u64 {
    calls.iter().map(|call| u64::from(matches!(call.event, Event::Tick))).sum()
}

/// Returns true if more than half of the voters have a property. They are those before the call.
fn majority(call: &Call, has: impl Fn(u64) -> bool) -> bool {
    let voters = &call.before.log.conf.voters;
    2 * voters.iter().filter(|&&id| has(id)).count() > voters.len()
}
