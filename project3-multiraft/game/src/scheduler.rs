//! The scheduler of a game: the real one of stage 3C, or the scripted one of the tests of 3B.
//!
//! Both learn the regions from heartbeats, and carry out the player's orders step by step. Only the real
//! one has plans of its own, and it makes them only while a move calls [`Scheduler::decide`].

use std::collections::{BTreeSet, VecDeque};

use multiraft::scheduler::{Change, Cluster, Config, Policy, Step};
use multiraft_suite::harness::store::messages::{FromScheduler, ToScheduler};
use multiraft_suite::harness::store::pd::{Goal, Pd, boundary};
use prost::Message as _;
use proto::metapb::{self, Peer, Region, RegionEpoch};
use proto::pdpb;
use sim::cluster::protocol::{Micros, NodeId};

/// After this time in milliseconds, the peers of a silent store are replaced. A real cluster waits for
/// half an hour.
pub(crate) const DOWN_TIME: u64 = 4_000;

/// An order of the player.
pub(crate) enum Order {
    Move(NodeId, NodeId),
    Lead(NodeId),
    Split(String),
}

/// The steps for one region.
#[derive(Clone)]
pub(crate) struct Plan {
    pub region: u64,
    pub why: String,
    pub steps: Vec<String>,
    /// The place of the current step.
    pub at: usize,
}

pub(crate) enum Scheduler {
    /// It follows one plan at a time: the goals that it has not got yet, for the region with this key.
    Scripted(Box<Pd>, Option<(Plan, Vec<u8>, VecDeque<Goal>)>),
    /// With the splits that the player waits for.
    Real(Box<Cluster>, BTreeSet<String>),
}

fn header() -> pdpb::RequestHeader {
    pdpb::RequestHeader { cluster_id: 1, ..Default::default() }
}

fn store(id: NodeId) -> metapb::Store {
    metapb::Store { id, address: format!("s{id}"), ..Default::default() }
}

fn words(step: &Step) -> String {
    match step {
        Step::AddLearner { store, .. } => format!("add a learner on s{store}"),
        Step::AddPeer { store, .. } => format!("add a voter on s{store}"),
        Step::PromoteLearner { store, .. } => format!("promote s{store}"),
        Step::TransferLeader { to } => format!("hand over to s{to}"),
        Step::RemovePeer { store } => format!("remove s{store}"),
    }
}

impl Scheduler {
    pub fn scripted() -> Self {
        Scheduler::Scripted(Box::new(Pd::new()), None)
    }

    pub fn real() -> Self {
        let config = Config {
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
        };
        let mut cluster =
            Cluster::open(config, [], 1, 0).expect("nothing is saved, so nothing is corrupt");
        // The first heartbeats replace this region.
        let peers = vec![Peer { id: 1, store_id: 1, ..Default::default() }];
        let region = Some(Region {
            id: 1,
            region_epoch: Some(RegionEpoch::default()),
            peers,
            ..Default::default()
        });
        cluster.bootstrap(
            pdpb::BootstrapRequest { header: Some(header()), store: Some(store(1)), region },
            0,
        );
        Scheduler::Real(Box::new(cluster), BTreeSet::new())
    }

    pub fn is_real(&self) -> bool {
        matches!(self, Scheduler::Real(..))
    }

    /// Handles a store's message, and returns the messages for all stores.
    pub fn hear(
        &mut self,
        now: Micros,
        from: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, FromScheduler)> {
        let (cluster, mut answers) = match self {
            Scheduler::Scripted(pd, _) => {
                return pd.hear(now, bytes).into_iter().map(|answer| (from, answer)).collect();
            }
            Scheduler::Real(cluster, _) => (cluster, Vec::new()),
        };
        match ToScheduler::decode(bytes) {
            Some(ToScheduler::Region(bytes)) => {
                let report = pdpb::RegionHeartbeatRequest::decode(&bytes[..]).unwrap_or_default();
                // A stale report is refused, and has no other effect.
                let _ = cluster.region_heartbeat(
                    pdpb::RegionHeartbeatRequest { header: Some(header()), ..report },
                    now / 1_000,
                );
            }
            Some(ToScheduler::AskSplit(bytes)) => {
                let ask = pdpb::AskBatchSplitRequest::decode(&bytes[..]).unwrap_or_default();
                let asked = ask.region.clone().unwrap_or_default().encode_to_vec();
                let ids = cluster
                    .ask_batch_split(&pdpb::AskBatchSplitRequest { header: Some(header()), ..ask });
                answers.push((from, FromScheduler::SplitIds { asked, ids: ids.encode_to_vec() }));
            }
            Some(ToScheduler::ReportSplit(bytes)) => {
                let report = pdpb::ReportBatchSplitRequest::decode(&bytes[..]).unwrap_or_default();
                cluster.report_batch_split(pdpb::ReportBatchSplitRequest {
                    header: Some(header()),
                    ..report
                });
            }
            None => {}
        }
        for order in cluster.take_outbox().orders {
            answers.push((
                order.target_peer.unwrap_or_default().store_id,
                FromScheduler::Operator(order.encode_to_vec()),
            ));
        }
        answers
    }

    /// Hears that these stores are alive, and goes on with the player's orders.
    pub fn step(&mut self, now: Micros, alive: &[NodeId]) {
        match self {
            Scheduler::Scripted(pd, current) => {
                let Some((plan, key, goals)) = current.as_mut().filter(|_| pd.is_content()) else {
                    return;
                };
                // A learner gets its vote only when it has the data.
                if matches!(goals.front(), Some(Goal::Add(store)) if pd.pending(key).contains(store))
                {
                    return;
                }
                plan.at = plan.steps.len() - goals.len();
                match goals.pop_front() {
                    Some(goal) => pd.add_goal(key, goal),
                    None => *current = None,
                }
            }
            Scheduler::Real(cluster, splits) => {
                for id in alive.iter().copied() {
                    if cluster.stores().all(|known| known.id() != id) {
                        cluster.put_store(
                            pdpb::PutStoreRequest {
                                header: Some(header()),
                                store: Some(store(id)),
                            },
                            now / 1_000,
                        );
                    }
                    let stats = Some(pdpb::StoreStats { store_id: id, ..Default::default() });
                    cluster.store_heartbeat(
                        pdpb::StoreHeartbeatRequest {
                            header: Some(header()),
                            stats,
                            ..Default::default()
                        },
                        now / 1_000,
                    );
                }
                splits.retain(|key| {
                    let start = boundary(key.as_bytes());
                    cluster.regions().find(&start).is_none_or(|info| info.region.start_key != start)
                });
                let split_keys = splits.iter().map(|key| boundary(key.as_bytes()).into()).collect();
                cluster.order_splits(&pdpb::SplitRegionsRequest {
                    header: Some(header()),
                    split_keys,
                    ..Default::default()
                });
            }
        }
    }

    /// Lets the real scheduler look for work.
    pub fn decide(&mut self, now: Micros) {
        if let Scheduler::Real(cluster, _) = self {
            cluster.tick(now / 1_000);
        }
    }

    /// Returns the region with this encoded key, and the store of its leader.
    pub fn find(&self, key: &[u8]) -> Option<(Region, NodeId)> {
        match self {
            Scheduler::Scripted(pd, _) => {
                pd.find(key).map(|(region, leader)| (region.clone(), leader.store_id))
            }
            Scheduler::Real(cluster, _) => {
                let info = cluster.regions().find(key)?;
                Some((info.region.clone(), info.leader?.store_id))
            }
        }
    }

    /// Starts a plan for a region that has this encoded key. Returns the scheduler's refusal.
    pub fn order(
        &mut self,
        now: Micros,
        region: u64,
        key: Vec<u8>,
        order: Order,
    ) -> Result<(), &'static str> {
        let change = match (&mut *self, order) {
            (Scheduler::Scripted(_, Some(_)), _) => return Err("it follows one order at a time"),
            (Scheduler::Scripted(_, current), order) => {
                let steps = match order {
                    Order::Move(from, to) => vec![
                        (words(&Step::AddLearner { store: to, peer: 0 }), Goal::AddLearner(to)),
                        (words(&Step::PromoteLearner { store: to, peer: 0 }), Goal::Add(to)),
                        (words(&Step::RemovePeer { store: from }), Goal::Remove(from)),
                    ],
                    Order::Lead(to) => vec![(words(&Step::TransferLeader { to }), Goal::Lead(to))],
                    Order::Split(at) => {
                        vec![(format!("split at {at}"), Goal::Split(at.into_bytes()))]
                    }
                };
                let (steps, goals) = steps.into_iter().unzip();
                *current = Some((Plan { region, why: "admin".into(), steps, at: 0 }, key, goals));
                return Ok(());
            }
            (Scheduler::Real(_, splits), Order::Split(at)) => {
                splits.insert(at);
                return Ok(());
            }
            (_, Order::Move(from, to)) => Change::Move { from, to },
            (_, Order::Lead(to)) => Change::Transfer { to },
        };
        let Scheduler::Real(cluster, _) = self else { return Ok(()) };
        cluster.admin(region, vec![change], now / 1_000)
    }

    /// Returns the plans that are under way. It calls no hole. A split that waits has the region 0.
    pub fn plans(&self) -> Vec<Plan> {
        match self {
            Scheduler::Scripted(_, current) => {
                current.iter().map(|(plan, ..)| plan.clone()).collect()
            }
            Scheduler::Real(cluster, splits) => {
                let operators = cluster.operators().running().map(|operator| Plan {
                    region: operator.region,
                    why: operator.why.into(),
                    steps: operator.steps.iter().map(words).collect(),
                    at: operator.at,
                });
                let split = |key| Plan {
                    region: 0,
                    why: "admin".into(),
                    steps: vec![format!("split at {key}")],
                    at: 0,
                };
                operators.chain(splits.iter().map(split)).collect()
            }
        }
    }
}
