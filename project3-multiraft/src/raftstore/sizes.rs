//! Keeps the sizes of regions right, and starts a split when a region is too large.
//!
//! Apply adds what it writes to a region's size. It cannot know what a write replaces or deletes,
//! so a leader corrects the size with a scan on the region worker. A region is scanned:
//!
//! - at once if it may have outgrown the limit, and again until it is split;
//! - only after it has grown by a quarter, if it is too large but has no key to split at;
//! - in turn with the other regions after any change, and once an hour for expired values. These
//!   scans read 1 MiB per second on average. Only a store with a [`Budget`](super::Budget) makes
//!   them.
//!
//! A region never has two scans at a time.

use proto::metapb::Region;

use super::replica::Replica;
use super::split_check::Measured;
use super::{Job, MultiStore};
use crate::membership::MembershipNode;

/// Ticks after which a split is requested again, if the first request had no effect.
const SPLIT_TIMEOUT_TICKS: u64 = 100;

/// After a scan, the patrol pauses for one tick per this many bytes.
const SCANNED_BYTES_PER_TICK: u64 = 50 << 10;

/// Ticks between two rounds of the patrol.
const PATROL_INTERVAL_TICKS: u64 = 100;

/// Ticks after which the patrol scans a region even without a change.
const RESCAN_INTERVAL_TICKS: u64 = 72_000;

/// The last scan of a region.
#[derive(Debug, Default)]
pub(super) struct Scan {
    is_running: bool,
    /// The store's tick and the region's applied index when the scan was requested.
    requested_tick: u64,
    applied_index: u64,
    /// The region's version, if it was too large and had no key to split at.
    unsplittable_version: Option<u64>,
}

/// The position of the scans that take turns.
#[derive(Debug, Default)]
pub(super) struct ScanPosition {
    /// The lowest region id that this round has not looked at.
    next_region_id: u64,
    /// The tick at which the patrol continues.
    resume_tick: u64,
}

impl<N: MembershipNode> Replica<N> {
    fn version(&self) -> u64 {
        self.region().region_epoch.map_or(0, |epoch| epoch.version)
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Measures a region that may be too large, or repeats the request for its split.
    pub(super) fn tick_split(&mut self, region: u64) {
        let limit = self.config.split_bytes;
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        if replica.scan.is_running {
            return;
        }
        if let Some(ticks) = &mut replica.splitting {
            *ticks += 1;
            if *ticks < SPLIT_TIMEOUT_TICKS {
                return;
            }
            replica.splitting = None;
        }
        if !replica.leads() {
            return;
        }
        let is_unsplittable = replica.scan.unsplittable_version == Some(replica.version());
        // This is the size that a scan has found, or the region's share of it after a split.
        let is_overdue = !is_unsplittable && replica.size.saturating_sub(replica.grown) >= limit;
        // A scan takes time. So do not start one before the region has grown by a fraction.
        let step = if is_unsplittable { replica.size / 4 } else { limit / 16 };
        let has_grown = replica.grown >= step.max(1) && replica.size.max(replica.grown) >= limit;
        if is_overdue && !replica.split_at.is_empty() {
            // The scheduler has sent no ids. The keys are still good.
            let at = std::mem::take(&mut replica.split_at);
            self.ask_for_split(region, at);
        } else if is_overdue || has_grown {
            self.measure(region, limit);
        }
    }

    /// Lets regions split at any key. Every store of the cluster must do so, or none.
    #[cfg(feature = "server")]
    pub(super) fn hold_only_raw_keys(&mut self) {
        self.upkeep.is_raw_only = true;
    }

    /// Returns a region that this store leads, and that is too large but has no key to split at.
    #[cfg(feature = "server")]
    pub(super) fn unsplittable(&self) -> Option<u64> {
        let is_stuck =
            |r: &Replica<N>| r.scan.unsplittable_version == Some(r.version()) && r.leads();
        self.replicas.iter().find(|(_, replica)| is_stuck(replica)).map(|(&region, _)| region)
    }

    /// Returns true if a scan is running, or waits for the worker.
    #[cfg(feature = "server")]
    pub(super) fn is_scanning(&self) -> bool {
        self.replicas.values().any(|replica| replica.scan.is_running)
    }

    /// Keeps the patrol from starting a scan in the next tick.
    #[cfg(feature = "server")]
    pub(super) fn postpone_patrol(&mut self) {
        let resumes_at = &mut self.upkeep.scan_position.resume_tick;
        *resumes_at = (self.ticks + 2).max(*resumes_at);
    }

    /// Measures the next region whose size may be outdated, if it is time.
    pub(super) fn tick_patrol(&mut self) {
        if self.ticks < self.upkeep.scan_position.resume_tick {
            return;
        }
        let is_outdated = |replica: &Replica<N>| {
            let Scan { is_running, requested_tick: tick, applied_index: applied, .. } =
                replica.scan;
            let is_stale =
                applied != replica.peer.applied() || self.ticks - tick > RESCAN_INTERVAL_TICKS;
            replica.leads() && !is_running && replica.splitting.is_none() && is_stale
        };
        let mut rest = self.replicas.range(self.upkeep.scan_position.next_region_id..);
        match rest.find(|(_, replica)| is_outdated(replica)) {
            Some((&region, _)) => {
                // The result of the scan sets the time.
                self.upkeep.scan_position = ScanPosition {
                    next_region_id: region.saturating_add(1),
                    resume_tick: u64::MAX,
                };
                self.measure(region, self.config.split_bytes);
            }
            None => {
                self.upkeep.scan_position = ScanPosition {
                    next_region_id: 0,
                    resume_tick: self.ticks + PATROL_INTERVAL_TICKS,
                }
            }
        }
    }

    /// Requests a scan, which also finds the region's middle if it has at least `split_bytes`.
    pub(super) fn measure(&mut self, region: u64, split_bytes: u64) {
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        if std::mem::replace(&mut replica.scan.is_running, true) {
            return;
        }
        (replica.scan.requested_tick, replica.scan.applied_index) =
            (self.ticks, replica.peer.applied());
        replica.splitting = Some(0);
        replica.grown = 0;
        let region = replica.region().clone();
        self.resting.jobs.push(Job::SplitCheck { region, split_bytes });
        self.busy.insert(0);
    }

    /// Handles the measured size of a region, and prepares a split if the region is too large.
    pub(super) fn measured(&mut self, region: &Region, measured: Measured) {
        self.upkeep.scan_position.resume_tick = self.ticks + measured.size / SCANNED_BYTES_PER_TICK;
        let Some(replica) = self.replicas.get_mut(&region.id) else { return };
        (replica.splitting, replica.scan.is_running) = (None, false);
        let version = replica.version();
        if region.region_epoch.is_none_or(|epoch| epoch.version != version) {
            return;
        }
        replica.size = measured.size + replica.grown;
        let is_unsplittable = measured.middle.is_none() && measured.size >= self.config.split_bytes;
        replica.scan.unsplittable_version = is_unsplittable.then_some(version);
        if let Some(middle) = measured.middle {
            self.ask_for_split(region.id, vec![middle.into()]);
        }
        self.busy.insert(region.id);
    }
}
