//! A rollback depends on the lock and the records of each key, and on the order of its keys.

use proto::kvrpcpb::{BatchRollbackRequest, BatchRollbackResponse, KeyError};
use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::keys::{
    KEY, NEIGHBOUR, OTHERS, START, any_state, earlier_records, make_async, named_keys,
    other_records, own_lock, own_record, with_lock,
};
use crate::harness::cases::{self, Case, Choices, Contract, Expected, Group, check_all};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Lock, Ts};
use crate::harness::world::{World, rollback};

holes::graded_tests!(Txn);

type Call = cases::Call<BatchRollbackRequest>;

/// Returns true if the key has gained the rollback of `start`, and has kept all other records.
pub(super) fn is_recorded(before: &Key, after: &Key, start: Ts) -> bool {
    let mut right = before.clone();
    right.kill(start);
    after.dead == right.dead && after.commits == before.commits
}

/// Returns true if the lock and the value of `start` are gone, and all other values are there.
pub(super) fn is_removed(before: &Key, after: &Key, start: Ts) -> bool {
    let others = before.values.iter().filter(|(owner, _)| **owner != start);
    after.lock.is_none() && after.values.iter().eq(others)
}

/// Returns whether another transaction's lock and all values stay, apart from a note of the
/// rollback.
pub(super) fn keeps_other_lock(before: &Key, after: &Key) -> bool {
    let without_note = |lock: &Lock| {
        let mut lock = lock.clone();
        lock.rollbacks.retain(|start| *start != START);
        lock
    };
    after.lock.as_ref().map(without_note) == before.lock.as_ref().map(without_note)
        && after.values == before.values
}

/// Returns whether an async-commit lock notes the rollback once. A lock that can only commit later
/// needs no note, but may have one. The same holds if another commit has taken the row.
pub(super) fn is_noted(before: &Key, after: &Key) -> Option<bool> {
    let other = before.other_lock(START).filter(|lock| lock.secondaries.is_some())?;
    let notes = after.lock.iter().flat_map(|lock| &lock.rollbacks);
    let count = notes.filter(|start| **start == START).count();
    let is_optional = other.min_commit > START || before.commits.contains_key(&START);
    Some(count == 1 || (count == 0 && is_optional))
}

/// Returns whether the rollback of `start` is protected, or `None` if it is only a flag.
pub(super) fn is_protected(after: &Key, start: Ts) -> Option<bool> {
    (!after.commits.contains_key(&start)).then(|| after.protected.contains(&start))
}

/// Gives a key the rollback of `start`, with the mark and the note that the contract demands.
pub(super) fn roll_back(name: &[u8], key: &mut Key, start: Ts) {
    let may_be_primary = key.own_lock(start).is_none_or(|own| own.primary == name);
    key.kill(start);
    if key.commits.contains_key(&start) {
        return;
    }
    key.protected.extend(may_be_primary.then_some(start));
    if let Some(other) = &mut key.lock
        && other.secondaries.is_some()
    {
        other.rollbacks.push(start);
    }
}

fn is_committed(call: &Call) -> bool {
    call.request.keys.iter().any(|name| call.before.at(name).own_commit(START).is_some())
}

/// Applies a rule to each key that the call must roll back.
fn all_open_keys(call: &Call, rule: fn(&[u8], &Key, &Key) -> Option<bool>) -> Option<bool> {
    call.all_keys(&call.request.keys, |name, before, after| {
        let is_open = !is_committed(call) && !before.has_record(START);
        is_open.then(|| rule(name, before, after)).flatten()
    })
}

const CHECKS: [Check<Call>; 9] = [
    Check::new("4C.rollback", "`abort`, if the transaction has committed the key.", |call| {
        let is_abort = call.response.error.as_ref().map(|error| !error.abort.is_empty());
        Some(is_abort == is_committed(call).then_some(true))
    }),
    Check::new("4C.rollback", "A repeated rollback succeeds and changes nothing.", |call| {
        call.all_keys(&call.request.keys, |_, before, after| {
            before.dead.contains(&START).then(|| after == before)
        })
    }),
    Check::new(
        "4C.rollback",
        "Another transaction's commit may be at exactly this timestamp. That record stays, and \
         gets the flag `Write::has_overlapped_rollback` instead.",
        |call| {
            all_open_keys(call, |_, before, after| {
                before.commits.contains_key(&START).then(|| is_recorded(before, after, START))
            })
        },
    ),
    Check::new(
        "4C.rollback",
        "The key may have this transaction's lock, another transaction's lock, or none. The \
         rollback is recorded in all three cases. ... The record is at the transaction's own \
         `start_ts`.",
        |call| all_open_keys(call, |_, before, after| Some(is_recorded(before, after, START))),
    ),
    Check::new("4C.rollback", "This transaction's lock and value are removed", |call| {
        all_open_keys(call, |_, before, after| {
            before.other_lock(START).is_none().then(|| is_removed(before, after, START))
        })
    }),
    Check::new("4C.rollback", "another transaction's lock stays.", |call| {
        all_open_keys(call, |_, before, after| {
            before.other_lock(START).map(|_| keeps_other_lock(before, after))
        })
    }),
    Check::new(
        "4C.rollback",
        "An async-commit `other` may later commit at exactly this timestamp. So the timestamp is \
         added to the `rollback_ts` of that lock, once",
        |call| all_open_keys(call, |_, before, after| is_noted(before, after)),
    ),
    Check::new(
        "4C.rollback",
        "The record is protected, unless this transaction's lock names another key as its primary.",
        |call| {
            all_open_keys(call, |name, before, after| {
                let may_be_primary = before.own_lock(START).is_none_or(|own| own.primary == name);
                // A needless mark does no harm.
                is_protected(after, START).filter(|_| may_be_primary)
            })
        },
    ),
    Check::new("4C.rollback", "Rolls back all keys of the request, or none.", |call| {
        let keys = if is_committed(call) { &[] } else { &call.request.keys[..] };
        Some(call.changes_only(keys))
    }),
];

fn expected(call: &Call) -> Expected<BatchRollbackRequest> {
    let (mut response, mut after) = (BatchRollbackResponse::default(), call.before.clone());
    if is_committed(call) {
        let abort = "the transaction is committed".into();
        response.error = Some(KeyError { abort, ..Default::default() });
        return (response, after);
    }
    for name in &call.request.keys {
        if !after.at(name).has_record(START) {
            roll_back(name, after.key(name), START);
        }
    }
    (response, after)
}

fn locked(choices: &mut Choices) -> Case<BatchRollbackRequest> {
    let mut key = own_lock(choices);
    // Given code would first roll back the primary of an async commit, which is in another region.
    if let Some(lock) = key.lock.as_mut().filter(|lock| lock.primary != KEY) {
        lock.secondaries = None;
    }
    Case::new(key, rollback(START, &[KEY]))
}

/// Returns a rollback of a key with these records, on which the transaction has no lock.
fn unlocked(choices: &mut Choices, records: fn(&mut Choices) -> Key) -> Case<BatchRollbackRequest> {
    let key = records(choices);
    Case::new(with_lock(choices, key, &OTHERS), rollback(START, &[KEY]))
}

/// Returns a key whose async-commit lock can commit at [`START`].
pub(super) fn async_lock_of_another(choices: &mut Choices) -> Key {
    let key = earlier_records(choices);
    let mut key = with_lock(choices, key, &OTHERS[1..3]);
    let has_notes = choices.flag();
    if let Some(lock) = &mut key.lock {
        // A pessimistic transaction may prewrite a key without a check for conflicts. So its lock
        // can lie above a commit at `START`, without a promise to commit later.
        (lock.for_update, lock.min_commit) = (lock.for_update.min(lock.start), 0);
        make_async(lock);
        if has_notes && lock.secondaries.is_some() {
            lock.rollbacks = key.dead.iter().copied().collect();
        }
    }
    key
}

fn several_keys(choices: &mut Choices) -> Case<BatchRollbackRequest> {
    let (mut key, mut neighbour) = (any_state(choices), any_state(choices));
    if choices.flag() {
        key.lock.iter_mut().chain(&mut neighbour.lock).for_each(make_async);
    }
    Case::new(key, rollback(START, named_keys(choices))).with(NEIGHBOUR, neighbour)
}

// graded: 4C after 4C.rollback, chapter-4c.md#rollback, since 0.1.18
/// Every rollback keeps the contracts of its four functions, in every small case.
///
/// The test goes through each kind of lock, short histories, and one key and two. Each rollback
/// that changes something is sent twice.
///
/// Hint: the failing case is as simple as the test could make it. So each of its rows may be a
/// condition of the mistake.
fn every_small_rollback_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [
        Group::Triples(locked),
        Group::Triples(|choices| unlocked(choices, other_records)),
        Group::Triples(|choices| unlocked(choices, own_record)),
        Group::Pairs(|choices| Case::new(async_lock_of_another(choices), rollback(START, &[KEY]))),
        Group::Triples(several_keys),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
