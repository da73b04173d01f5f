//! Damages the messages between stores at random.

use prost::Message as _;
use proto::eraftpb::{ConfState, Entry, Message, Snapshot, SnapshotMetadata};
use proto::metapb::Peer;
use proto::raft_serverpb::RaftMessage;
use tonic::codegen::Bytes;

use super::Noise;

/// Returns a part of a snapshot with one bit flipped.
pub fn flip_bit(noise: &mut Noise, part: &[u8]) -> Bytes {
    let mut part = part.to_vec();
    let at = noise.draw(part.len());
    part[at] ^= 1 << noise.draw(8);
    part.into()
}

/// Returns a number that the code may not expect: an extreme value, or one close to `was`.
pub fn number(noise: &mut Noise, was: u64) -> u64 {
    match noise.draw(9) {
        0 => 0,
        1 => u64::MAX,
        2 => u64::MAX - 1,
        3 => was.wrapping_add(1),
        4 => was.wrapping_sub(1),
        5 => was.wrapping_mul(2),
        6 => 1 << 63,
        7 => noise.draw(4) as u64,
        _ => was ^ (1 << noise.draw(64)),
    }
}

pub fn bytes(noise: &mut Noise) -> Bytes {
    let len = noise.draw(40);
    noise.bytes(len).into()
}

fn twist(noise: &mut Noise, envelope: &mut RaftMessage) {
    match noise.draw(8) {
        0 => envelope.region_id = number(noise, envelope.region_id),
        1 => envelope.region_epoch = None,
        2 => envelope.is_tombstone = !envelope.is_tombstone,
        3 => envelope.message = None,
        4 => (envelope.start_key, envelope.end_key) = (bytes(noise), bytes(noise)),
        5 => {
            let peer = envelope.from_peer.get_or_insert_default();
            peer.id = number(noise, peer.id);
        }
        6 => {
            let peer = envelope.to_peer.get_or_insert_default();
            *peer = Peer { id: number(noise, peer.id), ..*peer };
        }
        _ => envelope.from_peer = None,
    }
}

fn twist_message(noise: &mut Noise, message: &mut Message) {
    match noise.draw(15) {
        0 => message.msg_type = i32::try_from(noise.draw(24)).expect("small"),
        1 => message.from = number(noise, message.from),
        2 => message.to = number(noise, message.to),
        3 => message.term = number(noise, message.term),
        4 => message.log_term = number(noise, message.log_term),
        5 => message.index = number(noise, message.index),
        6 => message.commit = number(noise, message.commit),
        7 => message.reject = !message.reject,
        8 => message.reject_hint = number(noise, message.reject_hint),
        9 => message.request_snapshot = number(noise, message.request_snapshot),
        10 => message.context = bytes(noise),
        11 => message.msg_type = number(noise, 1).to_le_bytes()[0].into(),
        12 => {
            let (index, term) = (number(noise, message.index), number(noise, message.term));
            let data = bytes(noise);
            let entry = Entry { index, term, data, ..Default::default() };
            message.entries.push(entry);
        }
        13 => {
            if let Some(entry) = message.entries.first_mut() {
                match noise.draw(4) {
                    0 => entry.index = number(noise, entry.index),
                    1 => entry.term = number(noise, entry.term),
                    2 => entry.entry_type = i32::try_from(noise.draw(5)).expect("small"),
                    _ => entry.data = bytes(noise),
                }
            }
        }
        _ => {
            let snapshot = message.snapshot.get_or_insert_default();
            let Snapshot { data, metadata } = snapshot;
            match noise.draw(4) {
                0 => *data = bytes(noise),
                1 => *metadata = None,
                2 => {
                    let about: &mut SnapshotMetadata = metadata.get_or_insert_default();
                    about.index = number(noise, about.index);
                    about.term = number(noise, about.term);
                }
                _ => {
                    let about = metadata.get_or_insert_default();
                    let voters = vec![number(noise, 1), number(noise, 2)];
                    about.conf_state = Some(ConfState { voters, ..Default::default() });
                }
            }
        }
    }
}

/// Returns the message with some changes, or `None` if it no longer decodes. In that case a real
/// server closes the connection.
pub fn hostile(noise: &mut Noise, message: &RaftMessage) -> Option<RaftMessage> {
    let mut message = message.clone();
    for _ in 0..=noise.draw(2) {
        match noise.draw(6) {
            0 => twist(noise, &mut message),
            1 => {
                let mut bytes = message.encode_to_vec();
                let at = noise.draw(bytes.len().max(1));
                let byte = bytes.get_mut(at)?;
                *byte ^= 1 << noise.draw(8);
                message = RaftMessage::decode(&bytes[..]).ok()?;
            }
            _ => twist_message(noise, message.message.get_or_insert_default()),
        }
    }
    Some(message)
}
