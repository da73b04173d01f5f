//! Chooses the rows of the report: each student's closest match of each kind.
//!
//! A list of all pairs grows with the square of the class, and a few groups fill its top: eight
//! equal works are 28 pairs. Here, a list has about one row for each student, and there is a list
//! for each [`Kind`] of work. So matches with the reference cannot hide those between classmates.
//!
//! A row has the share of its student's own code. With the higher share of both works, a beginner
//! with one function would be the closest match of all students who have that function.
//!
//! Partners who upload separately are each other's closest match, and would hide a copy between two
//! teams. So each such group also gets a row for its closest match outside.

use std::collections::BTreeSet;

use super::compare::{Comparison, Pair, WORTH};
use super::cores;
use super::corpus::{Kind, Work};

/// Rows with fewer common lines come last. Beginners who have written the same short function have
/// 100% in common, and would push a real copy off the terminal.
const MIN_TELLING_LINES: usize = 20;

/// A student and the closest match form a group if each has at least this share in the other.
const MIN_GROUP_SHARE: f64 = 0.5;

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
    /// The [mark](Comparison::mark) of the match.
    pub mark: Option<&'static str>,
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
    let closest = |student| closest(comparison, student, kind, |work| work != student);
    let matches: Vec<Option<Match>> = (0..comparison.class()).map(closest).collect();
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
    if kind == Kind::Submission {
        add_outside_matches(comparison, &groups(comparison, &matches), &mut listed);
    }
    let mut rows = cores::map(&listed, |(student, ours)| Row::of(comparison, *student, *ours));
    // The class is sorted by name, and this sort keeps the order of equal rows.
    rows.sort_by(|a, b| b.pair.share.total_cmp(&a.pair.share).then(b.lines.cmp(&a.lines)));
    rows.sort_by_key(|row| row.lines < MIN_TELLING_LINES);
    let shares: Vec<f64> = matches.iter().flatten().map(|found| found.share).collect();
    List { kind, rows, students: shares.len(), median: median(shares) }
}

/// Returns the first of the closest works that `count`, or `None` if the student has no own code.
fn closest(
    comparison: &Comparison<'_>,
    student: usize,
    kind: Kind,
    counts: impl Fn(usize) -> bool,
) -> Option<Match> {
    let mut closest = Match::default();
    for work in (0..comparison.works.len()).filter(|work| comparison.works[*work].kind == kind) {
        let share = comparison.share(student, work);
        if share > closest.share && counts(work) {
            closest = Match { work, share };
        }
    }
    comparison.has_code(student, kind).then_some(closest)
}

/// Returns a number for each student, which the members of a group have in common.
fn groups(comparison: &Comparison<'_>, matches: &[Option<Match>]) -> Vec<usize> {
    let mut groups = Vec::from_iter(0..matches.len());
    for (student, found) in matches.iter().enumerate() {
        let Some(Match { work, share }) = *found else { continue };
        if share.min(comparison.share(work, student)) >= MIN_GROUP_SHARE {
            let (ours, theirs) = (groups[student], groups[work]);
            groups.iter_mut().filter(|group| **group == ours).for_each(|group| *group = theirs);
        }
    }
    groups
}

/// Adds the closest match outside of each group, unless a row already joins the same two groups.
fn add_outside_matches(
    comparison: &Comparison<'_>,
    groups: &[usize],
    listed: &mut Vec<(usize, Match)>,
) {
    let mut outside = Vec::new();
    for (student, group) in groups.iter().enumerate() {
        let found = closest(comparison, student, Kind::Submission, |work| groups[work] != *group);
        outside.extend(found.filter(|found| found.share >= WORTH).map(|found| (student, found)));
    }
    outside.sort_by(|(_, a), (_, b)| b.share.total_cmp(&a.share));
    let ends = |student: usize, found: Match| BTreeSet::from([groups[student], groups[found.work]]);
    let mut joined =
        BTreeSet::from_iter(listed.iter().map(|(student, found)| ends(*student, *found)));
    let mut done = BTreeSet::new();
    for (student, found) in outside {
        if done.insert(groups[student]) && joined.insert(ends(student, found)) {
            listed.push((student, found));
        }
    }
}

fn median(mut shares: Vec<f64>) -> f64 {
    shares.sort_by(f64::total_cmp);
    match shares.len() {
        0 => 0.0,
        len => f64::midpoint(shares[(len - 1) / 2], shares[len / 2]),
    }
}

impl Row {
    fn of(comparison: &Comparison<'_>, student: usize, found: Match) -> Self {
        let pair = comparison.pair(student, found.work, found.share);
        Row::new(pair, comparison.mark(student, found.work))
    }

    pub(super) fn new(pair: Pair, mark: Option<&'static str>) -> Self {
        // Two spans can end and begin in the same line.
        let mut lines = BTreeSet::new();
        for (file, first, last) in pair.spans.iter().map(|span| span.left) {
            lines.extend((first..=last).map(|line| (file, line)));
        }
        Row { lines: lines.len(), pair, mark }
    }

    /// Returns the name of the match, with its mark.
    pub(crate) fn with(&self, works: &[Work]) -> String {
        let name = &works[self.pair.right].name;
        self.mark.map_or_else(|| name.clone(), |mark| format!("{name} ({mark})"))
    }
}
