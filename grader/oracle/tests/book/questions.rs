//! Checks that raft-rs answers the questions about Raft as the reference does.
//!
//! `grader/play/tests/play/exam.rs` checks the other kinds, and the spread of all answers.

use questions::{KINDS, reference_raft};
use sim::link::InProcess;

use crate::scripts::walks;

#[test]
fn raft_rs_gives_the_same_answers_and_reasons() {
    let kinds: Vec<_> =
        KINDS.iter().filter(|kind| ["2aa", "2ab", "3a"].contains(&kind.stage)).collect();
    assert_eq!(kinds.len(), 4);
    for kind in kinds {
        for seed in 0..walks(50) {
            let theirs = kind.draw(seed, &InProcess(oracle::Oracle::default));
            assert_eq!(kind.draw(seed, &reference_raft()), theirs, "seed {seed}");
        }
    }
}
