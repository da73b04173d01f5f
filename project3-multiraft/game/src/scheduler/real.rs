//! The scheduler of stage 3C, without its server.
//!
//! The stores of the simulator send only their regions' messages. So this file plays the rest of a
//! real cluster: it bootstraps, registers each store, and sends the stores' own heartbeats.

use std::collections::{BTreeMap, BTreeSet};

use multiraft::scheduler::{Change, Cluster, Config, Kind, Operator, Policy};
use multiraft_harness::store::messages::{FromScheduler, ToScheduler};
use multiraft_harness::store::pd::boundary;
use prost::Message as _;
use proto::metapb::{Peer, Region, RegionEpoch, Store};
use proto::pdpb;
use sim::cluster::protocol::{Micros, NodeId};
use sim::cluster::setup::MS;

use super::{Letter, Order, Plan, PlanKey, describe, describe_split, reasons};
use crate::client::Route;

/// After this time in milliseconds, the peers of a silent store are replaced. A real cluster waits
/// for half an hour.
const DOWN_TIME: u64 = 4_000;

const CLUSTER_ID: u64 = 1;

pub(crate) struct Real {
    /// Its clock counts milliseconds.
    cluster: Cluster,
    /// The keys at which the player has ordered a split that has not happened yet.
    splits: BTreeSet<String>,
    /// The reason of each of its own running plans, by the plan's region and start.
    reasons: BTreeMap<(u64, u64), String>,
}

impl Real {
    pub fn new() -> Self {
        let mut cluster = Cluster::open(config(), [], CLUSTER_ID, 0)
            .expect("nothing is saved, so nothing is corrupt");
        // The first heartbeats replace this region.
        let region = Region {
            id: 1,
            region_epoch: Some(RegionEpoch::default()),
            peers: vec![Peer { id: 1, store_id: 1, ..Default::default() }],
            ..Default::default()
        };
        let request = pdpb::BootstrapRequest {
            header: Some(header()),
            store: Some(store(1)),
            region: Some(region),
        };
        cluster.bootstrap(request, 0);
        Real { cluster, splits: BTreeSet::new(), reasons: BTreeMap::new() }
    }

    pub fn hear(&mut self, now: Micros, from: NodeId, bytes: &[u8]) -> Vec<Letter> {
        let mut letters = Vec::new();
        match ToScheduler::decode(bytes) {
            Some(ToScheduler::Region(report)) => self.hear_region(now, &report),
            Some(ToScheduler::AskSplit(question)) => {
                letters.push(Letter { to: from, message: self.allot_ids(&question) });
            }
            Some(ToScheduler::ReportSplit(report)) => self.hear_split(&report),
            None => {}
        }
        for order in self.cluster.take_outbox().orders {
            let to = order.target_peer.unwrap_or_default().store_id;
            letters.push(Letter { to, message: FromScheduler::Operator(order.encode_to_vec()) });
        }
        letters
    }

    fn hear_region(&mut self, now: Micros, bytes: &[u8]) {
        let mut report = pdpb::RegionHeartbeatRequest::decode(bytes).unwrap_or_default();
        report.header = Some(header());
        // A stale report is refused, and has no other effect.
        let _ = self.cluster.region_heartbeat(report, now / MS);
    }

    /// Answers a leader that wants to split with the ids of the new regions and peers.
    fn allot_ids(&mut self, bytes: &[u8]) -> FromScheduler {
        let mut question = pdpb::AskBatchSplitRequest::decode(bytes).unwrap_or_default();
        question.header = Some(header());
        let ids = self.cluster.ask_batch_split(&question);
        let asked = question.region.unwrap_or_default();
        FromScheduler::SplitIds { asked: asked.encode_to_vec(), ids: ids.encode_to_vec() }
    }

    fn hear_split(&mut self, bytes: &[u8]) {
        let mut report = pdpb::ReportBatchSplitRequest::decode(bytes).unwrap_or_default();
        report.header = Some(header());
        self.cluster.report_batch_split(report);
    }

    pub fn step(&mut self, now: Micros, alive: &[NodeId]) {
        for &id in alive {
            self.register(now, id);
            self.send_store_heartbeat(now, id);
        }
        self.repeat_splits();
    }

    /// Makes a store known, unless it is.
    fn register(&mut self, now: Micros, id: NodeId) {
        if self.cluster.stores().any(|known| known.id() == id) {
            return;
        }
        let request = pdpb::PutStoreRequest { header: Some(header()), store: Some(store(id)) };
        self.cluster.put_store(request, now / MS);
    }

    fn send_store_heartbeat(&mut self, now: Micros, id: NodeId) {
        let request = pdpb::StoreHeartbeatRequest {
            header: Some(header()),
            stats: Some(pdpb::StoreStats { store_id: id, ..Default::default() }),
            ..Default::default()
        };
        self.cluster.store_heartbeat(request, now / MS);
    }

    /// Orders each split again, until a region begins at its key. An order can be lost.
    fn repeat_splits(&mut self) {
        self.splits.retain(|key| !begins_region(&self.cluster, key));
        let request = pdpb::SplitRegionsRequest {
            header: Some(header()),
            split_keys: self.splits.iter().map(|key| boundary(key.as_bytes()).into()).collect(),
            ..Default::default()
        };
        self.cluster.order_splits(&request);
    }

    pub fn decide(&mut self, now: Micros) {
        self.cluster.tick(now / MS);
        // A reason is noted at once, because the plan changes the numbers that have caused it.
        let mut known = std::mem::take(&mut self.reasons);
        for plan in self.cluster.operators().running().filter(|plan| plan.kind != Kind::Admin) {
            let id = (plan.region, plan.started);
            let reason =
                known.remove(&id).unwrap_or_else(|| reasons::reason(&self.cluster, plan, now / MS));
            self.reasons.insert(id, reason);
        }
    }

    pub fn find(&self, key: &[u8]) -> Option<Route> {
        let info = self.cluster.regions().find(key)?;
        Some(Route { region: info.region.clone(), store: info.leader?.store_id })
    }

    pub fn order(
        &mut self,
        now: Micros,
        region: u64,
        order: Order,
    ) -> Result<PlanKey, &'static str> {
        let change = match order {
            Order::Move { from, to } => Change::Move { from, to },
            Order::Lead { to } => Change::Transfer { to },
            Order::Split { key } => {
                self.splits.insert(key);
                return Ok(None);
            }
        };
        self.cluster.admin(region, vec![change], now / MS)?;
        Ok(Some(region))
    }

    pub fn plans(&self) -> Vec<Plan> {
        let operators = self.cluster.operators().running().map(|operator| self.plan_of(operator));
        let splits = self.splits.iter().map(|key| Plan::ordered(None, vec![describe_split(key)]));
        operators.chain(splits).collect()
    }

    fn plan_of(&self, operator: &Operator) -> Plan {
        Plan {
            region: Some(operator.region),
            is_ordered: operator.kind == Kind::Admin,
            why: operator.why,
            reason: self.reasons.get(&(operator.region, operator.started)).cloned(),
            target: reasons::target(operator),
            steps: operator.steps.iter().map(describe).collect(),
            at: operator.at,
        }
    }
}

/// Returns settings under which repairs and balancing take seconds.
fn config() -> Config {
    Config {
        max_store_down_time: DOWN_TIME,
        disconnect_after: DOWN_TIME / 2,
        // Few plans at a time are easier to follow.
        leader_schedule_limit: 2,
        region_schedule_limit: 2,
        replica_schedule_limit: 3,
        store_limit: 600,
        region_schedule_policy: Policy::Count,
        leader_operator_timeout: 5_000,
        region_operator_timeout: 20_000,
        ..Config::default()
    }
}

fn header() -> pdpb::RequestHeader {
    pdpb::RequestHeader { cluster_id: CLUSTER_ID, ..Default::default() }
}

fn store(id: NodeId) -> Store {
    Store { id, address: format!("s{id}"), ..Default::default() }
}

fn begins_region(cluster: &Cluster, key: &str) -> bool {
    let start = boundary(key.as_bytes());
    cluster.regions().find(&start).is_some_and(|info| info.region.start_key == start)
}
