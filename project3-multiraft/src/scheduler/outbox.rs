//! The effects of calls to a [`Cluster`](super::Cluster): writes to save and orders to send.

use bytes::Bytes;
use proto::pdpb::RegionHeartbeatResponse;

/// One change to the saved data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The key; see [`saved`](super::saved).
    pub key: Vec<u8>,
    /// The new value, or `None` to delete the key.
    pub value: Option<Bytes>,
}

/// The effects of all calls since the outbox was last taken.
///
/// If `must_sync` is set, make the writes durable *before* you send any answer or order of these
/// calls. If the writes cannot be saved, the cluster in memory is ahead of its disk and must not be
/// used again.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The writes, to be saved as one batch in this order.
    pub writes: Vec<Write>,
    /// True if answers and orders must wait for the writes. Changes to regions alone do not set it:
    /// leaders report their regions again, so these writes may be lost.
    pub must_sync: bool,
    /// Orders, each for the store of its `target_peer`. A lost order is sent again later.
    pub orders: Vec<RegionHeartbeatResponse>,
}

impl Outbox {
    /// Saves a value before any answer is sent.
    pub(super) fn save(&mut self, key: Vec<u8>, value: impl Into<Bytes>) {
        self.must_sync = true;
        self.remember(key, value);
    }

    /// Saves a value without delaying the answer. A crash may lose the write.
    pub(super) fn remember(&mut self, key: Vec<u8>, value: impl Into<Bytes>) {
        self.writes.push(Write { key, value: Some(value.into()) });
    }

    /// Deletes a value without delaying the answer. A crash may lose the deletion.
    pub(super) fn forget(&mut self, key: Vec<u8>) {
        self.writes.push(Write { key, value: None });
    }
}
