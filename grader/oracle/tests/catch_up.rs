//! The bound of `Raft::send_appends` stops no leader that has a reason to send. It is given code,
//! so these tests are not graded.
//!
//! A leader needs the most messages when each carries one entry, and the follower lacks the whole
//! log. A log without entries still needs one message: a snapshot, or the commit index.

use proto::eraftpb::{Message, MessageType};
use raftcore::{Config, MemStorage, RawNode};

type Node = RawNode<MemStorage>;

/// The index of the leader's last entry.
const LAST_INDEX: u64 = 300;

fn node(id: u64) -> Node {
    let config = Config { max_size_per_msg: 1, max_inflight_msgs: 1_000, ..Config::new(id) };
    RawNode::new(config, MemStorage::new(&[1, 2, 3])).unwrap()
}

/// Stores and advances one Ready, and returns its messages.
fn take_ready(node: &mut Node) -> Vec<Message> {
    let ready = node.ready().unwrap();
    if let Some(snapshot) = ready.snapshot.clone() {
        node.mut_store().apply_snapshot(snapshot);
    }
    node.mut_store().append(ready.entries.clone()).unwrap();
    let sent = [&ready.messages[..], &ready.persisted_messages[..]].concat();
    node.advance(ready).unwrap();
    sent
}

/// Lets the leader and one follower talk until both are silent. Returns the longest series of
/// appends and snapshots that one Ready had for that follower.
fn talk(leader: &mut Node, follower: &mut Node) -> Vec<Message> {
    let mut longest = Vec::new();
    while leader.has_ready() {
        let mut sent = take_ready(leader);
        sent.retain(|m| m.to == follower.raft().id());
        for m in &sent {
            follower.step(m.clone()).unwrap();
        }
        for answer in take_ready(follower).into_iter().filter(|m| m.to == 1) {
            leader.step(answer).unwrap();
        }
        sent.retain(|m| matches!(m.msg_type(), MessageType::MsgAppend | MessageType::MsgSnapshot));
        if sent.len() > longest.len() {
            longest = sent;
        }
    }
    longest
}

/// Returns n1 as the leader and n2 as its follower. Both have the entry that opens the term.
fn elected() -> (Node, Node) {
    let mut leader = node(1);
    let mut follower = node(2);
    leader.campaign().unwrap();
    talk(&mut leader, &mut follower);
    (leader, follower)
}

fn fill(leader: &mut Node) {
    for _ in 1..LAST_INDEX {
        leader.propose("".into(), "x".into()).unwrap();
    }
}

fn compact(leader: &mut Node, index: u64) {
    leader.mut_store().create_snapshot(index, "state".into()).unwrap();
    leader.mut_store().compact(index).unwrap();
}

#[test]
fn one_ready_sends_the_whole_log_with_one_entry_in_each_message() {
    let (mut leader, mut follower) = elected();
    compact(&mut leader, 1);
    fill(&mut leader);

    let longest = talk(&mut leader, &mut follower);

    assert_eq!(longest.len() as u64, LAST_INDEX - 1);
    assert!(longest.iter().all(|m| m.entries.len() == 1));
    assert_eq!(follower.status().hard_state.commit, LAST_INDEX);
}

#[test]
fn a_follower_catches_up_with_a_snapshot_and_all_entries_after_it() {
    // With `LAST_INDEX`, the snapshot is one message more than the log has entries.
    for snapshot_index in [100, LAST_INDEX] {
        let (mut leader, mut follower) = elected();
        fill(&mut leader);
        talk(&mut leader, &mut follower);
        compact(&mut leader, snapshot_index);

        let mut behind = node(3);
        leader.tick().unwrap();
        let longest = talk(&mut leader, &mut behind);

        assert_eq!(longest.len() as u64, (LAST_INDEX - snapshot_index).max(1));
        assert_eq!(behind.raft().log.first_index().unwrap(), snapshot_index + 1);
        assert_eq!(behind.status().hard_state.commit, LAST_INDEX);
    }
}
