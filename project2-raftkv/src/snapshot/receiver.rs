//! The receiving side of one peer: chooses the snapshot to collect, and owns its staged parts.
//!
//! Parts of two snapshots never mix, because each new attempt first removes all staged parts.
//! [`Incoming`] has the rule for the choice. The stores of projects 2 and 3 both use this type.

use std::mem;

use bytes::Bytes;
use proto::raft_serverpb::RaftMessage;
use raftcore::Index;
use standalone::engine::{CF_DEFAULT, WriteBatch};

use super::{Incoming, Received};
use crate::keys;

/// The snapshot that a peer is receiving. Each method puts its changes of the parts into `kv`.
#[derive(Default)]
pub struct Receiver {
    incoming: Option<Incoming>,
    /// The size of a complete snapshot, until it is installed or discarded.
    complete_bytes: u64,
}

impl Receiver {
    /// Stages a part. Returns `None` if the part is late, or its message has no valid label. After
    /// [`Received::Complete`], the caller installs or [discards](Self::discard) the snapshot.
    pub fn add(
        &mut self,
        message: RaftMessage,
        part: &Bytes,
        kv: &mut WriteBatch,
    ) -> Option<Received> {
        let region = message.region_id;
        let incoming = match &mut self.incoming {
            Some(known) if known.has_label_of(&message) => known,
            Some(known) if known.outranks(&message) => return None,
            _ => {
                // The parts of an earlier attempt may also be from before a restart.
                self.discard(region, kv);
                self.incoming.insert(Incoming::new(message.clone())?)
            }
        };
        let received = incoming.accept(message, part, kv);
        match received {
            Received::Waiting | Received::Damaged => {}
            Received::Contradictory => self.discard(region, kv),
            Received::Complete(_) => {
                self.complete_bytes = incoming.bytes();
                self.incoming = None;
            }
        }
        Some(received)
    }

    /// Returns true if some parts of a snapshot are still missing.
    pub fn is_collecting(&self) -> bool {
        self.incoming.is_some()
    }

    /// Leaves the parts of a complete snapshot to its installation, and returns their size.
    pub fn take_bytes(&mut self) -> u64 {
        mem::take(&mut self.complete_bytes)
    }

    /// Removes the staged parts, and forgets their snapshot.
    pub fn discard(&mut self, region: u64, kv: &mut WriteBatch) {
        kv.delete_range(CF_DEFAULT, keys::snapshot_parts(region));
        *self = Receiver::default();
    }

    /// Counts a tick of a peer with this commit index, and discards an abandoned snapshot (R15).
    pub fn tick(&mut self, region: u64, committed: Index, kv: &mut WriteBatch) {
        if self.incoming.as_mut().is_some_and(|incoming| incoming.tick(committed)) {
            self.discard(region, kv);
        }
    }
}
