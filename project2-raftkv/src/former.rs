//! The names of earlier releases, for programs and solutions that still use them.

#![allow(deprecated)]

use crate::store::Request;
use crate::{Result, Store};

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "renamed to `startup_checks`")]
pub use crate::startup_checks as openings;

impl Store {
    /// Handles the requests that only older drivers send.
    #[allow(clippy::unnecessary_wraps, reason = "the caller returns this result")]
    pub(crate) fn former_request(&mut self, request: Request) -> Result<()> {
        if let Request::Meet { store, disk, callback } = request {
            self.meet(store, disk, callback);
        }
        Ok(())
    }
}

pub(crate) mod peer_storage {
    use std::sync::Arc;

    use proto::eraftpb::HardState;
    use proto::metapb::Region;

    use crate::Result;
    use crate::log_store::LogStore;
    use crate::peer_storage::{PeerStorage, create_from_split, create_uninitialized};

    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `create_from_split`")]
    pub fn born(log: Arc<dyn LogStore>, region: Region, promised: HardState) -> PeerStorage {
        create_from_split(log, region, promised)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `create_uninitialized`")]
    pub fn blank(log: Arc<dyn LogStore>, region: u64) -> Result<PeerStorage> {
        create_uninitialized(log, region)
    }
}

pub(crate) mod pipeline {
    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "renamed to `PendingCommit`")]
    pub use crate::pipeline::PendingCommit as Resting;
}

#[cfg(feature = "server")]
pub(crate) mod server {
    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `TIMEOUT`")]
    pub const PATIENCE: crate::peer::Micros = crate::server::TIMEOUT;
}

pub(crate) mod snapshot {
    use proto::eraftpb;
    use proto::metapb::Region;

    use crate::snapshot::Admission;

    #[doc(hidden)]
    #[deprecated(since = "0.1.2", note = "each store decides this itself")]
    pub trait SnapGate: Send {
        fn admit(&mut self, region: &Region, label: &eraftpb::SnapshotMetadata) -> Admission;
    }

    /// Accepts every snapshot of this region. No store uses it.
    #[derive(Debug, Clone, Copy)]
    pub struct OneRegion(pub u64);

    impl SnapGate for OneRegion {
        fn admit(&mut self, region: &Region, _: &eraftpb::SnapshotMetadata) -> Admission {
            if region.id == self.0 { Admission::Now } else { Admission::Later }
        }
    }
}

pub(crate) mod store {
    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `retry_queue`")]
    pub mod desk {
        pub use crate::store::retry_queue::{Held, Request, RetryQueue as Desk, at_last, may_pass};
    }
}

pub(crate) mod limits {
    #[doc(hidden)]
    #[deprecated(since = "0.1.1", note = "renamed to `HELD_REQUESTS`")]
    pub const DESK: usize = crate::store::limits::HELD_REQUESTS;
}
