//! Tests of the simulator. A correct toy store passes all tests, and each deliberate mistake is
//! found and named. A world runs identically in one process and behind a pipe.

mod bugs;
mod chaos;
mod directed;
mod isolation;
mod linear;
mod monitors;
mod program;
mod replay;
mod rounds;
mod toy;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};

/// Lists test functions as trials: `trials!(module: name, name)`.
macro_rules! trials {
    ($module:ident: $($name:ident),+ $(,)?) => {
        vec![$(Trial::test(concat!(stringify!($module), "::", stringify!($name)), || { $module::$name(); Ok(()) })),+]
    };
}

fn main() -> ExitCode {
    // Some tests start this program again, as a subject behind a pipe or as the test program of a
    // small suite that fails.
    if matches!(std::env::args().nth(1).as_deref(), Some("subject" | "grade" | "tests")) {
        return sim::harness::run_tests(program::suite(), toy::Toy::default);
    }
    let mut trials = trials!(chaos:
        a_calm_cluster_passes,
        chaos_passes_and_injects_faults,
        crash_sweep_passes,
        stores_without_a_log_writer_pass,
        a_virtual_minute_is_cheap,
    );
    trials.extend(bugs::trials());
    trials.extend(trials!(directed:
        a_test_drives_a_world_by_hand,
        a_definite_answer_leaves_no_trace_in_the_history,
    ));
    trials.extend(trials!(isolation:
        serial_transactions_pass,
        write_skew_passes,
        numbers_are_not_lists,
        a_lost_update,
        a_torn_snapshot,
        a_long_fork,
        a_stale_read,
        write_cycles_and_circular_information_flow,
        an_aborted_read,
        an_intermediate_read,
        a_transaction_that_contradicts_itself,
        unwritten_and_duplicate_values,
        an_open_transaction_may_have_happened_or_not,
        a_small_budget_says_unknown,
        agrees_with_brute_force,
    ));
    trials.extend(trials!(linear:
        the_newer_value_is_named,
        a_value_that_was_never_written,
        a_refused_write_that_happened,
        an_open_write_may_come_late_or_never,
        compare_and_swap,
        appends,
        scans_by_key_and_as_a_whole,
        a_small_budget_says_unknown,
        agrees_with_brute_force,
    ));
    trials.extend(trials!(monitors:
        election_safety,
        leader_append_only,
        log_matching_by_content_and_by_predecessor,
        leader_completeness,
        state_machine_safety_of_entries_and_of_data,
        commit_needs_a_majority_on_disk,
        indexes_never_fall,
        one_peer_is_sane,
        a_vote_is_given_once_even_across_a_crash,
        acknowledged_and_durable_entries_survive,
        destroyed_peers_stay_destroyed,
        snapshots_and_compactions_are_not_violations,
        regions_do_not_overlap_and_leave_no_gap,
        a_split_that_is_applied_together_with_a_removal_leaves_no_gap,
        a_term_keeps_its_first_leader,
        a_sent_vote_binds_its_term,
        the_hard_state_only_moves_forward,
        an_index_and_a_term_identify_one_entry,
        overwritten_and_deleted_entries_are_lost,
        an_acknowledgement_protects_entries_in_its_term,
        a_commit_binds_its_index_and_later_leaders,
        a_commit_needs_a_majority_of_both_halves,
        an_applied_index_has_one_result,
    ));
    trials.extend(trials!(replay:
        a_seed_gives_the_numbers_of_the_first_release,
        the_same_seed_is_the_same_run,
        a_pipe_changes_nothing,
        a_nondeterministic_store_is_reported,
        a_failing_plan_is_made_shorter,
        the_trace_reads_back,
    ));
    trials.extend(trials!(rounds:
        a_pause_gathers_events_and_a_failure_names_them,
        stalls_gather_events_and_do_no_harm,
    ));
    trials.extend(trials!(program:
        a_failing_seed_is_shown_with_its_plan_and_its_trace,
        a_second_run_that_differs_is_a_warning,
        brief_omits_the_plan_and_the_trace,
    ));
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}
