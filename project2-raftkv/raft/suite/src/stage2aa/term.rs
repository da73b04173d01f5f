//! Terms (section 5.1): a node adopts every higher term and becomes a follower. Messages of older
//! terms change nothing.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{self, append, heartbeat, message, request_vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.become_follower, chapter-2aa.md#changing-roles
/// A new node starts as a follower in term 0 without a leader, and sends nothing (section 5.2).
///
/// Hint: a node only waits after its start, until a message or a timeout comes. `Raft::new` calls
/// `become_follower` at the end.
fn a_node_starts_as_a_follower(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    expect::role(&mut node, Role::Follower, 0, "it has just started, on an empty disk")?;
    expect::status(&mut node, "without vote and leader", "it has just started", |s| {
        s.vote == 0 && s.leader == 0 && s.last_index == 0 && s.committed == 0
    })?;
    let sent = node.settle()?;
    expect::that(
        sent.is_empty(),
        "a new node sent a message without any input",
        "it has just started, and no time has passed",
        format!("sent: {}", messages::show_all(&sent)),
    )
}

// graded: 2AA after 2AA.become_follower, chapter-2aa.md#terms
/// A restarted node is a follower with the term, vote and log from its disk (figure 2: persistent
/// state).
///
/// Its role before the restart does not matter.
///
/// Hint: becoming a follower clears the vote only if the term changes. What do `become_follower`
/// and `reset` do to a vote of the same term?
fn a_restarted_node_starts_as_a_follower_of_its_old_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(2, 3).log(&[1, 1, 4]).term(5).vote(2).commit(2);
    let mut node = lab.node(setup)?;
    let why = "its disk holds term 5, vote n2, commit 2 and the log [1..2@1 3@4]";
    expect::role(&mut node, Role::Follower, 5, why)?;
    let same_term = format!("{why}; then it became a follower in the same term");
    expect::status(&mut node, "voting for n2, as before", &same_term, |s| s.vote == 2)?;
    expect::status(&mut node, "in the state that its disk holds", why, |s| {
        s.leader == 0 && (s.last_index, s.last_term) == (3, 4) && s.committed == 2
    })
}

const FROM_ABOVE: [MessageType; 5] = [
    MessageType::MsgHeartbeat,
    MessageType::MsgRequestVote,
    MessageType::MsgRequestVoteResponse,
    MessageType::MsgAppendResponse,
    MessageType::MsgHeartbeatResponse,
];

fn hears_of_a_higher_term(node: &mut Node, kind: MessageType, was: &str) -> Outcome {
    let term = node.status()?.term + 3;
    let m = message(kind, 2, 1, term);
    let text = notation::message(&m);
    node.tell(m)?;
    expect::role(node, Role::Follower, term, &format!("it was {was} and received {text}"))
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#terms
/// A follower adopts the higher term of any message that it receives (section 5.1).
///
/// Hint: compare the terms first, whatever your role and the kind of message. See `meet_term`.
fn a_follower_adopts_a_higher_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for kind in FROM_ABOVE {
        let mut node = lab.node(Setup::new(1, 3).term(1))?;
        hears_of_a_higher_term(&mut node, kind, "a follower in term 1")?;
    }
    Ok(())
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#terms
/// A candidate that receives a message of a higher term becomes a follower at once (section 5.1).
///
/// Hint: compare the terms first, whatever your role and the kind of message. See `meet_term`.
fn a_candidate_steps_down_for_a_higher_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for kind in FROM_ABOVE {
        let mut node = lab.node(Setup::new(1, 3))?;
        node.campaign()?;
        expect::role(&mut node, Role::Candidate, 1, "it campaigned and got no answer")?;
        hears_of_a_higher_term(&mut node, kind, "a candidate in term 1")?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#terms
/// A leader that receives a message of a higher term becomes a follower at once (section 5.1).
///
/// Hint: compare the terms first, whatever your role and the kind of message. See `meet_term`.
fn a_leader_steps_down_for_a_higher_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for kind in FROM_ABOVE {
        let mut node = lab.node(Setup::new(1, 3))?;
        ScriptedPeers::new(&[2, 3]).elect(&mut node)?;
        hears_of_a_higher_term(&mut node, kind, "the leader of term 1")?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#terms
/// A message of an older term changes nothing on the receiver (section 5.1).
///
/// The node may answer, to tell the sender its term. But its own term, role, vote, leader, commit
/// index and log stay the same. Networks delay messages, and the sender's term is over.
///
/// Hint: check the term of each message before you use its content. `meet_term` returns false if
/// `m.term < self.term`, for requests *and* for answers.
fn a_message_of_an_older_term_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let stale = || -> Vec<Message> {
        vec![
            append(2, 1, 2, (3, 2), messages::entries(4, &[2, 2])),
            Message { commit: 5, ..append(2, 1, 2, (0, 0), messages::entries(1, &[2])) },
            heartbeat(2, 1, 2, 3),
            request_vote(2, 1, 2, (9, 2)),
            messages::vote(2, 1, 2, true),
            messages::vote(3, 1, 2, true),
            messages::accepted(2, 1, 2, 3),
            messages::refused(2, 1, 2, 3, (0, 0)),
            message(MessageType::MsgHeartbeatResponse, 2, 1, 2),
            messages::install(2, 1, 2, messages::snapshot(7, 2, &[1, 2, 3], b"")),
        ]
    };
    for was in [Role::Follower, Role::Candidate, Role::Leader] {
        for m in stale() {
            let setup = Setup::new(1, 3).log(&[1, 2, 2]).term(5).commit(1);
            let mut peers = ScriptedPeers::like(&setup, &[2, 3]);
            let mut node = lab.node(setup)?;
            node.settle()?;
            match was {
                Role::Follower => {}
                Role::Leader => drop(peers.elect(&mut node)?),
                _ => drop(node.campaign()?),
            }
            let before = node.status()?;
            let log = node.disk.written().terms();
            let text = notation::message(&m);
            node.tell(m)?;
            let after = node.status()?;
            expect::that(
                (before.role, before.term, before.vote, before.leader, before.committed)
                    == (after.role, after.term, after.vote, after.leader, after.committed)
                    && before.progress == after.progress
                    && log == node.disk.written().terms()
                    && before.last_index == after.last_index,
                "a message of an older term changed something",
                format!("{} received {text}", notation::status(1, &before)),
                format!(
                    "now: {}, vote {}, {:?} (match and next were {:?})",
                    notation::status(1, &after),
                    notation::node(after.vote),
                    after.progress,
                    before.progress
                ),
            )?;
        }
    }
    Ok(())
}

// graded: 2AA after 2AA.campaign, chapter-2aa.md#terms
/// A node remembers its term after a crash (figure 2: persistent state).
///
/// Otherwise, it could vote twice in the same term.
///
/// Hint: store each change of the term, including that of your own campaign. It must appear in
/// `Ready.hard_state`.
fn a_term_survives_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.tell(heartbeat(2, 1, 7, 0))?;
    node.crash()?;
    let why = "it followed n2 in term 7, every Ready was durable, then it crashed";
    expect::role(&mut node, Role::Follower, 7, why)?;
    for _ in 0..3 {
        node.campaign()?;
    }
    node.crash()?;
    let why = "it campaigned in terms 8, 9 and 10, every Ready was durable, then it crashed";
    expect::role(&mut node, Role::Follower, 10, why)
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#terms, since 0.1.13
/// A node stores a higher term whichever message brought it (figure 2: persistent state).
///
/// After a crash, it would otherwise follow a leader whose term is over.
///
/// Hint: an answer or a vote request that you refuse can raise the term, too.
fn a_term_from_any_message_survives_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for kind in FROM_ABOVE {
        let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
        let m = message(kind, 2, 1, 4);
        let why = format!("it got {}, all writes finished, and it crashed", notation::message(&m));
        node.tell(m)?;
        node.crash()?;
        expect::role(&mut node, Role::Follower, 4, &why)?;
    }
    Ok(())
}
