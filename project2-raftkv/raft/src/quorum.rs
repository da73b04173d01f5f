//! The definition of a majority, as a seam.
//!
//! Raft asks its configuration four questions. Which nodes are voters? Which index has a quorum
//! reached? Has this candidate won? Does this set of nodes contain a quorum? [`Majority`] answers
//! them for one set of voters.
//!
//! While a group changes its members, there are two sets at a time (paper, section 6), and both
//! must agree. Project 3 provides that [`Quorum`]; the rest of this crate does not change.
//!
//! `committed` serves two purposes. Over match indexes, it is the commit rule (paper, 5.3). Over
//! the heartbeat rounds that members have answered, it is the newest round in which a quorum still
//! followed this leader. Linearizable reads and leases depend on that round
//! ([`read`](crate::read)).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use proto::eraftpb::ConfState;

use crate::error::{Error, Result};

/// The state of an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VoteResult {
    /// The candidate may still win or lose.
    Pending,
    /// The candidate can no longer win a quorum.
    Lost,
    /// A quorum has granted its votes.
    Won,
}

/// The quorums of a configuration. Any two quorums must share a node: all of Raft's safety depends
/// on that overlap.
pub trait Quorum: Debug + Send {
    /// Returns the voters in all parts of the configuration.
    fn voters(&self) -> BTreeSet<u64>;

    /// Returns the largest number that a quorum of voters has reached. `reached` returns the number
    /// of each voter.
    fn committed(&self, reached: &dyn Fn(u64) -> u64) -> u64;

    /// Returns the state of the election. Only votes of voters count. A voter that is not in
    /// `votes` has not answered yet.
    fn won(&self, votes: &BTreeMap<u64, bool>) -> VoteResult;

    /// Returns whether this set contains a quorum.
    fn active(&self, set: &BTreeSet<u64>) -> bool;
}

/// Quorums that are more than half of one set of voters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Majority {
    /// Sorted, without duplicates.
    voters: Vec<u64>,
}

impl Majority {
    /// Creates the majority of these voters. An empty set has no majority: no entry commits and no
    /// candidate wins.
    pub fn new(voters: impl IntoIterator<Item = u64>) -> Self {
        let set: BTreeSet<u64> = voters.into_iter().collect();
        Majority { voters: set.into_iter().collect() }
    }

    /// Creates the majority of a configuration's voters. This is the default of `Config::quorum`.
    ///
    /// # Errors
    /// [`Error::Config`] for a joint configuration, which needs two majorities. Checking only one
    /// of them would be unsafe.
    pub fn of(conf: &ConfState) -> Result<Box<dyn Quorum>> {
        if conf.voters_outgoing.is_empty() {
            Ok(Box::new(Majority::new(conf.voters.iter().copied())))
        } else {
            Err(Error::Config("a joint configuration needs a quorum of both its halves".into()))
        }
    }

    /// Returns the number of voters in a majority.
    fn needed(&self) -> usize {
        self.voters.len() / 2 + 1
    }
}

impl Quorum for Majority {
    fn voters(&self) -> BTreeSet<u64> {
        self.voters.iter().copied().collect()
    }

    fn committed(&self, reached: &dyn Fn(u64) -> u64) -> u64 {
        // This runs for every commit, so groups of the usual sizes avoid an allocation.
        let numbers: &mut [u64] = match self.voters.len() {
            count @ ..=7 => &mut [0; 7][..count],
            count => &mut vec![0; count],
        };
        for (number, &id) in numbers.iter_mut().zip(&self.voters) {
            *number = reached(id);
        }
        // Sort from the largest down. The first `needed` numbers belong to a majority, and all of
        // its voters have reached the last of these numbers.
        numbers.sort_unstable_by(|a, b| b.cmp(a));
        numbers.get(self.needed() - 1).copied().unwrap_or(0)
    }

    fn won(&self, votes: &BTreeMap<u64, bool>) -> VoteResult {
        let answered = |yes| self.voters.iter().filter(|id| votes.get(id) == Some(&yes)).count();
        let (granted, refused) = (answered(true), answered(false));
        if granted >= self.needed() {
            VoteResult::Won
        } else if self.voters.len() - refused >= self.needed() {
            VoteResult::Pending
        } else {
            VoteResult::Lost
        }
    }

    fn active(&self, set: &BTreeSet<u64>) -> bool {
        self.voters.iter().filter(|id| set.contains(id)).count() >= self.needed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_of_any_size_commit_the_index_that_a_majority_has() {
        // Each voter has reached the index that equals its id.
        let committed: Vec<u64> =
            (0..=9).map(|size| Majority::new(1..=size).committed(&|id| id)).collect();
        assert_eq!(committed, [0, 1, 1, 2, 2, 3, 3, 4, 4, 5]);
    }
}
