//! Tests of truncating the log: the command first, then the log's file.

use proto::raft_cmdpb::{AdminCmdType, AdminRequest};
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, REGION, Tester, must, same};
use crate::harness::unit::messages::{admin, cut, entries, mark, put, results};
use crate::harness::unit::protocol::{Effect, Input, Op, Parts};

holes::graded_tests!(Parts);

// graded: 2CB after 2CB.compact_log, chapter-2c.md#cutting-the-log
/// A `CompactLog` command updates the truncated state in the same commit as the applied index.
///
/// The truncated state is the index and term of the last truncated entry. The command is an entry
/// of the log, so all replicas truncate their logs at the same index. The outcome tells the peer
/// that it must truncate its log.
///
/// Hint: change `scope.state.truncated_state`, and return an outcome.
fn a_command_moves_the_beginning_of_the_log(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let outcome = bench.apply(vec![mark(6, 6), put(7, 6, &[("a", "1")]), cut(8, 6, (7, 6))])?;
    same(
        "the peer does not learn that its log was truncated",
        format!(
            "entry 8 truncates the log up to 7@6, and the results of entries 6 to 8 are {:?}; the \
             outcomes",
            results(&outcome)
        ),
        &vec![(7, 6)],
        &outcome.cuts,
    )?;
    let state = bench.dump()?.apply;
    same(
        "the truncated state was not updated",
        "the last truncated entry (index, term) is",
        &Some((7, 6)),
        &state.map(|state| state.truncated),
    )
}

// graded: 2CB after 2CB.compact_log, chapter-2c.md#cutting-the-log
/// A `CompactLog` command never moves the truncated state backward.
///
/// The commands of a leader and its successor may arrive in any order. One with an index that is
/// already truncated changes nothing.
///
/// Hint: compare with the truncated state. Return neither an outcome nor an error.
fn the_beginning_never_moves_back(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![mark(6, 6), mark(7, 6), mark(8, 6), cut(9, 6, (8, 6))])?;
    let late = bench.apply(vec![cut(10, 6, (7, 6)), cut(11, 6, (8, 6))])?;
    same(
        "a late command truncates the log again",
        "the log is truncated up to 8; then come commands for 7 and 8; the outcomes are",
        &Vec::new(),
        &late.cuts,
    )?;
    must(
        late.entries.iter().all(|(.., no)| no.is_none()),
        "a late command was refused",
        "it must change nothing, without an error",
        format!("{:?}", late.entries),
    )?;
    let state = bench.dump()?.apply;
    same(
        "the truncated state has moved backward",
        "it is",
        &Some((8, 6)),
        &state.map(|state| state.truncated),
    )
}

// graded: 2CB after 2CB.compact_log, chapter-2c.md#cutting-the-log
/// A `CompactLog` command for entries that are not applied yet is refused.
///
/// Those entries are still needed. All replicas refuse the command in the same way.
///
/// Hint: which index is applied before this entry?
fn unapplied_entries_cannot_be_truncated(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let before = bench.dump()?.apply.map(|state| state.truncated);
    let outcome = bench.apply(vec![mark(6, 6), cut(7, 6, (7, 6)), cut(8, 6, (20, 6))])?;
    let refused: Vec<bool> = outcome.entries.iter().map(|(.., no)| no.is_some()).collect();
    same(
        "the wrong commands were refused",
        "entry 7 truncates up to 7, entry 8 up to 20; refused among 6, 7 and 8:",
        &vec![false, true, true],
        &refused,
    )?;
    same(
        "a refused command has changed the truncated state",
        "it is",
        &before,
        &bench.dump()?.apply.map(|state| state.truncated),
    )
}

// graded: 2CB after 2CB.compact_log, since 0.1.16, chapter-2c.md#cutting-the-log
/// A command that is malformed, or goes beyond the applied entries, is refused with `Invalid`.
///
/// Hint: `Self::command` checks the form of a command.
fn an_impossible_command_is_invalid(run: &mut Tester<'_>) -> Outcome {
    let empty = AdminRequest { cmd_type: AdminCmdType::CompactLog.into(), ..Default::default() };
    for (command, what) in [
        (admin(7, 6, empty), "has no `compact_log`"),
        (cut(7, 6, (6, 0)), "names entry 6 with term 0"),
        (cut(7, 6, (20, 6)), "names entry 20"),
    ] {
        let mut bench = Bench::region(run, 3)?;
        bench.open()?;
        same(
            "an impossible command has the wrong result",
            format!("entry 6 is empty, and the command in entry 7 {what}; their results"),
            &vec!["success", "Invalid"],
            &results(&bench.apply(vec![mark(6, 6), command])?),
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.log_compact, chapter-2c.md#cutting-the-log
/// After a truncation, all later entries can be read, and all rounds before them are removed.
///
/// A round is a group of entries that were written together. The index of the truncation may be
/// anywhere within a round.
///
/// Hint: keep the whole round that has the first needed entry.
fn exactly_the_needed_entries_stay(run: &mut Tester<'_>) -> Outcome {
    for index in 5..=12u64 {
        let mut bench = truncate_four_rounds(run, index)?;
        let needed = entries((index + 1).max(6)..=14, 6);
        let found = bench.read_log((index + 1).max(6), 15, u64::MAX)?;
        same(
            "the log lacks an entry that is still needed",
            format!("the log 6..=14 was truncated up to {index}; the rest is"),
            &Ok(needed),
            &found,
        )?;
        if index >= 7 {
            let old = bench.read_log(6, 7, u64::MAX)?;
            must(
                old.is_err(),
                "a truncation has not removed old entries",
                format!("it was truncated up to {index}, and 6..=7 were a separate round"),
                format!("entry 6 can be read: {old:?}"),
            )?;
        }
    }
    Ok(())
}

// graded: 2CB after 2CB.log_compact, since 0.1.17, chapter-2c.md#cutting-the-log
/// A truncation removes every round without a needed entry, not only the first one.
///
/// Hint: delete one range of keys, which ends at the round that has the first needed entry.
fn a_truncation_removes_several_rounds(run: &mut Tester<'_>) -> Outcome {
    let mut bench = truncate_four_rounds(run, 11)?;
    for index in [6, 8, 11] {
        must(
            bench.read_log(index, index + 1, u64::MAX)?.is_err(),
            "a truncation has not removed old entries",
            "the rounds were 6..=7, 8..=10, 11 and 12..=14, and the log was truncated up to 11",
            format!("entry {index} can be read"),
        )?;
    }
    Ok(())
}

/// Appends the entries 6 to 14 in four rounds, and truncates the log up to `index`.
fn truncate_four_rounds<'w, 'a>(run: &'w mut Tester<'a>, index: u64) -> Outcome<Bench<'w, 'a>> {
    let mut bench = Bench::new(run)?;
    for round in [6..=7, 8..=10, 11..=11, 12..=14] {
        bench.commit(vec![Op::Append(REGION, entries(round, 6))])?;
    }
    bench.commit(vec![Op::Compact(REGION, index)])?;
    Ok(bench)
}

// graded: 2CB after 2CB.log_compact, chapter-2c.md#cutting-the-log
/// A truncation of one region's log does not change other regions.
///
/// One file has the logs of many regions.
///
/// Hint: the range begins with the region's first key.
fn other_regions_keep_their_logs(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::new(run)?;
    for region in [REGION - 1, REGION, REGION + 1] {
        bench.commit(vec![
            Op::Append(region, entries(6..=7, 6)),
            Op::Append(region, entries(8..=9, 6)),
        ])?;
    }
    bench.commit(vec![Op::Compact(REGION, 8)])?;
    for region in [REGION - 1, REGION + 1] {
        let found = match bench.ask(Input::ReadLog(region, 6, 10, u64::MAX))? {
            Effect::Entries(found) => found,
            _ => Ok(Vec::new()),
        };
        same(
            "the log of another region was truncated",
            format!("region {region} has"),
            &Ok(entries(6..=9, 6)),
            &found,
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.log_compact, chapter-2c.md#cutting-the-log
/// A truncation beyond the end of the log does no harm.
///
/// The log may be empty or too short, because a snapshot has replaced it before the command was
/// executed.
///
/// Hint: what if no round has the entry?
fn a_truncation_beyond_the_end_is_harmless(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::new(run)?;
    bench.commit(vec![Op::Compact(REGION, 20)])?;
    bench.commit(vec![Op::Append(REGION, entries(21..=22, 6))])?;
    bench.commit(vec![Op::Compact(REGION, u64::MAX - 1)])?;
    bench.commit(vec![Op::Append(REGION, entries(23..=24, 6)), Op::Compact(REGION, 22)])?;
    let found = bench.read_log(23, 25, u64::MAX)?;
    same(
        "the log lacks an entry that is still needed",
        "the log was truncated up to 22 after 23..=24 were appended; 23..25 is",
        &Ok(entries(23..=24, 6)),
        &found,
    )
}

// graded: 2CB after 2CB.compact_log, since 0.1.4, chapter-2c.md#cutting-the-log
/// The truncated state gets the term that the command names.
///
/// Hint: the entry that contains the command may have a later term.
fn the_truncated_term_comes_from_the_command(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let cuts = bench.apply(vec![mark(6, 7), mark(7, 8), cut(8, 9, (6, 7))])?.cuts;
    let stored = bench.dump()?.apply.map(|state| state.truncated);
    for (place, seen) in [("apply state", stored), ("outcome", cuts.first().copied())] {
        same(
            "the truncated state does not have the index and term from the command",
            format!("entry 8@9 truncates the log up to 6@7; (index, term) in the {place}"),
            &Some((6, 7)),
            &seen,
        )?;
    }
    Ok(())
}
