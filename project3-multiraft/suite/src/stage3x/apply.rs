//! Applying a change of one member, in either type of entry.

use proto::eraftpb::ConfChangeTransition;
use raft_harness::members::{self, Change, add, add_learner, joint, remove};
use raft_harness::messages::{install, snapshot};
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::expect_applied;
use crate::harness::scene::{expect_closed, expect_open, leader};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.apply, chapter-3a.md#enter-and-leave
/// A change of one member takes effect in one step, in either type of entry.
///
/// This is as safe as in stage 3A, and needs no joint configuration.
///
/// Hint: [`changed`] in `joint/conf.rs` distinguishes the cases. Set its result in the core, on
/// every node.
fn a_single_change_needs_no_joint_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [add(5), add(4), add(2), add_learner(3), add_learner(5), remove(3), remove(9)] {
        let alone = joint(ConfChangeTransition::Auto, std::slice::from_ref(&change));
        for change in [Change::One(change), Change::Many(alone)] {
            expect_applied(&lab, change)?;
        }
    }
    // The leader must count majorities of the new members.
    let (mut node, _) = leader(&lab, &[2])?;
    node.impose(&joint(ConfChangeTransition::Auto, &[remove(2)]))?;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    expect::commit(&mut node, last, "n2 was removed from {n1 n2}; then n1 got a write")?;
    let conf = node.conf().clone();
    expect::that(
        conf.voters == [1],
        "an applied change has no effect",
        "n2 was removed from {n1 n2}",
        members::show(&conf),
    )
}

// graded: 3X after 3X.apply, chapter-3a.md#joint-consensus
/// A transfer ends at once if the transferee loses its vote; changes of other members do not end
/// it.
///
/// The leader then accepts proposals again.
///
/// Hint: as in stage 3A.
fn a_transfer_ends_if_the_transferee_loses_its_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [remove(2), add_learner(2)] {
        let (mut node, _) = leader(&lab, &[2, 3])?;
        node.offer(b"n2 does not have this")?;
        node.transfer(2)?;
        expect_closed(
            &mut node,
            "n1 leads {n1 n2 n3} and is handing over to n2, which lacks an entry",
        )?;
        node.impose(&joint(ConfChangeTransition::Auto, &[add_learner(4)]))?;
        expect_closed(&mut node, "n1 is handing over to n2, and n4 was added as a learner")?;
        node.impose(&joint(ConfChangeTransition::Auto, &[change]))?;
        expect_open(&mut node, "n1 was handing over to n2, which no longer has a vote")?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus, since 0.1.4
/// A voter of the old half installs the snapshots of its group.
///
/// The group may need its acknowledgements to leave the joint configuration.
///
/// Hint: `restore` (stage 2CA) also looks in `voters_outgoing`.
fn an_outgoing_voter_installs_a_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let mut snapshot = snapshot(9, 4, &[2, 4, 5], b"state");
    snapshot.metadata.get_or_insert_default().conf_state.get_or_insert_default().voters_outgoing =
        vec![1, 2, 3];
    node.tell(install(2, 1, 5, snapshot))?;
    expect::commit(&mut node, 9, "`restore` got a snapshot at 9 that lists n1 as an outgoing voter")
}
