//! The test program of stage 0. It runs the suite of `warmup-suite` against this crate. There is
//! nothing to change here.

mod adapters;

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::harness::run_tests(warmup_suite::tests(), adapters::Node::default)
}
