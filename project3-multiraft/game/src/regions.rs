//! Small questions about a region, in the game's terms: keys are words, and peers are stores.
//!
//! A region has two forms here. A [`RegionView`] is what a store shows to the monitors, and a
//! [`Region`] is what the client and the scheduler know.

use std::fmt::{self, Display, Formatter};

use multiraft_harness::store::pd::boundary;
use proto::metapb::Region;
use sim::cluster::protocol::{NodeId, RegionView};
use standalone::keys::TAIL_START;

use crate::picture::Epoch;

/// Marks a boundary that lies just after a key: `fig+` is greater than `fig`, and less than all
/// other keys that are greater.
pub(crate) const JUST_AFTER: char = '+';

/// The keys of a region, as the player writes them.
#[derive(Default)]
pub(crate) struct Span {
    /// The first key. It is empty in the first region.
    pub start: String,
    /// The key after the last one. It is empty in the last region.
    pub end: String,
}

impl Span {
    pub fn of(view: &RegionView) -> Self {
        match &view.range {
            Some((start, end)) => Span::between(start, end),
            None => Span::default(),
        }
    }

    /// Decodes two boundaries.
    pub fn between(start: &[u8], end: &[u8]) -> Self {
        Span { start: decode_boundary(start), end: decode_boundary(end) }
    }

    pub fn overlaps(&self, other: &Span) -> bool {
        self.contains(&other.start) || other.contains(&self.start)
    }

    pub fn contains(&self, key: &str) -> bool {
        self.start.as_str() <= key && (self.end.is_empty() || key < self.end.as_str())
    }
}

impl Display for Span {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.start.is_empty() && self.end.is_empty() {
            return f.write_str("all keys");
        }
        write!(f, "{}..{}", self.start, self.end)
    }
}

/// Returns the key that a boundary encodes. It is empty at both ends of all keys.
///
/// A key has at most seven letters and digits, so they all stand before the encoding's padding.
pub(crate) fn decode(encoded: &[u8]) -> String {
    let letters = encoded.iter().take_while(|byte| byte.is_ascii_alphanumeric());
    letters.map(|byte| char::from(*byte)).collect()
}

/// A region that splits by itself encodes its middle key once more, which leaves it on the left.
fn decode_boundary(encoded: &[u8]) -> String {
    let mut key = decode(encoded);
    if !key.is_empty() && *encoded > *boundary(key.as_bytes()) {
        key.push(JUST_AFTER);
    }
    key
}

/// Returns the first key of a region, still encoded.
pub(crate) fn encoded_start(view: &RegionView) -> &[u8] {
    match &view.range {
        Some((start, _end)) => start,
        None => &[],
    }
}

/// Returns false for a peer that waits for its first snapshot. It knows no range and no epoch.
pub(crate) fn has_data(view: &RegionView) -> bool {
    view.range.is_some()
}

/// Returns true for the scheduler's empty last region.
pub(crate) fn is_tail(view: &RegionView) -> bool {
    encoded_start(view) >= &TAIL_START[..]
}

pub(crate) fn epoch(view: &RegionView) -> Epoch {
    Epoch::from(view.epoch)
}

/// Returns the last index that was removed from the front of the log, or 0.
pub(crate) fn truncated_index(view: &RegionView) -> u64 {
    let (index, _term) = view.truncated;
    index
}

pub(crate) fn has_voter(view: &RegionView, store: NodeId) -> bool {
    view.voters.iter().any(|voter| voter.store == store)
}

pub(crate) fn has_learner(view: &RegionView, store: NodeId) -> bool {
    view.learners.iter().any(|learner| learner.store == store)
}

pub(crate) fn has_member(view: &RegionView, store: NodeId) -> bool {
    has_voter(view, store) || has_learner(view, store)
}

/// Returns true if a region has this encoded key.
pub(crate) fn covers(region: &Region, key: &[u8]) -> bool {
    region.start_key[..] <= *key && (region.end_key.is_empty() || *key < region.end_key[..])
}

pub(crate) fn version(region: &Region) -> u64 {
    region.region_epoch.unwrap_or_default().version
}
