//! PreVote (thesis 9.6): a node asks whether it could win before it disturbs the group.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome};

use crate::harness::messages::{append, entries, heartbeat, message, of_kind, vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn with_pre_vote(setup: Setup) -> Setup {
    setup.with(|c| c.pre_vote = true)
}

fn pre_vote(from: u64, to: u64, term: u64, granted: bool) -> Message {
    let kind = MessageType::MsgRequestPreVoteResponse;
    Message { reject: !granted, ..message(kind, from, to, term) }
}

fn ask(from: u64, to: u64, term: u64, last: (u64, u64)) -> Message {
    let kind = MessageType::MsgRequestPreVote;
    Message { index: last.0, log_term: last.1, ..message(kind, from, to, term) }
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#prevote-and-checkquorum
/// A node that starts a pre-vote keeps its term and its vote, even if it never gets an answer.
///
/// It asks for votes in the *next* term.
///
/// Hint: `RequestPreVote` carries `term + 1`.
fn a_pre_candidate_changes_no_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_pre_vote(Setup::new(1, 3).log(&[1, 3]).vote(2)))?;
    let sent = node.ticks(100)?;
    let why =
        "it is in term 3 with the log [1@1 2@3], and received nothing for ten election timeouts";
    expect::none(&sent, MessageType::MsgRequestVote, why)?;
    for to in [2, 3] {
        expect::some(&sent, &format!("a RequestPreVote of term 4 to n{to}"), why, |m| {
            m.msg_type() == MessageType::MsgRequestPreVote
                && (m.to, m.term, m.index, m.log_term) == (to, 4, 2, 3)
        })?;
    }
    expect::role(&mut node, Role::PreCandidate, 3, why)?;
    let hard = node.disk.durable().hard;
    expect::that(
        (hard.term, hard.vote) == (3, 2),
        "a pre-vote changed the term or the vote on disk",
        why,
        notation::hard_state(&hard),
    )
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#prevote-and-checkquorum
/// A pre-candidate starts a real election in the next term only if a majority would vote for it.
///
/// Hint: count pre-votes like votes, then call `ask_for_votes`. `meet_term` (stage 2AA) adopts the
/// term of a no, but not of a yes.
fn a_majority_of_pre_votes_starts_the_election(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_pre_vote(Setup::new(1, 5).term(2)))?;
    node.campaign()?;
    node.tell(pre_vote(2, 1, 3, true))?;
    node.tell(pre_vote(2, 1, 3, true))?;
    expect::role(
        &mut node,
        Role::PreCandidate,
        2,
        "only n2 of five nodes said yes, twice; `meet_term` does not adopt the term of a yes",
    )?;
    let sent = node.tell(pre_vote(3, 1, 3, true))?;
    let why = "n2 and n3 of five nodes would vote for it";
    expect::role(&mut node, Role::Candidate, 3, why)?;
    expect::that(
        of_kind(&sent, MessageType::MsgRequestVote).len() == 4,
        "the real election did not start",
        why,
        format!("sent: {}", crate::harness::messages::show_all(&sent)),
    )?;
    node.tell(vote(2, 1, 3, true))?;
    node.tell(vote(3, 1, 3, true))?;
    expect::role(&mut node, Role::Leader, 3, "n2 and n3 voted for it")?;
    // A refusal carries the voter's term. As in any other message, a higher term is adopted.
    let mut node = lab.node(with_pre_vote(Setup::new(1, 5).term(2)))?;
    node.campaign()?;
    node.tell(pre_vote(2, 1, 7, false))?;
    expect::role(&mut node, Role::Follower, 7, "n2 said no in term 7, which `meet_term` adopts")
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#the-voters-answer
/// A node that grants a pre-vote changes neither its term nor its vote, and may grant it to several
/// nodes.
///
/// It does not restart its election timer either.
///
/// Hint: a pre-vote changes nothing on the voter. Check the exceptions in `meet_term` (stage 2AA),
/// too.
fn granting_a_pre_vote_changes_neither_term_nor_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_pre_vote(Setup::new(1, 5).log(&[1]).term(2)))?;
    for candidate in [2, 3, 4, 2] {
        let sent = node.tell(ask(candidate, 1, 3, (1, 1)))?;
        let why = format!(
            "it is in term 2 and knows no leader, and n{candidate}, which has an equal log, asks for term 3"
        );
        let answer = expect::one(&sent, MessageType::MsgRequestPreVoteResponse, &why)?;
        expect::that(
            !answer.reject && answer.to == candidate && answer.term == 3,
            "a pre-vote was refused, or answered with the wrong receiver or term",
            &why,
            notation::message(answer),
        )?;
        expect::status(&mut node, "in term 2 without a vote", &why, |s| {
            s.term == 2 && s.vote == 0
        })?;
    }
    let hard = node.disk.durable().hard;
    expect::that(
        hard.vote == 0 && hard.term == 2,
        "a pre-vote changed the term or the vote on disk",
        "it granted four pre-votes in term 2",
        notation::hard_state(&hard),
    )
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#the-voters-answer
/// A pre-vote is granted only to a node whose log is up to date, like a vote (section 5.4.1).
///
/// Hint: use one function for both.
fn a_pre_vote_is_refused_for_an_outdated_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (last, expected) in
        [((1, 1), false), ((9, 1), false), ((1, 2), false), ((2, 2), true), ((1, 3), true)]
    {
        let mut node = lab.node(with_pre_vote(Setup::new(1, 3).log(&[1, 2])))?;
        let m = ask(2, 1, 3, last);
        let why = format!("its log is [1@1 2@2], and it got {}", notation::message(&m));
        let sent = node.tell(m)?;
        let granted = sent
            .iter()
            .any(|m| m.kind() == MessageType::MsgRequestPreVoteResponse && !m.msg.reject);
        expect::that(
            granted == expected,
            format!(
                "the pre-vote should have been {}",
                if expected { "granted" } else { "refused" }
            ),
            why,
            crate::harness::messages::show_all(&sent),
        )?;
    }
    // A request for an older term is answered with the current one.
    let mut node = lab.node(with_pre_vote(Setup::new(1, 3).log(&[1]).term(20)))?;
    let sent = node.tell(ask(2, 1, 5, (9, 4)))?;
    let why = "it is in term 20, and n2 asked for term 5";
    expect::some(&sent, "a refusal in term 20", why, |m| {
        m.msg_type() == MessageType::MsgRequestPreVoteResponse && m.reject && m.term == 20
    })?;
    Ok(())
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#the-voters-answer
/// A voter grants a pre-vote for its own current term only if it could also vote for that node in
/// this term.
///
/// Hint: grant it if the voter has already voted for that node, or if the voter has not voted and
/// knows no leader.
fn a_pre_vote_for_the_current_term_respects_the_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (voted, leader, expected) in
        [(2, 0, true), (3, 0, false), (0, 0, true), (0, 3, false), (2, 3, true)]
    {
        let setup = Setup::new(1, 3).log(&[1]).term(5).vote(voted);
        let mut node = lab.node(with_pre_vote(setup))?;
        if leader > 0 {
            node.tell(heartbeat(leader, 1, 5, 0))?;
        }
        let m = ask(2, 1, 5, (1, 1));
        let why = format!(
            "in term 5, its vote is for {}, its leader is {}, and it got {}",
            notation::node(voted),
            notation::node(leader),
            notation::message(&m)
        );
        let sent = node.tell(m)?;
        let granted = sent
            .iter()
            .any(|m| m.kind() == MessageType::MsgRequestPreVoteResponse && !m.msg.reject);
        let should = if expected { "granted" } else { "refused" };
        expect::that(
            granted == expected,
            format!("the pre-vote should have been {should}"),
            why,
            crate::harness::messages::show_all(&sent),
        )?;
    }
    Ok(())
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers
/// A pre-candidate becomes a follower in its own term when a majority has refused it.
///
/// Hint: count the refusals, too.
fn a_majority_of_refusals_ends_the_pre_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_pre_vote(Setup::new(1, 5).log(&[1]).term(2)))?;
    node.campaign()?;
    for (from, role) in [(2, Role::PreCandidate), (3, Role::PreCandidate), (4, Role::Follower)] {
        node.tell(pre_vote(from, 1, 2, false))?;
        let why = format!("the nodes from n2 to n{from} of five have refused their pre-vote");
        expect::role(&mut node, role, 2, &why)?;
    }
    Ok(())
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers
/// Answers to a pre-vote do not count as votes in the real election.
///
/// The answers may arrive after the real election has begun. A node that granted a pre-vote may
/// still vote for another candidate.
///
/// Hint: in which role does which kind of answer count?
fn a_late_pre_vote_answer_is_not_a_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_pre_vote(Setup::new(1, 5).log(&[1]).term(2)))?;
    node.campaign()?;
    for from in [2, 3] {
        node.tell(pre_vote(from, 1, 3, true))?;
    }
    expect::role(&mut node, Role::Candidate, 3, "n2 and n3 granted their pre-votes")?;
    for (from, granted) in [(4, true), (5, true), (2, false), (3, false)] {
        node.tell(pre_vote(from, 1, 3, granted))?;
    }
    let why = "late answers to its pre-vote arrived: yes from n4 and n5, no from n2 and n3";
    expect::role(&mut node, Role::Candidate, 3, why)?;
    for from in [2, 3] {
        node.tell(vote(from, 1, 3, true))?;
    }
    expect::role(&mut node, Role::Leader, 3, &format!("{why}; then n2 and n3 granted their votes"))
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers
/// A pre-candidate that hears from a leader of its own term follows that leader.
///
/// Hint: handle it like a candidate.
fn a_pre_candidate_yields_to_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for word in [heartbeat(2, 1, 2, 0), append(2, 1, 2, (0, 0), entries(1, &[2]))] {
        let mut node = lab.node(with_pre_vote(Setup::new(1, 3).term(2)))?;
        node.campaign()?;
        let why = format!("it was a pre-candidate in term 2 and got {}", notation::message(&word));
        node.tell(word)?;
        expect::role(&mut node, Role::Follower, 2, &why)?;
        expect::status(&mut node, "following n2", &why, |s| s.leader == 2)?;
    }
    Ok(())
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#prevote-and-checkquorum
/// A node that returns after a long partition does not depose the leader.
///
/// This is the purpose of PreVote. Without it, the node's high term would depose a healthy leader.
///
/// Hint: the node cannot win, and learns that without raising its term.
fn a_node_that_returns_does_not_depose_the_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.net((1..=3).map(|id| with_pre_vote(Setup::new(id, 3))).collect())?;
    net.campaign(1)?;
    net.beats(1)?;
    let term = net.status(1)?.term;
    net.isolate(3);
    net.propose(1, b"some data")?;
    net.beats(1)?;
    for _ in 0..100 {
        net.tick(3)?;
    }
    net.heal();
    net.campaign(3)?;
    for _ in 0..40 {
        net.tick_all()?;
    }
    let why = format!(
        "n1 led term {term}; n3 was cut off for ten election timeouts, lacks an entry, and is back"
    );
    for id in 1..=3 {
        let status = net.status(id)?;
        if (status.leader, status.term) != (1, term) {
            return Err(Failure::broke(
                "a node that returned has deposed the leader",
                why,
                notation::status(id, &status),
            ));
        }
    }
    net.expect_commit(3, 2, &why)
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#prevote-and-checkquorum
/// A group with PreVote still elects a leader when it needs one, even if the terms of its nodes
/// differ.
///
/// Hint: a refusal carries the higher term.
fn a_group_with_pre_vote_elects_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for terms in [[0, 0, 0], [1, 5, 9], [7, 2, 2]] {
        let setups = (1..).zip(terms).map(|(id, term)| with_pre_vote(Setup::new(id, 3).term(term)));
        let mut net = lab.net(setups.collect())?;
        let mut leads = false;
        for _ in 0..600 {
            net.tick_all()?;
            let status = net.status(1)?;
            leads = status.leader != 0 && net.status(status.leader)?.role == Role::Leader;
            if leads {
                break;
            }
        }
        expect::that(
            leads,
            "a group with PreVote did not elect a leader",
            format!("three nodes in terms {terms:?}, no message lost, 60 election timeouts"),
            "there is no leader",
        )?;
    }
    Ok(())
}
