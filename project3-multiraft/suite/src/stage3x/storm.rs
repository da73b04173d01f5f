//! Joint consensus with random faults.

use raft_harness::protocol::RaftNode;
use raft_harness::world::World;
use raft_harness::world::chaos::{self, Plan};
use sim::failure::Outcome;

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.auto_leave, seeds 12, chapter-3a.md#storms
/// Groups can change several voters at once while the network loses, repeats and delays messages.
///
/// No node crashes. Each change replaces one or two voters.
///
/// Hint: look at the smaller tests first. Then ask when a node begins to count the new half of the
/// voters, and when it stops counting the old half.
fn groups_move_over_an_unreliable_network(run: &mut World) -> Outcome {
    chaos::run(run, Plan { joint: true, changes: 12, ..Plan::lossy(3, 300) }).map(drop)
}

// graded: 3X after 3X.auto_leave, seeds 12, chapter-3a.md#storms
/// Groups can change several voters at once while nodes crash and connections fail.
///
/// There are never two leaders in a term. During a change, each commit has a majority of the old
/// voters and a majority of the new ones. In the end, all remaining members are alive and have the
/// same log.
///
/// Hint: does a node that crashed during the change come back with both halves of the voters?
fn groups_move_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan { joint: true, changes: 15, ..Plan::stormy(3, 400) }).map(drop)
}

// graded: 3X after 3X.auto_leave, seeds 12, chapter-3a.md#storms
/// Groups can change several voters at once during leadership transfers and snapshots.
///
/// Leaders hand over to members that are being removed, and new members need a snapshot.
///
/// Hint: a snapshot contains both halves of the voters, the old and the new.
fn groups_move_while_leaders_hand_over_and_logs_are_short(run: &mut World) -> Outcome {
    let plan = Plan {
        joint: true,
        changes: 12,
        transfers: 15,
        compact: true,
        keep: 2,
        proposals: 2,
        ..Plan::stormy(3, 400)
    };
    chaos::run(run, plan).map(drop)
}

// graded: 3X after 3X.auto_leave, seeds 4, chapter-3a.md#storms, since 0.1.4
/// Groups can change several voters at once, even if many events gather before each Ready.
///
/// Hint: does your code assume that a Ready was taken since the last input?
fn groups_move_with_many_events_per_ready(run: &mut World) -> Outcome {
    chaos::run(run, Plan { joint: true, changes: 12, ..Plan::gathering(3, 300) }).map(drop)
}
