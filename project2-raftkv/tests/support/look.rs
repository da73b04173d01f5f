//! Reports the internal state of a store to the checkers.

use raftcore::Role as RaftRole;
use raftkv::Store;
use raftkv::region::data_spans;
use sim::cluster::digest::{StateDigest, entry_digest};
use sim::cluster::protocol::{EntryView, Inspected, Look, Member, RegionView, Role};
use standalone::engine::{DATA_CFS, Direction, Engine};

pub fn inspect(store: &Store, kv: &Engine, look: &Look) -> Inspected {
    let peer = store.peer();
    let (status, region) = (peer.status(), peer.region());
    let node = peer.node();
    let (log, voters) = (&node.raft().log, node.raft().conf_state().voters.clone());
    if node.has_snapshot() || peer.is_installing() {
        // The log already matches the snapshot, but the data does not. Report nothing until both
        // match.
        return Inspected::default();
    }
    let truncated = node.store().truncated();
    let truncated = (truncated.index, truncated.term);
    let asked = look.logs.iter().find(|(id, _)| *id == region.id).map_or(0, |(_, from)| *from);
    let from = asked.max(truncated.0 + 1);
    let entries = log.entries(from, u64::MAX).ok().flatten().unwrap_or_default();
    let before = from.min(status.last_index + 1) - 1;
    let member = |id: &u64| {
        let store = region.peers.iter().find(|peer| peer.id == *id).map_or(0, |p| p.store_id);
        Member { peer: *id, store }
    };
    let epoch = region.region_epoch.unwrap_or_default();
    let view = RegionView {
        region: region.id,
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
        before: log.term(before).ok().flatten().unwrap_or(0),
        entries: entries
            .iter()
            .map(|entry| EntryView {
                index: entry.index,
                term: entry.term,
                digest: entry_digest(entry.entry_type, &entry.data, &entry.context),
            })
            .collect(),
        range: Some((region.start_key.to_vec().into(), region.end_key.to_vec().into())),
        epoch: (epoch.conf_ver, epoch.version),
        voters: voters.iter().map(member).collect(),
        outgoing: Vec::new(),
        learners: Vec::new(),
        digest: look.digest.then(|| digest(store, kv)),
    };
    Inspected { regions: vec![view], removed: Vec::new() }
}

fn digest(store: &Store, kv: &Engine) -> u64 {
    let mut digest = StateDigest::default();
    let Ok(view) = kv.snapshot() else { return 0 };
    for cf in DATA_CFS {
        for span in data_spans(store.peer().region()) {
            let Ok(mut cursor) = view.cursor(cf, span, Direction::Forward) else { return 0 };
            while cursor.advance().unwrap_or(false) {
                digest.add(cf, cursor.key(), cursor.value());
            }
        }
    }
    digest.finish()
}
