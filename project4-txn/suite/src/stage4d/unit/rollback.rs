//! Tests of transactions that fail.

use proto::errorpb::{Error, StaleCommand};
use proto::kvrpcpb::{
    BatchRollbackResponse, CommitResponse, KeyError, PrewriteResponse, WriteConflict,
};
use sim::failure::Outcome as Verdict;

use crate::harness::unit::client::{
    ClientUnderTest, SETTINGS, Sent, StoreRequest, World, show, wrong,
};
use crate::harness::unit::protocol::{Coordinator, Outcome};
use crate::harness::world::{Brief, show_keys};

holes::graded_tests!(Coordinator);

fn conflict(key: &[u8]) -> PrewriteResponse {
    let conflict = WriteConflict {
        conflict_ts: 5,
        conflict_commit_ts: 6,
        key: key.to_vec().into(),
        ..Default::default()
    };
    let error = KeyError { conflict: Some(conflict), ..Default::default() };
    PrewriteResponse { errors: vec![error], ..Default::default() }
}

fn is_aborted(client: &mut ClientUnderTest, why: &str) -> Verdict {
    match client.done() {
        Some(Outcome::Aborted(_)) => Ok(()),
        other => Err(wrong(why, "Aborted", other.brief())),
    }
}

/// Passes if `sent` rolls back exactly these keys of the transaction, and contains nothing else. A
/// rollback may be repeated.
fn all_rolled_back(sent: &[Sent], start: u64, wanted: &[&[u8]]) -> Verdict {
    let mut keys = Vec::new();
    for part in sent {
        match &part.asked {
            StoreRequest::BatchRollback(rollback) if rollback.start_version == start => {
                keys.extend(part.keys());
            }
            _ => return Err(wrong("the transaction has failed", "rollbacks only", show(sent))),
        }
    }
    keys.sort();
    keys.dedup();
    if keys == wanted {
        return Ok(());
    }
    Err(wrong(
        "the transaction has failed, so all keys that it may have locked are rolled back",
        format!("KvBatchRollback of {}", show_keys(wanted)),
        show(sent),
    ))
}

// graded: 4D after 4D.rollback, chapter-4d.md#giving-up
/// A write conflict aborts the transaction, and the client rolls back all its keys.
///
/// Another transaction has committed one of the keys since this one began. The call returns at
/// once. The rollbacks run in the background, so that other clients need not wait until the locks
/// expire.
fn a_conflict_ends_the_transaction(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"a", b"n"])?;
    let [left, right] = &sent[..] else {
        return Err(wrong("a commit in two regions", "two prewrites", show(&sent)));
    };
    client.answer(left, &PrewriteResponse::default())?;
    client.answer(right, &conflict(b"n"))?;
    is_aborted(&mut client, "n was written by another transaction")?;
    all_rolled_back(&client.sent(), start, &[b"a", b"n"])
}

// graded: 4D after 4D.rollback, chapter-4d.md#giving-up
/// The client also rolls back keys whose prewrite has not been answered.
///
/// One region has refused, and the prewrite in another region is still on its way. If the rollback
/// arrives first, it leaves a record, and the late prewrite fails. Without this rollback, the lock
/// would stay. The client ignores prewrite answers that arrive after the end of the transaction.
fn unanswered_prewrites_are_rolled_back_too(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"a", b"b", b"n", b"z"])?;
    let [one, two, three] = &sent[..] else {
        return Err(wrong("a commit in three regions", "three prewrites", show(&sent)));
    };
    client.answer(one, &conflict(b"a"))?;
    is_aborted(&mut client, "a was written by another transaction")?;
    all_rolled_back(&client.sent(), start, &[b"a", b"b", b"n", b"z"])?;
    client.answer(two, &PrewriteResponse::default())?;
    client.answer(three, &conflict(b"z"))?;
    client.silent("a prewrite is answered after the end")?;
    client.expect_open("a prewrite is answered after the end")
}

// graded: 4D after 4D.rollback, chapter-4d.md#phase-two
/// A transaction is aborted if the commit of its primary finds neither a lock nor a commit.
///
/// Other clients assumed that this client was dead and rolled back its transaction. The rollback
/// record stays, so this result is final. It is also final if an earlier try of the commit got no
/// answer.
fn a_transaction_that_others_have_rolled_back_is_aborted(run: &mut World) -> Verdict {
    for lost in [false, true] {
        let mut client = ClientUnderTest::new(run, SETTINGS)?;
        let (_, sent) = client.committing(&[b"a", b"n"])?;
        for part in &sent {
            client.answer(part, &PrewriteResponse::default())?;
        }
        let mut commit = client.one("all keys are locked")?;
        if lost {
            client.lose(&commit)?;
            client.wait("the answer to the primary's commit is lost")?;
            commit = client.one("the answer to the primary's commit is lost")?;
        }
        let error = Some(KeyError { retryable: "no lock".into(), ..Default::default() });
        client.answer(&commit, &CommitResponse { error, ..Default::default() })?;
        is_aborted(&mut client, "another client has rolled back the transaction")?;
    }
    Ok(())
}

// graded: 4D after 4D.rollback, chapter-4d.md#giving-up
/// The client finishes a rollback even if the next transaction has already begun.
///
/// The call has returned, and the next transaction starts. The rollback meets a region error, and
/// the client repeats it for the old transaction.
fn a_rollback_continues_during_the_next_transaction(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"a"])?;
    client.answer(&sent[0], &conflict(b"a"))?;
    is_aborted(&mut client, "a was written by another transaction")?;
    let rollback = client.one("the transaction has failed")?;
    client.begin()?;
    client.put(&[b"b"])?;
    let error = Error { stale_command: Some(StaleCommand {}), ..Default::default() };
    client.refuse(&rollback, error)?;
    client.wait("the rollback was refused")?;
    let again = client.one("the rollback was refused")?;
    all_rolled_back(std::slice::from_ref(&again), start, &[b"a"])?;
    client.answer(&again, &BatchRollbackResponse::default())?;
    client.silent("the rollback is done")
}

// graded: 4D after 4D.rollback, chapter-4d.md#giving-up
/// A transaction is aborted if one of its prewrites is never answered.
///
/// A region has no leader for longer than the client waits. No commit was sent, so the outcome is
/// not unknown. The client rolls back all keys that may be locked.
fn prewrites_that_cannot_be_sent_end_the_transaction(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"a", b"n"])?;
    client.answer(&sent[0], &PrewriteResponse::default())?;
    let mut part = sent[1].clone();
    for _ in 0..SETTINGS.tries {
        client.lose(&part)?;
        let sent = client.sent();
        if !sent.is_empty() {
            is_aborted(&mut client, "a prewrite has no answer")?;
            return all_rolled_back(&sent, start, &[b"a", b"n"]);
        }
        client.wait("a prewrite has no answer")?;
        part = client.one("a prewrite has no answer")?;
    }
    Err(wrong("a prewrite has no answer", "five tries, then Aborted", "no result"))
}

// graded: 4D after 4D.rollback, since 0.1.4, chapter-4d.md#giving-up
/// A rollback includes the deleted keys, because they are locked like all others.
fn deleted_keys_are_rolled_back_too(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing_mixed()?;
    if let Some(first) = sent.first() {
        client.answer(first, &conflict(b"a"))?;
    }
    all_rolled_back(&client.sent(), start, &[b"a", b"n", b"z"])
}

// graded: 4D after 4D.rollback, since 0.1.4, chapter-4d.md#giving-up
/// If the commit of the primary is refused, the client rolls back its keys.
///
/// Another client has rolled back the primary, but the secondaries may still be locked.
///
/// Hint: does `primary_committed` call `abort`?
fn a_refused_commit_is_rolled_back(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, commit) = super::commit::all_locked(&mut client, &[b"a", b"n"])?;
    let error = Some(KeyError { retryable: "no lock".into(), ..Default::default() });
    client.answer(&commit, &CommitResponse { error, ..Default::default() })?;
    // The primary is already rolled back, so a client may leave it out.
    let mut sent = client.sent();
    sent.retain(|part| part.keys() != commit.keys());
    let secondary = if commit.keys() == [b"a"] { b"n" } else { b"a" };
    all_rolled_back(&sent, start, &[secondary])
}

// graded: 4D after 4D.rollback, since 0.1.4, chapter-4d.md#phase-two
/// The client is unsure about a commit only if a request got no answer.
///
/// A region error proves that the store has done nothing.
///
/// Hint: which value does `commit_at` give to `unsure`?
fn a_commit_that_gets_only_region_errors_is_aborted(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"a", b"n"])?;
    for part in &sent {
        client.answer(part, &PrewriteResponse::default())?;
    }
    match super::unanswered::refuse_all(&mut client)? {
        Outcome::Aborted(_) => all_rolled_back(&client.sent(), start, &[b"a", b"n"]),
        other => Err(wrong("each KvCommit got a region error", "Aborted", other.brief())),
    }
}

// graded: 4D after 4D.rollback, since 0.1.4, chapter-4d.md#giving-up
/// An abort does not cancel the background work of earlier transactions.
fn an_abort_keeps_the_work_of_earlier_transactions(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let mut rollbacks = Vec::new();
    for key in [b"a", b"n"] {
        let (start, sent) = client.committing(&[key])?;
        for part in &sent {
            client.answer(part, &conflict(key))?;
        }
        is_aborted(&mut client, "the key was written by another transaction")?;
        rollbacks.push((start, client.one("the transaction has failed")?));
    }
    let (start, first) = &rollbacks[0];
    client.lose(first)?;
    client.wait("two transactions were aborted, and the rollback of the first got no answer")?;
    all_rolled_back(&client.sent(), *start, &[b"a"])
}
