//! Tells which regions a store serves, for the dashboard.
//!
//! A region is available if its leader answers a read within [`ANSWER_TIMEOUT`]. `tinykv ctl health`
//! sends that read as a client. The store asks itself instead, so the page does not count these reads
//! as load. They run in the background, because the page wants an answer every second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use multiraft::raftstore::PeerReport;
use multiraft::raftstore::server::Inputs;
use parking_lot::Mutex;
use proto::kvrpcpb::Context;
use raftkv::{RaftStorage, RegionId};
use standalone::Storage as _;
use standalone::server::task;

/// The time limit for the answer of a store or a region.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The largest number of regions that a store reads, because a read wakes its region. The others
/// count as served while the store leads them.
const MAX_READ_REGIONS: usize = 64;

/// The reads of the regions that a store leads. Clones share them.
#[derive(Clone)]
pub(super) struct Availability {
    storage: Arc<RaftStorage<Inputs>>,
    /// The start of each region's first read since its last answer.
    unanswered_since: Arc<Mutex<BTreeMap<RegionId, Instant>>>,
}

impl Availability {
    pub(super) fn new(storage: Arc<RaftStorage<Inputs>>) -> Self {
        Availability { storage, unanswered_since: Arc::default() }
    }

    /// Returns for each peer's region whether this store serves it, and starts the next reads.
    pub(super) fn check(&self, peers: &[PeerReport]) -> BTreeMap<RegionId, bool> {
        let mut since = self.unanswered_since.lock();
        let mut earlier = std::mem::take(&mut *since);
        for peer in peers.iter().filter(|peer| peer.leads).take(MAX_READ_REGIONS) {
            since.insert(
                peer.region.id,
                earlier.remove(&peer.region.id).unwrap_or_else(Instant::now),
            );
            tokio::spawn(task(self.clone().read(peer.clone())));
        }
        let is_late = |region| since.get(&region).is_some_and(|at| at.elapsed() >= ANSWER_TIMEOUT);
        peers.iter().map(|peer| (peer.region.id, peer.leads && !is_late(peer.region.id))).collect()
    }

    async fn read(self, peer: PeerReport) {
        let (region_id, region_epoch) = (peer.region.id, peer.region.region_epoch);
        let context =
            Context { region_id, region_epoch, peer: Some(peer.me), ..Context::default() };
        if self.storage.reader(&context).await.is_ok() {
            self.unanswered_since.lock().remove(&region_id);
        }
    }
}
