//! Small helpers for `eraftpb` messages that several modules need.

use bytes::Bytes;
use prost::Message as _;
use proto::eraftpb::{Entry, Message, MessageType};

/// The id that means "no node".
pub const NOBODY: u64 = 0;

/// The largest valid term and index. Messages with larger ones are refused, so that adding to a
/// term or an index never overflows.
pub(crate) const LIMIT: u64 = u64::MAX >> 1;

/// The context of a vote request from a node that its leader has told to campaign.
pub(crate) const CAMPAIGN_TRANSFER: &[u8] = b"CampaignTransfer";

/// An upper bound for the bytes that encoding adds to an entry's data and context. Each of the six
/// fields has a tag of 1 byte, and a number or a length of at most 10 bytes.
const MAX_OVERHEAD: u64 = 6 * (1 + 10);

/// Creates a message of this kind. `Raft::send` adds the sender and the term.
pub(crate) fn message(kind: MessageType, to: u64) -> Message {
    Message { msg_type: kind.into(), to, ..Default::default() }
}

/// Returns how many entries, from the first on, fit into `max_size` bytes. Returns at least 1 if
/// there are any entries.
#[inline]
pub(crate) fn fitting(entries: &[Entry], max_size: u64) -> usize {
    // Usually all entries fit, and an upper bound is much cheaper than their exact sizes.
    if entries.len() <= 1 || size_of(entries) + entries.len() as u64 * MAX_OVERHEAD <= max_size {
        return entries.len();
    }
    let mut size = 0;
    let over = entries.iter().position(|entry| {
        size += entry.encoded_len() as u64;
        size > max_size
    });
    over.map_or(entries.len(), |at| at.max(1))
}

/// Clones entries, faster than `to_vec`. Most contexts are empty, and cloning `Bytes` costs an
/// indirect call even then.
#[inline]
pub(crate) fn copy_of(entries: &[Entry]) -> Vec<Entry> {
    let copy = |entry: &Entry| {
        if entry.context.is_empty() {
            Entry { data: entry.data.clone(), context: Bytes::new(), ..*entry }
        } else {
            entry.clone()
        }
    };
    entries.iter().map(copy).collect()
}

/// Returns the approximate size of these entries in a message, in bytes: their data and contexts.
pub(crate) fn size_of(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| (entry.data.len() + entry.context.len()) as u64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an entry whose numbers have the longest encoding.
    fn entry(data: usize, context: usize) -> Entry {
        Entry {
            entry_type: -1,
            term: u64::MAX - 1,
            index: u64::MAX,
            data: vec![1; data].into(),
            context: vec![2; context].into(),
            sync_log: true,
        }
    }

    #[test]
    fn entries_fit_up_to_their_exact_encoded_size() {
        for (data, context) in [(0, 0), (128, 0), (0, 128), (20_000, 20_000)] {
            let entries = vec![entry(data, context); 3];
            let each = entries[0].encoded_len() as u64;
            let limits = [0, 2 * each - 1, 2 * each, 3 * each - 1, 3 * each, u64::MAX];
            assert_eq!(limits.map(|limit| fitting(&entries, limit)), [1, 1, 2, 2, 3, 3]);
        }
    }

    #[test]
    fn a_copy_keeps_every_field() {
        let entries = [entry(0, 0), entry(3, 0), entry(0, 3), entry(3, 3)];
        assert_eq!(copy_of(&entries), entries);
    }
}
