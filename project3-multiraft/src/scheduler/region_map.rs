//! All regions, by id, by key and by store.
//!
//! Clients find their regions through this map. It is ordered by start key, and a region ends at
//! its own `end_key`. So the map can have *holes*. After a split the left half may report before
//! the right half, and until the right half reports, its keys belong to no known region. Reporting
//! a hole is correct; returning the wrong region is not.
//!
//! # Invariants
//!
//! - No two regions overlap.
//! - `by_id`, `by_start` and `on_stores` contain the same regions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;

use super::region::RegionInfo;

/// The regions that have a peer on one store, by id.
#[derive(Debug, Default, Clone)]
pub struct StoreRegions {
    /// Regions whose leader is on this store.
    pub leaders: BTreeSet<u64>,
    /// Regions that have another peer on this store, learners included.
    pub followers: BTreeSet<u64>,
    /// Regions whose peer on this store is far behind.
    pub pending: BTreeSet<u64>,
    /// The sum of the regions' sizes, in bytes.
    pub size: u64,
}

impl StoreRegions {
    /// Returns the number of peers on the store.
    pub fn peers(&self) -> usize {
        self.leaders.len() + self.followers.len()
    }
}

/// The map of regions. See the module's documentation.
#[derive(Debug, Default)]
pub struct RegionMap {
    by_id: BTreeMap<u64, RegionInfo>,
    by_start: BTreeMap<Bytes, u64>,
    on_stores: BTreeMap<u64, StoreRegions>,
}

impl RegionMap {
    /// Returns the region with this id.
    pub fn get(&self, id: u64) -> Option<&RegionInfo> {
        self.by_id.get(&id)
    }

    /// Returns all regions, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &RegionInfo> {
        self.by_id.values()
    }

    /// Returns the regions with a larger id than this one, ordered by id.
    pub fn after(&self, id: u64) -> impl Iterator<Item = &RegionInfo> {
        self.by_id.range((Bound::Excluded(id), Bound::Unbounded)).map(|(_, info)| info)
    }

    /// Returns the number of regions.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns true if the map has no region.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns the regions of one store.
    pub fn on_store(&self, store: u64) -> Option<&StoreRegions> {
        self.on_stores.get(&store)
    }

    /// Returns the region that contains `key`, or `None` if the key lies in a hole.
    /// A hole is a gap in the map: keys that no known region contains.
    ///
    /// Each heartbeat may call this among 10,000 regions, so it cannot look at all of them.
    pub fn find(&self, key: &[u8]) -> Option<&RegionInfo> {
        // BEGIN SOLUTION 3C.region_map
        let (_, id) =
            self.by_start.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back()?;
        // In a hole, this region ends before the key. Its leader would refuse the client, which
        // would ask again and get the same answer.
        self.by_id.get(id).filter(|info| info.contains(key))
        // END SOLUTION
    }

    /// Returns the left neighbour of the region that contains `key`: the region that ends exactly
    /// where that one starts. Returns `None` for the first region, and if there is a hole on either
    /// side of the border.
    pub fn before(&self, key: &[u8]) -> Option<&RegionInfo> {
        // BEGIN SOLUTION 3C.region_map
        let start = &self.find(key)?.region.start_key;
        let (_, id) = self.by_start.range::<Bytes, _>(..start).next_back()?;
        // Across a hole, a client that scans backwards would skip the keys in between.
        self.by_id.get(id).filter(|info| info.region.end_key == start)
        // END SOLUTION
    }

    /// Returns the regions that have keys in `[start, end)`, in key order. An empty `end` means no
    /// upper bound. The first region may begin before `start`.
    ///
    /// Each heartbeat may call this among 10,000 regions, so it cannot look at all of them.
    pub fn scan(&self, start: &[u8], end: &[u8]) -> Vec<&RegionInfo> {
        // BEGIN SOLUTION 3C.region_map
        // The region that contains `start` may begin before it. If the scan missed that region, so
        // would `overlaps`, and two regions would keep the same keys.
        let first = self.find(start).map_or(start, |info| &info.region.start_key);
        self.by_start
            .range::<[u8], _>((Bound::Included(first), Bound::Unbounded))
            .map(|(_, id)| &self.by_id[id])
            .take_while(|info| end.is_empty() || info.region.start_key < end)
            .collect()
        // END SOLUTION
    }

    /// Returns the regions whose ranges overlap `region`, except the one with the same id.
    pub fn overlaps(&self, region: &RegionInfo) -> Vec<&RegionInfo> {
        let (start, end) = (&region.region.start_key, &region.region.end_key);
        self.scan(start, end).into_iter().filter(|info| info.id() != region.id()).collect()
    }

    /// Inserts a region. Removes the old entry with the same id, and all regions that overlap the
    /// new one. Returns the ids of the removed overlapping regions, without the region's own id.
    ///
    /// The caller has checked that the new region is not older than the regions that it replaces.
    /// Like [`find`](Self::find), this cannot look at all regions.
    pub fn put(&mut self, info: RegionInfo) -> Vec<u64> {
        // BEGIN SOLUTION 3C.region_map
        let replaced: Vec<u64> = self.overlaps(&info).iter().map(|old| old.id()).collect();
        // The region's own old entry goes, too. Otherwise its old start key would still find it,
        // and its stores would count it twice. All go before the insertion, because one may have
        // the new start key, and would take that out of `by_start`.
        for id in replaced.iter().copied().chain([info.id()]) {
            self.remove(id);
        }
        self.add_to_stores(&info);
        self.by_start.insert(info.region.start_key.clone(), info.id());
        self.by_id.insert(info.id(), info);
        replaced
        // END SOLUTION
    }

    /// Removes a region from the map and from its stores' sets.
    fn remove(&mut self, id: u64) {
        let Some(info) = self.by_id.remove(&id) else { return };
        self.by_start.remove(&info.region.start_key);
        for peer in &info.region.peers {
            let Some(regions) = self.on_stores.get_mut(&peer.store_id) else { continue };
            regions.leaders.remove(&id);
            regions.followers.remove(&id);
            regions.pending.remove(&id);
            regions.size -= info.size;
        }
    }

    /// Adds a region to the sets of its stores.
    pub(crate) fn add_to_stores(&mut self, info: &RegionInfo) {
        for peer in &info.region.peers {
            let regions = self.on_stores.entry(peer.store_id).or_default();
            if info.leader_store() == peer.store_id {
                regions.leaders.insert(info.id());
            } else {
                regions.followers.insert(info.id());
            }
            if info.is_pending(peer.id) {
                regions.pending.insert(info.id());
            }
            regions.size += info.size;
        }
    }
}
