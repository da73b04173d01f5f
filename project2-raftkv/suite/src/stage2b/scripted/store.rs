//! Tests of single rounds of a store: its effects, and when it commits and syncs its data.

use sim::cluster::setup::SECOND;
use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Subjects, Tester, ToStore};
use crate::harness::unit::bench::{INIT, must, same};
use crate::harness::unit::messages::{append, heartbeat, mark, put};

holes::graded_tests!(Handoff);

/// Lets the store finish its work, and describes its commits of the data.
fn commits(subjects: &mut Subjects<'_, '_>) -> Outcome<Vec<&'static str>> {
    let commits = subjects.store(ToStore::Settle)?.commits;
    Ok(commits.into_iter().map(|synced| if synced { "synced" } else { "unsynced" }).collect())
}

/// Gives an idle store work for one effect of this kind, and describes the work.
fn cause(subjects: &mut Subjects<'_, '_>, effect: &str) -> Outcome<&'static str> {
    subjects.store(ToStore::Settle)?;
    match effect {
        "Send" => {
            subjects.deliver(heartbeat(2, INIT.1, INIT.0)).map(|()| "a follower gets a heartbeat")
        }
        "WriteLog" => {
            subjects.replicate(put(6, 6, &[("a", "1")])).map(|()| "a follower gets an entry")
        }
        "WriteKv" => subjects.store(ToStore::Join).map(|_| "`Store::join` has changed the data"),
        _ => subjects.store(ToStore::Read).map(|_| "a follower has refused a read"),
    }
}

// graded: 2B after 2B.round, since 0.1.16, chapter-2b.md#rounds
/// Each piece of a round's work becomes an effect, exactly once.
///
/// Hint: `seal` must take the messages, the log's batch and the answers out of the round, and call
/// `commit_data`, which requests the commit.
fn a_round_turns_its_work_into_effects(run: &mut Tester<'_>) -> Outcome {
    for effect in ["Send", "WriteLog", "WriteKv", "Answer"] {
        let mut subjects = Subjects::new(run)?;
        let story = cause(&mut subjects, effect)?;
        let first = subjects.store(ToStore::Poll)?.effects;
        must(
            first.iter().any(|seen| seen == effect),
            format!("a round lacks its `{effect}`"),
            story,
            format!("the effects of the next round are {first:?}"),
        )?;
        if effect == "WriteKv" {
            // A round during a commit is the subject of `one_commit_runs_at_a_time`.
            continue;
        }
        let second = subjects.store(ToStore::Poll)?.effects;
        must(
            second.iter().all(|seen| seen != effect),
            format!("a round repeats the `{effect}` of the round before it"),
            format!("{story}, and the effects of the next round are {first:?}"),
            format!("without a new event, those of the round after it are {second:?}"),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.round, since 0.1.16, chapter-2b.md#rounds
/// When a write of the log ends, the peer learns which Ready is durable.
///
/// Otherwise it never votes, and never acknowledges an entry.
///
/// Hint: what is the second argument of `write_log`?
fn a_written_entry_is_acknowledged(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.replicate(put(6, 6, &[("a", "1")]))?;
    let report = subjects.store(ToStore::Settle)?;
    must(
        report.sent > 0,
        "a durable entry is not acknowledged",
        "a follower gets an entry, and its write of the log ends",
        format!("it sends no message; its effects are {:?}", report.effects),
    )
}

// graded: 2B after 2B.round, since 0.1.16, chapter-2b.md#rounds
/// A round's messages and its write of the log come before its commit of the data.
///
/// The driver may wait for that commit before it carries out the next effect. The whole group would
/// then wait for one store's data.
///
/// Hint: effects are carried out in the order in which `seal` requests them.
fn replication_does_not_wait_for_the_data(run: &mut Tester<'_>) -> Outcome {
    for effect in ["Send", "WriteLog"] {
        let mut subjects = Subjects::new(run)?;
        let story = cause(&mut subjects, effect)?;
        subjects.store(ToStore::Join)?;
        let effects = subjects.store(ToStore::Poll)?.effects;
        must(
            effects.iter().skip_while(|seen| *seen != "WriteKv").all(|seen| seen != effect),
            format!("a `{effect}` waits for the commit of the data"),
            format!("{story}, and data waits for its commit"),
            format!("the effects of the round are {effects:?}"),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.round, since 0.1.16, chapter-2b.md#rounds
/// Data that arrives during a commit is committed after it.
///
/// Hint: see `is_commit_running`.
fn one_commit_runs_at_a_time(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.store(ToStore::Join)?;
    subjects.store(ToStore::Poll)?;
    subjects.store(ToStore::Join)?;
    let early = subjects.store(ToStore::Poll)?.commits.len();
    same(
        "new data does not wait for the running commit, or is lost",
        "the data changes while a commit is running; the commits (before, after) its end",
        &(0, 1),
        &(early, commits(&mut subjects)?.len()),
    )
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

// graded: 2B after 2B.round, since 0.1.17, chapter-2b.md#rounds
/// A sync that is due also takes place in a round that has new data.
///
/// A busy store has new data in every round, and must not wait for a pause (R5).
///
/// Hint: `flush_is_due` counts whether `self.data` is empty or not.
fn a_busy_store_syncs_its_data(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.deliver(append(2, 6, INIT, vec![put(6, 6, &[("a", "1")]), mark(7, 6)], 6))?;
    commits(&mut subjects)?;
    subjects.store(ToStore::Now(2 * SECOND))?;
    subjects.deliver(heartbeat(2, 6, 7))?;
    let all = commits(&mut subjects)?;
    must(
        all.first() == Some(&"synced"),
        "a commit of the data is not synced, although a sync is due",
        "entry 6 was applied two seconds ago, so `flush_is_due` is true; now entry 7 is applied",
        format!("the commits since then: {all:?}"),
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
        "a requested sync does not lead to one synced commit",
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

// graded: 2B after 2B.round, since 0.1.17, chapter-2b.md#rounds
/// A round sends its messages even while a commit of the data is running.
///
/// Otherwise one slow commit would delay the heartbeats, and could cause an election.
///
/// Hint: only `commit_data` needs to know whether a commit is running.
fn a_running_commit_holds_back_no_message(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.store(ToStore::Join)?;
    subjects.store(ToStore::Poll)?;
    subjects.deliver(heartbeat(2, INIT.1, INIT.0))?;
    same(
        "a round does not send its messages while a commit of the data is running",
        "a follower gets a heartbeat; the number of messages in the next round",
        &1,
        &subjects.store(ToStore::Poll)?.sent,
    )
}
