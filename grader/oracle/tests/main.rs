//! Runs the Raft suite against raft-rs. If raft-rs passes a test, that test checks the paper's
//! rules, not our design.
//!
//! The seam tests need `raftcore`. Five other tests are left out, for three reasons:
//!
//! - raft-rs has no clock for its leases. A leader serves reads until `check_quorum` makes it step
//!   down, up to two election timeouts after the last contact. Our lease ends before a follower can
//!   accept a candidate, and a restarted follower keeps its promise.
//! - raft-rs compares a durable write only with the entries that no Ready has contained yet, not
//!   with later writes in progress (`RaftLog::maybe_persist`). So it applies entries that a later
//!   write removes from the disk.
//! - A leader of raft-rs accepts a change that takes away its own vote. Ours hands over first.

use std::process::ExitCode;

const NOT_RAFT_RS: [&str; 5] = [
    "stage2x::late::a_late_answer_does_not_extend_a_lease",
    "stage2x::late::a_restarted_node_keeps_a_possible_promise",
    "stage2x::lease::a_lease_is_shorter_than_an_election_timeout",
    "stage2ac::replaced::an_entry_that_a_later_write_removes_is_not_applied",
    "stage3x::forwarded::a_forwarded_change_cannot_take_the_leaders_vote",
];

fn main() -> ExitCode {
    let mut tests = raft_suite::tests();
    tests.extend(multiraft_suite::stage3a::tests());
    tests.extend(multiraft_suite::stage3x::tests());
    tests.retain(|test| !NOT_RAFT_RS.contains(&test.name.as_str()));
    sim::harness::run_tests(tests, oracle::Oracle::from_environment)
}
