//! The rules for terms, votes and leaders (5.1, 5.2).

use std::collections::BTreeMap;

use super::Witness;
use crate::cluster::protocol::{Micros, NodeId};

/// Election Safety: a term has at most one leader.
#[derive(Debug, Default)]
pub struct Leaders {
    by_term: BTreeMap<u64, Witness>,
}

impl Leaders {
    /// Records that a node leads `term`. Returns true if the term had no known leader.
    ///
    /// # Errors
    /// The first leader of the term, if it is another node.
    pub fn record(&mut self, term: u64, leader: Witness) -> Result<bool, Witness> {
        match self.by_term.get(&term) {
            Some(first) if first.node == leader.node => Ok(false),
            Some(first) => Err(*first),
            None => {
                self.by_term.insert(term, leader);
                Ok(true)
            }
        }
    }

    /// Returns the leader of `term`, if there was one.
    pub fn of(&self, term: u64) -> Option<NodeId> {
        self.by_term.get(&term).map(|leader| leader.node)
    }
}

/// A vote that has left its node in a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SentVote {
    /// The term of the election.
    pub term: u64,
    /// The id of the candidate in its group.
    pub candidate: u64,
    /// The simulated time, or 0 if the caller does not record it.
    pub at: Micros,
}

impl SentVote {
    /// Returns whether a node that restarts with this term and vote keeps the promise. A later term
    /// keeps it, because the node can never vote in the earlier one again.
    pub fn is_kept_by(&self, term: u64, vote: u64) -> bool {
        term > self.term || (term == self.term && vote == self.candidate)
    }
}

/// The votes of one voter: at most one per term, even across restarts.
#[derive(Debug, Default)]
pub struct Votes {
    by_term: BTreeMap<u64, SentVote>,
}

impl Votes {
    /// Records a vote. Repeating a vote is allowed.
    ///
    /// # Errors
    /// The first vote of the term, if it is for another candidate.
    pub fn record(&mut self, vote: SentVote) -> Result<(), SentVote> {
        let first = *self.by_term.entry(vote.term).or_insert(vote);
        if first.candidate == vote.candidate { Ok(()) } else { Err(first) }
    }

    /// Returns the candidate that got the vote of `term`, if there is one.
    pub fn candidate(&self, term: u64) -> Option<u64> {
        self.by_term.get(&term).map(|vote| vote.candidate)
    }

    /// Returns the vote of the highest term. A state that keeps this vote keeps all earlier ones.
    pub fn latest(&self) -> Option<SentVote> {
        self.by_term.last_key_value().map(|(_, vote)| *vote)
    }
}

/// The part of a running node's state that only moves forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HardState {
    /// The current term.
    pub term: u64,
    /// The candidate that got the vote in this term, or 0.
    pub vote: u64,
    /// The commit index.
    pub commit: u64,
}

/// A forbidden change of a [`HardState`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Regression {
    /// The commit index decreased.
    Commit,
    /// The term decreased.
    Term,
    /// The vote was changed or withdrawn within its term.
    Vote,
}

impl HardState {
    /// Returns the first forbidden change from this state to `next`. Do not compare states across a
    /// restart, because a crash may lose changes that were not durable.
    pub fn regression(self, next: HardState) -> Option<Regression> {
        if next.commit < self.commit {
            Some(Regression::Commit)
        } else if next.term < self.term {
            Some(Regression::Term)
        } else if next.term == self.term && self.vote != 0 && next.vote != self.vote {
            Some(Regression::Vote)
        } else {
            None
        }
    }
}
