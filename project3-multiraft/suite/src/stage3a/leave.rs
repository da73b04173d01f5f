//! The leader removes itself.

use proto::eraftpb::MessageType;
use raft_harness::members::{self, add, add_learner, remove};
use raft_harness::messages::of_kind;
use raft_harness::notation;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{expect_changes, expect_works, leader, led_group};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.go, chapter-3a.md#a-group-that-is-left-behind, since 0.1.16
/// After a leader has removed itself, the remaining voters can elect a new one.
///
/// This holds even if the old leader is destroyed the moment it applies its removal.
///
/// Hint: whose votes does the survivor count, and who could tell it otherwise? `last_other_voter`
/// decides whether a leader makes the change itself, and `propose_conf_change` must obey.
fn the_remaining_voters_can_elect_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 2)?;
    let _ = net.node(1)?.propose_change(&remove(1))?;
    // One round trip is enough for a commit. The messages that n1 sends after it are lost.
    for (from, to) in [(1, 2), (2, 1)] {
        for packet in net.node(from)?.settle()? {
            net.node(to)?.deliver(&packet)?;
        }
    }
    let old = net.node(1)?;
    old.settle()?;
    if old.voters().contains(&1) {
        // The next tests check how n1 can leave instead.
        return Ok(());
    }
    let index = old.status()?.committed;
    old.kill(0);
    let survivor = net.node(2)?;
    let asked = of_kind(&survivor.ticks(200)?, MessageType::MsgRequestVote).len();
    let status = survivor.status()?;
    expect::that(
        status.role == Role::Leader,
        "the group has lost its leader, and can never elect another",
        format!(
            "n1 led {{n1 n2}} and accepted `remove n1` as entry {index}. n2 stored the entry. n1 \
             committed and applied it, and was destroyed; its last messages were lost"
        ),
        format!(
            "in the next 200 ticks, n2 asked n1 for its vote {asked} times. Its members are {}, \
             and it reports: {}",
            members::show(survivor.conf()),
            notation::status(2, &status)
        ),
    )
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes
/// A leader of three or more voters can remove itself, and the others elect a new leader.
///
/// The two others are a majority of both the old and the new group. So this works even if they have
/// not heard yet that the removal is committed.
///
/// Hint: this leader needs no transfer, so `last_other_voter` returns `None`.
fn a_leader_of_three_can_remove_itself(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for heard in [true, false] {
        let mut net = led_group(&lab, 3)?;
        if !heard {
            // The others have the entry, but do not know that it is committed.
            net.late.insert(2);
            net.late.insert(3);
        }
        net.change(1, &remove(1))?;
        let why = "n1 led {n1 n2 n3} and was asked to remove itself";
        net.expect_members(1, &[2, 3], &[], why)?;
        net.destroy(1);
        if !heard {
            net.apply(2)?;
            net.apply(3)?;
        }
        net.campaign(2)?;
        net.beats(2)?;
        expect_works(&mut net, 2, &format!("{why}; it is gone"))?;
        net.expect_members(2, &[2, 3], &[], why)?;
    }
    Ok(())
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes, since 0.1.17
/// A leader of three or more voters proposes to become a learner without a transfer.
///
/// The two others can elect a leader without it, as after its removal. A transfer would only stop
/// the group's writes.
///
/// Hint: in `last_other_voter`, the number of other voters decides, not the way in which the leader
/// loses its vote.
fn a_leader_of_three_can_propose_to_become_a_learner(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let _ = node.propose_change(&add_learner(1))?;
    let why = "n1 leads {n1 n2 n3} and was asked to become a learner";
    expect_changes(&mut node, &[add_learner(1)], why)
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes
/// A leader that has applied its own removal appends no more entries.
///
/// The leader will be destroyed soon, perhaps before these entries are committed.
///
/// Hint: the core refuses proposals without your help, once its members are updated. See
/// `append_proposals` (stage 2AB).
fn a_removed_leader_takes_no_proposals(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.change(1, &remove(1))?;
    let before = net.status(1)?.last_index;
    let _ = net.try_propose(1, b"a write")?;
    let _ = net.try_change(1, &remove(2))?;
    let why = "n1 led {n1 n2 n3} and has applied its own removal; then it got a write and a change";
    let last = net.status(1)?.last_index;
    let seen = format!("its log ended at {before}, and now ends at {last}");
    expect::that(last == before, "a leader that is not a member appends entries", why, seen)
}

// graded: 3A after 3A.go, chapter-3a.md#a-group-that-is-left-behind
/// A leader with only one other voter hands over before it gives up its own vote.
///
/// Both voters must have the removal before it is committed. Suppose the leader is then destroyed
/// before the other voter hears of the commit. The other would wait forever for the vote of a dead
/// node. So the leader hands over first, and the new leader removes the old one.
///
/// Hint: a leader that becomes a learner gives up its vote, too. If the log is right, does
/// `propose_conf_change` start the transfer?
fn a_leader_of_two_hands_over_before_it_leaves(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [remove(1), add_learner(1)] {
        let mut net = led_group(&lab, 2)?;
        net.propose(1, b"a write")?;
        let _ = net.try_change(1, &change)?;
        let why = "n1 led {n1 n2}, and was asked to give up its vote";
        expect_changes(net.node(1)?, &[], why)?;
        net.expect_role(2, Role::Leader, &format!("{why}; n2 has the whole log"))?;
        net.beats(2)?;
        net.change(2, &change)?;
        net.beats(2)?;
        net.isolate(1);
        expect_works(&mut net, 2, "n2 leads {n1 n2}, and n1 has given up its vote")?;
    }
    Ok(())
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes
/// If the other of two voters does not take over, the leader continues to lead.
///
/// The removal was not proposed, so both are still members.
///
/// Hint: this is a transfer that times out after an election timeout.
fn a_leader_of_two_stays_if_the_other_voter_is_silent(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 2)?;
    net.isolate(2);
    let _ = net.try_change(1, &remove(1))?;
    for _ in 0..11 {
        net.tick(1)?;
    }
    net.heal();
    net.beats(1)?;
    let why = "n1 leads {n1 n2} and was asked to remove itself while n2 was cut off; n2 is back";
    expect_changes(net.node(1)?, &[], why)?;
    net.expect_members(1, &[1, 2], &[], why)?;
    expect_works(&mut net, 1, why)
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes
/// A leader removes the *other* of two voters without a transfer.
///
/// The leader stays, and knows that the removal is committed. A change that leaves the leader a
/// voter needs no transfer either.
///
/// Hint: only a leader that gives up its own vote has to hand over first.
fn a_leader_of_two_can_remove_the_other_voter(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 2)?;
    net.change(1, &add(1))?;
    net.change(1, &remove(2))?;
    net.destroy(2);
    let why = "n1 led {n1 n2}; it was added as a voter again, and n2 was removed";
    expect::none(&net.sent, MessageType::MsgTimeoutNow, why)?;
    net.expect_members(1, &[1], &[], why)?;
    expect_works(&mut net, 1, why)
}
