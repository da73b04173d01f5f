//! Divides the region ids and the keys of a store among the cases of a group.

use proto::metapb::{Peer, Region};

use crate::store::pd::boundary;
use crate::store::script::parent_of;

/// The number of ids in a slot.
const IDS: u64 = 100;

/// The start and the end of a range, as letters. The empty key means no bound, so only the first
/// case of a group may start there, and only the last one may end there.
pub type Keys = [&'static str; 2];

/// Returns true if two ranges have a key in common.
pub fn overlap(one: Keys, other: Keys) -> bool {
    let is_before = |start: &str, end: &str| end.is_empty() || start < end;
    is_before(one[0], other[1]) && is_before(other[0], one[1])
}

/// The ids and keys of one case. A slot's keys come after those of the slot before it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Slot(u64);

/// Returns the cases of a group with their slots.
pub fn slots<C: Copy>(group: &[C]) -> impl Iterator<Item = (Slot, C)> {
    (0..).map(Slot).zip(group.iter().copied())
}

impl Slot {
    /// The slot that leaves ids and keys as they are.
    pub const FIRST: Slot = Slot(0);

    pub fn id(self, id: u64) -> u64 {
        self.0 * IDS + id
    }

    pub(super) fn has(self, id: u64) -> bool {
        id / IDS == self.0
    }

    pub fn key(self, key: &str) -> Vec<u8> {
        if self == Slot::FIRST { key.into() } else { format!("~{:03}{key}", self.0).into() }
    }

    pub fn boundary(self, key: &str) -> Vec<u8> {
        if key.is_empty() { Vec::new() } else { boundary(&self.key(key)) }
    }

    /// Returns a region of this slot, with `conf_ver` 3 and version 9.
    pub fn region(self, id: u64, keys: Keys, peers: &[Peer]) -> Region {
        let [start_key, end_key] = keys.map(|key| self.boundary(key).into());
        Region { id: self.id(id), start_key, end_key, ..parent_of(peers) }
    }
}
