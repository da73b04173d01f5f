//! After a restart: the reports that the scheduler needs before it allocates ids and timestamps
//! again.
//!
//! If the scheduler's disk is lost, an administrator may restore an older copy of its data. Then
//! ids and timestamps above the saved bounds are in use, and only the stores know them. The
//! scheduler cannot tell an older copy from the newest one. So each start with the data of a
//! bootstrapped cluster begins with a wait for reports.
//!
//! **Ids** need a heartbeat with a `store_report` from each store. The report lists all peers of
//! the store, and its tombstones. The wait lasts at least 3 s. It ends when all stores have sent a
//! report, or when the leaders of all regions have, and after 30 s at the latest.
//!
//! **Timestamps** need a `SyncMaxTS` from each store, with the largest timestamp that the store has
//! seen. The wait ends when all stores have sent one, and after 3 s at the latest.
//!
//! Both waits are measured from the first message of any store. A running store reports within two
//! seconds. As long as no store is running, there is nothing to report, and no use for ids or
//! timestamps.
//!
//! Regions need no such wait. A leader's report is as new as the saved region or newer, and the
//! newer one wins. But until all leaders have reported, no store becomes a tombstone.
//!
//! # Numbers in flight
//!
//! An id or a timestamp that was allocated just before the restart may be in use but missing from
//! the reports. For example, a split is in progress, or a transaction has started since its store
//! last asked for a timestamp. So the scheduler leaves a gap above the largest reported number:
//! [`ID_STEP`](crate::scheduler::ID_STEP) ids, and [`UNREPORTED`] milliseconds.
//!
//! # False timestamps
//!
//! A reported timestamp may be up to a day ahead of the machine's clock ([`MAX_AHEAD`]). TiKV's PD
//! has the same limit when an administrator resets the time. If a store reports a later one, either
//! the clock or the report is wrong. After a restart, the scheduler then allocates no timestamps
//! until the clock is corrected or the store stops reporting it. So no report can move the time
//! ahead by more than a day.

use std::collections::{BTreeMap, BTreeSet};

use proto::metapb::Region;
use proto::pdpb::{
    Error, ErrorType, RecoveryPlan, StoreReport, SyncMaxTsRequest, SyncMaxTsResponse, Timestamp,
};

use super::stores::unknown;
use super::{Cluster, refusal};
use crate::scheduler::Millis;

/// The time within which every running store reports.
const REPORT_WINDOW_MS: Millis = 3_000;

/// The maximum time that id allocation waits for a store that is down.
const DOWN_STORE_TIMEOUT: Millis = 30_000;

/// The gap above the largest reported timestamp. Stores ask for a timestamp every second and save
/// it every two seconds. So a report may be older by that much, and by a little more under load.
pub const UNREPORTED: Millis = 5_000;

/// The maximum distance between the machine's clock and a reported timestamp ahead of it.
pub const MAX_AHEAD: Millis = 24 * 60 * 60 * 1_000;

/// A timestamp that is too far ahead is forgotten if its store does not repeat it within this time.
const FUTURE_TIMESTAMP_TTL: Millis = 5_000;

/// The reports of the stores since the start.
///
/// - `may_allocate_ids` and `may_allocate_timestamps` never change back to `false`.
/// - Each heartbeat's answer asks the store for its report if that is still missing, even after the
///   wait is over.
#[derive(Debug)]
pub(super) struct Restart {
    /// True if ids may be allocated.
    may_allocate_ids: bool,
    /// True if timestamps may be allocated.
    may_allocate_timestamps: bool,
    /// The time of the first message from a store, in uptime.
    first_message_time: Option<Millis>,
    /// The stores that have not reported their peers.
    stores_without_peer_report: BTreeSet<u64>,
    /// True if the cluster is new, or if every key belongs to a region whose leader has reported.
    /// Then a store that is down cannot have an unknown region.
    knows_all_regions: bool,
    /// The stores that have not reported a timestamp.
    stores_without_timestamp: BTreeSet<u64>,
    /// The stores that reported a timestamp too far ahead of the clock, with the time of the last
    /// such report.
    stores_ahead_of_clock: BTreeMap<u64, Millis>,
    /// The largest reported timestamp, physical and logical part in one number, or 0 if there is
    /// none.
    max_reported_ts: u64,
}

impl Restart {
    /// Expects reports from `stores`, if the cluster was bootstrapped before.
    pub(super) fn new(was_open: bool, stores: impl Iterator<Item = u64>) -> Self {
        let stores: BTreeSet<u64> = stores.filter(|_| was_open).collect();
        Restart {
            may_allocate_ids: !was_open,
            may_allocate_timestamps: !was_open,
            first_message_time: None,
            stores_without_peer_report: stores.clone(),
            knows_all_regions: !was_open,
            stores_without_timestamp: stores,
            stores_ahead_of_clock: BTreeMap::new(),
            max_reported_ts: 0,
        }
    }

    fn refuse(&self, what: &str, missing: &BTreeSet<u64>) -> Error {
        let whom = match missing.first() {
            _ if self.first_message_time.is_none() => "the first store: start one".into(),
            Some(_) => format!("stores {missing:?}"),
            None => "more stores".into(),
        };
        let text = format!("no {what} yet: the restarted scheduler waits for reports from {whom}");
        refusal(ErrorType::Unknown, text)
    }
}

impl Cluster {
    /// Returns false after a restart until the stores have reported. Meanwhile the scheduler
    /// refuses requests for ids.
    pub fn gives_ids(&self) -> bool {
        self.restart.may_allocate_ids
    }

    /// Returns false after a restart until the stores have reported. Meanwhile the scheduler
    /// refuses requests for timestamps.
    pub fn gives_timestamps(&self) -> bool {
        self.restart.may_allocate_timestamps
    }

    /// Allocates timestamps without waiting for reports. The caller knows that the saved bound is
    /// not from an older copy.
    #[cfg(feature = "server")]
    pub(in crate::scheduler) fn trust_saved_timestamps(&mut self) {
        self.restart.may_allocate_timestamps = true;
    }

    /// Returns false after a restart while a store may have peers that the map does not show.
    pub(super) fn knows_all_peers(&self) -> bool {
        self.restart.knows_all_regions
    }

    pub(super) fn check_ids(&self) -> Result<(), Error> {
        let missing = || self.restart.refuse("ids", &self.restart.stores_without_peer_report);
        self.restart.may_allocate_ids.then_some(()).ok_or_else(missing)
    }

    pub(super) fn check_timestamps(&self) -> Result<(), Error> {
        let missing = || match self.restart.stores_ahead_of_clock.keys().next() {
            Some(store) => {
                let text = format!(
                    "no timestamps: store {store} has seen one that is more than a day ahead of \
                     this machine's clock. Correct the clock. If it is right, see the \
                     scheduler's log"
                );
                refusal(ErrorType::Unknown, text)
            }
            None => self.restart.refuse("timestamps", &self.restart.stores_without_timestamp),
        };
        self.restart.may_allocate_timestamps.then_some(()).ok_or_else(missing)
    }

    /// Notes a message from a store. A store that is not in the saved data joined after the copy
    /// was made, so it must report its peers, too.
    pub(super) fn heard(&mut self, store: u64, now: Millis) {
        self.restart.first_message_time.get_or_insert(now);
        if !self.restart.may_allocate_ids && store != 0 && !self.stores.contains_key(&store) {
            self.restart.stores_without_peer_report.insert(store);
        }
        self.end_wait(now);
    }

    /// Ends the wait if all reports have arrived, or if it has lasted long enough.
    pub(super) fn end_wait(&mut self, now: Millis) {
        let restart = &mut self.restart;
        let Some(since) = restart.first_message_time else { return };
        let waited = now.saturating_sub(since);
        let all = restart.stores_without_peer_report.is_empty()
            || restart.knows_all_regions
            || waited >= DOWN_STORE_TIMEOUT;
        if !restart.may_allocate_ids && waited >= REPORT_WINDOW_MS && all {
            restart.may_allocate_ids = true;
            self.ids.leave_gap(&mut self.outbox);
            let missing = &restart.stores_without_peer_report;
            tracing::info!(?missing, "ids are available after the restart");
        }
        restart
            .stores_ahead_of_clock
            .retain(|_, said| now.saturating_sub(*said) < FUTURE_TIMESTAMP_TTL);
        let all = restart.stores_without_timestamp.is_empty() || waited >= REPORT_WINDOW_MS;
        if !restart.may_allocate_timestamps && all && restart.stores_ahead_of_clock.is_empty() {
            restart.may_allocate_timestamps = true;
            if restart.max_reported_ts > 0 {
                self.tso.skip(restart.max_reported_ts.saturating_add(UNREPORTED << 18));
            }
            let missing = &restart.stores_without_timestamp;
            tracing::info!(?missing, "timestamps are available again");
        }
    }

    /// Checks whether the leaders of all regions have reported, then works like `end_wait`. The
    /// check looks at the whole map, so it does not run at each report.
    pub(super) fn tick_restart(&mut self, now: Millis) {
        if !self.restart.may_allocate_ids || !self.restart.knows_all_regions {
            let all = self.regions.scan(&[], &[]);
            // If there is no hole, each region starts at the end of the one before. The first
            // starts at the empty key, and the last has no end key.
            let bound: &[u8] = &[];
            let starts = all.iter().map(|info| &info.region.start_key[..]).chain([bound]);
            let ends = [bound].into_iter().chain(all.iter().map(|info| &info.region.end_key[..]));
            let covered = !all.is_empty() && starts.eq(ends);
            self.restart.knows_all_regions =
                covered && all.iter().all(|info| info.leader.is_some());
        }
        self.end_wait(now);
    }

    /// Marks the ids of a region, its peers and their stores as used.
    pub(super) fn skip_ids_of(&mut self, region: &Region) {
        let peers = region.peers.iter().flat_map(|peer| [peer.id, peer.store_id]);
        for id in peers.chain([region.id]) {
            self.ids.skip(id, &mut self.outbox);
        }
    }

    /// Handles a store's report of its peers. Returns a request for the report if it is missing.
    pub(super) fn take_report(
        &mut self,
        store: u64,
        report: Option<&StoreReport>,
    ) -> Option<RecoveryPlan> {
        let Some(report) = report else {
            // The stores report once: there is no second step.
            return self
                .restart
                .stores_without_peer_report
                .contains(&store)
                .then_some(RecoveryPlan { step: 1 });
        };
        let states = report.peer_reports.iter().filter_map(|peer| peer.region_state.as_ref());
        for region in states.filter_map(|state| state.region.as_ref()) {
            self.skip_ids_of(region);
        }
        self.restart.stores_without_peer_report.remove(&store);
        None
    }

    /// Handles a store's report of the largest timestamp that it has seen. All later timestamps are
    /// larger. `wall` is the machine's clock, in milliseconds since 1970.
    ///
    /// The answer has an error if the sender is not a store of this cluster, or the timestamp is
    /// more than [`MAX_AHEAD`] ahead of the clock.
    pub fn sync_max_ts(
        &mut self,
        request: &SyncMaxTsRequest,
        now: Millis,
        wall: Millis,
    ) -> SyncMaxTsResponse {
        let done = self.check_open(request.header.as_ref()).and_then(|()| {
            let store = request.header.map_or(0, |header| header.sender_id);
            self.take_timestamp(store, request.max_ts.unwrap_or_default(), now, wall)
        });
        SyncMaxTsResponse { header: self.header(done.err()) }
    }

    fn take_timestamp(
        &mut self,
        store: u64,
        seen: Timestamp,
        now: Millis,
        wall: Millis,
    ) -> Result<(), Error> {
        if !self.stores.contains_key(&store) {
            return Err(unknown(store));
        }
        let physical = seen.physical.cast_unsigned();
        let whole = physical.saturating_mul(1 << 18).saturating_add(seen.logical.cast_unsigned());
        if self.tso.is_from_the_future(whole, wall.saturating_add(MAX_AHEAD)) {
            let text = format!(
                "store {store} reports a timestamp of {physical} ms, more than a day ahead of this machine's clock ({wall} ms): correct the clock"
            );
            if !self.restart.may_allocate_timestamps
                && self.restart.stores_ahead_of_clock.insert(store, now).is_none()
            {
                tracing::error!(
                    "{text}; until then the scheduler allocates no timestamps. If this clock is \
                     right, a scheduler's clock was once ahead: set this one to the reported time \
                     until a transaction works, and then set it back"
                );
            }
            return Err(refusal(ErrorType::InvalidValue, text));
        }
        if self.restart.may_allocate_timestamps {
            self.tso.skip(whole);
        }
        self.restart.max_reported_ts = self.restart.max_reported_ts.max(whole);
        self.restart.stores_ahead_of_clock.remove(&store);
        self.restart.stores_without_timestamp.remove(&store);
        self.heard(store, now);
        Ok(())
    }
}
