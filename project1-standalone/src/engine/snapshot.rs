//! A consistent view of the database.

use std::sync::{Arc, OnceLock};

use redb::{ReadTransaction, ReadableDatabase, ReadableTable};

use super::long_values::{Reference, VALUES};
use super::{
    CF_DEFAULT, CfName, Current, Cursor, Direction, KeyCursor, MAX_CFS, Table, definition, open,
};
use crate::keys::KeyRange;
use crate::{Error, Result};

/// A consistent view of all column families, unchanged by later writes.
///
/// It is a redb read transaction. redb cannot reuse the pages that a live snapshot can see, so a
/// long-lived snapshot makes the file grow. Keep it for one request only.
pub struct Snapshot {
    transaction: ReadTransaction,
    cfs: Arc<[CfName]>,
    // Opened on first use, because most requests read only one of the column families. This is an
    // array because every request creates a snapshot: a `Vec` took a twentieth of a get's time.
    tables: [OnceLock<Arc<Table>>; MAX_CFS],
    separates_long_values: bool,
    long_values: OnceLock<Option<Arc<Table>>>,
    reader_token: Arc<()>,
}

impl Snapshot {
    pub(super) fn new(current: &Current, cfs: Arc<[CfName]>) -> Result<Self> {
        let transaction = current
            .db
            .begin_read()
            .map_err(|e| open::storage_error("open a snapshot", e.into()))?;
        Ok(Snapshot {
            transaction,
            cfs,
            tables: Default::default(),
            separates_long_values: current.min_long_bytes.is_some(),
            long_values: OnceLock::new(),
            reader_token: current.reader_token.clone(),
        })
    }

    /// Returns the value of `key`, or `None` if the key is absent.
    ///
    /// # Errors
    /// [`Error::UnknownCf`] if the engine was opened without `cf`; [`Error::Io`] or
    /// [`Error::Corrupt`].
    pub fn get(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let value =
            self.table(cf)?.get(key).map_err(|e| open::storage_error("read a key", e.into()))?;
        value.map(|stored| self.value_of(cf, stored.value())).transpose()
    }

    /// Returns a cursor over `range`. It starts before the first pair in its `direction`.
    pub fn cursor(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<Cursor> {
        let (table, long_values) = (self.table(cf)?.clone(), self.long_values(cf)?.cloned());
        Cursor::new(table, long_values, range, direction, self.reader_token.clone())
    }

    /// Returns a forward cursor over the keys of `range`.
    pub fn key_cursor(&self, cf: CfName, range: KeyRange) -> Result<KeyCursor> {
        self.cursor(cf, range, Direction::Forward).map(KeyCursor)
    }

    /// Returns the value for which these bytes of a column family stand.
    pub(super) fn value_of(&self, cf: CfName, stored: &[u8]) -> Result<Vec<u8>> {
        if let Some(reference) = Reference::parse(stored)
            && let Some(values) = self.long_values(cf)?
        {
            return Ok(reference.load(values)?.value().to_vec());
        }
        Ok(stored.to_vec())
    }

    /// Returns the table of long values, if this column family has references to it.
    fn long_values(&self, cf: CfName) -> Result<Option<&Arc<Table>>> {
        if cf != CF_DEFAULT {
            return Ok(None);
        }
        if let Some(table) = self.long_values.get() {
            return Ok(table.as_ref());
        }
        let table = self.long_table(VALUES)?;
        Ok(self.long_values.get_or_init(|| table).as_ref())
    }

    /// Opens one of the two tables for long values, if the file has them.
    pub(super) fn long_table(&self, name: &'static str) -> Result<Option<Arc<Table>>> {
        self.separates_long_values.then(|| self.open_table(name)).transpose()
    }

    pub(super) fn table(&self, cf: CfName) -> Result<&Arc<Table>> {
        let slot = self
            .cfs
            .iter()
            .position(|&name| name == cf)
            .ok_or_else(|| Error::UnknownCf(cf.to_owned()))?;
        if let Some(table) = self.tables[slot].get() {
            return Ok(table);
        }
        let table = self.open_table(cf)?;
        Ok(self.tables[slot].get_or_init(|| table))
    }

    fn open_table(&self, name: &'static str) -> Result<Arc<Table>> {
        let table = self.transaction.open_table(definition(name));
        table.map(Arc::new).map_err(|e| open::storage_error("open a column family", e.into()))
    }
}
