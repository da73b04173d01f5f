//! The regions on this store and their ranges.
//!
//! The map has only regions whose peer is initialized, and they never overlap. So each key belongs
//! to at most one region. A snapshot may only be installed where it overlaps no other region.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use proto::metapb::Region;

/// The regions of a store, by id and by range.
///
/// - No two regions overlap.
/// - `ids_by_start_key` has exactly one entry for each region: its start key.
#[derive(Debug, Default)]
pub struct RegionMap {
    regions: BTreeMap<u64, Region>,
    ids_by_start_key: BTreeMap<Vec<u8>, u64>,
}

/// Returns true if `[start, end)` and the region's range have a key in common. An empty `end` means
/// no end.
pub fn overlaps(region: &Region, start: &[u8], end: &[u8]) -> bool {
    let before = |a: &[u8], b: &[u8]| b.is_empty() || a < b;
    before(start, &region.end_key) && before(&region.start_key, end)
}

impl RegionMap {
    /// Inserts a region. To change its range, enter the region again.
    pub fn enter(&mut self, region: Region) {
        self.remove(region.id);
        self.ids_by_start_key.insert(region.start_key.to_vec(), region.id);
        self.regions.insert(region.id, region);
    }

    /// Removes a region.
    pub fn remove(&mut self, region: u64) {
        if let Some(old) = self.regions.remove(&region)
            && self.ids_by_start_key.get(&old.start_key[..]) == Some(&region)
        {
            self.ids_by_start_key.remove(&old.start_key[..]);
        }
    }

    /// Returns the region with this id.
    pub fn get(&self, region: u64) -> Option<&Region> {
        self.regions.get(&region)
    }

    /// Returns the region that contains this position.
    pub fn at(&self, position: &[u8]) -> Option<&Region> {
        let (_, region) =
            self.ids_by_start_key.range::<[u8], _>((Unbounded, Included(position))).next_back()?;
        self.regions
            .get(region)
            .filter(|region| overlaps(region, position, &[position, &[0]].concat()))
    }

    /// Returns the region that ends where this one begins.
    pub(super) fn before(&self, region: &Region) -> Option<&Region> {
        let start = &region.start_key[..];
        let (_, id) =
            self.ids_by_start_key.range::<[u8], _>((Unbounded, Excluded(start))).next_back()?;
        self.regions.get(id).filter(|left| left.end_key == start)
    }

    /// Returns the region that begins where this one ends.
    pub fn after(&self, region: &Region) -> Option<&Region> {
        if region.end_key.is_empty() {
            return None;
        }
        self.regions.get(self.ids_by_start_key.get(&region.end_key[..])?)
    }

    /// Returns the ids of the regions that overlap `[start, end)`, except for `except`.
    pub fn overlapping(&self, start: &[u8], end: &[u8], except: u64) -> Vec<u64> {
        let before =
            self.ids_by_start_key.range::<[u8], _>((Unbounded, Excluded(start))).next_back();
        let within = self.ids_by_start_key.range::<[u8], _>((Included(start), Unbounded));
        let near = before.into_iter().chain(within).map(|(_, id)| *id);
        near.take_while(|id| {
            let begins = &self.regions[id].start_key[..];
            end.is_empty() || begins < end
        })
        .filter(|id| *id != except && overlaps(&self.regions[id], start, end))
        .collect()
    }

    /// Returns all regions, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &Region> {
        self.regions.values()
    }
}
