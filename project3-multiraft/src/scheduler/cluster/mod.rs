//! The cluster: one struct that holds the whole state and makes every decision.
//!
//! Each call takes a request and the time, changes the struct and returns the answer at once.
//! Writes and orders go to the [`Outbox`]. No call waits, so no other call can see a change that is
//! half done. For example, checking the epoch of a heartbeat and updating the map are one step.
//!
//! The methods are grouped by file: `stores` (also ids and timestamps), `regions`, `split`,
//! `schedule`, `majority`, `abandoned`, `replacement`, `admin`, `gc` and `restart`.

mod abandoned;
mod admin;
mod gc;
mod invariants;
mod majority;
mod presplit;
mod regions;
mod replacement;
mod restart;
mod schedule;
mod split;
mod stores;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proto::metapb::{self, StoreState};
use proto::pdpb::{Error, ErrorType, RequestHeader, ResponseHeader};
use standalone::clock::UnixSeconds;
use standalone::pd::Tso;

use super::Millis;
use super::board::Board;
use super::config::Config;
use super::ids::Ids;
use super::operator::Influence;
use super::operators::Operators;
use super::outbox::Outbox;
use super::region::RegionInfo;
use super::region_map::RegionMap;
use super::rng::Rng;
use super::saved::{self, Corrupt, Saved};
use super::scatter::Group;
use super::store::StoreInfo;
#[cfg(feature = "server")]
pub(super) use majority::NO_MAJORITY;
use restart::Restart;

/// The cluster. See the module for its rules, and [`scheduler`](super) for an overview.
///
/// - Data that must survive a restart is in the outbox before a call returns.
/// - Regions never overlap, and a region's epoch never goes back.
/// - A region has at most one operator.
#[derive(Debug)]
pub struct Cluster {
    config: Config,
    id: u64,
    bootstrapped: bool,
    raw_only: bool,
    ids: Ids,
    tso: Tso,
    /// The machine's clock at the last request for timestamps, in milliseconds since 1970.
    wall: Millis,
    gc_safe_point: u64,
    txn_safe_point: u64,
    /// The holds on the GC safe point, by service. Each is the end of the hold (seconds since 1970)
    /// and the lowest version that must stay.
    holds: BTreeMap<Bytes, (UnixSeconds, saved::SafePoint)>,
    stores: BTreeMap<u64, StoreInfo>,
    regions: RegionMap,
    operators: Operators,
    groups: BTreeMap<String, Group>,
    outbox: Outbox,
    rng: Rng,
    opened: Millis,
    /// The last region that the replica checker has looked at.
    patrolled: u64,
    /// True if enough regions have reported to this process to start balancing.
    prepared: bool,
    restart: Restart,
}

impl Cluster {
    /// Creates a cluster from the saved data. `fresh_id` becomes its id if none was saved yet, and
    /// `now` is uptime.
    ///
    /// # Errors
    /// [`Corrupt`] if the saved data does not decode.
    pub fn open(
        config: Config,
        pairs: impl IntoIterator<Item = (Vec<u8>, Bytes)>,
        fresh_id: u64,
        now: Millis,
    ) -> Result<Self, Corrupt> {
        let saved = Saved::read(pairs)?;
        let in_service = saved.stores.iter().filter(|s| s.state() != StoreState::Tombstone);
        let restart = Restart::new(saved.bootstrapped, in_service.map(|s| s.id));
        let mut cluster = Cluster {
            id: saved.cluster_id,
            bootstrapped: saved.bootstrapped,
            raw_only: saved.raw_only,
            ids: Ids::new(saved.id_bound),
            tso: Tso::new(saved.tso_bound),
            wall: 0,
            gc_safe_point: saved.gc_safe_point,
            txn_safe_point: saved.txn_safe_point,
            holds: saved.holds.into_iter().map(|(name, end, at)| (name, (end, at))).collect(),
            stores: saved.stores.into_iter().map(|s| (s.id, StoreInfo::new(s, now))).collect(),
            regions: RegionMap::default(),
            operators: Operators::default(),
            groups: BTreeMap::new(),
            outbox: Outbox::default(),
            rng: Rng(config.seed),
            opened: now,
            patrolled: 0,
            prepared: false,
            restart,
            config,
        };
        if cluster.id == 0 {
            cluster.id = fresh_id.max(1);
            cluster.outbox.save(saved::CLUSTER_ID.to_vec(), saved::number(cluster.id));
        }
        if let Ok(wanted @ 1..) = usize::try_from(saved.max_replicas) {
            cluster.config.max_replicas = wanted;
        }
        for region in saved.regions {
            cluster.regions.put(RegionInfo::unheard(region));
        }
        Ok(cluster)
    }

    /// Returns the writes and orders of all calls since this method was last called. [`Outbox`]
    /// tells what must be saved before anything is sent.
    pub fn take_outbox(&mut self) -> Outbox {
        std::mem::take(&mut self.outbox)
    }

    /// Returns the cluster's id.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns the settings.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns all stores, ordered by id.
    pub fn stores(&self) -> impl Iterator<Item = &StoreInfo> {
        self.stores.values()
    }

    /// Returns all regions.
    pub fn regions(&self) -> &RegionMap {
        &self.regions
    }

    /// Returns all operators.
    pub fn operators(&self) -> &Operators {
        &self.operators
    }

    /// Returns true if a store has bootstrapped the cluster.
    pub fn is_open(&self) -> bool {
        self.bootstrapped
    }

    /// Returns true if the cluster holds only raw keys. Its regions then begin at any key.
    pub(crate) fn is_raw_only(&self) -> bool {
        self.raw_only
    }

    /// Returns the header of an answer.
    pub fn header(&self, error: Option<Error>) -> Option<ResponseHeader> {
        Some(ResponseHeader { cluster_id: self.id, error })
    }

    /// Refuses a request that was meant for another cluster.
    fn check(&self, header: Option<&RequestHeader>) -> Result<(), Error> {
        let theirs = header.map_or(0, |header| header.cluster_id);
        if theirs == self.id {
            return Ok(());
        }
        let text = format!(
            "this is cluster {}, but the request is for cluster {theirs}: connect again",
            self.id
        );
        Err(refusal(ErrorType::Unknown, text))
    }

    /// Works like `check`, but also refuses the request if the cluster is not bootstrapped yet.
    fn check_open(&self, header: Option<&RequestHeader>) -> Result<(), Error> {
        self.check(header)?;
        if self.bootstrapped {
            return Ok(());
        }
        Err(refusal(ErrorType::NotBootstrapped, "not bootstrapped yet: start a store".into()))
    }

    /// Returns the view that schedulers get. `influence` is the sum over all running operators. The
    /// caller updates it after each proposal, because computing it again for a thousand proposals
    /// would take too long.
    fn board(&mut self, now: Millis, influence: Influences) -> Board<'_> {
        let draw = self.rng.draw();
        Board {
            regions: &self.regions,
            stores: &self.stores,
            operators: &self.operators,
            config: &self.config,
            now,
            draw,
            influence,
            without_room: BTreeSet::new(),
        }
    }

    fn influence(&self) -> Influences {
        self.operators.influence(|id| self.regions.get(id))
    }
}

type Influences = BTreeMap<u64, Influence>;

/// Creates an error for the header of an answer.
fn refusal(kind: ErrorType, message: String) -> Error {
    Error { r#type: kind.into(), message }
}

/// Formats a region's id, `version` and `conf_ver`, for example `region 7 at 3:2`.
fn named(region: &metapb::Region) -> String {
    let epoch = region.region_epoch.unwrap_or_default();
    format!("region {} at {}:{}", region.id, epoch.version, epoch.conf_ver)
}

#[cfg(test)]
mod tests;
