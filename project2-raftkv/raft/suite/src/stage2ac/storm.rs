//! The Ready contract under random faults.

use sim::failure::Outcome;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

holes::graded_tests!(RaftNode);

// graded: 2AC after 2AC.on_persist, seeds 12, chapter-2aa.md#storms
/// With slow disks and late drivers, every acknowledgement is durable when it leaves, and every
/// node applies every entry.
///
/// A write takes a heartbeat interval or more, and many are unfinished at the same time. Drivers
/// take their Readys late. No node crashes.
///
/// Hint: which data does your node consider durable, and since when?
fn slow_disks_and_late_drivers_lose_nothing(run: &mut World) -> Outcome {
    let plan = Plan { disk: 400, lazy: 40, proposals: 1, ..Plan::lossy(3, 300) };
    chaos::run(run, plan).map(drop)
}

// graded: 2AC after 2AC.on_persist, seeds 12, chapter-2aa.md#storms
/// No promise is broken if nodes crash while Readys are being written and messages wait for the
/// disk.
///
/// Each node restarts from its durable state.
///
/// Hint: the monitors name the broken promise: a vote, an acknowledgement, or a commit.
fn crashes_between_ready_disk_and_network_lose_nothing(run: &mut World) -> Outcome {
    let plan = Plan {
        disk: 300,
        faults: 8,
        crashes: 90,
        crash_at_persist: 4,
        proposals: 1,
        ..Plan::stormy(3, 600)
    };
    chaos::run(run, plan).map(drop)
}

// graded: 2AC after 2AC.on_persist, seeds 8, chapter-2aa.md#storms, since 0.1.4
/// Votes and acknowledgements are durable when they leave, even if many events gather before each
/// Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: several inputs may arrive before anything is written or sent. Does your code assume that a
/// Ready was taken since the last input?
fn slow_disks_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { disk: 300, reads: 4, ..Plan::gathering(3, 300) };
    chaos::run(run, plan).map(drop)
}
