//! Proposing a change: one at a time, and not too early in a term.

use proto::eraftpb::MessageType;
use raft_harness::members::{add, add_learner, remove};
use raft_harness::messages::{accepted, entry, vote};
use raft_harness::notation;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{
    change_entry, expect_changes, expect_works, lead, led_group, stranger,
};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A membership change is a log entry of its own type, and is replicated and committed like any
/// other.
///
/// Hint: `raw.propose_entry` with `EntryType::EntryConfChange`.
fn a_proposed_change_is_a_log_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lead(&lab, Setup::of(1, &[1]), &[])?;
    let taken = node.propose_change(&add(2))?;
    let why = "n1 is the only voter, has applied an entry of its term, and was asked to add n2";
    expect::that(taken.is_ok(), "a valid change is refused", why, notation::answer(&taken))?;
    expect_changes(&mut node, &[add(2)], why)?;
    node.settle()?;
    let members = node.conf().voters.clone();
    expect::that(
        members == [1, 2],
        "a change is not committed and applied",
        why,
        format!("the voters are {members:?}"),
    )
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.16
/// A write that is not applied yet does not block a change.
///
/// Otherwise a busy group could never change its members.
///
/// Hint: `may_change` waits only for `pending_conf_index`. Does `look` move that index although the
/// leadership is the same?
fn an_unapplied_write_does_not_block_a_change(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lead(&lab, Setup::new(1, 3), &[2, 3])?;
    node.offer(b"a write")?;
    node.ticks(1)?;
    let taken = node.propose_change(&add(4))?;
    let why = "n1 leads {n1 n2 n3} and has applied its first entry; entry 2 is a write; after one \
               tick, `add n4` was proposed";
    expect::that(taken.is_ok(), "a valid change is refused", why, notation::answer(&taken))
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A leader accepts no second change before it has applied the first.
///
/// Two changes at once could create a group with a majority that shares no node with a majority of
/// the old group.
///
/// Hint: compare `pending_conf_index` with the *applied* index. The committed index is not enough:
/// until the change is applied here, this leader counts votes by the old members.
fn one_change_at_a_time(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    stranger(&mut net, 4)?;
    stranger(&mut net, 5)?;
    net.ignore(MessageType::MsgAppend);
    net.change(1, &add(4))?;
    let _ = net.try_change(1, &add(5))?;
    let why = "n1 leads {n1 n2 n3}; `add n4` is only in its own log";
    expect_changes(net.node(1)?, &[add(4)], why)?;
    net.heal();
    net.late.insert(1);
    net.beats(1)?;
    let _ = net.try_change(1, &add(5))?;
    let why = "n1 leads {n1 n2 n3}; `add n4` is committed, and n1 has not applied it";
    expect_changes(net.node(1)?, &[add(4)], why)?;
    net.apply(1)?;
    net.change(1, &add(5))?;
    let why = "n1 leads {n1 n2 n3 n4}, and has applied everything";
    expect_changes(net.node(1)?, &[add(4), add(5)], why)?;
    net.expect_members(1, &[1, 2, 3, 4, 5], &[], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A new leader accepts no change before it has applied an entry of its own term.
///
/// Until then, an entry of an earlier leader may have been committed by a group that this leader
/// does not know (thesis 4.1, as corrected in 2015).
///
/// Hint: when a node becomes leader, the last index of its log is its own first entry. Does `look`
/// make that index pending?
fn a_new_leader_waits_for_its_own_first_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]).applied(2))?;
    node.campaign()?;
    node.tell(vote(2, 1, 2, true))?;
    let why =
        "n1 was elected in term 2 and has applied all of term 1; its first entry is not committed";
    expect::role(&mut node, Role::Leader, 2, why)?;
    let _ = node.propose_change(&add(4))?;
    expect_changes(&mut node, &[], why)?;
    node.settle()?;
    let last = node.status()?.last_index;
    node.tell(accepted(2, 1, 2, last))?;
    let taken = node.propose_change(&add(4))?;
    let why = "n1 leads term 2, and has applied its first entry";
    expect::that(taken.is_ok(), "a valid change is refused", why, notation::answer(&taken))?;
    expect_changes(&mut node, &[add(4)], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A new leader accepts no change while its log may hold an unapplied change from an earlier
/// leader.
///
/// Hint: whenever a follower becomes leader, set `pending_conf_index` to the end of the log. There
/// is no need to search the log for a change.
fn a_new_leader_waits_for_the_tail_of_its_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let log = || vec![entry(1, 1, b""), change_entry(2, 1, &add(4))];
    let setup = |id| Setup::new(id, 3).entries(log()).applied(1);
    let mut net = lab.net(vec![setup(1), setup(2), setup(3)])?;
    net.late.insert(1);
    net.campaign(1)?;
    net.beats(1)?;
    let why = "n1 leads term 2; `add n4` of term 1 is committed, but n1 has not applied it";
    let _ = net.try_change(1, &add(5))?;
    expect_changes(net.node(1)?, &[add(4)], why)?;
    net.expect_members(1, &[1, 2, 3], &[], why)?;
    net.apply(1)?;
    net.change(1, &remove(4))?;
    net.beats(1)?;
    net.expect_members(1, &[1, 2, 3], &[], "n4 was added, and removed again")
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A change that was lost with an earlier leadership does not block a later one.
///
/// A leader's state about changes is valid for one term only.
///
/// Hint: `look` resets this state whenever this node leads a different term than before, or none.
fn a_lost_change_does_not_block_a_reelected_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.isolate(1);
    for _ in 0..4 {
        net.propose(1, b"lost")?;
    }
    net.change(1, &add(4))?;
    net.campaign(2)?;
    net.heal();
    net.beats(2)?;
    net.campaign(1)?;
    net.beats(1)?;
    let why = "n1 led, and its change `add n4` was lost when n2 took over; now n1 leads again";
    expect_changes(net.node(1)?, &[], why)?;
    net.change(1, &remove(3))?;
    net.expect_members(1, &[1, 2], &[], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-applied
/// A change that is already in effect changes no members, and does not block later changes.
///
/// A client that lost the answer asks again. So a member may be added twice, or an unknown node
/// removed.
///
/// Hint: such a change goes through the log like any other. `conf::changed` decides its effect.
fn a_change_that_changes_nothing_is_harmless(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    for change in [add(2), add(2), remove(9), add(3)] {
        net.change(1, &change)?;
        net.beats(1)?;
        net.expect_members(1, &[1, 2, 3], &[], "the change is already in effect")?;
    }
    expect_works(&mut net, 1, "n1 leads {n1 n2 n3}; the changes were already in effect")?;
    net.change(1, &remove(3))?;
    net.expect_members(1, &[1, 2], &[], "then n3 was removed")
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-applied
/// The last voter is never removed or turned into a learner.
///
/// Otherwise the group could never decide anything again.
///
/// Hint: do not propose a change that `conf::changed` refuses.
fn the_last_voter_stays(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [remove(1), add_learner(1)] {
        let mut net =
            lab.net(vec![Setup::of(1, &[1]).learners(&[2]), Setup::of(2, &[1]).learners(&[2])])?;
        net.campaign(1)?;
        net.beats(1)?;
        let _ = net.try_change(1, &change)?;
        net.beats(1)?;
        let why = "n1 is the only voter and was asked to give up its vote";
        net.expect_members(1, &[1], &[2], why)?;
        expect_works(&mut net, 1, why)?;
        net.change(1, &add(2))?;
        net.expect_members(1, &[1, 2], &[], "then n2 was promoted")?;
    }
    Ok(())
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-applied
/// A learner gets every entry, but does not count for a majority.
///
/// The group can commit without it, and cannot commit because of it.
///
/// Hint: a learner is a member but not a voter.
fn a_learner_has_the_log_and_no_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    stranger(&mut net, 4)?;
    net.change(1, &add_learner(4))?;
    net.propose(1, b"a write")?;
    net.beats(1)?;
    net.expect_members(4, &[1, 2, 3], &[4], "n4 was added as a learner")?;
    let last = net.status(1)?.last_index;
    net.expect_commit(4, last, "a learner gets the log")?;
    net.isolate(2);
    net.isolate(3);
    net.propose(1, b"too few")?;
    net.beats(1)?;
    let why = "n1 leads {n1 n2 n3, learner n4}; n2 and n3 are cut off";
    net.expect_commit(1, last, why)?;
    net.heal();
    net.beats(1)?;
    net.expect_commit(1, last + 1, "n1 leads {n1 n2 n3, learner n4}, and all are up again")
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed
/// A group can still commit while members are added and removed.
///
/// The test adds a fourth node to a group of three, and then removes an old one.
///
/// Hint: this test covers everything at once. The smaller tests show which part is wrong.
fn a_group_grows_and_shrinks(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    stranger(&mut net, 4)?;
    net.change(1, &add(4))?;
    net.beats(1)?;
    let why = "n1 leads {n1 n2 n3}, and was asked to add n4";
    for id in 1..=4 {
        net.expect_members(id, &[1, 2, 3, 4], &[], why)?;
    }
    net.isolate(2);
    net.change(1, &remove(2))?;
    net.beats(1)?;
    let why = "n1 leads {n1 n2 n3 n4}; n2 is cut off and was removed";
    for id in [1, 3, 4] {
        net.expect_members(id, &[1, 3, 4], &[], why)?;
    }
    net.isolate(3);
    expect_works(&mut net, 1, "of {n1 n3 n4}, n1 and n4 are up")?;
    net.heal();
    net.isolate(1);
    net.campaign(4)?;
    expect_works(&mut net, 4, "n4 was added; of {n1 n3 n4}, n3 and n4 are up")
}

// graded: 3A after 3A.propose, chapter-3a.md#who-may-campaign
/// A new member gets the leader's snapshot if the log no longer has all entries, and then takes
/// part like any other.
///
/// The new node has no configuration. It learns the members from the snapshot.
///
/// Hint: nothing here is new. Restoring a snapshot already goes through the core's `set_conf`.
fn a_late_member_joins_by_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    for _ in 0..5 {
        net.propose(1, b"a write")?;
    }
    stranger(&mut net, 4)?;
    net.cut(1, 4);
    net.change(1, &add(4))?;
    let applied = net.status(1)?.applied;
    net.compact(1, applied)?;
    net.heal();
    net.beats(1)?;
    net.beats(1)?;
    let why = format!("n4 was added to {{n1 n2 n3}}; its leader's log starts after {applied}");
    net.expect_members(4, &[1, 2, 3, 4], &[], &why)?;
    net.isolate(2);
    net.isolate(3);
    net.campaign(4)?;
    net.heal();
    net.campaign(4)?;
    expect_works(&mut net, 4, "n4 came by snapshot; all four are up, and it campaigned")
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-applied
/// After a crash, a node has the members that it had applied.
///
/// Hint: `RawNode::new` reads the members from the storage. The answer of `apply_conf_change` is
/// what the storage must return then.
fn members_survive_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.change(1, &remove(3))?;
    net.beats(1)?;
    net.destroy(3);
    net.crash(2)?;
    net.crash(1)?;
    net.campaign(2)?;
    net.beats(2)?;
    expect_works(
        &mut net,
        2,
        "n3 was removed from {n1 n2 n3}; then the other two crashed and restarted",
    )?;
    net.expect_members(2, &[1, 2], &[], "n3 was removed before the crash")
}
