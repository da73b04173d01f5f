//! The simulated scheduler. It learns the regions from heartbeats, allocates ids, and orders the
//! changes that tests ask for.
//!
//! A goal is a state that a test wants: a peer on a store, a leader on a store, or a split at a
//! key. As with a real scheduler's operator, the order is resent after every heartbeat of the
//! region, until a heartbeat shows that the goal is fulfilled.

use std::collections::BTreeMap;

use prost::Message as _;
use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole, Region};
use proto::pdpb;
use sim::cluster::protocol::{Micros, NodeId};
use sim::failure::show;

use super::messages::{FromScheduler, ToScheduler};
use crate::notation;

/// A state that a test wants for the region with a given key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    /// A voter on this store.
    Add(NodeId),
    /// A learner on this store.
    AddLearner(NodeId),
    /// No peer on this store.
    Remove(NodeId),
    /// The leader on this store.
    Lead(NodeId),
    /// A region that starts at the encoding of this raw key.
    Split(Vec<u8>),
}

#[derive(Debug, Clone)]
struct Known {
    region: Region,
    leader: Peer,
    term: u64,
    pending: Vec<NodeId>,
    down: Vec<(NodeId, u64)>,
}

/// The settings of a scheduler that keeps changing the cluster at random.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unrest {
    /// The number of stores.
    pub stores: u64,
    /// The percentage of heartbeats that may trigger a new goal.
    pub percent: u64,
    /// True if the scheduler splits regions.
    pub splits: bool,
    /// True if the scheduler adds and removes peers.
    pub members: bool,
    /// The time at which the changes stop.
    pub until: Micros,
}

/// The simulated scheduler. See the module.
#[derive(Debug, Default)]
pub struct Pd {
    regions: BTreeMap<u64, Known>,
    goals: Vec<(Vec<u8>, Goal, u64)>,
    unrest: Option<Unrest>,
    last_id: u64,
    beats: u64,
    /// The cluster that the orders name, if any.
    cluster: Option<u64>,
    /// A request (method and bytes) that replaces the next operation of the client
    /// [`COMMANDER`](super::dialect::COMMANDER).
    pub command: Option<(String, Vec<u8>)>,
    /// The answer to that request.
    pub answered: Option<Vec<u8>>,
}

/// Returns the start key of a region that begins with this raw key: its memcomparable encoding.
pub fn boundary(key: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    for at in 0..=key.len() / 8 {
        let group = &key[at * 8..key.len().min((at + 1) * 8)];
        encoded.extend_from_slice(group);
        encoded.resize((at + 1) * 9 - 1, 0);
        encoded.push(0xff - u8::try_from(8 - group.len()).unwrap_or(0));
    }
    encoded
}

fn has(region: &Region, key: &[u8]) -> bool {
    key >= &region.start_key[..] && (region.end_key.is_empty() || key < &region.end_key[..])
}

fn epoch(region: &Region) -> (u64, u64) {
    let epoch = region.region_epoch.unwrap_or_default();
    (epoch.version, epoch.conf_ver)
}

impl Pd {
    /// Creates a scheduler without goals.
    pub fn new() -> Self {
        Pd { last_id: 100, ..Pd::default() }
    }

    /// Creates a scheduler that keeps changing the cluster at random.
    pub fn restless(unrest: Unrest) -> Self {
        Pd { unrest: Some(unrest), ..Pd::new() }
    }

    /// Makes all later orders name this cluster. The stores belong to cluster 1.
    pub fn answer_as(&mut self, cluster: u64) {
        self.cluster = Some(cluster);
    }

    fn id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Adds a goal for the region with `key`.
    pub fn add_goal(&mut self, key: &[u8], goal: Goal) {
        let id = self.id();
        let key = match &goal {
            Goal::Split(at) => boundary(at),
            _ => key.to_vec(),
        };
        self.goals.push((key, goal, id));
    }

    /// Returns true if all goals are fulfilled.
    pub fn is_content(&self) -> bool {
        self.goals.is_empty()
    }

    /// Returns the region with this encoded key, and its leader, according to the heartbeats.
    pub fn find(&self, position: &[u8]) -> Option<(&Region, Peer)> {
        let known = self.known(position)?;
        Some((&known.region, known.leader))
    }

    /// Returns the stores of the pending peers, according to the last heartbeat of the region with
    /// this encoded key.
    pub fn pending(&self, position: &[u8]) -> Vec<NodeId> {
        self.known(position).map(|known| known.pending.clone()).unwrap_or_default()
    }

    /// Returns the stores of the peers that are down, and how many seconds each peer has been
    /// silent, according to the region's last heartbeat.
    pub fn down(&self, position: &[u8]) -> Vec<(NodeId, u64)> {
        self.known(position).map(|known| known.down.clone()).unwrap_or_default()
    }

    fn known(&self, position: &[u8]) -> Option<&Known> {
        self.regions.values().find(|known| has(&known.region, position))
    }

    /// Describes the region with this encoded key, for a failure.
    pub fn describe(&self, position: &[u8]) -> String {
        self.find(position).map_or("no region".into(), |(region, leader)| {
            format!("{}, led from s{}", notation::regions([region]), leader.store_id)
        })
    }

    /// Describes the open goals, for a failure.
    pub(crate) fn describe_goals(&self) -> String {
        let goals = self.goals.iter().map(|(key, goal, _)| {
            let goal = match goal {
                Goal::Add(store) => format!("a voter on s{store}"),
                Goal::AddLearner(store) => format!("a learner on s{store}"),
                Goal::Remove(store) => format!("the removal of the peer on s{store}"),
                Goal::Lead(store) => format!("a leader on s{store}"),
                Goal::Split(at) => format!("a split at {}", show(at)),
            };
            format!("{goal} in {}", self.describe(key))
        });
        goals.collect::<Vec<_>>().join("; ")
    }

    /// Returns the number of regions.
    pub fn regions(&self) -> usize {
        self.regions.len()
    }

    /// Handles a store's message, and returns the answer if there is one.
    pub fn hear(&mut self, now: Micros, bytes: &[u8]) -> Option<FromScheduler> {
        match ToScheduler::decode(bytes)? {
            ToScheduler::Region(bytes) => {
                let heartbeat = pdpb::RegionHeartbeatRequest::decode(&bytes[..]).ok()?;
                self.heartbeat(now, heartbeat)
            }
            ToScheduler::AskSplit(bytes) => {
                let asked = pdpb::AskBatchSplitRequest::decode(&bytes[..]).ok()?;
                let region = asked.region?;
                let ids = (0..asked.split_count)
                    .map(|_| pdpb::SplitId {
                        new_region_id: self.id(),
                        new_peer_ids: region.peers.iter().map(|_| self.id()).collect(),
                    })
                    .collect();
                let ids = pdpb::AskBatchSplitResponse { ids, ..Default::default() };
                let asked = region.encode_to_vec();
                Some(FromScheduler::SplitIds { asked, ids: ids.encode_to_vec() })
            }
            ToScheduler::ReportSplit(_) => None,
        }
    }

    fn heartbeat(
        &mut self,
        now: Micros,
        heartbeat: pdpb::RegionHeartbeatRequest,
    ) -> Option<FromScheduler> {
        let (region, leader, term) = (heartbeat.region?, heartbeat.leader?, heartbeat.term);
        let pending = heartbeat.pending_peers.iter().map(|peer| peer.store_id).collect();
        let down = heartbeat.down_peers.iter();
        let down = down.filter_map(|stats| Some((stats.peer?.store_id, stats.down_seconds)));
        let down = down.collect();
        let over = |known: &Known| {
            let other = &known.region;
            let before = |a: &[u8], b: &[u8]| b.is_empty() || a < b;
            other.id == region.id
                || (before(&other.start_key, &region.end_key)
                    && before(&region.start_key, &other.end_key))
        };
        let stale = self.regions.values().filter(|known| over(known)).any(|known| {
            let (version, conf_ver) = epoch(&known.region);
            let here = epoch(&region);
            if known.region.id == region.id {
                here.0 < version || here.1 < conf_ver || term < known.term
            } else {
                here.0 < version
            }
        });
        if stale {
            return None;
        }
        self.regions.retain(|_, known| !over(known));
        self.regions
            .insert(region.id, Known { region: region.clone(), leader, term, pending, down });
        self.complain(now, &region, leader);
        let response = self.next_goal(&region, leader)?;
        Some(FromScheduler::Operator(response.encode_to_vec()))
    }

    fn next_goal(
        &mut self,
        region: &Region,
        leader: Peer,
    ) -> Option<pdpb::RegionHeartbeatResponse> {
        let regions = &self.regions;
        self.goals.retain(|(key, goal, _)| {
            let Some(known) = regions.values().find(|known| has(&known.region, key)) else {
                return true;
            };
            let on = |store: NodeId| known.region.peers.iter().find(|p| p.store_id == store);
            match goal {
                Goal::Add(store) => on(*store).is_none_or(|p| p.role() != PeerRole::Voter),
                Goal::AddLearner(store) => on(*store).is_none(),
                Goal::Remove(store) => on(*store).is_some(),
                Goal::Lead(store) => known.leader.store_id != *store,
                Goal::Split(at) => known.region.start_key != boundary(at),
            }
        });
        let (_, goal, id) = self.goals.iter().find(|(key, ..)| has(region, key))?;
        let mut response = pdpb::RegionHeartbeatResponse {
            header: self.cluster.map(|cluster_id| pdpb::ResponseHeader { cluster_id, error: None }),
            region_id: region.id,
            region_epoch: region.region_epoch,
            target_peer: Some(leader),
            ..Default::default()
        };
        let here = |store: NodeId| region.peers.iter().find(|peer| peer.store_id == store).copied();
        let change = |kind: ConfChangeType, peer| {
            Some(pdpb::ChangePeer { change_type: kind.into(), peer: Some(peer) })
        };
        let new = |store_id| Peer { id: *id, store_id, ..Default::default() };
        match goal {
            Goal::Add(store) => {
                let peer = here(*store).unwrap_or(new(*store));
                response.change_peer = change(ConfChangeType::AddNode, peer);
            }
            Goal::AddLearner(store) => {
                let peer = Peer { role: PeerRole::Learner.into(), ..new(*store) };
                response.change_peer = change(ConfChangeType::AddLearnerNode, peer);
            }
            Goal::Remove(store) => {
                response.change_peer = change(ConfChangeType::RemoveNode, here(*store)?);
            }
            Goal::Lead(store) => {
                let peer = Some(here(*store)?);
                response.transfer_leader =
                    Some(pdpb::TransferLeader { peer, ..Default::default() });
            }
            Goal::Split(at) => {
                let keys = vec![boundary(at).into()];
                response.split_region = Some(pdpb::SplitRegion { keys, ..Default::default() });
            }
        }
        Some(response)
    }

    // Sometimes adds a random goal.
    fn complain(&mut self, now: Micros, region: &Region, leader: Peer) {
        let Some(unrest) = self.unrest.filter(|unrest| now < unrest.until) else { return };
        self.beats += 1;
        let luck = mix(self.beats, now);
        if !self.goals.is_empty() || luck % 100 >= unrest.percent {
            return;
        }
        let key = region.start_key.to_vec();
        let voters: Vec<&Peer> = region.peers.iter().collect();
        let absent = (1..=unrest.stores).filter(|s| voters.iter().all(|p| p.store_id != *s));
        let absent: Vec<NodeId> = absent.collect();
        let (kind, pick) = (luck / 100 % 10, usize::try_from(luck / 1000 % 1000).unwrap_or(0));
        let goal = match kind {
            _ if unrest.members && voters.len() > 3 => {
                Some(Goal::Remove(voters[pick % voters.len()].store_id))
            }
            _ if unrest.members && voters.len() < 3 && !absent.is_empty() => {
                Some(Goal::Add(absent[pick % absent.len()]))
            }
            0..=3 if unrest.members && !absent.is_empty() => {
                let store = absent[pick % absent.len()];
                Some(if kind == 0 { Goal::AddLearner(store) } else { Goal::Add(store) })
            }
            4..=5 => {
                let to = voters[pick % voters.len()];
                (to.store_id != leader.store_id && to.role() == PeerRole::Voter)
                    .then_some(Goal::Lead(to.store_id))
            }
            _ if unrest.splits && self.regions.len() < 5 => {
                let at = format!("k{}", pick % 8).into_bytes();
                (has(region, &boundary(&at)) && region.start_key != boundary(&at))
                    .then_some(Goal::Split(at))
            }
            _ => None,
        };
        if let Some(goal) = goal {
            self.add_goal(&key, goal);
        }
    }
}

fn mix(a: u64, b: u64) -> u64 {
    let mut x = a.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ b.wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x ^= x >> 29;
    x = x.wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 32)
}
