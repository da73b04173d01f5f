//! Makes the snapshot of a region without a sending store. It has one pair, at the region's start.

use prost::Message as _;
use proto::eraftpb::{ConfState, Message, MessageType, Snapshot, SnapshotMetadata};
use proto::metapb::{Peer, PeerRole, Region};
use proto::raft_serverpb::{RaftSnapshotData, SnapshotCfFile, SnapshotChunk, SnapshotMeta};
use sim::cluster::digest::StateDigest;

use crate::store::script::{TERM, raft};

/// The index of a snapshot's last entry, whose term is [`TERM`].
pub const SNAPSHOT_INDEX: u64 = 30;
const VALUE: &[u8] = b"1";

fn key(region: &Region) -> Vec<u8> {
    [b"r", &region.start_key[..], b"1"].concat()
}

/// Returns the digest of a region that has the data of its snapshot.
pub fn digest_of_snapshot(region: &Region) -> u64 {
    let mut digest = StateDigest::default();
    digest.add("default", &key(region), VALUE);
    digest.finish()
}

/// Returns the only part of a snapshot, in the format of `raftkv::snapshot`.
pub(super) fn chunk(region: &Region, from: Peer, to: Peer) -> SnapshotChunk {
    let mut body = vec![0];
    for field in [&key(region), VALUE] {
        body.extend(u32::try_from(field.len()).unwrap_or(u32::MAX).to_be_bytes());
        body.extend(field);
    }
    let (number, count) = (0, 1);
    let mut part = [number, count, crc32fast::hash(&body)].map(u32::to_be_bytes).concat();
    part.extend(&body);
    let rest = Message { snapshot: Some(label(region, &body)), ..Default::default() };
    let message = raft(region, from, to, MessageType::MsgSnapshot, rest);
    SnapshotChunk { message: Some(message), data: part.into() }
}

fn label(region: &Region, body: &[u8]) -> Snapshot {
    let file = |cf: &str, body: &[u8]| SnapshotCfFile {
        cf: cf.into(),
        size: body.len() as u64,
        checksum: crc32fast::hash(body),
    };
    let cf_files = vec![file("default", body), file("lock", &[]), file("write", &[])];
    let data = RaftSnapshotData {
        region: Some(region.clone()),
        file_size: body.len() as u64,
        version: 1,
        meta: Some(SnapshotMeta { cf_files, ..Default::default() }),
        ..Default::default()
    };
    let ids = |role| region.peers.iter().filter(move |peer| peer.role() == role).map(|p| p.id);
    let members = ConfState {
        voters: ids(PeerRole::Voter).collect(),
        learners: ids(PeerRole::Learner).collect(),
        ..Default::default()
    };
    let metadata =
        SnapshotMetadata { conf_state: Some(members), index: SNAPSHOT_INDEX, term: TERM };
    Snapshot { data: data.encode_to_vec().into(), metadata: Some(metadata) }
}
