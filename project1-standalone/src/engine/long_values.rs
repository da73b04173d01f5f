//! Long values in a table of their own. No hole needs this file, and project 1 does not use it.
//!
//! A write copies a whole leaf, and only a few long values fit into one. So with random keys, each
//! new value would cost a page. The data of a replicated store therefore keeps them in a second
//! table, under rising numbers, where new values fill adjacent pages. The tree of keys has only a
//! [`Reference`]. It stays small, so the keys of one commit share its leaves.
//!
//! ```text
//!   default               long values         unused long values
//!   fig   -> number 2     0 -> 1,000 bytes    1
//!   kiwi  -> "ripe"       1 -> 1,000 bytes
//!   lime  -> number 0     2 -> 4,000 bytes
//! ```
//!
//! The values of a range lie all over their table, and removing one copies its leaf. So deleting a
//! range could need several times its size, just when a full disk is the reason for it. A commit
//! therefore removes only a few of the values that it deletes or replaces, and lists the others as
//! *unused*. [`Engine::remove_unused_values`](super::Engine::remove_unused_values) removes them
//! later, in the order of their numbers, so that it copies each leaf only once.
//!
//! # Invariants
//!
//! - Only the column family `default` has references, and only in a file that has both tables.
//! - There, all bytes with the form of a reference are one. A value that has this form by chance is
//!   stored like a long one.
//! - Each number in the table of values is in exactly one reference, or is listed as unused.
//! - While more than a quarter of the values are listed, their table does not grow.
//!
//! The price is a second look-up for each read, and so a scan no longer reads adjacent pages.

use std::borrow::Cow;
use std::collections::BTreeMap;

use redb::{ReadableTable as _, ReadableTableMetadata as _, WriteTransaction};

use super::table::{self, Change};
use super::{Guard, Table, definition, open};
use crate::{Error, Result};

/// The table from each number to its value.
pub(super) const VALUES: &str = "long values";

/// The table whose keys are the numbers that no reference has.
pub(super) const UNUSED: &str = "unused long values";

/// The length from which a server counts a value as long, in bytes.
pub const MIN_LONG_VALUE_BYTES: usize = 512;

/// The largest number of its own old values that a commit removes.
pub(super) const MAX_REMOVED_PER_COMMIT: usize = 256;

/// The first bytes of a reference. They are not text, so ordinary values rarely begin with them.
const MARK: [u8; 4] = [0xf3, 0x19, 0x8c, 0xfe];

/// The number of a value's last bytes that its reference repeats.
const TAIL_BYTES: usize = 8;

/// A key of the table of values, big-endian. At 100,000 new values per second, it lasts 89 years.
type Number = [u8; 6];

/// The bytes that stand for a long value in the tree of keys: [`MARK`], and then these fields.
#[derive(Clone, Copy)]
pub(super) struct Reference {
    number: Number,
    /// The length of the value in bytes, so that measuring a range reads no values.
    pub len: u32,
    /// The last bytes of the value. A raw value has its expiry there, and so has its reference.
    tail: [u8; TAIL_BYTES],
}

impl Reference {
    #[inline]
    pub fn parse(stored: &[u8]) -> Option<Reference> {
        let (&number, rest) = stored.strip_prefix(&MARK)?.split_first_chunk()?;
        let (&len, tail) = rest.split_first_chunk()?;
        Some(Reference { number, len: u32::from_be_bytes(len), tail: tail.try_into().ok()? })
    }

    fn to_bytes(self) -> Vec<u8> {
        [&MARK[..], &self.number, &self.len.to_be_bytes(), &self.tail].concat()
    }

    /// Reads the value from the table of values.
    pub fn load(self, values: &Table) -> Result<Guard> {
        let found = values.get_owned(&self.number[..]);
        let found = found.map_err(|e| open::storage_error("read a long value", e.into()))?;
        found.filter(|value| value.value().len() == self.len as usize).ok_or_else(|| {
            let what = format!("a value of {} bytes is missing", self.len);
            Error::Corrupt { file: "that was open".into(), what }
        })
    }
}

/// The changes of one commit to the long values. [`LongWrites::finish`] writes them.
pub(super) struct LongWrites<'b> {
    transaction: &'b WriteTransaction,
    min_long_bytes: usize,
    /// The largest number so far. It is read from the table for the first new value.
    last_number: Option<u64>,
    added: BTreeMap<Number, &'b [u8]>,
    unused: Vec<Number>,
}

fn to_number(integer: u64) -> Number {
    *integer.to_be_bytes().last_chunk().expect("an integer has eight bytes")
}

impl<'b> LongWrites<'b> {
    pub fn new(transaction: &'b WriteTransaction, min_long_bytes: usize) -> Self {
        let (added, unused) = (BTreeMap::new(), Vec::new());
        LongWrites { transaction, min_long_bytes, last_number: None, added, unused }
    }

    /// Returns the bytes that the tree of keys must store for a new value.
    pub fn store(&mut self, value: &'b [u8]) -> Result<Cow<'b, [u8]>, redb::Error> {
        let is_long = value.len() >= self.min_long_bytes || Reference::parse(value).is_some();
        let Some(&tail) = value.last_chunk().filter(|_| is_long) else { return Ok(value.into()) };
        let len =
            u32::try_from(value.len()).map_err(|_| redb::Error::ValueTooLarge(value.len()))?;
        let number = self.new_number()?;
        self.added.insert(number, value);
        Ok(Reference { number, len, tail }.to_bytes().into())
    }

    fn new_number(&mut self) -> Result<Number, redb::Error> {
        let last = if let Some(last) = self.last_number {
            last
        } else {
            let values = self.transaction.open_table(definition(VALUES))?;
            let to_integer =
                |bytes: &[u8]| bytes.iter().fold(0, |high, &b| high << 8 | u64::from(b));
            values.last()?.map_or(0, |(number, _)| to_integer(number.value()))
        };
        Ok(to_number(*self.last_number.insert(last + 1)))
    }

    /// Records that these bytes have left the tree of keys.
    pub fn forget(&mut self, stored: &[u8]) {
        // A value of this commit never reaches the table. If its number were listed, a later commit
        // could give it to another value, which would then be removed.
        if let Some(Reference { number, .. }) = Reference::parse(stored)
            && self.added.remove(&number).is_none()
        {
            self.unused.push(number);
        }
    }

    /// Writes the new values, and removes or lists the unused ones.
    pub fn finish(mut self) -> Result<(), redb::Error> {
        if self.added.is_empty() && self.unused.is_empty() {
            return Ok(());
        }
        self.unused.sort_unstable();
        let (removed, listed) = self.unused.split_at(MAX_REMOVED_PER_COMMIT.min(self.unused.len()));

        let mut values = self.transaction.open_table(definition(VALUES))?;
        let removals = removed.iter().map(|number| Change::Delete { key: number });
        table::write(&mut values, &Vec::from_iter(removals), None)?;
        let puts = self.added.iter().map(|(number, value)| Change::Put { key: number, value });
        table::write(&mut values, &Vec::from_iter(puts), None)?;

        let mut list = self.transaction.open_table(definition(UNUSED))?;
        let listings = listed.iter().map(|number| Change::Put { key: number, value: &[] });
        table::write(&mut list, &Vec::from_iter(listings), None)?;

        let is_wasteful = list.len()? > values.len()? / 4;
        drop((values, list));
        if is_wasteful { remove_listed(self.transaction, self.added.len()) } else { Ok(()) }
    }
}

/// Removes up to `count` of the values that are listed as unused, the oldest first.
pub(super) fn remove_listed(
    transaction: &WriteTransaction,
    count: usize,
) -> Result<(), redb::Error> {
    let mut values = transaction.open_table(definition(VALUES))?;
    let mut list = transaction.open_table(definition(UNUSED))?;
    for _ in 0..count {
        let Some((number, _)) = list.pop_first()? else { break };
        values.remove(number.value())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
