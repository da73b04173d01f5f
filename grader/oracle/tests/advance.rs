//! Tests `RawNode::advance_append`, the shortcut for a driver that waits for its disk. It is given
//! code that no suite calls, so the test is not graded.

use bytes::Bytes;
use raftcore::{Config, MemStorage, RawNode};

/// Stores and advances Readys until there are none. Returns the data of their committed entries.
fn drive(node: &mut RawNode<MemStorage>) -> Vec<Bytes> {
    let mut committed = Vec::new();
    for _ in 0..10 {
        if !node.has_ready() {
            return committed;
        }
        let ready = node.ready().unwrap();
        node.mut_store().append(ready.entries.clone()).unwrap();
        committed.extend(ready.committed_entries.iter().map(|entry| entry.data.clone()));
        node.advance_append(ready).unwrap();
    }
    panic!("the node repeats a Ready that was advanced");
}

#[test]
fn advance_append_makes_a_ready_durable_but_not_applied() {
    let mut node = RawNode::new(Config::new(1), MemStorage::new(&[1])).unwrap();
    node.campaign().unwrap();
    node.propose(Bytes::new(), "x".into()).unwrap();

    // A single voter commits an entry only when its own copy is durable.
    assert_eq!(drive(&mut node), ["", "x"]);
    assert_eq!(node.status().applied, 0);
}
