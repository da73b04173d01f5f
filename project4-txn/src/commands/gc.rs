//! Garbage collection: removes versions that no reader can see.
//!
//! The *safe point* is a promise: no transaction reads below it, and each transaction that started
//! at or below it is decided. So the newest version of a key at or below the safe point is the
//! oldest one that a reader can still see. All versions below it can be removed, and that version
//! itself, too, if it is a deletion. Rollback records at or below the safe point are no longer
//! needed, because [`TxnApi`](crate::TxnApi) refuses prewrites of such old transactions.
//!
//! # Portions
//!
//! A key may have any number of versions. So the size of a portion is the size of the log entry
//! that removes the garbage, not the number of keys. [`garbage`] finds the keys of one portion, and
//! [`collect`] removes their garbage after they are latched. If a key has more garbage than fits
//! into one portion, it is collected over several portions, starting with the oldest version.
//! Readers never notice: an older version never outlives the deletion that hides it.

use standalone::Modify;
use standalone::engine::{CF_DEFAULT, CF_LOCK, CF_WRITE, Direction};

use super::Decided;
use super::portion::{PORTION_BYTES, PORTION_KEYS, entry_len};
use crate::mvcc::{MvccReader, MvccTxn, Write, WriteKind, key};
use crate::{Result, TimeStamp};

/// Keys with garbage.
#[derive(Debug, Default)]
pub struct Garbage {
    /// The keys. Their garbage fits into one portion, unless there is only one key.
    pub keys: Vec<Vec<u8>>,
    /// The key at which the next search starts, or `None` if there is no more garbage. If the last
    /// key in `keys` has more garbage than fits into the portion, the search resumes at that key.
    pub next: Option<Vec<u8>>,
}

/// Returns the next keys, from `start` on, that have garbage. The result covers at most one
/// portion.
///
/// # Errors
/// Errors of the storage.
pub fn garbage(reader: &MvccReader, start: &[u8], safe_point: TimeStamp) -> Result<Garbage> {
    let range = key::range(start, &[]);
    let mut cursor = reader.inner().iter_cf(CF_WRITE, range, Direction::Forward)?;
    let (mut garbage, mut portion, mut seen) = (Garbage::default(), Portion::default(), 0);
    let mut there = cursor.advance()?;
    while there {
        let (key, _) = key::key_of_version(cursor.key())?;
        if seen == PORTION_KEYS {
            garbage.next = Some(key);
            break;
        }
        seen += 1;
        let before = portion.modifies.len();
        let is_whole = portion.add_key(reader, &key, safe_point)?;
        if portion.modifies.len() > before {
            garbage.keys.push(key.clone());
        }
        if !is_whole {
            garbage.next = Some(key);
            break;
        }
        there = cursor.seek(&key::after_versions(&key))?;
    }
    Ok(garbage)
}

/// Removes the garbage of these keys, up to one portion.
///
/// # Errors
/// Errors of the storage.
pub fn collect(
    reader: &MvccReader,
    keys: &[Vec<u8>],
    safe_point: TimeStamp,
) -> Result<Decided<()>> {
    let mut portion = Portion::default();
    for key in keys {
        if !portion.add_key(reader, key, safe_point)? {
            break;
        }
    }
    Ok(Decided::new(portion.modifies, ()))
}

/// The removals of one log entry.
#[derive(Default)]
struct Portion {
    modifies: Vec<Modify>,
    /// The sum of [`Modify::entry_len`], at most [`PORTION_BYTES`].
    bytes: usize,
}

impl Portion {
    /// Adds the garbage of `key`, starting with the oldest version. Returns false if it does not
    /// fit completely.
    fn add_key(&mut self, reader: &MvccReader, key: &[u8], safe_point: TimeStamp) -> Result<bool> {
        // The lock should have been resolved before the safe point moved this far. Until then, its
        // transaction may need the records.
        if reader.load_lock(key)?.is_some_and(|lock| lock.start_ts <= safe_point) {
            return Ok(true);
        }
        let visible = oldest_visible(reader, key, safe_point)?;
        let versions = key::versions(key, safe_point);
        let mut cursor = reader.inner().iter_cf(CF_WRITE, versions, Direction::Reverse)?;
        while cursor.advance()? {
            let (_, commit_ts) = key::key_of_version(cursor.key())?;
            if Some(commit_ts) != visible
                && !self.add(removal(key, commit_ts, &Write::parse(cursor.value())?))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds changes that belong together. Returns false if they do not fit.
    fn add(&mut self, modifies: Vec<Modify>) -> bool {
        let bytes = entry_len(&modifies);
        if self.bytes + bytes > PORTION_BYTES {
            return false;
        }
        self.bytes += bytes;
        self.modifies.extend(modifies);
        true
    }
}

/// Returns the commit timestamp of the oldest value that a reader at or above the safe point can
/// see. `None` if the key has no value at the safe point.
fn oldest_visible(
    reader: &MvccReader,
    key: &[u8],
    safe_point: TimeStamp,
) -> Result<Option<TimeStamp>> {
    let versions = key::versions(key, safe_point);
    let mut cursor = reader.inner().iter_cf(CF_WRITE, versions, Direction::Forward)?;
    while cursor.advance()? {
        match Write::parse(cursor.value())?.kind {
            WriteKind::Put => return Ok(Some(key::key_of_version(cursor.key())?.1)),
            WriteKind::Delete => return Ok(None),
            WriteKind::Lock | WriteKind::Rollback => {}
        }
    }
    Ok(None)
}

/// Removes a record and its long value.
fn removal(key: &[u8], commit_ts: TimeStamp, write: &Write) -> Vec<Modify> {
    let mut txn = MvccTxn::new(write.start_ts);
    txn.delete_write(key, commit_ts);
    if write.kind == WriteKind::Put && write.short_value.is_none() {
        txn.delete_value(key);
    }
    txn.into_modifies()
}

/// Removes a range of user keys, with their locks, records and values. It ignores running
/// transactions.
pub fn delete_range(start: &[u8], end: &[u8]) -> Vec<Modify> {
    let range = key::range(start, end);
    [CF_LOCK, CF_WRITE, CF_DEFAULT]
        .into_iter()
        .map(|cf| Modify::DeleteRange { cf, range: range.clone() })
        .collect()
}
