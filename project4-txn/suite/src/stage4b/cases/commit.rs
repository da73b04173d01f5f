//! A commit depends on the lock and the records of each key, on the order of its keys, and on its
//! timestamp.

use proto::kvrpcpb::{CommitRequest, CommitResponse, KeyError, TxnLockNotFound};
use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::keys::{
    COMMIT, KEY, NEIGHBOUR, OTHERS, START, add_noted_rollbacks, any_state, named_keys,
    other_records, own_lock, own_record, with_lock,
};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, check_all, commit_ts_expired,
};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Ts, text};
use crate::harness::world::{World, commit};

holes::graded_tests!(Txn);

type Call = cases::Call<CommitRequest>;

fn is_too_early(call: &Call) -> bool {
    call.request.commit_version <= START
}

fn is_below_promise(call: &Call, key: &Key) -> bool {
    key.own_lock(START).is_some_and(|lock| call.request.commit_version < lock.min_commit)
}

fn has_nothing_to_commit(key: &Key) -> bool {
    let is_prewritten = key.own_lock(START).is_some_and(|lock| lock.kind != Kind::Pessimistic);
    !is_prewritten && key.own_commit(START).is_none()
}

/// Returns the first key that must fail, with its name.
fn first_bad_key(call: &Call) -> Option<(&[u8], &Key)> {
    let keys = call.request.keys.iter().map(|name| (&name[..], call.before.at(name)));
    let mut bad = keys.filter(|(_, key)| is_below_promise(call, key) || has_nothing_to_commit(key));
    bad.next().filter(|_| !is_too_early(call))
}

/// Returns true if the call reports an error that applies to this key. A pessimistic lock with a
/// `min_commit_ts` can have two.
fn reports(call: &Call, (name, key): (&[u8], &Key)) -> bool {
    match &call.response.error {
        Some(KeyError { commit_ts_expired: Some(expired), .. }) => {
            let promised = key.lock.as_ref().map(|lock| lock.min_commit);
            is_below_promise(call, key)
                && expired.key == name
                && Some(expired.min_commit_ts) == promised
        }
        Some(KeyError { txn_lock_not_found: Some(missing), .. }) => {
            has_nothing_to_commit(key) && missing.key == name
        }
        _ => false,
    }
}

fn must_succeed(call: &Call) -> bool {
    !is_too_early(call) && first_bad_key(call).is_none()
}

/// Applies a rule to each key whose lock must be committed. The rule gets the state that the key
/// must have, and the one that it has.
fn all_locks(call: &Call, rule: fn(&Key, &Key) -> bool) -> Option<bool> {
    call.all_keys(&call.request.keys, |_, before, after| {
        (must_succeed(call) && before.owned_by(START)).then(|| {
            let mut committed = before.clone();
            committed.commit(START, call.request.commit_version);
            call.response.error.is_none() && rule(&committed, after)
        })
    })
}

/// Returns the timestamp, the kind and the transaction of each commit.
fn records(key: &Key) -> Vec<(Ts, Kind, Ts)> {
    key.commits.iter().map(|(at, write)| (*at, write.kind, write.start)).collect()
}

const CHECKS: [Check<Call>; 11] = [
    Check::new("4B.commit", "`abort`, if `commit_version` is not above `start_version`.", |call| {
        let is_abort = call.response.error.as_ref().is_some_and(|error| !error.abort.is_empty());
        is_too_early(call).then_some(is_abort)
    }),
    Check::new(
        "4B.commit",
        "for the first key that fails. ... The call fails with `commit_ts_expired` if `commit_ts` \
         is below the lock's `min_commit_ts`.",
        |call| {
            let bad = first_bad_key(call).filter(|(_, key)| !has_nothing_to_commit(key))?;
            Some(reports(call, bad))
        },
    ),
    Check::new(
        "4B.commit",
        "for the first key that fails. ... `retryable` (`errors::lock_not_found`): the transaction \
         has neither a commit record nor a lock here. A pessimistic lock does not count.",
        |call| first_bad_key(call).map(|bad| reports(call, bad)),
    ),
    Check::new("4B.commit", "Commits one key at `commit_ts`", |call| {
        all_locks(call, |right, seen| seen.own_commit(START) == right.own_commit(START))
    }),
    Check::new("4B.commit", "Replaces a lock with its commit record.", |call| {
        all_locks(call, |right, seen| seen.lock.is_none() && records(seen) == records(right))
    }),
    Check::new(
        "4B.commit",
        "A short value moves into the record. A long value is already in `default`.",
        |call| {
            all_locks(call, |right, seen| {
                seen.commits == right.commits && seen.values == right.values
            })
        },
    ),
    Check::new(
        "4B.commit",
        "Another transaction may have been rolled back at exactly `commit_ts`. Then this timestamp \
         is in the lock's `rollback_ts`, or the key has a rollback record there. In this case, the \
         new record has the flag `has_overlapped_rollback`.",
        |call| all_locks(call, |right, seen| seen.dead == right.dead),
    ),
    Check::new(
        "4B.commit",
        "If this transaction has no lock on the key, its record decides whether the call succeeds. \
         A repeated commit changes nothing ... Another transaction's lock on the key does not \
         matter.",
        |call| {
            call.all_keys(&call.request.keys, |_, before, after| {
                let is_repeated = must_succeed(call) && !before.owned_by(START);
                is_repeated.then(|| call.response.error.is_none() && after == before)
            })
        },
    ),
    Check::new("4B.commit", "The response has the timestamp of the last key's commit", |call| {
        // A client commits all keys at one timestamp, so any key may stand for the last one.
        let keys = &call.request.keys;
        let mut commits = keys.iter().filter_map(|name| call.after.at(name).own_commit(START));
        let is_recorded = commits.any(|commit| commit == call.response.commit_version);
        (must_succeed(call) && !keys.is_empty()).then_some(is_recorded)
    }),
    Check::new("4B.commit", "or the request's if there are no keys.", |call| {
        let is_empty = must_succeed(call) && call.request.keys.is_empty();
        is_empty.then_some(call.response.commit_version == call.request.commit_version)
    }),
    Check::new("4B.commit", "Commits all keys of the request, or none.", |call| {
        let keys = if must_succeed(call) { &call.request.keys[..] } else { &[] };
        Some(call.changes_only(keys))
    }),
];

fn expected(call: &Call) -> Expected<CommitRequest> {
    let (at, mut after) = (call.request.commit_version, call.before.clone());
    let mut error = KeyError::default();
    match first_bad_key(call) {
        Some((name, key)) if has_nothing_to_commit(key) => {
            error.retryable = format!("no lock on {}", text(name));
            error.txn_lock_not_found = Some(TxnLockNotFound { key: name.to_vec().into() });
        }
        Some((name, key)) => error = commit_ts_expired(name, key, at),
        None if is_too_early(call) => error.abort = "the commit is not after the start".into(),
        None => {
            let mut response = CommitResponse { commit_version: at, ..Default::default() };
            for name in &call.request.keys {
                after.key(name).commit(START, at);
                response.commit_version = after.at(name).own_commit(START).unwrap_or(at);
            }
            return (response, after);
        }
    }
    (CommitResponse { error: Some(error), ..Default::default() }, after)
}

fn locked(choices: &mut Choices) -> Case<CommitRequest> {
    let mut key = own_lock(choices);
    let min_commit = choices.of(&[0, COMMIT - 1, COMMIT, COMMIT + 1]);
    let rollbacks = choices.of::<&[Ts]>(&[&[], &[COMMIT], &[40], &[40, COMMIT, 27]]);
    if let Some(lock) = &mut key.lock {
        lock.min_commit = lock.min_commit.max(min_commit);
    }
    add_noted_rollbacks(&mut key, rollbacks);
    if choices.flag() {
        key.protected =
            key.dead.iter().copied().filter(|at| !key.commits.contains_key(at)).collect();
    }
    Case::new(key, commit(START, COMMIT, &[KEY]))
}

/// Returns a commit of a key with these records, on which the transaction has no lock.
fn unlocked(choices: &mut Choices, history: fn(&mut Choices) -> Key) -> Case<CommitRequest> {
    let key = history(choices);
    let key = with_lock(choices, key, &OTHERS);
    let at = choices.of(&[COMMIT, 25, 45]).max(key.own_commit(START).unwrap_or_default());
    Case::new(key, commit(START, at, &[KEY]))
}

/// Returns a commit in a store with two keys. Its timestamp may differ from that of the keys that
/// are already committed.
fn several_keys(choices: &mut Choices, times: &[Ts]) -> Case<CommitRequest> {
    let (mut key, neighbour) = (any_state(choices), any_state(choices));
    let min_commit = choices.of(&[0, 40]);
    key.lock.iter_mut().for_each(|lock| lock.min_commit = min_commit);
    let mut request = commit(START, choices.of(times), named_keys(choices));
    // A retry may come later than the commit on record, but never earlier.
    let is_retry = key.own_commit(START).or(neighbour.own_commit(START)).is_some();
    if is_retry && request.commit_version > START {
        request.commit_version = request.commit_version.max(COMMIT);
    }
    Case::new(key, request).with(NEIGHBOUR, neighbour)
}

fn no_keys(choices: &mut Choices) -> Case<CommitRequest> {
    Case::new(any_state(choices), commit(START, choices.of(&[COMMIT, START, 0]), &[]))
}

// graded: 4B after 4B.commit, chapter-4b.md#commit, since 0.1.19
/// Every commit keeps the contracts of its three functions, in every small case.
///
/// The test goes through each kind of lock, short histories, one key and two, and commit timestamps
/// around each bound. Each commit that changes something is sent twice.
///
/// Hint: the failing case is as simple as the test could make it. So each of its rows and fields
/// may be a condition of the mistake.
fn every_small_commit_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [
        Group::Triples(locked),
        Group::Triples(|choices| unlocked(choices, other_records)),
        Group::Triples(|choices| unlocked(choices, own_record)),
        Group::Triples(|choices| several_keys(choices, &[COMMIT, START + 1, 40])),
        Group::Pairs(|choices| several_keys(choices, &[START, START - 1, 0])),
        Group::Pairs(no_keys),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
