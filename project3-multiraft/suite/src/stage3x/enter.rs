//! Entering a joint configuration.

use proto::eraftpb::ConfChangeTransition;
use raft_harness::members::{Change, add, add_learner, at_once, at_once_until_told, joint, remove};
use raft_harness::messages::accepted;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{between, expect_applied, the_move};
use crate::harness::scene::{lead, leader};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.enter, chapter-3a.md#enter-and-leave
/// After several changes, the configuration has exactly the specified voters, learners and old
/// half.
///
/// The old half is the previous voters. A voter of the old half that is to become a learner waits
/// in `learners_next`.
///
/// Hint: apply the changes one after the other to copies of the sets. A node is in at most one of
/// `voters`, `learners` and `learners_next`.
fn several_changes_give_the_specified_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows = [
        vec![add(5), remove(1)],
        vec![add(5), add(6), remove(2), remove(3)],
        vec![add_learner(2), add(4)],
        vec![add_learner(5), remove(4)],
        vec![add_learner(1), add_learner(2)],
        vec![remove(9), add(2)],
        vec![add(5), remove(5)],
        vec![remove(2), add(2)],
        vec![add_learner(2), remove(2)],
        vec![add_learner(2), add(2)],
        vec![add_learner(4), add(5)],
        vec![add(0), remove(3)],
        vec![remove(3)],
        vec![],
    ];
    for row in rows {
        for kind in [
            ConfChangeTransition::Auto,
            ConfChangeTransition::Implicit,
            ConfChangeTransition::Explicit,
        ] {
            if row.len() < 2 && kind == ConfChangeTransition::Auto {
                continue;
            }
            expect_applied(&lab, Change::Many(joint(kind, &row)))?;
        }
    }
    Ok(())
}

// graded: 3X after 3X.enter, chapter-3a.md#joint-consensus
/// From the moment when the change is applied, commits need a majority of both halves.
///
/// A new member does not count for an entry that it has not acknowledged.
///
/// Hint: call `set_conf` with both halves. The quorum is built from them.
fn the_old_half_still_counts(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (first, then) in [([4, 5], 2), ([2, 3], 5)] {
        let (mut node, _) = leader(&lab, &[2, 3])?;
        node.impose(&the_move())?;
        let before = node.status()?.committed;
        node.offer(b"a write")?;
        let last = node.status()?.last_index;
        for id in first {
            node.tell(accepted(id, 1, 1, last))?;
        }
        let why = format!(
            "n1 leads the change from {{n1 n2 n3}} to {{n1 n4 n5}}; its write is on n1, n{}, n{}",
            first[0], first[1]
        );
        expect::commit(&mut node, before, &why)?;
        node.tell(accepted(then, 1, 1, last))?;
        expect::commit(&mut node, last, &format!("{why}, and then on n{then}"))?;
    }
    Ok(())
}

// graded: 3X after 3X.enter, chapter-3a.md#enter-and-leave
/// A voter that is to become a learner keeps its vote in the old half until the joint configuration
/// ends.
///
/// Hint: `learners_next`, not `learners`.
fn a_demoted_voter_keeps_its_vote_in_the_old_half(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.impose(&at_once_until_told([add_learner(2), add(4)]))?;
    let before = node.status()?.committed;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    node.tell(accepted(4, 1, 1, last))?;
    let why = "n1 leads the change to {n1 n3 n4, learner n2}; its write is on n1 and n4";
    expect::commit(&mut node, before, why)?;
    node.tell(accepted(2, 1, 1, last))?;
    expect::commit(&mut node, last, &format!("{why}, and then on n2"))
}

// graded: 3X after 3X.enter, chapter-3a.md#enter-and-leave
/// In a joint configuration, any change except the one that leaves it has no effect.
///
/// This holds on every replica, if such a change ever gets into the log. It would overwrite the old
/// half, and the nodes in `learners_next` would drop out of the group.
///
/// Hint: check for an old half before anything else.
fn nothing_else_changes_in_a_joint_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let changes = [
        Change::One(add(6)),
        Change::One(remove(4)),
        Change::Many(joint(ConfChangeTransition::Auto, &[add(6)])),
        Change::Many(at_once([add(6), remove(5)])),
        Change::Many(at_once_until_told([])),
    ];
    for change in changes {
        let mut node = lab.node(between(&[1, 4, 5], &[1, 2, 3]))?;
        node.settle()?;
        // `apply_change` itself checks that the members stay the same.
        let _ = node.apply_change(change)?;
    }
    Ok(())
}

// graded: 3X after 3X.enter, chapter-3a.md#joint-consensus
/// A change that would leave the new half without voters has no effect.
///
/// Such a half could never decide anything.
///
/// Hint: compute the new members and check them before you set them.
fn a_new_half_without_voters_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [at_once([remove(1)]), at_once([add_learner(1), add_learner(2)])] {
        let (mut node, _) = lead(&lab, Setup::of(1, &[1]).learners(&[2]), &[2])?;
        let _ = node.apply_change(&change)?;
        node.offer(b"a write")?;
        let last = node.status()?.last_index;
        let why = format!(
            "n1 is the only voter and applied: {}; then it got a write",
            Change::Many(change).show()
        );
        expect::commit(&mut node, last, &why)?;
    }
    Ok(())
}
