//! Finds the lines that two works have in common. A span grows from a common fingerprint, and stays
//! within one [`Part`] of each work's own code.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::zip;
use std::ops::Range;

use super::compare::Span;
use super::own::{At, MIN_OWN_TOKENS, OwnCode, Part, Word};
use super::winnow::Print;

/// A common sequence of tokens: its start in both works, and its length.
#[derive(Clone, Copy)]
struct Stretch {
    left: At,
    right: At,
    tokens: usize,
}

impl Stretch {
    /// Extends a common token as far as possible in both directions.
    fn round(left: &OwnCode, right: &OwnCode, (part, at): At, (there, to): At) -> Self {
        let (left_before, left_after) = left.parts[part].words.split_at(at);
        let (right_before, right_after) = right.parts[there].words.split_at(to);
        let is_equal = |(one, other): &(&Word, &Word)| one.hash == other.hash;
        let before = zip(left_before.iter().rev(), right_before.iter().rev());
        let back = before.take_while(is_equal).count();
        let on = zip(left_after, right_after).take_while(is_equal).count();
        Stretch { left: (part, at - back), right: (there, to - back), tokens: back + on }
    }
}

/// Returns the longest common sequences, highest weight first. Each token is in at most one of
/// them. `weight` gives the weight of a fingerprint in the left work.
pub(super) fn between(left: &OwnCode, right: &OwnCode, weight: impl Fn(u64) -> f64) -> Vec<Span> {
    let mut longest = stretches(left, right);
    longest.sort_by_key(|stretch| (Reverse(stretch.tokens), stretch.left, stretch.right));
    let none_taken = |own: &OwnCode| -> Vec<Vec<bool>> {
        own.parts.iter().map(|part| vec![false; part.words.len()]).collect()
    };
    let (mut taken_left, mut taken_right) = (none_taken(left), none_taken(right));
    let mut spans = Vec::new();
    for Stretch { left: (part, at), right: (there, to), tokens } in longest {
        let (ours, theirs) = (at..at + tokens, to..to + tokens);
        let taken = [&mut taken_left[part][ours.clone()], &mut taken_right[there][theirs.clone()]];
        if taken.iter().any(|side| side.contains(&true)) {
            continue;
        }
        for side in taken {
            side.fill(true);
        }
        let prints = &left.parts[part].prints;
        let first = prints.partition_point(|print| print.at < ours.start);
        let inside = prints[first..].iter().take_while(|print| print.at < ours.end);
        spans.push(Span {
            left: lines(&left.parts[part], &ours),
            right: lines(&right.parts[there], &theirs),
            tokens,
            weight: inside.map(|print| weight(print.hash)).sum(),
        });
    }
    spans.sort_by(|a, b| b.weight.total_cmp(&a.weight).then(a.left.cmp(&b.left)));
    spans
}

/// Returns each stretch that has a common fingerprint, once.
fn stretches(left: &OwnCode, right: &OwnCode) -> Vec<Stretch> {
    let mut found = Vec::new();
    for (index, part) in left.parts.iter().enumerate() {
        // The end of the last stretch for each way to align this part with one of the other work.
        // Without it, a long stretch would be grown again from each of its fingerprints.
        let mut ends = BTreeMap::new();
        let is_tried = |print: &&Print| left.places(print.hash).any(|at| at == (index, print.at));
        for print in part.prints.iter().filter(is_tried) {
            for (there, to) in right.places(print.hash) {
                let end = ends.entry((there, to.wrapping_sub(print.at))).or_insert(0);
                if print.at >= *end {
                    let stretch = Stretch::round(left, right, (index, print.at), (there, to));
                    *end = stretch.left.1 + stretch.tokens;
                    found.push(stretch);
                }
            }
        }
    }
    found.retain(|stretch| stretch.tokens >= MIN_OWN_TOKENS);
    found
}

fn lines(part: &Part, words: &Range<usize>) -> (usize, usize, usize) {
    (part.file, part.words[words.start].line, part.words[words.end - 1].line)
}
