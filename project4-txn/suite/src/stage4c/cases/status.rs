//! A status check depends on the primary's lock and records, on the request's four flags, and on
//! its two timestamps.

use proto::kvrpcpb::{
    Action, CheckTxnStatusRequest, CheckTxnStatusResponse, KeyError, PrimaryMismatch,
};
use sim::contract::Check;
use sim::failure::Outcome;

use super::rollback::{
    async_lock_of_another, is_noted, is_protected, is_recorded, is_removed, keeps_other_lock,
    roll_back,
};
use crate::harness::cases::keys::{
    COMMIT, KEY, OTHERS, START, other_records, own_lock, own_record, with_lock,
};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, check_all, describes, lock_info,
};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::{TTL, World, check, ms};

holes::graded_tests!(Txn);

type Request = CheckTxnStatusRequest;
type Call = cases::Call<Request>;

/// The time for which a transaction without a lock is young, in milliseconds.
const GRACE_MS: u64 = 3_000;

/// The part of the contract that decides a call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Situation {
    WrongPrimary,
    AsyncCommit,
    Alive,
    Pushable,
    ExpiredPessimistic,
    Expired,
    Recorded,
    Young,
    MissingPessimistic,
    Missing,
}

fn situation(key: &Key, request: &Request) -> Situation {
    let Some(lock) = key.own_lock(START) else {
        return if key.has_record(START) {
            Situation::Recorded
        } else if !request.rollback_if_not_exist && request.current_ts < ms(GRACE_MS + 1) {
            Situation::Young
        } else if request.resolving_pessimistic_lock {
            Situation::MissingPessimistic
        } else {
            Situation::Missing
        };
    };
    let is_expired = request.current_ts >= ms(lock.ttl + 1);
    if request.verify_is_primary && lock.primary != KEY {
        Situation::WrongPrimary
    } else if lock.secondaries.is_some() && !request.force_sync_commit {
        Situation::AsyncCommit
    } else if is_expired && lock.kind == Kind::Pessimistic && request.resolving_pessimistic_lock {
        Situation::ExpiredPessimistic
    } else if is_expired {
        Situation::Expired
    } else if lock.min_commit > 0 && (lock.min_commit..Ts::MAX).contains(&request.caller_start_ts) {
        Situation::Pushable
    } else {
        Situation::Alive
    }
}

/// Returns the primary before and after the call, if the call is in this situation.
fn when(call: &Call, wanted: Situation) -> Option<(&Key, &Key)> {
    (situation(call.key().0, &call.request) == wanted).then(|| call.key())
}

/// Returns true if the answer has no lock, and this commit timestamp and action.
fn is_finished(call: &Call, commit_version: Ts, action: Action) -> bool {
    call.response
        == CheckTxnStatusResponse { commit_version, action: action.into(), ..Default::default() }
}

/// Returns true if the answer reports this live lock, with this action.
fn is_alive(call: &Call, lock: &Lock, action: Action) -> bool {
    let response = &call.response;
    let has_lock = response.lock_info.as_ref().is_some_and(|info| describes(info, KEY, lock));
    has_lock
        && (response.lock_ttl, response.commit_version, response.action()) == (lock.ttl, 0, action)
}

/// Returns the action for a live lock that has not changed. The given `let_reader_pass` reports a
/// push to every caller that may ignore the lock.
fn action_without_push(call: &Call, lock: &Lock) -> Action {
    let caller = call.request.caller_start_ts;
    let may_pass = caller == Ts::MAX || (1..lock.min_commit).contains(&caller);
    if may_pass { Action::MinCommitTsPushed } else { Action::NoAction }
}

const HOLE: &str = "4C.check_txn_status";

const CHECKS: [Check<Call>; 13] = [
    Check::new(
        HOLE,
        "With `verify_is_primary`, the lock must name `primary_key` as its primary. Otherwise, \
         nothing is decided here. ... The primary is verified first, even if the lock has expired.",
        |call| {
            when(call, Situation::WrongPrimary)?;
            let mismatch =
                call.response.error.as_ref().and_then(|error| error.primary_mismatch.as_ref());
            Some(mismatch.is_some() && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "An async-commit transaction ... counts as alive and is never rolled back or pushed here, \
         unless the request has `force_sync_commit`.",
        |call| {
            let lock = when(call, Situation::AsyncCommit)?.0.lock.as_ref()?;
            Some(is_alive(call, lock, Action::NoAction) && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "If the lock has expired at `current_ts`, the transaction is rolled back ... Otherwise it \
         is alive, with `NoAction`.",
        |call| {
            let lock = when(call, Situation::Alive)?.0.lock.as_ref()?;
            Some(is_alive(call, lock, action_without_push(call, lock)) && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "The `min_commit_ts` of a live lock is raised above `caller_start_ts`, if `push` allows \
         it. The changed lock is written, and the action is `MinCommitTsPushed`.",
        |call| {
            let (before, after) = when(call, Situation::Pushable)?;
            let min_commit = after.lock.as_ref().map_or(0, |lock| lock.min_commit);
            let lock = Lock { min_commit, ..before.lock.clone()? };
            let is_told = is_alive(call, &lock, Action::MinCommitTsPushed);
            let is_written = *after == Key { lock: Some(lock), ..before.clone() };
            Some(min_commit > call.request.caller_start_ts && is_told && is_written)
        },
    ),
    Check::new(
        HOLE,
        "With `resolving_pessimistic_lock`, an expired pessimistic lock is removed without a \
         rollback record. The action is `TtlExpirePessimisticRollback`.",
        |call| {
            let (before, after) = when(call, Situation::ExpiredPessimistic)?;
            let is_unlocked = *after == Key { lock: None, ..before.clone() };
            Some(is_unlocked && is_finished(call, 0, Action::TtlExpirePessimisticRollback))
        },
    ),
    Check::new(
        HOLE,
        "If the lock has expired at `current_ts`, the transaction is rolled back, with the action \
         `TtlExpireRollback`.",
        |call| {
            let (before, after) = when(call, Situation::Expired)?;
            let is_rolled_back =
                is_recorded(before, after, START) && is_removed(before, after, START);
            Some(is_rolled_back && is_finished(call, 0, Action::TtlExpireRollback))
        },
    ),
    Check::new(
        HOLE,
        "If the transaction holds the lock, `live_lock` decides. Otherwise its record decides, \
         with `NoAction`.",
        |call| {
            let commit = when(call, Situation::Recorded)?.0.own_commit(START).unwrap_or_default();
            Some(is_finished(call, commit, Action::NoAction) && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "`rollback_if_not_exist` is false and the transaction is young: the primary may still \
         arrive, so the transaction counts as alive. The answer is that of `not_there_yet`.",
        |call| {
            when(call, Situation::Young)?;
            let lock = Lock::new(Kind::Lock, KEY, START, GRACE_MS);
            Some(is_alive(call, &lock, action_without_push(call, &lock)) && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "`resolving_pessimistic_lock` is true: nothing is written, with `LockNotExistDoNothing`.",
        |call| {
            when(call, Situation::MissingPessimistic)?;
            Some(is_finished(call, 0, Action::LockNotExistDoNothing) && call.changes_nothing())
        },
    ),
    Check::new(
        HOLE,
        "If it has neither, the rollback is recorded, with `LockNotExistRollback`.",
        |call| {
            let (before, after) = when(call, Situation::Missing)?;
            Some(
                is_recorded(before, after, START)
                    && is_finished(call, 0, Action::LockNotExistRollback),
            )
        },
    ),
    Check::new(HOLE, "Another transaction's lock on the key decides nothing, and stays.", |call| {
        when(call, Situation::Missing).map(|(before, after)| keeps_other_lock(before, after))
    }),
    // The last two sentences are what `put_rollback` asks of its callers.
    Check::new(
        HOLE,
        "`other` is another transaction's lock on the key, if there is one. ... An async-commit \
         `other` may later commit at exactly this timestamp. So the timestamp is added to the \
         `rollback_ts` of that lock",
        |call| when(call, Situation::Missing).and_then(|(before, after)| is_noted(before, after)),
    ),
    Check::new(HOLE, "Set `protected` if it may be the primary.", |call| {
        let (before, after) = when(call, Situation::Missing).or(when(call, Situation::Expired))?;
        let may_be_primary = before.own_lock(START).is_none_or(|own| own.primary == KEY);
        is_protected(after, START).filter(|_| may_be_primary)
    }),
];

fn expected(call: &Call) -> Expected<Request> {
    let (mut response, mut after) = (CheckTxnStatusResponse::default(), call.before.clone());
    let key = after.key(KEY);
    let mut live_lock = None;
    match situation(key, &call.request) {
        Situation::WrongPrimary => {
            let primary_mismatch = Some(PrimaryMismatch::default());
            response.error = Some(KeyError { primary_mismatch, ..Default::default() });
        }
        Situation::AsyncCommit => live_lock = key.lock.clone().map(|lock| (lock, Action::NoAction)),
        Situation::Alive | Situation::Young => {
            let missing = || Lock::new(Kind::Lock, KEY, START, GRACE_MS);
            let lock = key.own_lock(START).cloned().unwrap_or_else(missing);
            let action = action_without_push(call, &lock);
            live_lock = Some((lock, action));
        }
        Situation::Pushable => {
            let min_commit = call.request.caller_start_ts + 1;
            key.lock = key.lock.take().map(|lock| Lock { min_commit, ..lock });
            live_lock = key.lock.clone().map(|lock| (lock, Action::MinCommitTsPushed));
        }
        Situation::ExpiredPessimistic => {
            key.lock = None;
            response.set_action(Action::TtlExpirePessimisticRollback);
        }
        Situation::Expired => {
            roll_back(KEY, key, START);
            response.set_action(Action::TtlExpireRollback);
        }
        Situation::Recorded => response.commit_version = key.own_commit(START).unwrap_or_default(),
        Situation::MissingPessimistic => response.set_action(Action::LockNotExistDoNothing),
        Situation::Missing => {
            roll_back(KEY, key, START);
            response.set_action(Action::LockNotExistRollback);
        }
    }
    if let Some((lock, action)) = live_lock {
        response.lock_ttl = lock.ttl;
        response.lock_info = Some(lock_info(KEY, &lock));
        response.set_action(action);
    }
    (response, after)
}

/// Returns a check with any flags and any caller, at one of these times.
fn any_request(choices: &mut Choices, times: &[Ts]) -> Request {
    Request {
        current_ts: choices.of(times),
        caller_start_ts: choices.of(&[COMMIT, 0, ms(4 * TTL), Ts::MAX]),
        rollback_if_not_exist: choices.flag(),
        resolving_pessimistic_lock: choices.flag(),
        force_sync_commit: choices.flag(),
        verify_is_primary: choices.flag(),
        ..check(KEY, START, 0)
    }
}

/// Returns a check of a transaction that holds its lock.
fn locked(choices: &mut Choices, is_expired: bool) -> Case<Request> {
    let mut key = own_lock(choices);
    let ttl = choices.of(&[TTL, 100, 2 * TTL]);
    let times = if is_expired { [ms(ttl + 1), Ts::MAX] } else { [COMMIT, ms(ttl + 1) - 1] };
    let mut request = any_request(choices, &times);
    let min_commit = choices.of(&[0, COMMIT - 1, COMMIT, COMMIT + 1]);
    if let Some(lock) = &mut key.lock {
        (lock.ttl, lock.min_commit) = (ttl, lock.min_commit.max(min_commit));
        // Given code would remove this lock before the check.
        let is_outdated = lock.kind == Kind::Pessimistic && lock.primary != KEY;
        request.resolving_pessimistic_lock |= is_outdated && request.verify_is_primary;
    }
    // An expired async commit needs `async_fate`, which is a later hole.
    request.force_sync_commit |= is_expired && situation(&key, &request) == Situation::AsyncCommit;
    Case::new(key, request)
}

/// Returns a check of a transaction without a lock, on a key with these records.
fn unlocked(choices: &mut Choices, records: fn(&mut Choices) -> Key) -> Case<Request> {
    let key = records(choices);
    let times = [COMMIT, ms(GRACE_MS + 1) - 1, ms(GRACE_MS + 1), Ts::MAX];
    Case::new(with_lock(choices, key, &OTHERS), any_request(choices, &times))
}

fn behind_an_async_lock(choices: &mut Choices) -> Case<Request> {
    let key = async_lock_of_another(choices);
    let request = any_request(choices, &[ms(GRACE_MS + 1)]);
    Case::new(key, Request { resolving_pessimistic_lock: false, ..request })
}

// graded: 4C after 4C.check_txn_status, chapter-4c.md#status, since 0.1.18
/// Every status check keeps the contracts of `check_txn_status` and `live_lock`, in every small
/// case.
///
/// The test goes through each kind of lock, short histories, the request's flags, and times on both
/// sides of each limit. Each check that changes something is sent twice.
///
/// Hint: the failing case is as simple as the test could make it. So each of its rows and flags may
/// be a condition of the mistake.
fn every_small_status_check_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [
        Group::Triples(|choices| locked(choices, false)),
        Group::Triples(|choices| locked(choices, true)),
        Group::Triples(|choices| unlocked(choices, own_record)),
        Group::Triples(|choices| unlocked(choices, other_records)),
        Group::Pairs(behind_an_async_lock),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
