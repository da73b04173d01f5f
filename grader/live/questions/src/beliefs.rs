//! Wrong solvers: how a student with one misunderstanding, or with a recipe, answers a question.
//!
//! Each kind lists its [`Belief`]s, and has a small function `guess` that answers like a student
//! who holds one of them. Those guesses have three uses:
//!
//! - A case says which beliefs get the question right, and all others must get it wrong. The sheets
//!   of an exam share their cases, so a belief costs the same points on each of them.
//! - The practice names the belief that leads to a reader's wrong answer.
//! - A test checks that no belief is right in more than half of its kind's cases.
//!
//! To add a belief, put it into the kind's `BELIEFS` and `guess`, and into each case in which it
//! cannot be wrong. If you forget such a case, the kind discards all its situations, and panics.

use serde::Serialize;

/// A false rule, as a sentence that a student might say.
pub(crate) type Belief = &'static str;

/// The answer of a wrong solver to one part. It may happen to be right.
#[derive(Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Guess {
    /// The solver's false rule.
    pub belief: &'static str,
    pub answer: Vec<String>,
}

/// Returns true if the `passing` beliefs get a situation right, and the rest of `all` do not.
pub(crate) fn only_these_pass(
    passing: &[Belief],
    all: &[Belief],
    is_right: impl Fn(Belief) -> bool,
) -> bool {
    all.iter().all(|belief| is_right(belief) == passing.contains(belief))
}
