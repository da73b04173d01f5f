//! The conditions under which a node may campaign.

use proto::eraftpb::MessageType;
use raft_harness::members;
use raft_harness::messages::{Packet, entry};
use raft_harness::protocol::{Input, RaftNode, Role};
use raft_harness::world::{Lab, Node, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{change_entry, expect_works, led_group, timeout_now};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.look, chapter-3a.md#who-may-campaign
/// A node whose members can change still elects leaders and commits writes.
///
/// It must behave like the Raft node of project 2.
///
/// Hint: every tick, step and campaign ends with `look`.
fn a_group_elects_and_commits_as_before(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    expect_works(&mut net, 1, "three nodes, all up; n1 campaigned")?;
    net.campaign(2)?;
    net.beats(2)?;
    expect_works(&mut net, 2, "three nodes, all up; n2 campaigned after n1")?;
    for id in 1..=3 {
        net.expect_commit(id, 9, "two elections and two writes")?;
    }
    Ok(())
}

// Checks that the node never asks for votes: not after a timeout, not when its driver asks, and not
// after a MsgTimeoutNow.
fn expect_never_runs(node: &mut Node, who: &str) -> Outcome {
    let term = node.status()?.term;
    let why = |what: &str| format!("n{} {who}; {what}", node.id);
    let (waited, asked, told) = (
        why("60 ticks passed without a message from a leader"),
        why("its driver called `campaign`"),
        why("it got a MsgTimeoutNow"),
    );
    let silent = |node: &mut Node, sent: &[Packet], why: &str| -> Outcome {
        expect::none(sent, MessageType::MsgRequestVote, why)?;
        expect::status(node, "a waiting follower", why, |s| {
            s.role == Role::Follower && s.term <= term.max(1)
        })
    };
    let sent = node.ticks(60)?;
    silent(node, &sent, &waited)?;
    let sent = node.campaign()?;
    silent(node, &sent, &asked)?;
    let sent = node.tell(timeout_now(9, node.id, term.max(1)))?;
    silent(node, &sent, &told)
}

// graded: 3A after 3A.look, chapter-3a.md#who-may-campaign
/// A node without members never campaigns.
///
/// A peer that was created by a message has no members yet. It must wait for the leader's snapshot
/// or log, however long that takes. A group without members has no majority, so an election would
/// mean nothing.
///
/// Hint: which nodes are `promotable`? An empty configuration needs an answer, too.
fn a_peer_without_a_group_never_campaigns(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(4, &[]))?;
    expect_never_runs(&mut node, "was just created and has no members")
}

// graded: 3A after 3A.look, chapter-3a.md#who-may-campaign
/// A learner never campaigns.
///
/// It receives the log but has no vote. So it does not campaign after an election timeout, nor when
/// it is told to.
///
/// Hint: only a voter is `promotable`.
fn a_learner_never_campaigns(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(4, &[1, 2, 3]).learners(&[4]).log(&[1, 1]))?;
    expect_never_runs(&mut node, "is a learner")
}

// graded: 3A after 3A.look, chapter-3a.md#who-may-campaign
/// A node that is not in its own configuration never campaigns.
///
/// It was removed. A campaign would only disturb a group that works.
///
/// Hint: only a voter is `promotable`.
fn a_node_outside_its_group_never_campaigns(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(1, &[2, 3, 4]).log(&[1, 1]))?;
    expect_never_runs(&mut node, "is not among its members n2, n3 and n4")
}

fn with_change<'l>(lab: &'l Lab<'l>) -> Outcome<Node<'l>> {
    let log = vec![entry(1, 1, b""), change_entry(2, 1, &members::add(4)), entry(3, 1, b"a write")];
    let setup = Setup::new(1, 3).entries(log).applied(1);
    // The write after the change is committed, too.
    let mut node = lab.node(setup.commit(3))?;
    // The entries are handed out, but the state machine has not applied them yet.
    while let Some(taken) = node.ready()? {
        node.persisted(taken.number)?;
    }
    Ok(node)
}

fn take_all(node: &mut Node) -> Outcome<Vec<Packet>> {
    let mut sent = Vec::new();
    while let Some(taken) = node.ready()? {
        sent.extend(taken.messages);
        sent.extend(node.persisted(taken.number)?);
    }
    Ok(sent)
}

// graded: 3A after 3A.look, chapter-3a.md#who-may-campaign
/// A node does not campaign while a committed membership change is not applied.
///
/// It does not yet know who has a vote. It could win with a majority of the old group, while the
/// new group already has a leader.
///
/// Hint: `conf::harmless` is the gate. The core asks it about each entry that is committed and not
/// applied. Does `tick_election` (stage 2AA) go through `hup`, which checks the gate?
fn a_node_with_an_unapplied_change_does_not_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = with_change(&lab)?;
    let why = "entry 2 adds n4 and is committed; n1 has applied only entry 1";
    for _ in 0..60 {
        let _ = node.order(Input::Tick)?;
        let sent = take_all(&mut node)?;
        let why = format!("{why}; it got only ticks");
        expect::none(&sent, MessageType::MsgRequestVote, &why)?;
    }
    let _ = node.order(Input::Campaign)?;
    let sent = take_all(&mut node)?;
    expect::none(&sent, MessageType::MsgRequestVote, why)?;
    node.deliver(&timeout_now(2, 1, 1).into())?;
    let sent = take_all(&mut node)?;
    expect::none(&sent, MessageType::MsgRequestVote, why)?;
    expect::status(&mut node, "a follower", why, |s| s.role == Role::Follower)
}

// graded: 3A after 3A.apply, chapter-3a.md#who-may-campaign
/// After a node has applied a membership change, it can campaign again and asks the new member for
/// its vote.
///
/// Hint: after `apply_conf_change`, the core has the new members.
fn a_node_campaigns_again_after_applying_the_change(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = with_change(&lab)?;
    node.applied(3)?;
    let why = "entry 2 adds n4; n1 has applied it, and campaigns";
    let sent = node.campaign()?;
    expect::some(&sent, "a MsgRequestVote to n4", why, |m| {
        m.msg_type() == MessageType::MsgRequestVote && m.to == 4
    })
    .map(drop)
}
