//! Describes the events and peers of a [`Bench`](super::bench::Bench) for its call log.

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use proto::metapb::PeerRole;
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::RaftMessage;
use raftkv_harness::call_log::{self, list};
use sim::cluster::protocol::{Channel, Event, RegionView};

use crate::notation;

/// Formats a message or a request. Returns `None` for all other events.
pub(super) fn call(event: &Event) -> Option<String> {
    match event {
        Event::Message { channel: Channel::Raft, bytes, .. } => {
            Some(message(&RaftMessage::decode(&bytes[..]).unwrap_or_default()))
        }
        Event::Message { channel: Channel::Snapshot, from, .. } => {
            Some(format!("a part of a snapshot from s{from}"))
        }
        Event::Message { channel, .. } => Some(format!("a message from the {channel}")),
        Event::Request { bytes, .. } => {
            let request = RaftCmdRequest::decode(&bytes[..]).unwrap_or_default();
            let header = request.header.unwrap_or_default();
            let (region, epoch) = (header.region_id, epoch(header.region_epoch));
            Some(format!("a request for r{region}, {epoch}: {}", call_log::command(&request)))
        }
        _ => None,
    }
}

fn message(envelope: &RaftMessage) -> String {
    let (region, epoch) = (envelope.region_id, epoch(envelope.region_epoch));
    format!("a message for r{region}, {epoch}: {}", content(envelope))
}

/// Formats a message without its region and its epoch.
pub(super) fn content(envelope: &RaftMessage) -> String {
    let to = notation::peer_id(envelope.to_peer.map(|peer| peer.id));
    match &envelope.message {
        Some(message) => call_log::message(message),
        None if envelope.is_tombstone => format!("a tombstone message to {to}"),
        None => format!("an extra message to {to}"),
    }
}

/// Formats a message with the stores of both peers, and with its range if it is a first message.
pub(super) fn envelope(envelope: &RaftMessage) -> String {
    let [from, to] = [envelope.from_peer, envelope.to_peer].map(Option::unwrap_or_default);
    let (start, end) = (&envelope.start_key, &envelope.end_key);
    let route = format!("peer {} on s{} to s{}", from.id, from.store_id, to.store_id);
    if !envelope.message.as_ref().is_some_and(is_first) {
        return format!("{} (from {route})", message(envelope));
    }
    format!("{} (from {route}, range {})", message(envelope), notation::range(start, end))
}

fn is_first(message: &Message) -> bool {
    match message.msg_type() {
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => true,
        MessageType::MsgHeartbeat => message.commit == 0,
        _ => false,
    }
}

/// Formats a command with its whole header, with the role in a change, and with the ids of a split.
pub(super) fn command(request: &RaftCmdRequest) -> String {
    let header = request.header.unwrap_or_default();
    let mut fields = vec![format!("r{}", header.region_id), epoch(header.region_epoch)];
    fields.extend(header.peer.map(|peer| format!("peer {} on s{}", peer.id, peer.store_id)));
    fields.extend((header.term != 0).then(|| format!("term {}", header.term)));
    let mut parts = vec![call_log::command(request)];
    let admin = request.admin_request.clone().unwrap_or_default();
    let named = admin.change_peer.and_then(|change| change.peer);
    if named.is_some_and(|peer| peer.role() == PeerRole::Learner) {
        parts.push("whose role is given as learner".into());
    }
    if let Some(splits) = admin.splits {
        parts.extend(splits.requests.iter().map(|split| {
            format!("r{} gets the peers {:?}", split.new_region_id, split.new_peer_ids)
        }));
        parts.push(format!("right_derive is {}", splits.right_derive));
    }
    format!("{}: {}", fields.join(", "), parts.join(", "))
}

fn epoch(epoch: Option<proto::metapb::RegionEpoch>) -> String {
    epoch.map_or("no epoch".into(), |epoch| {
        format!("conf_ver {} version {}", epoch.conf_ver, epoch.version)
    })
}

/// Formats the peers of a store, with their epochs and members.
pub(super) fn peers(views: &[RegionView]) -> String {
    let one = |view: &RegionView| {
        let (peer, (conf_ver, version)) = (notation::view(Some(view)), view.epoch);
        if view.range.is_none() {
            return peer;
        }
        format!("{peer}, conf_ver {conf_ver} version {version} {}", notation::members(view))
    };
    if views.is_empty() { "the store has no peer".into() } else { list(views, "; ", one) }
}
