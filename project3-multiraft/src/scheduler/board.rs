//! The read-only view of the cluster that schedulers and checkers get.

use std::collections::{BTreeMap, BTreeSet};

use super::Millis;
use super::config::{Config, Policy};
use super::operator::Influence;
use super::operators::Operators;
use super::region::{RegionInfo, is_voter};
use super::region_map::RegionMap;
use super::store::{Health, StoreInfo};

/// The cluster at one moment. Schedulers and checkers are functions from a board to a proposal.
pub struct Board<'c> {
    /// All regions.
    pub regions: &'c RegionMap,
    /// All stores, by id.
    pub stores: &'c BTreeMap<u64, StoreInfo>,
    /// The running operators.
    pub operators: &'c Operators,
    pub config: &'c Config,
    /// The time, in uptime.
    pub now: Millis,
    /// A random number that sets where [`Board::shuffled`] begins.
    pub draw: u64,
    pub(super) influence: BTreeMap<u64, Influence>,
    /// The stores that are too full for the region which a scheduler has just chosen.
    pub(super) without_room: BTreeSet<u64>,
}

impl Board<'_> {
    /// Returns the store's total size or its number of peers, depending on the policy. Running
    /// operators count as done.
    pub fn score(&self, store: u64) -> i64 {
        let influence = self.influence.get(&store).copied().unwrap_or_default();
        let Some(regions) = self.regions.on_store(store) else {
            return match self.config.region_schedule_policy {
                Policy::Size => influence.size,
                Policy::Count => influence.peers,
            };
        };
        match self.config.region_schedule_policy {
            Policy::Size => regions.size.cast_signed() + influence.size,
            Policy::Count => count(regions.peers()) + influence.peers,
        }
    }

    /// Returns the amount that a region adds to the score of each of its stores.
    pub fn weight(&self, region: &RegionInfo) -> i64 {
        match self.config.region_schedule_policy {
            Policy::Size => region.size.cast_signed(),
            Policy::Count => 1,
        }
    }

    /// Returns the number of regions that a store leads. Running operators count as done.
    pub fn leaders(&self, store: u64) -> i64 {
        let under_way = self.influence.get(&store).map_or(0, |influence| influence.leaders);
        self.regions.on_store(store).map_or(0, |regions| count(regions.leaders.len())) + under_way
    }

    /// Returns the stores that may get a peer, the emptiest first. [`StoreInfo::is_target`] must
    /// accept the store, which must have disk space and fewer than `max_pending_peers` pending peers.
    pub fn targets(&self) -> Vec<u64> {
        self.sorted(|info| {
            let pending =
                self.regions.on_store(info.id()).map_or(0, |regions| regions.pending.len());
            info.is_target(self.now, self.config)
                && !info.is_short_of_space()
                && !self.without_room.contains(&info.id())
                && pending < self.config.max_pending_peers
        })
    }

    /// Returns the stores from which balancing may take a peer, the fullest first.
    pub fn sources(&self) -> Vec<u64> {
        let mut sources = self.sorted(|info| info.is_source(self.now, self.config));
        sources.reverse();
        sources
    }

    /// Returns the stores that are `Up` and alive, and not stuck, stopping or short of space.
    /// balance-leader moves leaders between them.
    pub fn in_service(&self) -> Vec<u64> {
        let fit = |info: &&StoreInfo| {
            info.store.state() == proto::metapb::StoreState::Up
                && info.health(self.now, self.config) == Health::Alive
                && !info.stats.as_ref().is_some_and(|stats| stats.is_busy || stats.is_stopping)
                && !info.is_short_of_space()
        };
        self.stores.values().filter(fit).map(StoreInfo::id).collect()
    }

    fn sorted(&self, fit: impl Fn(&StoreInfo) -> bool) -> Vec<u64> {
        let mut stores: Vec<u64> =
            self.stores.values().filter(|info| fit(info)).map(StoreInfo::id).collect();
        stores.sort_by_cached_key(|&store| self.score(store));
        stores
    }

    /// Returns true if balancing may move this region or its leader. The region has a known leader
    /// and no operator. All its peers are voters, and none is down. It is not the tail (the last
    /// region, which holds no data).
    pub fn is_movable(&self, region: &RegionInfo) -> bool {
        region.leader.is_some()
            && region.down.is_empty()
            && region.region.peers.iter().all(is_voter)
            && !region.is_tail()
            && self.operators.get(region.id()).is_none()
    }

    /// Returns true if a store's data counts as lost: the store was silent for too long, was
    /// removed for good, or is unknown.
    pub fn is_lost(&self, store: u64) -> bool {
        self.stores.get(&store).is_none_or(|info| info.is_lost(self.now, self.config))
    }

    /// Returns true if a store is being emptied.
    pub fn is_leaving(&self, store: u64) -> bool {
        let state = self.stores.get(&store).map(|info| info.store.state());
        state == Some(proto::metapb::StoreState::Offline)
    }

    /// Returns the regions of a set, starting at a random place. Otherwise each search would try
    /// the same region first.
    pub fn shuffled<'s>(&'s self, set: &'s BTreeSet<u64>) -> impl Iterator<Item = &'s RegionInfo> {
        let (first, last) = (set.first().copied().unwrap_or(0), set.last().copied().unwrap_or(0));
        let begin = first + self.draw % (last - first + 1);
        set.range(begin..).chain(set.range(..begin)).filter_map(|id| self.regions.get(*id))
    }
}

fn count(many: usize) -> i64 {
    i64::try_from(many).unwrap_or(i64::MAX)
}
