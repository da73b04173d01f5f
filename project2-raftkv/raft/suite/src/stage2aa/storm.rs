//! Elections under random faults.

use sim::failure::Outcome;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.heartbeat, seeds 12, chapter-2aa.md#storms
/// A term never has two leaders, even if messages are delayed, duplicated and lost (figure 3:
/// Election Safety).
///
/// Messages take up to several election timeouts; no node crashes. When the network works again,
/// the group must soon have a leader.
///
/// Hint: the failure lists the votes of each leader. Which vote should not have been granted, or
/// counted?
fn no_term_has_two_leaders_although_messages_come_late(run: &mut World) -> Outcome {
    let plan = Plan { straggle: 40, faults: 30, proposals: 0, ..Plan::lossy(5, 400) };
    chaos::run(run, plan).map(drop)
}

// graded: 2AA after 2AA.heartbeat, seeds 12, chapter-2aa.md#storms
/// A term never has two leaders, even if nodes crash and restart all the time (figure 2: term and
/// vote are persistent).
///
/// Nodes also crash just before and just after a vote is on disk.
///
/// Hint: the failure lists the votes of each leader. Was the vote on disk before the answer left?
fn no_term_has_two_leaders_although_nodes_crash(run: &mut World) -> Outcome {
    let plan = Plan {
        faults: 4,
        crashes: 85,
        crash_at_persist: 10,
        proposals: 0,
        straggle: 20,
        ..Plan::stormy(3, 800)
    };
    chaos::run(run, plan).map(drop)
}

// graded: 2AA after 2AA.heartbeat, seeds 8, chapter-2aa.md#storms, since 0.1.4
/// A term never has two leaders, even if many events gather before each Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: several inputs may arrive before anything is written or sent. Does your code assume that a
/// Ready was taken since the last input?
fn elections_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { proposals: 0, faults: 12, ..Plan::gathering(3, 300) };
    chaos::run(run, plan).map(drop)
}
