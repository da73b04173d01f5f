//! Election Safety (figure 3): a term has at most one leader. For that, each node votes once per
//! term (section 5.2) and remembers its vote after a crash (figure 2: persistent state).

use std::collections::BTreeMap;

use proto::eraftpb::MessageType;
use sim::failure::{Failure, Outcome};
use sim::monitors::rules::{self, Leaders, SentVote, Witness};

use crate::messages::Packet;
use crate::notation;
use crate::protocol::{Role, Status};
use crate::world::{Node, When};

/// The votes and the leaders of each term.
#[derive(Debug, Default)]
pub struct Votes {
    // voter -> the votes in its messages. A candidate's vote request shows its own vote.
    told: BTreeMap<u64, rules::Votes>,
    leaders: Leaders,
    /// The number of terms that had a leader.
    pub elections: u64,
}

impl Votes {
    /// Returns the leader of this term, if there was one.
    pub fn leader(&self, term: u64) -> Option<u64> {
        self.leaders.of(term)
    }

    pub(super) fn on_status(&mut self, when: When, id: u64, status: &Status) -> Outcome {
        if status.role == Role::Leader { self.leads(when, id, status.term) } else { Ok(()) }
    }

    fn leads(&mut self, when: When, id: u64, term: u64) -> Outcome {
        match self.leaders.record(term, Witness::untimed(id)) {
            Ok(elected) => self.elections += u64::from(elected),
            Err(Witness { node: other, .. }) => {
                let voters = |of: u64| {
                    let all: Vec<String> = self
                        .told
                        .iter()
                        .filter(|(_, votes)| votes.candidate(term) == Some(of))
                        .map(|(voter, _)| notation::node(*voter))
                        .collect();
                    if all.is_empty() { "none, not even its own".into() } else { all.join(", ") }
                };
                return Err(Failure::broke(
                    format!("two leaders in term {term}: Election Safety is broken"),
                    format!(
                        "n{other} leads or led term {term}; votes that were sent for it: {}",
                        voters(other)
                    ),
                    format!(
                        "{when}n{id} leads term {term}, too; votes that were sent for it: {}",
                        voters(id)
                    ),
                ));
            }
        }
        Ok(())
    }

    pub(super) fn on_leave(&mut self, when: When, node: &Node<'_>, packet: &Packet) -> Outcome {
        let m = &packet.msg;
        match m.msg_type() {
            MessageType::MsgRequestVote => self.votes(when, node, m.term, m.from, packet),
            MessageType::MsgRequestVoteResponse if !m.reject => {
                self.votes(when, node, m.term, m.to, packet)
            }
            MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot => {
                self.leads(when, m.from, m.term)
            }
            _ => Ok(()),
        }
    }

    fn votes(
        &mut self,
        when: When,
        node: &Node<'_>,
        term: u64,
        candidate: u64,
        packet: &Packet,
    ) -> Outcome {
        let voter = node.id;
        let vote = SentVote { term, candidate, at: 0 };
        if let Err(first) = self.told.entry(voter).or_default().record(vote) {
            return Err(Failure::broke(
                format!("n{voter} voted twice in term {term}"),
                format!("an earlier message shows its vote for n{}", first.candidate),
                format!("{when}it votes for n{candidate}: {}", packet.show()),
            ));
        }
        let hard = &node.disk.durable().hard;
        if !vote.is_kept_by(hard.term, hard.vote) {
            return Err(Failure::broke(
                "a node sent a vote that is not durable there",
                format!("{when}sent: {}", packet.show()),
                format!(
                    "n{voter}'s durable state: {}; after a crash now it could vote again",
                    notation::hard_state(hard)
                ),
            ));
        }
        Ok(())
    }
}
