//! Tests of writing a Ready's entries and hard state to the log.

use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, Tester, must, same};
use crate::harness::unit::messages::{entries, entry};
use crate::harness::unit::protocol::{Input, Parts};

holes::graded_tests!(Parts);

fn append(new: std::ops::RangeInclusive<u64>, term: u64, commit: bool) -> Input {
    Input::Append { entries: entries(new, term), hard: None, commit }
}

/// Returns an append with the hard state of its term, because no entry is newer than the term.
fn append_in_new_term(new: std::ops::RangeInclusive<u64>, term: u64, commit: bool) -> Input {
    Input::Append { entries: entries(new, term), hard: Some((term, 0, INIT.0)), commit }
}

fn hard(term: u64, vote: u64, commit: u64, now: bool) -> Input {
    Input::Append { entries: Vec::new(), hard: Some((term, vote, commit)), commit: now }
}

// graded: 2B after 2B.persist, chapter-2b.md#persist
/// Entries can be read as soon as they are appended, before they are on the disk.
///
/// Consensus needs them at once: a leader sends entries that its own disk does not have yet.
///
/// Hint: the cache has the entries that the disk does not have.
fn appended_entries_are_readable_at_once(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(append_in_new_term(6..=8, 6, false))?;
    bench.done(append_in_new_term(9..=9, 7, false))?;
    let all = [entries(6..=8, 6), entries(9..=9, 7)].concat();
    same(
        "entries cannot be read before they are on the disk",
        "6..10 is",
        &Ok(all),
        &bench.entries(6, 10)?,
    )?;
    for (index, term) in [(6, 6), (8, 6), (9, 7)] {
        same("a term is wrong", format!("entry {index} has term"), &Ok(term), &bench.term(index)?)?;
    }
    must(
        bench.term(10)?.is_err(),
        "the storage returns a term after the end of the log",
        "the log ends with 9",
        "term(10) is known",
    )
}

// graded: 2B after 2B.persist, chapter-2b.md#persist
/// Entries, term and vote that were committed with a sync survive a power cut.
///
/// Hint: `LogOp::Append` for the entries, `LogOp::State` for the last index.
fn entries_survive_a_power_cut(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(Input::Append {
        entries: entries(6..=8, 6),
        hard: Some((6, 2, INIT.0)),
        commit: true,
    })?;
    bench.done(append(9..=10, 6, true))?;
    bench.power_cut()?;
    let opened = bench.open()?;
    same("the last index after a restart is wrong", "the log ended with", &10, &opened.last)?;
    same(
        "the entries after a restart are wrong",
        "6..11 is",
        &Ok(entries(6..=10, 6)),
        &bench.entries(6, 11)?,
    )?;
    same("the vote was lost", "(term, vote) was", &(6, 2), &(opened.state.term, opened.state.vote))
}

// graded: 2B after 2B.persist, chapter-2b.md#persist
/// A new term or vote is written to the disk, even if no entry comes with it.
///
/// A vote is a promise. It must be durable before any other node learns of it (paper, figure 2).
///
/// Hint: a hard state with a new term or vote needs a write of its own.
fn a_term_and_a_vote_survive_a_power_cut(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    for (term, vote) in [(6, 0), (6, 3), (7, 0), (9, 2)] {
        bench.done(hard(term, vote, INIT.0, true))?;
        bench.power_cut()?;
        let state = bench.open()?.state;
        let fact = "a hard state was persisted; after a power cut (term, vote) is";
        same("a power cut lost a term or a vote", fact, &(term, vote), &(state.term, state.vote))?;
    }
    Ok(())
}

// graded: 2B after 2B.persist, chapter-2b.md#persist
/// After a shorter tail has replaced a longer one, the log ends with its last new entry.
///
/// That holds in memory and on the disk. The old last index would name entries that are gone, so
/// the store could not start again.
///
/// Hint: use the index of the last new entry, even if the old last index was larger.
fn a_shortened_log_ends_at_its_last_new_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(append_in_new_term(6..=12, 6, true))?;
    bench.done(Input::Append {
        entries: entries(7..=8, 7),
        hard: Some((7, 0, INIT.0)),
        commit: true,
    })?;
    let log = [vec![entry(6, 6)], entries(7..=8, 7)].concat();
    for when in ["in memory", "after a power cut"] {
        let beyond = bench.term(9)?;
        let fact = "7..=8 of term 7 have replaced 7..=12 of term 6: the log ends with 8";
        must(
            beyond.is_err(),
            "the log has entries after its end",
            fact,
            format!("{when} entry 9 has term {beyond:?}"),
        )?;
        same(
            "the log has the wrong entries",
            format!("{when} 6..9 is"),
            &Ok(log.clone()),
            &bench.entries(6, 9)?,
        )?;
        same("the last entry's term is wrong", format!("{when} it is"), &Ok(7), &bench.term(8)?)?;
        bench.power_cut()?;
        let opened = bench.open()?;
        same(
            "the log has entries after its end",
            format!("{fact}; after a power cut the last index is"),
            &8,
            &opened.last,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.persist, seeds 4, chapter-2b.md#persist
/// The raft state and the entries of one Ready are written together.
///
/// Whenever the power fails, the state on the disk names a last index, and every entry up to it can
/// be read.
///
/// Hint: put entries and state into one batch. With two batches, a crash between them leaves a
/// state that names missing entries, or entries that no state names.
fn every_entry_that_the_state_names_is_there(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(append_in_new_term(6..=9, 6, true))?;
    let before = bench.disks.clone();
    bench.done(Input::Append {
        entries: entries(8..=11, 7),
        hard: Some((7, 3, 7)),
        commit: true,
    })?;
    let old = entries(6..=9, 6);
    let new = [entries(6..=7, 6), entries(8..=11, 7)].concat();
    bench.sweep(&before, 8, |bench, _| {
        let opened = bench.open()?;
        let found = bench.entries(6, opened.last + 1)?;
        let wanted = if opened.last == 11 { &new } else { &old };
        must(
            found.as_ref() == Ok(wanted) && (opened.last == 9 || opened.last == 11),
            "after a power cut, the raft state and the entries do not match",
            format!("the log was {old:?}, and became {new:?} in one write"),
            format!(
                "after a power cut the last index is {}, and the log is {found:?}",
                opened.last
            ),
        )?;
        let promised = (opened.state.term, opened.state.vote);
        let fits = if opened.last == 11 { promised == (7, 3) } else { promised.0 < 7 };
        must(
            fits,
            "after a power cut, the hard state and the entries do not match",
            "both came with one Ready",
            format!("term and vote are {promised:?}, the last index is {}", opened.last),
        )
    })
}

// graded: 2B after 2B.persist, chapter-2b.md#persist
/// A new commit index needs no write of its own: it is written with the next change (R2).
///
/// Hint: store the new hard state before you check whether anything must be written.
fn a_commit_index_goes_with_the_next_write(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(Input::Append {
        entries: entries(6..=8, 6),
        hard: Some((6, 0, INIT.0)),
        commit: true,
    })?;
    bench.done(hard(6, 0, 8, true))?;
    bench.done(append(9..=9, 6, true))?;
    bench.power_cut()?;
    let state = bench.open()?.state;
    same(
        "a power cut has lost a commit index",
        "it became 8 before an entry was written; after a power cut it is",
        &8,
        &state.commit,
    )
}

// graded: 2B after 2B.persist, since 0.1.4, chapter-2b.md#persist
/// New entries are written even if the raft state stays the same.
///
/// Hint: `only_commit_differs` does not see entries that replace a tail of the same length.
fn a_new_tail_of_the_same_length_is_written(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(append_in_new_term(6..=8, 6, true))?;
    bench.done(hard(7, 0, INIT.0, true))?;
    bench.done(append(7..=8, 7, true))?;
    same(
        "the log's file lacks the entries that have replaced others",
        "[7@7 8@7] have replaced [7@6 8@6]; the log's file",
        &Ok(entries(7..=8, 7)),
        &bench.read_log(7, 9, u64::MAX)?,
    )
}

// graded: 2B after 2B.persist, since 0.1.4, chapter-2b.md#persist
/// The last term of the log is the term of its last entry, whatever the current term is.
///
/// Hint: a leader also sends entries of earlier terms.
fn the_last_term_is_not_the_current_term(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let entries = vec![entry(6, 6), entry(7, 8)];
    bench.done(Input::Append { entries, hard: Some((9, 0, INIT.0)), commit: true })?;
    same(
        "the storage returns the wrong term for its last entry",
        "[6@6 7@8] were appended in term 9; the term of entry 7",
        &Ok(8),
        &bench.term(7)?,
    )
}

// graded: 2B after 2B.persist, since 0.1.4, chapter-2b.md#persist
/// An append keeps the operations that are already in the batch.
///
/// Hint: all Readys of a round share one batch.
fn appends_share_a_batch(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(append_in_new_term(6..=7, 6, false))?;
    bench.done(append(8..=8, 6, true))?;
    same(
        "a batch lacks the entries of one of its appends",
        "6..=7 and then 8 were appended into one batch; the log's file",
        &Ok(entries(6..=8, 6)),
        &bench.read_log(6, 9, u64::MAX)?,
    )
}
