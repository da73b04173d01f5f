//! Writes changes to one of redb's tables.
//!
//! Each ordinary insert walks from the root to a leaf, and a full leaf splits into two halves. But
//! rising keys, snapshots and the copy of a shrink bring *runs*: many new keys with no old key
//! between them. redb's insert cursor builds whole leaves from a run. That is several times as fast,
//! and needs half as many pages.

use std::borrow::Cow;
use std::ops::Bound;

use redb::ReadableTable as _;

use super::long_values::LongWrites;
use crate::keys::KeyRange;

/// The shortest run that gets a cursor. The search for a run costs one look-up for this many keys.
const MIN_RUN_KEYS: usize = 64;

type WritableTable<'t> = redb::Table<'t, &'static [u8], &'static [u8]>;

/// One change of a table.
#[derive(Clone, Copy)]
pub(super) enum Change<'b> {
    Put { key: &'b [u8], value: &'b [u8] },
    Delete { key: &'b [u8] },
    DeleteRange { range: &'b KeyRange },
}

/// Makes the changes in their order. With `long`, the table gets references for its long values.
pub(super) fn write<'b>(
    table: &mut WritableTable,
    mut changes: &[Change<'b>],
    mut long: Option<&mut LongWrites<'b>>,
) -> Result<(), redb::Error> {
    while !changes.is_empty() {
        let run = first_run(table, changes)?;
        if run.len() >= MIN_RUN_KEYS {
            insert_run(table, &run, long.as_deref_mut())?;
            changes = &changes[run.len()..];
        } else {
            let (next, rest) = changes.split_at(MIN_RUN_KEYS.min(changes.len()));
            for &change in next {
                write_one(table, change, long.as_deref_mut())?;
            }
            changes = rest;
        }
    }
    Ok(())
}

type Pair<'b> = (&'b [u8], &'b [u8]);

/// Returns the run with which the changes begin. It may be empty if it is too short for a cursor.
fn first_run<'b>(table: &WritableTable, changes: &[Change<'b>]) -> redb::Result<Vec<Pair<'b>>> {
    let mut run: Vec<Pair> = Vec::new();
    let (Change::Put { key: first, .. }, true) = (changes[0], changes.len() >= MIN_RUN_KEYS) else {
        return Ok(run);
    };
    let next_old = table.range(first..)?.next().transpose()?;
    for &change in changes {
        let Change::Put { key, value } = change else { break };
        let rises = run.last().is_none_or(|(last, _)| *last < key);
        let fits = next_old.as_ref().is_none_or(|(old, _)| key < old.value());
        if !(rises && fits) {
            break;
        }
        run.push((key, value));
    }
    Ok(run)
}

fn insert_run<'b>(
    table: &mut WritableTable,
    run: &[Pair<'b>],
    mut long: Option<&mut LongWrites<'b>>,
) -> Result<(), redb::Error> {
    let mut gap = table.lower_bound_mut(Bound::Included(run[0].0))?;
    for &(key, value) in run {
        gap.insert_before(key, &*stored(value, long.as_deref_mut())?)?;
    }
    Ok(gap.close()?)
}

fn write_one<'b>(
    table: &mut WritableTable,
    change: Change<'b>,
    mut long: Option<&mut LongWrites<'b>>,
) -> Result<(), redb::Error> {
    match change {
        Change::Put { key, value } => {
            let old = table.insert(key, &*stored(value, long.as_deref_mut())?)?;
            if let Some((old, long)) = old.zip(long) {
                long.forget(old.value());
            }
        }
        Change::Delete { key } => {
            let old = table.remove(key)?;
            if let Some((old, long)) = old.zip(long) {
                long.forget(old.value());
            }
        }
        Change::DeleteRange { range } if range.is_empty() => {}
        Change::DeleteRange { range } => {
            table.retain_in(&range.start[..]..&range.end[..], |_, old| {
                if let Some(long) = &mut long {
                    long.forget(old);
                }
                false
            })?;
        }
    }
    Ok(())
}

/// Returns the bytes that the table stores for a value.
fn stored<'b>(
    value: &'b [u8],
    long: Option<&mut LongWrites<'b>>,
) -> Result<Cow<'b, [u8]>, redb::Error> {
    long.map_or(Ok(value.into()), |long| long.store(value))
}
