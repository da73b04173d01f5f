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

use super::corpus::{Corpus, Kind, Source, Work, frequency};
use super::winnow::RUN;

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
const WORTH: f64 = 0.05;

/// A work is reported if it contains at least this share of a bug's own code.
const CARRIES: f64 = 0.5;

/// Returns all pairs of works with something in common. Pairs with the reference come first, then
/// the others, sorted by share.
pub fn pairs(corpus: &Corpus) -> Vec<Pair> {
    let common = frequency(&corpus.works);
    let class = corpus.works.iter().filter(|w| w.kind == Kind::Submission).count();
    let indexed: Vec<Indexed<'_>> =
        corpus.works.iter().map(|w| Indexed::of(w, &common, class)).collect();
    let mut found = Vec::new();
    for left in 0..class {
        for right in left + 1..corpus.works.len() {
            let share = indexed[left].share_in(&indexed[right]);
            let back = indexed[right].share_in(&indexed[left]);
            // A copied half of a long work can be all of a short one, so use the higher of the two
            // shares.
            let of_class = corpus.works[right].kind == Kind::Submission;
            let share = if of_class { share.max(back) } else { share };
            if share >= WORTH {
                let spans = spans(&indexed[left], &indexed[right]);
                found.push(Pair { left, right, share, spans });
            }
        }
    }
    let rank = |pair: &Pair| corpus.works[pair.right].kind;
    found.sort_by(|a, b| rank(a).cmp(&rank(b)).then(b.share.total_cmp(&a.share)));
    found
}

/// Returns the works that contain a mistake of the zoo.
pub fn carriers(corpus: &Corpus) -> Vec<Carrier> {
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

/// The fingerprints of a work, with their places and weights.
struct Indexed<'a> {
    work: &'a Work,
    places: BTreeMap<u64, Vec<(usize, usize)>>,
    weights: BTreeMap<u64, f64>,
}

impl<'a> Indexed<'a> {
    fn of(work: &'a Work, common: &BTreeMap<u64, usize>, class: usize) -> Self {
        let mut places: BTreeMap<u64, Vec<(usize, usize)>> = BTreeMap::new();
        let mut weights: BTreeMap<u64, f64> = BTreeMap::new();
        for (file, source) in work.sources.iter().enumerate() {
            let lengths = function_lengths(source);
            for print in &source.prints {
                places.entry(print.hash).or_default().push((file, print.at));
                let rare = rarity(common.get(&print.hash).copied().unwrap_or(1), class);
                #[expect(clippy::cast_precision_loss)] // tokens of a function
                let long = (lengths[print.at] as f64 / LONG as f64).min(1.0);
                let weight = weights.entry(print.hash).or_default();
                *weight = weight.max(rare * long);
            }
        }
        Indexed { work, places, weights }
    }

    fn share_in(&self, other: &Indexed<'_>) -> f64 {
        let all: f64 = self.weights.values().sum();
        let both: f64 =
            self.weights.iter().filter(|(h, _)| other.places.contains_key(h)).map(|(_, w)| w).sum();
        if all > 0.0 { both / all } else { 0.0 }
    }
}

/// Returns 1 for a fingerprint that only one or two works have, and close to 0 if every work in a
/// large class has it.
fn rarity(having: usize, class: usize) -> f64 {
    #[expect(clippy::cast_precision_loss)] // people of a class
    let others = having.saturating_sub(2) as f64 / class.max(1) as f64;
    (1.0 - others).max(0.02)
}

/// For each token, returns the length of the outermost function around it, in tokens. Returns 0
/// outside of functions.
fn function_lengths(source: &Source) -> Vec<usize> {
    let tokens = &source.tokens;
    let mut lengths = vec![0; tokens.len()];
    let mut at = 0;
    while at < tokens.len() {
        if tokens[at].text != "fn" {
            at += 1;
            continue;
        }
        let Some(end) = end_of_function(source, at) else { break };
        lengths[at..end].fill(end - at);
        at = end;
    }
    lengths
}

/// Returns the index after the body of the function that starts at `at`, or after its `;` if it has
/// no body.
fn end_of_function(source: &Source, at: usize) -> Option<usize> {
    let (mut round, mut braces) = (0_usize, 0_usize);
    for (index, token) in source.tokens.iter().enumerate().skip(at) {
        match token.text.as_str() {
            "(" | "[" => round += 1,
            ")" | "]" => round = round.saturating_sub(1),
            "{" => braces += 1,
            "}" => {
                braces = braces.saturating_sub(1);
                if braces == 0 {
                    return Some(index + 1);
                }
            }
            ";" if braces == 0 && round == 0 => return Some(index + 1),
            _ => {}
        }
    }
    None
}

/// The place of a token: the index of its file, and its index there.
type At = (usize, usize);

/// A common sequence of tokens: its start in both works, and its length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stretch {
    left: At,
    right: At,
    tokens: usize,
}

impl Stretch {
    /// Extends a common fingerprint as far as possible in both directions.
    fn round(left: &Work, right: &Work, (file, at): At, (there, to): At) -> Self {
        let (l, r) = (&left.sources[file].tokens, &right.sources[there].tokens);
        let mut back = 0;
        while back < at.min(to) && l[at - back - 1].text == r[to - back - 1].text {
            back += 1;
        }
        let mut on = RUN;
        while at + on < l.len() && to + on < r.len() && l[at + on].text == r[to + on].text {
            on += 1;
        }
        Stretch { left: (file, at - back), right: (there, to - back), tokens: back + on }
    }
}

/// Returns the longest common sequences. Each token is in at most one of them.
fn spans(left: &Indexed<'_>, right: &Indexed<'_>) -> Vec<Span> {
    let mut all = BTreeSet::new();
    for (hash, here) in &left.places {
        for there in right.places.get(hash).into_iter().flatten() {
            all.extend(
                here.iter().map(|here| Stretch::round(left.work, right.work, *here, *there)),
            );
        }
    }
    let mut longest: Vec<Stretch> = all.into_iter().collect();
    longest.sort_by_key(|stretch| std::cmp::Reverse(stretch.tokens));
    let (mut taken_left, mut taken_right) = (BTreeSet::<At>::new(), BTreeSet::<At>::new());
    let mut spans = Vec::new();
    for stretch in longest {
        let of = |(file, at): At| (at..at + stretch.tokens).map(move |at| (file, at));
        if of(stretch.left).any(|t| taken_left.contains(&t))
            || of(stretch.right).any(|t| taken_right.contains(&t))
        {
            continue;
        }
        taken_left.extend(of(stretch.left));
        taken_right.extend(of(stretch.right));
        let lines = |work: &Work, (file, at): At| {
            let tokens = &work.sources[file].tokens;
            (file, tokens[at].line, tokens[at + stretch.tokens - 1].line)
        };
        let (file, at) = stretch.left;
        let prints = left.work.sources[file].prints.iter();
        let inside = prints.filter(|p| (at..at + stretch.tokens).contains(&p.at));
        spans.push(Span {
            left: lines(left.work, stretch.left),
            right: lines(right.work, stretch.right),
            tokens: stretch.tokens,
            weight: inside.filter_map(|p| left.weights.get(&p.hash)).sum(),
        });
    }
    spans.sort_by(|a, b| b.weight.total_cmp(&a.weight).then(a.left.cmp(&b.left)));
    spans
}
