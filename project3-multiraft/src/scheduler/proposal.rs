//! The output of a scheduler: the changes that it wants, not yet the steps. [`Proposal::steps`] is
//! the one place that turns changes into safe steps.

use super::region::{RegionInfo, is_voter};
use super::step::Step;

/// The kind of a plan, in order of increasing urgency. A more urgent plan replaces a less urgent
/// one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Balancing leaders.
    Leader,
    /// Balancing peers.
    Region,
    /// Missing, lost or extra replicas.
    Replica,
    /// A request from an administrator or a tool.
    Admin,
}

impl Kind {
    /// Returns the name that `GetOperator` reports.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Leader => "leader",
            Kind::Region => "region",
            Kind::Replica => "replica",
            Kind::Admin => "admin",
        }
    }
}

/// One change to a region's peers or leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Replaces a voter with a new one on another store.
    Move {
        /// The old peer's store.
        from: u64,
        /// The new peer's store.
        to: u64,
    },
    /// Adds a voter.
    Add {
        /// The new peer's store.
        to: u64,
    },
    /// Removes a peer.
    Remove {
        /// The peer's store.
        from: u64,
    },
    /// Promotes a learner that an ended operator left behind.
    Promote {
        /// The learner's store.
        store: u64,
    },
    /// Transfers leadership.
    Transfer {
        /// The new leader's store.
        to: u64,
    },
}

/// The changes that a scheduler wants for one region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The region's id.
    pub region: u64,
    /// The kind of plan, which sets its urgency and its timeout.
    pub kind: Kind,
    /// A human-readable reason: `balance-region`, `replace-down-replica`.
    pub why: &'static str,
    /// The changes, in this order.
    pub changes: Vec<Change>,
}

impl Proposal {
    /// Turns the changes into steps, which an operator takes one at a time. Afterwards the region
    /// has the requested peers and leader. A store may fail in between, so:
    ///
    /// - No new peer has a vote before it has the data. Only `PromoteLearner` gives a learner its
    ///   vote. The scheduler would take an `AddPeer` for a further peer without data, and charge
    ///   the store's limit for it.
    /// - A move never leaves the group with fewer voters, not even for one step.
    /// - The region is never without a leader. Leadership moves only on request or if it must, to a
    ///   peer that can lead. If the leader's own peer moves, the new peer leads.
    ///
    /// Each new peer gets one id from `ids`. No other id is drawn, because a scheduler that has
    /// just started has none to give.
    ///
    /// A `Remove` is the only change of its proposal that removes a peer. An impossible change
    /// causes no panic. Its steps do not matter, because the operator checks them.
    #[allow(unused_mut, reason = "an unwritten hole does not call `ids`")]
    pub fn steps(&self, region: &RegionInfo, mut ids: impl FnMut() -> u64) -> Vec<Step> {
        // BEGIN SOLUTION 3C.plan
        let mut steps = Vec::new();
        let mut leader = region.leader_store();
        for change in &self.changes {
            match *change {
                Change::Add { to } | Change::Move { to, .. } => {
                    let peer = ids();
                    // Thesis 4.2.1: a voter without data can raise the majority, but cannot help to
                    // reach it. One failure during its snapshot would stop a group of three.
                    steps.push(Step::AddLearner { store: to, peer });
                    steps.push(Step::PromoteLearner { store: to, peer });
                    if let Change::Move { from, .. } = *change {
                        // The operator is cancelled rather than remove a leader, whose clients
                        // would wait for an election. Only a voter can take over (thesis 3.10), so
                        // this follows the promotion.
                        if leader == from {
                            steps.push(Step::TransferLeader { to });
                            // A later change of this proposal must know who leads by then, or it
                            // could remove the leader without a transfer.
                            leader = to;
                        }
                        // Last, or a group of three would have two voters meanwhile, and one
                        // failure would stop it.
                        steps.push(Step::RemovePeer { store: from });
                    }
                }
                Change::Remove { from } => {
                    // A transfer to a learner, or to a peer that is down or pending, would cancel
                    // the operator, and the next plan would choose the same peer.
                    let heir = region.heirs().find(|&store| store != from);
                    if let Some(to) = heir.filter(|_| leader == from) {
                        steps.push(Step::TransferLeader { to });
                        leader = to;
                    }
                    steps.push(Step::RemovePeer { store: from });
                }
                Change::Promote { store } => {
                    // The learner keeps its id. With a new one, the operator would not find it, and
                    // be cancelled.
                    let learner = region.peer_on(store).filter(|peer| !is_voter(peer));
                    steps.extend(learner.map(|peer| Step::PromoteLearner { store, peer: peer.id }));
                }
                Change::Transfer { to } => {
                    steps.push(Step::TransferLeader { to });
                    leader = to;
                }
            }
        }
        steps
        // END SOLUTION
    }
}
