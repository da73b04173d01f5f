//! A resolve depends on the lock and the records of each key, on the outcomes in the request, and
//! on whether the request lists its keys.

use proto::kvrpcpb::{ResolveLockRequest, ResolveLockResponse, TxnInfo};
use sim::contract::Check;
use sim::failure::Outcome;

use super::rollback::{is_protected, is_recorded, is_removed, roll_back};
use crate::harness::cases::keys::{
    COMMIT, Intent, KEY, NEIGHBOUR, START, add_noted_rollbacks, any_state, named_keys, own_lock,
};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, check_all, commit_ts_expired,
};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::{World, resolve};

holes::graded_tests!(Txn);

type Call = cases::Call<ResolveLockRequest>;

/// Returns a key's lock and its commit timestamp, if the request resolves it.
fn fate<'c>(call: &'c Call, name: &[u8]) -> Option<(&'c Lock, Ts)> {
    let (request, lock) = (&call.request, call.before.at(name).lock.as_ref()?);
    let is_named = request.keys.is_empty() || request.keys.iter().any(|key| key == name);
    let commit = match request.txn_infos.iter().find(|info| info.txn == lock.start) {
        Some(info) => Some(info.status),
        None => (request.start_version == lock.start).then_some(request.commit_version),
    };
    commit.filter(|_| is_named).map(|commit| (lock, commit))
}

/// Returns the first key whose lock refuses its commit timestamp, and that timestamp.
fn first_refusal(call: &Call) -> Option<(&[u8], Ts)> {
    call.before.names().find_map(|name| {
        let (lock, commit) = fate(call, name)?;
        let refuses = lock.kind != Kind::Pessimistic && (1..lock.min_commit).contains(&commit);
        refuses.then_some((name, commit))
    })
}

fn must_fail(call: &Call) -> bool {
    first_refusal(call).is_some()
}

/// Judges a key by its name, its lock and that lock's commit timestamp, and by its state before and
/// after the call.
type Rule = fn(&[u8], (&Lock, Ts), &Key, &Key) -> Option<bool>;

/// Applies a rule to each key whose lock must be resolved.
fn all_locks(call: &Call, rule: Rule) -> Option<bool> {
    let names: Vec<&[u8]> = call.before.names().filter(|_| !must_fail(call)).collect();
    call.all_keys(&names, |name, before, after| rule(name, fate(call, name)?, before, after))
}

fn is_to_commit(lock: &Lock, commit: Ts) -> bool {
    commit > 0 && lock.kind != Kind::Pessimistic
}

const CHECKS: [Check<Call>; 7] = [
    Check::new("4C.resolve_lock", "A `commit_ts` of 0 means a rollback.", |call| {
        all_locks(call, |_, (lock, commit), before, after| {
            (commit == 0).then(|| {
                is_recorded(before, after, lock.start) && is_removed(before, after, lock.start)
            })
        })
    }),
    // This is what `put_rollback` asks of its callers.
    Check::new("4C.resolve_lock", "Set `protected` if it may be the primary.", |call| {
        all_locks(call, |name, (lock, commit), _, after| {
            is_protected(after, lock.start).filter(|_| commit == 0 && lock.primary == name)
        })
    }),
    Check::new(
        "4C.resolve_lock",
        "The pessimistic lock of a committed transaction has nothing to commit, and is removed \
         without a record.",
        |call| {
            all_locks(call, |_, (lock, commit), before, after| {
                let is_unused = commit > 0 && lock.kind == Kind::Pessimistic;
                is_unused.then(|| *after == Key { lock: None, ..before.clone() })
            })
        },
    ),
    Check::new(
        "4C.resolve_lock",
        "Only the `kind` of a lock shows that it is pessimistic.",
        |call| {
            all_locks(call, |_, (lock, commit), before, after| {
                let is_removed = *after == Key { lock: None, ..before.clone() };
                (is_to_commit(lock, commit) && lock.for_update > 0).then_some(!is_removed)
            })
        },
    ),
    Check::new(
        "4C.resolve_lock",
        "Commits or rolls back the locks that the request's transactions hold on `keys`.",
        |call| {
            all_locks(call, |_, (lock, commit), before, after| {
                is_to_commit(lock, commit).then(|| {
                    let mut committed = before.clone();
                    committed.commit(lock.start, commit);
                    *after == committed
                })
            })
        },
    ),
    Check::new(
        "4C.resolve_lock",
        "a lock may have disappeared, or another transaction may have locked the key. Such keys \
         are skipped.",
        |call| {
            let resolved: Vec<_> =
                call.before.names().filter(|name| fate(call, name).is_some()).collect();
            (!must_fail(call))
                .then(|| call.response.error.is_none() && call.changes_only(&resolved))
        },
    ),
    Check::new("4C.resolve_lock", "The errors of `commit_key` and `rollback_key`.", |call| {
        let expired =
            call.response.error.as_ref().and_then(|error| error.commit_ts_expired.as_ref());
        must_fail(call).then(|| expired.is_some() && call.changes_nothing())
    }),
];

fn expected(call: &Call) -> Expected<ResolveLockRequest> {
    let (mut response, mut after) = (ResolveLockResponse::default(), call.before.clone());
    if let Some((name, commit)) = first_refusal(call) {
        response.error = Some(commit_ts_expired(name, after.at(name), commit));
        return (response, after);
    }
    for name in call.before.names() {
        match fate(call, name) {
            Some((lock, 0)) => roll_back(name, after.key(name), lock.start),
            Some((lock, _)) if lock.kind == Kind::Pessimistic => after.key(name).lock = None,
            Some((lock, commit)) => after.key(name).commit(lock.start, commit),
            None => {}
        }
    }
    (response, after)
}

/// The second transaction of a request. It holds the other lock of [`any_state`].
const SECOND: Ts = 12;

/// Returns a request with an outcome for [`START`], and perhaps one for [`SECOND`].
fn any_request(choices: &mut Choices, keys: &[&[u8]]) -> ResolveLockRequest {
    let own = TxnInfo { txn: START, status: choices.of(&[COMMIT, 0]) };
    let second = |status| TxnInfo { txn: SECOND, status };
    let mut request = match choices.of(&[None, Some(0), Some(35)]) {
        None => resolve(START, own.status),
        Some(status) => {
            ResolveLockRequest { txn_infos: vec![own, second(status)], ..resolve(0, 0) }
        }
    };
    if choices.flag() {
        request.keys = keys.iter().map(|key| key.to_vec().into()).collect();
    }
    request
}

fn one_lock(choices: &mut Choices) -> Case<ResolveLockRequest> {
    let mut key = own_lock(choices);
    let min_commit = choices.of(&[0, COMMIT, COMMIT + 1]);
    let rollbacks = choices.of::<&[Ts]>(&[&[], &[COMMIT]]);
    if let Some(lock) = &mut key.lock {
        lock.min_commit = lock.min_commit.max(min_commit);
    }
    add_noted_rollbacks(&mut key, rollbacks);
    Case::new(key, any_request(choices, &[KEY]))
}

/// Returns a resolve of two keys. A third key follows them, and shows whether the loop goes on.
fn several_keys(choices: &mut Choices) -> Case<ResolveLockRequest> {
    let key = any_state(choices);
    let neighbour = any_state(choices);
    let mut last = Key::default();
    if let Some((start, intent)) =
        choices.of(&[None, Some((START, Intent::LongPut)), Some((SECOND, Intent::Put))])
    {
        last.add_lock(start, intent);
    }
    let names = [named_keys(choices), &[b"z"]].concat();
    let mut request = any_request(choices, &names);
    // The request never contradicts a record of its transaction.
    let finished = [&key, &neighbour].into_iter().find(|key| key.has_record(START));
    if let Some(commit) = finished.map(|key| key.own_commit(START).unwrap_or_default()) {
        match request.txn_infos.first_mut() {
            Some(own) => own.status = commit,
            None => request.commit_version = commit,
        }
    }
    Case::new(key, request).with(NEIGHBOUR, neighbour).with(b"z", last)
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#resolving, since 0.1.19
/// Every resolve keeps the contract of `resolve_lock`, in every small case.
///
/// The test goes through each kind of lock, both outcomes, one transaction and two, and up to three
/// keys. Each resolve that changes something is sent twice.
///
/// Hint: each key is decided alone, by its own lock and by the outcome of that lock's transaction.
fn every_small_resolve_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(
        run,
        Contract::new(&CHECKS, expected),
        &[Group::Triples(one_lock), Group::Triples(several_keys)],
    )
}
