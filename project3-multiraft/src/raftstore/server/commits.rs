//! Measures the time from a proposal to its commit. This happens outside the consensus core, which
//! has no clock.
//!
//! When a request has made a leader's log longer, the store records the last index and the time.
//! When the leader's commit index reaches that index, the measurement ends. All records of a leader
//! are dropped when it stops leading.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use prometheus::Histogram;

use crate::raftstore::Store;

/// The maximum number of recorded indices per region. Proposals beyond that are not timed.
const MAX_TIMED_PROPOSALS: usize = 1024;

/// Proposals that are not committed yet. By region: the term, and pairs of an index and the time of
/// its proposal.
#[derive(Default)]
pub(super) struct Commits {
    uncommitted_by_region: BTreeMap<u64, (u64, VecDeque<(u64, Instant)>)>,
}

impl Commits {
    /// Records the last index of a region after a request, if the log has grown.
    pub(super) fn asked(&mut self, store: &Store, region: u64) {
        let Some(peer) = store.peer(region) else { return };
        let status = peer.status();
        if !status.is_leader() {
            return;
        }
        let (term, places) = self.uncommitted_by_region.entry(region).or_default();
        if *term != status.term {
            (*term, *places) = (status.term, VecDeque::new());
        }
        let new = places.back().is_none_or(|(last, _)| *last < status.last_index);
        if new && status.last_index > status.committed && places.len() < MAX_TIMED_PROPOSALS {
            // This is outside the core, so the metrics may read the clock.
            places.push_back((status.last_index, Instant::now()));
        }
    }

    /// Observes the time of all proposals that are committed after a round.
    pub(super) fn look(&mut self, store: &Store, took: &Histogram) {
        self.uncommitted_by_region.retain(|region, (term, places)| {
            let Some(peer) = store.peer(*region) else { return false };
            let status = peer.status();
            if !status.is_leader() || status.term != *term {
                return false;
            }
            while let Some((place, since)) = places.front()
                && *place <= status.committed
            {
                took.observe(since.elapsed().as_secs_f64());
                places.pop_front();
            }
            !places.is_empty()
        });
    }
}
