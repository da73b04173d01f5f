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
    let to = notation::peer_id(envelope.to_peer.map(|peer| peer.id));
    let content = match &envelope.message {
        Some(message) => call_log::message(message),
        None if envelope.is_tombstone => format!("a tombstone message to {to}"),
        None => format!("an extra message to {to}"),
    };
    format!("a message for r{}, {}: {content}", envelope.region_id, epoch(envelope.region_epoch))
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
