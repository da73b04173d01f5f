//! The test program of project 2A: it runs the suites of `raft-suite` against this crate.
//!
//! `cargo test -p raftcore` runs it like any test binary. `cargo grade` runs one test at a time.
//! The judge runs it as the program under test. You need not change anything here.

mod adapters;

use std::process::ExitCode;

use raft_harness::counts;
use sim::harness::{run_suites, suite};

fn main() -> ExitCode {
    let node = adapters::subject::Node::default;
    if let Some(code) = counts::print_if_asked(node) {
        return code;
    }
    run_suites(vec![
        suite(raft_suite::tests(), adapters::subject::Node::default),
        suite(raft_suite::hook_tests(), adapters::hooks::Node::default),
    ])
}
