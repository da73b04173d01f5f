//! The bytes of entries that wait for one connection, from [`Transport::send`] until gRPC takes
//! their frame.
//!
//! A leader repeats an unanswered probe after each heartbeat's answer, and heartbeats have a
//! connection of their own. Behind a slow link, the copies would pile up, and all must cross that
//! link before the next new entry.
//!
//! [`Transport::send`]: super::Transport::send

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use proto::raft_serverpb::RaftMessage;

/// The bytes of waiting entries from which further appends are dropped. Raft sends them again. The
/// last accepted append may exceed the limit, so that an entry of any size gets through.
pub(super) const MAX_QUEUED_BYTES: usize = 16 << 20;

/// The count for one connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct QueuedBytes(Arc<AtomicUsize>);

fn entry_bytes(message: &RaftMessage) -> usize {
    let entries = message.message.iter().flat_map(|message| &message.entries);
    entries.map(|entry| entry.data.len()).sum()
}

impl QueuedBytes {
    /// Counts a message, or returns false if it must be dropped. A message without entries always
    /// passes, because it may be the acknowledgement that another leader waits for (R11).
    pub(super) fn add(&self, message: &RaftMessage) -> bool {
        let bytes = entry_bytes(message);
        let with_message = |queued| (queued < MAX_QUEUED_BYTES).then_some(queued + bytes);
        bytes == 0 || self.0.fetch_update(Relaxed, Relaxed, with_message).is_ok()
    }

    /// Stops counting a message that has left the queue.
    pub(super) fn remove(&self, message: &RaftMessage) {
        let bytes = entry_bytes(message);
        // `clear` may have forgotten the message already. The update itself cannot fail.
        let _ = self.0.fetch_update(Relaxed, Relaxed, |queued| Some(queued.saturating_sub(bytes)));
    }

    /// Forgets all messages, after a broken connection has lost them.
    pub(super) fn clear(&self) {
        self.0.store(0, Relaxed);
    }
}
