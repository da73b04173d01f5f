//! The storage of project 1, directly on the engine.

use proto::kvrpcpb::Context;

use super::{EngineReader, Modify, Storage};
use crate::Result;
use crate::engine::{Durability, Engine, WriteBatch};

/// A [`Storage`] on one disk.
///
/// A write commits with an fsync before its future completes, and blocks its thread during the
/// commit. This is a shortcut. The server therefore puts a writer thread in front of this storage
/// (`server::GroupCommit`), which merges waiting writes into one commit.
pub struct StandaloneStorage {
    engine: Engine,
}

impl StandaloneStorage {
    /// Creates a storage on an open engine.
    pub fn new(engine: Engine) -> Self {
        StandaloneStorage { engine }
    }
}

impl Storage for StandaloneStorage {
    type Reader = EngineReader;

    /// Commits the whole batch atomically and durably.
    ///
    /// An acknowledged write must survive a crash. There are no regions yet, so `context` is not
    /// needed.
    ///
    /// The changes take effect in their order, so the last change of a key wins. A range includes
    /// its start but not its end. An empty batch, an empty key, an empty value and the deletion of
    /// an absent key are all allowed.
    ///
    /// # Errors
    /// A batch with an unknown column family is refused whole, with a definite error
    /// ([`Error::is_definite`](crate::Error::is_definite)). A disk error is indefinite, because the
    /// bytes may have reached the disk.
    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        // BEGIN SOLUTION 1.write
        let _ = context; // it names a region, and there are none yet
        // One commit for the whole batch. With one for each change, a crash or a reader between two
        // of them would find only a part of the batch.
        let mut writes = WriteBatch::new();
        for modify in batch {
            match modify {
                Modify::Put { cf, key, value } => writes.put(cf, key, value),
                Modify::Delete { cf, key } => writes.delete(cf, key),
                Modify::DeleteRange { cf, range } => writes.delete_range(cf, range),
            }
        }
        // Immediate, because the caller acknowledges the write to a client. Without the fsync, a
        // power failure would lose it.
        self.engine.write(&writes, Durability::Immediate)
        // END SOLUTION
    }

    /// Opens a reader on the current data.
    ///
    /// All reads through one reader must see the same state, the one from when it was opened,
    /// even if other writes commit in between. That state has every write that was acknowledged
    /// before this call, and no write that begins after it has returned.
    async fn reader(&self, context: &Context) -> Result<EngineReader> {
        // BEGIN SOLUTION 1.read
        let _ = context; // it names a region, and there are none yet
        // One snapshot for all reads. If each read took its own, a batch that commits between two
        // of them would be seen in part.
        Ok(EngineReader::new(self.engine.snapshot()?))
        // END SOLUTION
    }
}
