//! A compaction depends on the rounds of the log, on the position of its index among them, and on
//! the operations before and after it.

use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::log::{Call, REGION, check_all};
use crate::harness::unit::bench::{INIT, Tester};
use crate::harness::unit::messages::entries;
use crate::harness::unit::protocol::{Op, Parts};

holes::graded_tests!(Parts);

const CHECKS: [Check<Call>; 3] = [
    Check::new("2CB.log_compact", "Every later entry can still be read.", |call| {
        (!call.needed.is_empty()).then(|| call.found == call.needed)
    }),
    Check::new(
        "2CB.log_compact",
        "A round without such an entry is removed, but the log's last round may stay.",
        |call| (!call.useless.is_empty()).then_some(call.left.is_empty()),
    ),
    Check::new("2CB.log_compact", "The logs of other regions must not change.", |call| {
        Some(call.changed.is_empty())
    }),
];

/// The first and the last index of each round. In the last two logs, a round replaces entries.
const LOGS: [&[(u64, u64)]; 6] = [
    &[],
    &[(6, 8)],
    &[(6, 6), (7, 7), (8, 8)],
    &[(6, 7), (8, 9), (10, 10)],
    &[(6, 9), (8, 8)],
    &[(6, 6), (7, 9), (8, 10)],
];

// graded: 2CB after 2CB.log_compact, chapter-2c.md#cutting-the-log, since 0.1.18
/// A compaction of the log's file keeps its contract, in every small case.
///
/// The test compacts short logs at every index, also beyond their end. A compaction comes alone,
/// after another one, or between appends in the same batch.
///
/// Hint: draw the keys of the rounds. Which round has the first entry that must stay?
fn every_small_compaction_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut cases = Vec::new();
    for rounds in LOGS {
        let append = |(&(first, last), term)| Op::Append(REGION, entries(first..=last, term));
        let log: Vec<Op> = rounds.iter().zip(6..).map(append).collect();
        let last = rounds.last().map_or(INIT.0, |(_, last)| *last);
        for index in INIT.0..=last + 1 {
            let compact = Op::Compact(REGION, index);
            let next = last.max(index) + 1;
            let append = Op::Append(REGION, entries(next..=next, 9));
            cases.push(vec![log.clone(), vec![compact.clone()]]);
            cases.push(vec![[&log[..], &[compact.clone(), append]].concat()]);
            if rounds.len() > 2 {
                cases.push(vec![log.clone(), vec![Op::Compact(REGION, 7)], vec![compact]]);
            }
        }
    }
    for case in &mut cases {
        case.retain(|batch| !batch.is_empty());
    }
    check_all(run, &CHECKS, cases)
}
