//! The test program of project 4, which runs the suites of `txn-suite` against this crate.
//!
//! `cargo test -p txn` runs it like any test binary, and `cargo grade` runs one test at a time. The
//! judge runs it as the program under test. You do not need to change anything here.

mod adapters;

use std::process::ExitCode;

use sim::harness::{run_suites, suite};

fn main() -> ExitCode {
    run_suites(vec![
        suite(txn_suite::tests(), adapters::subject::Store::default),
        suite(txn_suite::stage4c::replicated::tests(), adapters::node::Node::default),
        suite(txn_suite::stage4d::unit::tests(), adapters::coordinator::ClientUnderTest::default),
        suite(txn_suite::stage4d::tests(), adapters::node::Node::default),
    ])
}
