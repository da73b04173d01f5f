//! The test program of the track: it runs the suites of `raft-suite` against this crate.
//!
//! `cargo test -p ownraft` runs it like any test binary. `cargo grade` runs one test at a time.
//! The judge runs it as the program under test. You need not change anything here.

mod adapters;

use std::process::ExitCode;

use sim::harness::{run_suites, suite};

/// The track names its tests in quotes, and then those that it leaves out.
const TRACK: &str = include_str!("../track.toml");

fn main() -> ExitCode {
    if let Some(code) = raft_suite::harness::counts::print_if_asked(adapters::Subject::default) {
        return code;
    }
    let (listed, _) = TRACK.split_once("[left-out]").expect("track.toml ends with this table");
    let mut tests = raft_suite::tests();
    tests.retain(|test| listed.contains(&format!("\"{}\"", test.name)));
    run_suites(vec![suite(tests, adapters::Subject::default)])
}
