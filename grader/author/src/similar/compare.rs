//! Computes how much two works have in common, and how suspicious that is. A *work* is one
//! submission, the reference, or other code that was given for comparison.
//!
//! A *fingerprint* is the hash of a short run of tokens. It has little weight if most of the class
//! has it, because then it probably comes from the course. It also has little weight in a short
//! function, which can be written in only a few ways. The *share* of a work in another is the
//! weight of its shared fingerprints, divided by the weight of all its fingerprints. So copying one
//! file of a large work gives a lower share than copying everything. The *spans* show the common
//! lines.

use std::collections::{BTreeMap, BTreeSet};

use super::corpus::{Corpus, Kind, Work, frequency};
use super::own::OwnCode;
use super::{cores, spans};

/// Functions with at least this number of tokens have full weight.
const LONG: usize = 120;

/// Lines that two works have in common.
#[derive(Debug, Clone)]
pub struct Span {
    /// The index of the source in the first work, and the first and the last line there.
    pub left: (usize, usize, usize),
    /// The same for the second work.
    pub right: (usize, usize, usize),
    /// The number of common tokens.
    pub tokens: usize,
    /// The weight of the fingerprints in the span.
    pub weight: f64,
}

/// Two works that have something in common.
#[derive(Debug, Clone)]
pub struct Pair {
    /// The index of the left work in the corpus. It belongs to the class.
    pub left: usize,
    /// The index of the right work.
    pub right: usize,
    /// The share of the left work that is also in the right one, from 0 to 1.
    pub share: f64,
    /// The common lines, highest weight first.
    pub spans: Vec<Span>,
}

/// A work that contains code which is otherwise only in a bug of the zoo.
#[derive(Debug, Clone)]
pub struct Carrier {
    /// The index of the work.
    pub work: usize,
    /// The id of the bug.
    pub bug: String,
    pub what: String,
    /// The share of the bug's own code that the work contains, from 0 to 1.
    pub share: f64,
}

/// The share below which a pair is not reported.
pub(super) const WORTH: f64 = 0.05;

/// A work is reported if it contains at least this share of a bug's own code.
const CARRIES: f64 = 0.5;

/// Returns the works that contain a mistake of the zoo.
pub(crate) fn carriers(corpus: &Corpus) -> Vec<Carrier> {
    let mut found = Vec::new();
    for (work, of) in corpus.works.iter().enumerate().filter(|(_, w)| w.kind != Kind::Reference) {
        let own: BTreeSet<u64> =
            of.sources.iter().flat_map(|s| super::winnow::runs(&s.tokens)).collect();
        for bug in &corpus.mistakes {
            let both = bug.runs.intersection(&own).count();
            #[expect(clippy::cast_precision_loss)] // a patch has few tokens
            let share = both as f64 / bug.runs.len() as f64;
            if share >= CARRIES {
                found.push(Carrier { work, bug: bug.id.clone(), what: bug.what.clone(), share });
            }
        }
    }
    found
}

/// The share of each student's work in each other work. Spans are found on request, because they
/// cost far more than a share.
pub(super) struct Comparison<'a> {
    /// The class, followed by the other works. Their tokens are not needed.
    pub works: &'a [Work],
    /// The code in which matches are found, for each work.
    own: Vec<OwnCode>,
    /// The works that have each fingerprint there, in ascending order.
    owners: BTreeMap<u64, Vec<usize>>,
    /// The code for which matches are searched, for each student whose record has some of `own`.
    without_record: BTreeMap<usize, OwnCode>,
    /// The result for each student's own code.
    students: Vec<Weighed>,
    /// The code that counts against the reference, for each student with code that came solved.
    with_solved: BTreeMap<usize, (OwnCode, Weighed)>,
}

/// The result for the code of one student.
struct Weighed {
    /// The weights of the fingerprints, in the order of their hashes.
    weights: Vec<(u64, f64)>,
    /// The share of the code in each work, unless there is no code.
    shares: Option<Vec<f64>>,
}

impl<'a> Comparison<'a> {
    /// Compares works whose own code is known. `own` has the same order as `works`.
    /// `without_record` replaces some of it in a student's own share, and `with_solved` in the share
    /// in the reference.
    pub(crate) fn new(
        works: &'a [Work],
        own: Vec<OwnCode>,
        without_record: BTreeMap<usize, OwnCode>,
        with_solved: BTreeMap<usize, OwnCode>,
    ) -> Self {
        let common = frequency(works);
        let class = works.iter().filter(|w| w.kind == Kind::Submission).count();
        let mut owners = BTreeMap::<u64, Vec<usize>>::new();
        for (work, own) in own.iter().enumerate() {
            for (hash, _) in &own.lengths {
                owners.entry(*hash).or_default().push(work);
            }
        }
        let weigh = |own: &OwnCode| {
            let weights = weights(own, &common, class);
            let all: f64 = weights.iter().map(|(_, weight)| weight).sum();
            let mut both = vec![0.0; works.len()];
            for (hash, weight) in &weights {
                for work in owners.get(hash).into_iter().flatten() {
                    both[*work] += weight;
                }
            }
            let shares = (all > 0.0).then(|| both.iter().map(|both| both / all).collect());
            Weighed { weights, shares }
        };
        let code = |student| without_record.get(&student).unwrap_or(&own[student]);
        let students = cores::map(&Vec::from_iter(0..class), |student| weigh(code(*student)));
        let with_solved = with_solved.into_iter().map(|(student, code)| {
            let weighed = weigh(&code);
            (student, (code, weighed))
        });
        let with_solved = with_solved.collect();
        Comparison { works, own, owners, without_record, students, with_solved }
    }

    /// Returns the number of works in the class.
    pub(crate) fn class(&self) -> usize {
        self.students.len()
    }

    /// Returns the code of a student that counts against works of this kind.
    fn code(&self, student: usize, against: Kind) -> (&OwnCode, &Weighed) {
        match self.with_solved.get(&student) {
            Some((code, weighed)) if against == Kind::Reference => (code, weighed),
            _ => {
                let code = self.without_record.get(&student).unwrap_or(&self.own[student]);
                (code, &self.students[student])
            }
        }
    }

    /// Returns the works that have a fingerprint, in ascending order.
    pub(crate) fn owners(&self, hash: u64) -> &[usize] {
        self.owners.get(&hash).map_or(&[], Vec::as_slice)
    }

    /// Returns the fingerprints in a work's functions, also those that its record has.
    pub(crate) fn hashes_in_functions(&self, work: usize) -> impl Iterator<Item = u64> {
        self.own[work].lengths.iter().filter(|(_, length)| *length > 0).map(|(hash, _)| *hash)
    }

    /// Returns true if the student has code that counts against works of this kind.
    pub(crate) fn has_code(&self, student: usize, against: Kind) -> bool {
        self.code(student, against).1.shares.is_some()
    }

    /// Returns a student's share in a work.
    pub(crate) fn share(&self, student: usize, work: usize) -> f64 {
        let (_, weighed) = self.code(student, self.works[work].kind);
        weighed.shares.as_ref().map_or(0.0, |all| all[work])
    }

    /// Returns the words that mark a student's match with a work, if its code came solved.
    pub(crate) fn mark(&self, student: usize, work: usize) -> Option<&'static str> {
        if self.works[work].kind != Kind::Reference || !self.with_solved.contains_key(&student) {
            return None;
        }
        // A checkpoint must not pass as the excuse for a copy of the later stages.
        let has_more = self.students[student].shares.as_ref().is_some_and(|all| all[work] >= WORTH);
        Some(if has_more { "partly came solved" } else { "came solved" })
    }

    /// Finds the spans of a student's work in another one.
    pub(crate) fn pair(&self, left: usize, right: usize, share: f64) -> Pair {
        let (code, Weighed { weights, .. }) = self.code(left, self.works[right].kind);
        let weight = |hash| weights[weights.partition_point(|(other, _)| *other < hash)].1;
        Pair { left, right, share, spans: spans::between(code, &self.own[right], weight) }
    }

    /// Finds the spans of two works that have one of these fingerprints.
    pub(crate) fn pair_in(
        &self,
        hashes: &BTreeSet<u64>,
        left: usize,
        right: usize,
        share: f64,
    ) -> Pair {
        let weight = |hash| f64::from(hashes.contains(&hash));
        let mut spans = spans::between(&self.own[left], &self.own[right], weight);
        spans.retain(|span| span.weight > 0.0);
        Pair { left, right, share, spans }
    }

    /// Returns every pair with a share from [`WORTH`] on.
    pub(crate) fn pairs(&self) -> Vec<Pair> {
        let mut worthy = Vec::new();
        for left in 0..self.class() {
            for right in left + 1..self.works.len() {
                // A copied half of a long work can be all of a short one, so use the higher of the
                // two shares.
                let back = if right < self.class() { self.share(right, left) } else { 0.0 };
                let forth = self.share(left, right);
                if back >= WORTH && forth == 0.0 && self.without_record.contains_key(&left) {
                    // The common code is in the left work's record, so only the right one has spans.
                    worthy.push((right, left, back));
                } else if forth.max(back) >= WORTH {
                    worthy.push((left, right, forth.max(back)));
                }
            }
        }
        let mut found = cores::map(&worthy, |&(left, right, share)| self.pair(left, right, share));
        let rank = |pair: &Pair| self.works[pair.right].kind;
        found.sort_by(|a, b| rank(a).cmp(&rank(b)).then(b.share.total_cmp(&a.share)));
        found
    }
}

fn weights(own: &OwnCode, common: &BTreeMap<u64, usize>, class: usize) -> Vec<(u64, f64)> {
    let weigh = |&(hash, length): &(u64, usize)| {
        let rare = rarity(common.get(&hash).copied().unwrap_or(1), class);
        #[expect(clippy::cast_precision_loss)] // tokens of a function
        let long = (length as f64 / LONG as f64).min(1.0);
        (hash, rare * long)
    };
    own.lengths.iter().map(weigh).collect()
}

/// Returns 1 for a fingerprint that only one or two works have, and close to 0 if every work in a
/// large class has it.
fn rarity(having: usize, class: usize) -> f64 {
    #[expect(clippy::cast_precision_loss)] // people of a class
    let others = having.saturating_sub(2) as f64 / class.max(1) as f64;
    (1.0 - others).max(0.02)
}
