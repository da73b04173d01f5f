//! The extra features under random faults.

use sim::failure::Outcome;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

holes::graded_tests!(RaftNode);

// graded: 2X after 2X.pre_vote, seeds 12, chapter-2aa.md#storms
/// With PreVote, the properties of figure 3 still hold under random faults, and the group works
/// again afterwards.
///
/// PreVote changes only when nodes campaign.
///
/// Hint: avoid a deadlock. Some node must always be able to win a pre-vote.
fn pre_vote_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan { pre_vote: true, ..Plan::stormy(5, 400) }).map(drop)
}

// graded: 2X after 2X.check_quorum, seeds 12, chapter-2aa.md#storms
/// With PreVote and CheckQuorum, the properties of figure 3 still hold, and every read sees all
/// committed writes.
///
/// After all faults are repaired, the group must work again.
///
/// Hint: if vote requests of a higher term are ignored, that term must reach the leader in another
/// way.
fn pre_vote_and_check_quorum_in_a_storm(run: &mut World) -> Outcome {
    let plan = Plan { pre_vote: true, check_quorum: true, reads: 4, ..Plan::stormy(3, 600) };
    chaos::run(run, plan).map(drop)
}

// graded: 2X after 2X.check_quorum, seeds 8, chapter-2aa.md#storms, since 0.1.4
/// With PreVote and CheckQuorum, all logs agree, even if many events gather before each Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: does your code assume that a Ready was taken since the last input?
fn pre_votes_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { pre_vote: true, check_quorum: true, ..Plan::gathering(3, 300) };
    chaos::run(run, plan).map(drop)
}
