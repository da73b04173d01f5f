//! The duties of `execute` towards other code: the storage, waiting requests and memory locks.

use proto::kvrpcpb::{
    GetResponse, PessimisticLockRequest, PessimisticRollbackRequest, PrewriteResponse,
};
use sim::failure::{Failure, Outcome};

use super::own_commit::asynchronous;
use crate::harness::protocol::{Fault, Txn};
use crate::harness::rows::{Row, show_rows};
use crate::harness::world::{Brief, Responds, Store, World, expect_ok, get, lock, put, wrong};

holes::graded_tests!(Txn);

// graded: 4B after 4B.execute, since 0.1.16, chapter-4b.md#latches
/// The changes of a command are in the storage when its response is returned.
///
/// The command here is given code, which locks a key for a pessimistic transaction.
fn the_changes_of_a_command_are_written(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    expect_ok("a pessimistic lock", &store.call(&lock(10, 20, &[b"k"]))?.errors)?;
    match &store.rows()?[..] {
        [Row::Lock(key, _)] if key == b"k" => Ok(()),
        rows => {
            Err(wrong("a command has succeeded without its change", "a lock on k", show_rows(rows)))
        }
    }
}

// graded: 4B after 4B.execute, since 0.1.16, chapter-4b.md#terms-and-errors
/// A command fails if its write fails.
///
/// Hint: what does `execute` do with the result of `Storage::write`?
fn a_failed_write_fails_its_command(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.fail_once(Fault::WriteLost)?;
    match store.try_call(&lock(10, 20, &[b"k"]))? {
        Err(_) => Ok(()),
        Ok(_) => Err(wrong("the disk fails the write of a lock", "the disk's error", "a response")),
    }
}

// graded: 4B after 4B.execute, since 0.1.16, chapter-4b.md#terms-and-errors
/// The context of a command's write has the term of its reader.
///
/// The storage refuses changes that were computed under another leader, and only the term shows it.
///
/// Hint: the client does not know the term. `StorageReader::term` returns it.
fn a_write_has_the_term_of_its_reader(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.set_term(7)?;
    match store.call(&lock(10, 20, &[b"k"]))?.region_error {
        None => Ok(()),
        Some(error) => {
            Err(wrong("a command reads and writes in term 7", "no error", error.brief()))
        }
    }
}

// graded: 4B after 4B.execute, since 0.1.4, chapter-4b.md#terms-and-errors
/// A command passes the region, epoch and peer of its request to the storage.
///
/// A replicated storage needs them to find the region, both for the reader and for the write.
///
/// Hint: the context of the write differs from that of the request only in its term.
fn the_storage_gets_the_context_of_the_request(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let context = Some(store.become_replica()?);
    let response = store.call(&PessimisticLockRequest { context, ..lock(10, 20, &[b"k"]) })?;
    match response.region_error {
        None => expect_ok("a pessimistic lock", &response.errors),
        Some(error) => Err(wrong("a request with a valid context", "no error", error.brief())),
    }
}

// graded: 4B after 4B.execute, since 0.1.4, chapter-4b.md#latches
/// A command without changes does not write to the storage.
///
/// On a replicated storage, even an empty write costs a log entry and a round trip.
fn a_command_without_changes_does_not_write(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let request = lock(10, 20, &[b"k"]);
    expect_ok("a pessimistic lock", &store.call(&request)?.errors)?;
    store.fail_once(Fault::WriteLost)?;
    match store.try_call(&request)? {
        Ok(response) => expect_ok("the same lock again", &response.errors),
        Err(_) => Err(wrong("a repeated lock request has no changes", "no write", "a write")),
    }
}

// graded: 4B after 4B.execute, since 0.1.4, chapter-4b.md#waking
/// A command wakes the waiting requests of every lock that it changes.
///
/// Hint: which keys does `execute` pass to `wake`?
fn every_changed_lock_wakes_its_waiters(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    expect_ok("the first locks", &store.call(&lock(10, 20, &[b"a", b"b"]))?.errors)?;
    let first = store.begin_one(&lock(11, 21, &[b"a"]))?;
    let second = store.begin_one(&lock(12, 22, &[b"b"]))?;
    store.call(&PessimisticRollbackRequest {
        start_version: 10,
        for_update_ts: 20,
        keys: vec!["a".into(), "b".into()],
        ..Default::default()
    })?;
    for (key, waiting) in [("a", first), ("b", second)] {
        let Some(response) = store.poll(&waiting)? else {
            let right = format!("the request that waits for {key} continues");
            return Err(wrong("one command has released a and b", right, "it was not woken"));
        };
        expect_ok("a lock of a released key", &response.errors)?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#waking
/// `execute` calls `wake` only after a successful write, because `wake` removes memory locks.
///
/// A write with an unknown outcome may still take effect. Until then, only the lock in memory keeps
/// readers from missing an async commit.
fn a_write_with_an_unknown_outcome_keeps_its_memory_locks(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.fail_once(Fault::WriteLost)?;
    if let Ok(response) = store.try_call(&asynchronous(10, &[put(b"k", b"v")]))? {
        return Err(wrong("a prewrite whose write failed", "a gRPC status", response.brief()));
    }
    let (right, seen) = ("locked: k by 10", store.call(&get(b"k", 20))?.brief());
    let what = "a read at 20, while the write of an async prewrite of 10 may still take effect";
    if seen == right { Ok(()) } else { Err(wrong(what, right, seen)) }
}

// graded: 4B after 4B.prewrite, since 0.1.4, chapter-4b.md#waking
/// Every key of an async prewrite stays locked in memory until its lock is in the storage.
///
/// A read in between must find one of the two locks. Otherwise the transaction may commit in a
/// snapshot that was already read.
///
/// Hint: `wake` removes memory locks. When does `execute` call it?
fn a_racing_read_finds_the_lock_of_an_async_prewrite(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..60 {
        store.anew()?;
        let request = asynchronous(10, &[put(b"j", b"v"), put(b"k", b"v")]);
        let answers = store.race(vec![request.call(), get(b"k", 20).call()])?;
        let response: PrewriteResponse = answers[0].to()?;
        expect_ok("an async prewrite", &response.errors)?;
        if answers[1].to::<GetResponse>()?.not_found && response.min_commit_ts < 20 {
            return Err(Failure::broke(
                "a transaction may commit in the past of a read",
                "a read of k at 20 found neither a lock nor a value",
                format!(
                    "a concurrent prewrite of j and k may commit at {}",
                    response.min_commit_ts
                ),
            ));
        }
    }
    Ok(())
}
