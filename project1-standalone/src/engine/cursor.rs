//! Cursors, which walk over a range forwards or backwards.

use std::sync::Arc;

use super::long_values::Reference;
use super::{Guard, Table, open};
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
    /// The table of long values, if `table` has references to it.
    long_values: Option<Arc<Table>>,
    /// Keeps the file open while the engine replaces it.
    _reader_token: Arc<()>,
}

impl Cursor {
    pub(super) fn new(
        table: Arc<Table>,
        long_values: Option<Arc<Table>>,
        range: KeyRange,
        direction: Direction,
        reader: Arc<()>,
    ) -> Result<Self> {
        let inner = open_range(&table, &range.start, &range.end, false)?;
        Ok(Cursor {
            table,
            range,
            direction,
            inner,
            current_pair: None,
            long_values,
            _reader_token: reader,
        })
    }

    /// Moves to the next pair in the cursor's direction. Returns false at the end of the range.
    ///
    /// # Errors
    /// [`Error::Io`](crate::Error::Io) or [`Error::Corrupt`](crate::Error::Corrupt).
    #[inline] // also for `key` and `value`: without it, these calls take a tenth of a long scan's time
    pub fn advance(&mut self) -> Result<bool> {
        self.step()?;
        if let Some((reference, values)) = self.reference() {
            let loaded = reference.load(values);
            // After an error, the reference must not pass for the value.
            let (key, _) = self.current_pair.take().expect(NOT_ON_A_PAIR);
            self.current_pair = Some((key, loaded?));
        }
        Ok(self.current_pair.is_some())
    }

    /// Returns the reference that stands for the value at the cursor's position, and its table.
    #[inline]
    fn reference(&self) -> Option<(Reference, &Table)> {
        let values = self.long_values.as_deref()?;
        Some((Reference::parse(self.current_pair.as_ref()?.1.value())?, values))
    }

    /// Moves to the next pair as it is stored.
    #[inline]
    fn step(&mut self) -> Result<bool> {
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

/// A cursor that reads no long values, for walks that need only keys and sizes.
pub struct KeyCursor(pub(super) Cursor);

impl KeyCursor {
    /// Works like [`Cursor::advance`].
    ///
    /// # Errors
    /// See [`Cursor::advance`].
    #[inline]
    pub fn advance(&mut self) -> Result<bool> {
        self.0.step()
    }

    /// Works like [`Cursor::key`].
    #[inline]
    #[track_caller]
    pub fn key(&self) -> &[u8] {
        self.0.key()
    }

    /// Returns the length of the key and the value together, in bytes.
    ///
    /// # Panics
    /// See [`Cursor::key`].
    #[inline]
    #[track_caller]
    pub fn pair_bytes(&self) -> u64 {
        let long_bytes = self.0.reference().map(|(reference, _)| reference.len as usize);
        (self.key().len() + long_bytes.unwrap_or(self.stored().len())) as u64
    }

    /// Returns the value, or a reference that ends in the same eight bytes.
    pub(super) fn stored(&self) -> &[u8] {
        self.0.value()
    }
}

/// Opens a range of a table. Returns `None` for an empty range.
fn open_range(table: &Table, start: &[u8], end: &[u8], with_end: bool) -> Result<Option<Inner>> {
    let range = if with_end {
        (start <= end).then(|| table.range_owned(start..=end))
    } else {
        (start < end).then(|| table.range_owned(start..end))
    };
    range.transpose().map_err(|e| open::storage_error("open a range", e.into()))
}
