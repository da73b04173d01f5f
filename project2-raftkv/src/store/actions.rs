//! The actions on the commits of the data. The store's module has their table.

#![allow(dead_code, reason = "a solution may use the store's fields instead")]

use super::Store;

impl Store {
    /// Returns true from the start of a commit until `kv_written`.
    pub(super) fn is_commit_running(&self) -> bool {
        self.committing.is_some()
    }

    /// Makes the next commit durable before any work that waits for it begins.
    pub(super) fn sync_next_commit(&mut self) {
        self.resting.synced = true;
    }

    /// Returns true if any code has asked to sync the next commit.
    pub(super) fn is_next_commit_synced(&self) -> bool {
        self.resting.synced
    }

    /// Asks the driver to commit the collected data. Does nothing without data, and a server may
    /// postpone a small commit that no work needs.
    pub(super) fn request_commit(&mut self) {
        self.pipeline().commit();
    }
}
