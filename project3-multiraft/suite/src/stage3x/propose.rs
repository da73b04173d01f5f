//! Proposing a change of several members.

use proto::eraftpb::MessageType;
use raft_harness::members::{Change, add, at_once, conf_state, leave, remove};
use raft_harness::notation;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{before_the_move, expect_changes, the_move};
use crate::harness::scene::{expect_works, leader, led_group, stranger};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.propose, chapter-3a.md#enter-and-leave
/// A change of several members is one log entry of its own type.
///
/// Hint: `raw.propose_entry` with `EntryType::EntryConfChangeV2`.
fn several_changes_share_one_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let taken = node.propose_change(&the_move())?;
    let why = "n1 leads {n1 n2 n3}, has applied its log, and was asked to change to {n1 n4 n5}";
    expect::that(taken.is_ok(), "a valid change is refused", why, notation::answer(&taken))?;
    expect_changes(&mut node, &[Change::Many(the_move())], why)
}

// graded: 3X after 3X.propose, chapter-3a.md#joint-consensus
/// A group can still commit while it changes from {n1 n2 n3} to {n1 n4 n5}.
///
/// In the joint configuration, two nodes of each half are enough. Afterwards, only the new half
/// counts.
///
/// Hint: this test covers everything at once. The smaller tests show which part is wrong.
fn a_group_moves_in_one_change(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = before_the_move(&lab)?;
    net.change(1, &the_move())?;
    net.beats(1)?;
    let why = "n1 leads the change from {n1 n2 n3} to {n1 n4 n5}";
    let both = raft_harness::members::changed_at_once(&conf_state([1, 2, 3], []), &the_move());
    for id in 1..=5 {
        net.expect_conf(id, &both.clone().unwrap_or_default(), why)?;
    }
    net.isolate(3);
    net.isolate(5);
    expect_works(&mut net, 1, &format!("{why}; n3 and n5 are cut off, n2 and n4 are up"))?;
    net.heal();
    net.change(1, &leave())?;
    net.beats(1)?;
    let why = "n1 led the change from {n1 n2 n3} to {n1 n4 n5}, and has left the old half";
    for id in [1, 4, 5] {
        net.expect_members(id, &[1, 4, 5], &[], why)?;
    }
    net.destroy(2);
    net.destroy(3);
    net.isolate(1);
    net.campaign(5)?;
    expect_works(&mut net, 5, &format!("{why}; n2 and n3 are gone, n1 is cut off"))
}

// graded: 3X after 3X.propose, chapter-3a.md#a-joint-change-is-proposed
/// While a change is not applied, or its joint configuration has not ended, no other change enters
/// the log.
///
/// Afterwards the next change is accepted.
///
/// Hint: use `pending_conf_index` as in stage 3A. `conf::changed` decides which change may follow.
fn the_next_change_waits_for_the_end(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = before_the_move(&lab)?;
    stranger(&mut net, 6)?;
    let others = [Change::One(add(6)), Change::Many(at_once([add(6), remove(4)]))];
    let moving = Change::Many(the_move());
    net.ignore(MessageType::MsgAppend);
    net.change(1, &the_move())?;
    let why = "n1 leads {n1 n2 n3}; the change to {n1 n4 n5} is only in its own log";
    for other in others.iter().chain([&Change::Many(leave())]) {
        let _ = net.try_change(1, other.clone())?;
        expect_changes(net.node(1)?, std::slice::from_ref(&moving), why)?;
    }
    net.heal();
    net.beats(1)?;
    let why = "n1 leads the change from {n1 n2 n3} to {n1 n4 n5}";
    for other in &others {
        let _ = net.try_change(1, other.clone())?;
        expect_changes(net.node(1)?, std::slice::from_ref(&moving), why)?;
    }
    net.change(1, &leave())?;
    net.beats(1)?;
    net.change(1, others[0].clone())?;
    net.beats(1)?;
    let why = "n1 has left the old half and was asked to add n6";
    net.expect_members(1, &[1, 4, 5, 6], &[], why)
}

// graded: 3X after 3X.propose, chapter-3a.md#a-joint-change-is-proposed
/// A leader without a joint configuration never proposes to leave one.
///
/// Hint: do not propose a change that `conf::changed` refuses.
fn leaving_is_proposed_only_in_a_joint_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    let _ = net.try_change(1, &leave())?;
    net.beats(1)?;
    let why = "n1 leads {n1 n2 n3} and was asked to leave a joint configuration";
    expect_changes(net.node(1)?, &[], why)?;
    net.expect_members(1, &[1, 2, 3], &[], why)?;
    expect_works(&mut net, 1, why)
}

// graded: 3X after 3X.propose, chapter-3a.md#joint-consensus
/// A node that crashed in a joint configuration still needs majorities of both halves.
///
/// Hint: `JointNode::new` reads the members from the storage, and `Joint::of` accepts both halves.
fn both_halves_survive_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = before_the_move(&lab)?;
    net.change(1, &the_move())?;
    net.beats(1)?;
    for id in 1..=5 {
        net.crash(id)?;
    }
    net.isolate(2);
    net.isolate(3);
    net.campaign(4)?;
    let why =
        "all nodes restarted between {n1 n2 n3} and {n1 n4 n5}; n4 campaigned without n2 and n3";
    let leads = net.status(4)?.role == raft_harness::protocol::Role::Leader;
    expect::that(!leads, "the new half alone elects a leader", why, "n4 leads")?;
    net.heal();
    net.campaign(4)?;
    net.beats(4)?;
    expect_works(&mut net, 4, "n2 and n3 are back, and n4 campaigned again")?;
    net.change(4, &leave())?;
    net.beats(4)?;
    net.expect_members(4, &[1, 4, 5], &[], "then the group left the old half")
}

// graded: 3X after 3X.propose, chapter-3a.md#a-joint-change-is-proposed, since 0.1.4
/// A leader appends no change while it transfers leadership.
///
/// The transferee must be able to catch up with the log.
///
/// Hint: `refuse_while_handing_over`.
fn no_joint_change_is_proposed_during_a_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.offer(b"n2 does not have this")?;
    node.transfer(2)?;
    let taken = node.propose_change(&the_move())?;
    expect::that(
        taken.is_err(),
        "a leader accepts a change during a leadership transfer",
        "n1 is handing over to n2, which lacks an entry",
        "it accepted the change to {n1 n4 n5}",
    )
}

// graded: 3X after 3X.propose, chapter-3a.md#a-joint-change-is-proposed, since 0.1.4
/// A leader accepts no change while the last one is committed but not applied.
///
/// The leader would check the new change against the old members.
///
/// Hint: compare `pending_conf_index` with the applied index.
fn a_committed_change_is_pending_until_it_is_applied(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = before_the_move(&lab)?;
    net.late.insert(1);
    net.change(1, &the_move())?;
    net.beats(1)?;
    let _ = net.try_change(1, &at_once([add(4), remove(3)]))?;
    let why = "n1 was asked for a second change while the first was committed, but not applied";
    expect_changes(net.node(1)?, &[Change::Many(the_move())], why)
}
