//! An append depends on its first index and its length, on the rounds before it, and on which of
//! them are in the same batch.

use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::log::{Call, Case, REGION, check_all};
use crate::harness::unit::bench::{INIT, Tester};
use crate::harness::unit::messages::entries;
use crate::harness::unit::protocol::{Op, Parts};

holes::graded_tests!(Parts);

const CHECKS: [Check<Call>; 2] = [
    Check::new(
        "2B.log_append",
        "Afterwards the log ends with the last new entry, and no replaced entry ever appears again",
        |call| Some(call.found == call.needed),
    ),
    Check::new("2B.log_append", "The logs of other regions must not change.", |call| {
        Some(call.changed.is_empty())
    }),
];

/// Adds the cases that continue `case`, whose log ends at `last`. The append with this number has
/// a term of its own.
fn continue_case(case: &Case, last: u64, number: u64, cases: &mut Vec<Case>) {
    for first in INIT.0 + 1..=last + 1 {
        for length in [1, 3] {
            let end = first + length - 1;
            let append = Op::Append(REGION, entries(first..=end, INIT.1 + number));
            let mut continued = vec![[&case[..], &[vec![append.clone()]]].concat()];
            if let [batch] = &case[..] {
                continued.push(vec![[&batch[..], &[append]].concat()]);
            }
            for longer in continued {
                if number < 3 && end <= INIT.0 + 4 {
                    continue_case(&longer, end, number + 1, cases);
                }
                cases.push(longer);
            }
        }
    }
}

// graded: 2B after 2B.log_append, chapter-2b.md#the-log-on-disk, since 0.1.18
/// An append keeps its contract, in every small case.
///
/// The test goes through up to three short appends, in one batch or in several. Each one extends
/// the log or replaces a part of it.
///
/// Hint: draw the keys of the rounds before the last append. Which of them must go?
fn every_small_append_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut cases = Vec::new();
    continue_case(&Vec::new(), INIT.0, 1, &mut cases);
    check_all(run, &CHECKS, cases)
}
