//! The view of a peer for the world's monitors. The adapter of stage 3B uses this file, too.

use proto::eraftpb::{ConfState, Entry};
use proto::metapb::Region;
use raftcore::Role as RaftRole;
use raftkv::node::RaftNode;
use raftkv::peer::Peer;
use raftkv::region::data_spans;
use sim::cluster::digest::{StateDigest, entry_digest};
use sim::cluster::protocol::{EntryView, Look, Member, RegionView, Role};
use standalone::engine::{DATA_CFS, Direction, Engine};

/// The parts of a consensus node that `RaftNode` does not show.
pub struct Log<'n> {
    pub conf: ConfState,
    /// Returns the entries from this index on, durable or not.
    pub entries_from: &'n dyn Fn(u64) -> Vec<Entry>,
    /// Returns the term of an entry, or 0 if the log does not have it.
    pub term_of: &'n dyn Fn(u64) -> u64,
    /// Whether a snapshot was restored that no Ready has returned yet.
    pub has_snapshot: bool,
}

pub fn view<N: RaftNode>(
    region_id: u64,
    peer: &Peer<N>,
    log: Log<'_>,
    kv: &Engine,
    look: &Look,
) -> Option<RegionView> {
    let (status, region, node) = (peer.status(), peer.region(), peer.node());
    if log.has_snapshot || peer.is_installing() {
        // The peer's log already starts after the snapshot, but the data is not installed yet. Do
        // not show the peer until both match.
        return None;
    }
    let initialised = !region.peers.is_empty();
    let truncated = node.storage().truncated();
    let truncated = (truncated.index, truncated.term);
    let asked = look.logs.iter().find(|(id, _)| *id == region_id).map_or(0, |(_, from)| *from);
    let from = asked.max(truncated.0 + 1);
    let entries = (log.entries_from)(from);
    let before = from.min(status.last_index + 1) - 1;
    let conf = log.conf;
    let member = |id: &u64| {
        let store = region.peers.iter().find(|peer| peer.id == *id).map_or(0, |p| p.store_id);
        Member { peer: *id, store }
    };
    let epoch = region.region_epoch.unwrap_or_default();
    let range = (region.start_key.to_vec().into(), region.end_key.to_vec().into());
    Some(RegionView {
        region: region_id,
        peer: peer.me().id,
        role: match status.role {
            RaftRole::Follower => Role::Follower,
            RaftRole::PreCandidate => Role::PreCandidate,
            RaftRole::Candidate => Role::Candidate,
            RaftRole::Leader => Role::Leader,
        },
        term: status.term,
        vote: status.vote,
        leader: status.leader_id,
        commit: status.committed,
        applied: peer.applied(),
        persisted: peer.persisted(),
        truncated,
        last: status.last_index,
        before: (log.term_of)(before),
        entries: entries
            .iter()
            .map(|entry| EntryView {
                index: entry.index,
                term: entry.term,
                digest: entry_digest(entry.entry_type, &entry.data, &entry.context),
            })
            .collect(),
        range: initialised.then_some(range),
        epoch: (epoch.conf_ver, epoch.version),
        voters: conf.voters.iter().map(member).collect(),
        outgoing: Vec::new(),
        learners: conf.learners.iter().map(member).collect(),
        digest: (look.digest && initialised).then(|| digest(region, kv)),
    })
}

fn digest(region: &Region, kv: &Engine) -> u64 {
    let mut digest = StateDigest::default();
    let Ok(view) = kv.snapshot() else { return 0 };
    for cf in DATA_CFS {
        for span in data_spans(region) {
            let Ok(mut cursor) = view.cursor(cf, span, Direction::Forward) else { return 0 };
            while cursor.advance().unwrap_or(false) {
                digest.add(cf, cursor.key(), cursor.value());
            }
        }
    }
    digest.finish()
}
