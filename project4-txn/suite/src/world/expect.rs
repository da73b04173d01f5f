//! Comparisons of the actual with the expected result.

use proto::kvrpcpb::KeyError;
use sim::failure::{Failure, Outcome};

use super::Store;
use crate::rows::{Row, show_rows, text, without_marks};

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
            "conflict ({:?}): {} started {} and committed {}, against {}",
            conflict.reason(),
            conflict.conflict_ts,
            text(&conflict.key),
            conflict.conflict_commit_ts,
            conflict.start_ts
        );
    }
    let mut plain = format!("{error:?}");
    plain.truncate(300);
    plain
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

/// Passes if the store holds exactly these rows, in any order.
///
/// # Errors
/// If the store holds other rows. `what` describes the last operation.
pub fn expect_rows(store: &mut Store, what: &str, expected: &[Row]) -> Outcome {
    let seen = store.rows()?;
    let order = |rows: &[Row]| {
        let mut rows: Vec<(String, Row)> =
            without_marks(rows).into_iter().map(|row| (row.show(), row)).collect();
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        rows
    };
    if order(expected) == order(&seen) {
        return Ok(());
    }
    Err(Failure::broke(
        format!("{what}: the storage holds the wrong rows"),
        format!("expected: {}", show_rows(expected)),
        format!("it holds: {}", show_rows(&seen)),
    ))
}
