//! Size limits for calls that change any number of keys.
//!
//! A region may contain any number of locks and old versions. A single batch for all of them could
//! be too large for a log entry, and the region's leader would refuse it on every retry. So the
//! work is split into *portions*, and each portion is a batch of its own. The size of a portion is
//! limited in bytes, like that of a log entry. The number of keys is limited, too, so that their
//! latches are not held for long.

use standalone::Modify;
use standalone::storage::MAX_BATCH_LEN;

/// The maximum number of keys in a portion.
pub const PORTION_KEYS: usize = 256;

/// The maximum size of a portion in bytes, as counted by [`Modify::entry_len`]. Larger entries
/// would delay the region's other writes, and smaller ones would need more commits.
pub const PORTION_BYTES: usize = 256 << 10;

const _: () = assert!(PORTION_BYTES <= MAX_BATCH_LEN, "every storage takes a portion");

/// Returns an upper bound for the size of these changes in a log entry, in bytes.
pub fn entry_len(modifies: &[Modify]) -> usize {
    modifies.iter().map(Modify::entry_len).sum()
}
