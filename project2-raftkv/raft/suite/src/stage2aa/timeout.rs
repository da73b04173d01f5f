//! Election timeouts (section 5.2): no node campaigns too early, every node campaigns eventually,
//! and nodes rarely campaign together.

use std::collections::BTreeSet;

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{self, append, heartbeat, request_vote};
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn et(node: &Node) -> u64 {
    node.config().election_tick
}

/// Returns the number of ticks until the node asks for votes in a new term, at most four election
/// timeouts. A candidate may repeat the requests of its current term.
fn until_it_campaigns(node: &mut Node) -> Outcome<u64> {
    let term = node.status()?.term;
    for tick in 1..=4 * et(node) {
        let sent = node.ticks(1)?;
        if messages::of_kind(&sent, MessageType::MsgRequestVote).iter().any(|m| m.term > term) {
            return Ok(tick);
        }
    }
    let limit = 4 * et(node);
    expect::that(
        false,
        "a node never campaigns",
        format!(
            "n{} has received nothing for {limit} ticks; its election timeout is {}",
            node.id,
            et(node)
        ),
        format!("it has sent no vote request of a term after {term}"),
    )?;
    Ok(limit)
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts
/// A follower that receives nothing for an election timeout starts an election (section 5.2).
///
/// It raises its term, votes for itself, and asks all other voters. Its timeout is a random number
/// from `election_tick` up to twice that value.
///
/// Hint: count the ticks since the leader's last message. At the timeout, call `hup`.
fn a_follower_that_hears_nothing_campaigns(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(4))?;
    let mut waited = et(&node) - 1;
    let early = node.ticks(waited)?;
    expect::none(
        &early,
        MessageType::MsgRequestVote,
        "fewer than `election_tick` ticks have passed",
    )?;
    expect::role(&mut node, Role::Follower, 4, "fewer than `election_tick` ticks have passed")?;
    let mut sent = Vec::new();
    while sent.is_empty() && node.status()?.term == 4 {
        sent = node.ticks(1)?;
        waited += 1;
        expect::that(
            waited <= 2 * et(&node),
            "a follower never campaigns",
            "its election timeout is at most two times `election_tick`",
            format!(
                "it has received nothing for {waited} ticks, and `election_tick` is {}",
                et(&node)
            ),
        )?;
    }
    let why = "it was a follower in term 4 and received nothing for its election timeout";
    expect::role(&mut node, Role::Candidate, 5, why)?;
    expect::status(&mut node, "voting for itself", why, |s| s.vote == 1 && s.leader == 0)?;
    for to in [2, 3] {
        expect::some(&sent, &format!("a RequestVote of term 5 to n{to}"), why, |m| {
            m.msg_type() == MessageType::MsgRequestVote && m.to == to && m.term == 5
        })?;
    }
    Ok(())
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#campaigns
/// A candidate that neither wins nor loses starts a new election in the next term after its timeout
/// (section 5.2).
///
/// In the old term, the other nodes have already voted, so no candidate could ever win it.
///
/// Hint: every campaign raises the term, whatever the role was. See `become_candidate`.
fn a_candidate_that_times_out_starts_a_new_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.campaign()?;
    expect::role(&mut node, Role::Candidate, 1, "it campaigned for the first time")?;
    for term in 2..5 {
        let mut sent = Vec::new();
        for _ in 0..2 * et(&node) {
            sent.extend(node.ticks(1)?);
            if node.status()?.term >= term {
                break;
            }
        }
        let why = format!("it was a candidate in term {} and got no answer", term - 1);
        expect::role(&mut node, Role::Candidate, term, &why)?;
        for to in [2, 3] {
            expect::some(&sent, &format!("a RequestVote of term {term} to n{to}"), &why, |m| {
                m.msg_type() == MessageType::MsgRequestVote && m.to == to && m.term == term
            })?;
        }
    }
    Ok(())
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts
/// A heartbeat from the leader restarts a follower's election timer (section 5.2).
///
/// So a node stays a follower as long as it hears from its leader.
///
/// Hint: restart the timer for each message of the leader, even if you already follow it. Set
/// `election_elapsed` to 0 in `follow`.
fn a_message_from_the_leader_resets_the_election_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    for _ in 0..10 {
        node.tell(heartbeat(2, 1, 1, 0))?;
        let sent = node.ticks(et(&node) - 1)?;
        let why = "it hears from its leader more than once per election timeout";
        expect::none(&sent, MessageType::MsgRequestVote, why)?;
        expect::role(&mut node, Role::Follower, 1, why)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts
/// A node that grants its vote restarts its election timer (figure 2).
///
/// That gives the candidate time to win.
///
/// Hint: restart the timer where you grant the vote, even if the term stays the same. The timer is
/// `election_elapsed`.
fn a_granted_vote_resets_the_election_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(1))?;
    for term in 2..8 {
        node.tell(request_vote(2, 1, term, (0, 0)))?;
        let sent = node.ticks(et(&node) - 1)?;
        let why = "it grants a vote more than once per election timeout";
        expect::none(&sent, MessageType::MsgRequestVote, why)?;
    }
    // Repeat the check in a term that the node has already entered, with ten different timeouts.
    for seed in 1..=10 {
        let mut node = lab.node(Setup::new(1, 3).term(2).with(|c| c.seed = seed))?;
        node.ticks(et(&node) - 1)?;
        node.tell(request_vote(2, 1, 2, (0, 0)))?;
        let why = "it started in term 2, and n2 asked for its vote less than a timeout later";
        expect::status(&mut node, "voting for n2", why, |s| s.vote == 2)?;
        let sent = node.ticks(et(&node) - 1)?;
        let why =
            "it granted a vote less than an election timeout ago, in a term that it already knew";
        expect::none(&sent, MessageType::MsgRequestVote, why)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts
/// A message from the leader of an older term does not restart the election timer.
///
/// A deposed leader that does not know of its successor must not keep its old followers from
/// electing a new one.
///
/// Hint: ignore messages of older terms before you reset the timer.
fn a_message_of_an_older_term_does_not_reset_the_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(3))?;
    for _ in 0..2 * et(&node) {
        node.tell(heartbeat(2, 1, 2, 0))?;
        node.tell(append(2, 1, 2, (0, 0), Vec::new()))?;
        node.ticks(1)?;
    }
    expect::status(
        &mut node,
        "a candidate",
        "it is in term 3, and for two election timeouts it heard only from the leader of term 2",
        |s| s.role == Role::Candidate && s.term > 3,
    )
}

fn draws_are_different(timeouts: &[u64], tick: u64, who: &str) -> Outcome {
    let seen: BTreeSet<u64> = timeouts.iter().copied().collect();
    let (least, most) = (seen.first().copied().unwrap_or(0), seen.last().copied().unwrap_or(0));
    expect::that(
        least >= tick && most <= 2 * tick,
        "an election timeout is outside its interval",
        format!("`election_tick` is {tick}: {who} waits from {tick} to {} ticks", 2 * tick),
        format!("in {} elections it waited {least} to {most} ticks", timeouts.len()),
    )?;
    let missing: Vec<u64> = (tick + 1..2 * tick).filter(|t| !seen.contains(t)).collect();
    expect::that(
        missing.is_empty(),
        "election timeouts are not random numbers from the whole interval",
        format!("`election_tick` is {tick}, and {who} timed out {} times", timeouts.len()),
        format!("it never waited {missing:?} ticks; it waited {seen:?}"),
    )
}

// graded: 2AA after 2AA.tick, seeds 4, chapter-2aa.md#timeouts
/// A follower draws a new random election timeout at least once in each term (section 5.2).
///
/// Otherwise, two nodes with the same timeout would split the vote forever.
///
/// Hint: draw from the whole interval in each new term, not only at the start. Call
/// `draw_election_timeout` in `reset`.
fn a_follower_randomizes_each_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).with(|c| c.election_tick = 5))?;
    let mut timeouts = Vec::new();
    for _ in 0..150 {
        let term = node.status()?.term + 1;
        node.tell(heartbeat(2, 1, term, 0))?;
        timeouts.push(until_it_campaigns(&mut node)?);
    }
    draws_are_different(&timeouts, 5, "a follower")
}

// graded: 2AA after 2AA.tick, seeds 4, chapter-2aa.md#timeouts
/// A candidate draws a new random election timeout for each election (section 5.2).
///
/// So after a split vote, one of the candidates most likely times out first.
///
/// Hint: draw from the whole interval in each new term, not only at the start. Call
/// `draw_election_timeout` in `reset`.
fn a_candidate_randomizes_each_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).with(|c| c.election_tick = 5))?;
    until_it_campaigns(&mut node)?;
    let mut timeouts = Vec::new();
    for _ in 0..150 {
        timeouts.push(until_it_campaigns(&mut node)?);
    }
    draws_are_different(&timeouts, 5, "a candidate")
}

// graded: 2AA after 2AA.tick, seeds 4, chapter-2aa.md#timeouts
/// Nodes that start at the same time rarely time out together (section 5.2).
///
/// Timeouts are spread out so that usually only one node starts an election. Five nodes must not
/// draw the same numbers.
///
/// Hint: the configuration gives each node different random numbers. Use them.
fn nodes_seldom_time_out_together(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut nodes = (1..=5).map(|id| lab.node(Setup::new(id, 5))).collect::<Outcome<Vec<_>>>()?;
    let (rounds, mut together) = (60, 0);
    for round in 1..=rounds {
        for node in &mut nodes {
            let leader = if node.id == 1 { 2 } else { 1 };
            let term = node.status()?.term.max(2 * round) + 1;
            node.tell(heartbeat(leader, node.id, term, 0))?;
        }
        let (mut campaigns, mut waited) = (0, 0);
        while campaigns == 0 {
            waited += 1;
            expect::that(
                waited <= 2 * et(&nodes[0]),
                "no follower campaigns",
                "an election timeout is at most two times `election_tick`",
                format!("five nodes have received nothing for {} ticks", waited - 1),
            )?;
            for node in &mut nodes {
                let sent = node.ticks(1)?;
                campaigns +=
                    usize::from(!messages::of_kind(&sent, MessageType::MsgRequestVote).is_empty());
            }
        }
        together += usize::from(campaigns > 1);
    }
    expect::that(
        together <= 35,
        "nodes time out together too often",
        format!("five nodes, an interval of ten ticks, {rounds} elections"),
        format!("in {together} of them two or more nodes campaigned at the same tick"),
    )
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#campaigns
/// A node that is not a voter never campaigns, but it still votes.
///
/// It may be a learner, or it may not know any group yet. Its campaign would only disturb the
/// others. The candidate may know more about the members, so the node still answers its requests.
///
/// Hint: check `promotable` before the timer fires.
fn a_node_outside_the_configuration_never_campaigns(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for setup in
        [Setup::of(9, &[1, 2, 3]), Setup::of(9, &[1, 2, 3]).learners(&[9]), Setup::of(9, &[])]
    {
        let mut node = lab.node(setup.term(3))?;
        let sent = node.ticks(5 * et(&node))?;
        let why = "it is not a voter, and received nothing for five election timeouts";
        expect::none(&sent, MessageType::MsgRequestVote, why)?;
        expect::role(&mut node, Role::Follower, 3, why)?;
        let sent = node.tell(request_vote(2, 9, 4, (0, 0)))?;
        let why = "it is not a voter in its own configuration, and n2 asked for its vote in term 4";
        let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, why)?;
        expect::that(
            !answer.reject,
            "the vote was refused",
            why,
            crate::harness::notation::message(answer),
        )?;
    }
    Ok(())
}
