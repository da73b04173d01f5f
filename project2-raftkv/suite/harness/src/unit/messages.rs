//! Builds and reads messages, entries and refusals for the part tests.

use prost::Message as _;
use proto::eraftpb::{self, MessageType};
use proto::errorpb;
use proto::metapb::{Peer, RegionEpoch};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, CmdType, CompactLogRequest, DeleteRangeRequest,
    DeleteRequest, PutRequest, RaftCmdRequest, RaftRequestHeader, Request, SplitRequest,
};
use proto::raft_serverpb::RaftMessage;
use serde_bytes::ByteBuf;

use super::protocol::{Entry, Header, Input, Outcome, Refused};

/// The epoch of a first region.
const EPOCH: RegionEpoch = RegionEpoch { conf_ver: 1, version: 1 };

/// Returns an entry with some data.
pub fn entry(index: u64, term: u64) -> Entry {
    Entry { index, term, data: format!("entry {index} of term {term}").into_bytes() }
}

/// Returns entries of one term.
pub fn entries(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Vec<Entry> {
    indexes.map(|index| entry(index, term)).collect()
}

/// Returns the empty entry with which a leader begins its term.
pub fn mark(index: u64, term: u64) -> Entry {
    Entry { index, term, data: Vec::new() }
}

fn command(index: u64, term: u64, request: &RaftCmdRequest) -> Entry {
    Entry { index, term, data: request.encode_to_vec() }
}

fn request(requests: Vec<Request>, admin: Option<AdminRequest>) -> RaftCmdRequest {
    let header =
        RaftRequestHeader { region_id: 1, region_epoch: Some(EPOCH), ..Default::default() };
    RaftCmdRequest { header: Some(header), requests, admin_request: admin }
}

fn put_of(cf: &str, key: &str, value: &str) -> Request {
    let put = PutRequest {
        cf: cf.to_owned(),
        key: key.as_bytes().to_vec().into(),
        value: value.as_bytes().to_vec().into(),
    };
    Request { cmd_type: CmdType::Put.into(), put: Some(put), ..Default::default() }
}

/// Returns an entry that sets raw keys.
pub fn put(index: u64, term: u64, pairs: &[(&str, &str)]) -> Entry {
    put_in(index, term, &pairs.iter().map(|(key, value)| ("", *key, *value)).collect::<Vec<_>>())
}

/// Returns an entry that sets keys in these column families.
pub fn put_in(index: u64, term: u64, pairs: &[(&str, &str, &str)]) -> Entry {
    let puts = pairs.iter().map(|(cf, key, value)| put_of(cf, &format!("r{key}"), value)).collect();
    command(index, term, &request(puts, None))
}

/// Returns an entry that sets keys in these column families. Each key includes its prefix.
pub fn put_engine_keys(index: u64, term: u64, pairs: &[(&str, &str, &str)]) -> Entry {
    let puts = pairs.iter().map(|(cf, key, value)| put_of(cf, key, value)).collect();
    command(index, term, &request(puts, None))
}

/// Returns an entry that removes a key.
pub fn delete(index: u64, term: u64, key: &str) -> Entry {
    let delete = DeleteRequest { cf: String::new(), key: format!("r{key}").into_bytes().into() };
    let delete =
        Request { cmd_type: CmdType::Delete.into(), delete: Some(delete), ..Default::default() };
    command(index, term, &request(vec![delete], None))
}

/// Returns an entry that removes the raw keys `start..end`.
pub fn delete_range(index: u64, term: u64, start: &str, end: &str) -> Entry {
    let [start_key, end_key] = [start, end].map(|key| format!("r{key}").into());
    let delete_range = Some(DeleteRangeRequest { start_key, end_key, ..Default::default() });
    let cmd_type = CmdType::DeleteRange.into();
    let delete = Request { cmd_type, delete_range, ..Default::default() };
    command(index, term, &request(vec![delete], None))
}

/// Returns an entry with this admin command.
pub fn admin(index: u64, term: u64, admin: AdminRequest) -> Entry {
    command(index, term, &request(Vec::new(), Some(admin)))
}

/// Returns an entry that splits the region, which keeps the keys before `key`.
pub fn split(index: u64, term: u64, key: &'static str) -> Entry {
    let requests = vec![SplitRequest { split_key: key.into(), ..Default::default() }];
    let splits = Some(BatchSplitRequest { requests, right_derive: false });
    let cmd_type = AdminCmdType::BatchSplit.into();
    admin(index, term, AdminRequest { cmd_type, splits, ..Default::default() })
}

/// Returns the entry with another header in its request.
pub fn with_header(entry: Entry, header: Option<RaftRequestHeader>) -> Entry {
    let request = RaftCmdRequest::decode(&entry.data[..]).unwrap_or_default();
    command(entry.index, entry.term, &RaftCmdRequest { header, ..request })
}

/// Returns the header of a request for this region and epoch (`conf_ver`, `version`).
pub fn made_for(region_id: u64, epoch: Option<(u64, u64)>) -> RaftRequestHeader {
    let region_epoch = epoch.map(|(conf_ver, version)| RegionEpoch { conf_ver, version });
    RaftRequestHeader { region_id, region_epoch, ..Default::default() }
}

/// Returns an entry that truncates the log up to this index and term.
pub fn cut(index: u64, term: u64, at: (u64, u64)) -> Entry {
    let compact = AdminRequest {
        cmd_type: AdminCmdType::CompactLog.into(),
        compact_log: Some(CompactLogRequest { compact_index: at.0, compact_term: at.1 }),
        ..Default::default()
    };
    admin(index, term, compact)
}

/// Returns the header of a client with a current region map.
pub fn header() -> Header {
    Header { region: 1, peer: Some((1, 1)), epoch: Some((1, 1)), term: 0 }
}

/// Returns write request `number`, which sets a key.
pub fn propose(number: u32, header: Header, key: &str, value: &str) -> Input {
    let puts = vec![(key.as_bytes().to_vec(), value.as_bytes().to_vec().into())];
    Input::Propose { number, header, puts, deadline: u64::MAX }
}

/// Returns read request `number`.
pub fn read(number: u32, header: Header) -> Input {
    Input::Read { number, header, deadline: u64::MAX }
}

fn peer(id: u64) -> Peer {
    Peer { id, store_id: id, ..Default::default() }
}

/// Returns a message to peer 1 in its envelope.
pub fn step(message: eraftpb::Message) -> Input {
    let (from_peer, to_peer) = (Some(peer(message.from)), Some(peer(message.to)));
    let envelope = RaftMessage {
        region_id: 1,
        from_peer,
        to_peer,
        message: Some(message),
        region_epoch: Some(EPOCH),
        ..Default::default()
    };
    Input::Step(envelope.encode_to_vec().into())
}

fn message(kind: MessageType, from: u64, term: u64) -> eraftpb::Message {
    eraftpb::Message { msg_type: kind.into(), from, to: 1, term, ..Default::default() }
}

/// Returns a vote request from `from` to peer 1. `last` is the last entry of the sender's log.
pub fn vote_request(from: u64, term: u64, last: (u64, u64)) -> Input {
    let kind = MessageType::MsgRequestVote;
    step(eraftpb::Message { index: last.0, log_term: last.1, ..message(kind, from, term) })
}

/// Returns a vote from `from` for peer 1.
pub fn vote(from: u64, term: u64) -> Input {
    step(message(MessageType::MsgRequestVoteResponse, from, term))
}

/// Returns an append from the leader `from`, with entries after `base`.
pub fn append(from: u64, term: u64, base: (u64, u64), new: Vec<Entry>, commit: u64) -> Input {
    let entry = |e: Entry| eraftpb::Entry {
        index: e.index,
        term: e.term,
        data: e.data.into(),
        ..Default::default()
    };
    step(eraftpb::Message {
        index: base.0,
        log_term: base.1,
        entries: new.into_iter().map(entry).collect(),
        commit,
        ..message(MessageType::MsgAppend, from, term)
    })
}

/// Returns an acknowledgement from `from` of all entries up to this index.
pub fn accept(from: u64, term: u64, index: u64) -> Input {
    step(eraftpb::Message { index, ..message(MessageType::MsgAppendResponse, from, term) })
}

/// Returns a heartbeat from the leader `from`.
pub fn heartbeat(from: u64, term: u64, commit: u64) -> Input {
    step(eraftpb::Message { commit, ..message(MessageType::MsgHeartbeat, from, term) })
}

/// Returns the response of `from` to peer 1's heartbeat with this context.
pub fn heard(from: u64, term: u64, context: &[u8]) -> Input {
    let context = context.to_vec().into();
    let kind = MessageType::MsgHeartbeatResponse;
    step(eraftpb::Message { context, ..message(kind, from, term) })
}

/// Decodes the messages that were sent, and skips those that cannot be decoded.
pub fn opened(sent: &[ByteBuf]) -> Vec<RaftMessage> {
    sent.iter().filter_map(|bytes| RaftMessage::decode(&bytes[..]).ok()).collect()
}

/// Returns the messages of one kind.
pub fn of_kind(sent: &[ByteBuf], kind: MessageType) -> Vec<eraftpb::Message> {
    let all = opened(sent).into_iter().filter_map(|envelope| envelope.message);
    all.filter(|message| message.msg_type() == kind).collect()
}

/// Formats the messages that were sent, for failure texts.
pub fn show(sent: &[ByteBuf]) -> String {
    let one = |message: &RaftMessage| {
        let Some(message) = &message.message else { return "an empty envelope".into() };
        let kind = message.msg_type().as_str_name();
        format!("{kind} to n{} term={} index={}", message.to, message.term, message.index)
    };
    let all: Vec<String> = opened(sent).iter().map(one).collect();
    if all.is_empty() { "nothing was sent".into() } else { format!("sent: {}", all.join(", ")) }
}

/// Returns the region error of a refusal, or an empty one.
pub fn region_error(refused: &Refused) -> errorpb::Error {
    let bytes = refused.region_error.as_ref().map_or(&[][..], |bytes| &bytes[..]);
    errorpb::Error::decode(bytes).unwrap_or_default()
}

/// Returns the kind of a refusal, as the error contract names it.
pub fn kind(refused: &Refused) -> &'static str {
    match crate::call_log::error_kind(&region_error(refused)) {
        _ if refused.later => "Later",
        Some(kind) => kind,
        _ if refused.region_error.is_some() => "another region error",
        _ if refused.definite => "Invalid",
        _ => "Unknown",
    }
}

/// Returns the result of each applied entry: "success", or the kind of its refusal.
pub fn results(outcome: &Outcome) -> Vec<&'static str> {
    outcome.entries.iter().map(|(.., refused)| refused.as_ref().map_or("success", kind)).collect()
}
