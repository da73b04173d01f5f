//! Tests of a restart, which restores one peer from two files that were written at different times.

use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, REGION, Tester, must, same};
use crate::harness::unit::messages::entries;
use crate::harness::unit::protocol::{ApplyState, Input, Op, Parts, State};

holes::graded_tests!(Parts);

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// A new region starts with an empty log after the initial entry, which counts as applied.
///
/// Hint: if the log has no entry, the term of the last entry is that of the truncated one.
fn a_new_region_starts_after_the_initial_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let opened = bench.open()?;
    let state = State { term: INIT.1, vote: 0, commit: INIT.0, last: INIT.0 };
    same("the raft state of a new peer is wrong", "`create` has written", &state, &opened.state)?;
    let apply = ApplyState { applied: INIT.0, truncated: INIT, commit: INIT };
    same("the apply state of a new peer is wrong", "`create` has written", &apply, &opened.apply)?;
    let bounds = (opened.first, opened.last);
    same("the bounds of a new log are wrong", "(first, last) is", &(INIT.0 + 1, INIT.0), &bounds)?;
    same("the term of the initial entry is wrong", "it must be", &Ok(INIT.1), &bench.term(INIT.0)?)
}

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// A restart restores the term, the vote, the commit index and the whole log.
///
/// Hint: `LogStore::state` for the state, `term_on_disk` for the term.
fn a_restart_finds_the_log(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let state = State { term: 8, vote: 3, commit: 7, last: 9 };
    let log = [entries(6..=7, 6), entries(8..=9, 7)].concat();
    bench.commit(vec![Op::Append(REGION, log.clone()), Op::State(REGION, state)])?;
    bench.power_cut()?;
    let opened = bench.open()?;
    same("the raft state after a restart is wrong", "the disk had", &state, &opened.state)?;
    same(
        "the bounds of the log after a restart are wrong",
        "(first, last) is",
        &(6, 9),
        &(opened.first, opened.last),
    )?;
    same("the entries after a restart are wrong", "6..10 is", &Ok(log), &bench.entries(6, 10)?)?;
    for (index, term) in [(5, 5), (6, 6), (8, 7), (9, 7)] {
        let fact = format!("the term of entry {index} is");
        same("an entry's term after a restart is wrong", fact, &Ok(term), &bench.term(index)?)?;
    }
    must(
        bench.term(10)?.is_err(),
        "the storage returns a term after the end of the log",
        "the log ends with 9",
        "term(10) is known",
    )
}

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// After a restart, the commit index is the larger of the commit indexes in the two files.
///
/// A commit index is not worth an fsync (R2), so either file may have the newer one.
///
/// Hint: compare the raft state with the apply state.
fn the_larger_commit_index_counts(run: &mut Tester<'_>) -> Outcome {
    for (log, data) in [(7u64, 9u64), (9, 7)] {
        let mut bench = Bench::region(run, 3)?;
        let state = State { term: 6, vote: 0, commit: log, last: 10 };
        bench.commit(vec![Op::Append(REGION, entries(6..=10, 6)), Op::State(REGION, state)])?;
        let applied = ApplyState { applied: data, truncated: INIT, commit: (data, 6) };
        bench.done(Input::PutApplyState(applied))?;
        let opened = bench.open()?;
        let fact = format!("raft.redb has {log}, kv.redb has {data}; the commit index is");
        same("the commit index after a restart is wrong", fact, &9, &opened.state.commit)?;
        same(
            "the applied index after a restart is wrong",
            "applied is",
            &data,
            &opened.apply.applied,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// If the copy of the raft state is newer than the log, it replaces the log, durably.
///
/// The power failed after a snapshot was installed, and before the log's file was updated. The copy
/// is next to the data, and matches it.
///
/// Hint: check the copy before you use anything from the log.
fn a_newer_copy_of_the_raft_state_replaces_the_log(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let old = State { term: 6, vote: 2, commit: 8, last: 9 };
    bench.commit(vec![Op::Append(REGION, entries(6..=9, 6)), Op::State(REGION, old)])?;
    let copy = State { term: 7, vote: 3, commit: 20, last: 20 };
    bench.done(Input::PutCopy(copy))?;
    let apply = ApplyState { applied: 20, truncated: (20, 7), commit: (20, 7) };
    bench.done(Input::PutApplyState(apply))?;
    for start in ["the first start", "the start after that, following a power cut"] {
        let opened = bench.open()?;
        let fact = format!("on {start} the raft state is that of the snapshot");
        same("a restart has lost an installed snapshot", fact, &copy, &opened.state)?;
        same(
            "the bounds of the log after a snapshot are wrong",
            "(first, last) is",
            &(21, 20),
            &(opened.first, opened.last),
        )?;
        same("the term of the snapshot's entry is wrong", "it is", &Ok(7), &bench.term(20)?)?;
        same("the log's file was not updated", "it must have", &Some(copy), &bench.read_state()?)?;
        let left = bench.read_log(6, 10, u64::MAX)?;
        must(
            left.is_err(),
            "the old log is still there",
            "a snapshot has replaced it",
            format!("6..10 is {left:?}"),
        )?;
        bench.power_cut()?;
    }
    Ok(())
}

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// A copy of the raft state that is older than the log changes nothing.
///
/// The copy stays on the disk while the log continues.
///
/// Hint: compare the commit indexes.
fn an_old_copy_changes_nothing(run: &mut Tester<'_>) -> Outcome {
    for (commit, term) in [(21, 8), (20, 7)] {
        let mut bench = Bench::region(run, 3)?;
        bench.done(Input::PutCopy(State { term: 7, vote: 0, commit: 20, last: 20 }))?;
        let apply = ApplyState { applied: commit, truncated: (20, 7), commit: (commit, term) };
        bench.done(Input::PutApplyState(apply))?;
        let state = State { term: 9, vote: 1, commit, last: 23 };
        bench.commit(vec![Op::Append(REGION, entries(21..=23, 8)), Op::State(REGION, state)])?;
        let opened = bench.open()?;
        let fact = "the log's file has";
        same("an old copy of the raft state replaced the newer one", fact, &state, &opened.state)?;
        let kept = &bench.entries(21, 24)?;
        same("a restart has lost entries", "21..24 is", &Ok(entries(21..=23, 8)), kept)?;
    }
    Ok(())
}

// graded: 2B after 2B.restart, chapter-2b.md#restart
/// A store whose data is ahead of its log refuses to start.
///
/// An entry is applied only after it is durable in the log (R1). If the log lacks it, a file was
/// lost or replaced. The store would serve data without its log, and vote without remembering its
/// votes.
///
/// Hint: return `Error::Corrupt`.
fn data_ahead_of_its_log_is_refused(run: &mut Tester<'_>) -> Outcome {
    let state = State { term: 6, vote: 0, commit: 8, last: 8 };
    let log = || vec![Op::Append(REGION, entries(6..=8, 6)), Op::State(REGION, state)];
    let ahead = ApplyState { applied: 9, truncated: INIT, commit: (9, 6) };
    let cut = ApplyState { applied: 8, truncated: (9, 6), commit: (8, 6) };
    for (apply, what) in [(ahead, "applied is 9"), (cut, "truncated is 9")] {
        let mut bench = Bench::region(run, 3)?;
        bench.commit(log())?;
        bench.done(Input::PutApplyState(apply))?;
        let opened = bench.may_stop(Input::OpenStorage)?;
        must(
            opened.is_err(),
            "a store whose data is ahead of its log has started",
            format!("the log ends with 8, and {what}"),
            "it was opened: return `Error::Corrupt`",
        )?;
    }
    let mut bench = Bench::region(run, 3)?;
    let lost = bench.restart_with_a_new_log()?;
    must(
        lost.is_err(),
        "a store that has lost its log has started",
        "kv.redb has a region, raft.redb is new",
        "it was opened: return `Error::Corrupt`",
    )
}

// graded: 2B after 2B.restart, since 0.1.4, chapter-2b.md#restart
/// The commit indexes alone decide whether the copy of the raft state replaces the log.
///
/// A snapshot can replace a longer log of uncommitted entries, without a change of the term.
///
/// Hint: which field of the raft state does every accepted snapshot raise?
fn a_newer_copy_replaces_a_longer_log_of_the_same_term(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let old = State { term: 8, vote: 3, commit: 7, last: 30 };
    bench.commit(vec![Op::Append(REGION, entries(6..=30, 6)), Op::State(REGION, old)])?;
    bench.done(Input::PutCopy(State { commit: 20, last: 20, ..old }))?;
    let apply = ApplyState { applied: 20, truncated: (20, 7), commit: (20, 7) };
    bench.done(Input::PutApplyState(apply))?;
    same(
        "a copy with a larger commit index did not replace the log",
        "the log has term=8 commit=7 last=30, the copy term=8 commit=20 last=20; the last index",
        &20,
        &bench.open()?.last,
    )
}
