//! The record of a given transaction, and the newest commit of a key.

use sim::failure::Outcome;

use super::read::{expect, record};
use crate::harness::protocol::{Fact, Question, Txn};
use crate::harness::rows::{Kind, Row, Write};
use crate::harness::world::{Store, World, committed, deleted, rolled_back};

holes::graded_tests!(Txn);

// graded: 4A after 4A.find_record, chapter-4a.md#what-is-on-record
/// A transaction's commit record is found by its `start_ts`.
///
/// A retried request must find out whether its transaction has already ended. The record's value
/// contains the `start_ts`. Its key contains the `commit_ts`, which the caller does not know.
///
/// Hint: search from the newest record downwards. Below the `start_ts` there are no records of this
/// transaction.
fn a_transactions_commit_is_found_by_its_start(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"k", 40, 42, b"a"),
        committed(b"k", 30, 52, b"b"),
        deleted(b"k", 60, 62),
        committed(b"j", 41, 43, b"other key"),
    ])?;
    let a = record(42, &Write::put(40, b"a"));
    let b = record(52, &Write::put(30, b"b"));
    let gone = record(62, &Write::new(Kind::Delete, 60));
    for (start, right) in [
        (40, &a),
        (30, &b),
        (60, &gone),
        (41, &Fact::Nothing),
        (42, &Fact::Nothing),
        (52, &Fact::Nothing),
        (70, &Fact::Nothing),
        (1, &Fact::Nothing),
    ] {
        let why = "40 committed at 42, 30 at 52, 60 at 62";
        expect(&mut store, b"k", Question::Record(start), right, why)?;
    }
    Ok(())
}

// graded: 4A after 4A.find_record, chapter-4a.md#what-is-on-record
/// A transaction's rollback is found at its own `start_ts`, even below later commits.
fn a_transactions_rollback_is_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([rolled_back(b"k", 20), committed(b"k", 25, 30, b"v"), rolled_back(b"k", 40)])?;
    for (start, right) in
        [(20, Fact::RolledBack), (40, Fact::RolledBack), (19, Fact::Nothing), (21, Fact::Nothing)]
    {
        expect(&mut store, b"k", Question::Record(start), &right, "20 and 40 were rolled back")?;
    }
    Ok(())
}

// graded: 4A after 4A.find_record, since 0.1.16, chapter-4a.md#what-is-on-record
/// A record of kind Lock shows that its transaction has committed.
///
/// Readers skip such a record, because it changes no value. `find_record` must not skip it.
fn a_lock_record_is_the_commit_of_its_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let write = Write::new(Kind::Lock, 20);
    store.load([Row::Write(b"k".to_vec(), 25, write.clone())])?;
    let why = "20 has committed at 25, without a change of the value";
    expect(&mut store, b"k", Question::Record(20), &record(25, &write), why)
}

// graded: 4A after 4A.find_record, chapter-4a.md#overlapped-rollbacks
/// A rollback is found even if another transaction has committed at the same timestamp.
///
/// Two records cannot have the same key and timestamp. If transaction 50 is rolled back on a key
/// where another transaction has committed at exactly 50, the commit record gets a flag instead.
///
/// Hint: check `Write::has_overlapped_rollback`. It refers to the transaction that *started* at the
/// record's commit timestamp.
fn an_overlapped_rollback_is_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let flagged = Write { overlapped: true, ..Write::put(10, b"v") };
    store.load([
        Row::Write(b"k".to_vec(), 50, flagged.clone()),
        committed(b"plain", 10, 50, b"v"),
        committed(b"k", 60, 70, b"later"),
    ])?;
    let why = "10 committed at 50, and 50 was rolled back";
    expect(&mut store, b"k", Question::Record(50), &Fact::RolledBack, why)?;
    expect(&mut store, b"k", Question::Record(10), &record(50, &flagged), why)?;
    let why = "10 committed at 50, and 50 has no record here";
    expect(&mut store, b"plain", Question::Record(50), &Fact::Nothing, why)
}

// graded: 4A after 4A.find_record, chapter-4a.md#what-is-on-record
/// `newest_commit` finds the newest commit of a key, even if it is later than the caller's start.
///
/// Such a commit is a conflict for a writer, so the writer must see it.
///
/// Hint: search from `TimeStamp::MAX`, not from a transaction's timestamp.
fn the_newest_commit_is_found_from_any_start_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let question = Question::NewestCommit;
    expect(&mut store, b"k", question, &Fact::Nothing, "there is no record")?;
    store.load([committed(b"k", 40, 42, b"a"), committed(b"k", 50, 52, b"b")])?;
    expect(&mut store, b"k", question, &record(52, &Write::put(50, b"b")), "52 is the newest")?;
    expect(&mut store, b"j", question, &Fact::Nothing, "this key has none")?;
    store.load([deleted(b"k", 53, 54)])?;
    let gone = record(54, &Write::new(Kind::Delete, 53));
    expect(&mut store, b"k", question, &gone, "a deletion is a commit")?;
    let lock = Write::new(Kind::Lock, u64::MAX - 2);
    store.load([Row::Write(b"k".to_vec(), u64::MAX - 1, lock.clone())])?;
    let right = record(u64::MAX - 1, &lock);
    expect(&mut store, b"k", question, &right, "a record of kind Lock is a commit")
}

// graded: 4A after 4A.find_record, chapter-4a.md#what-is-on-record
/// `newest_commit` skips rollbacks.
///
/// A rolled-back transaction has written nothing, so it cannot conflict with another one.
fn the_newest_commit_is_not_a_rollback(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([rolled_back(b"k", 60), rolled_back(b"k", 70)])?;
    let question = Question::NewestCommit;
    expect(&mut store, b"k", question, &Fact::Nothing, "there are rollbacks only")?;
    store.load([committed(b"k", 50, 52, b"b")])?;
    let right = record(52, &Write::put(50, b"b"));
    expect(&mut store, b"k", question, &right, "above it, there are only rollbacks")
}

// graded: 4A after 4A.find_record, since 0.1.4, chapter-4a.md#overlapped-rollbacks
/// The flag for an overlapped rollback applies only to the transaction that started at the record's
/// commit timestamp.
fn an_overlapped_rollback_belongs_to_one_transaction(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let flagged = Write { overlapped: true, ..Write::put(10, b"v") };
    store.load([Row::Write(b"k".to_vec(), 50, flagged.clone())])?;
    let why = "10 committed at 50, and only 50 was rolled back";
    for start in [49, 51] {
        expect(&mut store, b"k", Question::Record(start), &Fact::Nothing, why)?;
    }
    expect(&mut store, b"k", Question::NewestCommit, &record(50, &flagged), why)
}
