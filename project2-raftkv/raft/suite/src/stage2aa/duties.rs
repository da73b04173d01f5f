//! Duties of the election code that later stages depend on.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Outcome, show};

use crate::harness::messages::{
    Packet, accepted, append, entries, entry, heartbeat, install, message, of_kind, request_vote,
    show_all, snapshot, vote,
};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Returns n1 after it has won an election with the vote of n2.
fn elected<'l>(lab: &'l Lab<'l>, setup: Setup) -> Outcome<Node<'l>> {
    let mut node = lab.node(setup)?;
    win(&mut node)?;
    Ok(node)
}

fn win(node: &mut Node) -> Outcome {
    node.campaign()?;
    let term = node.status()?.term;
    node.tell(vote(2, 1, term, true))?;
    expect::role(node, Role::Leader, term, "it campaigned, and n2 granted its vote")
}

/// Returns a node with leases that has waited long enough after its start to campaign.
fn with_leases<'l>(lab: &'l Lab<'l>) -> Outcome<Node<'l>> {
    let setup = Setup::new(1, 3).log(&[1, 1, 4]).commit(2);
    let mut node = lab.node(setup.with(|c| (c.check_quorum, c.lease_read) = (true, true)))?;
    node.ticks(node.config().election_tick)?;
    Ok(node)
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.4
/// A node answers a heartbeat or an append of an older term with its own term.
///
/// The sender may have no other way to learn that it is behind. A node that knows PreVote also
/// refuses such a request of an older term.
///
/// Hint: answer an old request before you drop it. The comment of `meet_term` lists the answer to
/// each kind of request.
fn a_request_of_an_older_term_is_answered(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for kind in [MessageType::MsgHeartbeat, MessageType::MsgAppend, MessageType::MsgRequestPreVote]
    {
        let mut node = lab.node(Setup::new(1, 3).term(7).with(|c| c.pre_vote = true))?;
        let m = message(kind, 2, 1, 4);
        let why = format!("it is in term 7, and got {}", notation::message(&m));
        // A Raft without PreVote refuses that kind of message.
        let refused = node.order(Input::Step(Packet::from(m).bytes))?.is_err();
        if refused && kind == MessageType::MsgRequestPreVote {
            continue;
        }
        expect::some(&node.settle()?, "an answer in term 7 that grants nothing", &why, |m| {
            (m.to, m.term) == (2, 7) && (m.reject || kind != MessageType::MsgRequestPreVote)
        })?;
    }
    Ok(())
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.17
/// A node sends nothing in return for an answer of an older term.
///
/// Its sender has asked for nothing. A node that answers answers can start an endless exchange.
///
/// Hint: only requests get an answer. The comment of `meet_term` lists them.
fn an_answer_of_an_older_term_gets_no_answer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let alive = message(MessageType::MsgHeartbeatResponse, 2, 1, 4);
    for m in [alive, vote(2, 1, 4, true), accepted(2, 1, 4, 0)] {
        let why = format!("n1 is in term 7, and got {}", notation::message(&m));
        let sent = lab.node(Setup::new(1, 3).term(7))?.tell(m)?;
        let seen = format!("sent: {}", show_all(&sent));
        expect::that(sent.is_empty(), "an answer of an older term was answered", why, seen)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.13
/// The answer to a request of an older term returns no context and acknowledges no entry.
///
/// The answer carries the current term, and its receiver may lead that term by now. It would take
/// the context as the confirmation of a new read, and the index as a copy of its own entries.
///
/// Hint: this answer only tells your term, so copy nothing from the request or your log into it.
/// See `meet_term`.
fn an_answer_to_an_older_term_promises_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for m in [
        Message { context: 1_u64.to_be_bytes().to_vec().into(), ..heartbeat(2, 1, 4, 0) },
        append(2, 1, 4, (2, 1), entries(3, &[4])),
        install(2, 1, 4, snapshot(3, 4, &[1, 2, 3], b"state")),
    ] {
        // raft-rs answers only with PreVote or CheckQuorum.
        let setup = Setup::new(1, 3).log(&[1, 1, 4]).term(7).with(|c| c.pre_vote = true);
        let why = format!("n1 is in term 7, and got {}", notation::message(&m));
        for answer in lab.node(setup)?.tell(m)? {
            expect::that(
                answer.msg.context.is_empty(),
                "the answer to a heartbeat of an older term returns its context",
                &why,
                format!("sent: {}, context {}", answer.show(), show(&answer.msg.context)),
            )?;
            expect::that(
                answer.kind() != MessageType::MsgAppendResponse
                    || answer.msg.reject
                    || answer.msg.index == 0,
                "the answer to a request of an older term acknowledges entries",
                &why,
                format!("sent: {}", answer.show()),
            )?;
        }
    }
    Ok(())
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.4
/// A forwarded proposal has no term, and reaches its handler in every term.
///
/// On a node without a leader, that handler returns an error.
///
/// Hint: in `meet_term`, term 0 does not count as an older term.
fn a_message_without_a_term_is_handled(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(7))?;
    let m =
        Message { entries: vec![entry(0, 0, b"a")], ..message(MessageType::MsgPropose, 2, 1, 0) };
    let answer = node.order(Input::Step(Packet::from(m).bytes))?;
    let why = "n1 knows no leader, so its handler refuses a forwarded proposal";
    expect::that(
        answer.is_err(),
        "a node without a leader returned no error for a proposal with term 0",
        why,
        "`step` returned Ok",
    )
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#following-a-leader, since 0.1.4
/// A follower's commit index is the largest one that a heartbeat has carried.
///
/// Heartbeats may arrive out of order.
///
/// Hint: keep the larger of your commit index and the heartbeat's. See `log.commit_to`.
fn a_heartbeat_only_raises_the_commit_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 5]))?;
    for (commit, expected) in [(3, 3), (2, 3), (4, 4)] {
        node.deliver(&heartbeat(2, 1, 5, commit).into())?;
        let why = format!("its log ends at 4, and the last heartbeat had commit={commit}");
        expect::commit(&mut node, expected, &why)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.campaign, chapter-2aa.md#campaigns, since 0.1.4
/// Vote requests carry the context of their campaign.
///
/// It tells the voters that the leader itself has asked for this election.
///
/// Hint: pass the `context` of `ask_for_votes` on.
fn vote_requests_carry_the_context_of_their_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.tell(heartbeat(2, 1, 5, 0))?;
    let sent = node.tell(message(MessageType::MsgTimeoutNow, 2, 1, 5))?;
    let why = "its leader told it to campaign, so `ask_for_votes` got a context";
    expect::some(&sent, "a vote request with that context", why, |m| {
        m.msg_type() == MessageType::MsgRequestVote && m.context == b"CampaignTransfer"[..]
    })
    .map(drop)
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts, since 0.1.4
/// A node that refuses a vote in its own term keeps its election timer running.
///
/// Otherwise a candidate that cannot win keeps better ones from campaigning.
///
/// Hint: decide on the vote before you touch the timer. Where does `handle_request_vote` change
/// `election_elapsed`?
fn a_refused_vote_does_not_restart_the_election_timer(run: &mut World) -> Outcome {
    campaigns_despite_requests(run, Setup::new(1, 3).log(&[1, 1]).term(5))
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts, since 0.1.17
/// A node that refuses a candidate because its vote is taken keeps its election timer running.
///
/// Hint: an up-to-date log is only one of two conditions for a vote. Restart the timer only if both
/// hold. See `handle_request_vote`.
fn a_second_candidate_does_not_restart_the_election_timer(run: &mut World) -> Outcome {
    campaigns_despite_requests(run, Setup::new(1, 3).log(&[1]).term(5).vote(3))
}

/// Checks that n1 times out while it keeps refusing n2, whose log is [1@1], in term 5.
fn campaigns_despite_requests(run: &mut World, setup: Setup) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(setup)?;
    for _ in 0..2 * node.config().election_tick {
        node.tell(request_vote(2, 1, 5, (1, 1)))?;
        node.ticks(1)?;
    }
    let why = "for two election timeouts it only refused votes, which must not restart its timer";
    expect::status(&mut node, "a candidate", why, |s| s.role == Role::Candidate)
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#changing-roles, since 0.1.4
/// A change of term keeps the clock that measures leases.
///
/// With leases, a node neither votes nor campaigns for one election timeout after its start. It
/// must not wait again in each term.
///
/// Hint: `reads` holds that clock. Call `reads.reset` instead of replacing `reads`.
fn a_new_term_does_not_restart_the_clock_of_leases(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = with_leases(&lab)?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 9))?;
    node.campaign()?;
    let why = "an election timeout after its start, it entered term 9 and was asked to campaign";
    expect::role(&mut node, Role::Candidate, 10, why)
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections, since 0.1.4
/// Each leadership starts with the state that replication and reads need, and leaves none behind.
///
/// No message of this stage shows that state, so the node checks it itself.
///
/// Hint: the comments of `reset`, `become_leader` and `send_heartbeats` name each field.
fn each_leadership_starts_with_fresh_state(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = with_leases(&lab)?;
    for term in [9, 12] {
        // No heartbeat is answered, so no code of stage 2X runs.
        win(&mut node)?;
        node.tell(vote(3, 1, term, false))?;
        expect::role(&mut node, Role::Follower, term, "it led, and learned of a higher term")?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#counting-votes, since 0.1.4
/// The only voter of a group wins with its own vote, even if the group has learners.
///
/// Hint: let `record_vote` decide. `peers` and `progress` include the learners.
fn a_single_voter_wins_without_its_learners(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1).learners(&[2, 3]))?;
    node.campaign()?;
    expect::role(
        &mut node,
        Role::Leader,
        1,
        "it campaigned as the only voter; n2 and n3 are learners",
    )
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#heartbeats, since 0.1.4
/// A leader sends heartbeats to its learners, too.
///
/// After a lost append, only the answer to a heartbeat restarts replication.
///
/// Hint: `peers` has all other members; the quorum has only the voters.
fn learners_get_heartbeats(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab, Setup::new(1, 3).learners(&[7]))?;
    expect::some(
        &node.ticks(2)?,
        "a heartbeat to the learner n7",
        "n1 led for two heartbeat intervals",
        |m| m.msg_type() == MessageType::MsgHeartbeat && m.to == 7,
    )
    .map(drop)
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#heartbeats, since 0.1.4
/// A heartbeat commits no entry that its receiver has not acknowledged.
///
/// The receiver may have another leader's entry at that index.
///
/// Hint: a follower's next index is only a guess. Which index is certain?
fn a_heartbeat_commits_nothing_unacknowledged(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab, Setup::new(1, 3).log(&[1, 1, 4]).commit(2))?;
    let why = "n1 is a new leader with commit index 2; n3 has acknowledged nothing, so its match index is 0";
    expect::some(&node.ticks(2)?, "a heartbeat to n3 with commit=0", why, |m| {
        m.msg_type() == MessageType::MsgHeartbeat && (m.to, m.commit) == (3, 0)
    })
    .map(drop)
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#heartbeats, since 0.1.4
/// An idle leader sends each member at most one heartbeat per heartbeat interval.
///
/// Hint: what happens to the heartbeat timer when the heartbeats are sent? See `heartbeat_elapsed`.
fn a_leader_waits_between_heartbeats(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab, Setup::new(1, 2).with(|c| c.heartbeat_tick = 3))?;
    let count = of_kind(&node.ticks(30)?, MessageType::MsgHeartbeat).len();
    expect::that(
        count <= 10,
        "a leader sent more than one heartbeat per interval",
        "`heartbeat_tick` is 3, and n1 led for 30 ticks",
        format!("it sent {count} heartbeats to n2"),
    )
}
