//! Describes the events and peers of a [`Bench`](super::bench::Bench) for its call log.

use prost::Message as _;
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::RaftMessage;
use raftkv_suite::harness::call_log::{self, list};
use sim::cluster::protocol::{Channel, Event, RegionView};

use crate::harness::notation;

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

/// Formats a message with the stores of both peers, and with its range if it names one.
pub(super) fn envelope(envelope: &RaftMessage) -> String {
    let [from, to] = [envelope.from_peer, envelope.to_peer].map(Option::unwrap_or_default);
    let (start, end) = (&envelope.start_key, &envelope.end_key);
    let route = format!("peer {} on s{} to s{}", from.id, from.store_id, to.store_id);
    if start.is_empty() && end.is_empty() {
        return format!("{} (from {route})", message(envelope));
    }
    format!("{} (from {route}, range {})", message(envelope), notation::range(start, end))
}

/// Formats a request with its whole header, and with the ids of a split.
pub(super) fn request(request: &RaftCmdRequest) -> String {
    let header = request.header.unwrap_or_default();
    let mut fields = vec![format!("r{}", header.region_id), epoch(header.region_epoch)];
    fields.extend(header.peer.map(|peer| format!("peer {} on s{}", peer.id, peer.store_id)));
    fields.extend((header.term != 0).then(|| format!("term {}", header.term)));
    let command = call_log::command(request);
    let Some(splits) = request.admin_request.as_ref().and_then(|admin| admin.splits.as_ref())
    else {
        return format!("a request for {}: {command}", fields.join(", "));
    };
    let ids = list(&splits.requests, " and ", |split| {
        format!("r{} with the peers {:?}", split.new_region_id, split.new_peer_ids)
    });
    let derive = if splits.right_derive { "with" } else { "without" };
    format!("a request for {}: {command}, into {ids}, {derive} right_derive", fields.join(", "))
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
