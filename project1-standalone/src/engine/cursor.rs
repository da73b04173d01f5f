//! Cursors, which walk over a range forwards or backwards.

use std::sync::Arc;

use super::{Table, open};
use crate::Result;
use crate::keys::KeyRange;

/// The message of the panic of a cursor that is read too early or too late.
const NOT_ON_A_PAIR: &str =
    "the cursor is not on a pair: read it only after `advance` or `seek` has returned true";

/// The direction of a cursor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the smallest key to the largest.
    Forward,
    /// From the largest key to the smallest.
    Reverse,
}

type Guard = redb::OwnedAccessGuard<&'static [u8]>;
type Inner = redb::OwnedRange<&'static [u8], &'static [u8]>;

/// A position in a range of a [`Snapshot`](super::Snapshot). A new cursor stands before the first
/// pair; [`Cursor::advance`] moves to it.
///
/// The cursor keeps the snapshot's transaction alive. It returns keys and values without copying
/// them.
pub struct Cursor {
    table: Arc<Table>,
    range: KeyRange,
    direction: Direction,
    inner: Option<Inner>,
    current_pair: Option<(Guard, Guard)>,
    /// Keeps the file open while the engine replaces it.
    _reader_token: Arc<()>,
}

impl Cursor {
    pub(super) fn new(
        table: Arc<Table>,
        range: KeyRange,
        direction: Direction,
        reader: Arc<()>,
    ) -> Result<Self> {
        let inner = open_range(&table, &range.start, &range.end, false)?;
        Ok(Cursor { table, range, direction, inner, current_pair: None, _reader_token: reader })
    }

    /// Moves to the next pair in the cursor's direction. Returns false at the end of the range.
    ///
    /// # Errors
    /// [`Error::Io`](crate::Error::Io) or [`Error::Corrupt`](crate::Error::Corrupt).
    #[inline] // also for `key` and `value`: without it, these calls take a tenth of a long scan's time
    pub fn advance(&mut self) -> Result<bool> {
        let next = match (&mut self.inner, self.direction) {
            (None, _) => None,
            (Some(inner), Direction::Forward) => inner.next(),
            (Some(inner), Direction::Reverse) => inner.next_back(),
        };
        self.current_pair = next
            .transpose()
            .map_err(|e| open::storage_error("read the next key of a range", e.into()))?;
        Ok(self.current_pair.is_some())
    }

    /// Moves to the first pair at or beyond `key` in the cursor's direction: forwards to the
    /// smallest key `>= key`, in reverse to the largest key `<= key`. It may move back. A `key`
    /// outside the range counts as the nearest end of the range. Returns false if there is no such
    /// pair.
    pub fn seek(&mut self, key: &[u8]) -> Result<bool> {
        let (table, KeyRange { start, end }) = (&self.table, &self.range);
        self.current_pair = None;
        self.inner = match self.direction {
            Direction::Forward => open_range(table, key.max(start), end, false)?,
            Direction::Reverse if key >= &end[..] => open_range(table, start, end, false)?,
            Direction::Reverse => open_range(table, start, key, true)?,
        };
        self.advance()
    }

    /// Returns the key at the cursor's position.
    ///
    /// # Panics
    /// If the last [`Cursor::advance`] or [`Cursor::seek`] did not return true.
    #[inline]
    #[track_caller]
    pub fn key(&self) -> &[u8] {
        self.current_pair.as_ref().expect(NOT_ON_A_PAIR).0.value()
    }

    /// Returns the value at the cursor's position.
    ///
    /// # Panics
    /// See [`Cursor::key`].
    #[inline]
    #[track_caller]
    pub fn value(&self) -> &[u8] {
        self.current_pair.as_ref().expect(NOT_ON_A_PAIR).1.value()
    }
}

/// Opens a range of a table. Returns `None` for an empty range, because redb panics on an inverted
/// one.
fn open_range(table: &Table, start: &[u8], end: &[u8], with_end: bool) -> Result<Option<Inner>> {
    let range = if with_end {
        (start <= end).then(|| table.range_owned(start..=end))
    } else {
        (start < end).then(|| table.range_owned(start..end))
    };
    range.transpose().map_err(|e| open::storage_error("open a range", e.into()))
}
