//! The real scheduler as a node of the simulated world.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use multiraft::scheduler::{Change, Cluster, Config, Millis, RegionInfo};
use multiraft_harness::store::config::first_region;
use multiraft_harness::store::messages::{FromScheduler, ToScheduler};
use prost::Message as _;
use proto::metapb::{self, Store};
use proto::pdpb::{
    AskBatchSplitRequest, BootstrapRequest, ChangePeer, PutClusterConfigRequest, PutStoreRequest,
    RegionHeartbeatRequest, ReportBatchSplitRequest, RequestHeader, SplitRegionsRequest,
    StoreHeartbeatRequest, StoreStats,
};
use raftkv_harness::dialect::RawDialect;
use sim::cluster::dialect::{Answer, Dialect, MessageInfo};
use sim::cluster::protocol::{Channel, Micros, NodeId};
use sim::cluster::setup::MS;
use sim::history::Op;

const HEADER: Option<RequestHeader> = Some(RequestHeader { cluster_id: 1, sender_id: 0 });
const TICK_INTERVAL: Millis = 1_000;

/// A command of an administrator.
pub enum Command {
    Change { region: u64, change: Change },
    Split(Vec<u8>),
    Copies(u32),
}

/// An order that changes the members of a region, with the report that it was made from.
pub struct Order {
    pub change: ChangePeer,
    pub report: RegionInfo,
}

pub struct Scheduler {
    pub cluster: Cluster,
    /// The stores that run. Their own heartbeats come from the server, which is not simulated.
    pub running: BTreeSet<NodeId>,
    /// The commands that wait for the next report of any region, because the world lets the
    /// scheduler send only then. So no order waits between its decision and its departure.
    pub commands: Vec<Command>,
    /// The orders that were sent, until the test takes them.
    pub sent: Vec<Order>,
    next_tick: Millis,
}

fn store(id: NodeId) -> Store {
    Store { id, address: format!("s{id}:1"), ..Default::default() }
}

impl Scheduler {
    /// Creates a scheduler whose first region is on store 1.
    pub fn new(config: Config, stores: &[NodeId]) -> Scheduler {
        let mut cluster = Cluster::open(config, [], 1, 0).expect("there is no saved data");
        let region = Some(first_region(1));
        cluster.bootstrap(BootstrapRequest { header: HEADER, store: Some(store(1)), region }, 0);
        for &id in stores {
            cluster.put_store(PutStoreRequest { header: HEADER, store: Some(store(id)) }, 0);
        }
        let running = stores.iter().copied().collect();
        Scheduler { cluster, running, commands: Vec::new(), sent: Vec::new(), next_tick: 0 }
    }

    /// Adds a new store to the cluster.
    pub fn announce(&mut self, id: NodeId, now: Millis) {
        self.cluster.put_store(PutStoreRequest { header: HEADER, store: Some(store(id)) }, now);
        self.running.insert(id);
    }

    /// Returns true if a store was removed for good.
    pub fn is_buried(&self, id: NodeId) -> bool {
        self.cluster.stores().any(|store| store.id() == id && store.is_tombstone())
    }

    /// Handles a store's message, and returns the direct answer.
    fn hear(&mut self, message: ToScheduler, now: Millis) -> Option<FromScheduler> {
        match message {
            ToScheduler::Region(bytes) => {
                let beat = RegionHeartbeatRequest::decode(&bytes[..]).ok()?;
                let beat = RegionHeartbeatRequest { header: HEADER, ..beat };
                // A report may be stale.
                let _ = self.cluster.region_heartbeat(beat, now);
                None
            }
            ToScheduler::AskSplit(bytes) => {
                let ask = AskBatchSplitRequest::decode(&bytes[..]).ok()?;
                let asked = ask.region.as_ref()?.encode_to_vec();
                let ids =
                    self.cluster.ask_batch_split(&AskBatchSplitRequest { header: HEADER, ..ask });
                Some(FromScheduler::SplitIds { asked, ids: ids.encode_to_vec() })
            }
            ToScheduler::ReportSplit(bytes) => {
                let split = ReportBatchSplitRequest::decode(&bytes[..]).ok()?;
                self.cluster
                    .report_batch_split(ReportBatchSplitRequest { header: HEADER, ..split });
                None
            }
        }
    }

    fn carry_out(&mut self, command: Command, now: Millis) {
        match command {
            // A refusal is as good as an operator. The test judges only the orders.
            Command::Change { region, change } => {
                let _ = self.cluster.admin(region, vec![change], now);
            }
            Command::Split(key) => {
                let split_keys = vec![key.into()];
                let split =
                    SplitRegionsRequest { header: HEADER, split_keys, ..Default::default() };
                self.cluster.order_splits(&split);
            }
            Command::Copies(max_peer_count) => {
                let cluster = Some(metapb::Cluster { id: 1, max_peer_count });
                self.cluster
                    .put_cluster_config(&PutClusterConfigRequest { header: HEADER, cluster });
            }
        }
    }

    fn tick(&mut self, now: Millis) {
        for &store_id in &self.running {
            let stats = Some(StoreStats { store_id, ..Default::default() });
            let beat = StoreHeartbeatRequest { header: HEADER, stats, store_report: None };
            self.cluster.store_heartbeat(beat, now);
        }
        self.cluster.tick(now);
        self.cluster.check_invariants();
    }

    /// Does the work that is due, and returns the orders with their receivers.
    fn orders(&mut self, now: Millis) -> Vec<(NodeId, FromScheduler)> {
        for command in std::mem::take(&mut self.commands) {
            self.carry_out(command, now);
        }
        if now >= self.next_tick {
            self.next_tick = now + TICK_INTERVAL;
            self.tick(now);
        }
        let mut orders = Vec::new();
        for order in self.cluster.take_outbox().orders {
            let Some(leader) = order.target_peer else { continue };
            orders.push((leader.store_id, FromScheduler::Operator(order.encode_to_vec())));
            let report = self.cluster.regions().get(order.region_id).cloned();
            self.sent.extend(
                order.change_peer.zip(report).map(|(change, report)| Order { change, report }),
            );
        }
        orders
    }
}

/// Connects the scheduler to a world that has no clients.
pub struct Connected(pub Rc<RefCell<Scheduler>>);

impl Dialect for Connected {
    fn request(&mut self, client: u64, op: &Op, to: NodeId) -> (String, Vec<u8>) {
        RawDialect.request(client, op, to)
    }

    fn answer(&mut self, client: u64, op: &Op, from: NodeId, response: &[u8]) -> Answer {
        RawDialect.answer(client, op, from, response)
    }

    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        _: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        let mut scheduler = self.0.borrow_mut();
        let message = ToScheduler::decode(bytes).expect("a store has sent it");
        let answer = scheduler.hear(message, now / MS).map(|answer| (from, answer));
        let messages = answer.into_iter().chain(scheduler.orders(now / MS));
        messages.map(|(to, message)| (to, message.encode())).collect()
    }

    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        if channel == Channel::Scheduler {
            return MessageInfo { kind: "Scheduler".into(), ..MessageInfo::default() };
        }
        RawDialect.message(from, to, channel, bytes)
    }
}
