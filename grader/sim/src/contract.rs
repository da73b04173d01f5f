//! The sentences of a hole's contract, as checks of one call.
//!
//! An example finds the mistakes that its author has thought of. Those that remain need two
//! conditions at once, such as a single voter that has also restarted. People miss such pairs, but a
//! loop does not. So a stage's module `cases` goes through all small cases, the simplest first, and
//! gives each call to the same [`Checks`]. Where there are too many cases, it takes all pairs or
//! triples of their conditions. Each case starts with [`begin_small_case`], so that a student can
//! debug it alone.
//!
//! Each suite has its own type for a call: the state before it, its input, its effects and the state
//! after it. A [`Check`] is not a second solution. Where the contract leaves a choice, it accepts
//! every choice.

use crate::failure::{
    BREAKS_ITS_CONTRACT, Failure, NO_CASE_HAS_REACHED, Outcome, QUOTES_A_CONTRACT,
};

pub use crate::harness::output::begin_small_case;

/// One sentence of a hole's contract.
pub struct Check<Call> {
    hole: &'static str,
    sentence: &'static str,
    holds: fn(&Call) -> Option<bool>,
}

impl<Call> Check<Call> {
    /// Creates a check that quotes a `sentence` of the doc comment of `hole`. `holds` returns whether
    /// a call keeps the sentence, or `None` if the sentence says nothing about that call.
    pub const fn new(
        hole: &'static str,
        sentence: &'static str,
        holds: fn(&Call) -> Option<bool>,
    ) -> Self {
        Check { hole, sentence, holds }
    }

    fn quote(&self) -> String {
        format!("{QUOTES_A_CONTRACT}\"{}\"", self.sentence)
    }
}

// A derive would demand that `Call` is `Copy`, too.
impl<Call> Copy for Check<Call> {}

impl<Call> Clone for Check<Call> {
    fn clone(&self) -> Self {
        *self
    }
}

/// The checks of one test, which remember whether they have applied to a call.
pub struct Checks<'c, Call> {
    checks: &'c [Check<Call>],
    has_applied: Vec<bool>,
}

impl<'c, Call> Checks<'c, Call> {
    /// Begins a test. [`Checks::finish`] ends it.
    pub fn new(checks: &'c [Check<Call>]) -> Self {
        Checks { checks, has_applied: vec![false; checks.len()] }
    }

    /// Applies all checks to a call. `result` formats its effects and the state after it.
    ///
    /// # Errors
    /// The first sentence that the call breaks. The caller adds the case to the failure's facts.
    pub fn judge(&mut self, call: &Call, result: impl FnOnce() -> String) -> Outcome {
        for (check, has_applied) in self.checks.iter().zip(&mut self.has_applied) {
            match (check.holds)(call) {
                None => {}
                Some(true) => *has_applied = true,
                Some(false) => {
                    let hole = check.hole;
                    return Err(Failure::broke(
                        format!("`{hole}{BREAKS_ITS_CONTRACT} in the last call of the case below"),
                        check.quote(),
                        format!("after that call: {}", result()),
                    ));
                }
            }
        }
        Ok(())
    }

    /// Ends a test that has run this many cases.
    ///
    /// # Errors
    /// A check that has never applied, because it would otherwise pass without testing anything.
    pub fn finish(self, cases: usize) -> Outcome {
        match self.checks.iter().zip(self.has_applied).find(|(_, has_applied)| !has_applied) {
            Some((check, _)) => Err(Failure::broke(
                format!("{NO_CASE_HAS_REACHED} of `{}`", check.hole),
                check.quote(),
                format!("in {cases} cases, your code never got into that situation"),
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HALVES: [Check<(u64, u64)>; 1] =
        [Check::new("0.halve", "An even number is halved.", |&(input, output)| {
            (input % 2 == 0).then_some(output == input / 2)
        })];

    #[test]
    fn a_broken_sentence_is_quoted_with_its_hole() {
        let failure = Checks::new(&HALVES).judge(&(4, 3), || "3".into()).unwrap_err();
        assert!(failure.what().contains("`0.halve`"), "{failure:?}");
        assert!(failure.facts()[0].contains("An even number is halved."), "{failure:?}");
    }

    #[test]
    fn a_test_fails_unless_each_check_has_applied() {
        for (call, has_applied) in [((3, 9), false), ((4, 2), true)] {
            let mut checks = Checks::new(&HALVES);
            checks.judge(&call, String::new).unwrap();
            assert_eq!(checks.finish(1).is_ok(), has_applied);
        }
    }
}
