//! Reports the internal state of a store to the checkers.

use proto::eraftpb::ConfState;
use raftkv::Store;
use sim::cluster::protocol::{Inspected, Look};
use standalone::engine::Engine;

use super::view::{Log, view};

pub fn inspect(store: &Store, kv: &Engine, look: &Look) -> Inspected {
    let (peer, node) = (store.peer(), store.peer().node());
    let (log, voters) = (&node.raft().log, node.raft().conf_state().voters.clone());
    let log = Log {
        conf: ConfState { voters, ..ConfState::default() },
        entries_from: &|index| log.entries(index, u64::MAX).ok().flatten().unwrap_or_default(),
        term_of: &|index| log.term(index).ok().flatten().unwrap_or(0),
        has_snapshot: node.has_snapshot(),
    };
    let regions = view(peer.region().id, peer, log, kv, look).into_iter().collect();
    Inspected { regions, removed: Vec::new() }
}
