//! A read depends on the key's records, on the kind and the timestamps of its lock, and on the
//! transactions that the reader may bypass.

use proto::kvrpcpb::{Context, GetRequest, GetResponse};
use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::keys::{
    ANY_COMMIT, COMMIT, ELSEWHERE, Intent, KEY, START, make_async, other_records,
};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, check_all, locked_error,
};
use crate::harness::model::{Key, Model};
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::{TTL, World, get, ms};

holes::graded_tests!(Txn);

type Call = cases::Call<GetRequest>;

fn is_bypassed(call: &Call, lock: &Lock) -> bool {
    // The given `point_get` bypasses a primary for a read of the newest version.
    let is_uncommitted = lock.primary == KEY && lock.secondaries.is_none();
    let is_listed = |context: &Context| context.resolved_locks.contains(&lock.start);
    call.request.context.as_ref().is_some_and(is_listed)
        || (call.request.version == Ts::MAX && is_uncommitted)
}

fn blocking_lock(call: &Call) -> Option<&Lock> {
    let lock = call.key().0.blocking_lock(call.request.version);
    lock.filter(|lock| !is_bypassed(call, lock))
}

/// Returns the key's lock if it has no other rows. `Lock::blocks` sees only the lock, so a mistake
/// that needs a record is one of `get`.
fn lone_lock(call: &Call) -> Option<&Lock> {
    let key = call.key().0;
    key.lock.as_ref().filter(|_| key.commits.is_empty() && key.dead.is_empty())
}

fn is_refused(call: &Call) -> bool {
    call.response.error.is_some()
}

const CHECKS: [Check<Call>; 7] = [
    Check::new("4B.blocks", "A lock whose owner is in `Reading::bypass` never blocks.", |call| {
        is_bypassed(call, lone_lock(call)?).then(|| !is_refused(call))
    }),
    Check::new(
        "4B.blocks",
        "A lock of a kind other than `Put` and `Delete` changes nothing.",
        |call| {
            matches!(lone_lock(call)?.kind, Kind::Lock | Kind::Pessimistic)
                .then(|| !is_refused(call))
        },
    ),
    Check::new(
        "4B.blocks",
        "That is so if the owner may commit a new value or a deletion at or below the reader's \
         timestamp. ... Assume that the owner can commit at any timestamp that is not below its \
         `start_ts`. ... The owner cannot commit below its `min_commit_ts`, either.",
        |call| lone_lock(call).map(|_| is_refused(call) == blocking_lock(call).is_some()),
    ),
    Check::new("4B.get", "`locked`, if a lock blocks the read.", |call| {
        let Some(lock) = blocking_lock(call) else { return Some(!is_refused(call)) };
        let info = call.response.error.as_ref().and_then(|error| error.locked.as_ref());
        Some(info.is_some_and(|info| cases::describes(info, KEY, lock)))
    }),
    Check::new("4B.get", "For an absent or deleted key, `not_found` is set.", |call| {
        let is_absent = call.key().0.value(call.request.version).is_none();
        (is_absent && !is_refused(call)).then_some(call.response.not_found)
    }),
    Check::new("4B.get", "An empty value is not absent.", |call| {
        let is_empty = call.key().0.value(call.request.version)?.is_empty();
        (is_empty && !is_refused(call)).then_some(!call.response.not_found)
    }),
    Check::new("4B.get", "Returns the value of `key` at the read's timestamp.", |call| {
        let value = call.key().0.value(call.request.version);
        let is_found = call.response.not_found == value.is_none();
        (!is_refused(call)).then(|| is_found && call.response.value == value.unwrap_or_default())
    }),
];

fn expected(call: &Call) -> Expected<GetRequest> {
    let mut response = GetResponse::default();
    match (blocking_lock(call), call.key().0.value(call.request.version)) {
        (Some(lock), _) => response.error = Some(locked_error(KEY, lock)),
        (None, Some(value)) => response.value = value.to_vec().into(),
        (None, None) => response.not_found = true,
    }
    (response, Model::default())
}

fn unlocked(choices: &mut Choices) -> Case<GetRequest> {
    let mut key = other_records(choices);
    key.add_commit((50, 55), choices.of(&[None, Some(Intent::EmptyPut)]));
    Case::new(key, get(KEY, choices.of(&[START, COMMIT, 9, Ts::MAX])))
}

/// The conditions that let a read pass a lock.
#[derive(Clone, Copy)]
enum Excuse {
    Kind(Intent),
    StartsLater,
    CommitsLater,
    /// The owner has this place among the transactions that the reader bypasses.
    Bypassed(usize),
}

/// Returns a key with at most one commit and one rollback.
fn few_records(choices: &mut Choices) -> Key {
    let mut key = Key::default();
    key.add_commit(choices.of(&[(10, 15), (25, COMMIT), (40, 45)]), choices.of(&ANY_COMMIT));
    key.dead.extend(choices.of(&[None, Some(16)]));
    key
}

/// Returns a read that meets a lock on this key. Without `excuses`, the lock blocks it.
fn locked(choices: &mut Choices, mut key: Key, excuses: &[Excuse]) -> Case<GetRequest> {
    // The third reader comes after the lock has expired.
    let at = choices.of(&[COMMIT, Ts::MAX, ms(2 * TTL)]);
    // No timestamp is above the maximum.
    let latest = at.min(ms(2 * TTL));
    let mut start = choices.of(&[START, latest - 1, latest]);
    let mut intent = choices.of(&[Intent::Put, Intent::LongPut, Intent::EmptyPut, Intent::Delete]);
    let mut min_commit = choices.of(&[0, latest - 1, latest]);
    let mut bypass = choices.of::<&[Ts]>(&[&[], &[12], &[ms(3 * TTL), 12]]).to_vec();
    for excuse in excuses {
        match *excuse {
            Excuse::Kind(other) => intent = other,
            Excuse::StartsLater => start = latest + 1,
            Excuse::CommitsLater => min_commit = latest + 1,
            Excuse::Bypassed(_) => {}
        }
    }
    for excuse in excuses {
        if let Excuse::Bypassed(place) = *excuse {
            bypass.insert(place.min(bypass.len()), start);
        }
    }
    let lock = key.add_lock(start, intent);
    lock.primary = choices.of(&[ELSEWHERE, KEY]).to_vec();
    lock.for_update = lock.for_update.max(choices.of(&[0, start, start.max(latest + 1)]));
    lock.min_commit = if min_commit > start { min_commit } else { 0 };
    if choices.flag() {
        make_async(lock);
    }
    let context =
        (!bypass.is_empty()).then(|| Context { resolved_locks: bypass, ..Context::default() });
    Case::new(key, GetRequest { context, ..get(KEY, at) })
}

/// Returns a read that may pass a lock, for one reason or for two.
fn excused(choices: &mut Choices, key: Key) -> Case<GetRequest> {
    const EXCUSES: [Excuse; 6] = [
        Excuse::Kind(Intent::Lock),
        Excuse::Kind(Intent::Pessimistic),
        Excuse::StartsLater,
        Excuse::CommitsLater,
        Excuse::Bypassed(0),
        Excuse::Bypassed(2),
    ];
    let (first, second) = (choices.of(&EXCUSES), choices.of(&EXCUSES));
    let count = choices.of(&[1, 2]);
    locked(choices, key, &[first, second][..count])
}

// graded: 4B after 4B.blocks, chapter-4b.md#reading, since 0.1.18
/// Every read keeps the contracts of `get` and `Lock::blocks`, in every small case.
///
/// The test goes through short histories and each kind of lock. The lock's timestamps are below, at
/// and above the read's, and the reader may bypass its owner or other transactions.
///
/// Hint: the failure names the hole and the sentence. Follow its read through your code.
fn every_small_read_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [
        Group::Pairs(unlocked),
        // A lock without records comes first, because it shows which hole has the mistake.
        Group::Pairs(|choices| locked(choices, Key::default(), &[])),
        Group::Pairs(|choices| excused(choices, Key::default())),
        Group::Triples(|choices| {
            let key = few_records(choices);
            locked(choices, key, &[])
        }),
        Group::Triples(|choices| {
            let key = few_records(choices);
            excused(choices, key)
        }),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
