//! Begins to keep [long values](crate::engine::long_values) apart, and removes the unused ones.

use std::sync::PoisonError;
use std::sync::atomic::Ordering;

use redb::{ReadableTable as _, ReadableTableMetadata as _};

use super::{Current, failed};
use crate::Result;
use crate::engine::long_values::{
    MAX_REMOVED_PER_COMMIT, Reference, UNUSED, VALUES, remove_listed,
};
use crate::engine::{CF_DEFAULT, Durability, Engine, WriteBatch, definition};

impl Current {
    /// Creates the tables for long values, unless the file has them.
    pub(super) fn separate_long_values(&mut self, min_bytes: usize) -> Result<()> {
        if self.min_long_bytes.is_none() {
            self.create_long_tables()?;
        }
        self.min_long_bytes = Some(min_bytes);
        Ok(())
    }

    fn create_long_tables(&self) -> Result<()> {
        let transaction = self.begin(Durability::Immediate)?;
        // An old value may have the form of a reference. It moves into the new table.
        let (mut deletes, mut puts) = (WriteBatch::new(), WriteBatch::new());
        let keys = transaction.open_table(definition(CF_DEFAULT)).map_err(failed)?;
        for pair in keys.iter().map_err(failed)? {
            let (key, value) = pair.map_err(failed)?;
            if Reference::parse(value.value()).is_some() {
                deletes.delete(CF_DEFAULT, key.value());
                puts.put(CF_DEFAULT, key.value(), value.value());
            }
        }
        drop(keys);
        for name in [VALUES, UNUSED] {
            transaction.open_table(definition(name)).map_err(failed)?;
        }
        deletes.apply(&transaction, &[CF_DEFAULT], None)?;
        puts.apply(&transaction, &[CF_DEFAULT], Some(usize::MAX))?;
        transaction.commit().map_err(failed)
    }
}

impl Engine {
    /// Makes this database keep values of `min_bytes` or more apart from their keys. That makes
    /// writes of random keys faster, and cannot be undone. Releases before 0.1.28 would misread the
    /// file, so make them refuse it first.
    ///
    /// The first call for a file reads all of its column family `default`. Old values stay in their
    /// place until they are written again, or the file shrinks.
    ///
    /// # Errors
    /// [`Error::Io`](crate::Error::Io) or [`Error::Corrupt`](crate::Error::Corrupt).
    pub fn separate_long_values(&self, min_bytes: usize) -> Result<()> {
        let _writers = self.lock_writers();
        self.check()?;
        let mut current = self.shared.current.write().unwrap_or_else(PoisonError::into_inner);
        current.separate_long_values(min_bytes)
    }

    /// Returns the number of long values that were deleted or replaced, but still take space.
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn unused_values(&self) -> Result<u64> {
        let view = self.snapshot()?;
        view.long_table(UNUSED)?.map_or(Ok(0), |list| list.len().map_err(failed))
    }

    /// Removes the [unused values](Engine::unused_values). Call this every few seconds. `pause` is
    /// called between two commits, as in [`Engine::shrink`].
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn remove_unused_values(&self, pause: impl FnMut() -> bool) -> Result<()> {
        // Later deletes wait for the next call, so that this one ends.
        let commits = self.unused_values()?.div_ceil(MAX_REMOVED_PER_COMMIT as u64);
        if commits == 0 || self.shared.shrinking.swap(true, Ordering::Acquire) {
            return Ok(());
        }
        let result = self.remove_in_commits(commits, pause);
        self.shared.shrinking.store(false, Ordering::Release);
        result
    }

    fn remove_in_commits(&self, commits: u64, mut pause: impl FnMut() -> bool) -> Result<()> {
        for _ in 0..commits {
            // redb reuses the pages only after a durable commit.
            let writer = self.begin_write(Durability::Immediate)?;
            remove_listed(&writer.transaction, MAX_REMOVED_PER_COMMIT).map_err(failed)?;
            writer.commit(&WriteBatch::new())?;
            if !pause() {
                break;
            }
        }
        Ok(())
    }
}
