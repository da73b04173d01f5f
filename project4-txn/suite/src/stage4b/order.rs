//! The steps around a command: latches, terms and errors.

use proto::kvrpcpb::{CommitResponse, PrewriteResponse};
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::{Fault, Txn};
use crate::harness::rows::{Row, show_rows};
use crate::harness::world::{
    Brief, Responds, Store, World, commit, committed, expect_ok, expect_rows, get, prewrite,
    prewrite_under, put, wrong,
};

holes::graded_tests!(Txn);

/// The number of races per run. Each race has a different order.
const RACES: usize = 12;

// graded: 4B after 4B.prewrite, seeds 4, chapter-4b.md#the-naive-version-that-fails
/// If several transactions prewrite a key at the same instant, exactly one succeeds.
///
/// If the reader is opened before the latches are held, or if there are no latches, two commands
/// see that the key is free. The second one overwrites the first lock, and the first client relies
/// on a lock that no longer exists.
///
/// Hint: take the latches, open the reader, decide, write. Hold the latches until the write has
/// finished. In Rust, `let _ = guard` drops the guard at once.
fn only_one_racing_prewrite_wins(run: &mut World) -> Outcome {
    race_for(run, |start| prewrite(start, &[put(b"k", &start.to_be_bytes())]).call())
}

// graded: 4B after 4B.prewrite, seeds 4, chapter-4b.md#latches
/// A command latches *all* its keys, not only the first.
///
/// Several transactions prewrite the same secondary key at the same instant, and exactly one must
/// succeed.
fn only_one_racing_prewrite_of_a_secondary_wins(run: &mut World) -> Outcome {
    race_for(run, |start| {
        let own = format!("own{start}").into_bytes();
        prewrite(start, &[put(&own, b"x"), put(b"k", &start.to_be_bytes())]).call()
    })
}

fn race_for(run: &mut World, call: impl Fn(u64) -> crate::harness::world::Call) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..RACES {
        store.anew()?;
        let starts = [10, 11, 12, 13];
        let answers = store.race(starts.iter().map(|start| call(*start)).collect())?;
        let mut winners = Vec::new();
        for (start, answer) in starts.iter().zip(&answers) {
            if answer.to::<PrewriteResponse>()?.errors.is_empty() {
                winners.push(*start);
            }
        }
        if winners.len() != 1 {
            let holder = store.rows()?.iter().find_map(|row| match row {
                Row::Lock(key, lock) if key == b"k" => Some(lock.start),
                _ => None,
            });
            return Err(Failure::broke(
                "exactly one of several prewrites of a key must succeed",
                format!("transactions 10 to 13 prewrote k at the same time; {winners:?} succeeded"),
                holder.map_or("k has no lock".into(), |start| format!("k has the lock of {start}")),
            ));
        }
    }
    Ok(())
}

// graded: 4B after 4B.commit, seeds 2, chapter-4b.md#latches
/// Commands that name the same keys in different orders all finish.
///
/// A command enters the queues of all its latches in one step, so no two commands can wait for each
/// other. The test also repeats a commit at the same instant, which must change nothing.
fn racing_commands_do_not_deadlock(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..RACES {
        store.anew()?;
        let keys: [&[u8]; 4] = [b"a", b"b", b"c", b"d"];
        let mut backwards = keys;
        backwards.reverse();
        let mutations: Vec<_> = keys.iter().map(|key| put(key, b"v")).collect();
        let reversed: Vec<_> = mutations.iter().rev().cloned().collect();
        let calls = vec![
            prewrite_under(b"a", 10, &mutations).call(),
            prewrite_under(b"a", 10, &reversed).call(),
            prewrite_under(b"a", 10, &mutations[1..3]).call(),
        ];
        for answer in store.race(calls)? {
            expect_ok(
                "a prewrite that arrives three times",
                &answer.to::<PrewriteResponse>()?.errors,
            )?;
        }
        let calls = vec![
            commit(10, 15, &keys).call(),
            commit(10, 15, &backwards).call(),
            commit(10, 15, &keys[..1]).call(),
        ];
        for answer in store.race(calls)? {
            expect_ok("a commit that arrives three times", &answer.to::<CommitResponse>()?.error)?;
        }
        let right: Vec<Row> = keys.iter().map(|key| committed(key, 10, 15, b"v")).collect();
        expect_rows(
            &mut store,
            "after three prewrites and three commits of one transaction",
            &right,
        )?;
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#terms-and-errors
/// A command writes in the term in which it has read.
///
/// The changes of a command depend on the data that it has read. A new leader may have newer data,
/// so it must refuse changes that were computed in an earlier term.
///
/// Hint: put `reader.term()` into the `term` of the context for `Storage::write`.
fn a_write_carries_the_term_of_its_read(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.set_term(7)?;
    let response = store.call(&prewrite(10, &[put(b"k", b"v")]))?;
    if let Some(error) = response.region_error {
        return Err(Failure::broke(
            "a write was refused as computed in another term",
            "the reader was opened in term 7, and the write came in term 7",
            format!("the error of the storage: {}", error.message),
        ));
    }
    expect_ok("a prewrite", &response.errors)?;
    let response = store.call(&commit(10, 15, &[b"k"]))?;
    if let Some(error) = response.region_error {
        return Err(wrong(
            "a commit was refused as computed in another term",
            "no error",
            error.message,
        ));
    }
    expect_rows(&mut store, "after a commit in term 7", &[committed(b"k", 10, 15, b"v")])
}

// graded: 4B after 4B.prewrite, chapter-4b.md#terms-and-errors
/// A region error of the storage is returned in `region_error`, and nothing is written.
///
/// The next request is served normally.
fn a_region_error_is_passed_on(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    store.fail_once(Fault::NotLeader)?;
    let response = store.call(&prewrite(10, &[put(b"k", b"v")]))?;
    let hint = response.region_error.and_then(|e| e.not_leader).and_then(|e| e.leader);
    if hint.map(|peer| peer.store_id) != Some(42) {
        let what = "the storage is not the leader, and names the leader";
        let seen = hint.map_or("no leader".into(), |peer| format!("store {}", peer.store_id));
        return Err(wrong(what, "region_error.not_leader, store 42", seen));
    }
    expect_rows(&mut store, "after a refused prewrite", &[])?;
    let response = store.call(&prewrite(11, &[put(b"k", b"v")]))?;
    expect_ok("the next prewrite", &response.errors)
}

// graded: 4B after 4B.commit, chapter-4b.md#terms-and-errors
/// If a write may or may not have happened, the answer is a gRPC status, not a success or a
/// refusal.
///
/// The client then retries. That is safe in both cases, because a transaction's own lock does not
/// block it.
fn a_failed_disk_is_never_a_success(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for fault in [Fault::WriteLost, Fault::WriteWithoutAnswer] {
        store.anew()?;
        for step in 0..2 {
            let again = |store: &mut Store| match step {
                0 => Ok(store.try_call(&prewrite(10, &[put(b"k", b"v")]))?.map(|r| r.errors)),
                _ => Ok(store
                    .try_call(&commit(10, 15, &[b"k"]))?
                    .map(|r| r.error.into_iter().collect())),
            };
            store.fail_once(fault)?;
            match again(&mut store)? {
                Err(status) if !status.definite => {}
                other => {
                    let what = "the disk failed, and it is unknown whether the write happened";
                    let seen = other.map_or_else(|status| status.text, |errors| errors.brief());
                    return Err(wrong(what, "an indefinite status", seen));
                }
            }
            match again(&mut store)? {
                Ok(errors) => expect_ok("the same request again", &errors)?,
                Err(status) => {
                    return Err(wrong("a retry after the disk error", "an answer", status.text));
                }
            }
        }
        let got = store.call(&get(b"k", 20))?;
        if got.value != b"v"[..] {
            return Err(wrong("a read after the commit succeeded", "v", got.brief()));
        }
    }
    Ok(())
}

// graded: 4B after 4B.commit, chapter-4b.md#latches
/// A command writes all its changes in one batch.
///
/// The storage does the next write, but the answer is lost, as in a power cut. Then all changes of
/// the command must be there, for all keys and in all column families. A command with two writes
/// leaves a lock without its value, or one key of two.
///
/// Hint: pass `decided.modifies` to `Storage::write` as it is, in one call.
fn a_command_is_one_write(run: &mut World) -> Outcome {
    // The values are too long for a lock or a record, so each key has rows in two families.
    let long = vec![b'v'; 300];
    let mutations = [put(b"a", &long), put(b"b", &long)];
    let mut store = Store::in_memory(run)?;
    let mut whole: Vec<Vec<Row>> = Vec::new();
    for fault in [None, Some(Fault::WriteWithoutAnswer)] {
        store.anew()?;
        for (step, what) in ["a prewrite", "a commit"].into_iter().enumerate() {
            if let Some(fault) = fault {
                store.fail_once(fault)?;
            }
            let answered = match step {
                0 => store.try_call(&prewrite(10, &mutations))?.is_ok(),
                _ => store.try_call(&commit(10, 15, &[b"a", b"b"]))?.is_ok(),
            };
            let rows = store.rows()?;
            if fault.is_none() {
                whole.push(rows);
            } else if rows != whole[step] {
                return Err(Failure::broke(
                    format!("only a part of {what} of two keys is in the storage"),
                    format!(
                        "the storage did one write, and its answer was lost. The correct result: {}",
                        show_rows(&whole[step])
                    ),
                    format!("it holds: {}", show_rows(&rows)),
                ));
            } else if answered {
                let what = format!("{what} whose write got no answer");
                return Err(wrong(what, "an indefinite status", "an answer"));
            }
        }
    }
    Ok(())
}
