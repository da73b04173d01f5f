//! Tests with leaders that are cut off, deposed, or connected in one direction only.

use sim::cluster::dialect::Answer;
use sim::cluster::faults::{Chaos, Cut, Fault, TimedFault, Who};
use sim::cluster::plan::{Mix, Plan, PlannedOp};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::{CallEnd, World};

use super::{expect, world};
use crate::harness::config::StoreConfig;
use crate::harness::dialect::{show_end, without_snapshots};

holes::graded_tests!(Cluster);

fn key(text: &str) -> Vec<u8> {
    text.as_bytes().to_vec()
}

/// Waits until another store leads, and returns it.
fn next_leader(world: &mut World<'_, '_>, old: u64) -> Outcome<u64> {
    let other = |world: &World<'_, '_>| world.leader(1).filter(|&leader| leader != old);
    if world.run_until(10 * SECOND, |world| other(world).is_some())? {
        return Ok(other(world).unwrap_or_default());
    }
    Err(Failure::broke(
        "a leader that is cut off is not replaced",
        format!("n{old} led, and its messages do not reach a majority"),
        "ten seconds later none of the others leads",
    ))
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#rounds
/// Without faults, five stores serve ten clients at once, and every write succeeds.
fn many_clients_are_served_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(5).setup(), without_snapshots)
        .clients(10, 10)
        .mix(Mix { keys: 4, ..Mix::KV })
        .length(2 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#leaders-come-and-go
/// A leader in a minority serves neither reads nor writes.
///
/// It is cut off with one follower. The other three stores elect a new leader and continue, and
/// their writes remain when the network is restored.
///
/// Hint: a write is answered when its entry is applied, and an entry is applied only after a
/// majority has it.
fn a_minority_serves_no_requests(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 5)?;
    let old = world.await_leader(5 * SECOND)?;
    expect(&mut world, old, Op::Put(key("k"), key("1")), &OpResult::Written)?;
    let with = (1..=5).find(|&node| node != old).unwrap_or(1);
    let rest: Vec<u64> = (1..=5).filter(|&node| node != old && node != with).collect();
    let cut = world.fault(Fault::Partition(vec![vec![old, with], rest]), None)?;
    let lost = world.begin(2, Op::Put(key("k"), key("lost")), old);
    let leader = next_leader(&mut world, old)?;
    expect(&mut world, leader, Op::Put(key("k"), key("2")), &OpResult::Written)?;
    world.run_for(3 * SECOND)?;
    if let Some(end) = world.ended(lost)
        && end.result().is_some()
    {
        return Err(Failure::broke(
            "a minority has served a write",
            format!("n{old} and n{with} are cut off from the three others"),
            format!("client 2 got the answer {}", show_end(end)),
        ));
    }
    world.heal(cut)?;
    world.run_for(2 * SECOND)?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Get(key("k")), &OpResult::Value(Some(key("2"))))?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#reads
/// A deposed leader that does not know of its successor serves no reads.
///
/// It is cut off, and the new leader has written since. So its own data is out of date
/// (thesis, 6.4).
///
/// Hint: a read needs responses from a majority to a heartbeat that was sent after the read
/// arrived.
fn a_deposed_leader_serves_no_read(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let old = world.await_leader(5 * SECOND)?;
    expect(&mut world, old, Op::Put(key("k"), key("1")), &OpResult::Written)?;
    let cut = world.fault(Fault::Isolate(Who::Node(old)), None)?;
    let leader = next_leader(&mut world, old)?;
    expect(&mut world, leader, Op::Put(key("k"), key("2")), &OpResult::Written)?;
    let end = world.call(2, Op::Get(key("k")), old)?;
    if let Some(seen) = end.result() {
        return Err(Failure::broke(
            "a deposed leader has served a read",
            format!("n{leader} was elected and has set k to 2, which was acknowledged"),
            format!("afterwards n{old}, which is cut off, answered a read of k with {seen}"),
        ));
    }
    world.heal(cut)?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 2, chapter-2b.md#the-fate-of-a-proposal
/// Every write that waits at a deposed leader gets exactly one answer, before its deadline.
///
/// When the old leader comes back, there are three possible answers: the write has happened, it is
/// stale because another leader's entry has replaced it, or its result is unknown.
///
/// Hint: `on_applied` decides all proposals up to the applied index.
fn every_write_is_answered_when_leaders_change(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    for round in 0..3u64 {
        let old = world.await_leader(10 * SECOND)?;
        let cut = world.fault(Fault::Isolate(Who::Node(old)), None)?;
        let calls: Vec<u64> = (0..5u64)
            .map(|number| {
                let name = format!("k{round}.{number}");
                world.begin(10 * round + number, Op::Put(name.into(), key("v")), old)
            })
            .collect();
        let leader = next_leader(&mut world, old)?;
        expect(&mut world, leader, Op::Put(key("new"), key("v")), &OpResult::Written)?;
        world.heal(cut)?;
        let all = |world: &World<'_, '_>| calls.iter().all(|call| world.ended(*call).is_some());
        world.run_until(3 * SECOND, all)?;
        for call in calls {
            let end = world.ended(call);
            if matches!(end, None | Some(CallEnd::TimedOut)) {
                return Err(Failure::broke(
                    "a client got no answer after the leader changed",
                    format!(
                        "it asked n{old}, which was cut off, replaced by n{leader}, and is back now"
                    ),
                    format!("its request ended with {end:?}"),
                ));
            }
            if let Some(CallEnd::Answered(Answer::Nonsense(what))) = end {
                return Err(Failure::broke("a client got a wrong answer", "it sent a write", what));
            }
        }
    }
    world.finish()
}

// graded: 2B after 2B.round, chapter-2b.md#leaders-come-and-go
/// A leader whose messages do not arrive is replaced.
///
/// It becomes a follower when it learns of the new term.
fn a_leader_that_cannot_send_is_replaced(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let old = world.await_leader(5 * SECOND)?;
    expect(&mut world, old, Op::Put(key("k"), key("1")), &OpResult::Written)?;
    let cut = world.fault(Fault::Half(Who::Node(old), true), None)?;
    let leader = next_leader(&mut world, old)?;
    expect(&mut world, leader, Op::Put(key("k"), key("2")), &OpResult::Written)?;
    world.heal(cut)?;
    world.finish()
}

// graded: 2B after 2B.round, chapter-2b.md#leaders-come-and-go
/// A leader that receives no messages serves neither reads nor writes.
///
/// The others still receive its heartbeats, so they elect no new leader. But the leader cannot know
/// which entries they have. When it receives messages again, it continues.
///
/// Hint: no entry is committed without acknowledgements, and no read is granted without responses.
fn a_leader_that_cannot_receive_serves_no_requests(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = world(run, 3)?;
    let leader = world.await_leader(5 * SECOND)?;
    expect(&mut world, leader, Op::Put(key("k"), key("1")), &OpResult::Written)?;
    let cut = world.fault(Fault::Half(Who::Node(leader), false), None)?;
    // Messages that are already under way still arrive.
    world.run_for(SECOND / 10)?;
    for (client, op) in [(2, Op::Put(key("k"), key("2"))), (3, Op::Get(key("k")))] {
        let text = op.to_string();
        let call = world.begin(client, op, leader);
        world.run_for(SECOND)?;
        if let Some(end) = world.ended(call).filter(|end| end.result().is_some()) {
            return Err(Failure::broke(
                "a leader that receives no messages has served a client",
                format!(
                    "n{leader} has received nothing for more than 100 ms; it was asked to {text}"
                ),
                format!("it answered {}", show_end(end)),
            ));
        }
    }
    world.heal(cut)?;
    world.finish()
}

// graded: 2B after 2B.round, seeds 3, chapter-2b.md#leaders-come-and-go
/// Stores stay correct when the network is partitioned again and again, while clients continue.
fn partitions_come_and_go(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(5).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(Chaos { partitions: 1, every: SECOND, lasts: 2 * SECOND, ..Chaos::NONE })
        .length(10 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 3, chapter-2b.md#leaders-come-and-go
/// Stores stay correct when links fail in only one direction.
fn links_fail_in_one_direction(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(Chaos { one_way: 1, every: SECOND, lasts: 2 * SECOND, ..Chaos::NONE })
        .length(10 * SECOND)
        .run(run)
}

// graded: 2B after 2B.round, seeds 3, chapter-2b.md#leaders-come-and-go
/// Stores stay correct under partitions and crashes together.
///
/// Messages are also lost and late. At the end, the power of all stores fails at once.
fn partitions_and_crashes_together(run: &mut Run<'_, Cluster>) -> Outcome {
    let chaos = Chaos { partitions: 2, crashes: 2, crash_points: 2, storms: 1, ..Chaos::NONE };
    Scenario::new(StoreConfig::new(5).setup(), without_snapshots)
        .clients(3, 25)
        .chaos(chaos)
        .length(10 * SECOND)
        .probe(|world| {
            for node in 1..=5 {
                world.fault(Fault::Crash(Who::Node(node), Cut::Power), Some(SECOND))?;
            }
            world.finish()
        })
        .run(run)
}

// graded: 2B after 2B.round, seeds 3, since 0.1.17, chapter-2b.md#the-fate-of-a-proposal
/// No write that has happened is refused when the next leader commits the entries of the old one.
///
/// Again and again, a leader first loses the acknowledgements of its entries, and then its term. It
/// comes back while their clients still wait. Meanwhile, other clients read at the new leader.
///
/// Hint: a deposed leader answers each write with the result of its entry, like any other peer.
fn leaders_change_while_writes_wait(run: &mut Run<'_, Cluster>) -> Outcome {
    const CHANGES: u64 = 3;
    const PERIOD: u64 = 2 * SECOND;
    const OPERATIONS: u64 = 24;
    let mut plan = Plan { length: (CHANGES + 1) * PERIOD, ..Plan::default() };
    let mix = Mix { keys: 3, deletes: 0, cas: 0, ..Mix::KV };
    for change in 1..=CHANGES {
        // Random faults rarely hit the few milliseconds between an append and its acknowledgement.
        // A leader that receives nothing stretches that time. Both faults end before the deadline
        // of a write, after which its result would only be unknown.
        let (deaf, cut_off) = (change * PERIOD, change * PERIOD + 400 * MS);
        plan.faults.extend([
            TimedFault { at: deaf, lasts: 500 * MS, fault: Fault::Half(Who::Leader, false) },
            TimedFault { at: cut_off, lasts: 900 * MS, fault: Fault::Isolate(Who::Leader) },
        ]);
        // Each operation has a new client. Those that know the old leader would all wait there, and
        // a write that is sent again would hide its false refusal before anyone has read it.
        for number in 0..OPERATIONS {
            let client = change * OPERATIONS + number;
            let think = deaf + number * 1_300 * MS / OPERATIONS;
            plan.ops.push(PlannedOp { client, think, op: mix.draw(&mut run.rng, client, 0) });
        }
    }
    Scenario::new(StoreConfig::new(3).setup(), without_snapshots).run_plan(run, &plan)
}
