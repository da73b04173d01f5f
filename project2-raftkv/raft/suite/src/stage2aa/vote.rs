//! Votes (section 5.2): a node votes once per term, for the first candidate, and never forgets it.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{Packet, heartbeat, request_vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Returns whether the only answer in `sent` grants the vote to `to` in `term`.
fn granted(sent: &[Packet], to: u64, term: u64, why: &str) -> Outcome<bool> {
    let m = expect::one(sent, MessageType::MsgRequestVoteResponse, why)?;
    expect::that(
        m.to == to && m.term == term,
        "the answer to a vote request has the wrong receiver or term",
        format!("n{to} asked in term {term}"),
        notation::message(m),
    )?;
    Ok(!m.reject)
}

/// Checks whether the node grants its vote to a candidate with an empty log.
pub(super) fn asks(
    node: &mut Node,
    candidate: u64,
    term: u64,
    expected: bool,
    why: &str,
) -> Outcome {
    let sent = node.tell(request_vote(candidate, node.id, term, (0, 0)))?;
    let seen = granted(&sent, candidate, term, why)?;
    let yes = |granted: bool| if granted { "granted" } else { "refused" };
    expect::that(
        seen == expected,
        format!("a vote should have been {}", yes(expected)),
        format!("{why}; then n{candidate} asked for its vote in term {term}"),
        format!("the vote was {}", yes(seen)),
    )
}

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#votes
/// A node grants its vote to the first candidate that asks in a term, and to no other one (section
/// 5.2).
///
/// If the same candidate asks again, the node repeats its answer, because the first one may be
/// lost.
///
/// Hint: grant the vote if it is free or already this candidate's, and record it. A free `vote` is
/// 0.
fn a_node_votes_for_the_first_candidate_that_asks(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (voted, asking, expected) in
        [(0, 2, true), (0, 3, true), (2, 2, true), (3, 3, true), (2, 3, false), (3, 2, false)]
    {
        let mut node = lab.node(Setup::new(1, 3).term(1).vote(voted))?;
        let why = format!("in term 1 it had voted for {}", notation::node(voted));
        asks(&mut node, asking, 1, expected, &why)?;
        let (vote, why) = if expected {
            (asking, format!("n{asking} asked in term 1, and it granted its vote"))
        } else {
            (voted, why)
        };
        expect::status(&mut node, &format!("voting for n{vote}"), &why, |s| s.vote == vote)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#votes
/// If two candidates ask in the same term, a node grants one request and refuses the other, with
/// exactly one answer each.
///
/// If a node voted twice, two candidates could have a majority.
///
/// Hint: return after you send a refusal.
fn a_node_votes_once_a_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    asks(&mut node, 3, 2, true, "it had not voted before")?;
    for _ in 0..2 {
        for other in [2, 4, 5] {
            asks(&mut node, other, 2, false, "in term 2 it had voted for n3")?;
        }
        asks(&mut node, 3, 2, true, "in term 2 it had voted for n3 and then refused others")?;
    }
    expect::status(&mut node, "voting for n3", "it had voted for n3 in term 2", |s| s.vote == 3)
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#votes
/// In each new term, a node's vote is free again.
///
/// Otherwise, there could be only one election.
///
/// Hint: clear the vote whenever the term changes. See `reset`.
fn the_vote_is_free_again_in_a_new_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    for term in 1..6 {
        let (first, second) = if term % 2 == 0 { (2, 3) } else { (3, 2) };
        let why = format!("it has not voted in term {term}");
        asks(&mut node, first, term, true, &why)?;
        let why = format!("in term {term} it had voted for n{first}");
        asks(&mut node, second, term, false, &why)?;
    }
    // The term may also rise without an election that this node takes part in.
    node.tell(heartbeat(2, 1, 9, 0))?;
    node.tell(heartbeat(2, 1, 10, 0))?;
    expect::status(&mut node, "without a vote", "there was no vote request in term 10", |s| {
        s.vote == 0
    })
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#terms
/// In any role, a node that gets a vote request of a higher term becomes a follower and can grant
/// its vote (sections 5.1 and 5.2).
///
/// The candidate's log must be up to date.
///
/// Hint: compare the terms first, whatever your role and the kind of message. See `meet_term`.
fn a_node_in_any_role_can_grant_a_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for was in [Role::Follower, Role::Candidate, Role::Leader] {
        let mut node = lab.node(Setup::new(1, 3))?;
        match was {
            Role::Follower => drop(node.tell(heartbeat(3, 1, 1, 0))?),
            Role::Leader => drop(ScriptedPeers::new(&[2, 3]).elect(&mut node)?),
            _ => drop(node.campaign()?),
        }
        expect::role(&mut node, was, 1, "the test has just brought it into this role")?;
        let sent = node.tell(request_vote(2, 1, 2, (42, 1)))?;
        let why = format!(
            "it was a {} in term 1, and n2, which has a longer log, asked in term 2",
            notation::role(was)
        );
        expect::that(granted(&sent, 2, 2, &why)?, "the vote was refused", &why, "it refused")?;
        expect::role(&mut node, Role::Follower, 2, &why)?;
        expect::status(&mut node, "voting for n2, with no leader yet", &why, |s| {
            s.vote == 2 && s.leader == 0
        })?;
    }
    Ok(())
}

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#terms
/// A vote request of an older term gets no vote and leaves the current vote free (section 5.1;
/// figure 2, RequestVote RPC, rule 1).
///
/// It is a late message from an election that is over.
///
/// Hint: compare the terms before you look at your vote or the logs. `meet_term` refuses the
/// request if `m.term < self.term`.
fn a_vote_request_of_an_older_term_gets_no_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(5))?;
    let why = "it is in term 5, has not voted, and n3 asked in term 3";
    let sent = node.tell(request_vote(3, 1, 3, (9, 2)))?;
    let granted = sent
        .iter()
        .find(|packet| packet.kind() == MessageType::MsgRequestVoteResponse && !packet.msg.reject);
    expect::that(
        granted.is_none(),
        "a vote was granted to a candidate of an older term",
        why,
        granted.map_or_else(String::new, Packet::show),
    )?;
    expect::status(&mut node, "in term 5 without a vote", why, |s| s.vote == 0 && s.term == 5)?;
    asks(&mut node, 2, 5, true, "in term 5, it received only the vote request of term 3")
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#campaigns
/// A candidate votes for itself and for no other node in its term (section 5.2).
///
/// Hint: record your own vote like one that you give to another node. `become_candidate` sets
/// `vote`.
fn a_candidate_keeps_its_own_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.campaign()?;
    let why = "it is a candidate in term 1";
    asks(&mut node, 2, 1, false, why)?;
    expect::role(&mut node, Role::Candidate, 1, why)?;
    ScriptedPeers::new(&[3]).talk(&mut node, vec![request_vote(1, 3, 1, (0, 0)).into()])?;
    asks(&mut node, 2, 1, false, "it leads term 1")?;
    expect::role(&mut node, Role::Leader, 1, "n3 granted its vote; n2 asked in the same term")
}

// graded: 2AA after 2AA.campaign, chapter-2aa.md#terms
/// A node remembers its vote after a crash (figure 2: persistent state).
///
/// After a restart, it must not vote for another candidate in the same term. The original course's
/// tests accept a node that never stores its vote.
///
/// Hint: store each vote, including the one for yourself. It must appear in `Ready.hard_state`.
fn a_vote_survives_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    asks(&mut node, 2, 4, true, "it had not voted before")?;
    node.crash()?;
    let why = "in term 4 it voted for n2, every Ready was durable, then it crashed and restarted";
    asks(&mut node, 3, 4, false, why)?;
    asks(&mut node, 2, 4, true, why)?;
    node.campaign()?;
    node.crash()?;
    let why =
        "in term 5 it was a candidate, every Ready was durable, then it crashed and restarted";
    asks(&mut node, 2, 5, false, why)
}

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#terms, since 0.1.13
/// A node stores its vote even if its term does not change with it (figure 2: persistent state).
///
/// It may have entered the term earlier, through a candidate that it refused.
///
/// Hint: the term and the vote can change separately, and each change must reach the disk.
fn a_vote_in_a_known_term_survives_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(4))?;
    asks(&mut node, 2, 4, true, "it was in term 4 without a vote")?;
    node.crash()?;
    let why = "it was already in term 4 when it voted for n2; all writes finished, and it crashed";
    asks(&mut node, 3, 4, false, why)
}
