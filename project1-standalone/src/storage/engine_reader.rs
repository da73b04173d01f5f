//! A reader over an engine snapshot.

use super::{DynCursor, StorageReader};
use crate::Result;
use crate::engine::{CfName, Direction, Snapshot};
use crate::keys::KeyRange;

/// Reads from one [`Snapshot`]. Its term is 0, because the engine is not replicated.
pub struct EngineReader {
    snapshot: Snapshot,
}

impl EngineReader {
    /// Creates a reader of `snapshot`.
    pub fn new(snapshot: Snapshot) -> Self {
        EngineReader { snapshot }
    }
}

impl StorageReader for EngineReader {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.snapshot.get(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        Ok(Box::new(self.snapshot.cursor(cf, range, direction)?))
    }
}
