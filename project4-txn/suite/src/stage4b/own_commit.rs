//! Commits whose timestamp the store chooses: async commit and one-phase commit.

use proto::kvrpcpb::{
    Assertion, AssertionLevel, Context, GetResponse, Mutation, Op, PessimisticLockRequest,
    PrewriteRequest, PrewriteResponse, ScanLockRequest,
};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Lock, Row, Write};
use crate::harness::world::{
    Brief, Responds, Store, TTL, World, commit, committed, expect_ok, expect_rows, get, lock,
    locked, mutation, prewrite, put, rolled_back, wrong,
};

holes::graded_tests!(Txn);

pub(super) fn asynchronous(start: u64, mutations: &[Mutation]) -> PrewriteRequest {
    let secondaries = mutations.iter().skip(1).map(|m| m.key.clone()).collect();
    PrewriteRequest { use_async_commit: true, secondaries, ..prewrite(start, mutations) }
}

fn one_phase(start: u64, mutations: &[Mutation]) -> PrewriteRequest {
    PrewriteRequest { try_one_pc: true, ..asynchronous(start, mutations) }
}

// graded: 4B after 4B.prewrite, chapter-4b.md#commits-without-the-oracle
/// The `min_commit_ts` of an async prewrite is above the transaction's start and every read served
/// so far.
///
/// An async-commit transaction is committed as soon as all its locks exist. Its commit timestamp is
/// the largest `min_commit_ts` that its prewrites returned. So each of them must be above *every*
/// read of the store: of this key, of other keys and of ranges. The primary's lock lists the other
/// keys.
fn an_async_prewrite_promises_a_commit_after_every_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let response = store.call(&asynchronous(10, &[put(b"a", b"1"), put(b"b", b"2")]))?;
    expect_ok("an async prewrite", &response.errors)?;
    if response.min_commit_ts != 11 {
        let what = "a prewrite of 10 without earlier reads";
        return Err(wrong(what, 11, response.min_commit_ts));
    }
    let mut lock = Lock { min_commit: 11, ..Lock::put(b"a", 10, TTL, b"1") };
    lock.secondaries = Some(vec![b"b".to_vec()]);
    let other = Lock { secondaries: Some(Vec::new()), value: Some(b"2".to_vec()), ..lock.clone() };
    let right = [Row::Lock(b"a".to_vec(), lock), Row::Lock(b"b".to_vec(), other)];
    expect_rows(&mut store, "after an async prewrite", &right)?;

    let list = ScanLockRequest { max_version: 60, ..Default::default() };
    for (at, read) in [(50, get(b"c", 50).call()), (60, list.call())] {
        store.race(vec![read])?;
        let key = u64::to_be_bytes(at);
        let response = store.call(&asynchronous(at - 20, &[put(&key, b"v")]))?;
        if response.min_commit_ts <= at {
            return Err(Failure::broke(
                "a transaction may commit in the past of a read",
                format!("the store has served a read at {at}"),
                format!(
                    "then a prewrite got the answer that it may commit at {}",
                    response.min_commit_ts
                ),
            ));
        }
    }
    // No timestamp is above the maximum, so a read at the maximum must not raise `max_ts`.
    store.call(&get(b"c", u64::MAX))?;
    let response = store.call(&asynchronous(70, &[put(b"e", b"v")]))?;
    if response.min_commit_ts != 71 {
        let what = "a read at the largest timestamp must not have an effect";
        return Err(wrong(what, 71, response.min_commit_ts));
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#commits-without-the-oracle
/// A write that tells its client about the value of a key counts as a read of the key.
///
/// An `Insert`, a `CheckNotExists` and an assertion succeed only if there is, or is not, a value. A
/// pessimistic lock can return the value. Each of them reads at the transaction's timestamp. An
/// older transaction must not commit at or below that timestamp afterwards, or the client's
/// snapshot would change. For a prewrite that leaves a lock, this is a second guard.
fn a_write_that_reveals_a_value_counts_as_a_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let asserted = Mutation { assertion: Assertion::NotExist.into(), ..put(b"k", b"v") };
    let strict = AssertionLevel::Strict.into();
    let value = PessimisticLockRequest { return_values: true, ..lock(40, 50, &[b"k"]) };
    let existence = PessimisticLockRequest { check_existence: true, ..lock(40, 50, &[b"k"]) };
    let writes = [
        ("an Insert", prewrite(50, &[mutation(Op::Insert, b"k", b"v")]).call()),
        ("a CheckNotExists", prewrite(50, &[mutation(Op::CheckNotExists, b"k", b"")]).call()),
        (
            "a prewrite with an assertion",
            PrewriteRequest { assertion_level: strict, ..prewrite(50, &[asserted]) }.call(),
        ),
        ("a pessimistic lock with return_values", value.call()),
        ("a pessimistic lock with check_existence", existence.call()),
    ];
    for (what, write) in writes {
        store.anew()?;
        store.race(vec![write])?;
        let response = store.call(&one_phase(10, &[put(b"other", b"v")]))?;
        expect_ok("a one-phase commit", &response.errors)?;
        if response.one_pc_commit_ts <= 50 {
            return Err(Failure::broke(
                "a transaction has committed in the past of a read",
                format!("{what} has returned the value of k to its client at 50"),
                format!("then transaction 10 has committed at {}", response.one_pc_commit_ts),
            ));
        }
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#commits-without-the-oracle
/// A one-phase commit writes records and no locks, in one batch.
///
/// One request must contain all keys of the transaction.
fn a_one_phase_commit_leaves_no_lock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.call(&get(b"z", 40))?;
    let request = one_phase(10, &[put(b"a", b"1"), put(b"b", &[2; 300])]);
    let response = store.call(&request)?;
    expect_ok("a one-phase commit", &response.errors)?;
    if response.one_pc_commit_ts != 41 {
        return Err(wrong(
            "a one-phase commit of 10 after a read at 40",
            41,
            response.one_pc_commit_ts,
        ));
    }
    let right = [
        committed(b"a", 10, 41, b"1"),
        Row::Write(b"b".to_vec(), 41, Write::new(Kind::Put, 10)),
        Row::Value(b"b".to_vec(), 10, vec![2; 300]),
    ];
    expect_rows(&mut store, "after a one-phase commit", &right)
}

// graded: 4B after 4B.prewrite, chapter-4b.md#commits-without-the-oracle
/// A one-phase commit makes the same checks as a prewrite, and writes all keys or none.
fn a_one_phase_commit_is_refused_as_a_whole(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for there in [locked(b"b", b"b", 9, b"x"), committed(b"b", 5, 20, b"x"), rolled_back(b"b", 10)]
    {
        store.anew()?;
        store.load([there.clone()])?;
        let response = store.call(&one_phase(10, &[put(b"a", b"1"), put(b"b", b"2")]))?;
        if response.errors.is_empty() || response.one_pc_commit_ts != 0 {
            let what = format!("a one-phase commit of 10, and the storage has {}", there.show());
            return Err(wrong(what, "an error", response.brief()));
        }
        expect_rows(&mut store, "after a refused one-phase commit", &[there])?;
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, chapter-4b.md#commits-without-the-oracle
/// A retried request returns the same timestamp as the first one.
///
/// The timestamp is the `min_commit_ts` of the existing lock, or the timestamp of the commit that
/// has happened.
fn a_retry_gets_the_same_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let requests = [asynchronous(10, &[put(b"a", b"1")]), one_phase(11, &[put(b"b", b"2")])];
    for request in requests {
        let first = store.call(&request)?;
        store.call(&get(b"z", first.min_commit_ts.max(first.one_pc_commit_ts) + 30))?;
        let second = store.call(&request)?;
        let told = |r: &PrewriteResponse| (r.errors.len(), r.min_commit_ts, r.one_pc_commit_ts);
        if told(&first) != told(&second) {
            let what = "the same prewrite twice, with a read in between";
            return Err(wrong(what, first.brief(), second.brief()));
        }
    }
    Ok(())
}

// graded: 4B after 4B.prewrite, seeds 4, chapter-4b.md#commits-without-the-oracle
/// A version never appears at or below the timestamp of a read that did not see it.
///
/// Reads and one-phase commits run at the same instant, in any order. If a read does not see the
/// version, the commit must be later than the read.
///
/// Hint: a read first raises `max_ts`, then checks the locks in memory, then opens its reader.
fn a_one_phase_commit_never_invalidates_a_racing_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..25 {
        store.anew()?;
        let reads: Vec<u64> = vec![20, 30, 40, 50];
        let mut calls: Vec<_> = reads.iter().map(|at| get(b"k", *at).call()).collect();
        calls.push(one_phase(10, &[put(b"j", b"v"), put(b"k", b"v")]).call());
        let answers = store.race(calls)?;
        let response: PrewriteResponse = answers[reads.len()].to()?;
        expect_ok("a one-phase commit", &response.errors)?;
        let at = response.one_pc_commit_ts;
        for (read, answer) in reads.iter().zip(&answers) {
            let got: GetResponse = answer.to()?;
            if got.not_found && *read >= at {
                return Err(Failure::broke(
                    "a version has appeared in the past of a read",
                    format!("a read of k at {read} found nothing"),
                    format!("a concurrent one-phase commit of k got the timestamp {at}"),
                ));
            }
        }
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#commits-without-the-oracle
/// A new leader chooses no commit timestamp before it has received a new one from the timestamp
/// oracle.
///
/// The new leader does not know the reads that the previous one has served. Requests for which the
/// store chooses a timestamp wait, and all others are served.
fn a_new_leader_waits_for_a_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let context = Some(Context { region_id: 7, ..Default::default() });
    let here = PrewriteRequest { context: context.clone(), ..one_phase(10, &[put(b"k", b"v")]) };
    store.unsync(7, 1)?;
    let waiting = store.begin_one(&here)?;
    if store.poll(&waiting)?.is_some() {
        return Err(wrong(
            "region 7 has a new leader",
            "a one-phase commit waits",
            "it was answered",
        ));
    }
    let plain = PrewriteRequest { context, ..prewrite(11, &[put(b"j", b"v")]) };
    expect_ok("an ordinary prewrite", &store.call(&plain)?.errors)?;
    expect_ok("its commit", &store.call(&commit(11, 12, &[b"j"]))?.error)?;
    store.call(&one_phase(13, &[put(b"l", b"v")]))?;
    store.unsync(7, 2)?;
    store.sync(7, 1, 500)?;
    if store.poll(&waiting)?.is_some() {
        let what = "a one-phase commit, after a timestamp for an earlier leadership";
        return Err(wrong(what, "it waits", "it was answered"));
    }
    store.sync(7, 2, 600)?;
    match store.poll(&waiting)? {
        Some(response) if response.one_pc_commit_ts > 600 => {}
        other => {
            let what = "a one-phase commit, after the oracle has handed out 600";
            return Err(wrong(what, "a commit above it", other.brief()));
        }
    }
    store.unsync(7, 3)?;
    let waiting = store.begin_one(&here)?;
    store.pass(1_000)?;
    match store.poll(&waiting)? {
        Some(response) if response.region_error.is_some() => Ok(()),
        other => Err(wrong("a commit after 1 s", "a region error", other.brief())),
    }
}
