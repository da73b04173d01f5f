//! Short texts for regions and peers, for the failure messages of stages 3B and 3C.

use std::fmt::Debug;

use prost::Message;
use proto::metapb::{Peer, PeerRole, Region, Store};
use proto::pdpb::{
    AskBatchSplitRequest, BootstrapRequest, PutStoreRequest, ReportBatchSplitRequest,
};
use sim::cluster::dialect::Answer;
use sim::cluster::protocol::{Member, RegionView};
use sim::history::boundary;
use sim::world::CallEnd;

/// Formats a range.
pub fn range(start: &[u8], end: &[u8]) -> String {
    format!("[{}, {})", boundary(start), boundary(end))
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

/// Formats a request to the scheduler. Stores and regions get their short form.
pub fn request(method: &str, request: &(impl Message + Debug)) -> String {
    let bytes = request.encode_to_vec();
    let store = |store: Option<Store>| {
        store.map_or("no store".into(), |store| format!("s{} at {}", store.id, store.address))
    };
    let content = match method {
        "PutStore" => store(PutStoreRequest::decode(&bytes[..]).unwrap_or_default().store),
        "Bootstrap" => {
            let first = BootstrapRequest::decode(&bytes[..]).unwrap_or_default();
            format!("{} with {}", store(first.store), regions(&first.region))
        }
        "AskBatchSplit" => {
            let ask = AskBatchSplitRequest::decode(&bytes[..]).unwrap_or_default();
            format!("for {} new regions from {}", ask.split_count, regions(&ask.region))
        }
        "ReportBatchSplit" => {
            regions(&ReportBatchSplitRequest::decode(&bytes[..]).unwrap_or_default().regions)
        }
        _ => format!("{request:?}"),
    };
    format!("{method} {content}")
}
