//! The outcome of an async commit depends on the state of each secondary, on the order of the
//! `min_commit_ts`, and on whether the secondaries are in one region or in several.

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse};
use sim::contract::Check;
use sim::failure::Outcome;

use super::rollback::roll_back;
use crate::harness::cases::keys::{COMMIT, Intent, KEY, START, make_async};
use crate::harness::cases::{self, Case, Choices, Contract, Expected, Group, check_all};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::{TTL, World, check, ms, region_context};

holes::graded_tests!(Txn);

type Call = cases::Call<CheckTxnStatusRequest>;

/// Returns the secondaries before the call, unless the primary is already decided.
fn secondaries(call: &Call) -> Option<Vec<&Key>> {
    let names = call.key().0.lock.as_ref()?.secondaries.as_ref()?;
    Some(names.iter().map(|name| call.before.at(name)).collect())
}

/// Returns the secondaries, if none of them is committed.
fn uncommitted(call: &Call) -> Option<Vec<&Key>> {
    secondaries(call).filter(|keys| keys.iter().all(|key| key.own_commit(START).is_none()))
}

fn prewritten(key: &Key) -> Option<&Lock> {
    key.own_lock(START).filter(|lock| lock.kind != Kind::Pessimistic)
}

/// Returns the largest `min_commit_ts`, if all keys have an async-commit lock.
fn largest_promise(call: &Call) -> Option<Ts> {
    let mut largest = call.key().0.lock.as_ref()?.min_commit;
    for key in secondaries(call)? {
        let lock = prewritten(key).filter(|lock| lock.secondaries.is_some())?;
        largest = largest.max(lock.min_commit);
    }
    Some(largest)
}

/// Returns true if the answer and the primary have this commit timestamp, or a rollback for 0.
fn is_decided(call: &Call, commit: Ts) -> bool {
    let primary = call.key().1;
    let is_written = primary.has_record(START) && primary.own_commit(START).unwrap_or(0) == commit;
    is_written && call.response.commit_version == commit
}

const CHECKS: [Check<Call>; 5] = [
    Check::new(
        "4C.async_fate",
        "A transaction without secondaries is committed as soon as the primary's lock is written.",
        |call| {
            let promised = call.key().0.lock.as_ref()?.min_commit;
            secondaries(call)?.is_empty().then(|| is_decided(call, promised))
        },
    ),
    Check::new(
        "4C.async_fate",
        "one is committed ... is committed, at that timestamp ... So a committed key counts before \
         a missing lock",
        |call| {
            let commit = secondaries(call)?.iter().find_map(|key| key.own_commit(START))?;
            Some(is_decided(call, commit))
        },
    ),
    Check::new("4C.async_fate", "one is neither locked nor committed ... is rolled back", |call| {
        uncommitted(call)?.iter().any(|key| prewritten(key).is_none()).then(|| is_decided(call, 0))
    }),
    Check::new(
        "4C.async_fate",
        "one is locked, but not for async commit ... is rolled back",
        |call| {
            let is_ordinary =
                |key: &&Key| prewritten(key).is_some_and(|lock| lock.secondaries.is_none());
            uncommitted(call)?.iter().any(is_ordinary).then(|| is_decided(call, 0))
        },
    ),
    Check::new(
        "4C.async_fate",
        "all are locked ... is committed, at the largest `min_commit_ts`, primary included",
        |call| Some(is_decided(call, largest_promise(call)?)),
    ),
];

/// Only the primary changes here. What happens to the secondaries is up to the given code.
fn expected(call: &Call) -> Expected<CheckTxnStatusRequest> {
    let (mut response, mut after) = (CheckTxnStatusResponse::default(), call.before.clone());
    let recorded = call.before.names().find_map(|name| call.before.at(name).own_commit(START));
    if let Some(commit) = recorded.or_else(|| largest_promise(call)) {
        after.key(KEY).commit(START, commit);
        response.commit_version = commit;
    } else if after.at(KEY).owned_by(START) {
        roll_back(KEY, after.key(KEY), START);
    }
    (response, after)
}

/// The ways in which a secondary can differ from one with an async-commit lock.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    Missing,
    RolledBack,
    Ordinary,
    Committed,
}

/// Returns a key with an async-commit lock, whose `min_commit_ts` may be the largest of all.
fn locked_key(choices: &mut Choices, is_largest: bool) -> Key {
    let mut key = Key::default();
    let lock = key.add_lock(START, choices.of(&[Intent::Put, Intent::Delete, Intent::Lock]));
    lock.min_commit = if is_largest { COMMIT } else { START + 1 };
    make_async(lock);
    key
}

fn changed(mut key: Key, change: Change) -> Key {
    match change {
        Change::None => {}
        Change::Missing => key.lock = None,
        Change::RolledBack => key.kill(START),
        Change::Ordinary => key.lock.iter_mut().for_each(|lock| lock.secondaries = None),
        Change::Committed => key.commit(START, 35),
    }
    key
}

/// Returns a status check of an expired transaction, each of whose secondaries has one of
/// `changes`.
fn expired(
    choices: &mut Choices,
    counts: &[usize],
    changes: &[Change],
) -> Case<CheckTxnStatusRequest> {
    let largest = choices.of(&[KEY, b"r", b"s", b"t"]);
    let mut primary = locked_key(choices, largest == KEY);
    let names = choices.of(&[[b"r", b"s", b"t"], [b"t", b"r", b"s"]]);
    let mut others = names
        .map(|name| (name, locked_key(choices, largest == name), choices.of(changes)))
        .to_vec();
    others.truncate(choices.of(counts));
    let listed: Vec<Vec<u8>> = others.iter().map(|(name, ..)| name.to_vec()).collect();
    primary.lock.iter_mut().for_each(|lock| lock.secondaries = Some(listed.clone()));
    let mut case = Case::new(primary, check(KEY, START, ms(TTL + 1)));
    // A secondary is committed before its primary only if all keys had async-commit locks.
    let is_committed = others.iter().any(|(.., change)| *change == Change::Committed);
    case.has_regions = choices.flag();
    case.request.context = case.has_regions.then(|| region_context(7));
    for (name, key, change) in others {
        let is_possible = !is_committed || change == Change::Committed;
        case = case.with(name, if is_possible { changed(key, change) } else { key });
    }
    case
}

// graded: 4C after 4C.async_fate, chapter-4c.md#async-commit, since 0.1.19
/// The outcome of an async commit follows the table of `async_fate`, in every small case.
///
/// The test goes through up to three secondaries, in one region or in three. Each may have an
/// async-commit lock, an ordinary lock, a commit, a rollback or nothing. A request with a context
/// gets a separate answer for each secondary.
///
/// Hint: try the rows of the table in their order, and apply each to all answers.
fn every_small_async_commit_keeps_the_contract(run: &mut World) -> Outcome {
    use Change::{Committed, Missing, Ordinary, RolledBack};
    let groups = [
        Group::Triples(|choices| expired(choices, &[0, 1, 2, 3], &[Change::None])),
        Group::Pairs(|choices| expired(choices, &[2, 3], &[Change::None, Missing])),
        Group::Pairs(|choices| expired(choices, &[2, 3], &[Change::None, Ordinary])),
        Group::Pairs(|choices| expired(choices, &[2, 3], &[Change::None, Committed])),
        Group::Pairs(|choices| {
            expired(choices, &[1, 2, 3], &[Change::None, Missing, RolledBack, Ordinary, Committed])
        }),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
