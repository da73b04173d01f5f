//! The proposal that a tick has led to. The protocol shows only orders, so the region obeys them
//! until its operator ends.

use std::fmt;

use proto::eraftpb::ConfChangeType;
use proto::metapb::PeerRole;
use proto::pdpb::{GetOperatorRequest, RegionHeartbeatResponse};
use sim::failure::Outcome;

use super::Scene;
use crate::harness::scheduler::protocol::HISTORY;
use crate::harness::scheduler::world::{Pd, Shape};

/// The number of orders that a region obeys. No proposal for a small region needs more.
const MAX_ORDERS: usize = 16;

/// The result of a tick.
pub(crate) enum Decision {
    Nothing,
    /// An operator has started, and ended before its first order.
    Impossible,
    /// An operator of this kind has changed a region.
    Change {
        kind: String,
        before: Box<Shape>,
        after: Box<Shape>,
    },
}

impl Decision {
    /// Lets the scheduler tick once. Follows the first operator that starts for one of `regions`.
    pub(crate) fn of_tick(pd: &mut Pd, scene: &Scene, regions: &[Shape]) -> Outcome<Decision> {
        scene.open(pd)?;
        pd.wait(0)?;
        let is_ordered =
            |region: &&Shape| pd.orders.iter().any(|order| order.region_id == region.id);
        let Some(before) = regions.iter().find(is_ordered) else {
            let ends: Vec<i32> = pd.inspect(HISTORY, &())?;
            return Ok(if ends.is_empty() { Decision::Nothing } else { Decision::Impossible });
        };
        let kind = pd.call(GetOperatorRequest { region_id: before.id, ..Default::default() })?.kind;
        let mut after = before.clone().led_from(before.leader_store());
        for _ in 0..MAX_ORDERS {
            let order = pd.take_orders().into_iter().find(|order| order.region_id == after.id);
            let Some(order) = order else { break };
            obey(&mut after, &order);
            pd.report([&after])?;
        }
        let kind = String::from_utf8_lossy(&kind).into_owned();
        Ok(Decision::Change { kind, before: Box::new(before.clone()), after: Box::new(after) })
    }

    /// Returns the region before and after the change.
    pub(crate) fn change(&self) -> Option<(&Shape, &Shape)> {
        match self {
            Decision::Change { before, after, .. } => Some((before, after)),
            Decision::Nothing | Decision::Impossible => None,
        }
    }

    /// Returns true if the scheduler has proposed nothing.
    pub(crate) fn is_nothing(&self) -> bool {
        matches!(self, Decision::Nothing)
    }

    /// Returns the kind of the operator, as `GetOperator` names it.
    pub(crate) fn kind(&self) -> Option<&str> {
        match self {
            Decision::Change { kind, .. } => Some(kind),
            Decision::Nothing | Decision::Impossible => None,
        }
    }

    /// Returns the stores that have gained a peer.
    pub(crate) fn added(&self) -> Vec<u64> {
        self.change().map_or(Vec::new(), |(before, after)| only_in(after, before))
    }

    /// Returns the stores that have lost their peer.
    pub(crate) fn removed(&self) -> Vec<u64> {
        self.change().map_or(Vec::new(), |(before, after)| only_in(before, after))
    }
}

fn only_in(one: &Shape, other: &Shape) -> Vec<u64> {
    one.stores().filter(|&store| other.peer_on(store).is_none()).collect()
}

/// Applies an order, however unwise it is. A new peer catches up at once.
fn obey(region: &mut Shape, order: &RegionHeartbeatResponse) {
    if let Some(transfer) = &order.transfer_leader {
        region.leader = transfer.peer.unwrap_or_default().store_id;
        region.term += 1;
    }
    let Some(change) = &order.change_peer else { return };
    let mut peer = change.peer.unwrap_or_default();
    let role = match change.change_type() {
        ConfChangeType::AddNode => Some(PeerRole::Voter),
        ConfChangeType::AddLearnerNode => Some(PeerRole::Learner),
        ConfChangeType::RemoveNode => None,
    };
    region.peers.retain(|old| old.store_id != peer.store_id);
    region.pending.retain(|&store| store != peer.store_id);
    region.down.retain(|&store| store != peer.store_id);
    if let Some(role) = role {
        peer.set_role(role);
        region.peers.push(peer);
    }
    region.conf_ver += 1;
}

impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, before, after) = match self {
            Decision::Nothing => return write!(f, "no operator has started"),
            Decision::Impossible => {
                return write!(
                    f,
                    "an operator has ended at once: its change is impossible or void"
                );
            }
            Decision::Change { kind, before, after } => (kind, before, after),
        };
        let mut changes: Vec<String> =
            self.added().iter().map(|to| format!("adds s{to}")).collect();
        let learners = before.stores().filter(|&store| !before.votes_on(store));
        let promoted = learners.filter(|&store| after.votes_on(store));
        changes.extend(promoted.map(|store| format!("promotes s{store}")));
        if before.leader_store() != after.leader_store() {
            changes.push(format!("transfers to s{}", after.leader_store()));
        }
        changes.extend(self.removed().iter().map(|from| format!("removes s{from}")));
        write!(f, "an operator of the kind `{kind}` for r{} {}", before.id, changes.join(", "))
    }
}
