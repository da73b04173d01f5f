//! One region, as its leader reported it.

use proto::metapb::{self, Peer, PeerRole, RegionEpoch};
use proto::pdpb::{PeerStats, RegionHeartbeatRequest};
use standalone::keys::TAIL_START;

/// A region, with the state that its leader reported.
#[derive(Debug, Clone, PartialEq)]
pub struct RegionInfo {
    /// The region's id, range, epoch and peers.
    pub region: metapb::Region,
    /// The leader, or `None` until it has reported to this scheduler process.
    pub leader: Option<Peer>,
    /// The leader's term, or 0 if unknown.
    pub term: u64,
    /// Peers that do not answer their leader.
    pub down: Vec<PeerStats>,
    /// Peers that are far behind the leader.
    pub pending: Vec<Peer>,
    /// The size in bytes, at least 1. So empty regions count too, and balancing spreads them.
    pub size: u64,
}

impl RegionInfo {
    /// Creates a region whose leader has not reported yet.
    pub fn unheard(region: metapb::Region) -> Self {
        RegionInfo { region, leader: None, term: 0, down: Vec::new(), pending: Vec::new(), size: 1 }
    }

    /// Reads a heartbeat. Returns `None` if it lacks a region, an id, an epoch or a leader, if the
    /// leader is not one of the peers, or if the range is empty.
    pub fn from_heartbeat(request: RegionHeartbeatRequest) -> Option<Self> {
        let (region, leader) = (request.region?, request.leader?);
        let range = region.end_key.is_empty() || region.start_key < region.end_key;
        let sound = region.id != 0 && region.region_epoch.is_some() && range;
        let led = region.peers.iter().any(|peer| peer.id == leader.id);
        (sound && led).then_some(RegionInfo {
            region,
            leader: Some(leader),
            term: request.term,
            down: request.down_peers,
            pending: request.pending_peers,
            size: request.approximate_size.max(1),
        })
    }

    /// Returns the region's id.
    pub fn id(&self) -> u64 {
        self.region.id
    }

    /// Returns the region's epoch, or 0:0 if it has none.
    pub fn epoch(&self) -> RegionEpoch {
        self.region.region_epoch.unwrap_or_default()
    }

    /// Returns the region's peer on this store.
    pub fn peer_on(&self, store: u64) -> Option<&Peer> {
        self.region.peers.iter().find(|peer| peer.store_id == store)
    }

    /// Returns the leader's store, or 0 if the leader is unknown.
    pub fn leader_store(&self) -> u64 {
        self.leader.map_or(0, |leader| leader.store_id)
    }

    /// Returns true if this peer is reported as far behind.
    pub fn is_pending(&self, peer: u64) -> bool {
        self.pending.iter().any(|pending| pending.id == peer)
    }

    /// Returns true if this peer is reported as silent.
    pub fn is_down(&self, peer: u64) -> bool {
        self.down.iter().any(|down| down.peer.is_some_and(|down| down.id == peer))
    }

    /// Returns the stores whose peer could lead: a voter that is neither silent nor far behind.
    pub fn heirs(&self) -> impl Iterator<Item = u64> {
        let fit =
            |peer: &&Peer| is_voter(peer) && !self.is_pending(peer.id) && !self.is_down(peer.id);
        self.region.peers.iter().filter(fit).map(|peer| peer.store_id)
    }

    /// Returns true for the tail, the last region, which never holds data (see
    /// [`standalone::keys`]).
    pub fn is_tail(&self) -> bool {
        self.region.start_key == TAIL_START[..]
    }

    /// Returns true if `key` lies in the region's range.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.region.start_key <= key
            && (self.region.end_key.is_empty() || key < self.region.end_key)
    }
}

/// Returns true if this peer has a vote.
pub fn is_voter(peer: &Peer) -> bool {
    peer.role() != PeerRole::Learner
}
