//! Late answers, repeated campaigns, and the timers of the extra features.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{entry, heartbeat, message, of_kind, request_vote, vote};
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn pre_voter<'l>(lab: &'l Lab<'l>, size: u64) -> Outcome<Node<'l>> {
    lab.node(Setup::new(1, size).term(5).with(|c| c.pre_vote = true))
}

/// Returns a granted pre-vote for a campaign in `term`.
fn yes(from: u64, term: u64) -> Message {
    message(MessageType::MsgRequestPreVoteResponse, from, 1, term)
}

fn with_leases() -> Setup {
    Setup::new(1, 3).with(|c| (c.check_quorum, c.lease_read) = (true, true))
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers, since 0.1.4
/// A pre-campaign does not count the answers that an earlier one has recorded.
///
/// Hint: `pre_campaign` clears `votes`.
fn each_pre_campaign_counts_from_zero(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = pre_voter(&lab, 5)?;
    for voter in [2, 3] {
        node.campaign()?;
        node.tell(yes(voter, 6))?;
    }
    let why = "of five voters, n2 said yes in its first pre-campaign, and only n3 in its second";
    expect::role(&mut node, Role::PreCandidate, 5, why)
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers, since 0.1.4
/// A pre-candidate does not count votes of its last real campaign.
///
/// Votes and pre-votes together are not a majority: the term could get two leaders.
///
/// Hint: `handle_vote_response` (stage 2AA) counts only on a `Candidate`.
fn a_pre_candidate_ignores_late_votes(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = pre_voter(&lab, 5)?;
    node.campaign()?;
    for voter in [2, 3] {
        node.tell(yes(voter, 6))?;
    }
    node.campaign()?;
    node.tell(yes(2, 7))?;
    node.tell(vote(3, 1, 6, true))?;
    let why = "of five voters, n2 granted a pre-vote for term 7; then `handle_vote_response` got a late vote of term 6";
    expect::role(&mut node, Role::PreCandidate, 6, why)
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers, since 0.1.4
/// Pre-votes change nothing on a node that has found a leader since it asked.
///
/// Hint: check the role before you count.
fn a_follower_ignores_late_pre_votes(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = pre_voter(&lab, 3)?;
    node.campaign()?;
    node.tell(heartbeat(2, 1, 5, 0))?;
    for voter in [2, 3] {
        node.tell(yes(voter, 6))?;
    }
    let why = "a heartbeat ended its pre-campaign (see `follow`); then two pre-votes arrived";
    expect::role(&mut node, Role::Follower, 5, why)
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#the-voters-answer, since 0.1.4
/// A node that grants a pre-vote keeps its election timer running.
///
/// Hint: a pre-vote changes nothing on the voter.
fn a_granted_pre_vote_does_not_restart_the_election_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = pre_voter(&lab, 3)?;
    for _ in 0..2 * node.config().election_tick {
        node.tell(message(MessageType::MsgRequestPreVote, 2, 1, 6))?;
        node.ticks(1)?;
    }
    let why =
        "for two election timeouts it only granted pre-votes, which must not restart its timer";
    expect::role(&mut node, Role::PreCandidate, 5, why)
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#counting-the-answers, since 0.1.4
/// With PreVote, each election timeout starts one pre-campaign.
///
/// Hint: `tick_election` (stage 2AA) uses `usual_campaign`.
fn a_pre_candidate_asks_once_per_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = pre_voter(&lab, 2)?;
    let count = of_kind(&node.ticks(30)?, MessageType::MsgRequestPreVote).len();
    let why = "PreVote is on, a timeout takes 10 to 19 ticks, and 30 ticks passed";
    expect::that(
        (1..=3).contains(&count),
        "`tick_election` does not start one pre-campaign per timeout",
        why,
        format!("it asked n2 for {count} pre-votes"),
    )
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#the-voters-answer, since 0.1.4
/// The refusal of a pre-vote carries the voter's own term.
///
/// The candidate adopts the term of a refusal. With the term of its request, it would depose the
/// leader.
///
/// Hint: only a yes carries the term of the request.
fn a_refused_pre_vote_carries_the_voters_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[5]).with(|c| c.pre_vote = true))?;
    let sent = node.tell(message(MessageType::MsgRequestPreVote, 2, 1, 6))?;
    let why = "it is in term 5; n2, whose log is behind, asked about term 6, which `meet_term` must not adopt";
    expect::some(&sent, "a refusal in term 5", why, |m| m.reject && m.term == 5).map(drop)
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#checkquorum, since 0.1.4
/// Answers of learners do not count for CheckQuorum.
///
/// Hint: ask `Quorum::active`. `tick_leader` (stage 2AA) acts on the result.
fn learners_do_not_keep_a_leader_in_office(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) =
        lab.leader(Setup::new(1, 3).learners(&[4, 5]).with(|c| c.check_quorum = true))?;
    peers.only(&[4, 5]);
    peers.beats(&mut node, 25)?;
    expect::status(
        &mut node,
        "deposed",
        "only its learners answered for two election timeouts",
        |s| s.role != Role::Leader,
    )
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#the-followers-promise, since 0.1.4
/// With leases, a node grants no vote right after a restart.
///
/// A lease may depend on a heartbeat that it answered before the restart.
///
/// Hint: see `reads.may_have_promised`.
fn a_restarted_node_keeps_a_possible_promise(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_leases())?;
    node.tell(heartbeat(2, 1, 5, 0))?;
    node.crash()?;
    node.tell(request_vote(3, 1, 8, (0, 0)))?;
    let why = "it answered a heartbeat, which gave n2 a lease, and restarted; n3 asked for its vote at once";
    expect::status(&mut node, "without a vote", why, |s| s.vote == 0)
}

// graded: 2X after 2X.lease, chapter-2x.md#leases, since 0.1.4
/// A lease starts when the answered heartbeat was sent, however late the answer arrives.
///
/// Hint: use the send time of the confirmed round, not the current time or a later round.
fn a_late_answer_does_not_extend_a_lease(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(with_leases())?;
    let late = node.ticks(1)?;
    node.ticks(6)?;
    peers.talk(&mut node, late)?;
    node.ticks(4)?;
    node.request_read(b"read")?;
    node.settle()?;
    let why = "a lease does not start at the send time of the answered heartbeat";
    expect::that(
        node.reads.is_empty(),
        why,
        "that heartbeat left a whole election timeout ago, and its answers took 6 ticks",
        "n1 released a read without asking a quorum",
    )
}

// graded: 2X after 2X.lease, chapter-2ab.md#reads, since 0.1.4
/// Under a lease, the answer to a forwarded read goes to the node that forwarded it.
///
/// Hint: `serve_read` (stage 2AB) passes `from` to `answer_read`.
fn a_lease_answers_the_node_that_asked(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(with_leases())?;
    peers.beats(&mut node, 1)?;
    let sent = node.tell(Message {
        entries: vec![entry(0, 0, b"read")],
        ..message(MessageType::MsgReadIndex, 3, 1, 0)
    })?;
    expect::some(
        &sent,
        "a ReadIndexResp to n3",
        "n1 has a lease, and `serve_read` got a read from n3",
        |m| m.msg_type() == MessageType::MsgReadIndexResp && m.to == 3,
    )
    .map(drop)
}
