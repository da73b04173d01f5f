//! The promises that a node makes in messages: votes and acknowledgements. They also hold after a
//! restart.

use std::collections::BTreeMap;

use super::rules::{Acknowledged, SentVote, Votes};
use super::{broke, entry};
use crate::cluster::dialect::MessageInfo;
use crate::cluster::protocol::{Micros, NodeId, RegionView};
use crate::failure::Outcome;
use crate::history::at as when;

/// All promises so far, by region, node and peer. The peer id is included because a peer that is
/// removed and added again is a new member.
#[derive(Debug, Default)]
pub(super) struct Promises {
    votes: BTreeMap<(u64, NodeId, u64), Votes>,
    acks: BTreeMap<(u64, NodeId, u64), Acknowledged>,
}

impl Promises {
    pub fn made(&mut self, node: NodeId, peer: u64, at: Micros, message: &MessageInfo) -> Outcome {
        let key = (message.region, node, peer);
        if let Some(vote) = &message.vote {
            let sent = SentVote { term: vote.term, candidate: vote.candidate, at };
            if let Err(SentVote { candidate, at: since, .. }) =
                self.votes.entry(key).or_default().record(sent)
            {
                return broke(
                    "one node gave two votes in one term (5.2)",
                    format!(
                        "n{node} granted its vote of term {} to peer {candidate} at {}",
                        vote.term,
                        when(since)
                    ),
                    format!(
                        "it granted the same term's vote to peer {} at {}",
                        vote.candidate,
                        when(at)
                    ),
                );
            }
        }
        if let Some(ack) = &message.ack {
            let sent = Acknowledged { term: ack.term, index: ack.index, at };
            self.acks.entry(key).or_default().record(sent);
        }
        Ok(())
    }

    /// Checks a node's first view after a restart against its earlier promises.
    pub fn kept(&self, node: NodeId, known: bool, view: &RegionView) -> Outcome {
        if known {
            return Ok(());
        }
        let key = (view.region, node, view.peer);
        if let Some(vote) = self.votes.get(&key).and_then(Votes::latest)
            && !vote.is_kept_by(view.term, view.vote)
        {
            let SentVote { term, candidate, at } = vote;
            return broke(
                "a node forgot its vote: the vote was sent before it was durable (5.2)",
                format!(
                    "n{node} granted its vote of term {term} to peer {candidate} at {}",
                    when(at)
                ),
                format!("after a crash it is in term {} with vote {}", view.term, view.vote),
            );
        }
        if let Some(ack) = self.acks.get(&key)
            && (ack.term > view.term || ack.protects(view.term, view.last + 1))
        {
            let Acknowledged { term, index, at } = *ack;
            return broke(
                "a node forgot entries that it had acknowledged: the answer was sent before they were durable (5.3)",
                format!(
                    "n{node} acknowledged everything up to {index} in term {term} at {}",
                    when(at)
                ),
                format!(
                    "after a crash it is in term {} and its log ends at {}",
                    view.term,
                    entry(view.last, view.entries.last().map_or(view.before, |e| e.term))
                ),
            );
        }
        Ok(())
    }
}
