//! The rules for disks that are filling up.
//!
//! Balancers and the checker know nothing about disks. These rules stand between them and the
//! operators, so they hold for every solution.
//!
//! - A store gets a peer only if it has room for it, and for all peers that are on their way. Its
//!   last report does not show those yet.
//! - A *short* store, one below its reserve, refuses new values as a leader. So it hands its
//!   leaderships to stores that have space. It also loses the learners that still lack their data.
//!
//! Left out: complete peers stay on a short store, which goes on storing what their leaders accept.

use std::collections::{BTreeMap, BTreeSet};

use super::Millis;
use super::board::Board;
use super::operators::Operators;
use super::proposal::{Change, Kind, Proposal};
use super::region::is_voter;
use super::region_map::RegionMap;
use super::store::{Health, StoreInfo};

/// The bytes on disk for each byte of a region that arrives. The store holds the snapshot and the
/// installed data at the same time, and pages are about half full.
const DISK_BYTES_PER_REGION_BYTE: u64 = 4;

/// The maximum age of a store's measurement when its report arrives.
const MAX_MEASUREMENT_AGE: Millis = 1_000;

/// Returns a store that would get a peer by this proposal, but has no room for it.
pub(super) fn overfilled(
    proposal: &Proposal,
    regions: &RegionMap,
    stores: &BTreeMap<u64, StoreInfo>,
    operators: &Operators,
) -> Option<u64> {
    // Balancing is optional, so it leaves the store some space for the writes of its regions.
    let reserves = if proposal.kind == Kind::Region { 2 } else { 1 };
    let lacks_room = |store: &StoreInfo| {
        // A server has a stamp, and reports at once. A simulated store has no stamp and no disk.
        let Some(stats) = &store.stats else { return store.store.last_heartbeat != 0 };
        let mut arriving = arriving(store, regions, operators);
        arriving.insert(proposal.region);
        let sizes = arriving.iter().filter_map(|id| regions.get(*id)).map(|region| region.size);
        let needed = sizes.fold(0, u64::saturating_add).saturating_mul(DISK_BYTES_PER_REGION_BYTE);
        let room = stats.available.saturating_sub(stats.reserve.saturating_mul(reserves));
        // A disk of unknown size counts as large enough, as it does for its store.
        stats.capacity > 0 && room < needed
    };
    proposal.changes.iter().find_map(|change| match change {
        Change::Add { to } | Change::Move { to, .. } => {
            stores.get(to).is_some_and(lacks_room).then_some(*to)
        }
        Change::Remove { .. } | Change::Promote { .. } | Change::Transfer { .. } => None,
    })
}

/// Returns the regions whose data the store's last report may not show. An operator's influence is
/// not enough: it ends when the learner is added, which is before the snapshot is sent.
fn arriving(store: &StoreInfo, regions: &RegionMap, operators: &Operators) -> BTreeSet<u64> {
    let measured = store.heard.saturating_sub(MAX_MEASUREMENT_AGE);
    let ended = operators.history().filter(|ended| ended.at >= measured);
    let recent = operators.running().chain(ended.map(|ended| &ended.operator));
    let adding = recent.filter(|operator| operator.moves().0.contains(&store.id()));
    let pending = regions.on_store(store.id()).into_iter().flat_map(|on| on.pending.clone());
    adding.map(|operator| operator.region).chain(pending).collect()
}

impl Board<'_> {
    /// Returns a scheduler's proposal, unless it overfills a store. Then the scheduler chooses
    /// again without that target. Otherwise it would repeat its choice while other stores have
    /// room.
    pub(super) fn choose(
        &mut self,
        scheduler: impl Fn(&Board<'_>) -> Option<Proposal>,
    ) -> Option<Proposal> {
        self.without_room.clear();
        loop {
            let proposal = scheduler(self)?;
            match overfilled(&proposal, self.regions, self.stores, self.operators) {
                None => return Some(proposal),
                Some(store) if self.without_room.insert(store) => {}
                Some(_) => return None,
            }
        }
    }

    /// Returns the running stores that are short of space.
    fn short_stores(&self) -> impl Iterator<Item = u64> {
        let is_alive = |info: &&StoreInfo| info.health(self.now, self.config) == Health::Alive;
        self.stores
            .values()
            .filter(|info| info.is_short_of_space())
            .filter(is_alive)
            .map(StoreInfo::id)
    }

    /// Returns the region and the store of each learner that waits for a snapshot on a short store.
    pub(super) fn stranded_learners(&self) -> Vec<(u64, u64)> {
        let mut found = Vec::new();
        for store in self.short_stores() {
            let pending = self.regions.on_store(store).into_iter().flat_map(|on| &on.pending);
            let learning = pending
                .filter_map(|id| self.regions.get(*id))
                .filter(|region| region.peer_on(store).is_some_and(|peer| !is_voter(peer)));
            found.extend(learning.map(|region| (region.id(), store)));
        }
        found
    }
}

/// Returns the transfer of one leadership from a short store to a store in service.
///
/// Unlike balancing, it does not wait for a peer that is down: the region takes no writes.
pub(super) fn evict_leader(board: &Board<'_>) -> Option<Proposal> {
    let fit = board.in_service();
    let led = board.short_stores().filter_map(|store| board.regions.on_store(store));
    let regions = led.flat_map(|on| board.shuffled(&on.leaders));
    regions.filter(|region| board.operators.get(region.id()).is_none()).find_map(|region| {
        let heirs = region.heirs().filter(|store| fit.contains(store));
        let to = heirs.min_by_key(|&store| board.leaders(store))?;
        let changes = vec![Change::Transfer { to }];
        Some(Proposal { region: region.id(), kind: Kind::Leader, why: "evict-leader", changes })
    })
}

#[cfg(all(test, feature = "server"))]
mod tests;
