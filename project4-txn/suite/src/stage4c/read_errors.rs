//! Commands on a disk that cannot read one of their rows.

use sim::failure::Outcome;

use crate::harness::protocol::Txn;
use crate::harness::rows::{Kind, Row, Write};
use crate::harness::world::{
    Responds, Store, World, check, committed, expect_read_errors, locked, ms, resolve, rollback,
    scan,
};

holes::graded_tests!(Txn);

/// Checks a request about transaction 20 on apple: while it has its lock, after its commit, and
/// while another transaction has the key.
fn in_each_state(run: &mut World, request: &impl Responds) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let overlapping = committed(b"apple", 15, 20, b"old");
    let own = [overlapping.clone(), locked(b"apple", b"apple", 20, b"new")];
    let other = [overlapping, locked(b"apple", b"apple", 30, b"next")];
    [&own[..], &[committed(b"apple", 20, 25, b"new")], &other]
        .into_iter()
        .try_for_each(|rows| expect_read_errors(&mut store, rows, request))
}

// graded: 4C after 4C.scan, since 0.1.12, chapter-4c.md#read-errors
/// A scan fails if it cannot read one of its rows. It neither ends there nor skips the key.
///
/// Hint: every move of a cursor returns a `Result`.
fn a_scan_passes_on_read_errors(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let rows = [
        committed(b"apple", 5, 10, b"red"),
        locked(b"banana", b"banana", 20, b"yellow"),
        Row::Write(b"cherry".to_vec(), 10, Write::new(Kind::Put, 5)),
        Row::Value(b"cherry".to_vec(), 5, vec![b'v'; 300]),
        committed(b"date", 5, 10, b"brown"),
    ];
    let mut request = scan(b"", 9, 30);
    expect_read_errors(&mut store, &rows, &request)?;
    request.reverse = true;
    expect_read_errors(&mut store, &rows, &request)
}

// graded: 4C after 4C.rollback, since 0.1.12, chapter-4c.md#read-errors
/// A rollback fails if it cannot read a lock or a record of its key.
///
/// The record may be the transaction's commit.
fn a_rollback_passes_on_read_errors(run: &mut World) -> Outcome {
    in_each_state(run, &rollback(20, &[b"apple"]))
}

// graded: 4C after 4C.check_txn_status, since 0.1.12, chapter-4c.md#read-errors
/// A status check fails if it cannot read a lock or a record of the primary.
///
/// Otherwise it would roll back a transaction that is alive or committed.
fn a_status_check_passes_on_read_errors(run: &mut World) -> Outcome {
    [ms(1), ms(9_000)].into_iter().try_for_each(|now| in_each_state(run, &check(b"apple", 20, now)))
}

// graded: 4C after 4C.resolve_lock, since 0.1.12, chapter-4c.md#read-errors
/// A resolve fails if it cannot read a lock or a record of one of its keys.
///
/// Hint: only a lock that is gone is skipped.
fn a_resolve_passes_on_read_errors(run: &mut World) -> Outcome {
    for commit_ts in [0, 25] {
        let mut request = resolve(20, commit_ts);
        request.keys = vec!["apple".into()];
        in_each_state(run, &request)?;
    }
    Ok(())
}
