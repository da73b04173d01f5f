//! Tests elections and leases during membership changes. The course provides this code, so the
//! tests are not graded.

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use multiraft::membership::MemberNode;
use prost::Message as _;
use proto::eraftpb::{
    ConfChange, ConfChangeType, ConfState, Entry, EntryType, HardState, Message, MessageType,
};
use raftcore::{Config, MemStorage, Role};

type Node = MemberNode<MemStorage>;

/// The running nodes. Messages to other nodes are lost.
struct Group(BTreeMap<u64, Node>);

impl Group {
    fn node(&mut self, id: u64) -> &mut Node {
        self.0.get_mut(&id).unwrap()
    }

    fn leader(&self) -> Option<u64> {
        self.0.iter().find(|(_, node)| node.raft().role() == Role::Leader).map(|(id, _)| *id)
    }

    fn settle(&mut self) {
        while let Some(node) = self.0.values_mut().find(|node| node.raw().has_ready()) {
            for message in handle_ready(node) {
                if let Some(Err(error)) = self.0.get_mut(&message.to).map(|to| to.step(message)) {
                    assert!(matches!(error, raftcore::Error::UnknownPeer(_)), "{error}");
                }
            }
        }
    }

    fn ticks(&mut self, count: u64) {
        for _ in 0..count {
            self.settle();
            self.0.values_mut().for_each(|node| node.tick().unwrap());
        }
        self.settle();
    }
}

fn handle_ready(node: &mut Node) -> Vec<Message> {
    let mut ready = node.mut_raw().ready().unwrap();
    node.mut_raw().mut_store().append(take(&mut ready.entries)).unwrap();
    for entry in take(&mut ready.committed_entries) {
        if entry.entry_type() == EntryType::EntryConfChange {
            node.apply_conf_change(&ConfChange::decode(entry.data).unwrap()).unwrap();
        }
    }
    let messages = [take(&mut ready.messages), take(&mut ready.persisted_messages)].concat();
    node.mut_raw().advance(ready).unwrap();
    node.check_invariants();
    messages
}

fn change(kind: ConfChangeType, node_id: u64) -> ConfChange {
    ConfChange { change_type: kind.into(), node_id, ..Default::default() }
}

/// Returns a node of a group of four in term 1. Entry 2 of its log changes node 4.
fn changing(config: Config, kind: ConfChangeType, last: u64, commit: u64) -> Node {
    let mut store = MemStorage::new(&[1, 2, 3, 4]);
    if kind == ConfChangeType::AddNode {
        let (voters, learners) = (vec![1, 2, 3], vec![4]);
        store.set_conf_state(ConfState { voters, learners, ..Default::default() });
    }
    let mut log: Vec<_> =
        (1..=last).map(|index| Entry { index, term: 1, ..Default::default() }).collect();
    log[1].entry_type = EntryType::EntryConfChange.into();
    log[1].data = change(kind, 4).encode_to_vec().into();
    store.append(log).unwrap();
    store.set_hard_state(HardState { term: 1, vote: 1, commit });
    Node::new(config, store).unwrap()
}

/// Checks that a leader is elected after the death of node 1. Each node is `(id, last, commit)`.
fn expect_leader(kind: ConfChangeType, nodes: [(u64, u64, u64); 3]) {
    for seed in 0..40 {
        let pre_vote = seed % 2 == 0;
        let mut group = Group(BTreeMap::from(nodes.map(|(id, last, commit)| {
            let config = Config { seed, pre_vote, check_quorum: pre_vote, ..Config::new(id) };
            (id, changing(config, kind, last, commit))
        })));
        group.ticks(1_000);
        assert!(group.leader().is_some(), "seed {seed}: a majority runs, but has no leader");
    }
}

#[test]
fn a_learner_learns_of_its_promotion_from_a_vote_request() {
    expect_leader(ConfChangeType::AddNode, [(2, 2, 2), (3, 2, 2), (4, 3, 1)]);
}

#[test]
fn a_candidate_learns_of_a_removal_from_a_refusal() {
    for kind in [ConfChangeType::RemoveNode, ConfChangeType::AddLearnerNode] {
        expect_leader(kind, [(2, 2, 1), (3, 2, 1), (4, 3, 2)]);
    }
}

/// Returns a message from node 3 that names entry 2 of `commit_term` as committed.
fn naming_commit(kind: MessageType, term: u64, commit_term: u64) -> Message {
    let message = Message { msg_type: kind.into(), from: 3, term, ..Default::default() };
    Message { commit: 2, reject_hint: commit_term, ..message }
}

#[test]
fn a_pre_vote_commits_only_a_matching_entry_and_only_in_its_senders_term() {
    for (commit_term, expected) in [(0, (1, 1)), (2, (1, 1)), (1, (2, 4))] {
        let mut node = changing(Config::new(2), ConfChangeType::AddNode, 2, 1);
        node.step(naming_commit(MessageType::MsgRequestPreVote, 5, commit_term)).unwrap();
        assert_eq!((node.raft().log.committed(), node.raft().term()), expected);
    }
}

#[test]
fn a_candidate_that_learns_of_a_change_ends_its_campaign() {
    let mut node = changing(Config::new(2), ConfChangeType::AddNode, 2, 1);
    node.campaign().unwrap();
    assert_eq!(node.raft().role(), Role::Candidate);
    let answer = naming_commit(MessageType::MsgRequestVoteResponse, 2, 1);
    node.step(Message { reject: true, ..answer }).unwrap();
    assert_eq!(node.raft().role(), Role::Follower);
}

/// Returns a group of three, and its leader, which has a lease.
fn with_lease() -> (Group, u64) {
    let mut group = Group(BTreeMap::from([1, 2, 3].map(|id| {
        let config = Config { check_quorum: true, lease_read: true, ..Config::new(id) };
        (id, Node::new(config, MemStorage::new(&[1, 2, 3])).unwrap())
    })));
    group.ticks(100);
    let leader = group.leader().unwrap();
    assert!(reads_at_once(group.node(leader)));
    (group, leader)
}

fn reads_at_once(node: &mut Node) -> bool {
    node.mut_raw().read_index(Bytes::new()).unwrap();
    !node.mut_raw().ready().unwrap().read_states.is_empty()
}

#[test]
fn calls_of_campaign_elect_no_leader_during_a_lease() {
    let (mut group, leader) = with_lease();
    group.0.remove(&leader);
    for id in [1, 2, 3, 1, 2, 3].into_iter().filter(|&id| id != leader) {
        group.node(id).campaign().unwrap();
        group.settle();
        assert_eq!(group.leader(), None, "no time has passed, so the old lease is valid");
    }
    group.ticks(100);
    assert!(group.leader().is_some(), "the promises have ended");
}

#[test]
fn the_lease_of_a_removed_leader_ends() {
    let (mut group, leader) = with_lease();
    group.node(leader).propose_conf_change(&change(ConfChangeType::RemoveNode, leader)).unwrap();
    group.ticks(100);
    let mut removed = group.0.remove(&leader).unwrap();
    assert!(group.leader().is_some(), "the others have elected a leader");
    removed.resume_lease();
    assert!(!reads_at_once(&mut removed), "the removed leader serves a stale read");
}

#[test]
fn a_transfer_to_node_0_is_refused_and_changes_no_leader() {
    let node = |id| (id, Node::new(Config::new(id), MemStorage::new(&[1, 2, 3])).unwrap());
    let mut group = Group(BTreeMap::from([1, 2, 3].map(node)));
    group.ticks(100);
    let leader = group.leader().expect("a leader is elected");
    for id in 1..=3 {
        assert!(group.node(id).transfer_leader(0).is_err(), "node {id} accepts the request");
        group.ticks(5);
        assert_eq!(group.leader(), Some(leader));
    }
}
