//! The test program of Raft: `raft-judge grade TEST --subject PATH`.

use std::process::ExitCode;

use sim::harness::{judged, run_judges};

fn main() -> ExitCode {
    run_judges(&[judged(raft_suite::tests()), judged(raft_suite::hook_tests())])
}
