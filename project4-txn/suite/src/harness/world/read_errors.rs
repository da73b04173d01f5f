//! Repeats a call, each time with another row that cannot be read or decoded.
//!
//! A call that needs the row must fail and write nothing. Any other call must have its usual
//! result. A dropped error does neither: it takes the row for absent.

use sim::disk::UNREADABLE;
use sim::failure::{Failure, Outcome};

use super::{Responds, Store};
use crate::harness::protocol::{Change, Question};
use crate::harness::rows::{Row, without_marks};

/// Checks a question to the reader about `key`, in a store with these rows.
pub(crate) fn expect_reader_errors(
    store: &mut Store,
    rows: &[Row],
    key: &[u8],
    question: Question,
) -> Outcome {
    with_each_bad_row(store, rows, |store| Ok(store.try_ask(key, question)?.ok()))
}

/// Checks a request to a store with these rows.
pub(crate) fn expect_read_errors<Q: Responds>(
    store: &mut Store,
    rows: &[Row],
    request: &Q,
) -> Outcome {
    with_each_bad_row(store, rows, |store| Ok(store.try_call(request)?.ok()))
}

/// `call` returns `None` for an error of the storage.
fn with_each_bad_row<T: PartialEq>(
    store: &mut Store,
    rows: &[Row],
    call: impl Fn(&mut Store) -> Outcome<Option<T>>,
) -> Outcome {
    store.reload(rows)?;
    let (usual, usual_rows) = (call(store)?, without_marks(&store.rows()?));
    for (at, row) in rows.iter().enumerate() {
        let Change::Put(cf, key, _) = row.change() else { continue };
        let is_other =
            |row: &&Row| !matches!(row.change(), Change::Put(c, k, _) if (c, &k) == (cf, &key));
        let mut faults = vec![(UNREADABLE, "the disk fails when it reads")];
        // A value has no format that could be wrong.
        if !matches!(row, Row::Value(..)) {
            faults.push((b"?", "the disk has damaged"));
        }
        for (bytes, how) in faults {
            let mut damaged = rows.to_vec();
            damaged[at] = Row::Strange(cf, key.clone(), bytes.to_vec());
            store.reload(&damaged)?;
            let before = without_marks(&store.rows()?);
            let (answer, after) = (call(store)?, without_marks(&store.rows()?));
            let wanted = if answer.is_none() { &before } else { &usual_rows };
            let seen = if answer.is_some() && answer != usual {
                "the answer is not an error, and differs from that with the intact row"
            } else if !after.iter().filter(is_other).eq(wanted.iter().filter(is_other)) {
                "the call wrote other rows than it does with the intact row"
            } else {
                continue;
            };
            // The failure names the bad row, and shows it among the others as it should be.
            store.show_before(rows.to_vec());
            let fact = format!("{how} this row: {}", row.show());
            return Err(Failure::broke("a bad row changes the result of a call", fact, seen));
        }
    }
    Ok(())
}
