//! The pending change: its contents, its index, and the nodes that check it.

use proto::eraftpb::{ConfChange, MessageType};
use raft_harness::members::{add, add_learner, remove, show_change};
use raft_harness::messages::{accepted, entry, heartbeat, vote};
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::{Outcome, show};

use crate::harness::scene::{change_entry, changes, expect_changes, forward, lead, leader};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.4
/// The log holds a proposed change with all its fields.
///
/// The stores of stage 3B put their command into its `context`.
///
/// Hint: encode the change that you were given.
fn a_proposed_change_keeps_its_context(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let change = ConfChange { context: b"a command".to_vec().into(), ..add(4) };
    let _ = node.propose_change(&change)?;
    let stored = changes(&mut node)?.pop();
    expect::that(
        stored.as_ref().is_some_and(|(_, stored)| *stored == change),
        "the log does not hold the change as it was proposed",
        "`add n4` was proposed with the context \"a command\"",
        stored.map_or("it holds no change".into(), |(_, c)| {
            format!("it holds `{}` with the context {}", show_change(&c), show(&c.context))
        }),
    )
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.4
/// A change that the core has dropped does not block the next one.
///
/// Hint: set `pending_conf_index` only after the append has succeeded.
fn a_dropped_change_is_not_pending(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup =
        Setup::new(1, 3).with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100));
    let (mut node, mut peers) = lead(&lab, setup, &[2, 3])?;
    let sent = node.offer(&[0; 100])?;
    let _ = node.propose_change(&add(4))?;
    peers.talk(&mut node, sent)?;
    let _ = node.propose_change(&add(5))?;
    let why = "`add n4` was dropped for lack of room, so it is not pending; the log was applied, and `add n5` was proposed";
    expect_changes(&mut node, &[add(5)], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.4
/// A new leader accepts no change before its own first entry is applied, even after it has applied
/// an inherited change.
///
/// Hint: `apply_conf_change` leaves `pending_conf_index` alone.
fn an_inherited_change_does_not_end_a_new_leaders_wait(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).entries(vec![change_entry(1, 4, &add_learner(4))]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 5, true))?;
    node.begin_write(accepted(2, 1, 5, 2))?;
    node.applied(1)?;
    let _ = node.propose_change(&add(5))?;
    let why =
        "it applied the inherited change 1@4, but not its own 2@5; then `add n5` was proposed";
    expect_changes(&mut node, &[add_learner(4)], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#forwarded-changes, since 0.1.4
/// A follower forwards a change without checking it, because its own members may be outdated.
///
/// Hint: call `may_change` only on a leader.
fn a_follower_forwards_a_change_unchecked(run: &mut World) -> Outcome {
    let why = "it knows only the voter n2, but follows n3; only the leader can check `remove n2`";
    forwards_each(run, &[remove(2)], why)
}

// graded: 3A after 3A.propose, chapter-3a.md#forwarded-changes, since 0.1.17
/// A follower forwards a change even if it has just forwarded another one.
///
/// The first one may be lost or refused, and only the leader knows that.
///
/// Hint: only a leader has a pending change. Neither set nor check `pending_conf_index` on a
/// follower.
fn a_follower_forwards_a_second_change_too(run: &mut World) -> Outcome {
    let why = "it follows n3, and was asked for `add n4` and then for `add n5`";
    forwards_each(run, &[add(4), add(5)], why)
}

/// Checks that a follower of n3 forwards each of these changes.
fn forwards_each(run: &mut World, changes: &[ConfChange], why: &str) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(1, &[2]).learners(&[1]))?;
    node.tell(heartbeat(3, 1, 5, 0))?;
    for change in changes {
        let _ = node.propose_change(change)?;
        expect::one(&node.settle()?, MessageType::MsgPropose, why)?;
    }
    Ok(())
}

// graded: 3A after 3A.sift, chapter-3a.md#forwarded-changes, since 0.1.4
/// A forwarded change is pending until its own entry is applied, wherever it stood in the message.
///
/// Hint: `sift` returns the position among all entries.
fn a_forwarded_change_is_pending_at_its_own_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.tell(forward(2, 1, vec![entry(0, 0, b"a write"), change_entry(0, 0, &add(4))]))?;
    node.tell(accepted(2, 1, 1, 2))?;
    let _ = node.propose_change(&add(5))?;
    let why = "a forwarded message had a write at position 0 and `add n4` at position 1; only the write is applied";
    expect_changes(&mut node, &[add(4)], why)
}

// graded: 3A after 3A.go, chapter-3a.md#a-group-that-is-left-behind, since 0.1.4
/// One of two voters hands over before its removal, even if the group has learners.
///
/// Hint: count voters, not members.
fn a_learner_is_not_a_third_voter(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lead(&lab, Setup::of(1, &[1, 3]).learners(&[2]), &[2, 3])?;
    let _ = node.propose_change(&remove(1))?;
    expect::some(
        &node.settle()?,
        "a TimeoutNow to the only other voter",
        "n1 leads {n1 n3, learner n2} and was asked to remove itself",
        |m| m.msg_type() == MessageType::MsgTimeoutNow && m.to == 3,
    )
    .map(drop)
}
