//! One budget for cached entries and one for logs on disk, shared by all regions.
//!
//! With a limit for each region, a thousand regions would take a thousand times that limit. So the
//! store adds up the usage of its regions, and the larger ones free some space if the sum is too
//! high.
//!
//! | the logs take | a log of at least average size is truncated |
//! |---|---|
//! | over half of the budget | up to the slowest member |
//! | over the budget | completely; a member that lacks entries gets a snapshot |
//!
//! A region without new entries needs neither its cache nor its log, and gives up both.
//!
//! Only a leader can truncate a log. So a store relies on the other stores to enforce the same
//! budget.

use raftkv::peer::GcLimits;

use super::MultiStore;
#[cfg(feature = "server")]
use super::Replica;
use crate::membership::MembershipNode;

/// Ticks between two checks of the logs. All truncations of one check can share a sync.
const LOG_CHECK_INTERVAL_TICKS: u64 = 20;

/// Ticks without a new entry after which a region is idle. This is less than the time after which
/// a server's regions sleep.
const TICKS_UNTIL_LOG_IS_IDLE: u64 = 100;

/// The size at which the log of an idle region is truncated, in bytes.
const IDLE_LOG_BYTES: u64 = 4 << 10;

/// The size of all logs at which a store that is short of space truncates them, in bytes.
#[cfg(feature = "server")]
const SHORT_LOG_BYTES: u64 = 1 << 20;

/// The limits for all regions of a store together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// The memory for cached entries, in bytes. Entries that are not applied yet always stay
    /// cached.
    pub cache_bytes: usize,
    /// The size of the entries in all logs, in bytes.
    pub log_bytes: u64,
}

impl<N: MembershipNode> MultiStore<N> {
    /// Sets the limits for all regions together. Without this call, only per-region limits apply.
    pub fn set_budget(&mut self, budget: Budget) {
        self.upkeep.budget = Some(budget);
    }

    pub(super) fn tick_budget(&mut self) {
        let Some(budget) = self.upkeep.budget else { return };
        self.tick_patrol();
        self.trim_caches(budget.cache_bytes);
        if self.ticks.is_multiple_of(LOG_CHECK_INTERVAL_TICKS) {
            self.trim_logs(budget.log_bytes / 2, budget.log_bytes);
        }
    }

    /// Reports whether the disk has too little space for large commits and rare syncs.
    #[cfg(feature = "server")]
    pub(super) fn set_space_scarce(&mut self, is_scarce: bool) {
        if let Some(pace) = &mut self.writes.pace {
            pace.is_space_scarce = is_scarce;
        }
    }

    /// Keeps the files from growing. Call this after each tick while the disk is short of space.
    /// Above `log_budget` bytes, the logs are truncated even if a member lacks entries.
    #[cfg(feature = "server")]
    pub(super) fn save_space(&mut self, log_budget: u64) {
        // Even a delete copies its pages, and the old ones are free only after a sync.
        if !self.writes.unsynced.is_empty() {
            self.writes.unsynced.make_due();
        }
        if self.ticks.is_multiple_of(LOG_CHECK_INTERVAL_TICKS) {
            self.trim_logs(SHORT_LOG_BYTES, log_budget);
        }
    }

    /// Keeps the regions from counting as idle, so that their short logs are not truncated now.
    #[cfg(feature = "server")]
    pub(super) fn postpone_idle_logs(&mut self) {
        for replica in self.replicas.values_mut() {
            replica.last_growth.1 = self.ticks;
        }
    }

    /// Makes the next round sync the data, even if nothing has changed. That frees the old pages
    /// which a reader has kept through the last sync.
    #[cfg(feature = "server")]
    pub(super) fn sync_again(&mut self) {
        let mut all = self.replicas.iter();
        if let Some((region, _)) = all.find(|(_, r)| r.is_initialised() && !r.peer.is_installing())
        {
            self.unsynced_regions.insert(*region);
            self.writes.unsynced.make_due();
        }
    }

    /// Returns true if applied data is on its way to a sync.
    #[cfg(feature = "server")]
    pub(super) fn is_writing_data(&self) -> bool {
        !self.data.is_empty()
            || self.writes.committing.is_some()
            || !self.writes.unsynced.is_empty()
    }

    /// Returns the status of each peer whose entries are on their way to this store's own log.
    #[cfg(feature = "server")]
    pub(super) fn logging(&self) -> impl Iterator<Item = raftkv::node::NodeStatus> {
        let peers = self.replicas.values().map(|replica| (&replica.peer, replica.peer.status()));
        peers
            .filter(|(peer, status)| peer.persisted() < status.last_index)
            .map(|(_, status)| status)
    }

    /// Returns true if all entries are applied and their data is durable, except for the entries
    /// that may still wait for another follower.
    #[cfg(feature = "server")]
    pub(super) fn is_synced(&self) -> bool {
        let is_applied = |replica: &Replica<N>| {
            let (applied, status) = (replica.apply.state().applied_index, replica.peer.status());
            applied >= status.last_index
                || (applied >= status.committed && !needs_only_its_leader(replica))
        };
        !self.is_writing_data() && self.replicas.values().all(is_applied)
    }

    /// Returns true if this store leads a region whose last entry is not committed yet, or holds a
    /// request that is not in a log yet, as it does during an election.
    #[cfg(feature = "server")]
    pub(super) fn awaits_majority(&self) -> bool {
        self.replicas.values().any(|replica| {
            let status = replica.peer.status();
            let has_uncommitted = status.is_leader() && status.committed < status.last_index;
            has_uncommitted || !replica.retries.is_empty()
        })
    }

    /// Gives each region that has cached entries an equal share.
    fn trim_caches(&mut self, budget: usize) {
        let all = self.replicas.values_mut().map(|replica| replica.peer.node_mut().storage_mut());
        let caching: Vec<_> = all.filter(|storage| storage.cached_bytes() > 0).collect();
        let share = budget / caching.len().max(1);
        for storage in caching {
            storage.trim_cache(share);
        }
    }

    /// Truncates logs up to the slowest member if they take over `plenty` bytes, and completely if
    /// they take over `budget`.
    fn trim_logs(&mut self, plenty: u64, budget: u64) {
        let total: u64 = self.replicas.values().map(|replica| replica.peer.log_bytes()).sum();
        let average = total / self.replicas.len().max(1) as u64;
        let mut long = Vec::new();
        for (&region, replica) in &mut self.replicas {
            let (last_index, bytes) = (replica.peer.status().last_index, replica.peer.log_bytes());
            if replica.last_growth.0 != last_index {
                replica.last_growth = (last_index, self.ticks);
            }
            let idle = self.ticks - replica.last_growth.1 >= TICKS_UNTIL_LOG_IS_IDLE;
            if idle {
                replica.peer.node_mut().storage_mut().trim_cache(0);
            }
            let large = total > plenty && bytes >= average;
            if replica.leads() && bytes >= IDLE_LOG_BYTES && (large || idle) {
                // The receiver of a snapshot needs the entries after it. Without them, it would need
                // one snapshot after another.
                let forced =
                    large && total > budget && !replica.peer.node().storage().holds_snapshot();
                // `log_gc` ignores slow members if the log has twice this size.
                let bytes = if forced { bytes / 2 } else { bytes };
                let limits = GcLimits { bytes, ..self.config.gc };
                // While a member is down, there may be nothing to remove. Let the region sleep then.
                if replica.peer.log_gc(limits, replica.durable_applied).is_some() {
                    long.push((region, limits));
                }
            }
        }
        for (region, limits) in long {
            self.wake(region);
            self.truncate_log(region, limits);
        }
    }
}

/// Returns true for a follower whose last entry will be committed without any other follower: it
/// came from the current leader, and the two are a majority.
#[cfg(feature = "server")]
fn needs_only_its_leader<N: MembershipNode>(replica: &Replica<N>) -> bool {
    let (status, peers) = (replica.peer.status(), &replica.region().peers);
    let all_vote = peers.iter().all(|peer| peer.role() == proto::metapb::PeerRole::Voter);
    let last_term = replica.peer.node().storage().term_of(status.last_index);
    // The storage lacks an entry that has only just arrived.
    let is_current = last_term.ok().is_none_or(|term| term == status.term);
    !status.is_leader() && all_vote && peers.len() <= 3 && is_current
}
