//! The first step: the term rules, which come before all other handling.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::message;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms
/// A node adopts a higher term even from an answer that it no longer needs (section 5.1).
///
/// An answer of an older term changes nothing.
///
/// Hint: the term rules apply to answers as well as to requests. `meet_term` does all of this; no
/// handler is needed.
fn a_higher_term_in_an_answer_is_adopted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(3).vote(3))?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 2))?;
    let why = "it had voted for n3 in term 3, and received an answer of term 2";
    expect::status(&mut node, "unchanged", why, |s| s.term == 3 && s.vote == 3)?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 5))?;
    let why = "it had voted for n3 in term 3, and received an answer of term 5";
    expect::status(&mut node, "in term 5 with a free vote", why, |s| s.term == 5 && s.vote == 0)
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.12
/// An answer of a higher term names no leader.
///
/// Its sender is probably a follower. Clients would be sent to the wrong node.
///
/// Hint: which kinds of messages can only a leader send? See `meet_term`.
fn an_answer_of_a_higher_term_names_no_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(3))?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 5))?;
    let why = "it was in term 3, and received a heartbeat answer of term 5 from n2";
    expect::status(&mut node, "without a leader", why, |s| s.leader == 0)
}
