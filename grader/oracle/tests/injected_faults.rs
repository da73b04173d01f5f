//! Checks that the tests can fail. Each injected fault must be found by the small test of its rule,
//! by a monitor in a storm (a long random test), or by both.

use std::process::Command;

use oracle::InjectedFault;
use raft_harness::messages::entry;
use raft_harness::monitor::{Monitors, Nodes};
use raft_harness::protocol::{Role, Status};
use raft_harness::world::{Taken, When};

struct Verdict {
    verdict: String,
    text: String,
}

fn grade(fault: Option<InjectedFault>, test: &str, seeds: u64) -> Verdict {
    let seeds: Vec<String> = (1..=seeds).map(|seed| seed.to_string()).collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_oracle-node"));
    command.args(["grade", test, "--seeds", &seeds.join(",")]).env_remove("ORACLE_LIE");
    if let Some(fault) = fault {
        command.env("ORACLE_LIE", fault.name());
    }
    let output = command.output().expect("oracle-node runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let line = text.lines().find(|line| line.contains("tinykv_verdict")).expect("a verdict");
    let json: serde_json::Value = serde_json::from_str(line).expect("a line of JSON");
    let facts = json["facts"].as_array().cloned().unwrap_or_default();
    let facts = facts.iter().filter_map(|fact| fact.as_str()).collect::<Vec<_>>().join("; ");
    Verdict {
        verdict: json["verdict"].as_str().unwrap_or_default().to_owned(),
        text: format!("{}; {facts}", json["broke"].as_str().unwrap_or_default()),
    }
}

const STORM: &str = "stage2ab::storm::reads_in_a_storm_are_never_stale";

// The fault, the test, the largest number of seeds to try, and a part of the expected text.
const TABLE: &[(InjectedFault, &str, u64, &str)] = &[
    (
        InjectedFault::ForgetsVote,
        "stage2aa::vote::a_vote_survives_a_crash",
        1,
        "a vote should have been refused",
    ),
    (
        InjectedFault::ForgetsVote,
        "stage2aa::storm::no_term_has_two_leaders_although_nodes_crash",
        20,
        "voted twice in term",
    ),
    (
        InjectedFault::ForgetsTerm,
        "stage2aa::term::a_term_survives_a_crash",
        1,
        "a follower in term 7",
    ),
    (
        InjectedFault::KeepsHardState,
        "stage2ac::start::every_change_of_the_hard_state_is_in_a_ready",
        1,
        "no Ready contains it",
    ),
    (InjectedFault::KeepsHardState, STORM, 5, "a node sent a vote that is not durable"),
    (
        InjectedFault::SendsEarly,
        "stage2ac::contract::a_vote_leaves_only_when_it_is_durable",
        1,
        "must not be",
    ),
    (
        InjectedFault::SendsEarly,
        "stage2ac::contract::an_acknowledgement_leaves_only_when_it_is_durable",
        1,
        "must not be",
    ),
    (InjectedFault::SendsEarly, STORM, 5, "a node sent a vote that is not durable"),
    (
        InjectedFault::StoresNothing,
        "stage2ab::crash::an_acknowledged_entry_survives_a_crash",
        1,
        "the log of n1 is not",
    ),
    (InjectedFault::StoresNothing, STORM, 5, "a node acknowledged entries that are not durable"),
    (
        InjectedFault::VotesForAll,
        "stage2aa::vote::a_node_votes_once_a_term",
        1,
        "a vote should have been refused",
    ),
    (InjectedFault::VotesForAll, STORM, 5, "voted twice in term"),
    (
        InjectedFault::CountsOldVotes,
        "stage2aa::campaign::a_vote_answer_of_an_older_term_does_not_count",
        1,
        "leads without a majority",
    ),
    (
        InjectedFault::CountsOldAnswers,
        "stage2ab::progress::an_answer_of_an_older_term_is_not_counted",
        1,
        "commit index 1",
    ),
    (
        InjectedFault::AcknowledgesMore,
        "stage2ab::append::an_acknowledgement_names_the_last_entry_of_the_append",
        1,
        "should name index",
    ),
    (InjectedFault::AcknowledgesMore, STORM, 5, "a node acknowledged entries that are not durable"),
    (
        InjectedFault::TrustsTheDisk,
        "stage2ac::contract::a_leader_counts_itself_only_when_it_is_durable",
        1,
        "to apply that is not durable on this node",
    ),
    (InjectedFault::TrustsTheDisk, STORM, 5, "to apply that is not durable on this node"),
    (InjectedFault::OverwritesItself, STORM, 5, "Leader Append-Only is broken"),
    (InjectedFault::ChangesData, STORM, 5, "Log Matching is broken"),
    (InjectedFault::AppliesTwice, STORM, 5, "each once and in order"),
    (InjectedFault::AppliesOther, STORM, 5, "whose data differs from that in the log"),
    (InjectedFault::ClaimsToLead, STORM, 5, "Election Safety is broken"),
    (InjectedFault::CommitFalls, STORM, 5, "the commit index fell"),
    (InjectedFault::MatchFalls, STORM, 5, "went backwards"),
    (InjectedFault::ReadsAlone, "stage2ab::read::a_deposed_leader_releases_no_read", 1, "a read"),
    (InjectedFault::ReadsAlone, STORM, 5, "a read would see the past"),
    (InjectedFault::NeverQuiet, "stage2ac::start::an_idle_node_is_quiet", 1, "still has a Ready"),
    (InjectedFault::NeverQuiet, STORM, 5, "never runs out of Readys"),
    (InjectedFault::NeverTicks, STORM, 5, "no leader is elected although everything is healed"),
    (InjectedFault::SkipsNumbers, STORM, 5, "not numbered one after the other"),
    (
        InjectedFault::LosesTail,
        "stage2ab::crash::an_acknowledged_entry_survives_a_crash",
        1,
        "the log of n1 is not",
    ),
    (
        InjectedFault::CountsRefusals,
        "stage2ab::figures::any_follower_of_figure_7_is_brought_in_line",
        1,
        "no majority has it on disk",
    ),
    (
        InjectedFault::CountsRefusals,
        "stage2ab::storm::five_replicas_agree_in_a_storm",
        100,
        "no majority has it on disk",
    ),
    (
        InjectedFault::IgnoresLogs,
        "stage2aa::restriction::a_voter_refuses_a_log_behind_its_own",
        1,
        "the vote should have been refused",
    ),
    (
        InjectedFault::IgnoresLogs,
        "stage2ab::storm::five_replicas_agree_in_a_storm",
        100,
        "Leader Completeness is broken",
    ),
    (
        InjectedFault::Unseeded,
        "determinism::the_same_seed_gives_the_same_run",
        1,
        "not deterministic",
    ),
];

#[test]
fn each_injected_fault_is_named() {
    let mut wrong = Vec::new();
    for (fault, test, seeds, text) in TABLE {
        let seen = grade(Some(*fault), test, *seeds);
        if seen.verdict != "fail" || !seen.text.contains(text) {
            wrong.push(format!("{} in {test}: {} {}", fault.name(), seen.verdict, seen.text));
        }
    }
    assert!(
        wrong.is_empty(),
        "these faults were not found with the expected text:\n{}",
        wrong.join("\n")
    );
}

#[test]
fn a_failed_storm_ends_with_the_message_that_caused_it() {
    // Both answers wait for the disk, so other messages may arrive before the rule is broken.
    for (fault, kind) in [
        (InjectedFault::AcknowledgesMore, " Append base="),
        (InjectedFault::VotesForAll, " Vote last="),
    ] {
        let text = grade(Some(fault), STORM, 5).text;
        let ending = text.rsplit("; ").next().unwrap();
        assert!(ending.contains("led to this") && ending.contains(kind), "{text}");
    }
}

#[test]
fn every_injected_fault_is_in_the_table() {
    for fault in InjectedFault::ALL {
        assert!(
            TABLE.iter().any(|(told, ..)| told == fault),
            "{} is not in the table",
            fault.name()
        );
    }
}

#[test]
fn the_same_tests_pass_without_an_injected_fault() {
    for (_, test, ..) in TABLE {
        let seen = grade(None, test, 5);
        assert_eq!(seen.verdict, "pass", "{test}: {}", seen.text);
    }
}

fn follower(term: u64) -> Status {
    Status {
        role: Role::Follower,
        term,
        vote: 0,
        leader: 0,
        committed: 1,
        applied: 0,
        last_index: 1,
        last_term: 1,
        progress: Vec::new(),
    }
}

// A node whose log and state machine agree can violate State Machine Safety only after it has
// violated Leader Completeness. The monitors report the first violation, so this test calls the
// monitor directly.
#[test]
fn diverging_state_machines_are_named() {
    let mut monitors = Monitors::default();
    let mut apply = |id, term, data: &[u8]| {
        let taken = Taken { number: 1, committed: vec![entry(1, term, data)], ..Taken::default() };
        monitors.on_ready(When::default(), &Nodes::new(), id, &follower(term), &taken)
    };
    assert_eq!(apply(1, 1, b"x"), Ok(()));
    assert_eq!(apply(2, 1, b"x"), Ok(()));
    let failure = apply(3, 2, b"y").expect_err("two entries at one index");
    assert!(failure.what().contains("State Machine Safety is broken"), "{failure}");
    assert!(failure.facts()[0].contains("n1 applied 1@1"), "{failure}");
    assert!(failure.facts()[1].contains("n3 applies 1@2"), "{failure}");
}
