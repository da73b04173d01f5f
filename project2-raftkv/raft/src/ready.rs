//! The Ready: all work that a node has for its driver, in one value.
//!
//! A driver that holds a [`RawNode`](crate::RawNode) runs this loop:
//!
//! ```text
//! loop {
//!     tick, step, propose ...                     // any input
//!     if !node.has_ready() { continue }
//!     let mut ready = node.ready()?;
//!     send(take(&mut ready.messages));            // at once, while the disk writes
//!     store(ready.snapshot, ready.entries, ready.hard_state);   // readable from here on
//!     let number = ready.number;
//!     let after = take(&mut ready.persisted_messages);
//!     apply(take(&mut ready.committed_entries));  // then advance_apply_to, now or later
//!     node.advance_append_async(ready);           // the next Ready may be taken now
//!     when the disk has it {                      // sync if must_sync, in the order of numbers
//!         send(after);
//!         node.on_persist_ready(number)?;
//!     }
//! }
//! ```
//!
//! A driver that waits for its disk calls `advance_append` instead of `advance_append_async` and
//! `on_persist_ready`. If it has also applied the entries, it calls `advance`, which includes
//! `advance_apply_to`.
//!
//! # Which messages wait for the disk
//!
//! Raft's answers are promises. If a crash makes a node forget a promise, the group may lose data.
//! There are two rules:
//!
//! - *No message leaves before the node's current term and vote are durable.* All messages of a
//!   Ready wait if the term or the vote has changed since the last durable Ready. Examples are a
//!   candidate's vote requests, a granted vote, and the first messages of a leader that is the only
//!   voter.
//! - *An acknowledgement waits until its entries are durable.* So a MsgAppendResponse always waits.
//!
//! All other messages may leave at once, most importantly a leader's appends. The disks of the
//! leader and its followers then write at the same time (thesis 10.2.1). The leader counts its own
//! copy when it is durable.
//!
//! # Invariants
//!
//! - Taking a Ready removes only its messages and read states from the node. If a driver drops a
//!   Ready because its disk failed, it gets the same entries again. Advancing a Ready marks only
//!   the contents of *that* Ready as stored.
//! - Readys become durable in the order of their numbers.
//!
//! In raft-rs, `advance_append` returns a `LightReady` with the work that came up in the meantime.
//! Here, that work waits for the next Ready. That saves a type, but costs one more iteration.

use proto::eraftpb::{Entry, HardState, Message, Snapshot};

use crate::raft::SoftState;
use crate::read::ReadState;

/// The work that a node has for its driver. The fields may be taken out; [`number`](Self::number)
/// identifies the Ready.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Ready {
    /// The number of this Ready. Each Ready has a higher number than the one before.
    pub number: u64,
    /// The role and the leader, if one of them has changed.
    pub soft_state: Option<SoftState>,
    /// The term, the vote and the commit index, if one of them has changed. Store them.
    pub hard_state: Option<HardState>,
    /// Reads that may be served once their index is applied.
    pub read_states: Vec<ReadState>,
    /// A snapshot to install and store before `entries`. It replaces the whole log, and its
    /// metadata holds the new members. Installing it also applies it: call `advance_apply_to` with
    /// its index.
    pub snapshot: Option<Snapshot>,
    /// Entries to store. They replace the stored log from the index of the first one on.
    pub entries: Vec<Entry>,
    /// True if the stored data must be durable before `persisted_messages` are sent. A new commit
    /// index alone need not be durable, because the node learns it again.
    pub must_sync: bool,
    /// Messages to send at once.
    pub messages: Vec<Message>,
    /// Messages to send when this Ready and all earlier ones are durable.
    pub persisted_messages: Vec<Message>,
    /// Entries to apply, in this order. They are already durable.
    pub committed_entries: Vec<Entry>,
}
