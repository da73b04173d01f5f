//! Tests of `KvGet` and `KvBatchGet`, on data that the tests write directly to the storage.

use proto::kvrpcpb::{BatchGetRequest, Context, GetRequest, GetResponse};
use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, show_value, text};
use crate::harness::world::{
    Brief, Store, World, committed, deleted, get, locked, rolled_back, show_error, wrong,
};

holes::graded_tests!(Txn);

/// The expected answer to a read.
enum Right<'v> {
    Value(&'v [u8]),
    NotFound,
    LockedBy(u64),
}

fn expect(store: &mut Store, request: &GetRequest, right: &Right, why: &str) -> Outcome {
    let response = store.call(request)?;
    let (key, at) = (text(&request.key), request.version);
    let what = format!("KvGet of {key} at {at} is wrong: {why}");
    // The text form leaves out the middle of a long value.
    let is_whole = !matches!(right, Right::Value(value) if response.value != **value);
    let right = |rows: &[Row]| match right {
        Right::Value(value) => show_value(value, rows),
        Right::NotFound => "not found".into(),
        Right::LockedBy(start) => format!("locked: {key} by {start}"),
    };
    if is_whole && show(&response, &[]) == right(&[]) {
        return Ok(());
    }
    let rows = store.blame(&request.key);
    Err(wrong(what, right(&rows), show(&response, &rows)))
}

/// The text form of a response. A long value is named by its row among `rows`.
pub(super) fn show(response: &GetResponse, rows: &[Row]) -> String {
    match response {
        GetResponse { region_error: None, error: None, not_found: false, value, .. } => {
            show_value(value, rows)
        }
        _ => response.brief(),
    }
}

// graded: 4B after 4B.get, chapter-4b.md#reading
/// A read returns the newest version that was committed at or before its timestamp.
fn a_read_sees_earlier_commits(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let long = vec![b'l'; 300];
    store.load([
        committed(b"k", 50, 54, b"a"),
        committed(b"k", 60, 66, b"b"),
        Row::Value(b"k".to_vec(), 120, long.clone()),
        Row::Write(b"k".to_vec(), 122, crate::harness::rows::Write::new(Kind::Put, 120)),
    ])?;
    for (at, right) in
        [(54, &b"a"[..]), (60, b"a"), (65, b"a"), (66, b"b"), (121, b"b"), (122, &long)]
    {
        let why = "there are versions from 54, 66 and 122";
        expect(&mut store, &get(b"k", at), &Right::Value(right), why)?;
    }
    expect(&mut store, &get(b"k", u64::MAX), &Right::Value(&long), "122 is the newest")
}

// graded: 4B after 4B.get, chapter-4b.md#reading
/// A read of a key without a version at or before its timestamp returns `not_found`.
fn an_absent_key_is_not_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    expect(&mut store, &get(b"k", u64::MAX), &Right::NotFound, "the store is empty")?;
    store.load([committed(b"j", 50, 54, b"v"), committed(b"l", 50, 54, b"v")])?;
    expect(&mut store, &get(b"k", u64::MAX), &Right::NotFound, "only its neighbours are there")?;
    expect(&mut store, &get(b"j", 53), &Right::NotFound, "it was committed at 54")
}

// graded: 4B after 4B.get, chapter-4b.md#reading
/// A read of a deleted key returns `not_found` until the next version.
fn a_deleted_key_is_not_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"k", 50, 54, b"old"),
        deleted(b"k", 60, 66),
        committed(b"k", 120, 122, b"new"),
    ])?;
    for (at, right) in [
        (54, Right::Value(b"old")),
        (65, Right::Value(b"old")),
        (66, Right::NotFound),
        (121, Right::NotFound),
        (122, Right::Value(b"new")),
    ] {
        expect(&mut store, &get(b"k", at), &right, "it was deleted from 66 to 122")?;
    }
    Ok(())
}

// graded: 4B after 4B.get, chapter-4b.md#reading
/// A read of an empty value does not return `not_found`.
///
/// Only this field distinguishes an empty value from an absent key.
fn an_empty_value_is_found(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 5, 10, b""), rolled_back(b"k", 20)])?;
    expect(&mut store, &get(b"k", 30), &Right::Value(b""), "it has an empty value")
}

// graded: 4B after 4B.blocks, chapter-4b.md#reading
/// A read does not ignore a lock that may become a version in its snapshot.
///
/// If the lock's owner started at or before the read, it may still commit in that snapshot. A
/// reader that ignores the lock could see some keys of the transaction before the commit and others
/// after it. The answer is `locked`, with the information that the client needs to find out the
/// owner's status.
///
/// Hint: look at the lock before the versions. May its owner commit at the read's own timestamp?
fn an_earlier_lock_blocks_a_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 50, 54, b"v"), locked(b"k", b"primary", 200, b"w")])?;
    expect(&mut store, &get(b"k", 199), &Right::Value(b"v"), "the owner started at 200")?;
    for at in [200, 300, u64::MAX] {
        let why = "200 may commit at or before it";
        expect(&mut store, &get(b"k", at), &Right::LockedBy(200), why)?;
    }
    let deletion = Row::Lock(b"d".to_vec(), Lock::new(Kind::Delete, b"primary", 200, 3_000));
    store.load([committed(b"d", 50, 54, b"v"), deletion])?;
    expect(&mut store, &get(b"d", 300), &Right::LockedBy(200), "it is about to be deleted")?;

    let info =
        store.call(&get(b"k", 300))?.error.and_then(|error| error.locked).unwrap_or_default();
    let seen = (&info.primary_lock[..], info.lock_version, &info.key[..], info.lock_ttl);
    let right = (&b"primary"[..], 200, &b"k"[..], 3_000);
    if seen != right {
        let what = "the lock in a read's error must be the existing one";
        return Err(wrong(what, "k: lock of 200, primary primary, ttl 3000", info.brief()));
    }
    Ok(())
}

// graded: 4B after 4B.blocks, since 0.1.16, chapter-4b.md#reading
/// A lock also blocks the read of a key that is absent or deleted.
///
/// The lock's owner may give the key a value in the reader's snapshot.
///
/// Hint: does your `get` return `not_found` before it has looked at the lock?
fn a_lock_blocks_the_read_of_a_key_without_a_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([locked(b"k", b"primary", 200, b"v")])?;
    let right = Right::LockedBy(200);
    expect(&mut store, &get(b"k", 300), &right, "200 may commit its first version")?;
    store.load([deleted(b"k", 50, 54)])?;
    expect(&mut store, &get(b"k", 300), &right, "it is deleted, but 200 may set it again")
}

// graded: 4B after 4B.blocks, chapter-4b.md#locks-that-do-not-block
/// A read ignores a lock that cannot become a version in its snapshot.
///
/// There are three cases. Some locks change nothing (kind Lock, and pessimistic ones). Some will
/// commit only after the read (`min_commit_ts`). The others belong to transactions that the client
/// has already checked (`resolved_locks`).
///
/// Hint: look at the lock's kind, its `min_commit_ts`, and the read's `bypass` in `Lock::blocks`.
fn an_irrelevant_lock_does_not_block_a_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for kind in [Kind::Lock, Kind::Pessimistic] {
        store.load([
            committed(b"k", 50, 54, b"v"),
            Row::Lock(b"k".to_vec(), Lock::new(kind, b"k", 60, 3_000)),
        ])?;
        expect(&mut store, &get(b"k", 100), &Right::Value(b"v"), "its lock changes nothing")?;
    }
    let promise = Lock { min_commit: 101, ..Lock::put(b"k", 60, 3_000, b"w") };
    store.load([Row::Lock(b"k".to_vec(), promise)])?;
    let why = "the owner has promised not to commit below 101";
    expect(&mut store, &get(b"k", 100), &Right::Value(b"v"), why)?;
    expect(&mut store, &get(b"k", 101), &Right::LockedBy(60), why)?;
    let context = Some(Context { resolved_locks: vec![60], ..Default::default() });
    let knowing = GetRequest { context, ..get(b"k", 101) };
    expect(&mut store, &knowing, &Right::Value(b"v"), "the client has already checked 60")
}

// graded: 4B after 4B.blocks, since 0.1.17, chapter-4b.md#locks-that-do-not-block
/// A read ignores the locks of exactly those transactions that are in its `resolved_locks`.
///
/// A client collects the transactions that it has checked, so the list may have none or several.
///
/// Hint: look for the lock's owner in the whole of `bypass`.
fn a_read_bypasses_only_the_transactions_that_it_names(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 50, 54, b"v"), locked(b"k", b"primary", 60, b"w")])?;
    for (resolved_locks, right) in
        [(vec![58, 62], Right::LockedBy(60)), (vec![58, 60, 62], Right::Value(b"v"))]
    {
        let why = format!("60 holds it, and the client has checked {resolved_locks:?}");
        let context = Some(Context { resolved_locks, ..Default::default() });
        expect(&mut store, &GetRequest { context, ..get(b"k", 100) }, &right, &why)?;
    }
    Ok(())
}

// graded: 4B after 4B.blocks, since 0.1.1, chapter-4b.md#more-reads
/// A read returns the value in a lock if the client knows that its owner is committed.
///
/// The client has checked the status at the primary, and names the owner in `committed_locks`. So
/// the read need not wait until the lock has become a version.
///
/// Hint: `commands::read` handles this, before it calls `get`.
fn a_lock_of_a_committed_transaction_has_the_value(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let long = vec![b'l'; 300];
    store.load([
        committed(b"k", 50, 54, b"old"),
        locked(b"k", b"primary", 60, b"new"),
        committed(b"d", 50, 54, b"old"),
        Row::Lock(b"d".to_vec(), Lock::new(Kind::Delete, b"primary", 60, 3_000)),
        Row::Lock(b"l".to_vec(), Lock::new(Kind::Put, b"primary", 60, 3_000)),
        Row::Value(b"l".to_vec(), 60, long.clone()),
    ])?;
    let knowing = |key, at, owner| {
        let context = Some(Context { committed_locks: vec![owner], ..Default::default() });
        GetRequest { context, ..get(key, at) }
    };
    for (key, right) in
        [(&b"k"[..], Right::Value(b"new")), (b"d", Right::NotFound), (b"l", Right::Value(&long))]
    {
        expect(&mut store, &knowing(key, 100, 60), &right, "the client knows that 60 committed")?;
    }
    let why = "the client knows nothing about 60";
    expect(&mut store, &knowing(b"k", 100, 61), &Right::LockedBy(60), why)?;
    let why = "60 can only commit after it";
    expect(&mut store, &knowing(b"k", 59, 60), &Right::Value(b"old"), why)
}

// graded: 4B after 4B.blocks, since 0.1.1, chapter-4b.md#more-reads
/// A `KvGet` at the largest timestamp ignores the lock on a primary.
///
/// Such a read asks for the newest committed version. As long as the primary is locked, its
/// transaction is not committed. An async-commit transaction may be committed earlier, so its lock
/// still blocks.
///
/// Hint: `commands::point_get` handles this, before it calls `get`.
fn a_read_of_the_newest_version_ignores_a_primary_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([committed(b"k", 50, 54, b"old"), locked(b"k", b"k", 60, b"new")])?;
    let why = "60 has not committed its primary";
    expect(&mut store, &get(b"k", u64::MAX), &Right::Value(b"old"), why)?;
    expect(&mut store, &get(b"k", 100), &Right::LockedBy(60), "60 may commit at or before it")?;
    let lock = Lock { secondaries: Some(Vec::new()), ..Lock::put(b"k", 60, 3_000, b"new") };
    store.load([Row::Lock(b"k".to_vec(), lock)])?;
    let why = "60 uses async commit, and may be committed already";
    expect(&mut store, &get(b"k", u64::MAX), &Right::LockedBy(60), why)
}

// graded: 4B after 4B.blocks, chapter-4b.md#more-reads
/// `KvBatchGet` omits absent keys, and returns an error in the pair of a locked key.
fn a_batch_get_leaves_absent_keys_out(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.load([
        committed(b"a", 50, 54, b"1"),
        committed(b"c", 50, 54, b"3"),
        locked(b"d", b"a", 60, b"4"),
    ])?;
    let request = BatchGetRequest {
        keys: [&b"a"[..], b"b", b"c", b"d"].iter().map(|key| key.to_vec().into()).collect(),
        version: 100,
        ..Default::default()
    };
    let response = store.call(&request)?;
    let seen: Vec<String> = response
        .pairs
        .iter()
        .map(|pair| match &pair.error {
            Some(error) => show_error(Some(error)),
            None => format!("{}={}", text(&pair.key), pair.value.escape_ascii()),
        })
        .collect();
    let right = ["a=1", "c=3", "locked: d by 60"];
    if seen != right {
        let what = "KvBatchGet of a, b, c and d is wrong: b is absent, d is locked";
        return Err(wrong(what, right.join(", "), seen.join(", ")));
    }
    Ok(())
}
