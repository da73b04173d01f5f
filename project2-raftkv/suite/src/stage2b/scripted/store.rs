//! Tests of single rounds of a store: when it commits and syncs its data.

use sim::cluster::setup::SECOND;
use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Subjects, Tester, ToStore};
use crate::harness::unit::bench::{must, same};
use crate::harness::unit::messages::put;

holes::graded_tests!(Handoff);

/// Lets the store finish its work, and describes its commits of the data.
fn commits(subjects: &mut Subjects<'_, '_>) -> Outcome<Vec<&'static str>> {
    let commits = subjects.store(ToStore::Settle)?.commits;
    Ok(commits.into_iter().map(|synced| if synced { "synced" } else { "unsynced" }).collect())
}

// graded: 2B after 2B.round, since 0.1.4, chapter-2b.md#rounds
/// Applied data is committed without a sync, unless a sync is due or requested.
///
/// The log can restore the data (R2), and readers would wait for each sync.
///
/// Hint: which two conditions call for a sync?
fn data_is_not_synced_without_a_reason(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.replicate(put(6, 6, &[("a", "1")]))?;
    same(
        "an ordinary write does not lead to one unsynced commit of the data",
        "a follower gets one committed entry, and no sync is due; the commits",
        &vec!["unsynced"],
        &commits(&mut subjects)?,
    )
}

// graded: 2B after 2B.round, since 0.1.4, chapter-2b.md#rounds
/// Unsynced data is synced when the sync is due, even if no new data arrives (R5).
///
/// From stage 2C on, the log is truncated only up to the last synced commit.
///
/// Hint: what does the pipeline do with an empty batch?
fn an_idle_store_syncs_its_data(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.replicate(put(6, 6, &[("a", "1")]))?;
    let mut all = commits(&mut subjects)?;
    subjects.store(ToStore::Now(2 * SECOND))?;
    all.extend(commits(&mut subjects)?);
    must(
        all.last() == Some(&"synced"),
        "a due sync of the data does not happen in a round without new data (R5)",
        "an entry was applied two seconds ago: `flush_is_due` is true, and `self.data` is empty",
        format!("the commits so far: {all:?}"),
    )
}

// graded: 2B after 2B.round, since 0.1.4, chapter-2b.md#rounds
/// A sync that other code has requested takes place.
///
/// Hint: the request may come before `commit_data` runs. Does your code overwrite it?
fn a_requested_sync_is_kept(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.store(ToStore::Join)?;
    same(
        "`commit_data` drops a sync that was already requested",
        "`Store::join` has asked for a sync, and `flush_is_due` is false; the commits",
        &vec!["synced"],
        &commits(&mut subjects)?,
    )
}

// graded: 2B after 2B.round, since 0.1.4, chapter-2b.md#rounds
/// A round sends its answers even while an earlier commit of the data is running.
///
/// Hint: only the next commit of the data waits for the running one.
fn a_running_commit_holds_back_no_answer(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.store(ToStore::Join)?;
    subjects.store(ToStore::Poll)?;
    subjects.store(ToStore::Read)?;
    subjects.store(ToStore::Read)?;
    same(
        "a round loses or delays its answers while a commit of the data is running",
        "a follower has refused two reads; the number of answers in the next round",
        &2,
        &subjects.store(ToStore::Poll)?.answers.len(),
    )
}
