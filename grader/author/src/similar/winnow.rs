//! Winnowing: selects a few fingerprints of a long text, so that every long common part is still
//! found.
//!
//! Every sequence of [`RUN`] tokens has a hash. From every [`WINDOW`] consecutive hashes, the
//! smallest is kept; in a tie, the last one wins (Schleimer, Wilkerson, Aiken: *Winnowing*, 2003).
//! Two texts that share `RUN + WINDOW - 1` tokens in a row share a whole window, and so a
//! fingerprint. Common parts shorter than `RUN` are never found, because they may be a coincidence.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher};

use super::tokens::Token;

/// The number of tokens that a fingerprint covers, which is about four lines.
pub const RUN: usize = 20;

/// The number of consecutive hashes in a window. One hash is kept from each window.
pub const WINDOW: usize = 8;

/// A fingerprint and its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Print {
    /// The hash of the tokens.
    pub hash: u64,
    /// The index of its first token.
    pub at: usize,
}

/// Returns the hashes of all sequences of [`RUN`] tokens, in order.
pub(crate) fn runs(tokens: &[Token]) -> Vec<u64> {
    // This is what `str::hash` writes for each token. One call for a whole sequence gives the same
    // hash, several times faster.
    let mut bytes = Vec::new();
    let mut starts = vec![0];
    for token in tokens {
        bytes.extend_from_slice(token.text.as_bytes());
        bytes.push(0xff);
        starts.push(bytes.len());
    }
    let hash = |starts: &[usize]| {
        let mut hasher = DefaultHasher::new();
        hasher.write(&bytes[starts[0]..starts[RUN]]);
        hasher.finish()
    };
    starts.windows(RUN + 1).map(hash).collect()
}

/// Returns the selected fingerprints, without those of the starter.
pub fn prints(tokens: &[Token], starter: &BTreeSet<u64>) -> Vec<Print> {
    let runs = runs(tokens);
    let mut kept: Vec<Print> = Vec::new();
    for begin in 0..runs.len().saturating_sub(WINDOW - 1) {
        let window = &runs[begin..begin + WINDOW];
        // `<=` selects the last of the smallest hashes, so that the selection changes as rarely as
        // possible.
        let mut smallest = 0;
        for (at, hash) in window.iter().enumerate() {
            if *hash <= window[smallest] {
                smallest = at;
            }
        }
        let print = Print { hash: window[smallest], at: begin + smallest };
        if kept.last() != Some(&print) && !starter.contains(&print.hash) {
            kept.push(print);
        }
    }
    kept
}
