//! Network links between stores that the playground can cut.
//!
//! All stores of one process share them. A store drops each message over a cut link, as a broken
//! switch would. Its peers notice the failure as usual, because no messages arrive.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use raftkv::StoreId;

/// The set of cut links, empty by default. Clones share the set.
#[derive(Debug, Clone, Default)]
pub struct Links(Arc<RwLock<BTreeSet<(StoreId, StoreId)>>>);

impl Links {
    /// Cuts the link between two stores, in both directions.
    pub fn cut(&self, one: u64, other: u64) {
        self.0.write().insert(pair(one, other));
    }

    /// Restores the link between two stores.
    pub fn mend(&self, one: u64, other: u64) {
        self.0.write().remove(&pair(one, other));
    }

    /// Returns true if the link between two stores is cut.
    pub fn are_cut(&self, one: u64, other: u64) -> bool {
        self.0.read().contains(&pair(one, other))
    }

    /// Returns all cut links, each with the smaller store id first.
    pub fn all(&self) -> Vec<(StoreId, StoreId)> {
        self.0.read().iter().copied().collect()
    }
}

fn pair(one: u64, other: u64) -> (StoreId, StoreId) {
    (one.min(other), one.max(other))
}
