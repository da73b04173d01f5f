//! Small helpers for `eraftpb` messages that several modules need.

use prost::Message as _;
use proto::eraftpb::{Entry, Message, MessageType};

/// The id that means "no node".
pub const NOBODY: u64 = 0;

/// The largest valid term and index. Messages with larger ones are refused, so that adding to a
/// term or an index never overflows.
pub(crate) const LIMIT: u64 = u64::MAX >> 1;

/// The context of a vote request from a node that its leader has told to campaign.
pub(crate) const CAMPAIGN_TRANSFER: &[u8] = b"CampaignTransfer";

/// Creates a message of this kind. `Raft::send` adds the sender and the term.
pub(crate) fn message(kind: MessageType, to: u64) -> Message {
    Message { msg_type: kind.into(), to, ..Default::default() }
}

/// Returns how many entries, from the first on, fit into `max_size` bytes. Returns at least 1 if
/// there are any entries.
pub(crate) fn fitting(entries: &[Entry], max_size: u64) -> usize {
    if entries.len() <= 1 {
        return entries.len();
    }
    let mut size = 0;
    let over = entries.iter().position(|entry| {
        size += entry.encoded_len() as u64;
        size > max_size
    });
    over.map_or(entries.len(), |at| at.max(1))
}

/// Returns the approximate size of these entries in a message, in bytes: their data and contexts.
pub(crate) fn size_of(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| (entry.data.len() + entry.context.len()) as u64).sum()
}
