//! The test program of the track: it runs the suites of `raft-suite` against this crate.
//!
//! `cargo test -p ownraft` runs it like any test binary. `cargo grade` runs one test at a time.
//! The judge runs it as the program under test. You need not change anything here.

mod adapters;

use std::process::ExitCode;

use raft_harness::counts;
use sim::harness::{run_suites, suite};

/// The track names its tests in quotes, and then those that it leaves out.
const TRACK: &str = include_str!("../track.toml");

fn main() -> ExitCode {
    raft_harness::notation::use_names_of_own_raft();
    let node = adapters::Subject::default;
    if let Some(code) = counts::print_if_asked(node) {
        return code;
    }
    let (listed, _) = TRACK.split_once("[left-out]").expect("track.toml ends with this table");
    let mut tests = raft_suite::tests();
    tests.retain(|test| listed.contains(&format!("\"{}\"", test.name)));
    tests.retain(|test| !is_extension(&test.name) || is_asked_for(&test.name));
    run_suites(vec![suite(tests, adapters::Subject::default)])
}

fn is_extension(test: &str) -> bool {
    let mut lists = TRACK.split("\nextension = [").skip(1).filter_map(|rest| rest.split_once(']'));
    lists.any(|(list, _)| list.contains(&format!("\"{test}\"")))
}

/// Returns true for the grader's commands, and for a filter of `cargo test` with the test's own
/// name. Otherwise the optional tests would fail a Raft that has all points.
fn is_asked_for(test: &str) -> bool {
    let name = test.rsplit("::").next().unwrap_or(test);
    let commands = ["grade", "tests", "fingerprints"];
    std::env::args().any(|word| commands.contains(&word.as_str()) || word.ends_with(name))
}
