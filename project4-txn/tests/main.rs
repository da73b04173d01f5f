//! The test program of project 4, which runs the suites of `txn-suite` against this crate.
//!
//! `cargo test -p txn` runs it like any test binary, and `cargo grade` runs one test at a time. The
//! judge runs it as the program under test. You do not need to change anything here.

mod support;

use std::process::ExitCode;

use sim::harness::{run_suites, suite};

fn main() -> ExitCode {
    run_suites(vec![
        suite(txn_suite::tests(), support::subject::Store::default),
        suite(txn_suite::raft4c::tests(), support::node::Node::default),
        suite(txn_suite::parts4d::tests(), support::coordinator::ClientUnderTest::default),
        suite(txn_suite::stage4d::tests(), support::node::Node::default),
    ])
}
