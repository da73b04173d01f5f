//! The test program of project 1. It runs the suite of `standalone-suite` against this crate.
//!
//! `cargo test -p standalone` runs it like any other test binary. `cargo grade` runs one test at a
//! time. The judge runs it as the subject. You do not need to change anything here.

mod adapters;

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::harness::run_tests(standalone_suite::tests(), adapters::subject::Store::default)
}
