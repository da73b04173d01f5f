//! Conversion of users' keys to engine keys.
//!
//! Raw and transactional clients share one map of regions. The scheduler (PD) orders keys by
//! *position*. For a raw operation the position is the key itself; for a transactional one it is
//! the key's memcomparable encoding, whose bytes sort like the keys.
//!
//! An engine key is one letter followed by the position: `r` for raw data, and `x` for
//! transactional data (project 4). So the two kinds never collide, in any column family. The data
//! of a region is two ranges, one per letter.
//!
//! Positions at or above [`TAIL_START`] belong to the *tail region*, which never holds data. The
//! raw scan of the official Rust client needs it: after a region without an end, the scan starts
//! again at the first region. So the last region must be empty.

use crate::engine::Direction;

/// The prefix of raw data in the engine.
pub const RAW_PREFIX: u8 = b'r';

/// The prefix of the scheduler's (PD's) own data in the engine. No region's data has this prefix.
pub const PD_PREFIX: u8 = b'p';

/// The start of the tail region: the memcomparable encoding of eight `ff` bytes. Every ordinary key
/// has a lower position.
pub const TAIL_START: [u8; 18] = [
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, // one full group and its marker
    0, 0, 0, 0, 0, 0, 0, 0, 0xf7, // the empty last group
];

/// Returns the engine key of a raw key.
pub fn raw_key(key: &[u8]) -> Vec<u8> {
    let mut engine_key = Vec::with_capacity(key.len() + 1);
    engine_key.push(RAW_PREFIX);
    engine_key.extend_from_slice(key);
    engine_key
}

/// Returns the raw key of an engine key made by [`raw_key`], that is, the key without its prefix.
pub fn user_key(engine_key: &[u8]) -> &[u8] {
    engine_key.get(1..).unwrap_or_default()
}

/// Returns the engine range of the raw range `[start, end)`. An empty `end` means no upper bound:
/// the range ends after the last raw key.
pub fn raw_range(start: &[u8], end: &[u8]) -> KeyRange {
    let end = if end.is_empty() { vec![RAW_PREFIX + 1] } else { raw_key(end) };
    KeyRange { start: raw_key(start), end }
}

/// A range of engine keys, with `start` included and `end` excluded. It is empty if `end <= start`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRange {
    /// The lower bound, included.
    pub start: Vec<u8>,
    /// The upper bound, excluded.
    pub end: Vec<u8>,
}

impl KeyRange {
    /// Returns true if `key` is in the range.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.start.as_slice() <= key && key < self.end.as_slice()
    }

    /// Returns true if the range cannot contain any key.
    pub fn is_empty(&self) -> bool {
        self.end <= self.start
    }

    /// Returns true if a scan of `range` starts in this range, which is the range of a region.
    ///
    /// A forward scan starts at `range.start`, and a reverse scan just below `range.end`. A scan of
    /// an empty range may start anywhere. The tail region holds no data. So the region before it
    /// also accepts scans that start in the tail, such as a reverse scan without an upper bound.
    pub fn has_start_of(&self, range: &KeyRange, direction: Direction) -> bool {
        let (in_range, behind) = match direction {
            Direction::Forward => (self.contains(&range.start), range.start >= self.end),
            Direction::Reverse => {
                (self.start < range.end && range.end <= self.end, range.end > self.end)
            }
        };
        let is_before_tail = self.end.get(1..) == Some(&TAIL_START[..]);
        range.is_empty() || in_range || (behind && is_before_tail)
    }
}
