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
    /// Moves a peer: adds one on another store, then removes the old one.
    Move {
        /// The old peer's store.
        from: u64,
        /// The new peer's store.
        to: u64,
    },
    /// Adds a peer.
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
    /// Turns the changes into steps. New peers get their ids from `ids`. The group stays safe
    /// throughout:
    ///
    /// - A move adds the new peer before it removes the old one. The new peer starts as a learner,
    ///   so it does not count for a majority while it has no data.
    /// - A leader is not removed. It first hands over to the new peer, or to another voter that can
    ///   lead.
    pub fn steps(&self, region: &RegionInfo, mut ids: impl FnMut() -> u64) -> Vec<Step> {
        let mut steps = Vec::new();
        let mut leader = region.leader_store();
        for change in &self.changes {
            match *change {
                Change::Add { to } | Change::Move { to, .. } => {
                    let peer = ids();
                    steps.push(Step::AddLearner { store: to, peer });
                    steps.push(Step::PromoteLearner { store: to, peer });
                    if let Change::Move { from, .. } = *change {
                        if leader == from {
                            steps.push(Step::TransferLeader { to });
                            leader = to;
                        }
                        steps.push(Step::RemovePeer { store: from });
                    }
                }
                Change::Remove { from } => {
                    let heir = region.heirs().find(|&store| store != from);
                    if let Some(to) = heir.filter(|_| leader == from) {
                        steps.push(Step::TransferLeader { to });
                        leader = to;
                    }
                    steps.push(Step::RemovePeer { store: from });
                }
                Change::Promote { store } => {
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
    }
}
