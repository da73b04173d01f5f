//! Raft's safety rules, shared by the simulator and the Raft suite.
//!
//! Two test environments watch Raft. The simulator inspects whole stores after each event
//! ([`Monitors`](super::Monitors)). The Raft suite drives bare nodes, and sees each Ready, message
//! and disk write (`raft_harness::monitor`). Both translate their observations into plain
//! indexes, terms and node ids, and pass them to the rules here. Each type covers one Raft group.
//!
//! | rule | implementation |
//! |---|---|
//! | Election Safety (5.2) | [`Leaders`] |
//! | a node votes once per term, and its disk keeps the vote (5.2) | [`Votes`], [`SentVote`] |
//! | term and commit index never decrease, and a vote stays for its term | [`HardState`] |
//! | Log Matching (5.3) | [`Entries`] |
//! | Leader Append-Only (5.3) | [`first_lost`] |
//! | acknowledged entries stay for the rest of the term (5.3) | [`Acknowledged`] |
//! | one committed entry per index; Leader Completeness (5.4) | [`Commits`] |
//! | a majority has each committed entry on disk (5.3) | [`minority`] |
//! | State Machine Safety (5.4.3) | [`Applied`] |
//!
//! A broken rule returns evidence, usually the earlier observation that the new one contradicts.
//! The caller writes the failure text, because it knows the helpful details: regions and times in
//! the simulator, messages and entry data in the suite.
//!
//! Some rules are checked by only one environment.
//!
//! - **The Raft suite** owns each node's disk and takes each Ready. So it compares a message with
//!   the disk at the moment when the message leaves. It also checks the order of Readys, match
//!   indexes, the index of each read, and how many membership changes a leader lacks. A store's
//!   view shows no Readys, match indexes, read indexes or indexes of membership changes.
//! - **The simulator** sees a store's own account of its log and its disk. So it checks that this
//!   account is consistent, that it keeps committed entries, and that it still holds after a crash.
//!   In the suite, the test keeps the log and the disk. Regions and destroyed peers exist only in
//!   stores. The simulator also rejects each commit that counts copies of an older term's entry
//!   (5.4.2). The suite tests that rule with the scenario of figure 8.

mod commits;
mod logs;
mod votes;

pub use commits::{Applied, Commit, Commits, Minority, minority};
pub use logs::{Acknowledged, Entries, KnownEntry, first_lost};
pub use votes::{HardState, Leaders, Regression, SentVote, Votes};

use crate::cluster::protocol::{Micros, NodeId};

/// The node and the time of an observation. The time is only for failure texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Witness {
    /// The observed node.
    pub node: NodeId,
    /// The simulated time, or 0 if the caller does not record it.
    pub at: Micros,
}

impl Witness {
    /// Creates a witness without a time.
    pub fn untimed(node: NodeId) -> Self {
        Witness { node, at: 0 }
    }
}
