//! Applying a change: its effect on the members, and on the leader's progress.

use proto::eraftpb::{ConfChange, MessageType};
use raft_harness::members::{self, add, add_learner, remove};
use raft_harness::messages::{accepted, of_kind, vote};
use raft_harness::notation;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, Node, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{lead, leader};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A change gives exactly the voters and learners that the table at `conf::changed` names.
///
/// No node is a voter and a learner at the same time. A change that is already in effect changes
/// nothing.
///
/// Hint: follow the table at `conf::changed`, row by row.
fn a_change_gives_the_specified_voters_and_learners(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [ConfChange; 10] = [
        add(5),
        add(2),
        add(4),
        add_learner(5),
        add_learner(4),
        add_learner(3),
        remove(3),
        remove(4),
        remove(9),
        add(0),
    ];
    for change in rows {
        let mut node = lab.node(Setup::of(1, &[1, 2, 3]).learners(&[4]))?;
        node.settle()?;
        // The world compares the answer with its own table.
        let answer = node.apply_change(&change)?;
        expect::that(
            answer.is_ok(),
            "a valid change is refused",
            format!("members {{n1 n2 n3, learner n4}}; change: {}", members::show_change(&change)),
            format!("the node answered: {}", answer.err().unwrap_or_default()),
        )?;
    }
    Ok(())
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied, since 0.1.16
/// Each change starts from the members that the previous change has left, on a follower too.
///
/// Hint: `apply_conf_change` must give the new members to the core, whatever the node's role is.
fn each_change_starts_from_the_previous_result(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(1, &[1]))?;
    node.settle()?;
    for change in [add_learner(2), add(3), add(2), add_learner(3), remove(3), add(3), remove(1)] {
        node.impose(&change)?;
    }
    Ok(())
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A change that would remove the last voter changes nothing, on any replica.
///
/// A group without voters could never decide anything again, not even to add a member.
///
/// Hint: compute the new members and check them before you set them.
fn a_change_of_the_last_voter_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [remove(1), add_learner(1)] {
        let (mut node, _) = lead(&lab, Setup::of(1, &[1]).learners(&[2]), &[2])?;
        let _ = node.apply_change(&change)?;
        let sent = node.offer(b"a write")?;
        drop(sent);
        let last = node.status()?.last_index;
        let why = format!(
            "n1 is the only voter, and applied: {}; then it got a proposal",
            members::show_change(&change)
        );
        expect::commit(&mut node, last, &why)?;
    }
    Ok(())
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// Followers apply membership changes, too.
///
/// The next leader is one of them, and must know whose votes it needs.
///
/// Hint: `apply_conf_change` sets the core's members on every node, not only on the leader.
fn a_change_counts_on_a_follower_too(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.settle()?;
    node.impose(&remove(3))?;
    node.impose(&add(4))?;
    let sent = node.campaign()?;
    let mut asked: Vec<u64> =
        of_kind(&sent, MessageType::MsgRequestVote).iter().map(|m| m.to).collect();
    asked.sort_unstable();
    expect::that(
        asked == [2, 4],
        "a candidate does not ask exactly the voters of its group",
        "a follower of the group {n1 n2 n3} applied: remove n3, add n4; then it campaigned",
        format!("it asked {asked:?}"),
    )
}

fn matched(node: &mut Node, member: u64) -> Outcome<Option<u64>> {
    let status = node.status()?;
    Ok(status.progress.iter().find(|(id, ..)| *id == member).map(|(_, matched, _)| *matched))
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A new member does not count for an entry that it has not acknowledged.
///
/// A leader that assumes the new member has a copy of its log would commit entries that are not on
/// a majority.
///
/// Hint: the core's `set_conf` starts a new member at `match` 0. Does it get the new members on a
/// leader?
fn a_new_member_starts_without_progress(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lead(&lab, Setup::of(1, &[1]).log(&[1, 1, 1]), &[])?;
    node.impose(&add(2))?;
    let last = node.status()?.last_index;
    node.offer(b"a write")?;
    let why = "n1 was the only voter and added n2, which has not answered; then n1 got a write";
    let seen = matched(&mut node, 2)?;
    expect::that(
        seen == Some(0),
        "a new member counts as if it had entries",
        why,
        format!("match of n2 is {seen:?}"),
    )?;
    expect::commit(&mut node, last, why)?;
    peers.add(2);
    peers.beats(&mut node, 4)?;
    let why = "n1 leads {n1 n2}; n2 answers now";
    expect::commit(&mut node, last + 1, why)?;
    let seen = matched(&mut node, 2)?;
    expect::that(
        seen == Some(last + 1),
        "a new member is not brought up to date",
        why,
        format!("match of n2 is {seen:?}"),
    )
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A change of one member keeps the leader's progress of all others.
///
/// This also holds for a member that is added a second time.
///
/// Hint: `set_conf` forgets each member that its argument lacks. Call it once, with the result of
/// the change.
fn a_remaining_member_keeps_its_progress(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for change in [add(2), add(1), add(4), add_learner(4), remove(3)] {
        let (mut node, _) = leader(&lab, &[2, 3])?;
        let before = node.status()?;
        node.impose(&change)?;
        let why = format!(
            "n1 led {{n1 n2 n3}}, all had everything up to {}; it applied: {}",
            before.last_index,
            members::show_change(&change)
        );
        for id in [1, 2] {
            let seen = matched(&mut node, id)?;
            expect::that(
                seen == Some(before.last_index),
                format!("the leader has lost its progress of n{id}"),
                &why,
                format!("match of n{id} is {seen:?}"),
            )?;
        }
    }
    Ok(())
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A promoted learner keeps its progress.
///
/// It already has the log, so it counts for a majority at once.
///
/// Hint: a promotion moves the id from one list to the other, and changes no `Progress`.
fn a_promoted_learner_keeps_its_progress(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lead(&lab, Setup::of(1, &[1, 2]).learners(&[3]), &[2, 3])?;
    node.impose(&add(3))?;
    peers.only(&[3]);
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 2)?;
    let last = node.status()?.last_index;
    let why = "n1 led {n1 n2, learner n3} and promoted n3; n3 has the next write, n2 does not";
    expect::commit(&mut node, last, why)
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// When a slow member is removed, entries that all others have are committed at once.
///
/// The remaining members are a majority and have the entry. No further answer will come that could
/// trigger the commit.
///
/// Hint: the core's `set_conf` checks the commit index again. Does it get the smaller group?
fn removing_a_slow_member_commits_waiting_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [(&[u64], &[u64], u64); 2] = [(&[2], &[], 2), (&[2, 3, 4], &[3], 4)];
    for (others, quick, slow) in rows {
        let (mut node, mut peers) = leader(&lab, others)?;
        peers.only(quick);
        let sent = node.offer(b"a write")?;
        peers.talk(&mut node, sent)?;
        let last = node.status()?.last_index;
        let group = others.len() + 1;
        let why = format!("of {group} voters {} have the write", 1 + quick.len());
        expect::commit(&mut node, last - 1, &why)?;
        node.impose(&remove(slow))?;
        let why = format!("{why}; n{slow}, which does not have it, is removed");
        expect::commit(&mut node, last, &why)?;
    }
    Ok(())
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A leader that has applied its own removal does not count for a majority.
///
/// Otherwise an entry could be committed that is only on a minority of the real members
/// (thesis 4.2.2).
///
/// Hint: the core counts the voters of its configuration. Is it updated when the leader itself is
/// removed?
fn a_removed_leader_no_longer_counts(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let before = node.status()?.last_index;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    node.impose(&remove(1))?;
    node.tell(accepted(2, 1, 1, last))?;
    let why = "n1 led {n1 n2 n3} and applied its own removal; n1 and n2 have the last write";
    expect::commit(&mut node, before, why)
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// An acknowledgement from a removed member does not count, and does not make it a member again.
///
/// Such an answer can arrive long after the removal.
///
/// Hint: `set_conf` drops the `Progress` of a removed member. An answer (stage 2AB) must not create
/// a new one.
fn an_acknowledgement_of_a_removed_member_does_not_count(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let before = node.status()?.last_index;
    node.impose(&remove(3))?;
    node.offer(b"a write")?;
    node.tell(accepted(3, 1, 1, before + 1))?;
    let why = "n1 leads {n1 n2}; only n3, which was removed, has acknowledged the last write";
    expect::commit(&mut node, before, why)?;
    let seen = matched(&mut node, 3)?;
    expect::that(seen.is_none(), "a removed member has progress again", why, format!("{seen:?}"))?;
    node.tell(accepted(2, 1, 1, before + 1))?;
    expect::commit(&mut node, before + 1, "n1 leads {n1 n2}, and n2 has acknowledged the write")
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A vote from a removed member does not count.
///
/// Hint: count only the votes of voters in the candidate's configuration.
fn a_vote_of_a_removed_member_does_not_count(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 4))?;
    node.settle()?;
    node.impose(&remove(4))?;
    node.impose(&remove(3))?;
    node.campaign()?;
    for gone in [3, 4] {
        node.tell(vote(gone, 1, 1, true))?;
    }
    let why =
        "of {n1 n2 n3 n4} n3 and n4 were removed; n1 campaigned, and got the votes of n3 and n4";
    expect::role(&mut node, Role::Candidate, 1, why)?;
    node.tell(vote(2, 1, 1, true))?;
    expect::role(&mut node, Role::Leader, 1, "n1 has the votes of both of {n1 n2}")
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied
/// A new voter is asked for its vote, and majorities are counted with it.
///
/// Hint: the quorum must be computed again from the voters after each change.
fn a_new_voter_is_asked_and_counted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.settle()?;
    node.impose(&add(4))?;
    node.campaign()?;
    node.tell(vote(2, 1, 1, true))?;
    let status = node.status()?;
    let why = "n4 was added to {n1 n2 n3}; n1 campaigned, and has its own vote and that of n2";
    expect::that(
        status.role == Role::Candidate,
        "a candidate with two votes of four is no longer a candidate",
        why,
        notation::status(1, &status),
    )?;
    node.tell(vote(4, 1, 1, true))?;
    expect::role(&mut node, Role::Leader, 1, "n1 has the votes of n1, n2 and n4, of four")
}
