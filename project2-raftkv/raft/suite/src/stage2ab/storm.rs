//! Replication under random faults.

use sim::failure::Outcome;

use crate::harness::protocol::RaftNode;
use crate::harness::world::World;
use crate::harness::world::chaos::{self, Plan};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.refused, seeds 12, chapter-2aa.md#storms
/// Without faults, three nodes commit every proposal and have equal logs.
///
/// Hint: if this test fails, first look for a smaller test of the same step. The monitors name the
/// broken rule.
fn replicas_agree_without_faults(run: &mut World) -> Outcome {
    chaos::run(run, Plan::calm(3, 200)).map(drop)
}

// graded: 2AB after 2AB.refused, seeds 12, chapter-2aa.md#storms
/// All logs agree even if messages are lost, duplicated, reordered, or late by an election timeout.
///
/// Raft needs nothing more from a network (section 5.1: RPCs are retried, and idempotent).
///
/// Hint: what does your code do with a message that it has seen before, or that is older than the
/// last one of its kind?
fn replicas_agree_over_an_unreliable_network(run: &mut World) -> Outcome {
    chaos::run(run, Plan::lossy(3, 300)).map(drop)
}

// graded: 2AB after 2AB.refused, seeds 12, chapter-2aa.md#storms
/// The properties of figure 3 hold for three nodes at every moment, even with crashes and network
/// partitions.
///
/// Nodes restart from their durable state, and links fail in one direction. After all faults are
/// repaired, the group must work again.
///
/// Hint: the failure names a property of figure 3 and two facts that contradict each other.
fn three_replicas_agree_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan::stormy(3, 600)).map(drop)
}

// graded: 2AB after 2AB.refused, seeds 12, chapter-2aa.md#storms
/// The properties of figure 3 also hold for five nodes, where two majorities can differ in two
/// nodes.
///
/// Hint: the failure names a property of figure 3, and two facts that contradict each other.
fn five_replicas_agree_in_a_storm(run: &mut World) -> Outcome {
    chaos::run(run, Plan::stormy(5, 400)).map(drop)
}

// graded: 2AB after 2AB.refused, seeds 12, chapter-2aa.md#storms
/// All logs agree even if leaders are cut off or crash every few ticks.
///
/// This often happens just after their election, when only some followers have their entries.
/// Figure 8 is such a case.
///
/// Hint: section 5.4.2. Which entries may a leader commit by counting copies?
fn replicas_agree_although_leaders_keep_failing(run: &mut World) -> Outcome {
    let plan = Plan { faults: 12, proposals: 2, straggle: 8, ..Plan::stormy(5, 400) };
    chaos::run(run, plan).map(drop)
}

// graded: 2AB after 2AB.read_index, seeds 12, chapter-2aa.md#storms
/// A released read sees every entry that was committed on any node when the read was requested
/// (section 8).
///
/// Under random faults, any node may get a read request at any time. A deposed leader does not know
/// the entries that it missed.
///
/// Hint: a leader releases a read only after a majority has confirmed its leadership since the
/// request. The leader must also have committed an entry of its own term.
fn reads_in_a_storm_are_never_stale(run: &mut World) -> Outcome {
    chaos::run(run, Plan { reads: 3, ..Plan::stormy(3, 500) }).map(drop)
}

// graded: 2AB after 2AB.read_index, seeds 8, chapter-2aa.md#storms, since 0.1.4
/// All logs agree and no read is stale, even if many events gather before each Ready.
///
/// A busy driver handles all waiting messages, ticks and requests first.
///
/// Hint: several inputs may arrive before anything is written or sent. Does your code assume that a
/// Ready was taken since the last input?
fn replication_with_many_events_per_ready(run: &mut World) -> Outcome {
    let plan = Plan { reads: 3, ..Plan::gathering(3, 300) };
    chaos::run(run, plan).map(drop)
}
