//! The joint quorum: every decision needs a majority of both halves.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::ConfState;
use raftcore::{Majority, Quorum, Result, VoteResult};

/// A majority of the new half *and* a majority of the old half.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Joint {
    incoming: Majority,
    outgoing: Majority,
}

impl Joint {
    /// Returns the quorum rule of a configuration, joint or not. Use it as `Config::quorum`.
    ///
    /// # Errors
    /// The same as [`Majority::of`], except that a joint configuration is accepted.
    pub fn of(conf: &ConfState) -> Result<Box<dyn Quorum>> {
        if conf.voters_outgoing.is_empty() {
            return Majority::of(conf);
        }
        Ok(Box::new(Joint {
            incoming: Majority::new(conf.voters.iter().copied()),
            outgoing: Majority::new(conf.voters_outgoing.iter().copied()),
        }))
    }
}

/// Combines the answers of the two halves. A vote is lost as soon as one half has lost it.
impl Quorum for Joint {
    fn voters(&self) -> BTreeSet<u64> {
        // BEGIN SOLUTION 3X.quorum
        // A candidate asks these nodes for their votes, and cannot win without those of both
        // halves.
        self.incoming.voters().union(&self.outgoing.voters()).copied().collect()
        // END SOLUTION
    }

    fn committed(&self, reached: &dyn Fn(u64) -> u64) -> u64 {
        // BEGIN SOLUTION 3X.quorum
        // Section 6: nodes at the previous or the next step count one half alone. If no majority of
        // that half had the entry, they could elect a leader without it.
        self.incoming.committed(reached).min(self.outgoing.committed(reached))
        // END SOLUTION
    }

    fn won(&self, votes: &BTreeMap<u64, bool>) -> VoteResult {
        // BEGIN SOLUTION 3X.quorum
        // Section 6: if one half were enough, the other could elect a second leader in this term.
        match (self.incoming.won(votes), self.outgoing.won(votes)) {
            (VoteResult::Won, VoteResult::Won) => VoteResult::Won,
            (VoteResult::Lost, _) | (_, VoteResult::Lost) => VoteResult::Lost,
            _ => VoteResult::Pending,
        }
        // END SOLUTION
    }

    fn active(&self, set: &BTreeSet<u64>) -> bool {
        // BEGIN SOLUTION 3X.quorum
        // A leader that hears only one half can commit nothing, so CheckQuorum must depose it.
        self.incoming.active(set) && self.outgoing.active(set)
        // END SOLUTION
    }
}
