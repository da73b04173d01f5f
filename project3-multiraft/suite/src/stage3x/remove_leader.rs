//! Changes that take away the leader's own vote.

use raft_harness::members::{add, add_learner, at_once_until_told, leave, remove};
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, World};
use sim::failure::Outcome;

use crate::harness::joint_scene::{before_the_move, expect_changes, leader_of};
use crate::harness::scene::{expect_works, led_group, stranger};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.go, chapter-3a.md#the-leader-must-stay
/// A leader that would lose its vote hands over first, to a voter that stays.
///
/// Otherwise it might be destroyed as soon as it has applied the last entry of the change. The
/// other nodes might not know yet that this entry is committed. The new leader makes the change.
///
/// Hint: `successor` returns a node that is a voter before and after the change, and that can lead
/// now.
fn a_leader_that_loses_its_vote_hands_over_first(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [
        at_once_until_told([remove(1), add(4)]),
        at_once_until_told([add_learner(1), add(4)]),
        at_once_until_told([remove(1), remove(2), add(4), add(5)]),
    ] {
        let mut net = before_the_move(&lab)?;
        net.propose(1, b"a write")?;
        let _ = net.try_change(1, &change)?;
        let why = "n1 led {n1 n2 n3} and was asked for a change that takes its vote";
        expect_changes(net.node(1)?, &[], why)?;
        let stays = if change.changes.len() == 4 { &[3][..] } else { &[2, 3] };
        let leader = leader_of(&mut net, stays, why)?;
        net.beats(leader)?;
        net.change(leader, &change)?;
        net.beats(leader)?;
        net.change(leader, &leave())?;
        net.beats(leader)?;
        net.destroy(1);
        let why = format!("{why}; n{leader} took over and made the change; n1 is gone");
        expect_works(&mut net, leader, &why)?;
    }
    Ok(())
}

// graded: 3X after 3X.go, chapter-3a.md#the-leader-must-stay
/// A change in which no voter stays is refused and has no effect.
///
/// No node could lead the group during the whole change. Such a change needs two steps.
///
/// Hint: if no node is in both groups, return an error.
fn at_least_one_voter_must_stay(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 1)?;
    stranger(&mut net, 2)?;
    let _ = net.try_change(1, &at_once_until_told([remove(1), add(2)]))?;
    net.beats(1)?;
    let why = "n1 is the only voter and was asked to change from {n1} to {n2} in one step";
    expect_changes(net.node(1)?, &[], why)?;
    net.expect_members(1, &[1], &[], why)?;
    expect_works(&mut net, 1, why)?;
    net.change(1, &add(2))?;
    net.beats(1)?;
    net.expect_members(1, &[1, 2], &[], "then n2 was added, as a change of one member")
}

// graded: 3X after 3X.go, chapter-3a.md#the-leader-must-stay, since 0.1.4
/// A leader that would lose its vote hands over if any remaining voter can lead.
///
/// Hint: if `can_lead` refuses one voter, ask it about the next one.
fn a_voter_that_cannot_lead_is_passed_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (away, heir) in [(2, 3), (3, 2)] {
        let mut net = before_the_move(&lab)?;
        net.isolate(away);
        net.change(1, &add_learner(5))?;
        net.beats(1)?;
        let _ = net.try_change(1, &at_once_until_told([remove(1), add(4)]))?;
        let why = format!(
            "n1 is to lose its vote; n{away} lacks the last change, but n{heir} can take over"
        );
        leader_of(&mut net, &[heir], &why)?;
    }
    Ok(())
}
