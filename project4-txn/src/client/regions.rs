//! The client's cache of regions and their leaders.
//!
//! The cache may be out of date, because regions split and move while requests are on their way. If
//! a store gets a request for a region that it does not have, it does nothing and returns a *region
//! error*. So an outdated entry costs a round trip but never leads to a wrong answer.

use std::collections::BTreeMap;

use proto::errorpb;
use proto::kvrpcpb::Context;
use proto::metapb::{Peer, Region};

use super::Key;
use crate::mvcc::key::encode;

/// A region, as the scheduler last described it, and its presumed leader.
#[derive(Debug, Clone)]
pub(super) struct Known {
    pub region: Region,
    pub leader: Peer,
}

impl Known {
    /// Returns the context for a request to this region.
    pub fn context(&self) -> Context {
        Context {
            region_id: self.region.id,
            region_epoch: self.region.region_epoch,
            peer: Some(self.leader),
            ..Default::default()
        }
    }
}

/// The time of the next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Again {
    AtOnce,
    AfterAPause,
}

/// The known regions, by their first position. They do not overlap.
#[derive(Debug, Default)]
pub(super) struct Regions {
    by_start: BTreeMap<Vec<u8>, Known>,
}

impl Regions {
    /// Returns the region that contains a key, if it is known.
    ///
    /// Regions are ranges of *positions*. The position of a key is its encoding ([`encode`]). The
    /// `start_key` is included and the `end_key` is excluded; an empty `end_key` means no end.
    pub fn find(&self, key: &[u8]) -> Option<&Known> {
        // BEGIN SOLUTION 4D.group
        // The plain key `m` sorts before its own encoding. So a region's first key would be looked
        // up in the previous region, however often we asked the scheduler.
        let position = encode(key);
        let (_, known) = self.by_start.range(..=position.clone()).next_back()?;
        // The cache has gaps, so the nearest region may end before the key. Its store would refuse
        // the request, which costs a try and a pause.
        let end = &known.region.end_key[..];
        (end.is_empty() || &position[..] < end).then_some(known)
        // END SOLUTION
    }

    /// Groups keys by region. Returns one part for each region that contains any of the keys, and
    /// the keys whose region is unknown. Every key is in exactly one of them.
    /// Two regions are two parts, even if one store leads both.
    pub fn group(&self, keys: &[Key]) -> (Vec<(Known, Vec<Key>)>, Vec<Key>) {
        // BEGIN SOLUTION 4D.group
        let mut parts: BTreeMap<u64, (Known, Vec<Key>)> = BTreeMap::new();
        let mut unknown = Vec::new();
        for key in keys {
            match self.find(key) {
                Some(known) => {
                    // By region, not by store: a store refuses keys outside the region that the
                    // request names.
                    let part = parts.entry(known.region.id);
                    part.or_insert_with(|| (known.clone(), Vec::new())).1.push(key.clone());
                }
                None => unknown.push(key.clone()),
            }
        }
        (parts.into_values().collect(), unknown)
        // END SOLUTION
    }

    /// Adds a region, and removes all regions that it overlaps.
    pub fn learn(&mut self, region: Region, leader: Peer) {
        let before = |a: &[u8], end: &[u8]| end.is_empty() || a < end;
        self.by_start.retain(|_, known| {
            let other = &known.region;
            other.id != region.id
                && !(before(&other.start_key, &region.end_key)
                    && before(&region.start_key, &other.end_key))
        });
        self.by_start.insert(region.start_key.to_vec(), Known { region, leader });
    }

    /// Removes a region. The next request that needs it asks the scheduler first.
    pub fn forget(&mut self, region: u64) {
        self.by_start.retain(|_, known| known.region.id != region);
    }

    /// Handles a region error: corrects the cache and returns when to retry.
    ///
    /// An immediate retry helps only if a `not_leader` error names another leader than the cached
    /// one. Later requests to the region go to that peer.
    ///
    /// After any other error, the retry follows a pause, and the scheduler is asked again. An
    /// election takes a moment, and so does the scheduler's update after a split. An earlier error
    /// may already have removed the region from the cache.
    pub fn refused(&mut self, region: u64, error: &errorpb::Error) -> Again {
        // BEGIN SOLUTION 4D.refused
        let hint = error.not_leader.as_ref().and_then(|not_leader| not_leader.leader);
        let known = self.by_start.values_mut().find(|known| known.region.id == region);
        match (hint, known) {
            // A hint that names the cached peer tells us nothing. Following it without a pause could
            // use up all tries before the election ends.
            (Some(leader), Some(known)) if leader != known.leader => {
                known.leader = leader;
                Again::AtOnce
            }
            _ => {
                // If the entry stayed, every retry would go to the same peer with the same epoch.
                self.forget(region);
                Again::AfterAPause
            }
        }
        // END SOLUTION
    }
}
