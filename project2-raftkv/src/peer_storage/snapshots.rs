//! Outgoing snapshots: consensus requests them, the region worker builds them, and they are kept
//! for a while.
//!
//! Consensus asks with a plain function call and cannot wait. So the first answer is "temporarily
//! unavailable". The slot remembers the request, the store has the region worker build the
//! snapshot, and the next call finds it here. A snapshot that is older than the start of the log is
//! useless, because its receiver would still need truncated entries. Then a new one is built.

use std::sync::Arc;

use proto::eraftpb::Snapshot;
use raftcore::StorageError;

use super::PeerStorage;
use crate::snapshot::SnapSource;

/// The state of a peer's snapshot.
#[derive(Debug, Default)]
pub enum SnapshotSlot {
    /// There is no snapshot, and none was requested.
    #[default]
    Empty,
    /// Consensus has requested a snapshot.
    Wanted,
    /// The region worker is building the snapshot.
    Building,
    /// The snapshot is ready. It keeps old pages of the database in use, so it is dropped after a
    /// while.
    Built(Arc<SnapSource>),
}

impl SnapshotSlot {
    pub(super) fn ask(&mut self, at_least: u64, _to: u64) -> Result<Snapshot, StorageError> {
        match self {
            SnapshotSlot::Built(source) if source.index() >= at_least => {
                return Ok(source.snapshot().clone());
            }
            SnapshotSlot::Wanted | SnapshotSlot::Building => {}
            SnapshotSlot::Empty | SnapshotSlot::Built(_) => *self = SnapshotSlot::Wanted,
        }
        Err(StorageError::SnapshotTemporarilyUnavailable)
    }
}

impl PeerStorage {
    /// Returns true once for each request from consensus that needs a new snapshot. The caller must
    /// then start to build it.
    pub fn begin_build(&mut self) -> bool {
        let slot = self.snapshots.get_mut();
        let wanted = matches!(slot, SnapshotSlot::Wanted);
        if wanted {
            *slot = SnapshotSlot::Building;
        }
        wanted
    }

    /// Stores the built snapshot. `None` means that it could not be built, and the next request
    /// starts again.
    pub fn built(&mut self, source: Option<Arc<SnapSource>>) {
        *self.snapshots.get_mut() = source.map_or(SnapshotSlot::Empty, SnapshotSlot::Built);
    }

    /// Returns the built snapshot with this index, for sending.
    pub fn source(&self, index: u64) -> Option<Arc<SnapSource>> {
        match &*self.snapshots.borrow() {
            SnapshotSlot::Built(source) if source.index() == index => Some(source.clone()),
            _ => None,
        }
    }

    /// Drops a built snapshot.
    pub fn release_snapshot(&mut self) {
        let slot = self.snapshots.get_mut();
        if matches!(slot, SnapshotSlot::Built(_)) {
            *slot = SnapshotSlot::Empty;
        }
    }

    /// Returns true if there is a built snapshot.
    pub fn holds_snapshot(&self) -> bool {
        matches!(&*self.snapshots.borrow(), SnapshotSlot::Built(_))
    }
}
