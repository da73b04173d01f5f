//! Reading locks, records and values.

use serde_bytes::ByteBuf;
use sim::failure::Outcome;

use crate::harness::protocol::{Fact, Question, Txn};
use crate::harness::rows::{Kind, Lock, Row, Write, show_fact, text};
use crate::harness::world::{Store, World, committed, deleted, locked, rolled_back, wrong};

holes::graded_tests!(Txn);

pub(super) fn expect(
    store: &mut Store,
    key: &[u8],
    question: Question,
    right: &Fact,
    why: &str,
) -> Outcome {
    let seen = store.ask(key, question)?;
    if seen == *right {
        return Ok(());
    }
    let what = format!("{question:?} of {} is wrong: {why}", text(key));
    let rows = store.blame(key);
    Err(wrong(what, show_fact(question, right, &rows), show_fact(question, &seen, &rows)))
}

pub(super) fn record(ts: u64, write: &Write) -> Fact {
    Fact::Write(ts, ByteBuf::from(write.bytes()))
}

fn value(value: &[u8]) -> Fact {
    Fact::Bytes(ByteBuf::from(value.to_vec()))
}

// graded: 4A after 4A.seek_write, chapter-4a.md#versions-over-time
/// A reader finds the lock of a key, no matter which transaction holds it.
///
/// It never returns the lock of another key.
fn the_lock_of_a_key_is_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"primary", 10, b"v"), locked(b"kk", b"primary", 11, b"w")])?;
    let right = Fact::Bytes(ByteBuf::from(Lock::put(b"primary", 10, 3_000, b"v").bytes()));
    expect(&mut store, b"k", Question::Lock, &right, "transaction 10 holds it")?;
    expect(&mut store, b"kkk", Question::Lock, &Fact::Nothing, "only shorter keys are locked")
}

// graded: 4A after 4A.seek_write, chapter-4a.md#finding-a-record
/// `seek_write` finds the newest record that was committed at or before its timestamp, of any kind.
///
/// Hint: open a range from `(key, ts)` to the end of the key's versions, and take one step.
fn a_seek_finds_the_newest_record_that_is_not_too_new(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 10, 15, b"a"), deleted(b"k", 20, 25), rolled_back(b"k", 30)])?;
    let put = record(15, &Write::put(10, b"a"));
    let gone = record(25, &Write::new(Kind::Delete, 20));
    let rolled = record(30, &Write::new(Kind::Rollback, 30));
    for (ts, right) in [
        (14, &Fact::Nothing),
        (15, &put),
        (24, &put),
        (25, &gone),
        (29, &gone),
        (30, &rolled),
        (u64::MAX, &rolled),
    ] {
        expect(
            &mut store,
            b"k",
            Question::SeekWrite(ts),
            right,
            "there are records at 15, 25, 30",
        )?;
    }
    Ok(())
}

// graded: 4A after 4A.seek_write, chapter-4a.md#finding-a-record
/// A seek never finds the record of another key.
///
/// Hint: the range needs an upper bound at the end of the key's versions.
fn a_seek_stays_with_its_key(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 1, 2, b"v"),
        committed(b"c", 1, 2, b"v"),
        committed(b"a\x00", 90, 95, b"v"),
    ])?;
    for key in [&b"b"[..], b"", b"a\xff"] {
        let question = Question::SeekWrite(u64::MAX);
        expect(&mut store, key, question, &Fact::Nothing, "it has no record, its neighbours have")?;
    }
    let question = Question::SeekWrite(1);
    expect(&mut store, b"a", question, &Fact::Nothing, "its only record is from 2")
}

// graded: 4A after 4A.get_value, chapter-4a.md#versions-over-time
/// A version is visible from the timestamp of its *commit* on.
///
/// The timestamp at which it was written does not matter. At that time, the transaction could still
/// fail.
fn a_value_is_found_by_the_time_of_its_commit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 40, 42, b"v")])?;
    for (ts, right) in [(41, Fact::Nothing), (42, value(b"v")), (43, value(b"v"))] {
        expect(&mut store, b"k", Question::Value(ts), &right, "it was committed at 42")?;
    }
    Ok(())
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A key that was never written has no value, whatever its neighbours hold.
fn an_absent_key_has_no_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"pear", 40, 42, b"v")])?;
    for key in [&b"peas"[..], b"pea", b"pear\x00"] {
        expect(&mut store, key, Question::Value(43), &Fact::Nothing, "only pear is there")?;
    }
    Ok(())
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A reader sees the newest version whose commit is not later than the read.
///
/// A version whose transaction *started* before the read but committed after it is too new.
fn a_reader_sees_the_newest_version_before_it(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 40, 42, b"old"), committed(b"k", 50, 52, b"new")])?;
    for (ts, right) in [(42, "old"), (50, "old"), (51, "old"), (52, "new"), (u64::MAX, "new")] {
        let why = "there are versions committed at 42 and 52";
        expect(&mut store, b"k", Question::Value(ts), &value(right.as_bytes()), why)?;
    }
    Ok(())
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A deletion is a version: reads at or after its commit find nothing, and earlier reads find the
/// old value.
fn a_deleted_key_has_no_value_until_it_is_written_again(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"k", 40, 42, b"old"),
        deleted(b"k", 50, 52),
        committed(b"k", 60, 62, b"new"),
    ])?;
    for (ts, right) in
        [(51, value(b"old")), (52, Fact::Nothing), (61, Fact::Nothing), (62, value(b"new"))]
    {
        expect(&mut store, b"k", Question::Value(ts), &right, "it is deleted from 52 to 62")?;
    }
    Ok(())
}

// graded: 4A after 4A.get_value, chapter-4a.md#the-naive-version-that-fails
/// The record of a rollback does not change what readers see.
///
/// It says that a transaction did *not* happen, so a reader continues with the record below it. A
/// reader that takes it for a deletion loses the value of every key on which a transaction was
/// rolled back.
///
/// Hint: continue below the record until you find a Put or a Delete.
fn a_rollback_hides_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b"v"), rolled_back(b"k", 20), rolled_back(b"k", 21)])?;
    for ts in [10, 20, 30] {
        expect(
            &mut store,
            b"k",
            Question::Value(ts),
            &value(b"v"),
            "only 20 and 21 were rolled back",
        )?;
    }
    store.load([rolled_back(b"fresh", 20)])?;
    expect(&mut store, b"fresh", Question::Value(30), &Fact::Nothing, "nothing was ever committed")
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A record of kind Lock does not change what readers see.
///
/// A transaction leaves such a record if it locked the key only to keep other writers out. The
/// record has no value.
fn a_lock_record_hides_nothing(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Row::Write(b"k".to_vec(), 25, Write::new(Kind::Lock, 20));
    store.load([committed(b"k", 5, 10, b"v"), lock])?;
    expect(&mut store, b"k", Question::Value(30), &value(b"v"), "the record at 25 changes nothing")
}

// graded: 4A after 4A.get_value, since 0.1.16, chapter-4a.md#values
/// `seek_change` returns the newest Put or Delete, with the timestamp of its commit.
///
/// A deletion is a change, too. Only `get_value` turns it into "no value".
fn a_change_is_a_put_or_a_delete(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 10, 15, b"v"), deleted(b"k", 20, 25), rolled_back(b"k", 30)])?;
    let (put, gone) =
        (record(15, &Write::put(10, b"v")), record(25, &Write::new(Kind::Delete, 20)));
    for (ts, right) in [(14, &Fact::Nothing), (24, &put), (29, &gone), (40, &gone)] {
        let why = "it was set at 15 and deleted at 25";
        expect(&mut store, b"k", Question::SeekChange(ts), right, why)?;
    }
    Ok(())
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A key that was set to the empty value has a value.
///
/// Hint: the record's kind decides whether there is a value, not the value's length.
fn an_empty_value_is_a_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b"v"), committed(b"k", 15, 20, b"")])?;
    expect(&mut store, b"k", Question::Value(30), &value(b""), "it was set to the empty value")
}

// graded: 4A after 4A.get_value, chapter-4a.md#values
/// A value over 255 bytes is stored in `default`, under the key and its transaction's *start*
/// timestamp.
///
/// The record holds that timestamp. The record itself is stored under the commit timestamp.
fn a_long_value_is_found_under_its_start_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let (old, new) = (vec![1; 300], vec![2; 256]);
    store.load([
        Row::Value(b"k".to_vec(), 10, old.clone()),
        Row::Write(b"k".to_vec(), 20, Write::new(Kind::Put, 10)),
        // A value of a transaction that started at this commit timestamp and has not committed.
        Row::Value(b"k".to_vec(), 20, vec![3; 300]),
        Row::Value(b"k".to_vec(), 25, new.clone()),
        Row::Write(b"k".to_vec(), 30, Write::new(Kind::Put, 25)),
    ])?;
    expect(&mut store, b"k", Question::Value(29), &value(&old), "it was written at 10")?;
    expect(&mut store, b"k", Question::Value(30), &value(&new), "it was written at 25")
}

// graded: 4A after 4A.get_value, since 0.1.16, chapter-4a.md#values
/// A long value is the one that its record points to, even if `default` has a newer one.
///
/// A row of `default` is written before its transaction commits, so it may never be committed. Here
/// a pessimistic transaction that started at 15 has prewritten the key after the commit at 20.
///
/// Hint: do not search in `default`. The record's `start_ts` gives you the exact engine key.
fn an_uncommitted_long_value_is_not_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { for_update: 25, ..Lock::new(Kind::Put, b"k", 15, 3_000) };
    store.load([
        Row::Value(b"k".to_vec(), 10, vec![1; 300]),
        Row::Write(b"k".to_vec(), 20, Write::new(Kind::Put, 10)),
        Row::Value(b"k".to_vec(), 15, vec![2; 300]),
        Row::Lock(b"k".to_vec(), lock),
    ])?;
    let why = "10 has committed at 20, and 15 has not committed";
    expect(&mut store, b"k", Question::Value(30), &value(&[1; 300]), why)
}

// graded: 4A after 4A.get_value, since 0.1.4, chapter-4a.md#values
/// Only the kind of a record decides whether it changes the key.
///
/// A protected rollback has a mark in `short_value`, but it is not a value. A commit with
/// `has_overlapped_rollback` is still a commit.
fn only_the_kind_of_a_record_decides_what_a_reader_sees(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let flagged = Write { overlapped: true, ..Write::put(5, b"v") };
    store.load([Row::Write(b"k".to_vec(), 10, flagged)])?;
    let why = "the record at 10 is a Put, with the flag for an overlapped rollback";
    expect(&mut store, b"k", Question::Value(30), &value(b"v"), why)?;
    let protected = Write { value: Some(b"p".to_vec()), ..Write::new(Kind::Rollback, 20) };
    store.load([Row::Write(b"k".to_vec(), 20, protected)])?;
    let why = "the record at 20 is a Rollback, with a mark in its short value";
    expect(&mut store, b"k", Question::Value(30), &value(b"v"), why)
}
