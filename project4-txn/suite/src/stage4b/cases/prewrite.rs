//! A prewrite depends on the key's lock and records, on its operation and value, and on the kind of
//! its transaction: optimistic or pessimistic, and with two phases, async commit or one phase.

use proto::kvrpcpb::prewrite_request::PessimisticAction::{DoConstraintCheck, DoPessimisticCheck};
use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{KeyError, Mutation, Op, PrewriteRequest, PrewriteResponse, WriteConflict};
use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::keys::{
    COMMIT, ELSEWHERE, Intent, KEY, NEIGHBOUR, OTHERS, SHORT_VALUE_MAX, START, other_records,
    own_lock, own_record, with_lock,
};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, check_all, describes, locked_error,
};
use crate::harness::model::Key;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::{TTL, World, mutation, prewrite_under, put};

holes::graded_tests!(Txn);

type Call = cases::Call<PrewriteRequest>;

/// Returns true if the key has neither a lock nor a record of the transaction.
fn is_new(key: &Key) -> bool {
    key.lock.is_none() && !key.has_record(START)
}

fn has_newer_commit(key: &Key) -> bool {
    key.commits.keys().any(|commit| *commit > START)
}

/// Returns true if the call must lock the key.
fn is_free(call: &Call) -> bool {
    let key = call.key().0;
    let is_held = key.own_lock(START).is_some_and(|own| own.kind == Kind::Pessimistic);
    is_held || (is_new(key) && !has_newer_commit(key))
}

/// Returns the call's only error, if it has also changed nothing.
fn refusal(call: &Call) -> Option<&KeyError> {
    let [error] = &call.response.errors[..] else { return None };
    call.changes_nothing().then_some(error)
}

/// Returns the call's refusal, if that is a conflict of this transaction with this reason.
fn conflict(call: &Call, reason: Reason) -> Option<&WriteConflict> {
    let conflict = refusal(call)?.conflict.as_ref()?;
    let is_own = conflict.start_ts == START && conflict.primary == call.request.primary_lock;
    (conflict.reason() == reason && conflict.key == KEY && is_own).then_some(conflict)
}

/// Returns whether a key that is new to the transaction passes its checks, if it must.
fn passes(call: &Call) -> Option<bool> {
    (is_free(call) && is_new(call.key().0)).then_some(call.response.errors.is_empty())
}

fn is_retry(call: &Call) -> bool {
    call.response.errors.is_empty() && call.changes_nothing()
}

fn mutation_of_key(call: &Call) -> Option<&Mutation> {
    call.request.mutations.iter().find(|mutation| mutation.key == KEY)
}

/// Returns the kind and the short value that the call has written: in a lock, or in the record of a
/// one-phase commit.
fn written(call: &Call) -> Option<(Kind, Option<&[u8]>)> {
    let after = is_free(call).then(|| call.key().1)?;
    if let Some(commit) = after.own_commit(START) {
        let write = &after.commits[&commit];
        return Some((write.kind, write.value.as_deref()));
    }
    after.own_lock(START).map(|lock| (lock.kind, lock.value.as_deref()))
}

fn new_lock(call: &Call) -> Option<&Lock> {
    call.key().1.own_lock(START).filter(|_| is_free(call))
}

/// Returns the `ttl` and the `min_commit_ts` of a new lock on a key. Each is the largest of these
/// values: the request's, that of the lock which it replaces, and the promise of an async commit.
fn bounds(request: &PrewriteRequest, key: &Key) -> (u64, Ts) {
    let (own_ttl, own_min_commit) =
        key.own_lock(START).map_or((0, 0), |own| (own.ttl, own.min_commit));
    let promised = if request.use_async_commit { START.max(request.for_update_ts) + 1 } else { 0 };
    (request.lock_ttl.max(own_ttl), request.min_commit_ts.max(own_min_commit).max(promised))
}

const CHECKS: [Check<Call>; 14] = [
    Check::new(
        "4B.prewrite",
        "If the key has a lock, the lock alone decides, whatever its kind and age are. ... \
         `locked`: another transaction holds a lock on the key.",
        |call| {
            let lock = call.key().0.other_lock(START)?;
            let info = refusal(call).and_then(|error| error.locked.as_ref());
            Some(info.is_some_and(|info| describes(info, KEY, lock)))
        },
    ),
    Check::new("4B.prewrite", "Any lock of this transaction is `Checked::Locked`", |call| {
        (call.key().0.owned_by(START) && !is_free(call)).then(|| is_retry(call))
    }),
    Check::new(
        "4B.prewrite",
        "A commit of this transaction is `Checked::Committed`. ... That record need not be the \
         newest one.",
        |call| {
            let key = Some(call.key().0).filter(|key| key.lock.is_none())?;
            let commit = key.own_commit(START)?;
            // Only these two answers show the timestamp of the commit that was found.
            let told = call.response.min_commit_ts.max(call.response.one_pc_commit_ts);
            Some(is_retry(call) && (told == commit || !call.request.use_async_commit))
        },
    ),
    Check::new(
        "4B.prewrite",
        "`conflict` with the reason `SelfRolledBack`: this transaction was rolled back on the key",
        |call| {
            let key = call.key().0;
            let is_late = key.lock.is_none() && key.dead.contains(&START);
            is_late.then(|| conflict(call, Reason::SelfRolledBack).is_some())
        },
    ),
    Check::new(
        "4B.prewrite",
        "`conflict` with the reason `Optimistic`: the key was committed after the start of this \
         transaction.",
        |call| {
            let key = Some(call.key().0).filter(|key| is_new(key) && has_newer_commit(key))?;
            Some(conflict(call, Reason::Optimistic).is_some_and(|conflict| {
                let commit = conflict.conflict_commit_ts;
                commit > START && key.own_commit(conflict.conflict_ts) == Some(commit)
            }))
        },
    ),
    Check::new(
        "4B.prewrite",
        "A commit at exactly `start_version` is in the snapshot, so it is not a conflict.",
        |call| passes(call).filter(|_| call.key().0.commits.contains_key(&START)),
    ),
    Check::new("4B.prewrite", "Another transaction's rollback is never a conflict.", |call| {
        passes(call).filter(|_| !call.key().0.dead.is_empty())
    }),
    Check::new(
        "4B.prewrite",
        "No other transaction may hold a lock on it, or have committed it after this transaction \
         started.",
        passes,
    ),
    Check::new(
        "4B.prewrite",
        "Locks a key that has passed its checks, and stores its new value. The finished lock goes \
         to `store_lock`.",
        |call| {
            let (before, after) = is_free(call).then(|| call.key())?;
            if call.request.try_one_pc {
                return Some(after.lock.is_none() && after.own_commit(START).is_some());
            }
            let is_async = |lock: &Lock| lock.secondaries.is_some();
            let is_stored = new_lock(call).map(is_async) == Some(call.request.use_async_commit);
            Some(is_stored && (&after.commits, &after.dead) == (&before.commits, &before.dead))
        },
    ),
    Check::new(
        "4B.prewrite",
        "The operation is `Put`, `Insert` (a put), `Del` or `Lock`. Only a put has a value.",
        |call| {
            let ((kind, short), (before, after)) = (written(call)?, call.key());
            let has_no_value = short.is_none() && after.values == before.values;
            Some(match mutation_of_key(call)?.op() {
                Op::Del => kind == Kind::Delete && has_no_value,
                Op::Lock => kind == Kind::Lock && has_no_value,
                _ => kind == Kind::Put,
            })
        },
    ),
    Check::new(
        "4B.prewrite",
        "A value of up to `SHORT_VALUE_MAX` bytes, even an empty one, is in the lock. A longer one \
         is in `default`, and the lock has none.",
        |call| {
            let (_, short) = written(call).filter(|(kind, _)| *kind == Kind::Put)?;
            let (value, (before, after)) = (&mutation_of_key(call)?.value[..], call.key());
            let (mut values, is_short) = (before.values.clone(), value.len() <= SHORT_VALUE_MAX);
            if !is_short {
                values.insert(START, value.to_vec());
            }
            Some(short == is_short.then_some(value) && after.values == values)
        },
    ),
    Check::new(
        "4B.prewrite",
        "The lock may replace `own`, a pessimistic lock of this transaction. Others rely on that \
         lock, so neither its time to live nor its `min_commit_ts` may shrink, and its \
         `rollback_ts` stay.",
        |call| {
            let (own, lock) = (call.key().0.own_lock(START)?, new_lock(call)?);
            let has_rollbacks = own.rollbacks.iter().all(|start| lock.rollbacks.contains(start));
            Some(lock.ttl >= own.ttl && lock.min_commit >= own.min_commit && has_rollbacks)
        },
    ),
    Check::new(
        "4B.prewrite",
        "The lock has the request's primary, time to live, `for_update_ts`, `txn_size` and \
         `min_commit_ts`.",
        |call| {
            let (request, lock) = (&call.request, new_lock(call)?);
            let is_copied =
                (lock.for_update, lock.txn_size) == (request.for_update_ts, request.txn_size);
            let has_bounds = (lock.ttl, lock.min_commit) == bounds(request, call.key().0);
            Some(is_copied && request.primary_lock == lock.primary && has_bounds)
        },
    ),
    Check::new("4B.prewrite", "Locks all keys of the request, or none.", |call| {
        let named: Vec<_> = call.request.mutations.iter().map(|mutation| &mutation.key).collect();
        let is_done = |_: &[u8], _: &Key, after: &Key| {
            Some(after.owned_by(START) || after.own_commit(START).is_some())
        };
        is_free(call)
            .then(|| call.all_keys(&named, is_done) == Some(true) && call.changes_only(&named))
    }),
];

/// Returns the error that the call must report, if any.
fn expected_error(call: &Call) -> Option<KeyError> {
    let key = call.key().0;
    if let Some(lock) = &key.lock {
        return (lock.start != START).then(|| locked_error(KEY, lock));
    }
    let (reason, conflict_commit_ts, conflict_ts) = if key.dead.contains(&START) {
        (Reason::SelfRolledBack, START, START)
    } else {
        let newest = key.commits.last_key_value();
        let (at, write) = newest.filter(|_| is_new(key) && has_newer_commit(key))?;
        (Reason::Optimistic, *at, write.start)
    };
    let conflict = WriteConflict {
        start_ts: START,
        conflict_ts,
        key: KEY.into(),
        primary: call.request.primary_lock.clone(),
        conflict_commit_ts,
        reason: reason.into(),
    };
    Some(KeyError { conflict: Some(conflict), ..Default::default() })
}

/// Gives a free key the lock and the value of a mutation.
fn add_lock(request: &PrewriteRequest, mutation: &Mutation, key: &mut Key) {
    let kind = match mutation.op() {
        Op::Del => Kind::Delete,
        Op::Lock => Kind::Lock,
        _ => Kind::Put,
    };
    let (ttl, min_commit) = bounds(request, key);
    let mut lock = Lock {
        min_commit,
        for_update: request.for_update_ts,
        txn_size: request.txn_size,
        secondaries: request.use_async_commit.then(Vec::new),
        rollbacks: key.lock.take().map(|own| own.rollbacks).unwrap_or_default(),
        ..Lock::new(kind, &request.primary_lock, START, ttl)
    };
    if kind == Kind::Put && mutation.value.len() <= SHORT_VALUE_MAX {
        lock.value = Some(mutation.value.to_vec());
    } else if kind == Kind::Put {
        key.values.insert(START, mutation.value.to_vec());
    }
    key.lock = Some(lock);
}

fn expected(call: &Call) -> Expected<PrewriteRequest> {
    let (request, mut after) = (&call.request, call.before.clone());
    let mut response =
        PrewriteResponse { errors: Vec::from_iter(expected_error(call)), ..Default::default() };
    if !response.errors.is_empty() {
        return (response, after);
    }
    if is_free(call) {
        for mutation in &request.mutations {
            add_lock(request, mutation, after.key(&mutation.key));
        }
    }
    let promise = |key: &Key| match key.own_lock(START) {
        Some(lock) => lock.secondaries.as_ref().map(|_| lock.min_commit),
        None => key.own_commit(START),
    };
    let promises = request.mutations.iter().filter_map(|mutation| promise(after.at(&mutation.key)));
    let at = promises.max().unwrap_or_default();
    if request.try_one_pc {
        response.one_pc_commit_ts = at;
        request.mutations.iter().for_each(|mutation| after.key(&mutation.key).commit(START, at));
    } else if request.use_async_commit {
        response.min_commit_ts = at;
    }
    (response, after)
}

/// Returns a prewrite of [`KEY`] with any operation and any way to commit.
fn any_request(choices: &mut Choices, value_len: usize) -> PrewriteRequest {
    // Clients may send a value with any operation.
    let op = choices.of(&[Op::Put, Op::Del, Op::Lock, Op::Insert]);
    let mutations = [mutation(op, KEY, &vec![b'n'; value_len])];
    let mut request = prewrite_under(choices.of(&[KEY, ELSEWHERE]), START, &mutations);
    (request.use_async_commit, request.try_one_pc) =
        choices.of(&[(false, false), (true, false), (true, true)]);
    request
}

/// Returns a prewrite that meets this key, and that `check_optimistic` judges.
fn checked(choices: &mut Choices, key: Key) -> Case<PrewriteRequest> {
    let value_len = choices.of(&[1, SHORT_VALUE_MAX + 1]);
    let mut request = any_request(choices, value_len);
    let is_pessimistic = key.own_lock(START).is_some_and(|own| own.for_update > 0);
    if choices.flag() || is_pessimistic {
        request.for_update_ts = 50;
        request.pessimistic_actions = vec![DoConstraintCheck.into()];
    }
    // Given code refuses an `Insert` of a key that has a value.
    if key.value(Ts::MAX).is_some() && request.mutations[0].op() == Op::Insert {
        request.mutations[0].set_op(Op::Put);
    }
    // Given code answers a prewrite that has committed its transaction, even behind another lock.
    if key.lock.is_some() && (key.own_commit(START).is_some() || key.owned_by(START)) {
        request.try_one_pc = false;
        request.use_async_commit &= key.owned_by(START);
    }
    Case::new(key, request)
}

fn first_attempt(choices: &mut Choices) -> Case<PrewriteRequest> {
    let key = other_records(choices);
    checked(choices, key)
}

fn late(choices: &mut Choices) -> Case<PrewriteRequest> {
    let key = own_record(choices);
    checked(choices, key)
}

fn behind_a_lock(choices: &mut Choices, records: fn(&mut Choices) -> Key) -> Case<PrewriteRequest> {
    let key = records(choices);
    let key = with_lock(choices, key, &OTHERS[1..]);
    checked(choices, key)
}

fn repeated(choices: &mut Choices) -> Case<PrewriteRequest> {
    let mut key = own_lock(choices);
    // Given code refuses to replace a pessimistic lock above a newer commit.
    if key.lock.as_ref().is_some_and(|lock| lock.kind == Kind::Pessimistic) {
        key.commits.retain(|commit, _| *commit <= START);
    }
    checked(choices, key)
}

/// Returns a prewrite that succeeds, with any fields. It may replace a pessimistic lock.
fn locking(choices: &mut Choices, replaces: bool) -> Case<PrewriteRequest> {
    let value_len = choices.of(&[1, 0, SHORT_VALUE_MAX, SHORT_VALUE_MAX + 1]);
    let mut request = any_request(choices, value_len);
    request.lock_ttl = choices.of(&[TTL, 0, 3 * TTL]);
    request.min_commit_ts = choices.of(&[0, 27, 35]);
    request.txn_size = choices.of(&[0, 1, 3]);
    request.for_update_ts = choices.of(&[if replaces { START } else { 0 }, 25]);
    if let Some(place) = choices.of(&[None, Some(0), Some(1)]) {
        request.mutations.insert(place, put(NEIGHBOUR, &[b'm'; 300]));
    }
    let action = choices.of(&[DoPessimisticCheck, DoConstraintCheck]);
    if request.for_update_ts > 0 {
        request.pessimistic_actions = vec![action.into(); request.mutations.len()];
    }
    let mut key = Key::default();
    if replaces {
        let own = key.add_lock(START, Intent::Pessimistic);
        own.primary = choices.of(&[KEY, ELSEWHERE]).to_vec();
        own.ttl = choices.of(&[TTL, 2 * TTL]);
        own.min_commit = choices.of(&[0, START + 1, COMMIT + 1]);
        own.rollbacks = choices.of::<&[Ts]>(&[&[], &[40], &[22, 40]]).to_vec();
        key.dead = own.rollbacks.iter().copied().collect();
    }
    Case::new(key, request)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#prewrite, since 0.1.19
/// Every prewrite keeps the contracts of `check_optimistic` and `lock`, in every small case.
///
/// The test goes through each kind of lock, short histories, each operation, and short and long
/// values. Each prewrite that changes something is sent twice.
///
/// Hint: the failing case is as simple as the test could make it. So each of its rows and fields
/// may be a condition of the mistake.
fn every_small_prewrite_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [
        Group::Triples(|choices| locking(choices, false)),
        Group::Triples(first_attempt),
        Group::Triples(|choices| behind_a_lock(choices, |_| Key::default())),
        Group::Pairs(|choices| behind_a_lock(choices, other_records)),
        Group::Pairs(repeated),
        Group::Triples(late),
        Group::Pairs(|choices| behind_a_lock(choices, own_record)),
        Group::Triples(|choices| locking(choices, true)),
    ];
    check_all(run, Contract::new(&CHECKS, expected), &groups)
}
