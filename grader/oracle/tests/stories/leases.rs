//! A promise and a lease end by their clocks, and a deposed leader grants no read.

use bytes::Bytes;
use proto::eraftpb::ConfChangeType::{AddLearnerNode, AddNode};
use proto::eraftpb::{Entry, Message, MessageType as T};
use raftcore::{Config, MemStorage, RawNode};
use raftkv::store::limits::GATHERED_BYTES;

use crate::group::drain;
use crate::net::{Net, REGION, Worker, ends, peer};

const ELECTION_TICKS: u64 = 10;

/// The length of a lease with that election timeout.
const LEASE_TICKS: u64 = 7;

const ANSWERS: [T; 5] = [
    T::MsgRequestVoteResponse,
    T::MsgRequestPreVoteResponse,
    T::MsgAppendResponse,
    T::MsgHeartbeatResponse,
    T::MsgReadIndexResp,
];

type Node = RawNode<MemStorage>;

/// Returns node 1 of three, right after a start.
fn started() -> Node {
    let (check_quorum, lease_read) = (true, true);
    let config =
        Config { election_tick: ELECTION_TICKS, check_quorum, lease_read, ..Config::new(1) };
    RawNode::new(config, MemStorage::new(&[1, 2, 3])).unwrap()
}

fn ticks(node: &mut Node, count: u64) {
    (0..count).for_each(|_| node.tick().unwrap());
}

fn message(kind: T, from: u64, term: u64) -> Message {
    Message { msg_type: kind.into(), from, to: 1, term, ..Message::default() }
}

/// Lets node 3 send a refusal of this kind with a higher term, and then ask for a vote.
fn votes_after_an_answer(node: &mut Node, kind: T) -> bool {
    let entries = vec![Entry::default()];
    node.step(Message { reject: true, entries, ..message(kind, 3, 8) }).unwrap();
    node.step(message(T::MsgRequestVote, 3, 8)).unwrap();
    drain(node).messages.iter().any(|it| it.msg_type() == T::MsgRequestVoteResponse && !it.reject)
}

#[test]
fn a_promise_outlasts_a_late_answer_with_a_higher_term() {
    for kind in ANSWERS {
        let mut node = started();
        assert!(!votes_after_an_answer(&mut node, kind), "{kind:?} after a restart");
        ticks(&mut node, ELECTION_TICKS);
        node.step(message(T::MsgHeartbeat, 2, 5)).unwrap();
        ticks(&mut node, ELECTION_TICKS - 1);
        assert!(!votes_after_an_answer(&mut node, kind), "{kind:?} after a heartbeat");
        ticks(&mut node, 1);
        assert!(votes_after_an_answer(&mut node, kind), "{kind:?} after the promise");
    }
}

#[test]
fn a_new_leader_is_followed_during_a_promise() {
    let mut node = started();
    node.step(message(T::MsgHeartbeat, 2, 5)).unwrap();
    node.step(message(T::MsgHeartbeat, 3, 6)).unwrap();
    assert_eq!((node.raft().term(), node.raft().leader_id()), (6, 3));
}

/// Lets node 2 accept all that the node has sent, and applies the committed entries.
fn answer(node: &mut Node) {
    loop {
        let output = drain(node);
        output.committed.iter().for_each(|entry| node.advance_apply_to(entry.index));
        if output.messages.is_empty() {
            return;
        }
        for sent in output.messages.into_iter().filter(|sent| sent.to == 2) {
            let kind = match sent.msg_type() {
                T::MsgRequestVote => T::MsgRequestVoteResponse,
                T::MsgAppend => T::MsgAppendResponse,
                _ => T::MsgHeartbeatResponse,
            };
            let index = sent.index + sent.entries.len() as u64;
            node.step(Message { index, context: sent.context, ..message(kind, 2, sent.term) })
                .unwrap();
        }
    }
}

/// Returns a leader whose heartbeats were answered for `count` ticks. Before them, its driver gives
/// this time, if any.
fn leader(given_now: Option<u64>, count: u64) -> Node {
    let mut node = started();
    ticks(&mut node, ELECTION_TICKS);
    node.campaign().unwrap();
    answer(&mut node);
    if let Some(now) = given_now {
        node.set_now(now);
    }
    for _ in 0..count {
        node.tick().unwrap();
        answer(&mut node);
    }
    node
}

fn reads_at_once(node: &mut Node) -> bool {
    node.read_index(Bytes::new()).unwrap();
    drain(node).released_reads > 0
}

#[test]
fn a_burst_of_ticks_does_not_hide_a_pause() {
    let mut node = leader(Some(ELECTION_TICKS), 20);
    node.set_now(ELECTION_TICKS + LEASE_TICKS - 1);
    assert!(reads_at_once(&mut node));
    node.set_now(ELECTION_TICKS + LEASE_TICKS);
    assert!(!reads_at_once(&mut node));

    let mut node = leader(None, 20);
    node.set_now(ELECTION_TICKS + LEASE_TICKS);
    assert!(!reads_at_once(&mut node), "the first time that the driver gives");
}

#[test]
fn a_lease_expires_by_ticks_if_no_time_is_given() {
    for last_given in [None, Some(1_000)] {
        let mut node = leader(last_given, 1);
        ticks(&mut node, LEASE_TICKS - 2);
        assert!(reads_at_once(&mut node), "{last_given:?}");
        ticks(&mut node, 2);
        assert!(!reads_at_once(&mut node), "{last_given:?}");
    }
}

#[test]
fn queued_ticks_of_a_new_peer_cause_no_stale_read() {
    let mut net = Net::new(4, 3);
    net.change(REGION, AddLearnerNode, peer(14, 4));
    net.ticks(4);
    // These ticks have waited in the queue of store 4.
    let now = net.now;
    (0..20).for_each(|_| net.store(4).tick(now).unwrap());
    net.ticks(4);
    net.change(REGION, AddNode, peer(14, 4));
    net.ticks(4);
    net.transfer(REGION, 4);
    assert!(net.put(4, REGION, "a", &[1]));
    net.ticks(4);

    net.paused.insert(4);
    let next = net.wait_for_leader(REGION);
    assert!(net.put(next, REGION, "a", &[2]));
    net.paused.clear();
    assert_ne!(net.get(4, REGION, "a"), Some(vec![1]));
}

#[test]
fn a_store_reads_under_its_lease_at_each_tick() {
    let mut net = Net::new(3, 3);
    assert!(net.put(1, REGION, "a", &[1]));
    for _ in 0..20 {
        net.ticks(1);
        net.sent.clear();
        assert_eq!(net.get(1, REGION, "a"), Some(vec![1]));
        assert_eq!(net.sent, []);
    }
}

#[test]
fn a_full_store_grants_no_read_of_a_leadership_that_has_ended() {
    let mut net = Net::with(3, 3, |config| config.gc.bytes = u64::MAX);
    // Without data on the followers, the story is quicker.
    (1..=3).for_each(|store| net.stall(store, Worker::Kv));
    assert!(net.put(1, REGION, "a", &[1]));
    let mut read = net.begin_read(1, REGION);
    let value = vec![7; 4 << 20];
    for _ in 0..GATHERED_BYTES / value.len() as u64 {
        assert!(net.put(1, REGION, "b", &value));
    }
    assert!(read.try_take().is_none(), "the read waits for the commit of `a`");

    let mut heartbeat = net.sent.iter().rfind(|sent| ends(sent) == (2, 1)).unwrap().clone();
    let term = net.store(1).peer(REGION).unwrap().status().term + 1;
    heartbeat.message = Some(Message { to: 11, ..message(T::MsgHeartbeat, 12, term) });
    net.store(1).message(heartbeat).unwrap();
    net.settle();
    net.resume(1, Worker::Kv);
    net.settle();
    assert!(matches!(read.try_take(), Some(Some(Err(_)))), "the read is not refused");
}
