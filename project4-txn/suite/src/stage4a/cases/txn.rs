//! The changes of a transaction depend on its steps, on their keys and arguments, and on the steps
//! before them.

use serde_bytes::ByteBuf;
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::keys::{COMMIT, ELSEWHERE, KEY, NEIGHBOUR, START, make_async};
use crate::harness::cases::{Choices, Group, try_all};
use crate::harness::protocol::{Cf, Change, Step, Txn};
use crate::harness::rows::{Kind, Lock, Write, lock_key, version_key};
use crate::harness::world::{Store, TTL, World};
use crate::stage4a::txn::{row_of, show_changes, show_step};

holes::graded_tests!(Txn);

struct Call {
    steps: Vec<Step>,
    changes: Vec<Change>,
}

/// Returns the change that a step asks for.
fn change_of(step: &Step) -> Change {
    match step {
        Step::PutLock(key, lock) => Change::Put(Cf::Lock, lock_key(key), lock.to_vec()),
        Step::Unlock(key) => Change::Delete(Cf::Lock, lock_key(key)),
        Step::PutValue(key, value) => {
            Change::Put(Cf::Default, version_key(key, START), value.to_vec())
        }
        Step::DeleteValue(key) => Change::Delete(Cf::Default, version_key(key, START)),
        Step::PutWrite(key, at, write) => {
            Change::Put(Cf::Write, version_key(key, *at), write.to_vec())
        }
    }
}

impl Call {
    /// Returns whether the steps of one method take effect, unless a later step changes their row.
    fn takes_effect(&self, is_of_method: fn(&Step) -> bool) -> Option<bool> {
        let mut verdict = None;
        for (at, step) in self.steps.iter().enumerate().filter(|(_, step)| is_of_method(step)) {
            let wanted = change_of(step);
            let is_same_row = |change: &Change| row_of(change) == row_of(&wanted);
            if !self.steps[at + 1..].iter().any(|later| is_same_row(&change_of(later))) {
                let last = self.changes.iter().rfind(|change| is_same_row(change));
                verdict = Some(verdict.unwrap_or(true) && last == Some(&wanted));
            }
        }
        verdict
    }
}

const CHECKS: [Check<Call>; 6] = [
    Check::new("4A.txn", "Writes a lock on `key`, or replaces it.", |call| {
        call.takes_effect(|step| matches!(step, Step::PutLock(..)))
    }),
    Check::new("4A.txn", "Removes the lock of `key`.", |call| {
        call.takes_effect(|step| matches!(step, Step::Unlock(_)))
    }),
    Check::new(
        "4A.txn",
        "Writes this transaction's value of `key`, under its `start_ts`.",
        |call| call.takes_effect(|step| matches!(step, Step::PutValue(..))),
    ),
    Check::new("4A.txn", "Removes this transaction's value of `key`.", |call| {
        call.takes_effect(|step| matches!(step, Step::DeleteValue(_)))
    }),
    Check::new(
        "4A.txn",
        "Writes a record of `key` at `commit_ts`, or replaces the one that is there.",
        |call| call.takes_effect(|step| matches!(step, Step::PutWrite(..))),
    ),
    Check::new(
        "4A.txn",
        "The changes of one transaction, in the order in which they were made. ... Each method \
         changes one column family.",
        |call| {
            // A change that a later one replaces may be left out.
            let mut wanted = call.steps.iter().map(change_of);
            Some(call.changes.iter().all(|change| wanted.any(|step| step == *change)))
        },
    ),
];

fn any_lock(choices: &mut Choices) -> Lock {
    let kind = choices.of(&[Kind::Put, Kind::Delete, Kind::Lock, Kind::Pessimistic]);
    // A rollback writes the lock of another transaction.
    let mut lock = Lock::new(kind, choices.of(&[KEY, ELSEWHERE]), choices.of(&[START, 12]), TTL);
    lock.value =
        choices.of(&[Some("v"), Some(""), None]).filter(|_| kind == Kind::Put).map(Vec::from);
    if choices.flag() {
        make_async(&mut lock);
        lock.rollbacks.push(COMMIT);
    }
    lock
}

/// Returns one step with any arguments.
fn one_step(choices: &mut Choices) -> Vec<Step> {
    let key = choices.of(&[KEY, b"", b"eight..."]).to_vec();
    let lock = any_lock(choices);
    let value = vec![b'v'; choices.of(&[256, 0, 1, 255])];
    let mut write = Write { value: lock.value.clone(), ..Write::new(lock.kind, lock.start) };
    let (mut at, is_marked) = (choices.of(&[COMMIT, START + 1, START]), choices.flag());
    if lock.kind == Kind::Pessimistic {
        write.kind = Kind::Rollback;
        write.value = is_marked.then(|| b"p".to_vec());
        write.start = START;
        at = START;
    } else {
        write.overlapped = is_marked;
        at = at.max(write.start + 1);
    }
    vec![step_of(choices, key, &lock, value, (at, &write))]
}

/// Returns up to three steps, on one key or on two.
fn several_steps(choices: &mut Choices) -> Vec<Step> {
    let mut steps = Vec::new();
    for value in [b"1", b"2", b"3"] {
        let key = choices.of(&[KEY, NEIGHBOUR]).to_vec();
        let (lock, write) = (Lock::put(KEY, START, TTL, value), Write::put(START, value));
        steps.push(step_of(choices, key, &lock, value.repeat(256), (COMMIT, &write)));
    }
    steps.truncate(choices.of(&[2, 3]));
    steps
}

/// Returns a call of any method, with those of the arguments that it needs.
fn step_of(
    choices: &mut Choices,
    key: Vec<u8>,
    lock: &Lock,
    value: Vec<u8>,
    (at, write): (u64, &Write),
) -> Step {
    let steps = [
        Step::PutLock(key.clone(), ByteBuf::from(lock.bytes())),
        Step::Unlock(key.clone()),
        Step::PutValue(key.clone(), ByteBuf::from(value)),
        Step::DeleteValue(key.clone()),
        Step::PutWrite(key, at, ByteBuf::from(write.bytes())),
    ];
    choices.of(&steps.each_ref()).clone()
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes, since 0.1.18
/// Every change of a transaction keeps its contract, in every small case.
///
/// The test goes through each method with each kind of lock, record and value, and through all
/// short sequences of methods.
///
/// Hint: each method appends one change, whatever its arguments and the earlier changes are.
fn every_small_change_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut checks = Checks::new(&CHECKS);
    let groups = [Group::Triples(one_step), Group::Triples(several_steps)];
    let count = try_all(&groups, &mut |steps| {
        store.clear_trace();
        let call = Call { changes: store.steps(START, steps.clone())?, steps };
        checks.judge(&call, || {
            let steps = call.steps.iter().map(show_step).collect::<Vec<_>>().join(", ");
            let wanted: Vec<Change> = call.steps.iter().map(change_of).collect();
            let (seen, wanted) = (show_changes(&call.changes), show_changes(&wanted));
            format!("transaction {START} ({steps}) has the changes [{seen}], not [{wanted}]")
        })
    })?;
    checks.finish(count)
}
