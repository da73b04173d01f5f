//! The test program of project 3. It runs the suites of `multiraft-suite` against this crate.
//!
//! `cargo test -p multiraft` runs all tests. `cargo grade` runs one test at a time. The judge
//! starts this program as the node or store under test. You need not change anything here.

mod adapters;

use std::process::ExitCode;

use sim::harness::{run_suites, suite};

fn main() -> ExitCode {
    run_suites(vec![
        suite(multiraft_suite::stage3a::tests(), adapters::member::Member::default),
        suite(
            multiraft_suite::stage3b::tests(),
            adapters::store::Life::<adapters::store::calls::Calls, multiraft::membership::Node>::default,
        ),
        suite(multiraft_suite::stage3c::tests(), adapters::scheduler::Placement::default),
        suite(multiraft_suite::stage3x::tests(), adapters::member::Member::joint),
        suite(multiraft_suite::hook_tests(), adapters::hooks::Node::default),
    ])
}
