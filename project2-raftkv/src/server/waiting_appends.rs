//! The appends that wait for one store, from [`Transport::send`] until gRPC takes their frame.
//!
//! A leader repeats an unanswered probe after each heartbeat's answer, and heartbeats have a
//! connection of their own. Behind a slow link, the copies would pile up, and all must cross that
//! link before the next new entry. So the queue drops a copy of an append that it still holds.
//!
//! It drops no other append (R22). The follower would reject everything after the gap, and the link
//! would carry it all again. Instead, a long queue *holds* the peers that have an append in it: their
//! leaders send nothing more until that append has left. So busy regions take turns, and a quiet one
//! can always send.
//!
//! [`Transport::send`]: super::Transport::send

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use proto::eraftpb::MessageType;
use proto::raft_serverpb::RaftMessage;
use raftcore::{Index, Term};

/// The bytes of waiting entries beyond which a queue holds its peers. A peer is released at a tick,
/// so the queue must keep a fast link busy for that long.
pub(super) const MAX_UNHELD_BYTES: usize = 16 << 20;

/// Identifies an append and its copies. A later copy may have more entries.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AppendId {
    to_peer_id: u64,
    term: Term,
    base_index: Index,
}

/// The size in bytes of each waiting append's entries. Clones share the map.
#[derive(Clone, Default)]
pub(super) struct WaitingAppends(Arc<Mutex<BTreeMap<AppendId, usize>>>);

/// Returns the id and the size of an append with entries, or `None` for any other message.
fn identify(envelope: &RaftMessage) -> Option<(AppendId, usize)> {
    let message = envelope.message.as_ref().filter(|message| !message.entries.is_empty())?;
    let id = AppendId { to_peer_id: message.to, term: message.term, base_index: message.index };
    let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
    (message.msg_type() == MessageType::MsgAppend).then_some((id, bytes))
}

impl WaitingAppends {
    fn sizes(&self) -> MutexGuard<'_, BTreeMap<AppendId, usize>> {
        self.0.lock()
    }

    /// Notes a message that enters the queue. Returns false for a copy, which must be dropped.
    pub(super) fn add(&self, message: &RaftMessage) -> bool {
        let Some((id, bytes)) = identify(message) else { return true };
        let mut sizes = self.sizes();
        let Entry::Vacant(place) = sizes.entry(id) else { return false };
        place.insert(bytes);
        true
    }

    /// Forgets a message that has left the queue.
    pub(super) fn remove(&self, message: &RaftMessage) {
        if let Some((id, _)) = identify(message) {
            self.sizes().remove(&id);
        }
    }

    /// Forgets all messages, after a broken connection has lost them.
    pub(super) fn clear(&self) {
        self.sizes().clear();
    }

    /// Returns the ids of the peers that must get no further appends for now.
    pub(super) fn held_peers(&self) -> Vec<u64> {
        let sizes = self.sizes();
        if sizes.values().sum::<usize>() <= MAX_UNHELD_BYTES {
            return Vec::new();
        }
        sizes.keys().map(|id| id.to_peer_id).collect()
    }
}
