//! The test program of project 2's raftstore. It runs the suite `raftkv-suite` against this crate.
//!
//! `cargo test -p raftkv` runs all tests, `cargo grade` runs one test at a time, and the judge runs
//! this program as its subject. You need not change anything here.

mod adapters;

use std::process::ExitCode;

use sim::harness::suite;

fn main() -> ExitCode {
    sim::harness::run_suites(vec![
        suite(raftkv_suite::tests(), adapters::subject::Life::default),
        suite(raftkv_suite::part_tests(), adapters::parts::Bench::default),
        suite(raftkv_suite::handoff_tests(), adapters::handoff::Subjects::default),
    ])
}
