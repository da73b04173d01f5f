//! The view of a store's internal state for the world's monitors.

use std::collections::BTreeSet;

use multiraft::membership::{MembershipNode, Node};
use multiraft::raftstore::MultiStore;
use proto::eraftpb::Entry;
use raftkv::peer_storage::PeerStorage;
use sim::cluster::protocol::{Inspected, Look};
use standalone::engine::Engine;

use super::view::{Log, view};

/// A node whose log the world can read. This crate's node implements it, and `grader/oracle` does
/// the same for raft-rs.
pub trait Shown: MembershipNode + Sized {
    /// Creates a node on this log.
    fn make(config: raftcore::Config, log: PeerStorage) -> raftcore::Result<Self>;

    /// Returns the log's entries from this index on, durable or not.
    fn entries_from(&self, index: u64) -> Vec<Entry>;

    /// Returns the term of an entry, or 0 if the log does not have it.
    fn term_of(&self, index: u64) -> u64;

    /// Returns true if a snapshot was restored that no Ready has returned yet.
    fn has_snapshot(&self) -> bool;
}

impl Shown for Node {
    fn make(config: raftcore::Config, log: PeerStorage) -> raftcore::Result<Self> {
        Node::new(config, log)
    }

    fn entries_from(&self, index: u64) -> Vec<Entry> {
        self.raft().log.entries(index, u64::MAX).ok().flatten().unwrap_or_default()
    }

    fn term_of(&self, index: u64) -> u64 {
        self.raft().log.term(index).ok().flatten().unwrap_or(0)
    }

    fn has_snapshot(&self) -> bool {
        self.raw().has_snapshot()
    }
}

pub fn inspect<N: Shown>(
    store: &MultiStore<N>,
    kv: &Engine,
    look: &Look,
    shown: &mut BTreeSet<u64>,
) -> Inspected {
    let here: BTreeSet<u64> = store.peers().map(|(region, _)| region).collect();
    let removed = shown.difference(&here).copied().collect();
    let views = store.peers().filter_map(|(region, peer)| {
        let node = peer.node();
        let log = Log {
            conf: node.conf_state().clone(),
            entries_from: &|index| node.entries_from(index),
            term_of: &|index| node.term_of(index),
            has_snapshot: node.has_snapshot(),
        };
        view(region, peer, log, kv, look)
    });
    let regions = views.collect();
    *shown = here;
    Inspected { regions, removed }
}
