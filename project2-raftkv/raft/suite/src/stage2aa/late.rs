//! Messages that arrive after their election is over, because networks delay and duplicate them.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use super::vote::asks;
use crate::harness::messages::{heartbeat, message, of_kind, show_all, vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.follow, chapter-2aa.md#the-naive-version-that-fails
/// A node ignores the order to campaign (`MsgTimeoutNow`) of an older term.
///
/// Only the leader of the current term may give that order. An older one comes from a leader that
/// was replaced since. A node that obeys it raises the term and deposes a healthy leader.
///
/// Hint: `meet_term` returns false for every message of an older term, whatever its kind.
fn a_follower_ignores_an_old_order_to_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(4))?;
    node.tell(heartbeat(2, 1, 5, 0))?;
    node.tell(message(MessageType::MsgTimeoutNow, 3, 1, 4))?;
    let why = "it followed n2, the leader of term 5; then it received the order to campaign that n3 had sent in term 4";
    expect::status(&mut node, "a follower of n2 in term 5", why, |s| {
        s.role == Role::Follower && s.term == 5 && s.leader == 2
    })
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#votes, since 0.1.17
/// A node that knows the leader of its term grants no new vote in it, but repeats its earlier one.
///
/// The election is over, so another candidate cannot win it.
///
/// Hint: the vote is free only while both `vote` and `leader_id` are 0. The candidate that already
/// has the vote needs no free one.
fn a_follower_with_a_leader_grants_no_new_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (voted, asking, expected) in [(0, 3, false), (2, 2, true)] {
        let mut node = lab.node(Setup::new(1, 3).term(4).vote(voted))?;
        node.tell(heartbeat(2, 1, 4, 0))?;
        let why = format!("it follows n2 in term 4, and had voted for {}", notation::node(voted));
        asks(&mut node, asking, 4, expected, &why)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#elections
/// Late answers to a campaign change nothing on a node that already follows the leader of that term
/// (section 5.2).
///
/// The campaign is over. A node that still counts the answers finds that it has lost, and forgets
/// its leader.
///
/// Hint: only a candidate counts votes. `handle_vote_response` checks the role first.
fn a_follower_ignores_late_answers_to_its_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    node.campaign()?;
    node.tell(heartbeat(3, 1, 1, 0))?;
    for voter in [3, 4, 5] {
        node.tell(vote(voter, 1, 1, false))?;
    }
    let why = "it campaigned in term 1, but n3 won; then the refusals of n3, n4 and n5 arrived";
    expect::status(&mut node, "a follower of n3 in term 1", why, |s| {
        s.role == Role::Follower && s.term == 1 && s.leader == 3
    })
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections
/// Votes that arrive after the election, or twice, change nothing on the leader.
///
/// A term is won only once. A node that counts such votes becomes leader again. It then forgets
/// what its followers have stored, and drops waiting reads.
///
/// Hint: only a candidate counts votes. `handle_vote_response` checks the role first.
fn a_leader_is_elected_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    node.campaign()?;
    for voter in [2, 3] {
        node.tell(vote(voter, 1, 1, true))?;
    }
    expect::role(&mut node, Role::Leader, 1, "n2 and n3 of five voters granted their votes")?;
    for voter in [4, 5, 2, 3] {
        let sent = node.tell(vote(voter, 1, 1, true))?;
        // A new leader sends heartbeats at once. So heartbeats without a tick show that the node
        // was elected again.
        expect::that(
            of_kind(&sent, MessageType::MsgHeartbeat).is_empty(),
            "a leader sent heartbeats after a late vote, without a tick",
            format!("n1 led term 1 with the votes of n2 and n3; then a vote of n{voter} arrived"),
            format!("sent: {}", show_all(&sent)),
        )?;
    }
    expect::role(&mut node, Role::Leader, 1, "it led term 1, and votes arrived late and twice")
}
