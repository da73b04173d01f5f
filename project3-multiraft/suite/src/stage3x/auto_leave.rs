//! Joint configurations that end automatically.

use proto::eraftpb::ConfChangeTransition;
use raft_harness::members::{Change, add, at_once, is_joint, joint, leave, remove};
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, Net, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{before_the_move, expect_changes, leader_of, the_move};
use crate::harness::scene::{expect_works, led_group, stranger};

holes::graded_tests!(RaftNode);

// graded: 3X after 3X.auto_leave, chapter-3a.md#a-joint-change-is-proposed
/// A leader leaves the joint configuration automatically, unless the change is of type `Explicit`.
///
/// It proposes the end once, so the client need not ask again.
///
/// Hint: `auto_leave` in the configuration that this node has applied.
fn a_joint_configuration_ends_automatically(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let changes = [add(4), add(5), remove(2), remove(3)];
    for kind in [ConfChangeTransition::Auto, ConfChangeTransition::Implicit] {
        let mut net = before_the_move(&lab)?;
        let change = joint(kind, &changes);
        net.change(1, &change)?;
        for _ in 0..3 {
            net.beats(1)?;
        }
        let why = format!("n1 led {{n1 n2 n3}} and was asked to change to {{n1 n4 n5}} ({kind:?})");
        net.expect_members(1, &[1, 4, 5], &[], &why)?;
        expect_changes(net.node(1)?, &[Change::Many(change), Change::Many(leave())], &why)?;
        expect_works(&mut net, 1, &why)?;
    }
    let mut net = before_the_move(&lab)?;
    net.change(1, &the_move())?;
    for _ in 0..3 {
        net.beats(1)?;
    }
    let why =
        "n1 led {n1 n2 n3} and was asked to change to {n1 n4 n5}, without leaving the old half";
    expect_changes(net.node(1)?, &[Change::Many(the_move())], why)
}

// graded: 3X after 3X.auto_leave, chapter-3a.md#a-joint-change-is-proposed
/// A leader proposes leaving a joint configuration only after applying the entry that began it.
///
/// Until then, this leader still counts majorities of the old half alone.
///
/// Hint: `propose_conf_change` refuses until then. Ask again later.
fn leaving_waits_until_the_joint_configuration_is_applied(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    stranger(&mut net, 4)?;
    let change = at_once([add(4), remove(3)]);
    net.late.insert(1);
    net.change(1, &change)?;
    net.beats(1)?;
    let why =
        "n1 leads {n1 n2 n3}; the change to {n1 n2 n4} is committed, but n1 has not applied it";
    expect_changes(net.node(1)?, &[Change::Many(change.clone())], why)?;
    net.apply(1)?;
    for _ in 0..3 {
        net.beats(1)?;
    }
    let why = "n1 has applied the change to {n1 n2 n4}";
    expect_changes(net.node(1)?, &[Change::Many(change), Change::Many(leave())], why)?;
    net.expect_members(1, &[1, 2, 4], &[], why)
}

/// Returns nodes in a joint configuration of `new` and `old` that must end automatically.
fn on_the_way<'l>(lab: &'l Lab<'l>, new: &[u64], old: &[u64], ids: &[u64]) -> Outcome<Net<'l>> {
    let setup = |&id: &u64| {
        let mut setup = Setup::of(id, new).outgoing(old);
        setup.image.conf.auto_leave = true;
        setup
    };
    lab.net(ids.iter().map(setup).collect())
}

// graded: 3X after 3X.auto_leave, chapter-3a.md#a-joint-change-is-proposed
/// A new leader ends the joint configuration that an earlier leader began.
///
/// It proposes the end after it has applied an entry of its own term.
///
/// Hint: decide by the configuration alone, not by state that a leader remembers.
fn a_new_leader_ends_an_inherited_joint_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = on_the_way(&lab, &[1, 4, 5], &[1, 2, 3], &[1, 2, 3, 4, 5])?;
    net.campaign(4)?;
    for _ in 0..3 {
        net.beats(4)?;
    }
    let why = "all nodes were between {n1 n2 n3} and {n1 n4 n5}, and n4 was elected";
    expect_changes(net.node(4)?, &[Change::Many(leave())], why)?;
    net.expect_members(4, &[1, 4, 5], &[], why)?;
    expect_works(&mut net, 4, why)
}

// graded: 3X after 3X.auto_leave, chapter-3a.md#the-leader-must-stay
/// A leader that is only in the old half hands over before the joint configuration ends.
///
/// A voter of the old half can be elected in between. It must not propose leaving the joint
/// configuration, because it would lose its own vote. So it hands over to a voter that stays, and
/// the new leader makes the proposal.
///
/// Hint: the end is a change like any other, so `must_go_to` applies to it.
fn a_leader_of_the_old_half_hands_over_before_the_end(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = on_the_way(&lab, &[2, 3], &[1, 2], &[1, 2, 3])?;
    net.campaign(1)?;
    for _ in 0..12 {
        net.tick_all()?;
    }
    let why = "all nodes were between {n1 n2} and {n2 n3}, and n1 was elected";
    let leader = leader_of(&mut net, &[2, 3], why)?;
    for _ in 0..3 {
        net.beats(leader)?;
    }
    net.expect_members(leader, &[2, 3], &[], why)?;
    let term = net.status(1)?.term;
    let log = net.log(leader)?;
    let ends: Vec<u64> = log.iter().filter(|e| e.entry_type != 0).map(|entry| entry.term).collect();
    expect::that(
        ends.iter().all(|&ended| ended > 1) && term > 1,
        "a leader that is not in the new half ended the joint configuration itself",
        why,
        format!("in the log of n{leader}, the end has the terms {ends:?}; n1 led term 1"),
    )?;
    net.destroy(1);
    expect_works(&mut net, leader, &format!("{why}; now n1 is gone"))?;
    let conf = net.node(leader)?.conf().clone();
    expect::that(
        !is_joint(&conf),
        "the old half still counts",
        why,
        raft_harness::members::show(&conf),
    )?;
    net.expect_role(leader, Role::Leader, why)
}
