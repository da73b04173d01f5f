//! Chooses the rows of the report: each student's closest match of each kind.
//!
//! A list of all pairs grows with the square of the class, and a few groups fill its top: eight
//! equal works are 28 pairs. Here, a list has at most one row for each student, and there is a list
//! for each [`Kind`] of work. So matches with the reference cannot hide those between classmates.
//!
//! A row has the share of its student's own code. With the higher share of both works, a beginner
//! with one function would be the closest match of all students who have that function.

use std::collections::BTreeSet;

use super::compare::{Comparison, Pair, WORTH};
use super::cores;
use super::corpus::Kind;

/// Rows with fewer common lines come last. Beginners who have written the same short function have
/// 100% in common, and would push a real copy off the terminal.
const MIN_TELLING_LINES: usize = 20;

/// The closest matches among the works of one kind.
pub(crate) struct List {
    pub kind: Kind,
    /// The rows, sorted by share, then by common lines and name. Those with few lines come last.
    pub rows: Vec<Row>,
    /// The number of students who have code of their own.
    pub students: usize,
    /// The median of those students' highest shares, with or without a row. 0 without students.
    pub median: f64,
}

/// A student, who is the left work of the pair, and the closest match.
pub(crate) struct Row {
    pub pair: Pair,
    /// The number of the student's lines that are in a span.
    pub lines: usize,
}

/// The index of a student's closest work, and the student's share in it.
#[derive(Clone, Copy, Default)]
struct Match {
    work: usize,
    share: f64,
}

/// Returns the lists for classmates, for other works if there are any, and for the reference.
pub(super) fn lists(comparison: &Comparison<'_>) -> Vec<List> {
    let kinds = [Kind::Submission, Kind::Other, Kind::Reference].into_iter();
    let exists = |kind: &Kind| comparison.works.iter().any(|work| work.kind == *kind);
    kinds.filter(exists).map(|kind| list(comparison, kind)).collect()
}

fn list(comparison: &Comparison<'_>, kind: Kind) -> List {
    let matches: Vec<Option<Match>> =
        (0..comparison.class()).map(|student| closest(comparison, student, kind)).collect();
    let mut listed = Vec::new();
    for (student, ours) in matches.iter().enumerate() {
        let Some(ours) = ours.filter(|ours| ours.share >= WORTH) else { continue };
        // Two students who are each other's closest get one row.
        let theirs = matches.get(ours.work).copied().flatten();
        let is_their_row = theirs.is_some_and(|theirs| {
            theirs.work == student && (theirs.share, student) > (ours.share, ours.work)
        });
        if !is_their_row {
            listed.push((student, ours));
        }
    }
    let mut rows = cores::map(&listed, |(student, ours)| {
        Row::of(comparison.pair(*student, ours.work, ours.share))
    });
    // The class is sorted by name, and this sort keeps the order of equal rows.
    rows.sort_by(|a, b| b.pair.share.total_cmp(&a.pair.share).then(b.lines.cmp(&a.lines)));
    rows.sort_by_key(|row| row.lines < MIN_TELLING_LINES);
    let shares: Vec<f64> = matches.iter().flatten().map(|found| found.share).collect();
    List { kind, rows, students: shares.len(), median: median(shares) }
}

/// Returns the first of the closest works, or `None` if the student has no own code.
fn closest(comparison: &Comparison<'_>, student: usize, kind: Kind) -> Option<Match> {
    let mut closest = Match::default();
    for (work, &share) in comparison.shares(student)?.iter().enumerate() {
        if work != student && comparison.works[work].kind == kind && share > closest.share {
            closest = Match { work, share };
        }
    }
    Some(closest)
}

fn median(mut shares: Vec<f64>) -> f64 {
    shares.sort_by(f64::total_cmp);
    match shares.len() {
        0 => 0.0,
        len => f64::midpoint(shares[(len - 1) / 2], shares[len / 2]),
    }
}

impl Row {
    fn of(pair: Pair) -> Self {
        // Two spans can end and begin in the same line.
        let mut lines = BTreeSet::new();
        for (file, first, last) in pair.spans.iter().map(|span| span.left) {
            lines.extend((first..=last).map(|line| (file, line)));
        }
        Row { lines: lines.len(), pair }
    }
}
