//! The regions, messages and log entries that tests give to a [`Bench`](super::bench::Bench).
//!
//! Numbers that could be confused differ: region ids, peer ids, store ids, and the two counters of
//! the epoch.

use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType, Message, MessageType};
use proto::metapb::{Peer, Region};
use proto::raft_cmdpb::{RaftCmdRequest, RaftRequestHeader};
use proto::raft_serverpb::RaftMessage;

use super::member_steps::learner;
use super::pd::boundary;
use super::test_cluster::{change_command, epoch, split_command};

/// The id of [`parent`].
pub const PARENT: u64 = 7;
/// The id of [`child`].
pub const CHILD: u64 = 8;
/// The term of the scripted leader.
pub const TERM: u64 = 20;
/// The scripted leader of [`parent`].
pub const LEADER: Peer = voter(11, 1);
/// The peer of [`parent`] on the store under test.
pub const ME: Peer = voter(12, 2);
/// The third member of [`parent`].
pub const OTHER: Peer = voter(13, 3);

pub const fn voter(id: u64, store_id: u64) -> Peer {
    Peer { id, store_id, role: 0 }
}

/// Returns the region with which most tests start. It has all keys.
pub fn parent() -> Region {
    parent_of(&[LEADER, ME, OTHER])
}

/// Returns [`parent`] with other members.
pub fn parent_of(peers: &[Peer]) -> Region {
    let region_epoch = Some(epoch(3, 9));
    Region { id: PARENT, region_epoch, peers: peers.to_vec(), ..Default::default() }
}

/// Returns the region that [`split`] creates.
pub fn child() -> Region {
    Region {
        id: CHILD,
        end_key: boundary(b"k").into(),
        region_epoch: Some(epoch(3, 10)),
        peers: vec![voter(21, 1), voter(22, 2), voter(23, 3)],
        ..Default::default()
    }
}

/// Returns what is left of a region like [`parent`] after [`split`].
pub fn right_half(region: Region) -> Region {
    Region { start_key: boundary(b"k").into(), region_epoch: Some(epoch(3, 10)), ..region }
}

/// Returns [`parent`] with a leader that commits alone, and a learner on the store under test.
pub fn parent_with_learner() -> Region {
    parent_of(&[LEADER, learner(ME.id, ME.store_id)])
}

/// Returns the region with another `conf_ver`.
pub fn at_conf_ver(mut region: Region, conf_ver: u64) -> Region {
    region.region_epoch.get_or_insert_default().conf_ver = conf_ver;
    region
}

pub fn header(region: &Region) -> RaftRequestHeader {
    let (region_id, region_epoch) = (region.id, region.region_epoch);
    RaftRequestHeader { region_id, region_epoch, ..Default::default() }
}

/// Returns the command that splits [`child`] from [`parent`].
pub fn split() -> RaftCmdRequest {
    split_command(header(&parent()), &[(boundary(b"k"), CHILD, vec![21, 22, 23])])
}

/// Returns a change of [`parent`]'s members that was made for this `conf_ver`.
pub fn change(conf_ver: u64, kind: ConfChangeType, peer: Peer) -> RaftCmdRequest {
    change_command(header(&at_conf_ver(parent(), conf_ver)), kind, peer)
}

/// Returns the log entry for a command.
pub fn entry(index: u64, command: &RaftCmdRequest) -> Entry {
    let data = command.encode_to_vec().into();
    let mut entry = Entry { index, term: TERM, data, ..Default::default() };
    if let Some(change) = command.admin_request.as_ref().and_then(|admin| admin.change_peer) {
        let change = ConfChange {
            change_type: change.change_type,
            node_id: change.peer.unwrap_or_default().id,
            context: entry.data,
            ..Default::default()
        };
        entry.data = change.encode_to_vec().into();
        entry.set_entry_type(EntryType::EntryConfChange);
    }
    entry
}

/// Returns an empty envelope from a peer that knows this region.
pub fn envelope(region: &Region, from: Peer, to: Peer) -> RaftMessage {
    RaftMessage {
        region_id: region.id,
        from_peer: Some(from),
        to_peer: Some(to),
        region_epoch: region.region_epoch,
        start_key: region.start_key.clone(),
        end_key: region.end_key.clone(),
        ..Default::default()
    }
}

/// Returns a Raft message of term [`TERM`], with the other fields from `rest`.
pub fn raft(
    region: &Region,
    from: Peer,
    to: Peer,
    kind: MessageType,
    rest: Message,
) -> RaftMessage {
    let message = Message { msg_type: kind.into(), from: from.id, to: to.id, term: TERM, ..rest };
    RaftMessage { message: Some(message), ..envelope(region, from, to) }
}

/// Returns a heartbeat that may create its receiver.
pub fn heartbeat(region: &Region, from: Peer, to: Peer) -> RaftMessage {
    raft(region, from, to, MessageType::MsgHeartbeat, Message::default())
}

/// Returns the vote request of a candidate whose log is up to date.
pub fn vote_request(region: &Region, from: Peer, to: Peer) -> RaftMessage {
    let log = Message { index: 50, log_term: TERM - 1, ..Default::default() };
    raft(region, from, to, MessageType::MsgRequestVote, log)
}

/// Returns the message that tells a peer of its removal.
pub fn tombstone(region: &Region, to: Peer) -> RaftMessage {
    RaftMessage { is_tombstone: true, ..envelope(region, region.peers[0], to) }
}
