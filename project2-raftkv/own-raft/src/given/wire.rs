//! Translates between the track's messages and `eraftpb`, the format of the network and the disk.

use proto::eraftpb::{self, Message, MessageType as Kind};
use raftcore::Error;

use super::message::{Body, Entry, Position};

pub(super) fn read_entry(entry: eraftpb::Entry) -> Entry {
    Entry { index: entry.index, term: entry.term, data: entry.data }
}

pub(super) fn write_entry(Entry { index, term, data }: Entry) -> eraftpb::Entry {
    eraftpb::Entry { index, term, data, ..Default::default() }
}

/// Returns the content of a message, or the reason why no node of the track sends it.
pub(super) fn read(m: Message) -> Result<Body, Error> {
    let place = Position { index: m.index, term: m.log_term };
    let numbers = [m.term, m.index, m.log_term, m.commit, m.reject_hint];
    if m.term == 0 || numbers.iter().any(|&number| number > u64::MAX >> 1) {
        return Err(Error::Malformed("a term or an index is out of range"));
    }
    Ok(match Kind::try_from(m.msg_type) {
        Ok(Kind::MsgRequestVote) => Body::RequestVote { last: place },
        Ok(Kind::MsgRequestVoteResponse) => Body::Vote { granted: !m.reject },
        Ok(Kind::MsgAppend) => {
            if (m.index + 1..).zip(&m.entries).any(|(index, entry)| entry.index != index) {
                return Err(Error::Malformed("its entries are not consecutive"));
            }
            let entries = m.entries.into_iter().map(read_entry).collect();
            Body::Append { base: place, entries, commit: m.commit }
        }
        Ok(Kind::MsgAppendResponse) if m.reject => {
            let hint = Position { index: m.reject_hint, term: m.log_term };
            Body::Refused { base: m.index, hint }
        }
        Ok(Kind::MsgAppendResponse) => Body::Accepted { index: m.index },
        Ok(Kind::MsgHeartbeat) => Body::Heartbeat { commit: m.commit, context: m.context },
        Ok(Kind::MsgHeartbeatResponse) => Body::HeartbeatAnswer { context: m.context },
        Ok(Kind::MsgSnapshot) => {
            let last = m.snapshot.as_ref().and_then(end_of);
            Body::Snapshot { last: last.ok_or(Error::Malformed("the snapshot has no metadata"))? }
        }
        _ => return Err(Error::Malformed("this Raft does not know its kind")),
    })
}

/// Returns a message with this content, without sender, receiver, term and snapshot.
pub(super) fn write(body: Body) -> Message {
    let of = |kind: Kind| Message { msg_type: kind.into(), ..Default::default() };
    match body {
        Body::RequestVote { last } => {
            Message { index: last.index, log_term: last.term, ..of(Kind::MsgRequestVote) }
        }
        Body::Vote { granted } => Message { reject: !granted, ..of(Kind::MsgRequestVoteResponse) },
        Body::Append { base, entries, commit } => Message {
            index: base.index,
            log_term: base.term,
            entries: entries.into_iter().map(write_entry).collect(),
            commit,
            ..of(Kind::MsgAppend)
        },
        Body::Accepted { index } => Message { index, ..of(Kind::MsgAppendResponse) },
        Body::Refused { base, hint } => Message {
            index: base,
            reject: true,
            reject_hint: hint.index,
            log_term: hint.term,
            ..of(Kind::MsgAppendResponse)
        },
        Body::Heartbeat { commit, context } => {
            Message { commit, context, ..of(Kind::MsgHeartbeat) }
        }
        Body::HeartbeatAnswer { context } => Message { context, ..of(Kind::MsgHeartbeatResponse) },
        Body::Snapshot { .. } => of(Kind::MsgSnapshot),
    }
}

/// Returns the last entry that a snapshot replaces.
pub(super) fn end_of(snapshot: &eraftpb::Snapshot) -> Option<Position> {
    snapshot.metadata.as_ref().map(|meta| Position { index: meta.index, term: meta.term })
}
