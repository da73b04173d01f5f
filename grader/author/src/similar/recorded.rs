//! Finds the matches in code that the students' records say was handed out, but that is not today's.
//!
//! An older starter may have given a function that is a hole now, or have solved one in another way.
//! All who began with it have that code, so a student's closest match is chosen without it. But a
//! record is a file of the student's, and can be made to contain a copy. So such matches get a list
//! of their own.
//!
//! The list has one row for each set of records that have some code in common. A real starter is in
//! many records, and takes one row however large the class is. Copied code is only in the records
//! that were forged, whatever else they have. So the rarest records come first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use super::closest;
use super::compare::Comparison;
use super::cores;
use super::corpus::Starter;

/// The hashes of the token sequences in a record that today's starter lacks.
pub(super) type Runs = Arc<BTreeSet<u64>>;

/// Turns the texts of records into [`Runs`]. Most students have the same texts, and share them.
pub(super) struct Records<'a> {
    starter: &'a Starter,
    known: Mutex<BTreeMap<BTreeSet<String>, Runs>>,
}

impl<'a> Records<'a> {
    pub(crate) fn new(starter: &'a Starter) -> Self {
        Records { starter, known: Mutex::default() }
    }

    pub(crate) fn runs(&self, texts: BTreeSet<String>) -> Runs {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let runs = known.entry(texts).or_insert_with_key(|texts| {
            Arc::new(texts.iter().flat_map(|text| self.starter.lacks(text.as_bytes())).collect())
        });
        runs.clone()
    }
}

/// Code that is in the records of some students, and in at least two works.
pub(crate) struct Row {
    /// The indexes of those students.
    pub holders: Vec<usize>,
    /// The one among them who has most of that code, and the work with the most of it in common.
    pub closest: closest::Row,
}

/// Returns the rows, those with the fewest records first. `records` has one entry for each student.
pub(super) fn rows(comparison: &Comparison<'_>, records: &[Runs]) -> Vec<Row> {
    let mut common = BTreeSet::new();
    for (student, record) in records.iter().enumerate() {
        let is_common = |hash: &u64| record.contains(hash) && comparison.owners(*hash).len() > 1;
        common.extend(comparison.hashes_in_functions(student).filter(is_common));
    }
    let mut by_holders = BTreeMap::<Vec<usize>, BTreeSet<u64>>::new();
    for hash in common {
        let holders = (0..records.len()).filter(|student| records[*student].contains(&hash));
        by_holders.entry(holders.collect()).or_default().insert(hash);
    }
    let sets = Vec::from_iter(by_holders);
    let rows = cores::map(&sets, |(holders, hashes)| row(comparison, holders, hashes));
    let mut rows = Vec::from_iter(rows.into_iter().flatten());
    rows.sort_by_key(|row| (row.holders.len(), Reverse(row.closest.lines)));
    rows
}

/// Returns `None` if the common fingerprints lie in no span.
fn row(comparison: &Comparison<'_>, holders: &[usize], hashes: &BTreeSet<u64>) -> Option<Row> {
    let owners = || hashes.iter().map(|hash| comparison.owners(*hash));
    let is_holder = |work: &usize| holders.binary_search(work).is_ok();
    let (student, all) = most_frequent(owners().flatten().copied().filter(is_holder))?;
    let with_student = owners().filter(|owners| owners.binary_search(&student).is_ok());
    let others = with_student.flatten().copied().filter(|work| *work != student);
    let (work, both) = most_frequent(others)?;
    #[expect(clippy::cast_precision_loss)] // fingerprints of a work
    let pair = comparison.pair_in(hashes, student, work, both as f64 / all as f64);
    let closest = closest::Row::new(pair, None);
    (closest.lines > 0).then(|| Row { holders: holders.to_vec(), closest })
}

/// Returns the first of the works that occur most often, and how often that is.
fn most_frequent(works: impl Iterator<Item = usize>) -> Option<(usize, usize)> {
    let mut counts = BTreeMap::new();
    for work in works {
        *counts.entry(work).or_insert(0) += 1;
    }
    counts.into_iter().min_by_key(|(_, count)| Reverse(*count))
}
