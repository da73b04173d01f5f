//! Proposals: only the leader appends them.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages;
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.campaign, chapter-2ab.md#proposals
/// A node that is not the leader never appends a proposal to its own log (section 8).
///
/// A follower forwards the proposal to the leader or refuses it. A candidate refuses it.
///
/// Hint: check the role before you touch the log. Only a leader handles `MsgPropose` by appending.
fn a_node_that_does_not_lead_appends_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for role in [Role::Follower, Role::Candidate] {
        for leader in [0, 2] {
            let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
            if leader > 0 {
                node.tell(messages::heartbeat(leader, 1, 1, 0))?;
            }
            if role == Role::Candidate {
                node.campaign()?;
            }
            let taken = node.propose(b"some data")?.is_ok();
            let sent = node.settle()?;
            let forwarded = sent.iter().any(|m| {
                m.kind() == MessageType::MsgPropose && m.msg.to == 2 && !m.msg.entries.is_empty()
            });
            let why = format!(
                "it was a {}, its known leader was {}, and it received a proposal",
                notation::role(role),
                notation::node(leader)
            );
            expect::log(&mut node, &[1], &why)?;
            expect::that(
                !taken || forwarded,
                "a node that is not the leader accepted a proposal but did not forward it",
                &why,
                format!("it answered Ok and sent: {}", messages::show_all(&sent)),
            )?;
        }
    }
    Ok(())
}
