//! Back pressure from the network. No hole needs this file.
//!
//! The window limits the appends to one member of one group. But a store may lead a hundred groups
//! over one link, and each answer to a heartbeat opens a window a little. So a server can also
//! *hold* a member while the link to it is busy. The member's entries then wait in the log, and not
//! in the link's queue. To the leader, this is only a slower network.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};

/// The ids of the members that get no appends for now. Clones share the set, so one set serves all
/// groups of a store. Only the thread that drives the nodes may change it.
#[derive(Debug, Clone, Default)]
pub struct HeldMembers(Arc<RwLock<BTreeSet<u64>>>);

impl HeldMembers {
    /// Holds these members, and releases all others.
    pub fn replace(&self, ids: BTreeSet<u64>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = ids;
    }

    /// Returns true if this member is held.
    pub fn contains(&self, id: u64) -> bool {
        self.0.read().unwrap_or_else(PoisonError::into_inner).contains(&id)
    }
}
