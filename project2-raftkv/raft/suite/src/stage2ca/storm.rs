//! Snapshots and compaction under random faults.

use sim::failure::Outcome;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

holes::graded_tests!(RaftNode);

fn compacting(plan: Plan) -> Plan {
    Plan { compact: true, keep: 2, proposals: 1, ..plan }
}

// graded: 2CA after 2CA.log_restore, seeds 12, chapter-2aa.md#storms
/// All logs agree even if they are compacted all the time and snapshots are lost, duplicated and
/// delayed.
///
/// A follower that needs compacted entries gets a snapshot, and then continues with entries.
///
/// Hint: a snapshot may arrive late, when the log is already longer, or twice.
fn snapshots_over_an_unreliable_network(run: &mut World) -> Outcome {
    chaos::run(run, compacting(Plan { loss: 25, ..Plan::lossy(3, 300) })).map(drop)
}

// graded: 2CA after 2CA.log_restore, seeds 12, chapter-2aa.md#storms
/// All logs agree even if nodes also crash before or after a snapshot is durable, and links fail.
///
/// Hint: the failure names a property of figure 3 and two facts that contradict each other.
fn snapshots_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, compacting(Plan::stormy(3, 600))).map(drop)
}

// graded: 2CA after 2CA.log_restore, seeds 8, chapter-2aa.md#storms, since 0.1.4
/// Logs that are compacted all the time agree, even if many events gather before each Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: several inputs may arrive before anything is written or sent. Does your code assume that a
/// Ready was taken since the last input?
fn snapshots_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { loss: 20, ..compacting(Plan::gathering(3, 300)) };
    chaos::run(run, plan).map(drop)
}
