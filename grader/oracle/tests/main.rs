//! Runs the Raft suite against raft-rs. If raft-rs passes a test, that test checks the paper's
//! rules, not our design.
//!
//! The seam tests need `raftcore`. A few other tests are left out, for these reasons:
//!
//! - raft-rs has no clock for its leases. A leader serves reads until `check_quorum` makes it step
//!   down, up to two election timeouts after the last contact. Our lease ends before a follower can
//!   accept a candidate, and a restarted follower keeps its promise.
//! - raft-rs compares a durable write only with the entries that no Ready has contained yet, not
//!   with later writes in progress (`RaftLog::maybe_persist`). So it applies entries that a later
//!   write removes from the disk.
//! - A pre-candidate of raft-rs also counts a late yes to the pre-vote for its own term.
//! - A leader of raft-rs accepts a change that takes away its own vote. Ours hands over first.
//! - raft-rs leaves it to its caller to check a forwarded change or a request for a transfer, and it
//!   ends a joint configuration even during a transfer.

use std::process::ExitCode;

const NOT_RAFT_RS: [&str; 12] = [
    "stage2x::cases::pre_vote::every_small_pre_vote_keeps_the_contracts",
    "stage2x::cases::lease::every_small_lease_keeps_the_contracts",
    "stage2x::late::a_late_answer_does_not_extend_a_lease",
    "stage2x::late::a_restarted_node_keeps_a_possible_promise",
    "stage2x::lease::a_lease_is_shorter_than_an_election_timeout",
    "stage2ac::replaced::an_entry_that_a_later_write_removes_is_not_applied",
    "stage3x::forwarded::a_forwarded_change_cannot_take_the_leaders_vote",
    "stage3a::cases::changes::every_small_forwarded_message_keeps_the_contract",
    "stage3a::cases::transfers::every_small_change_of_the_leader_keeps_the_contracts",
    "stage3a::cases::transfers::every_small_request_by_message_keeps_the_contracts",
    "stage3x::cases::changes::every_small_joint_message_keeps_the_contract",
    "stage3x::cases::changes::every_small_end_of_a_joint_change_keeps_the_contract",
];

fn main() -> ExitCode {
    let mut tests = raft_suite::tests();
    tests.extend(multiraft_suite::stage3a::tests());
    tests.extend(multiraft_suite::stage3x::tests());
    tests.retain(|test| !NOT_RAFT_RS.contains(&test.name.as_str()));
    sim::harness::run_tests(tests, oracle::Oracle::from_environment)
}
