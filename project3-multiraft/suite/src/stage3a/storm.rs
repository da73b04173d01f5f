//! Membership changes and leadership transfers with random faults.
//!
//! Nodes that join start without members. A node that has applied its own removal is destroyed. A
//! removed node that does not know of its removal learns of it from the first node that knows. The
//! monitors check the five properties of the paper's figure 3. They also check that a leader's
//! members are at most one change behind those of any other node.

use raft_harness::protocol::RaftNode;
use raft_harness::world::World;
use raft_harness::world::chaos::{self, Plan};
use sim::failure::Outcome;

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.go, seeds 12, chapter-3a.md#storms
/// Members can change while the network loses, repeats and delays messages.
///
/// No node crashes in this test.
///
/// Hint: look at the smaller tests first. Then ask: which answers does a node count, and from which
/// moment on?
fn members_change_over_an_unreliable_network(run: &mut World) -> Outcome {
    chaos::run(run, Plan { changes: 12, ..Plan::lossy(3, 300) }).map(drop)
}

// graded: 3A after 3A.go, seeds 12, chapter-3a.md#storms
/// Members can change while nodes crash and connections fail.
///
/// There are never two leaders in a term, and no commit without a majority of the current members.
/// In the end, all remaining members are alive and have the same log.
///
/// Hint: does a restarted node have the members that it knew before? Does it campaign before it has
/// applied the last change?
fn members_change_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan { changes: 15, ..Plan::stormy(4, 400) }).map(drop)
}

// graded: 3A after 3A.pass_on, seeds 12, chapter-3a.md#storms
/// Writes continue while transfers are requested all the time, even to dead nodes.
///
/// Some requests reach nodes that do not lead.
///
/// Hint: if nothing is committed at the end, a leader still refuses proposals. Why did its transfer
/// not time out?
fn leaders_hand_over_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan { transfers: 6, ..Plan::stormy(3, 400) }).map(drop)
}

// graded: 3A after 3A.go, seeds 12, chapter-3a.md#storms
/// Members can change during leadership transfers.
///
/// Leaders hand over to members that are being removed, and remove themselves.
///
/// Hint: how does a transfer affect a change in progress, and how does a change affect a transfer?
fn members_change_while_leaders_hand_over(run: &mut World) -> Outcome {
    let plan = Plan { changes: 10, transfers: 8, straggle: 10, ..Plan::stormy(3, 400) };
    chaos::run(run, plan).map(drop)
}

// graded: 3A after 3A.go, seeds 12, chapter-3a.md#storms
/// New members can join by snapshot while everything else goes wrong.
///
/// Logs are kept short, so that new members need a snapshot.
///
/// Hint: a snapshot contains the members at its index. It already includes all changes up to that
/// index.
fn members_join_by_snapshot_in_a_storm(run: &mut World) -> Outcome {
    let plan = Plan {
        changes: 12,
        transfers: 20,
        compact: true,
        keep: 2,
        proposals: 2,
        ..Plan::stormy(3, 400)
    };
    chaos::run(run, plan).map(drop)
}

// graded: 3A after 3A.go, seeds 8, chapter-3a.md#storms, since 0.1.4
/// Members and leaders change safely, even if many events gather before each Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: does your code assume that a Ready was taken since the last input?
fn changes_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { changes: 10, transfers: 15, ..Plan::gathering(3, 300) };
    chaos::run(run, plan).map(drop)
}
