//! Comparisons of the actual with the expected result.

use proto::kvrpcpb::KeyError;
use sim::failure::{Failure, Outcome};

use super::Store;
use crate::harness::model::Model;
use crate::harness::rows::{Row, show_rows, text, without_marks};

/// A failure with the broken rule, the expected result and the actual one.
pub fn wrong(
    what: impl Into<String>,
    right: impl std::fmt::Display,
    is: impl std::fmt::Display,
) -> Failure {
    Failure::broke(what, format!("expected: {right}"), format!("seen:     {is}"))
}

/// The text form of a key error; "no error" for `None`.
pub fn show_error(error: Option<&KeyError>) -> String {
    let Some(error) = error else { return "no error".into() };
    if let Some(lock) = &error.locked {
        return format!("locked: {} by {}", text(&lock.key), lock.lock_version);
    }
    if let Some(conflict) = &error.conflict {
        return format!(
            "conflict ({:?}): transaction {} on {}, commit_ts {}, refuses {}",
            conflict.reason(),
            conflict.conflict_ts,
            text(&conflict.key),
            conflict.conflict_commit_ts,
            conflict.start_ts
        );
    }
    if let Some(expired) = &error.commit_ts_expired {
        let (key, start) = (text(&expired.key), expired.start_ts);
        let (at, lowest) = (expired.attempted_commit_ts, expired.min_commit_ts);
        return format!("commit_ts_expired: {key} of {start} at {at}, min_commit_ts {lowest}");
    }
    let name = match error {
        KeyError { retryable, .. } if !retryable.is_empty() => {
            return format!("retryable: {retryable:.300}");
        }
        KeyError { abort, .. } if !abort.is_empty() => return format!("abort: {abort:.300}"),
        KeyError { already_exist: Some(_), .. } => "already_exist",
        KeyError { deadlock: Some(_), .. } => "deadlock",
        KeyError { txn_not_found: Some(_), .. } => "txn_not_found",
        KeyError { commit_ts_too_large: Some(_), .. } => "commit_ts_too_large",
        KeyError { assertion_failed: Some(_), .. } => "assertion_failed",
        KeyError { primary_mismatch: Some(_), .. } => "primary_mismatch",
        KeyError { txn_lock_not_found: Some(_), .. } => "txn_lock_not_found",
        _ => "an empty key error",
    };
    name.into()
}

/// Passes if there is no key error.
///
/// # Errors
/// If the operation `what` has failed.
pub fn expect_ok<'e>(what: &str, errors: impl IntoIterator<Item = &'e KeyError>) -> Outcome {
    match errors.into_iter().next() {
        None => Ok(()),
        Some(error) => {
            Err(wrong(format!("{what} must succeed"), "no error", show_error(Some(error))))
        }
    }
}

/// Removes each note in a lock's `rollback_ts` that is not expected, but true. A rollback may leave
/// such a note in any lock.
fn without_optional_notes(mut seen: Vec<Row>, expected: &[Row]) -> Vec<Row> {
    for row in &mut seen {
        if let Row::Lock(name, lock) = row
            && !lock.rollbacks.is_empty()
        {
            let model = Model::of(expected.to_vec());
            let key = model.at(name);
            let required = key.lock.as_ref().map_or(&[][..], |lock| &lock.rollbacks);
            lock.rollbacks.retain(|start| required.contains(start) || !key.dead.contains(start));
        }
    }
    seen
}

/// Passes if the store holds exactly these rows, in any order. The marks of rollback records and
/// optional notes in locks do not count.
///
/// # Errors
/// If the store holds other rows. `what` describes the last operation. The failure shows the rows
/// that differ, and the earlier rows of their first key.
pub(crate) fn expect_rows(store: &mut Store, what: &str, expected: &[Row]) -> Outcome {
    let seen = without_optional_notes(store.rows()?, expected);
    let order = |rows: &[Row]| {
        let mut rows: Vec<(String, Row)> =
            without_marks(rows).into_iter().map(|row| (row.show(), row)).collect();
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        rows
    };
    if order(expected) == order(&seen) {
        return Ok(());
    }
    let (mut missing, mut extra) = (without_marks(expected), without_marks(&seen));
    let correct: Vec<Row> = missing.iter().filter(|row| extra.contains(row)).cloned().collect();
    missing.retain(|row| !correct.contains(row));
    extra.retain(|row| !correct.contains(row));
    if let Some(key) = missing.iter().chain(&extra).map(Row::key).min() {
        store.blame(key);
    }
    Err(Failure::broke(
        format!("{what}: the storage holds the wrong rows"),
        format!("missing:    {}", show_rows(&missing)),
        format!("unexpected: {}", show_rows(&extra)),
    ))
}
