//! Scatter: spreads a group of regions over the stores at once, for example after a bulk split.
//!
//! Balancing looks at all regions of a store. Scatter looks only at the regions of one *group*. It
//! counts where it has placed the group's peers and leaders so far, and places the next ones where
//! there are fewest.

use std::collections::BTreeMap;

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};
use super::region::RegionInfo;

/// The number of peers and leaders of one group that were placed on each store.
#[derive(Debug, Default)]
pub struct Group {
    peers_per_store: BTreeMap<u64, u64>,
    leaders_per_store: BTreeMap<u64, u64>,
}

impl Group {
    /// Chooses stores for a region's peers and its leader, and counts them.
    pub fn place(&mut self, board: &Board<'_>, region: &RegionInfo) -> Proposal {
        let targets = board.targets();
        let mut changes = Vec::new();
        let mut stores: Vec<u64> = region.region.peers.iter().map(|peer| peer.store_id).collect();
        for at in 0..stores.len() {
            let from = stores[at];
            let had = self.peers_per_store.get(&from).copied().unwrap_or(0);
            let free = targets.iter().copied().filter(|store| !stores.contains(store));
            let count = |store: &u64| self.peers_per_store.get(store).copied().unwrap_or(0);
            if let Some(to) = free.min_by_key(count).filter(|to| count(to) < had) {
                changes.push(Change::Move { from, to });
                stores[at] = to;
            }
            *self.peers_per_store.entry(stores[at]).or_default() += 1;
        }
        let count = |store: &u64| self.leaders_per_store.get(store).copied().unwrap_or(0);
        if let Some(leader) = stores.iter().copied().min_by_key(count) {
            *self.leaders_per_store.entry(leader).or_default() += 1;
            if leader != region.leader_store() {
                changes.push(Change::Transfer { to: leader });
            }
        }
        Proposal { region: region.id(), kind: Kind::Admin, why: "scatter-region", changes }
    }
}
