//! Tests of phase two: commits.

use proto::errorpb::{Error, StaleCommand};
use proto::kvrpcpb::{CommitRequest, CommitResponse, CommitTsExpired, KeyError, PrewriteResponse};
use sim::failure::Outcome as Verdict;

use crate::harness::rows::text;
use crate::harness::unit::client::{
    ClientUnderTest, SETTINGS, Sent, StoreRequest, World, show, wrong,
};
use crate::harness::unit::protocol::{Coordinator, Outcome, What};
use crate::harness::world::show_keys;

holes::graded_tests!(Coordinator);

fn as_commit(sent: &Sent) -> Verdict<&CommitRequest> {
    match &sent.asked {
        StoreRequest::Commit(commit) => Ok(commit),
        _ => Err(wrong("all keys are locked", "KvCommit of the primary", sent.show())),
    }
}

/// Prewrites these keys successfully. Returns the start timestamp and the commit of the primary.
pub(super) fn all_locked(client: &mut ClientUnderTest, keys: &[&[u8]]) -> Verdict<(u64, Sent)> {
    let (start, sent) = client.committing(keys)?;
    for part in &sent {
        client.answer(part, &PrewriteResponse::default())?;
    }
    Ok((start, client.one("all keys are locked")?))
}

/// Returns the only request for a secondary. The client may also repeat the commit of the primary,
/// which changes nothing.
pub(super) fn only_secondary(client: &mut ClientUnderTest, primary: &Sent) -> Verdict<Sent> {
    let mut sent = client.sent();
    sent.retain(|part| as_commit(part).is_err() || part.keys() != primary.keys());
    match &sent[..] {
        [secondary] => Ok(secondary.clone()),
        _ => Err(wrong("the primary is committed", "one request for the other key", show(&sent))),
    }
}

/// The response to a successful commit.
fn yes(commit: &CommitRequest) -> CommitResponse {
    CommitResponse { commit_version: commit.commit_version, ..Default::default() }
}

// graded: 4D after 4D.commit, chapter-4d.md#the-naive-version-that-fails
/// The client commits the primary first, and sends no other commit until the primary's is answered.
///
/// The client sends this commit when all keys are locked, at a timestamp that it got after the last
/// lock. Until the primary is committed, another client may roll it back. If a secondary key were
/// already committed then, only a part of the transaction would be visible.
fn the_primary_is_committed_first_and_alone(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = client.committing(&[b"n", b"a", b"o"])?;
    let mut primary = Vec::new();
    for part in &sent {
        if let StoreRequest::Prewrite(prewrite) = &part.asked {
            primary = prewrite.primary_lock.to_vec();
        }
        client.answer(part, &PrewriteResponse::default())?;
    }
    let sent = client.one("all keys are locked")?;
    let commit = as_commit(&sent)?;
    let alone = sent.keys() == [primary.clone()];
    if !alone || commit.start_version != start || commit.commit_version != client.last_ts() {
        return Err(wrong(
            "the primary must be committed first, in a request of its own",
            format!("KvCommit [{}] of {start} at {}", text(&primary), client.last_ts()),
            format!("{} of {} at {}", sent.show(), commit.start_version, commit.commit_version),
        ));
    }
    client.expect_open("the primary's commit is on its way")
}

// graded: 4D after 4D.commit, chapter-4d.md#phase-two
/// The call returns when the primary is committed, and the client then commits the other keys.
///
/// At this moment, the transaction has happened. The other keys are committed in the background, at
/// the same timestamp.
fn secondaries_are_committed_after_the_call_returns(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = all_locked(&mut client, &[b"a", b"n", b"b", b"z"])?;
    let commit = as_commit(&sent)?.clone();
    client.answer(&sent, &yes(&commit))?;
    client.expect("the primary is committed", &Outcome::Committed(commit.commit_version))?;
    let rest = client.sent();
    let mut keys: Vec<Vec<u8>> = sent.keys();
    for part in &rest {
        let other = as_commit(part)?;
        if other.start_version != start || other.commit_version != commit.commit_version {
            return Err(wrong(
                "the other keys are committed with the primary's timestamps",
                format!("start_ts {start}, commit_ts {}", commit.commit_version),
                format!("start_ts {}, commit_ts {}", other.start_version, other.commit_version),
            ));
        }
        keys.extend(part.keys());
    }
    keys.sort();
    keys.dedup();
    if keys != [b"a".to_vec(), b"b".to_vec(), b"n".to_vec(), b"z".to_vec()] {
        return Err(wrong("every key is committed", "a, b, n, z", show(&rest)));
    }
    Ok(())
}

// graded: 4D after 4D.commit, chapter-4d.md#phase-two
/// The client commits the secondary keys even if it meets region errors after the call has
/// returned.
///
/// The commits continue in the background. The next transaction may begin in the meantime.
fn a_secondary_is_committed_despite_region_errors(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, sent) = all_locked(&mut client, &[b"a", b"n"])?;
    let commit = as_commit(&sent)?.clone();
    client.answer(&sent, &yes(&commit))?;
    let secondary = only_secondary(&mut client, &sent)?;
    client.done();
    client.begin()?;
    client.lead(2, 1);
    let error = Error { stale_command: Some(StaleCommand {}), ..Default::default() };
    client.refuse(&secondary, error)?;
    client.wait("the secondary's region has another leader")?;
    let again = client.one("the secondary's region has another leader")?;
    let other = as_commit(&again)?;
    if again.store != 1 || other.start_version != start || again.keys() != secondary.keys() {
        return Err(wrong(
            "a secondary is committed in the background",
            format!("KvCommit [n] to store 1, of {start}"),
            format!("{} of {}", again.show(), other.start_version),
        ));
    }
    Ok(())
}

// graded: 4D after 4D.commit, chapter-4d.md#pushed-and-unsure
/// After a `commit_ts_expired` error, the client commits the primary at a new, higher timestamp.
///
/// The store has promised a reader that the transaction commits only after the read.
fn a_commit_that_is_too_early_gets_a_new_timestamp(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, sent) = all_locked(&mut client, &[b"a", b"b"])?;
    let first = as_commit(&sent)?.clone();
    let expired = CommitTsExpired {
        start_ts: first.start_version,
        attempted_commit_ts: first.commit_version,
        key: first.keys[0].clone(),
        min_commit_ts: first.commit_version + 1,
    };
    let error = Some(KeyError { commit_ts_expired: Some(expired), ..Default::default() });
    client.answer(&sent, &CommitResponse { error, ..Default::default() })?;
    client.expect_open("the timestamp was too early")?;
    let again = client.one("the timestamp was too early")?;
    let second = as_commit(&again)?.clone();
    if second.commit_version <= first.commit_version || again.keys() != sent.keys() {
        return Err(wrong(
            "the commit timestamp was too low",
            format!("KvCommit of the primary above {}", first.commit_version),
            format!("{} at {}", again.show(), second.commit_version),
        ));
    }
    client.answer(&again, &yes(&second))?;
    client.expect("the second commit succeeded", &Outcome::Committed(second.commit_version))
}

// graded: 4D after 4D.commit, chapter-4d.md#phase-two
/// If the commit of the primary gets no answer, the client sends it again.
///
/// A store that has already committed the key confirms this, and returns the commit timestamp. The
/// client must report this timestamp.
fn a_commit_without_an_answer_is_sent_again(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, sent) = all_locked(&mut client, &[b"a", b"n"])?;
    let first = as_commit(&sent)?.clone();
    client.lose(&sent)?;
    client.expect_open("the answer to the primary's commit is lost")?;
    client.wait("the answer to the primary's commit is lost")?;
    let again = client.one("the answer to the primary's commit is lost")?;
    if as_commit(&again)?.keys != first.keys {
        return Err(wrong("the commit is sent again", sent.show(), again.show()));
    }
    client.answer(&again, &yes(&first))?;
    client.expect("the first commit had succeeded", &Outcome::Committed(first.commit_version))
}

// graded: 4D after 4D.commit, chapter-4d.md#phase-two
/// If no commit of the primary is ever answered, the outcome of the transaction is unknown.
///
/// The transaction may have committed, or may still do so, because a message can be delayed for a
/// long time. So the client must not report it as aborted. It must not roll it back either, because
/// another client may already have seen the commit.
fn a_commit_that_is_never_answered_is_unknown(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, mut sent) = all_locked(&mut client, &[b"a", b"n"])?;
    for _ in 0..SETTINGS.tries {
        as_commit(&sent)?;
        client.lose(&sent)?;
        if let Some(outcome) = client.done() {
            if !matches!(outcome, Outcome::Unknown(_)) {
                return Err(wrong("no commit was answered", "Unknown", format!("{outcome:?}")));
            }
            return client.silent("the outcome is unknown");
        }
        client.wait("the answer to the primary's commit is lost")?;
        sent = client.one("the answer to the primary's commit is lost")?;
    }
    Err(wrong("no commit was answered", "five tries, then Unknown", "the client continues"))
}

// graded: 4D after 4D.commit, chapter-4d.md#phase-two
/// A commit of a transaction without writes succeeds at once, and sends nothing.
///
/// The transaction has read from one snapshot, and there is nothing to commit. The result has the
/// start timestamp.
fn a_transaction_without_writes_sends_nothing(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let start = client.begin()?;
    client.get(&[b"a"])?;
    let sent = client.one("a key is read")?;
    client.answer(&sent, &super::read::pairs(&[]))?;
    client.expect("the key is absent", &super::read::read(&[(b"a", None)]))?;
    client.say(What::Commit)?;
    client.silent("a transaction without writes")?;
    client.expect("a transaction without writes", &Outcome::Committed(start))
}

// graded: 4D after 4D.commit, since 0.1.4, chapter-4d.md#phase-two
/// After the primary, the client commits all other keys, including smaller and deleted ones.
fn all_keys_except_the_primary_are_secondaries(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    for part in client.committing_mixed()?.1 {
        client.answer(&part, &PrewriteResponse::default())?;
    }
    let primary = client.one("all keys are locked")?;
    client.answer(&primary, &yes(as_commit(&primary)?))?;
    let mut keys = primary.keys();
    keys.extend(client.sent().iter().flat_map(Sent::keys));
    keys.sort();
    keys.dedup();
    if keys == [b"a", b"n", b"z"] {
        return Ok(());
    }
    let what = "the transaction has put n, put a and deleted z, in this order";
    Err(wrong(what, "commits of [a n z]", format!("commits of {}", show_keys(&keys))))
}
