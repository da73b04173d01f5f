//! A log without data. The questions need only the index and the term of each entry.

use std::fmt;

use sim::play::Cell;

/// An entry, which is written as `index@term`. Entries are ordered by their index first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub index: u64,
    pub term: u64,
}

/// A log that begins with [`Entry::FIRST`], and so is never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Log {
    /// The term of each entry, from index 1 on.
    pub terms: Vec<u64>,
}

impl Entry {
    /// The entry that all logs have.
    pub const FIRST: Entry = Entry { index: 1, term: 1 };
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

impl Log {
    pub fn new() -> Self {
        Log { terms: vec![Entry::FIRST.term] }
    }

    /// Returns the number of entries, which is also the last index.
    pub fn len(&self) -> usize {
        self.terms.len()
    }

    /// Returns the entry at an index from 1 to [`Self::len`].
    pub fn entry(&self, index: usize) -> Entry {
        Entry { index: index as u64, term: self.terms[index - 1] }
    }

    pub fn last(&self) -> Entry {
        self.entry(self.len())
    }

    pub fn entries(&self) -> impl Iterator<Item = Entry> {
        (1..=self.len()).map(|index| self.entry(index))
    }

    pub fn has(&self, entry: Entry) -> bool {
        self.entries().any(|own| own == entry)
    }

    /// Returns a copy that ends at this index.
    pub fn up_to(&self, index: usize) -> Log {
        Log { terms: self.terms[..index].to_vec() }
    }

    /// Returns the last index up to which both logs are equal.
    pub fn last_shared(&self, other: &Log) -> usize {
        let pairs = self.terms.iter().zip(&other.terms);
        pairs.take_while(|(own, theirs)| own == theirs).count()
    }

    /// Returns true if a voter with the other log may vote for a candidate with this one (§5.4.1).
    pub fn is_up_to_date_for(&self, voter: &Log) -> bool {
        (self.last().term, self.len()) >= (voter.last().term, voter.len())
    }

    /// Draws the entries, with a frame around those up to the index `commit`.
    pub fn cells(&self, commit: u64) -> Vec<Cell> {
        let cell = |entry: Entry| Cell {
            index: entry.index,
            term: entry.term,
            value: entry.to_string(),
            committed: entry.index <= commit,
            durable: true,
        };
        self.entries().map(cell).collect()
    }
}
