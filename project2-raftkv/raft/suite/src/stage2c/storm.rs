//! Snapshots and compaction under random faults.

use sim::failure::Outcome;
use sim::harness::Test;

use crate::protocol::RaftNode;
use crate::world::World;
use crate::world::chaos::{self, Plan};

pub(super) fn tests() -> Vec<Test<RaftNode>> {
    sim::tests!("storm.rs":
        snapshots_over_an_unreliable_network,
        snapshots_in_a_storm,
    )
}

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
