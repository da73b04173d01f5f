//! Tests of `KvScan`.

use proto::kvrpcpb::{Context, ScanRequest, ScanResponse};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write, text};
use crate::harness::world::{
    Store, TTL, World, committed, deleted, locked, rolled_back, scan, show_error, wrong,
};

holes::graded_tests!(Txn);

fn shown(response: &ScanResponse) -> Vec<String> {
    let pair = |pair: &proto::kvrpcpb::KvPair| match &pair.error {
        Some(error) => show_error(Some(error)),
        None if pair.value.len() > 20 => format!("{}={} bytes", text(&pair.key), pair.value.len()),
        None => format!("{}={}", text(&pair.key), pair.value.escape_ascii()),
    };
    response.pairs.iter().map(pair).collect()
}

fn expect(store: &mut Store, request: &ScanRequest, right: &[&str], why: &str) -> Outcome {
    let response = store.call(request)?;
    let seen = shown(&response);
    if seen == right {
        return Ok(());
    }
    // The test's own reason is about the expected keys, and would hide this mistake.
    let repeats = response.pairs.windows(2).any(|pairs| pairs[0].key == pairs[1].key);
    let why = if repeats { "it returns a key twice" } else { why };
    let first = first_wrong_key(&store.rows()?, right, &seen, request.reverse);
    let place = first.map_or(String::new(), |key| {
        store.blame(&key);
        format!(" at the key {}", text(&key))
    });
    let way = if request.reverse { "down " } else { "" };
    let what = format!(
        "a scan {way}from {} to {} at {}, limit {}, is wrong{place}: {why}",
        text(&request.start_key),
        text(&request.end_key),
        request.version,
        request.limit
    );
    Err(wrong(what, format!("[{}]", right.join(", ")), format!("[{}]", seen.join(", "))))
}

/// Returns the first key, in the direction of the scan, whose pair is missing, surplus or wrong.
fn first_wrong_key(
    rows: &[Row],
    right: &[&str],
    seen: &[String],
    reverse: bool,
) -> Option<Vec<u8>> {
    let at = right.iter().zip(seen).take_while(|(right, seen)| right == seen).count();
    let pairs = [right.get(at).copied(), seen.get(at).map(String::as_str)];
    let keys = rows.iter().map(Row::key).filter(|key| {
        let starts = [format!("{}=", text(key)), format!("locked: {} by", text(key))];
        pairs.iter().flatten().any(|pair| starts.iter().any(|start| pair.starts_with(start)))
    });
    let first = if reverse { keys.max() } else { keys.min() };
    first.map(<[u8]>::to_vec)
}

/// Loads keys, some of which are prefixes of others. Some versions were committed before 100, some
/// after.
fn fill(store: &mut Store) -> Outcome {
    store.load([
        committed(b"a", 80, 99, b"1"),
        committed(b"a\x00", 80, 99, b"2"),
        committed(b"b", 80, 99, b"3"),
        committed(b"b", 110, 116, b"new"),
        committed(b"late", 97, 101, b"4"),
        Row::Value(b"long".to_vec(), 80, vec![7; 300]),
        Row::Write(b"long".to_vec(), 99, Write::new(Kind::Put, 80)),
        committed(b"z", 80, 99, b""),
    ])
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan returns all keys that have a value at its timestamp, in key order.
fn a_scan_returns_the_visible_keys_in_order(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    expect(&mut store, &scan(b"", 100, 100), &[], "the store is empty")?;
    fill(&mut store)?;
    let at_100 = ["a=1", "a\\x00=2", "b=3", "long=300 bytes", "z="];
    expect(&mut store, &scan(b"", 100, 100), &at_100, "these were committed up to 100")?;
    let at_200 = ["a=1", "a\\x00=2", "b=new", "late=4", "long=300 bytes", "z="];
    expect(&mut store, &scan(b"", 100, 200), &at_200, "late came at 101, a new b at 116")?;
    expect(&mut store, &scan(b"", 100, 98), &[], "nothing was committed before 99")?;
    expect(&mut store, &scan(b"zz", 100, 200), &[], "it starts after the last key")
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan returns at most `limit` pairs.
///
/// Keys without a visible value do not count. A limit of 0 returns no pairs.
fn a_scan_respects_its_limit(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    store.load([deleted(b"a\x00\x00", 80, 99), rolled_back(b"aa", 90)])?;
    let all = ["a=1", "a\\x00=2", "b=3", "long=300 bytes", "z="];
    for limit in [0, 1, 2, 3, 4, 5, 6, u32::MAX] {
        let right = &all[..all.len().min(limit as usize)];
        expect(&mut store, &scan(b"", limit, 100), right, "five keys have a value at 100")?;
    }
    Ok(())
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan includes its start key and excludes its end key.
fn the_start_is_in_and_the_end_is_out(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    for (start, end, right) in [
        (&b"b"[..], &b"long"[..], &["b=3"][..]),
        (b"a", b"b", &["a=1", "a\\x00=2"]),
        (b"a\x00", b"a\x01", &["a\\x00=2"]),
        (b"a\x00\x00", b"z", &["b=3", "long=300 bytes"]),
        (b"b", b"b", &[]),
        (b"z", b"a", &[]),
    ] {
        let request = ScanRequest { end_key: end.to_vec().into(), ..scan(start, 100, 100) };
        expect(&mut store, &request, right, "the start is in, the end is out")?;
    }
    Ok(())
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan omits a key that is deleted at its timestamp.
///
/// Scans before the deletion and after the next version still return the key.
fn a_deleted_key_is_left_out(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 1, 2, b"x"),
        committed(b"k", 80, 99, b"old"),
        deleted(b"k", 97, 101),
        committed(b"k", 110, 116, b"new"),
        committed(b"z", 1, 2, b"y"),
    ])?;
    expect(&mut store, &scan(b"", 9, 100), &["a=x", "k=old", "z=y"], "k is deleted at 101")?;
    expect(&mut store, &scan(b"", 9, 105), &["a=x", "z=y"], "k is deleted from 101 to 116")?;
    expect(&mut store, &scan(b"", 9, 120), &["a=x", "k=new", "z=y"], "k is there again at 116")
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan looks past records of kind Rollback and Lock, as a single read does.
fn a_scan_skips_rollback_and_lock_records(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 5, 10, b"1"),
        rolled_back(b"a", 20),
        committed(b"b", 5, 10, b"2"),
        Row::Write(b"b".to_vec(), 25, Write::new(Kind::Lock, 20)),
        rolled_back(b"b", 26),
        rolled_back(b"c", 20),
        committed(b"d", 5, 10, b"4"),
    ])?;
    let why = "above 10, there are only records of kind Rollback and Lock";
    expect(&mut store, &scan(b"", 9, 30), &["a=1", "b=2", "d=4"], why)
}

// graded: 4C after 4C.scan, since 0.1.27, chapter-4c.md#scans
/// A reverse scan returns each key once, from the largest to the smallest.
///
/// Hint: a reverse cursor seeks to the last row at or before its target. Which engine key sorts
/// before all versions of a key?
fn a_reverse_scan_returns_each_key_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 5, 10, b"1"),
        committed(b"b", 5, 10, b"old"),
        committed(b"b", 15, 20, b"2"),
    ])?;
    let request = ScanRequest { reverse: true, ..scan(b"", 4, 30) };
    expect(&mut store, &request, &["b=2", "a=1"], "it has no bounds, and both keys have a value")
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A reverse scan starts below `start_key` and ends with `end_key`.
///
/// Here `start_key` is the upper bound, which is excluded, and `end_key` the lower one, which is
/// included. An empty upper bound means no bound.
fn a_reverse_scan_goes_down_from_its_upper_bound(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    for (start, end, limit, right) in [
        (&b""[..], &b""[..], 9, &["z=", "long=300 bytes", "b=3", "a\\x00=2", "a=1"][..]),
        (b"b", b"", 9, &["a\\x00=2", "a=1"]),
        (b"z", b"b", 9, &["long=300 bytes", "b=3"]),
        (b"", b"", 2, &["z=", "long=300 bytes"]),
        (b"a\x00", b"a", 9, &["a=1"]),
        (b"a", b"z", 9, &[]),
    ] {
        let end_key = end.to_vec().into();
        let request = ScanRequest { reverse: true, end_key, ..scan(start, limit, 100) };
        expect(&mut store, &request, right, "the upper bound is out, the lower is in")?;
    }
    Ok(())
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// A scan returns an error in the pair of a key whose lock may become visible in its snapshot.
///
/// The pair has its usual place in the key order and counts towards the limit. This includes a
/// locked key that has no version yet. The scan ignores locks that cannot affect its snapshot.
fn a_scan_reports_the_locks_that_it_meets(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 5, 10, b"1"),
        locked(b"b", b"b", 20, b"first version"),
        committed(b"c", 5, 10, b"3"),
        locked(b"c", b"b", 20, b"second version"),
        committed(b"d", 5, 10, b"4"),
        locked(b"d", b"d", 40, b"later"),
        Row::Lock(b"e".to_vec(), Lock::new(Kind::Pessimistic, b"b", 20, TTL)),
        committed(b"f", 5, 10, b"6"),
        Row::Lock(b"f".to_vec(), Lock::new(Kind::Lock, b"b", 20, TTL)),
    ])?;
    let right = ["a=1", "locked: b by 20", "locked: c by 20", "d=4", "f=6"];
    expect(&mut store, &scan(b"", 9, 30), &right, "20 may commit up to 30, 40 may not")?;
    expect(&mut store, &scan(b"", 2, 30), &right[..2], "a locked key counts")?;
    expect(&mut store, &scan(b"", 9, 19), &["a=1", "c=3", "d=4", "f=6"], "20 starts later")?;
    let down = ScanRequest { reverse: true, ..scan(b"", 9, 30) };
    let mut backwards = right;
    backwards.reverse();
    expect(&mut store, &down, &backwards, "20 may commit up to 30, 40 may not")
}

// graded: 4C after 4C.scan, since 0.1.16, chapter-4c.md#scans
/// A scan reports the lock on a key whose newest version is a deletion.
///
/// The lock's owner may set the key again in the scan's snapshot. A scan that skips the key could
/// return the owner's other keys without this one, which is half of a transaction.
///
/// Hint: does your `step` skip a deleted key before it has looked at the lock?
fn a_scan_reports_a_lock_over_a_deletion(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([deleted(b"k", 5, 10), locked(b"k", b"p", 20, b"new")])?;
    let why = "k was deleted at 10, but 20 may set it again";
    expect(&mut store, &scan(b"", 9, 30), &["locked: k by 20"], why)
}

// graded: 4C after 4C.scan, since 0.1.4, chapter-4c.md#scans
/// A scan returns a locked key once: both cursors leave the key.
fn a_locked_key_is_returned_once(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b"old"), locked(b"k", b"p", 20, b"new")])?;
    for reverse in [false, true] {
        let request = ScanRequest { reverse, ..scan(b"", 9, 30) };
        expect(&mut store, &request, &["locked: k by 20"], "k has both a lock and a record")?;
    }
    Ok(())
}

// graded: 4C after 4C.scan, since 0.1.4, chapter-4c.md#scans
/// A scan continues after a key that has no record, and whose lock does not block it.
fn a_scan_continues_after_a_key_without_records(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"a", b"p", 40, b"new"), committed(b"b", 5, 10, b"v")])?;
    expect(&mut store, &scan(b"", 9, 30), &["b=v"], "a has only a lock of 40")
}

// graded: 4C after 4C.scan, chapter-4c.md#given-additions
/// A scan with `key_only` returns the same keys without their values.
fn keys_only_leaves_the_values_out(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    fill(&mut store)?;
    let request = ScanRequest { key_only: true, ..scan(b"", 100, 100) };
    expect(&mut store, &request, &["a=", "a\\x00=", "b=", "long=", "z="], "only keys are wanted")
}

// graded: 4C after 4C.scan, chapter-4c.md#scans
/// The cost of a scan does not depend on the number of versions that it skips.
///
/// A key with a thousand versions must cost no more than a key with one. A scan that steps over
/// every version has the right result, but becomes slower with each write.
///
/// Hint: use `seek` to move past the remaining versions of a key. The reads of `seek_write` and
/// `seek_change` from stage 4A count, too: they must start at their timestamp.
fn a_scan_does_not_read_skipped_versions(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for key in [b"a", b"b", b"c"] {
        store.load((1..500).map(|n| committed(key, 2 * n, 2 * n + 1, &n.to_be_bytes()[7..])))?;
    }
    for (reverse, at) in [(false, 2_000), (false, 500), (true, 2_000), (true, 500)] {
        store.count_reads()?;
        let response = store.call(&ScanRequest { reverse, ..scan(b"", 10, at) })?;
        let operations = store.count_reads()?;
        if response.pairs.len() != 3 {
            return Err(wrong("a scan of three keys", 3, response.pairs.len()));
        }
        if operations > 60 {
            return Err(Failure::broke(
                "a scan of keys with many versions reads the storage too often",
                "three keys with 500 versions each were scanned",
                format!("that took {operations} reads of the storage; the limit is 60"),
            ));
        }
    }
    Ok(())
}

fn visible(rows: &[Row], key: &[u8], at: u64) -> Option<String> {
    let lock = rows.iter().find_map(|row| match row {
        Row::Lock(k, lock) if k == key && lock.start <= at => Some(lock.start),
        _ => None,
    });
    if let Some(start) = lock {
        return Some(format!("locked: {} by {start}", text(key)));
    }
    let change = rows.iter().rev().find_map(|row| match row {
        Row::Write(k, ts, write) if k == key && *ts <= at && write.kind != Kind::Rollback => {
            Some(write)
        }
        _ => None,
    })?;
    let value = change.value.as_ref()?;
    Some(format!("{}={}", text(key), value.escape_ascii()))
}

// graded: 4C after 4C.scan, since 0.1.4, chapter-4c.md#scans
/// A scan ignores the same locks as a read of a single key.
///
/// These include locks with a later `min_commit_ts`, and those in the client's `resolved_locks`.
///
/// Hint: pass the scanner's whole `Reading` to `Lock::blocks`.
fn a_scan_ignores_the_same_locks_as_a_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let lock = Lock { min_commit: 31, ..Lock::put(b"p", 20, TTL, b"new") };
    store.load([committed(b"k", 5, 10, b"old"), Row::Lock(b"k".to_vec(), lock)])?;
    let why = "the lock of 20 has the min_commit_ts 31";
    expect(&mut store, &scan(b"", 9, 30), &["k=old"], why)?;
    expect(&mut store, &scan(b"", 9, 31), &["locked: k by 20"], why)?;
    let context = Some(Context { resolved_locks: vec![20], ..Default::default() });
    let request = ScanRequest { context, ..scan(b"", 9, 31) };
    expect(&mut store, &request, &["k=old"], "20 is in the client's resolved_locks")
}

// graded: 4C after 4C.scan, since 0.1.1, chapter-4c.md#given-additions
/// A scan returns the value in a lock if the client knows that its owner is committed.
///
/// The client names such transactions in `committed_locks`. If the lock deletes its key, the key is
/// left out and does not count towards the limit.
fn a_scan_reads_the_locks_of_committed_transactions(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 80, 99, b"old"),
        locked(b"a", b"p", 100, b"new"),
        committed(b"b", 80, 99, b"old"),
        Row::Lock(b"b".to_vec(), Lock::new(Kind::Delete, b"p", 100, TTL)),
        Row::Lock(b"c".to_vec(), Lock::new(Kind::Put, b"p", 100, TTL)),
        Row::Value(b"c".to_vec(), 100, vec![7; 300]),
        locked(b"d", b"q", 101, b"other"),
    ])?;
    let context = Some(Context { committed_locks: vec![100], ..Default::default() });
    let request = ScanRequest { context, ..scan(b"", 3, 200) };
    let right = ["a=new", "c=300 bytes", "locked: d by 101"];
    expect(&mut store, &request, &right, "the client knows that 100 committed, but not 101")
}

// graded: 4C after 4C.scan, seeds 4, chapter-4c.md#scans
/// Every scan returns the same result as a plain map of versions.
///
/// The test uses random versions, locks and bounds, in both directions. Some keys are prefixes of
/// others.
fn a_scan_matches_the_model(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    // Sorted, so that the expected pairs are in key order.
    let keys: [&[u8]; 8] =
        [b"", b"a", b"a\x00", b"aaaaaaaa", b"aaaaaaaa\x00", b"a\xff", b"b", b"\xff"];
    for _ in 0..8 {
        store.anew()?;
        let mut rows = Vec::new();
        for key in keys {
            let mut ts = 0;
            while ts < 20 && store.rng().chance(80) {
                let start = ts + 1 + store.rng().below(4) as u64;
                ts = start + 1;
                rows.push(match store.rng().below(4) {
                    0 => deleted(key, start, ts),
                    1 => rolled_back(key, start),
                    _ => committed(key, start, ts, format!("v{ts}").as_bytes()),
                });
            }
            if store.rng().chance(20) {
                rows.push(locked(key, b"p", ts + 2, b"x"));
            }
        }
        store.load(rows.clone())?;
        for _ in 0..12 {
            let at = store.rng().below(26) as u64;
            let (from, to) = (*store.rng().pick(&keys), *store.rng().pick(&keys));
            let reverse = store.rng().chance(50);
            let limit = *store.rng().pick(&[1, 2, 100]);
            let (low, high) = if reverse { (to, from) } else { (from, to) };
            let mut right: Vec<String> = Vec::new();
            for key in keys.iter().filter(|key| **key >= low && (high.is_empty() || **key < high)) {
                if let Some(found) = visible(&rows, key, at) {
                    right.push(found);
                }
            }
            if reverse {
                right.reverse();
            }
            right.truncate(limit as usize);
            let end_key = to.to_vec().into();
            let request = ScanRequest { reverse, end_key, ..scan(from, limit, at) };
            let right: Vec<&str> = right.iter().map(String::as_str).collect();
            expect(&mut store, &request, &right, "a map of versions has another result")?;
        }
    }
    Ok(())
}
