//! The size of a range.

use super::{CfName, Snapshot};
use crate::Result;
use crate::keys::KeyRange;

/// The number of keys in a range, and their size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RangeSize {
    /// The number of keys.
    pub keys: u64,
    /// The total length of keys and values in bytes. The file uses more space, because pages are
    /// not full.
    pub bytes: u64,
    /// False if counting stopped at the limit. Both numbers are then lower bounds.
    pub complete: bool,
}

impl Snapshot {
    /// Counts the keys and bytes of `range`, up to `max_keys` keys.
    ///
    /// This is a scan, because redb has no statistics per range. (RocksDB keeps approximate ones in
    /// the properties of its tables.) The limit bounds the cost. Callers that often need a size
    /// keep a running total of their writes, and correct it with this method.
    pub fn measure(&self, cf: CfName, range: KeyRange, max_keys: u64) -> Result<RangeSize> {
        let mut cursor = self.key_cursor(cf, range)?;
        let mut size = RangeSize::default();
        while cursor.advance()? {
            if size.keys == max_keys {
                return Ok(size);
            }
            size.keys += 1;
            size.bytes += cursor.pair_bytes();
        }
        size.complete = true;
        Ok(size)
    }
}
