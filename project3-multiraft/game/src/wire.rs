//! The world's way to the game's client and to its scheduler.
//!
//! The world moves bytes, and asks a [`Dialect`] what they mean. [`Wire`] is the dialect of the raw
//! API with three additions. A request names the region in the client's map, a message for the
//! scheduler reaches the game's own, and each snapshot is noted for the board.
//!
//! The world owns the wire, so the game shares a [`Hub`] with it. No borrow of the hub may last
//! while the world runs.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use prost::Message as _;
use proto::errorpb;
use proto::kvrpcpb::{RawGetRequest, RawGetResponse, RawPutResponse};
use raftkv_harness::dialect::RawDialect;
use sim::cluster::dialect::{Answer, Dialect, MessageInfo};
use sim::cluster::protocol::{Channel, Micros, NodeId};
use sim::history::Op;

use crate::client::Client;
use crate::scheduler::Scheduler;
use crate::stores::Place;

/// The kind that [`RawDialect`] gives to a message with a part of a snapshot.
const SNAPSHOT_PART: &str = "Part";

/// The state that a game shares with its world.
pub(crate) struct Hub {
    pub scheduler: Scheduler,
    pub client: Client,
    /// The stores that are cut off from the others and from the scheduler. The client still reaches
    /// them.
    pub cut: BTreeSet<NodeId>,
    /// The store that has sent the last snapshot to each place.
    pub snapshot_senders: BTreeMap<Place, NodeId>,
}

pub(crate) struct Wire {
    pub hub: Rc<RefCell<Hub>>,
}

impl Hub {
    pub fn new(scheduler: Scheduler) -> Self {
        Hub {
            scheduler,
            client: Client::default(),
            cut: BTreeSet::new(),
            snapshot_senders: BTreeMap::new(),
        }
    }

    /// Returns the store that the client asks for an encoded key.
    pub fn route(&mut self, key: &[u8]) -> Option<NodeId> {
        self.client.route(key, &self.scheduler)
    }
}

impl Dialect for Wire {
    fn request(&mut self, client: u64, op: &Op, to: NodeId) -> (String, Vec<u8>) {
        let (method, mut bytes) = RawDialect.request(client, op, to);
        let mut hub = self.hub.borrow_mut();
        hub.client.error = None;
        if let Some(context) = hub.client.context(op.key().unwrap_or_default(), to) {
            // Every request has its context in field 1, and the last occurrence of a field counts.
            let only_context = RawGetRequest { context: Some(context), ..Default::default() };
            bytes.extend(only_context.encode_to_vec());
        }
        (method, bytes)
    }

    fn answer(&mut self, client: u64, op: &Op, from: NodeId, response: &[u8]) -> Answer {
        let Some(error) = region_error(op, response) else {
            return RawDialect.answer(client, op, from, response);
        };
        let message = error.message.clone();
        self.hub.borrow_mut().client.error = Some(error);
        Answer::Retry(message)
    }

    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        _to: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        let mut hub = self.hub.borrow_mut();
        if hub.cut.contains(&from) {
            return Vec::new();
        }
        let mut letters = hub.scheduler.hear(now, from, bytes);
        letters.retain(|letter| !hub.cut.contains(&letter.to));
        letters.into_iter().map(|letter| (letter.to, letter.message.encode())).collect()
    }

    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        if channel == Channel::Scheduler {
            return MessageInfo { kind: "Scheduler".into(), ..MessageInfo::default() };
        }
        let info = RawDialect.message(from, to, channel, bytes);
        if info.kind == SNAPSHOT_PART {
            let receiver = Place { region: info.region, store: to };
            self.hub.borrow_mut().snapshot_senders.insert(receiver, from);
        }
        info
    }
}

/// Returns the region error in a response. The client sends only reads and puts.
fn region_error(op: &Op, response: &[u8]) -> Option<errorpb::Error> {
    match op {
        Op::Get(_) => RawGetResponse::decode(response).ok()?.region_error,
        _ => RawPutResponse::decode(response).ok()?.region_error,
    }
}
