//! Tests of the outcome of a transaction whose one-phase commit got no answer.

use proto::errorpb::{Error, StaleCommand};
use proto::kvrpcpb::{CommitResponse, KeyError, PrewriteResponse};
use sim::failure::Outcome as Verdict;

use super::prewrite::ONE_PC;
use crate::harness::unit::client::{ClientUnderTest, Sent, StoreRequest, World, locked, wrong};
use crate::harness::unit::protocol::{Coordinator, Outcome};
use crate::harness::world::Brief;

holes::graded_tests!(Coordinator);

/// Starts a one-phase commit of `a` and `b`, and loses its answer. Returns the retries. With
/// `split`, the keys are in two regions by then, so the retries are ordinary prewrites.
fn retried(client: &mut ClientUnderTest, split: bool) -> Verdict<Vec<Sent>> {
    for sent in client.committing(&[b"a", b"b"])?.1 {
        client.lose(&sent)?;
    }
    if split {
        client.split_first_region(b"b");
    }
    client.wait("the answer to a one-phase commit is lost")?;
    Ok(client.sent())
}

/// Answers each request with a region error, until the client gives up. Returns the outcome.
pub(super) fn refuse_all(client: &mut ClientUnderTest) -> Verdict<Outcome> {
    let what = "the region has no leader";
    for _ in 0..ONE_PC.tries {
        let sent = client.one(what)?;
        client
            .refuse(&sent, Error { stale_command: Some(StaleCommand {}), ..Default::default() })?;
        if let Some(outcome) = client.done() {
            return Ok(outcome);
        }
        client.wait(what)?;
    }
    Err(wrong(what, "at most five tries", "the client continues"))
}

fn is_unknown(client: &mut ClientUnderTest, outcome: Option<&Outcome>, then: &str) -> Verdict {
    let what = format!("a one-phase commit got no answer, so it may have committed; then {then}");
    match outcome {
        Some(Outcome::Unknown(_)) => client.silent(&what),
        other => Err(wrong(what, "Unknown", other.cloned().brief())),
    }
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#one-phase
/// The client stays unsure about an unanswered one-phase commit if its retry meets a lock.
///
/// The first attempt may still be on its way, and commit when that lock is gone.
///
/// Hint: keep `unsure` of `Phase::Prewriting`.
fn a_lock_does_not_settle_an_unanswered_commit(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    for sent in retried(&mut client, false)? {
        let errors = vec![locked(b"a", b"z", 77)];
        client.answer(&sent, &PrewriteResponse { errors, ..Default::default() })?;
    }
    let outcome = refuse_all(&mut client)?;
    is_unknown(&mut client, Some(&outcome), "the retry met a lock, and all later tries failed")
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#one-phase
/// Only a conflict proves that an unanswered one-phase commit has failed.
///
/// A store may refuse the retry without looking at the keys, for example below the GC safe point.
///
/// Hint: `prewrite_answered` handles this, before it calls your function.
fn a_refused_retry_does_not_settle_an_unanswered_commit(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    for sent in retried(&mut client, false)? {
        let errors =
            vec![KeyError { abort: "below the GC safe point".into(), ..Default::default() }];
        client.answer(&sent, &PrewriteResponse { errors, ..Default::default() })?;
    }
    let outcome = client.done();
    is_unknown(&mut client, outcome.as_ref(), "the retry was refused as too old")
}

// graded: 4D after 4D.commit, since 0.1.4, chapter-4d.md#pushed-and-unsure
/// The client stays unsure about an unanswered one-phase commit when it enters phase two.
///
/// A prewrite also succeeds if its key is already committed. So successful retries prove nothing.
///
/// Hint: `Phase::Prewriting` has a field `unsure`, too.
fn phase_two_remembers_an_unanswered_commit(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    for sent in retried(&mut client, true)? {
        client.answer(&sent, &PrewriteResponse::default())?;
    }
    let outcome = refuse_all(&mut client)?;
    let then = "two ordinary prewrites succeeded, and each KvCommit got a region error";
    is_unknown(&mut client, Some(&outcome), then)
}

// graded: 4D after 4D.commit, since 0.1.4, chapter-4d.md#phase-two
/// The commit timestamp of a transaction is the one in the response to the primary's commit.
///
/// An earlier attempt without an answer may have committed at another timestamp.
fn the_commit_timestamp_comes_from_the_response(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    let retries = retried(&mut client, true)?;
    let commit_version = client.last_ts() + 7;
    for sent in retries {
        client.answer(&sent, &PrewriteResponse::default())?;
    }
    let primary = client.one("all prewrites have succeeded")?;
    client.answer(&primary, &CommitResponse { commit_version, ..Default::default() })?;
    let what = format!("the primary was already committed at {commit_version}");
    client.expect(&what, &Outcome::Committed(commit_version))?;
    let secondary = super::commit::only_secondary(&mut client, &primary)?;
    match &secondary.asked {
        StoreRequest::Commit(commit) if commit.commit_version == commit_version => Ok(()),
        _ => Err(wrong(what, "KvCommit of the other key at that timestamp", secondary.brief())),
    }
}
