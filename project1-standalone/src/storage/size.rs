//! The size limit of a batch, and how to measure a batch.

use super::Modify;

/// The largest batch that every storage accepts, in bytes: the sum of [`Modify::entry_len`] over
/// its changes. A replicated storage writes a batch as one log entry, and refuses entries over
/// TiKV's limit of 8 MiB. The difference of 1024 bytes is room for the entry's header.
pub const MAX_BATCH_LEN: usize = (8 << 20) - 1024;

/// The bytes that one change needs besides its keys and values: tags, lengths, and the name of the
/// column family.
const FRAMING_BYTES: usize = 32;

impl Modify {
    /// Returns an upper bound for the bytes of this change in a log entry. To check a batch,
    /// compare the sum over its changes with [`MAX_BATCH_LEN`].
    pub fn entry_len(&self) -> usize {
        let content = match self {
            Modify::Put { key, value, .. } => key.len() + value.len(),
            Modify::Delete { key, .. } => key.len(),
            Modify::DeleteRange { range, .. } => range.start.len() + range.end.len(),
        };
        content + FRAMING_BYTES
    }
}
