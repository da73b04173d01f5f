//! Splits that a client asks for (SplitRegions), usually before it loads much data.
//!
//! The scheduler keeps no state for such a request. It orders the leaders to split, and the map
//! shows the result when they have reported. The service repeats both steps.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proto::pdpb::{
    CheckPolicy, Error, ErrorType, RegionHeartbeatResponse, SplitRegion, SplitRegionsRequest,
    SplitRegionsResponse,
};
use standalone::keys::{TAIL_START, raw_key};

use super::split::MAX_SPLIT;
use super::{Cluster, refusal};
use crate::raftstore::keys::{boundary_of, check_boundary_len, is_boundary};
use crate::scheduler::region::RegionInfo;

impl Cluster {
    /// Orders the splits of a request that have not happened yet.
    pub fn order_splits(&mut self, request: &SplitRegionsRequest) {
        let mut by_region: BTreeMap<u64, (&RegionInfo, Vec<Bytes>)> = BTreeMap::new();
        for boundary in self.boundaries(request).unwrap_or_default() {
            let found = self.regions.find(&boundary);
            if let Some(info) = found.filter(|info| info.region.start_key != boundary) {
                by_region.entry(info.id()).or_insert((info, Vec::new())).1.push(boundary);
            }
        }
        let orders = by_region.into_values().map(|(info, keys)| split_order(info, keys));
        self.outbox.orders.extend(orders);
    }

    /// Returns the share of a request's splits that have happened, and the regions that start
    /// there. Refuses too many keys, and keys that no region can start at (INVALID_VALUE).
    pub fn split_progress(&self, request: &SplitRegionsRequest) -> SplitRegionsResponse {
        let boundaries = match self.boundaries(request) {
            Ok(boundaries) => boundaries,
            Err(error) => {
                let header = self.header(Some(error));
                return SplitRegionsResponse { header, ..Default::default() };
            }
        };
        let starting_at = |key: &Bytes| {
            let found = self.regions.find(key);
            found.filter(|info| info.region.start_key == key).map(RegionInfo::id)
        };
        let regions_id: Vec<u64> = boundaries.iter().filter_map(starting_at).collect();
        let percent = (100 * regions_id.len()).checked_div(boundaries.len()).unwrap_or(100);
        SplitRegionsResponse {
            header: self.header(None),
            finished_percentage: percent as u64,
            regions_id,
        }
    }

    /// Returns the positions at which regions are to start. A key that is not an encoding is a raw
    /// key, and moves to the boundary at which a store would split it.
    fn boundaries(&self, request: &SplitRegionsRequest) -> Result<BTreeSet<Bytes>, Error> {
        self.check_map(request.header.as_ref())?;
        let invalid = |text| refusal(ErrorType::InvalidValue, text);
        let count = request.split_keys.len();
        if count > MAX_SPLIT as usize {
            return Err(invalid(format!("{count} `split_keys`: give at most {MAX_SPLIT} at once")));
        }
        let boundary = |key: &Bytes| {
            check_boundary_len(key, self.is_raw_only()).map_err(|e| invalid(e.to_string()))?;
            if key[..] > TAIL_START[..] {
                return Err(invalid(
                    "a split key is in the empty last region: use a lower one".into(),
                ));
            }
            if key.is_empty() || self.is_raw_only() || is_boundary(key) {
                return Ok(key.clone());
            }
            Ok(boundary_of(&raw_key(key)).expect("every raw key has one").into())
        };
        request.split_keys.iter().map(boundary).collect()
    }
}

/// Creates the order to split a region at these positions.
pub(super) fn split_order(info: &RegionInfo, keys: Vec<Bytes>) -> RegionHeartbeatResponse {
    RegionHeartbeatResponse {
        region_id: info.id(),
        region_epoch: info.region.region_epoch,
        target_peer: info.leader,
        split_region: Some(SplitRegion { policy: CheckPolicy::Usekey.into(), keys }),
        ..Default::default()
    }
}
