//! A vote request that reaches a store in the same round as the end of its split's commit.

use prost::Message as _;
use proto::eraftpb::{Entry, Message, MessageType};
use proto::metapb::{Peer, Region};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, RaftRequestHeader, SplitRequest,
};
use proto::raft_serverpb::RaftMessage;

use crate::membership::Node;
use crate::raftstore::keys::encode;
use crate::raftstore::scene::{Scene, region};
use crate::raftstore::{Config, Effect, Store};

fn peer(id: u64, store_id: u64) -> Peer {
    Peer { id, store_id, ..Peer::default() }
}

fn parent() -> Region {
    Region { peers: vec![peer(11, 1), peer(12, 2), peer(13, 3)], ..region(7, "a", "z", 1) }
}

/// Returns a message of term 6 from store 2, whose log ends at the initial entry.
fn from_store_2(region_id: u64, kind: MessageType, message: Message) -> RaftMessage {
    RaftMessage {
        region_id,
        from_peer: Some(peer(message.from, 2)),
        to_peer: Some(peer(message.to, 1)),
        region_epoch: parent().region_epoch,
        message: Some(Message { msg_type: kind.into(), term: 6, index: 5, log_term: 5, ..message }),
        ..RaftMessage::default()
    }
}

/// Returns the append that commits a split, whose new region is r8.
fn committed_split() -> RaftMessage {
    let split = SplitRequest {
        split_key: encode(b"m").into(),
        new_region_id: 8,
        new_peer_ids: vec![21, 22, 23],
        ..SplitRequest::default()
    };
    let admin = AdminRequest {
        cmd_type: AdminCmdType::BatchSplit.into(),
        splits: Some(BatchSplitRequest { requests: vec![split], right_derive: true }),
        ..AdminRequest::default()
    };
    let region_epoch = parent().region_epoch;
    let header = RaftRequestHeader { region_id: 7, region_epoch, ..RaftRequestHeader::default() };
    let data = raftkv::cmd::admin_request(header, admin).encode_to_vec().into();
    let entries = vec![Entry { index: 6, term: 6, data, ..Entry::default() }];
    let append = Message { from: 12, to: 11, commit: 6, entries, ..Message::default() };
    from_store_2(7, MessageType::MsgAppend, append)
}

#[test]
#[holes::skip_if_unwritten]
fn a_vote_that_a_split_copies_is_synced_before_it_leaves() {
    let mut config = Config::new(1, 1);
    config.raft.pre_vote = false;
    config.raft.check_quorum = false;
    config.raft.lease_read = false;
    config.first_regions = vec![parent()];
    let mut scene = Scene::new(|kv, log| Store::open(kv, log, config, Node::new, 0));
    scene.settle();
    scene.store.message(committed_split()).unwrap();
    let (mut is_asked, mut is_synced) = (false, false);
    for _ in 0..20 {
        for effect in scene.store.poll().unwrap() {
            match &effect {
                Effect::WriteKv(_) if !is_asked => {
                    is_asked = true;
                    let request = Message { from: 22, to: 21, ..Message::default() };
                    let request = from_store_2(8, MessageType::MsgRequestVote, request);
                    scene.store.message(request).unwrap();
                }
                Effect::WriteLog(write) if is_asked => is_synced |= write.batch.sync,
                Effect::Send(sent) if sent.region_id == 8 => {
                    assert!(is_synced, "the vote has left before any sync");
                }
                _ => {}
            }
            scene.carry_out(effect);
        }
    }
    let mut answers = scene.sent.iter().filter(|sent| sent.region_id == 8);
    assert!(answers.any(|sent| sent.message.as_ref().is_some_and(|vote| !vote.reject)));
}
