//! The leader that a node knows. No election depends on it, but clients are sent there.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{heartbeat, message, request_vote, vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#changing-roles, since 0.1.12
/// A node knows no leader in a new term, until it wins or hears from the winner.
///
/// Neither the old leader nor a candidate that got its vote counts.
///
/// Hint: forget the leader whenever the term changes. Look at `leader_id` in `reset` and in
/// `meet_term`.
fn a_new_term_begins_without_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let answer = message(MessageType::MsgHeartbeatResponse, 3, 1, 9);
    for news in [answer, vote(3, 1, 9, false), request_vote(3, 1, 9, (0, 0))] {
        for role in [Role::Follower, Role::Candidate, Role::Leader] {
            let mut node = lab.node(Setup::new(1, 3))?;
            node.tell(heartbeat(2, 1, 4, 0))?;
            if role != Role::Follower {
                node.campaign()?;
                let why = "it followed n2 in term 4, and then campaigned";
                expect::status(&mut node, "without a leader", why, |s| s.leader == 0)?;
            }
            if role == Role::Leader {
                node.tell(vote(2, 1, 5, true))?;
                let why = "it won the election of term 5";
                expect::status(&mut node, "its own leader", why, |s| s.leader == 1)?;
            }
            let (role, text) = (notation::role(role), notation::message(&news));
            let why = format!("it was a {role} in an older term, and received {text}");
            node.tell(news.clone())?;
            expect::status(&mut node, "a follower without a leader in term 9", &why, |s| {
                (s.role, s.term, s.leader) == (Role::Follower, 9, 0)
            })?;
        }
    }
    Ok(())
}
