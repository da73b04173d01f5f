//! A region's records in the data engine, which a peer's storage and snapshots both use.

use prost::Message;
use proto::eraftpb::ConfState;
use proto::metapb::{PeerRole, Region};
use proto::raft_serverpb::{PeerState, RegionLocalState};
use standalone::engine::{CF_DEFAULT, Snapshot, WriteBatch};

use crate::{Error, Result, keys};

/// Writes a region and the state of its peer.
pub fn put_region(kv: &mut WriteBatch, region: &Region, state: PeerState) {
    let local = RegionLocalState { state: state.into(), region: Some(region.clone()) };
    kv.put(CF_DEFAULT, keys::region_state_key(region.id), local.encode_to_vec());
}

/// Returns the stored state of a region, or `None` if this store never had a peer of it.
///
/// # Errors
/// Any error of the disk, and damage.
pub fn load_region(kv: &Snapshot, region: u64) -> Result<Option<RegionLocalState>> {
    load(kv, &keys::region_state_key(region), "the region state")
}

/// Reads and decodes the message at `key`.
///
/// # Errors
/// Any error of the disk, and damage. `what` names the message in the error text.
pub fn load<M: Message + Default>(kv: &Snapshot, key: &[u8], what: &str) -> Result<Option<M>> {
    let Some(bytes) = kv.get(CF_DEFAULT, key)? else { return Ok(None) };
    let damaged = |e: prost::DecodeError| Error::Corrupt(format!("{what}: {e}"));
    Ok(Some(M::decode(&bytes[..]).map_err(damaged)?))
}

/// Returns the members of a region, in the form that consensus uses.
pub fn conf_state(region: &Region) -> ConfState {
    let mut conf = ConfState::default();
    for peer in &region.peers {
        match peer.role() {
            PeerRole::Voter | PeerRole::IncomingVoter => conf.voters.push(peer.id),
            PeerRole::Learner => conf.learners.push(peer.id),
            PeerRole::DemotingVoter => conf.learners_next.push(peer.id),
        }
    }
    let joint = |role| matches!(role, PeerRole::IncomingVoter | PeerRole::DemotingVoter);
    if region.peers.iter().any(|peer| joint(peer.role())) {
        let old = |role| matches!(role, PeerRole::Voter | PeerRole::DemotingVoter);
        conf.voters_outgoing =
            region.peers.iter().filter(|peer| old(peer.role())).map(|peer| peer.id).collect();
    }
    conf
}
