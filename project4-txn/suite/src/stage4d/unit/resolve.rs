//! Tests of reads that meet locks.

use proto::kvrpcpb::{
    BatchGetResponse, CheckTxnStatusResponse, KeyError, KvPair, LockInfo, ResolveLockResponse,
    TxnNotFound,
};
use sim::failure::Outcome as Verdict;

use super::read::{pairs, read};
use crate::harness::unit::client::{
    ClientUnderTest, SETTINGS, Sent, StoreRequest, World, locked, wrong,
};
use crate::harness::unit::protocol::{Coordinator, Outcome};
use crate::harness::world::Brief;

holes::graded_tests!(Coordinator);

/// The start timestamp of the lock's owner. Its primary key `z` is in region 3.
const OWNER: u64 = 77;

/// A response with locks of the owner on these keys.
pub fn met(keys: &[&[u8]]) -> BatchGetResponse {
    let pair = |key: &&[u8]| KvPair {
        key: key.to_vec().into(),
        error: Some(locked(key, b"z", OWNER)),
        ..Default::default()
    };
    BatchGetResponse { pairs: keys.iter().map(pair).collect(), ..Default::default() }
}

/// The status of an owner that is alive.
fn alive() -> CheckTxnStatusResponse {
    let lock = LockInfo {
        key: b"z".to_vec().into(),
        primary_lock: b"z".to_vec().into(),
        lock_version: OWNER,
        lock_ttl: 3_000,
        ..Default::default()
    };
    CheckTxnStatusResponse { lock_ttl: 3_000, lock_info: Some(lock), ..Default::default() }
}

/// Starts a read of `a` that meets a lock. Returns the reader's start timestamp, and the next
/// request, which should be a status check.
fn stopped(client: &mut ClientUnderTest) -> Verdict<(u64, Sent)> {
    let start = client.begin()?;
    client.get(&[b"a"])?;
    let sent = client.one("a key is read")?;
    client.pass(10)?;
    client.answer(&sent, &met(&[b"a"]))?;
    Ok((start, client.one("a lock is in the way")?))
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// A client that meets a lock checks the owner's status at the lock's primary key.
///
/// Only the primary decides the transaction, so the request goes to the region of `z`. It contains
/// the owner's start timestamp, the reader's start timestamp, and a *new* timestamp from the oracle
/// as the current time. It must not ask for a rollback before the lock's time to live has expired:
/// the primary's prewrite may still be on its way.
fn the_status_of_a_lock_is_checked_at_its_primary(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (start, question) = stopped(&mut client)?;
    let StoreRequest::CheckTxnStatus(asked) = &question.asked else {
        return Err(wrong("a lock is in the way", "KvCheckTxnStatus [z]", question.show()));
    };
    let right = question.store == 3
        && asked.primary_key[..] == *b"z"
        && asked.lock_ts == OWNER
        && asked.caller_start_ts == start
        && asked.current_ts == client.last_ts()
        && asked.current_ts > start;
    if right {
        return Ok(());
    }
    let now = client.last_ts();
    Err(wrong(
        "the owner's status is checked at its primary",
        format!("primary z on store 3, lock_ts {OWNER}, caller_start_ts {start}, current_ts {now}"),
        question.brief(),
    ))
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// If a lock's owner has committed, the client commits the lock at the same timestamp.
///
/// The request goes to the region of `a`, not to that of the primary. Then the client repeats the
/// read at once.
fn a_lock_is_committed_at_the_commit_timestamp_of_its_owner(run: &mut World) -> Verdict {
    finished(run, 99)
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// If a lock's owner was rolled back, the client rolls back the lock.
///
/// The request has a `commit_version` of 0. Then the client repeats the read at once.
fn a_lock_of_an_owner_that_was_rolled_back_is_rolled_back(run: &mut World) -> Verdict {
    finished(run, 0)
}

fn finished(run: &mut World, commit_version: u64) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, question) = stopped(&mut client)?;
    let response = CheckTxnStatusResponse { commit_version, ..Default::default() };
    client.answer(&question, &response)?;
    let order = client.one("the owner's status is known")?;
    match &order.asked {
        StoreRequest::ResolveLock(asked)
            if order.store == 1
                && asked.start_version == OWNER
                && asked.commit_version == commit_version => {}
        _ => {
            return Err(wrong(
                "the lock must get the status of its owner",
                format!("KvResolveLock {OWNER} -> {commit_version} to store 1"),
                order.brief(),
            ));
        }
    }
    client.answer(&order, &ResolveLockResponse::default())?;
    let again = client.one("the lock is gone")?;
    if !matches!(again.asked, StoreRequest::BatchGet(_)) {
        return Err(wrong("the lock is gone", "KvBatchGet [a] to store 1", again.show()));
    }
    client.answer(&again, &pairs(&[(b"a", b"1")]))?;
    client.expect("the read has its answer", &read(&[(b"a", Some(b"1"))]))
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// A client does not change the lock of a live owner, but waits and repeats the read.
///
/// The owner may commit within the reader's snapshot, so the client cannot ignore the lock. After
/// the configured number of tries, the read fails.
fn a_client_waits_for_a_live_lock_owner(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, mut question) = stopped(&mut client)?;
    for _ in 0..SETTINGS.tries {
        client.answer(&question, &alive())?;
        client.silent("the owner is alive")?;
        if let Some(outcome) = client.done() {
            return match outcome {
                Outcome::Failed(_) => Ok(()),
                other => Err(wrong("the owner stays alive", "Failed", other.brief())),
            };
        }
        client.wait("the owner is alive")?;
        let again = client.one("the pause is over")?;
        if !matches!(again.asked, StoreRequest::BatchGet(_)) {
            return Err(wrong("the pause is over", "the read, again", again.show()));
        }
        client.answer(&again, &met(&[b"a"]))?;
        question = client.one("the lock is still there")?;
    }
    Err(wrong("the owner stays alive", "five tries, then Failed", "the client continues"))
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// The client checks the status of a transaction only once, however many locks it meets.
///
/// Here a dead transaction has left locks on three keys of the read. The first answer stays true
/// for all of them.
fn a_transaction_status_is_checked_once(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"b", b"c"])?;
    let sent = client.one("three keys of one region are read")?;
    client.answer(&sent, &met(&[b"a", b"b", b"c"]))?;
    let mut questions = 0;
    for _ in 0..20 {
        let sent = client.sent();
        if sent.is_empty() {
            break;
        }
        for sent in sent {
            match &sent.asked {
                StoreRequest::CheckTxnStatus(_) => {
                    questions += 1;
                    let response =
                        CheckTxnStatusResponse { commit_version: 99, ..Default::default() };
                    client.answer(&sent, &response)?;
                }
                StoreRequest::ResolveLock(_) => {
                    client.answer(&sent, &ResolveLockResponse::default())?;
                }
                _ => client.answer(&sent, &pairs(&[(b"a", b"1"), (b"b", b"2"), (b"c", b"3")]))?,
            }
        }
    }
    if questions != 1 {
        return Err(wrong(
            "three locks of one owner",
            "one status check",
            format!("{questions} status checks"),
        ));
    }
    let all: [(&[u8], Option<&[u8]>); 3] =
        [(b"a", Some(b"1")), (b"b", Some(b"2")), (b"c", Some(b"3"))];
    client.expect("the locks are gone", &read(&all))
}

// graded: 4D after 4D.resolve, chapter-4d.md#other-peoples-locks
/// A lock in the `error` of a whole response is handled like a lock on a key.
///
/// A store may refuse the whole read with `error.locked`, and return no pairs. This does not mean
/// that the keys are absent.
fn a_lock_error_for_the_whole_request_is_resolved(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"b"])?;
    let sent = client.one("two keys of one region are read")?;
    let error = Some(locked(b"b", b"z", OWNER));
    client.answer(&sent, &BatchGetResponse { error, ..Default::default() })?;
    client.expect_open("a lock is in the way of the whole read")?;
    let question = client.one("a lock is in the way of the whole read")?;
    match question.asked {
        StoreRequest::CheckTxnStatus(_) => Ok(()),
        _ => Err(wrong("a lock is in the way", "KvCheckTxnStatus [z]", question.show())),
    }
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#other-peoples-locks
/// Only the primary decides a transaction, even if the lock that the client meets has expired.
///
/// The owner may have committed before it died. It may also be alive: heartbeats extend only the
/// lock of the primary.
fn an_expired_lock_is_checked_at_its_primary(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.pass(60_000)?;
    let (_, question) = stopped(&mut client)?;
    if !matches!(question.asked, StoreRequest::CheckTxnStatus(_)) {
        let what = "an expired lock is in the way, and its owner may have committed";
        return Err(wrong(what, "KvCheckTxnStatus [z]", question.brief()));
    }
    let mut status = CheckTxnStatusResponse { lock_ttl: 90_000, ..alive() };
    status.lock_info.get_or_insert_default().lock_ttl = status.lock_ttl;
    client.answer(&question, &status)?;
    client.silent("the lock has expired, but its primary reports that the owner is alive")
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#other-peoples-locks
/// A status check that ends with an error says nothing about the lock's owner.
///
/// All other fields of such a response are empty, just as after a rollback.
fn a_failed_status_check_is_not_a_rollback(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, question) = stopped(&mut client)?;
    let error =
        Some(KeyError { txn_not_found: Some(TxnNotFound::default()), ..Default::default() });
    client.answer(&question, &CheckTxnStatusResponse { error, ..Default::default() })?;
    client.silent("the status check has returned an error")?;
    client.wait("the status check has returned an error")
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#other-peoples-locks
/// Each lock is resolved with the status of its own transaction.
///
/// One response may have locks of several transactions, even with the same primary key.
fn each_lock_gets_the_status_of_its_own_transaction(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"b"])?;
    let what = "a is locked by 77, which committed at 99, and b by 88, which was rolled back";
    let status = |owner| if owner == OWNER { 99 } else { 0 };
    let mut left = vec![(b"a", OWNER), (b"b", 88)];
    for _ in 0..10 {
        let sent = client.one(what)?;
        match &sent.asked {
            StoreRequest::CheckTxnStatus(check) => {
                let commit_version = status(check.lock_ts);
                client.answer(
                    &sent,
                    &CheckTxnStatusResponse { commit_version, ..Default::default() },
                )?;
            }
            StoreRequest::ResolveLock(resolve) => {
                let owner = resolve.start_version;
                if resolve.commit_version != status(owner) {
                    return Err(wrong(what, format!("{owner} -> {}", status(owner)), sent.brief()));
                }
                left.retain(|(_, start)| *start != owner);
                client.answer(&sent, &ResolveLockResponse::default())?;
            }
            _ if left.is_empty() => return Ok(()),
            _ => {
                let pairs = left.iter().map(|(key, owner)| KvPair {
                    key: key.to_vec().into(),
                    error: Some(locked(*key, b"z", *owner)),
                    ..Default::default()
                });
                client.answer(
                    &sent,
                    &BatchGetResponse { pairs: pairs.collect(), ..Default::default() },
                )?;
            }
        }
    }
    Err(wrong(what, "both locks are resolved", "the client continues after ten requests"))
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#other-peoples-locks
/// A client that already knows the status of a lock's owner still resolves the lock.
///
/// An earlier `KvResolveLock` has removed the owner's locks in only one region.
fn a_known_status_is_applied_in_each_region(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"n"])?;
    let what = "77 has committed at 99, and has left locks in two regions";
    for (part, key) in client.sent().iter().zip([b"a", b"n"]) {
        client.answer(part, &met(&[key]))?;
        let mut next = client.one(what)?;
        if matches!(next.asked, StoreRequest::CheckTxnStatus(_)) {
            client.answer(
                &next,
                &CheckTxnStatusResponse { commit_version: 99, ..Default::default() },
            )?;
            next = client.one(what)?;
        }
        let right = format!("KvResolveLock [] to store {}, 77 -> 99", part.store);
        if next.brief() != right {
            return Err(wrong(what, right, next.brief()));
        }
    }
    Ok(())
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#reads
/// A read does not end while one of its parts is blocked by a lock.
///
/// Hint: when does `have_read` remove keys from `left`?
fn a_read_waits_for_its_blocked_part(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"n"])?;
    for (sent, response) in client.sent().iter().zip([met(&[b"a"]), pairs(&[(b"n", b"1")])]) {
        client.answer(sent, &response)?;
    }
    client.expect_open("n is read, but a is still locked")
}
