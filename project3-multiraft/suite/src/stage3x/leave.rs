//! Leaving a joint configuration.

use raft_harness::members::{add, add_learner, at_once, at_once_until_told, leave};
use raft_harness::messages::accepted;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{between, lead_between};
use crate::harness::scene::leader;

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.leave, chapter-3a.md#joint-consensus
/// When the end of the joint configuration is applied, the new half alone decides, even about
/// earlier entries.
///
/// Hint: the core checks the commit index again when its members are set.
fn the_old_half_no_longer_counts(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lead_between(&lab, &[1, 4, 5], &[1, 2, 3])?;
    let before = node.status()?.committed;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    node.tell(accepted(4, 1, 1, last))?;
    let why = "n1 leads the change from {n1 n2 n3} to {n1 n4 n5}; its write is on n1 and n4";
    expect::commit(&mut node, before, why)?;
    node.impose(&leave())?;
    expect::commit(&mut node, last, &format!("{why}; then the old half was left"))?;
    let mut known: Vec<u64> = node.status()?.progress.iter().map(|(id, ..)| *id).collect();
    known.sort_unstable();
    expect::that(
        known == [1, 4, 5],
        "a leader has progress for the wrong members",
        format!("{why}; then the old half was left"),
        format!("it has progress of {known:?}"),
    )
}

// graded: 3X after 3X.leave, chapter-3a.md#enter-and-leave
/// When the joint configuration ends, a voter that was to become a learner is a learner.
///
/// It stays a member, but has no vote.
///
/// Hint: take `learners` and `learners_next` together.
fn a_demoted_voter_becomes_a_learner(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for enter in [at_once([add_learner(2), add(4)]), at_once_until_told([add_learner(2), add(4)])] {
        let mut node = lab.node(Setup::of(1, &[1, 2, 3]).learners(&[5]))?;
        node.settle()?;
        node.impose(&enter)?;
        // `impose` compares the resulting members with the world's own table.
        node.impose(&leave())?;
    }
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.impose(&at_once_until_told([add_learner(2)]))?;
    node.impose(&leave())?;
    let before = node.status()?.committed;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    node.tell(accepted(2, 1, 1, last))?;
    let why = "n1 leads {n1 n3, learner n2}; its write is on n1 and n2";
    expect::commit(&mut node, before, why)?;
    node.tell(accepted(3, 1, 1, last))?;
    expect::commit(&mut node, last, &format!("{why}, and then on n3"))
}

// graded: 3X after 3X.leave, chapter-3a.md#joint-consensus
/// Leaving changes nothing if there is no joint configuration.
///
/// A client that lost the answer asks again. So the request to leave may arrive twice.
///
/// Hint: check for an old half first.
fn leaving_without_a_joint_configuration_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(1, &[1, 2, 3]).learners(&[4]))?;
    node.settle()?;
    let _ = node.apply_change(&leave())?;
    let mut node = lab.node(between(&[1, 4, 5], &[1, 2, 3]))?;
    node.settle()?;
    node.impose(&leave())?;
    node.apply_change(&leave()).map(drop)
}
