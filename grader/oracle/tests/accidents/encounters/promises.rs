//! The monitor of promises: a peer that has heard from its leader votes for no later term for an
//! election timeout, by its own store's ticks. Only a transfer frees it earlier. A restart does not.

use std::collections::BTreeMap;

use proto::eraftpb::{Message, MessageType};
use raftkv::node::NodeStatus;
use sim::cluster::protocol::NodeId;
use sim::failure::{Failure, Outcome};

struct Promise {
    term: u64,
    made_at_tick: u64,
}

#[derive(Default)]
pub struct Promises {
    /// The ticks of each store, over all of its lives.
    ticks: BTreeMap<NodeId, u64>,
    /// The last promise of each peer.
    by_peer: BTreeMap<u64, Promise>,
}

impl Promises {
    pub fn tick(&mut self, store: NodeId) {
        *self.ticks.entry(store).or_default() += 1;
    }

    fn ticks(&self, store: NodeId) -> u64 {
        self.ticks.get(&store).copied().unwrap_or(0)
    }

    /// Notes a message that has arrived at a peer.
    pub fn hears(&mut self, message: &Message) {
        let is_transfer = match message.msg_type() {
            MessageType::MsgTimeoutNow => true,
            // Only the request of a transferee has a context.
            MessageType::MsgRequestVote => !message.context.is_empty(),
            _ => false,
        };
        if is_transfer && self.by_peer.get(&message.to).is_some_and(|it| message.term >= it.term) {
            self.by_peer.remove(&message.to);
        }
    }

    /// Notes that a peer has followed the sender of a heartbeat of this term.
    pub fn makes(&mut self, store: NodeId, peer: u64, term: u64) {
        self.by_peer.insert(peer, Promise { term, made_at_tick: self.ticks(store) });
    }

    /// Checks the vote in a peer's current state.
    pub fn check(&self, store: NodeId, peer: u64, now: NodeStatus, election_ticks: u64) -> Outcome {
        let Some(promise) = self.by_peer.get(&peer) else { return Ok(()) };
        let age = self.ticks(store) - promise.made_at_tick;
        if now.vote == 0 || now.term <= promise.term || age >= election_ticks {
            return Ok(());
        }
        Err(Failure::broke(
            "a peer votes although it has promised not to",
            format!("peer {peer} on n{store} heard from the leader of term {}", promise.term),
            format!("{age} ticks later, it votes for peer {} in term {}", now.vote, now.term),
        ))
    }
}
