//! Describes the events and peers of a [`Bench`](super::bench::Bench) for its call log and
//! its story.

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use proto::metapb::{PeerRole, Region};
use proto::pdpb;
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::RaftMessage;
use raftkv_harness::call_log;
use sim::cluster::protocol::{Channel, Event, Lane, RegionView};
use sim::history::boundary;
use sim::notation::{count, list};

use super::messages::{FromScheduler, ToScheduler};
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

/// Formats a message for an arrow between two stores.
pub(super) fn between_stores(envelope: &RaftMessage) -> String {
    let [from, to] = [envelope.from_peer, envelope.to_peer].map(|peer| peer.unwrap_or_default().id);
    let content = match (&envelope.message, &envelope.extra_msg) {
        (Some(message), _) => call_log::content(message),
        (None, Some(extra)) => extra.r#type().as_str_name().trim_start_matches("Msg").to_owned(),
        (None, None) if envelope.is_tombstone => "Tombstone".into(),
        (None, None) => "an empty message".into(),
    };
    let mut details = format!("peer {from} to {to}, {}", epoch(envelope.region_epoch));
    if envelope.message.as_ref().is_some_and(is_first) {
        details = format!("{details}, {}", notation::range(&envelope.start_key, &envelope.end_key));
    }
    format!("r{} {content} ({details})", envelope.region_id)
}

/// Returns the region and the text of a message to the scheduler.
pub(super) fn to_scheduler(bytes: &[u8]) -> Option<(u64, String)> {
    let (region, text) = match ToScheduler::decode(bytes)? {
        ToScheduler::Region(bytes) => {
            let beat = pdpb::RegionHeartbeatRequest::decode(&bytes[..]).ok()?;
            (beat.region.clone(), format!("RegionHeartbeat {}", notation::heartbeat(&beat)))
        }
        ToScheduler::AskSplit(bytes) => {
            let asked = pdpb::AskBatchSplitRequest::decode(&bytes[..]).ok()?;
            (asked.region, notation::request("AskBatchSplit", &bytes))
        }
        ToScheduler::ReportSplit(bytes) => {
            let mut report = pdpb::ReportBatchSplitRequest::decode(&bytes[..]).ok()?;
            (report.regions.pop(), notation::request("ReportBatchSplit", &bytes))
        }
    };
    Some((region.map_or(0, |region| region.id), text))
}

/// Returns the region and the text of a message from the scheduler.
pub(super) fn from_scheduler(bytes: &[u8]) -> Option<(u64, String)> {
    match FromScheduler::decode(bytes)? {
        FromScheduler::Operator(bytes) => {
            let order = pdpb::RegionHeartbeatResponse::decode(&bytes[..]).ok()?;
            let keys = order.split_region.as_ref().map_or(&[][..], |split| &split.keys);
            let keys = list(keys, "", |key| format!(" {}", boundary(key)));
            let text = format!("{}{keys} ({})", notation::order(&order), epoch(order.region_epoch));
            Some((order.region_id, text))
        }
        FromScheduler::SplitIds { asked, ids } => {
            let region = Region::decode(&asked[..]).ok()?.id;
            let ids = pdpb::AskBatchSplitResponse::decode(&ids[..]).ok()?.ids;
            let all =
                list(&ids, "; ", |id| notation::new_region(id.new_region_id, &id.new_peer_ids));
            Some((region, format!("the ids for {} of r{region}: {all}", count(ids.len(), "split"))))
        }
    }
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
        parts.extend(
            splits
                .requests
                .iter()
                .map(|split| notation::new_region(split.new_region_id, &split.new_peer_ids)),
        );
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
    if views.is_empty() { "the store has no peer".into() } else { list(views, "; ", peer) }
}

pub(super) fn peer(view: &RegionView) -> String {
    let (peer, (conf_ver, version)) = (notation::view(Some(view)), view.epoch);
    if view.range.is_none() {
        return peer;
    }
    format!("{peer}, conf_ver {conf_ver} version {version} {}", notation::members(view))
}

/// Says what a job of this lane does.
pub(super) fn job(lane: Lane) -> &'static str {
    match lane {
        Lane::LogWrite => "the log is written",
        Lane::Apply => "the data is committed",
        Lane::Region => "a job of the region worker",
    }
}
