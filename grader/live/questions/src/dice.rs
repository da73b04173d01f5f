//! The random choices of one question.
//!
//! A seed stands for a question only as long as the draws keep their order. So one more draw in a
//! kind, or two draws in the other order, changes all sheets with that kind.

use raft_harness::protocol::RaftNode;
use sim::link::Launch;
use sim::rng::Rng;

/// The length of each kind's list of cases divides this, so all places in a list are equally
/// likely.
pub(crate) const CASE_NUMBERS: usize = 6;

/// The randomness of one question, and the Raft that answers.
pub(crate) struct Dice<'a> {
    pub rng: Rng,
    pub raft: &'a dyn Launch<RaftNode>,
    /// Chooses the case. It is the same for all attempts, and for all sheets of an exam.
    case_number: usize,
}

impl<'a> Dice<'a> {
    pub fn new(rng: Rng, case_number: usize, raft: &'a dyn Launch<RaftNode>) -> Self {
        Dice { rng, raft, case_number }
    }

    /// Returns the case that this question must show. It is the same in each attempt, because
    /// otherwise the cases that are easy to find would win. A case that is listed twice is twice as
    /// likely.
    pub fn case<T: Copy>(&self, cases: &[T]) -> T {
        let count = cases.len();
        assert!(CASE_NUMBERS.is_multiple_of(count), "{count} cases must divide {CASE_NUMBERS}");
        cases[self.case_number % count]
    }

    /// Returns a number from `low` to `high`, both included.
    pub fn between(&mut self, low: usize, high: usize) -> usize {
        low + self.rng.below(high - low + 1)
    }

    /// Returns one of the items, or `None` if there are none.
    pub fn one<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        self.some(1, items).pop()
    }

    /// Returns at most `count` of the items, in a random order.
    pub fn some<T>(&mut self, count: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut rest: Vec<T> = items.into_iter().collect();
        let mut drawn = Vec::new();
        while drawn.len() < count && !rest.is_empty() {
            let place = self.rng.below(rest.len());
            drawn.push(rest.swap_remove(place));
        }
        drawn
    }

    /// Returns all items, in a random order.
    pub fn shuffled<T>(&mut self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        self.some(usize::MAX, items)
    }
}
