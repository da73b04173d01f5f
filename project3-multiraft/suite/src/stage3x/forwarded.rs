//! Changes that a follower forwards to its leader.

use proto::eraftpb::{ConfChangeTransition, Entry, EntryType};
use raft_harness::members::{Change, add, add_learner, at_once, joint, remove};
use raft_harness::messages::{accepted, entry};
use raft_harness::notation;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{expect_changes, joint_entry, lead_between, the_move};
use crate::harness::scene::{change_entry, forward, leader};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.sift, chapter-3a.md#a-joint-change-is-proposed
/// A leader accepts a forwarded change of several members, and refuses another one while it is
/// pending.
///
/// Hint: `pending_conf_index` is the index of the change in the log.
fn a_forwarded_joint_change_is_accepted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let brought = vec![entry(0, 0, b"x"), joint_entry(&the_move()), entry(0, 0, b"y")];
    node.deliver(&forward(2, 1, brought).into())?;
    let why = "n2 forwarded: x, the change to {n1 n4 n5}, y; the change is allowed";
    expect_changes(&mut node, &[Change::Many(the_move())], why)?;
    let _ = node.propose_change(&add(6))?;
    let asked = format!("{why}; before it was committed, n1 was asked for `add n6`");
    expect_changes(&mut node, &[Change::Many(the_move())], &asked)?;
    node.deliver(&forward(3, 1, vec![change_entry(0, 0, &add(7))]).into())?;
    let why = format!("{why}; before it was committed, n3 forwarded `add n7`");
    expect_changes(&mut node, &[Change::Many(the_move())], &why)
}

// graded: 3X after 3X.sift, chapter-3a.md#a-joint-change-is-proposed
/// Each forwarded change that is not allowed is replaced by an empty entry.
///
/// So the other proposals in the message keep their positions. A second change in the same message
/// is replaced, too, whatever its type. So is a change that does not decode.
///
/// Hint: `read` decodes both types. Keep the first change that is allowed.
fn a_disallowed_joint_change_becomes_an_empty_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let last = node.status()?.last_index;
    let second = at_once([add(6), remove(3)]);
    let brought = vec![
        joint_entry(&the_move()),
        joint_entry(&second),
        change_entry(0, 0, &add(7)),
        entry(0, 0, b"y"),
    ];
    node.deliver(&forward(2, 1, brought).into())?;
    let why = "n2 forwarded: the change to {n1 n4 n5}, a second change, `add n7`, y";
    expect_changes(&mut node, &[Change::Many(the_move())], why)?;
    let end = node.status()?.last_index;
    let seen = node.log(last + 1, end + 1)?.unwrap_or_default();
    let kinds: Vec<(i32, bool)> =
        seen.iter().map(|entry| (entry.entry_type, entry.data.is_empty())).collect();
    let (normal, both) =
        (i32::from(EntryType::EntryNormal), i32::from(EntryType::EntryConfChangeV2));
    expect::that(
        kinds == [(both, false), (normal, true), (normal, true), (normal, false)],
        "a change that is not allowed is not replaced by an empty entry",
        why,
        format!("the log continues with {}: {kinds:?}", notation::entries(&seen)),
    )?;
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let nonsense = Entry { data: vec![0xff; 5].into(), ..joint_entry(&the_move()) };
    node.deliver(&forward(2, 1, vec![nonsense]).into())?;
    expect_changes(&mut node, &[], "n2 forwarded a change whose bytes do not decode")
}

// graded: 3X after 3X.sift, chapter-3a.md#a-joint-change-is-proposed
/// In a joint configuration, a leader accepts only the forwarded change that leaves it.
///
/// Hint: forwarded changes need the same checks as changes proposed here.
fn a_joint_configuration_refuses_other_forwarded_changes(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for brought in [
        change_entry(0, 0, &add(6)),
        joint_entry(&joint(ConfChangeTransition::Auto, &[add(6)])),
        joint_entry(&at_once([add(6), remove(4)])),
    ] {
        let (mut node, _) = lead_between(&lab, &[1, 4, 5], &[1, 2, 3])?;
        node.deliver(&forward(2, 1, vec![brought]).into())?;
        let why = "n1 leads the change from {n1 n2 n3} to {n1 n4 n5}, and n2 forwarded another one";
        expect_changes(&mut node, &[], why)?;
    }
    let (mut node, _) = lead_between(&lab, &[1, 4, 5], &[1, 2, 3])?;
    let end = raft_harness::members::leave();
    node.deliver(&forward(2, 1, vec![joint_entry(&end)]).into())?;
    let why = "n1 leads the change from {n1 n2 n3} to {n1 n4 n5}, and n2 forwarded its end";
    expect_changes(&mut node, &[Change::Many(end)], why)
}

// graded: 3X after 3X.sift, chapter-3a.md#a-joint-change-is-proposed, since 0.1.4
/// A forwarded change is pending until it is applied, even if the entries before it in its message
/// are applied.
///
/// Hint: `sift` returns the change's position among *all* entries of the message.
fn a_forwarded_change_is_pending_at_its_own_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let last = node.status()?.last_index;
    let message = forward(2, 1, vec![entry(0, 0, b"x"), joint_entry(&the_move())]);
    node.tell(message.clone())?;
    node.tell(accepted(2, 1, 1, last + 1))?;
    node.tell(message)?;
    let why = "n2 forwarded x and a change; only x is applied, and the message arrived again";
    expect_changes(&mut node, &[Change::Many(the_move())], why)
}

// graded: 3X after 3X.sift, chapter-3a.md#the-leader-must-stay, since 0.1.4
/// A leader does not accept a forwarded change that takes away its own vote.
///
/// Another voter must take over first.
///
/// Hint: a change stays only if `must_go_to` returns `Ok(None)`.
fn a_forwarded_change_cannot_take_the_leaders_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (change, effect) in [
        (at_once([add(4), remove(1)]), "removes n1"),
        (at_once([add(4), add_learner(1)]), "makes n1 a learner"),
        (at_once([add(4), remove(1), remove(2), remove(3)]), "replaces all voters"),
    ] {
        let (mut node, _) = leader(&lab, &[2, 3])?;
        node.deliver(&forward(2, 1, vec![joint_entry(&change)]).into())?;
        let why = format!("n1 leads, and n2 forwarded a change that {effect}; see `must_go_to`");
        expect_changes(&mut node, &[], &why)?;
    }
    Ok(())
}
