//! Short texts for regions, peers and the scheduler's messages, for the failures and traces of
//! stages 3B and 3C.

use prost::Message;
use proto::eraftpb::ConfChangeType;
use proto::errorpb;
use proto::metapb::{Peer, PeerRole, Region, Store};
use proto::pdpb::{self, RegionHeartbeatRequest, RegionHeartbeatResponse};
use raftkv_harness::call_log::error_kind;
use sim::cluster::dialect::Answer;
use sim::cluster::protocol::{Member, RegionView};
use sim::history::boundary;
use sim::notation::{list, plain};
use sim::world::CallEnd;

/// The start key of the tail region: the memcomparable encoding of eight `ff` bytes.
pub const TAIL_START: [u8; 18] = [
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, // one full group and its marker
    0, 0, 0, 0, 0, 0, 0, 0, 0xf7, // the empty last group
];

/// Formats a range.
pub fn range(start: &[u8], end: &[u8]) -> String {
    let bound = |key: &[u8]| if key == TAIL_START { "the tail".into() } else { boundary(key) };
    format!("[{}, {})", bound(start), bound(end))
}

/// Formats peers, ordered by store: `{11 on s1, learner 14 on s4}`.
pub fn peers(peers: &[Peer]) -> String {
    let mut peers = peers.to_vec();
    peers.sort_by_key(|peer| peer.store_id);
    let one = |peer: &Peer| {
        let role = if peer.role() == PeerRole::Learner { "learner " } else { "" };
        format!("{role}{} on s{}", peer.id, peer.store_id)
    };
    format!("{{{}}}", peers.iter().map(one).collect::<Vec<_>>().join(", "))
}

/// Formats regions: `r7 ["", "") conf_ver 3 version 9 {11 on s1}`, or `no region`.
pub fn regions<'r>(regions: impl IntoIterator<Item = &'r Region>) -> String {
    let one = |region: &Region| {
        let epoch = region.region_epoch.unwrap_or_default();
        let (range, peers) = (range(&region.start_key, &region.end_key), peers(&region.peers));
        let (id, conf_ver, version) = (region.id, epoch.conf_ver, epoch.version);
        format!("r{id} {range} conf_ver {conf_ver} version {version} {peers}")
    };
    let all: Vec<String> = regions.into_iter().map(one).collect();
    if all.is_empty() { "no region".into() } else { all.join("; ") }
}

/// Formats the members that a peer knows, like [`peers`].
pub fn members(view: &RegionView) -> String {
    let with = |role: PeerRole| {
        move |member: &Member| Peer { id: member.peer, store_id: member.store, role: role.into() }
    };
    let voters = view.voters.iter().map(with(PeerRole::Voter));
    peers(&voters.chain(view.learners.iter().map(with(PeerRole::Learner))).collect::<Vec<_>>())
}

/// Formats a store's peer: `peer 12 of r7 ["", ""), follower in term 6, applied 8`, or `no peer`.
pub fn view(view: Option<&RegionView>) -> String {
    let Some(view) = view else { return "no peer".into() };
    let RegionView { peer, region, role, term, applied, .. } = view;
    let data = view.range.as_ref().map_or("without data".into(), |(start, end)| range(start, end));
    format!("peer {peer} of r{region} {data}, {role} in term {term}, applied {applied}")
}

/// Formats the id of a peer that may not exist: `peer 12`, or `no peer`.
pub fn peer_id(id: Option<u64>) -> String {
    id.map_or("no peer".into(), |id| format!("peer {id}"))
}

/// Formats the outcome of a failed call: its error, or `missing` if no answer came.
pub fn call_end(end: &CallEnd) -> String {
    match end {
        CallEnd::Status(status) => format!("the error `{}`", status.text),
        CallEnd::Answered(Answer::Retry(why)) => format!("the region error `{why}`"),
        CallEnd::Answered(Answer::NotLeader(_)) => "NotLeader".into(),
        CallEnd::TimedOut | CallEnd::Reset | CallEnd::Unsent => "missing".into(),
        other => format!("{other:?}"),
    }
}

/// Formats a region error: its kind, and its message if it has one.
pub fn region_error(error: &errorpb::Error) -> String {
    let mut parts = vec![error_kind(error).unwrap_or("a region error").to_owned()];
    let leader = error.not_leader.as_ref().and_then(|not_leader| not_leader.leader);
    parts.extend(leader.map(|peer| format!("the leader is on s{}", peer.store_id)));
    parts.extend((!error.message.is_empty()).then(|| error.message.clone()));
    parts.extend(error.epoch_not_match.as_ref().map(|stale| regions(&stale.current_regions)));
    parts.join("; ")
}

/// Formats the ids for a split: `r8 gets the peers 21 22 23`.
pub fn new_region(id: u64, peers: &[u64]) -> String {
    format!("r{id} gets the peers {}", list(peers, " ", u64::to_string))
}

/// Formats a store with its address: `s1 at 127.0.0.1:20001`.
pub fn store(store: Option<&Store>) -> String {
    store.map_or("no store".into(), |store| format!("s{} at {}", store.id, store.address))
}

/// Formats a region's stores: `s1 (leader) s2 s3 (learner, pending)`.
pub fn stores(beat: &RegionHeartbeatRequest) -> String {
    let peers = beat.region.as_ref().map_or(&[][..], |region| &region.peers);
    let one = |peer: &Peer| match marks(beat, peer) {
        marks if marks.is_empty() => format!("s{}", peer.store_id),
        marks => format!("s{} ({})", peer.store_id, marks.join(", ")),
    };
    peers.iter().map(one).collect::<Vec<_>>().join(" ")
}

/// Returns the words for a peer's role and condition. A healthy follower has none.
pub fn marks(beat: &RegionHeartbeatRequest, peer: &Peer) -> Vec<&'static str> {
    let is_it = |other: &Peer| other.store_id == peer.store_id;
    let marks = [
        ("leader", beat.leader.as_ref().is_some_and(is_it)),
        ("learner", peer.role() == PeerRole::Learner),
        ("pending", beat.pending_peers.iter().any(is_it)),
        ("down", beat.down_peers.iter().any(|down| down.peer.as_ref().is_some_and(is_it))),
    ];
    marks.into_iter().filter_map(|(word, applies)| applies.then_some(word)).collect()
}

/// Formats a region without the ids of its peers: `r7 ["a", "b") conf_ver 1 version 2 on s1 s2`.
pub fn placed(beat: &RegionHeartbeatRequest) -> String {
    let Some(region) = &beat.region else { return "no region".into() };
    let (range, epoch) = (range(&region.start_key, &region.end_key), region.region_epoch);
    let (conf_ver, version) = epoch.map_or((0, 0), |epoch| (epoch.conf_ver, epoch.version));
    format!("r{} {range} conf_ver {conf_ver} version {version} on {}", region.id, stores(beat))
}

/// Formats a region's heartbeat.
pub fn heartbeat(beat: &RegionHeartbeatRequest) -> String {
    format!("{}, term {}, size {}", placed(beat), beat.term, beat.approximate_size)
}

/// Formats an order: `r8: add learner 9 on s3`.
pub fn order(order: &RegionHeartbeatResponse) -> String {
    let on = |peer: Option<Peer>| {
        peer.map_or("no peer".into(), |peer| format!("{} on s{}", peer.id, peer.store_id))
    };
    let what = if let Some(change) = &order.change_peer {
        let kind = match change.change_type() {
            ConfChangeType::AddNode => "add",
            ConfChangeType::RemoveNode => "remove",
            ConfChangeType::AddLearnerNode => "add learner",
        };
        format!("{kind} {}", on(change.peer))
    } else if let Some(transfer) = &order.transfer_leader {
        format!("transfer to {}", on(transfer.peer))
    } else if let Some(split) = &order.split_region {
        format!("split at {} keys", split.keys.len())
    } else {
        "nothing".into()
    };
    format!("r{}: {what}", order.region_id)
}

/// Decodes a message, or returns an empty one.
pub fn read<M: Message + Default>(bytes: &[u8]) -> M {
    M::decode(bytes).unwrap_or_default()
}

/// Formats a timestamp of the oracle: `1700000000000 ms + 3`.
pub fn timestamp(timestamp: Option<pdpb::Timestamp>) -> String {
    timestamp.map_or("no timestamp".into(), |ts| format!("{} ms + {}", ts.physical, ts.logical))
}

/// Formats an encoded request to the scheduler.
pub fn request(method: &str, bytes: &[u8]) -> String {
    let content = match method {
        "RegionHeartbeat" => heartbeat(&read(bytes)),
        "StoreHeartbeat" => store_heartbeat(&read(bytes)),
        "PutStore" => store(read::<pdpb::PutStoreRequest>(bytes).store.as_ref()),
        "GetStore" => format!("s{}", read::<pdpb::GetStoreRequest>(bytes).store_id),
        "GetAllStores" if read::<pdpb::GetAllStoresRequest>(bytes).exclude_tombstone_stores => {
            "without tombstones".into()
        }
        "Bootstrap" => {
            let first: pdpb::BootstrapRequest = read(bytes);
            format!("{} with {}", store(first.store.as_ref()), regions(&first.region))
        }
        "Tso" => format!("count={}", read::<pdpb::TsoRequest>(bytes).count),
        "SyncMaxTS" => timestamp(read::<pdpb::SyncMaxTsRequest>(bytes).max_ts),
        "GetRegion" | "GetPrevRegion" => {
            boundary(&read::<pdpb::GetRegionRequest>(bytes).region_key)
        }
        "GetRegionByID" => format!("r{}", read::<pdpb::GetRegionByIdRequest>(bytes).region_id),
        "GetOperator" => format!("r{}", read::<pdpb::GetOperatorRequest>(bytes).region_id),
        "ScanRegions" => {
            let scan: pdpb::ScanRegionsRequest = read(bytes);
            format!("{} limit={}", range(&scan.start_key, &scan.end_key), scan.limit)
        }
        "AskSplit" => regions(&read::<pdpb::AskSplitRequest>(bytes).region),
        "AskBatchSplit" => {
            let ask: pdpb::AskBatchSplitRequest = read(bytes);
            format!("for {} new regions from {}", ask.split_count, regions(&ask.region))
        }
        "ReportBatchSplit" => regions(&read::<pdpb::ReportBatchSplitRequest>(bytes).regions),
        "ScatterRegion" => {
            let scatter: pdpb::ScatterRegionRequest = read(bytes);
            let named = scatter.region.iter().map(|region| region.id);
            let ids: Vec<u64> = named.chain(scatter.regions_id).collect();
            list(&ids, " ", |id| format!("r{id}"))
        }
        "UpdateGCSafePoint" => read::<pdpb::UpdateGcSafePointRequest>(bytes).safe_point.to_string(),
        "UpdateServiceGCSafePoint" => {
            let hold: pdpb::UpdateServiceGcSafePointRequest = read(bytes);
            format!("{} at {} for {} s", plain(&hold.service_id), hold.safe_point, hold.ttl)
        }
        _ => String::new(),
    };
    format!("{method} {content}").trim_end().to_owned()
}

fn store_heartbeat(beat: &pdpb::StoreHeartbeatRequest) -> String {
    let stats = beat.stats.clone().unwrap_or_default();
    let mut parts = vec![format!("s{}", stats.store_id)];
    parts.extend(stats.is_busy.then(|| "busy".into()));
    parts.extend(stats.is_short_of_space.then(|| "short of space".into()));
    let peers = beat.store_report.as_ref().map_or(&[][..], |report| &report.peer_reports);
    let one = |peer: &pdpb::PeerReport| regions(peer.region_state.iter().flat_map(|s| &s.region));
    parts.extend((!peers.is_empty()).then(|| format!("with peers of {}", list(peers, "; ", one))));
    parts.join(", ")
}
