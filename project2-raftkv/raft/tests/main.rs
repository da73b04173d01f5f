//! The test program of project 2A: it runs the suites of `raft-suite` against this crate.
//!
//! `cargo test -p raftcore` runs it like any test binary. `cargo grade` runs one test at a time.
//! The judge runs it as the program under test. You need not change anything here.

mod support;

use std::process::ExitCode;

use sim::harness::{run_suites, suite};

fn main() -> ExitCode {
    if let Some(code) = raft_suite::counts::print_if_asked(support::subject::Node::default) {
        return code;
    }
    run_suites(vec![
        suite(raft_suite::tests(), support::subject::Node::default),
        suite(raft_suite::seams::tests(), support::seams::Node::default),
    ])
}
