//! The driver of a Raft node in memory, for stories without a store.

use proto::eraftpb::{Entry, Message};
use raftcore::{MemStorage, RawNode};

/// The output of a node's Readys.
#[derive(Default)]
pub struct Output {
    pub messages: Vec<Message>,
    pub committed: Vec<Entry>,
    pub released_reads: usize,
}

/// Stores all Readys of a node. The caller applies the committed entries.
pub fn drain(node: &mut RawNode<MemStorage>) -> Output {
    let mut output = Output::default();
    while node.has_ready() {
        let mut ready = node.ready().unwrap();
        node.mut_store().append(ready.entries.clone()).unwrap();
        ready.hard_state.into_iter().for_each(|state| node.mut_store().set_hard_state(state));
        output.messages.append(&mut ready.messages);
        output.messages.append(&mut ready.persisted_messages);
        output.committed.append(&mut ready.committed_entries);
        output.released_reads += ready.read_states.len();
        node.advance_append(ready).unwrap();
    }
    output
}
