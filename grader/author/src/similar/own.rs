//! Reduces a work to its author's own code, which is all that a comparison needs.
//!
//! A work keeps only the fingerprints that are not given: not in the starter, in a checkpoint that
//! the student took, or in the track's Raft. So those fingerprints show where the own code is.
//! Winnowing selects one in every [`WINDOW`] tokens. Where two kept ones are further apart, a given
//! one stood between them, and all of its [`RUN`] tokens are given:
//!
//! ```text
//! tokens        g g g g g g g g g o o o o o o o o o g g g g g g g g g
//! given prints    [-----------]                       [-----------]
//! kept prints         [-----------] ... ... ... [-----------]
//! a part                        [-------------------]
//! ```
//!
//! A [`Part`] has the tokens that may be own. At most `WINDOW - 1` given ones remain at each end,
//! or a few more at the ends of a file.
//!
//! Even those few tokens can reach across a long contract, into the next function. And a signature
//! between two holes is too short to have a given fingerprint. So a part begins and ends in the body
//! of a function, and never crosses a comment between functions. Fingerprints outside of functions
//! have no weight anyway.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::ops::Range;

use super::corpus::Work;
use super::tokens::Token;
use super::winnow::{Print, RUN, WINDOW};

/// The length of the shortest sequence that counts. A shorter one could have only given tokens.
pub(super) const MIN_OWN_TOKENS: usize = WINDOW;

/// The number of a fingerprint's places from which common lines are searched. Each place is tried with
/// each of the other work, so one line that is repeated through a whole file would take hours.
const MAX_PLACES: usize = 32;

/// The own code of a work. It is much smaller than the work's tokens.
#[derive(Default)]
pub(super) struct OwnCode {
    /// The hash of each fingerprint, in ascending order, and the number of tokens in the longest
    /// function that has it. That number is 0 outside of functions.
    pub lengths: Vec<(u64, usize)>,
    pub parts: Vec<Part>,
    /// The fingerprints of all parts, each after its hash, in ascending order.
    places: Vec<(u64, At)>,
}

/// Consecutive tokens of own code.
pub(super) struct Part {
    /// The index of the source in the work.
    pub file: usize,
    pub words: Vec<Word>,
    /// The fingerprints whose middle is in this part, in order. `at` is the index of that word.
    pub prints: Vec<Print>,
}

/// A token that has only the hash of its text.
pub(super) struct Word {
    pub hash: u64,
    pub line: usize,
}

/// The place of a word: the index of its part, and its index there.
pub(super) type At = (usize, usize);

impl OwnCode {
    pub(crate) fn of(work: &Work) -> Self {
        Self::without(work, |_| false)
    }

    /// Works like [`OwnCode::of`], but takes more fingerprints for given, by their hashes.
    pub(crate) fn without(work: &Work, is_given: impl Fn(&u64) -> bool) -> Self {
        let mut own = OwnCode::default();
        let mut lengths = BTreeMap::<u64, usize>::new();
        for (file, source) in work.sources.iter().enumerate() {
            let functions = Functions::of(&source.tokens);
            let mut prints = source.prints.clone();
            prints.retain(|print| !is_given(&print.hash));
            for print in &prints {
                let longest = lengths.entry(print.hash).or_default();
                *longest = functions.lengths[print.at].max(*longest);
            }
            let tokens = &source.tokens;
            let ranges =
                not_given(&prints, tokens.len()).flat_map(|range| functions.cut(tokens, range));
            own.parts.extend(ranges.map(|range| Part::of(file, tokens, &prints, range)));
        }
        own.lengths = lengths.into_iter().collect();
        for (index, part) in own.parts.iter().enumerate() {
            own.places.extend(part.prints.iter().map(|print| (print.hash, (index, print.at))));
        }
        own.places.sort_unstable();
        own
    }

    /// Returns the first [`MAX_PLACES`] places of a fingerprint's middle.
    pub(crate) fn places(&self, hash: u64) -> impl Iterator<Item = At> {
        let first = self.places.partition_point(|(other, _)| *other < hash);
        let places = self.places[first..].iter().take(MAX_PLACES);
        places.take_while(move |(other, _)| *other == hash).map(|(_, at)| *at)
    }
}

impl Part {
    fn of(file: usize, tokens: &[Token], prints: &[Print], range: Range<usize>) -> Self {
        let word = |token: &Token| {
            let mut hasher = DefaultHasher::new();
            hasher.write(token.text.as_bytes());
            Word { hash: hasher.finish(), line: token.line }
        };
        let middle = |print: &Print| print.at + RUN / 2;
        let first = prints.partition_point(|print| middle(print) < range.start);
        let inside = prints[first..].iter().take_while(|print| middle(print) < range.end);
        let prints = inside.map(|print| Print { at: middle(print) - range.start, ..*print });
        let prints = prints.collect();
        Part { file, words: tokens[range].iter().map(word).collect(), prints }
    }
}

/// Returns the ranges among `len` tokens that may lie outside of all given fingerprints.
fn not_given(prints: &[Print], len: usize) -> impl Iterator<Item = Range<usize>> {
    prints.chunk_by(|one, next| next.at <= one.at + WINDOW).map(move |kept| {
        let first = kept[0].at;
        let last = kept[kept.len() - 1].at;
        // No given fingerprint comes before the first window of a file, or after its last one.
        let start = if first < WINDOW { 0 } else { first - WINDOW + RUN };
        let end = if last + WINDOW + RUN > len { len } else { last + WINDOW };
        start..end
    })
}

/// The outermost functions of a file.
struct Functions {
    /// For each token, the length of its function in tokens, or 0 outside of functions.
    lengths: Vec<usize>,
    /// The tokens of each body, with both braces.
    bodies: Vec<Range<usize>>,
}

impl Functions {
    fn of(tokens: &[Token]) -> Self {
        let mut found = Functions { lengths: vec![0; tokens.len()], bodies: Vec::new() };
        let mut at = 0;
        while at < tokens.len() {
            if tokens[at].text != "fn" {
                at += 1;
                continue;
            }
            let Some(end) = end_of_function(tokens, at) else { break };
            found.lengths[at..end].fill(end - at);
            let brace = (at..end).find(|index| tokens[*index].text == "{");
            found.bodies.extend(brace.map(|start| start..end));
            at = end;
        }
        found
    }

    /// Cuts a range at the comments between functions. Each piece begins and ends in a body.
    fn cut(&self, tokens: &[Token], range: Range<usize>) -> Vec<Range<usize>> {
        // One line without a token is the usual empty line.
        let has_comment =
            |tokens: &[Token]| tokens.windows(2).any(|two| two[1].line > two[0].line + 2);
        let first = self.bodies.partition_point(|body| body.end <= range.start);
        let mut pieces: Vec<Range<usize>> = Vec::new();
        for body in self.bodies[first..].iter().take_while(|body| body.start < range.end) {
            let inside = body.start.max(range.start)..body.end.min(range.end);
            if inside.len() < MIN_OWN_TOKENS {
                continue;
            }
            match pieces.last_mut() {
                Some(piece) if !has_comment(&tokens[piece.end - 1..inside.start]) => {
                    piece.end = inside.end;
                }
                _ => pieces.push(inside),
            }
        }
        pieces
    }
}

/// Returns the index after the body of the function that starts at `at`, or after its `;` if it has
/// no body.
fn end_of_function(tokens: &[Token], at: usize) -> Option<usize> {
    let (mut round, mut braces) = (0_usize, 0_usize);
    for (index, token) in tokens.iter().enumerate().skip(at) {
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
