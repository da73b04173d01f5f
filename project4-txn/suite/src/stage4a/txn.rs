//! The changes that `MvccTxn` collects.

use serde_bytes::ByteBuf;
use sim::failure::Outcome;

use crate::harness::protocol::{Cf, Change, Step, Txn};
use crate::harness::rows::{Kind, Lock, Row, Write, lock_key, text, version_key};
use crate::harness::world::{Store, World, wrong};

holes::graded_tests!(Txn);

pub(super) fn show_step(step: &Step) -> String {
    match step {
        Step::PutLock(key, _) => format!("put_lock of {}", text(key)),
        Step::Unlock(key) => format!("unlock of {}", text(key)),
        Step::PutValue(key, _) => format!("put_value of {}", text(key)),
        Step::DeleteValue(key) => format!("delete_value of {}", text(key)),
        Step::PutWrite(key, ts, _) => format!("put_write of {} at {ts}", text(key)),
    }
}

pub(super) fn show_changes(changes: &[Change]) -> String {
    let one = |change: &Change| match change {
        Change::Put(cf, key, value) => format!("put {}", Row::parse(*cf, key, value).show()),
        Change::Delete(cf, key) => format!("delete {cf:?} {}", key.escape_ascii()),
        Change::DeleteRange(cf, ..) => format!("delete a range of {cf:?}"),
    };
    changes.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Returns the column family and the engine key of a change.
pub(super) fn row_of(change: &Change) -> (Cf, &[u8]) {
    let (Change::Put(cf, key, _) | Change::Delete(cf, key) | Change::DeleteRange(cf, key, _)) =
        change;
    (*cf, key)
}

/// Returns the changes that take effect, in order. A solution may leave out the others.
fn without_replaced(changes: &[Change]) -> Vec<&Change> {
    let mut kept: Vec<&Change> = Vec::new();
    for change in changes {
        kept.retain(|earlier| row_of(earlier) != row_of(change));
        kept.push(change);
    }
    kept
}

fn expect(store: &mut Store, start: u64, steps: Vec<Step>, right: &[Change]) -> Outcome {
    let asked = steps.iter().map(show_step).collect::<Vec<_>>().join(", ");
    let seen = store.steps(start, steps)?;
    if without_replaced(&seen) == without_replaced(right) {
        return Ok(());
    }
    let what = format!("the changes of transaction {start} are wrong ({asked})");
    Err(wrong(what, show_changes(right), show_changes(&seen)))
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// A lock is stored in `lock`, under its key without a timestamp.
///
/// So a key can have only one lock, and every transaction finds it.
///
/// Hint: use `key::lock_key` and `Lock::to_bytes`.
fn a_lock_is_stored_under_its_key_alone(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut lock = Lock::put(b"first", 10, 3_000, b"v");
    lock.min_commit = 12;
    lock.secondaries = Some(vec![b"b".to_vec(), b"c".to_vec()]);
    lock.rollbacks = vec![11];
    for lock in [Lock::new(Kind::Pessimistic, b"k", 10, 1), lock] {
        let steps = vec![Step::PutLock(b"k".to_vec(), ByteBuf::from(lock.bytes()))];
        expect(&mut store, 10, steps, &[Change::Put(Cf::Lock, lock_key(b"k"), lock.bytes())])?;
    }
    Ok(())
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// `unlock` deletes the row that `put_lock` has written.
fn unlocking_removes_the_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let right = [Change::Delete(Cf::Lock, lock_key(b"apple"))];
    expect(&mut store, 42, vec![Step::Unlock(b"apple".to_vec())], &right)
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// A value is stored in `default`, under its key and the `start_ts` of its transaction.
///
/// The commit timestamp is not yet known when the value is written.
///
/// Hint: use `key::version_key` with `self.start_ts`.
fn a_value_is_stored_under_its_start_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let value = vec![7; 300];
    let right = [Change::Put(Cf::Default, version_key(b"key", 453_325_345), value.clone())];
    let steps = vec![Step::PutValue(b"key".to_vec(), ByteBuf::from(value))];
    expect(&mut store, 453_325_345, steps, &right)
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// `delete_value` removes the value of its own transaction and no other.
///
/// A rollback uses it to remove the value that the prewrite has written.
fn a_value_can_be_deleted(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let right = [Change::Delete(Cf::Default, version_key(b"apple", 63_454_245))];
    expect(&mut store, 63_454_245, vec![Step::DeleteValue(b"apple".to_vec())], &right)
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// A record is stored in `write`, under its key and its *commit* timestamp.
///
/// Readers compare their own timestamp with this one.
///
/// Hint: use `key::version_key` with the timestamp from the argument, not with `self.start_ts`.
fn a_record_is_stored_under_its_commit_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for write in
        [Write::put(10, b"v"), Write::new(Kind::Delete, 10), Write::new(Kind::Rollback, 10)]
    {
        let at = if write.kind == Kind::Rollback { 10 } else { 15 };
        let steps = vec![Step::PutWrite(b"k".to_vec(), at, ByteBuf::from(write.bytes()))];
        let right = [Change::Put(Cf::Write, version_key(b"k", at), write.bytes())];
        expect(&mut store, 10, steps, &right)?;
    }
    Ok(())
}

// graded: 4A after 4A.txn, chapter-4a.md#what-a-transaction-writes
/// Changes are written as one batch, in the order in which they were made.
///
/// If two changes affect the same key, the later one takes effect.
///
/// Hint: append them to a list.
fn changes_keep_their_order(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock::put(b"k", 10, 3_000, b"v").bytes();
    let steps = vec![
        Step::PutLock(b"k".to_vec(), ByteBuf::from(lock.clone())),
        Step::PutValue(b"k".to_vec(), ByteBuf::from(b"v".to_vec())),
        Step::Unlock(b"k".to_vec()),
    ];
    let right = [
        Change::Put(Cf::Lock, lock_key(b"k"), lock),
        Change::Put(Cf::Default, version_key(b"k", 10), b"v".to_vec()),
        Change::Delete(Cf::Lock, lock_key(b"k")),
    ];
    expect(&mut store, 10, steps, &right)
}
