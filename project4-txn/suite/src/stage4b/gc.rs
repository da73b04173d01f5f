//! Tests of `KvGC`, `KvDeleteRange` and `UnsafeDestroyRange`.

use proto::kvrpcpb::{
    BatchGetRequest, Context, DeleteRangeRequest, GcRequest, GetRequest, KvPair,
    UnsafeDestroyRangeRequest,
};
use sim::failure::{Failure, Outcome};

use super::get::show;
use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Row, Write, show_rows, text};
use crate::harness::world::{
    Brief, Store, World, committed, deleted, expect_rows, get, locked, prewrite, put, rolled_back,
    scan, wrong,
};

holes::graded_tests!(Txn);

fn gc(safe_point: u64) -> GcRequest {
    GcRequest { safe_point, ..Default::default() }
}

// graded: 4B after 4B.execute, chapter-4b.md#garbage
/// A collection removes exactly the rows that no read at or above the safe point needs.
///
/// For each key, the newest version at or below the safe point is the oldest one that can still be
/// read. Older versions are removed with their values. If that newest version is a deletion, it is
/// removed, too. So are rollbacks and records of kind Lock up to the safe point. All rows above the
/// safe point stay.
fn gc_removes_exactly_the_invisible_rows(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let stay = [
        committed(b"k", 40, 45, b"visible at 50"),
        rolled_back(b"k", 60),
        committed(b"k", 70, 75, b"newer"),
        deleted(b"d", 70, 75),
        committed(b"d", 51, 55, b"visible at 55"),
        locked(b"l", b"l", 80, b"new"),
        committed(b"l", 10, 15, b"v"),
    ];
    store.load(stay.clone())?;
    store.load([
        rolled_back(b"k", 47),
        Row::Write(b"k".to_vec(), 20, Write::new(Kind::Put, 12)),
        Row::Value(b"k".to_vec(), 12, vec![1; 300]),
        deleted(b"d", 40, 45),
        committed(b"d", 30, 35, b"hidden by 45"),
        rolled_back(b"only a rollback", 20),
        Row::Write(b"l".to_vec(), 50, Write::new(Kind::Lock, 49)),
    ])?;
    store.call(&gc(50))?;
    expect_rows(&mut store, "after a collection up to 50", &stay)?;
    store.call(&gc(50))?;
    expect_rows(&mut store, "after the same collection again", &stay)
}

// graded: 4B after 4B.execute, seeds 4, chapter-4b.md#garbage
/// A collection does not change the result of any read at or above the safe point.
fn no_visible_version_is_ever_collected(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..6 {
        store.anew()?;
        let keys: [&[u8]; 4] = [b"a", b"a\x00", b"b", b"c"];
        for key in keys {
            let mut ts = 0;
            while ts < 20 {
                let start = ts + 1 + store.rng().below(3) as u64;
                ts = start + 1 + store.rng().below(2) as u64;
                let row = match store.rng().below(5) {
                    0 => deleted(key, start, ts),
                    1 => {
                        ts = start;
                        rolled_back(key, start)
                    }
                    2 => {
                        store.load([Row::Value(key.to_vec(), start, vec![3; 300])])?;
                        Row::Write(key.to_vec(), ts, Write::new(Kind::Put, start))
                    }
                    3 => Row::Write(key.to_vec(), ts, Write::new(Kind::Lock, start)),
                    _ => committed(key, start, ts, format!("v{ts}").as_bytes()),
                };
                store.load([row])?;
            }
        }
        let safe_point = 1 + store.rng().below(20) as u64;
        let mut before = Vec::new();
        for key in keys {
            for at in safe_point..24 {
                before.push((key, at, store.call(&get(key, at))?));
            }
        }
        let mut rows = store.rows()?;
        store.call(&gc(safe_point))?;
        for (key, at, right) in before {
            let seen = store.call(&get(key, at))?;
            if seen != right {
                store.blame(key);
                rows.retain(|row| row.key() == key);
                let (right, seen) = (show(&right, &rows), show(&seen, &rows));
                return Err(Failure::broke(
                    format!("a collection up to {safe_point} changed {} at {at}", text(key)),
                    format!("before it, the read returned {right}, from {}", show_rows(&rows)),
                    format!("after it, the read returns {seen}"),
                ));
            }
        }
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#garbage
/// A prewrite is refused if its transaction started at or below the safe point.
///
/// The record of its rollback may have been collected. Then the store could not see that the
/// transaction is dead.
fn a_transaction_older_than_the_safe_point_is_refused(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([rolled_back(b"k", 40)])?;
    store.call(&gc(50))?;
    for start in [40, 50] {
        let response = store.call(&prewrite(start, &[put(b"k", b"v")]))?;
        if response.errors.is_empty() {
            let what = format!("a prewrite of {start}, after a collection up to 50");
            return Err(wrong(what, "an error", "no error"));
        }
    }
    let response = store.call(&prewrite(51, &[put(b"k", b"v")]))?;
    crate::harness::world::expect_ok("a prewrite of 51", &response.errors)
}

// graded: 4B after 4B.execute, chapter-4b.md#garbage
/// A read below the safe point is refused.
///
/// Versions may be missing there, so "not found" could be a wrong answer. Official clients look for
/// this error in `error` of a KvGet, and in a pair of a KvBatchGet or a KvScan.
fn a_read_below_the_safe_point_is_refused(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 10, 15, b"old"), committed(b"k", 20, 25, b"new")])?;
    store.call(&gc(30))?;
    let batch =
        BatchGetRequest { keys: vec![b"k".to_vec().into()], version: 29, ..Default::default() };
    let in_pairs = |pairs: &[KvPair]| {
        pairs.iter().find_map(|pair| pair.error.clone()).unwrap_or_default().abort
    };
    let answers = [
        ("KvGet", store.call(&get(b"k", 29))?.error.unwrap_or_default().abort),
        ("KvBatchGet", in_pairs(&store.call(&batch)?.pairs)),
        ("KvScan", in_pairs(&store.call(&scan(b"", 10, 29))?.pairs)),
    ];
    for (call, abort) in answers {
        if abort.is_empty() {
            let what = format!("a {call} at 29, after a collection of garbage up to 30");
            return Err(wrong(what, "an abort", "no error, as if the key had no value"));
        }
    }
    for at in [30, u64::MAX] {
        let got = store.call(&get(b"k", at))?;
        if got.value != b"new"[..] {
            let what = format!("a KvGet at {at}, after a collection of garbage up to 30");
            return Err(wrong(what, "new", got.brief()));
        }
    }
    Ok(())
}

// graded: 4B after 4B.get, chapter-4b.md#garbage
/// A new leader serves no reads until it has heard from the scheduler.
///
/// The previous leader may have collected garbage up to a safe point that the new one does not
/// know.
fn a_new_leader_reads_after_it_has_caught_up(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 10, 15, b"v")])?;
    let context = Some(Context { region_id: 7, ..Default::default() });
    let here = GetRequest { context, ..get(b"k", 20) };
    store.unsync(7, 1)?;
    let waiting = store.begin_one(&here)?;
    if let Some(answer) = store.poll(&waiting)? {
        let what = "a read from a new leader that has not heard from the scheduler";
        return Err(wrong(what, "a read waits", answer.brief()));
    }
    store.sync(7, 1, 30)?;
    match store.poll(&waiting)? {
        Some(answer) if answer.value == b"v"[..] => {}
        other => {
            return Err(wrong("the leader is ready", "the read finds v", other.brief()));
        }
    }
    store.unsync(7, 2)?;
    let waiting = store.begin_one(&here)?;
    store.pass(1_000)?;
    match store.poll(&waiting)? {
        Some(answer) if answer.region_error.is_some() => Ok(()),
        other => Err(wrong("a read after a 1 s wait", "a region error", other.brief())),
    }
}

// graded: 4B after 4B.blocks, chapter-4b.md#garbage
/// A deleted range loses all locks, records and values of its keys, and no others.
///
/// An empty end means that the range has no upper bound.
fn a_deleted_range_is_gone_with_all_its_versions(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let all = |key: &[u8]| {
        [
            committed(key, 5, 10, b"v"),
            Row::Value(key.to_vec(), 20, vec![1; 300]),
            locked(key, key, 20, b"w"),
        ]
    };
    let keys: [&[u8]; 5] = [b"a", b"b", b"b\xff\xff\xff\xff\xff\xff\xff\xff", b"c", b"d"];
    for key in keys {
        store.load(all(key))?;
    }
    store.call(&DeleteRangeRequest {
        start_key: b"b".to_vec().into(),
        end_key: b"c".to_vec().into(),
        ..Default::default()
    })?;
    let left: Vec<Row> = [b"a", b"c", b"d"].iter().flat_map(|key| all(&key[..])).collect();
    expect_rows(&mut store, "after deleting b to c", &left)?;
    store.call(&UnsafeDestroyRangeRequest {
        start_key: b"c".to_vec().into(),
        ..Default::default()
    })?;
    expect_rows(&mut store, "after destroying all from c on", &all(b"a"))?;
    for (key, found) in [(&b"a"[..], true), (b"b", false), (b"c", false)] {
        let got = store.call(&get(key, 15))?;
        if got.not_found == found || got.error.is_some() {
            let what = format!("a read of {} after both", text(key));
            return Err(wrong(what, if found { "v" } else { "not found" }, got.brief()));
        }
    }
    Ok(())
}
