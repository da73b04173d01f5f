//! The client of a game, and the world's way to it and to the scheduler.
//!
//! The client keeps each region that it has looked up, with the store of its leader. It changes that map
//! only when a request fails, as TiKV's clients do.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use prost::Message as _;
use proto::errorpb;
use proto::kvrpcpb::{Context, RawGetRequest, RawGetResponse, RawPutResponse};
use proto::metapb::Region;
use raftkv_suite::harness::dialect::RawDialect;
use sim::cluster::dialect::{Answer, Dialect, MessageInfo};
use sim::cluster::protocol::{Channel, Micros, NodeId};
use sim::history::Op;
use sim::world::CallEnd;

use crate::scheduler::Scheduler;
use crate::stores::name;

/// The state that a game shares with its world.
pub(crate) struct Hub {
    pub scheduler: Scheduler,
    /// The client's regions, each with the store that it asks.
    pub map: Vec<(Region, NodeId)>,
    /// The stores that are cut off from the others and from the scheduler. The client still reaches them.
    pub cut: BTreeSet<NodeId>,
    /// The region, the receiver and the sender of each snapshot that was sent.
    pub snapshots: BTreeSet<(u64, NodeId, NodeId)>,
    /// The region error in the last response.
    error: Option<errorpb::Error>,
}

pub(crate) struct Wire(pub Rc<RefCell<Hub>>);

fn has(region: &Region, key: &[u8]) -> bool {
    region.start_key[..] <= *key && (region.end_key.is_empty() || *key < region.end_key[..])
}

fn version(region: &Region) -> u64 {
    region.region_epoch.unwrap_or_default().version
}

impl Hub {
    pub fn new(scheduler: Scheduler) -> Self {
        Hub {
            scheduler,
            map: Vec::new(),
            cut: BTreeSet::new(),
            snapshots: BTreeSet::new(),
            error: None,
        }
    }

    /// Returns the store to ask for an encoded key. If the map lacks the key, asks the scheduler.
    pub fn route(&mut self, key: &[u8]) -> Option<NodeId> {
        if let Some((_, store)) = self.map.iter().find(|(region, _)| has(region, key)) {
            return Some(*store);
        }
        let (region, store) = self.scheduler.find(key)?;
        self.map.retain(|(old, _)| !has(old, &region.start_key) && !has(&region, &old.start_key));
        self.map.push((region, store));
        Some(store)
    }

    /// Returns the name of the region error in the last response, or `refused`.
    pub fn error_name(&self) -> &'static str {
        match &self.error {
            Some(error) if error.region_not_found.is_some() => "RegionNotFound",
            Some(error) if error.not_leader.is_some() => "NotLeader",
            Some(error) if error.epoch_not_match.is_some() => "EpochNotMatch",
            _ => "refused",
        }
    }

    /// Corrects the map after an attempt without a result, and says what has happened.
    pub fn correct(&mut self, key: &[u8], store: NodeId, end: &CallEnd) -> String {
        let place = self.map.iter().position(|(region, _)| has(region, key));
        let (used, _) = place.map(|place| self.map.remove(place)).unwrap_or_default();
        let (error, id) = (self.error.take().unwrap_or_default(), used.id);
        let current = error
            .epoch_not_match
            .iter()
            .flat_map(|error| &error.current_regions)
            .find(|region| region.id == id);
        let leader = error.not_leader.as_ref().map(|error| error.leader.map(|peer| peer.store_id));
        let why = match (end, leader, current) {
            (CallEnd::Unsent, ..) => {
                return format!("The client's map names s{store}, which is down.");
            }
            (_, Some(Some(leader)), _) => {
                self.map.extend(
                    used.peers
                        .iter()
                        .any(|peer| peer.store_id == leader)
                        .then(|| (used.clone(), leader)),
                );
                format!("it does not lead r{id}, and names s{leader}")
            }
            (_, Some(None), _) => format!("it knows no leader of r{id}"),
            (_, _, Some(now)) if version(now) > version(&used) => format!(
                "the client names version {} of r{id}, which has split since, and has version {}",
                version(&used),
                version(now)
            ),
            (_, _, Some(now)) => {
                format!("r{id} has version {}, and not {}", version(now), version(&used))
            }
            _ if error.key_not_in_region.is_some() => {
                format!("its r{id} does not have {}", name(key))
            }
            _ if error.region_not_found.is_some() => format!("it has no peer of r{id}"),
            _ if end.never_happened() => return format!("s{store} refuses the request."),
            _ => return format!("s{store} gives no result in time."),
        };
        format!("s{store} refuses: {why}.")
    }
}

impl Dialect for Wire {
    fn request(&mut self, client: u64, op: &Op, to: NodeId) -> (String, Vec<u8>) {
        let (hub, (method, mut bytes)) =
            (&mut *self.0.borrow_mut(), RawDialect.request(client, op, to));
        hub.error = None;
        if let Some((region, _)) =
            hub.map.iter().find(|(region, _)| has(region, op.key().unwrap_or_default()))
        {
            let peer = region.peers.iter().find(|peer| peer.store_id == to).copied();
            let context = Context {
                region_id: region.id,
                region_epoch: region.region_epoch,
                peer,
                ..Default::default()
            };
            // Every request has its context in field 1, and the last occurrence of a field counts.
            bytes.extend(
                RawGetRequest { context: Some(context), ..Default::default() }.encode_to_vec(),
            );
        }
        (method, bytes)
    }

    fn answer(&mut self, client: u64, op: &Op, from: NodeId, response: &[u8]) -> Answer {
        let error = match op {
            Op::Get(_) => {
                RawGetResponse::decode(response).ok().and_then(|response| response.region_error)
            }
            _ => RawPutResponse::decode(response).ok().and_then(|response| response.region_error),
        };
        let Some(error) = error else { return RawDialect.answer(client, op, from, response) };
        Answer::Retry(self.0.borrow_mut().error.insert(error).message.clone())
    }

    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        _: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        let Hub { scheduler, cut, .. } = &mut *self.0.borrow_mut();
        let answers =
            if cut.contains(&from) { Vec::new() } else { scheduler.hear(now, from, bytes) };
        answers
            .into_iter()
            .filter(|(to, _)| !cut.contains(to))
            .map(|(to, answer)| (to, answer.encode()))
            .collect()
    }

    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        if channel == Channel::Scheduler {
            return MessageInfo { kind: "Scheduler".into(), ..MessageInfo::default() };
        }
        let info = RawDialect.message(from, to, channel, bytes);
        if info.kind == "Part" {
            let snapshots = &mut self.0.borrow_mut().snapshots;
            snapshots.retain(|(region, receiver, _)| (*region, *receiver) != (info.region, to));
            snapshots.insert((info.region, to, from));
        }
        info
    }
}
