//! Tests which sequences of steps `pairs_and_triples` covers. `raft-suite` has no unit tests,
//! because they would make `cargo test` compile it a second time.

use std::collections::BTreeSet;

use raft_harness::cases::{Case, Step, pairs_and_triples};
use raft_harness::world::Setup;

/// Returns each case as the number of its start, followed by the numbers of its steps.
fn numbered(starts: usize, steps: usize, copies: usize) -> BTreeSet<Vec<usize>> {
    let start = |number| Case::new(Setup::new(1, 3)).then([Step::Proposes(number)]);
    let starts: Vec<Case> = (0..starts).map(start).collect();
    let steps: Vec<Step> = (0..steps).map(Step::Proposes).collect();
    let number = |step: &Step| match step {
        Step::Proposes(number) => *number,
        other => panic!("no such step was given: {other:?}"),
    };
    let cases = pairs_and_triples(&starts, &steps, copies);
    cases.iter().map(|case| case.steps.iter().map(number).collect()).collect()
}

#[test]
fn each_triple_has_a_case_and_each_start_meets_each_pair_and_each_third_step() {
    // Numbers with a common divisor can tie a step to a start.
    for (starts, steps, copies) in [(8, 8, 1), (32, 8, 1), (14, 6, 1), (12, 5, 4), (4, 4, 2)] {
        let cases = numbered(starts, steps, copies);
        let (pairs, triples): (Vec<_>, Vec<_>) = cases.iter().partition(|case| case.len() == 3);
        let sequences: BTreeSet<_> = triples.iter().map(|case| &case[1..]).collect();
        let ends: BTreeSet<_> = triples.iter().map(|case| (case[0], case[3])).collect();
        let sizes = format!("{starts} starts, {steps} steps and {copies} copies");
        assert_eq!(pairs.len(), starts * steps.pow(2), "{sizes}");
        assert_eq!(triples.len(), copies * steps.pow(3), "{sizes}");
        assert_eq!(sequences.len(), steps.pow(3), "{sizes}");
        assert_eq!(ends.len(), starts * steps, "{sizes}");
    }
}
