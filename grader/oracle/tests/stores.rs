//! Runs the suite of stage 3B with raft-rs instead of our consensus node. The stores, peers,
//! splits, snapshots, crashes and monitors are the same. `oracle::node` lists the differences
//! between raft-rs and our core.

#[path = "../../../project3-multiraft/tests/adapters/store/mod.rs"]
mod store;

use std::process::ExitCode;

use multiraft_suite::stage3b;
use oracle::node::RaftRs;
use proto::eraftpb::Entry;
use raftkv::peer_storage::PeerStorage;
use store::{Life, Shown};

impl Shown for RaftRs {
    fn make(config: raftcore::Config, log: PeerStorage) -> raftcore::Result<Self> {
        RaftRs::new(config, log)
    }

    fn entries_from(&self, index: u64) -> Vec<Entry> {
        self.entries_from(index)
    }

    fn term_of(&self, index: u64) -> u64 {
        self.raw().raft.raft_log.term(index).unwrap_or(0)
    }

    fn has_snapshot(&self) -> bool {
        self.raw().snap().is_some_and(|snapshot| !snapshot.is_empty())
    }
}

fn main() -> ExitCode {
    sim::harness::run_tests(stage3b::tests(), Life::<store::calls::Calls, RaftRs>::default)
}
