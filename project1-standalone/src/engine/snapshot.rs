//! A consistent view of the database.

use std::sync::{Arc, OnceLock};

use redb::{ReadTransaction, ReadableDatabase, ReadableTable};

use super::{CfName, Current, Cursor, Direction, MAX_CFS, Table, definition, open};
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
        Ok(value.map(|guard| guard.value().to_vec()))
    }

    /// Returns a cursor over `range`. It starts before the first pair in its `direction`.
    pub fn cursor(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<Cursor> {
        Cursor::new(self.table(cf)?.clone(), range, direction, self.reader_token.clone())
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
        let table = self
            .transaction
            .open_table(definition(cf))
            .map_err(|e| open::storage_error("open a column family", e.into()))?;
        Ok(self.tables[slot].get_or_init(|| Arc::new(table)))
    }
}
