//! The judge of the track "Raft from a blank file": Raft's tests, with the track's message names.

use std::process::ExitCode;

fn main() -> ExitCode {
    raft_harness::notation::use_names_of_own_raft();
    sim::harness::run_judge(raft_suite::tests())
}
