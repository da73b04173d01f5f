//! The contracts of this stage on every small case; see [`crate::harness::store::cases`].

mod birth;
mod changes;
mod members;
mod messages;
mod middles;
mod removal;
mod requests;
mod restart;
mod snapshots;
mod split_keys;
mod splits;

use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole, Region};
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::Cluster;
use sim::harness::Test;

use crate::harness::store::cases::{SharedStore, Slot};
use crate::harness::store::script::{LEADER, ME, OTHER, at_conf_ver, header, voter};
use crate::harness::store::test_cluster::{change_command, epoch, put_command};

const LEARNER: Peer = as_learner(voter(14, 4));
/// The members of most regions.
const MEMBERS: &[Peer] = &[LEADER, ME, OTHER, LEARNER];
/// The same members with a learner on the store under test.
const MEMBERS_OF_LEARNER: &[Peer] = &[LEADER, as_learner(ME), OTHER, LEARNER];
/// A peer that no region lists.
const STRANGER: Peer = voter(16, 6);
/// The peer that takes the place of [`ME`].
const SUCCESSOR: Peer = voter(19, ME.store_id);

const fn as_learner(peer: Peer) -> Peer {
    Peer { role: PeerRole::Learner as i32, ..peer }
}

fn conf_ver(region: &Region) -> u64 {
    region.region_epoch.unwrap_or_default().conf_ver
}

/// Returns the region after a change that is valid.
fn changed(region: &Region, kind: ConfChangeType, peer: Peer) -> Region {
    let mut after = at_conf_ver(region.clone(), conf_ver(region) + 1);
    after.peers.retain(|member| member.id != peer.id);
    match kind {
        ConfChangeType::AddNode => after.peers.push(voter(peer.id, peer.store_id)),
        ConfChangeType::AddLearnerNode => after.peers.push(as_learner(peer)),
        ConfChangeType::RemoveNode => {}
    }
    after
}

/// Returns a change that is valid for every region, and the region after it. As the next entry, it
/// shows to which region a store applies its entries.
fn next_change(region: &Region) -> (RaftCmdRequest, Region) {
    let (kind, peer) = (ConfChangeType::AddLearnerNode, voter(17, 7));
    (change_command(header(region), kind, peer), changed(region, kind, peer))
}

pub(super) fn in_term(mut message: RaftMessage, term: u64) -> RaftMessage {
    message.message.get_or_insert_default().term = term;
    message
}

/// Returns a message as it is sent if it is not a first message.
fn without_range(message: RaftMessage) -> RaftMessage {
    RaftMessage { start_key: "".into(), end_key: "".into(), ..message }
}

pub(super) fn tests() -> Vec<Test<Cluster>> {
    [
        requests::tests(),
        changes::tests(),
        members::tests(),
        birth::tests(),
        messages::tests(),
        snapshots::tests(),
        removal::tests(),
        restart::tests(),
        split_keys::tests(),
        splits::tests(),
        middles::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns two regions with no other member: one ends at `end_of_left`, and one begins at "z".
///
/// Their `EpochNotMatch` shows the store's map between them. There is one on each side, so
/// that the error may name either neighbour.
fn neighbours(slot: Slot, end_of_left: &'static str) -> [Region; 2] {
    [slot.region(5, ["0", end_of_left], &[ME]), slot.region(6, ["z", "zz"], &[ME])]
}

/// Sends a write with an old version to each of these regions.
fn ask_with_old_epoch(store: &mut SharedStore, slot: Slot, regions: [Region; 2]) {
    for (region, key) in regions.into_iter().zip(["1", "z1"]) {
        let outdated = Region { region_epoch: Some(epoch(3, 8)), ..region };
        store.request(&put_command(header(&outdated), &slot.key(key), b"1"));
    }
}
