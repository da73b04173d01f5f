//! The rules for committed and applied entries (5.3, 5.4).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::Witness;

/// An entry that a node considers committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Commit {
    /// The index of the entry.
    pub index: u64,
    /// The term of the entry.
    pub term: u64,
    /// A term in which the entry was known to be committed. Leaders of later terms must have it.
    pub in_term: u64,
    /// The node that considered it committed.
    pub by: Witness,
}

/// The committed entries of a group: one per index, and each in the log of every later leader.
///
/// Only terms are compared. Record each entry in [`Entries`](super::Entries) first, which checks
/// that an index and a term identify its content.
#[derive(Debug, Default)]
pub struct Commits {
    by_index: BTreeMap<u64, Commit>,
}

impl Commits {
    /// Records a commit. Returns the first record of its index, or `None` if this is the first. The
    /// caller may lower the record's `in_term`.
    ///
    /// # Errors
    /// The first record of the index, if it is another entry.
    pub fn record(&mut self, commit: Commit) -> Result<Option<&mut Commit>, Commit> {
        match self.by_index.entry(commit.index) {
            Entry::Vacant(slot) => {
                slot.insert(commit);
                Ok(None)
            }
            Entry::Occupied(first) if first.get().term == commit.term => Ok(Some(first.into_mut())),
            Entry::Occupied(first) => Err(*first.get()),
        }
    }

    /// Returns the commit at `index`, if there is one.
    pub fn get(&self, index: u64) -> Option<Commit> {
        self.by_index.get(&index).copied()
    }

    /// Returns the highest committed index, or 0.
    pub fn highest(&self) -> u64 {
        self.by_index.last_key_value().map_or(0, |(index, _)| *index)
    }

    /// Checks Leader Completeness: returns the commits of earlier terms that the leader of `term`
    /// lacks, by index. `term_at` reads the leader's log, from index `from` on.
    pub fn missing(
        &self,
        term: u64,
        from: u64,
        term_at: impl Fn(u64) -> Option<u64>,
    ) -> impl DoubleEndedIterator<Item = Commit> {
        let commits = self.by_index.range(from..).map(|(_, commit)| *commit);
        commits.filter(move |c| c.in_term < term && term_at(c.index) != Some(c.term))
    }
}

/// A set of voters in which no majority has an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Minority<V> {
    /// The number of voters.
    pub voters: usize,
    /// The voters that have the entry.
    pub holders: Vec<V>,
}

/// Returns the first half of a configuration in which no majority `holds` an entry. A commit needs
/// a majority in both halves. The second half is empty unless the configuration is joint.
pub fn minority<V: Copy>(halves: [&[V]; 2], holds: impl Fn(&V) -> bool) -> Option<Minority<V>> {
    halves.into_iter().filter(|half| !half.is_empty()).find_map(|half| {
        let holders = || half.iter().copied().filter(&holds);
        (holders().count() <= half.len() / 2)
            .then(|| Minority { voters: half.len(), holders: holders().collect() })
    })
}

/// State Machine Safety: all replicas get the same result at an applied index.
///
/// `V` is the part of the result that the caller sees, such as the entry or a digest of the data.
#[derive(Debug, Default)]
pub struct Applied<V> {
    by_index: BTreeMap<u64, (V, Witness)>,
}

impl<V: Clone + PartialEq> Applied<V> {
    /// Records a replica's result at `index`. Returns the first witness of this index, which is
    /// `by` if the index is new.
    ///
    /// # Errors
    /// The first result at this index and its witness, if that result differs.
    pub fn record(&mut self, index: u64, value: &V, by: Witness) -> Result<Witness, &(V, Witness)> {
        let first = self.by_index.entry(index).or_insert_with(|| (value.clone(), by));
        if first.0 == *value { Ok(first.1) } else { Err(first) }
    }

    /// Returns the result and the first witness of each recorded index.
    pub fn history(&self) -> &BTreeMap<u64, (V, Witness)> {
        &self.by_index
    }
}
