//! Transfers that the leader refuses, without any lasting effect.

use proto::eraftpb::MessageType;
use raft_harness::members::{add, remove};
use raft_harness::messages::refused;
use raft_harness::notation;
use raft_harness::protocol::{Input, RaftNode};
use raft_harness::world::{Lab, ScriptedPeers, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{expect_open, lead, leader};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader refuses to hand over to a node that is not a member, and continues to accept proposals.
///
/// Hint: set the transferee after all checks, not before.
fn a_transfer_to_a_non_member_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let sent = node.transfer(4)?;
    let why = "n1 leads {n1 n2 n3} and was asked to hand over to n4";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader that is asked to hand over to itself continues to lead and to accept proposals.
///
/// Hint: it already leads, so there is nothing to wait for.
fn a_transfer_to_the_leader_itself_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let sent = node.transfer(1)?;
    let why = "n1 leads {n1 n2 n3} and was asked to hand over to n1";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader never hands over to a learner.
///
/// A learner has no vote, so it cannot lead.
///
/// Hint: not every member is a voter.
fn a_learner_cannot_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lead(&lab, Setup::of(1, &[1, 2]).learners(&[3]), &[2, 3])?;
    let sent = node.transfer(3)?;
    let why = "n1 leads {n1 n2, learner n3} and was asked to hand over to n3";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader never hands over to a member that was removed.
///
/// Hint: check the current members.
fn a_removed_member_cannot_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.impose(&remove(3))?;
    let sent = node.transfer(3)?;
    let why = "n3 was removed from {n1 n2 n3}, and n1 was asked to hand over to it";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader never hands over to a member that is waiting for a snapshot.
///
/// Snapshots take time. The member would not catch up within an election timeout, and the leader
/// would refuse proposals for nothing.
///
/// Hint: look at the state in the member's `Progress`.
fn a_member_that_waits_for_a_snapshot_cannot_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).snapshot(8, 1, b"state at 8").log(&[1, 1]).applied(10);
    let (mut node, mut peers) = lead(&lab, setup, &[2])?;
    let _ = node.order(Input::MakeSnapshot(10, b"state at 10".to_vec().into()))?;
    // n3 has no entries. It refuses appends until the snapshot is sent, and does not answer the
    // snapshot.
    peers.add(3);
    peers.only(&[2]);
    let mut snapshot = false;
    for _ in 0..6 {
        let beat = node.ticks(1)?;
        let sent = ScriptedPeers::talk_with(&mut node, beat, |m| match (m.to, m.msg_type()) {
            (3, MessageType::MsgAppend) => Some(refused(3, 1, m.term, m.index, (0, 0))),
            (3, MessageType::MsgHeartbeat) => {
                let kind = MessageType::MsgHeartbeatResponse;
                Some(raft_harness::messages::message(kind, 3, 1, m.term))
            }
            _ => peers.answer(m),
        })?;
        snapshot |= sent.iter().any(|packet| packet.kind() == MessageType::MsgSnapshot);
    }
    let why = "n1 leads {n1 n2 n3}; n3 has no entries, and a snapshot is being sent to it";
    expect::that(
        snapshot,
        "no snapshot was sent",
        why,
        "n3 answered heartbeats and refused appends",
    )?;
    let sent = node.transfer(3)?;
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over
/// A leader never hands over to a member that may lack the last membership change.
///
/// That member would lead a group that it does not know. It might even be the one that the change
/// removes. For this rule, the first entry of the leader's term counts as a change, too.
///
/// Hint: compare its `match` with `pending_conf_index`.
fn a_member_that_lacks_the_last_change_cannot_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    peers.only(&[2]);
    let taken = node.propose_change(&add(4))?;
    expect::that(taken.is_ok(), "a valid change is refused", "n1 leads", notation::answer(&taken))?;
    let sent = node.settle()?;
    peers.talk(&mut node, sent)?;
    let sent = node.transfer(3)?;
    let why = "n1 leads {n1 n2 n3}; n1 and n2 have `add n4` in their logs, n3 does not";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}
