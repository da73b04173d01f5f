//! Simulated stores. They send heartbeats and follow the orders that a real group could follow.
//!
//! An order that no real group could survive ends the test. Examples are the removal of the leader,
//! a second peer on one store, or a group without a live majority. So the tests check that
//! operators add before they remove, without prescribing the steps.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::ConfChangeType;
use proto::metapb::PeerRole;
use proto::pdpb::RegionHeartbeatResponse;
use sim::failure::{Failure, Outcome};

use super::world::{Pd, Shape};
use crate::harness::notation;

/// A cluster of simulated stores.
pub struct Fake {
    /// The regions, by id.
    pub regions: BTreeMap<u64, Shape>,
    /// The live stores, which send heartbeats.
    pub alive: BTreeSet<u64>,
    /// The stores that are being emptied. Each stops when it has no peers left.
    pub leaving: BTreeSet<u64>,
    /// The stores on which new peers never catch up.
    pub stuck: BTreeSet<u64>,
    /// The number of peers that were added to all regions.
    pub added: u64,
    changed: BTreeSet<u64>,
    fresh: BTreeSet<u64>,
}

impl Fake {
    /// Creates the stores 1 to `stores` with these regions. No region has reported yet.
    pub fn new(stores: u64, regions: impl IntoIterator<Item = Shape>) -> Self {
        let regions: BTreeMap<u64, Shape> = regions.into_iter().map(|r| (r.id, r)).collect();
        Fake {
            changed: regions.keys().copied().collect(),
            regions,
            alive: (1..=stores).collect(),
            leaving: BTreeSet::new(),
            stuck: BTreeSet::new(),
            added: 0,
            fresh: BTreeSet::new(),
        }
    }

    /// Kills a store. Each region that it led gets another leader.
    pub(crate) fn kill(&mut self, store: u64) {
        self.alive.remove(&store);
        for shape in self.regions.values_mut() {
            if shape.leader_store() != store {
                continue;
            }
            let heir = shape
                .peers
                .iter()
                .find(|peer| self.alive.contains(&peer.store_id) && peer.role() == PeerRole::Voter);
            if let Some(heir) = heir {
                shape.leader = heir.store_id;
                shape.term += 1;
                self.changed.insert(shape.id);
            }
        }
    }

    /// Lets all regions report again, as real leaders do every two seconds.
    pub(crate) fn report_all(&mut self) {
        self.changed.extend(self.regions.keys());
    }

    /// Simulates one second: changed regions report, the scheduler ticks, and its orders are
    /// followed. Returns the number of orders.
    ///
    /// # Errors
    /// An order or an answer breaks a rule.
    pub fn second(&mut self, pd: &mut Pd) -> Outcome<usize> {
        // The peers that were added in the last second have got their snapshots.
        for id in std::mem::take(&mut self.fresh) {
            if let Some(shape) = self.regions.get_mut(&id) {
                let before = shape.pending.len();
                shape.pending.retain(|s| self.stuck.contains(s) || !self.alive.contains(s));
                if shape.pending.len() < before {
                    self.changed.insert(id);
                } else {
                    self.fresh.insert(id);
                }
            }
        }
        let changed = std::mem::take(&mut self.changed);
        let reporting = changed.iter().map(|id| &self.regions[id]);
        let reporting = reporting.filter(|shape| self.alive.contains(&shape.leader_store()));
        if let Some(overview) = &mut pd.overview {
            reporting.clone().for_each(|shape| overview.report(shape));
        }
        let beats = reporting.map(Shape::beat).collect();
        if let Some(error) = pd.beats(beats)?.into_iter().flatten().next() {
            return Err(Failure::broke(
                "the newest report of a region was refused",
                "the leader has reported its latest change",
                error.message,
            ));
        }
        let stopped = |store: &u64| {
            self.leaving.contains(store)
                && !self.regions.values().any(|shape| shape.peer_on(*store).is_some())
        };
        let alive: Vec<u64> = self.alive.iter().copied().filter(|store| !stopped(store)).collect();
        pd.store_beats(&alive)?;
        pd.wait(1000)?;
        let orders = pd.take_orders();
        let count = orders.len();
        for order in orders {
            self.follow(&order)?;
        }
        Ok(count)
    }

    /// Simulates up to `most` seconds, until `calm` seconds in a row bring no order.
    ///
    /// # Errors
    /// A rule is broken, or the cluster never comes to rest.
    pub(crate) fn settle(&mut self, pd: &mut Pd, calm: u32, most: u32) -> Outcome<u32> {
        let mut quiet = 0;
        for second in 0..most {
            quiet = if self.second(pd)? == 0 { quiet + 1 } else { 0 };
            if quiet == calm {
                return Ok(second);
            }
        }
        Err(Failure::broke(
            "the cluster never comes to rest",
            format!("for {most} s, the only changes were those that the scheduler ordered"),
            format!("there were never {calm} s without an order"),
        ))
    }

    /// Lets a leader follow an order, if the order is for this leader and epoch.
    ///
    /// # Errors
    /// The order breaks a rule.
    pub fn follow(&mut self, order: &RegionHeartbeatResponse) -> Outcome {
        let Some(shape) = self.regions.get_mut(&order.region_id) else { return Ok(()) };
        let leader = shape.peer_on(shape.leader_store());
        if order.region_epoch != shape.region().region_epoch
            || order.target_peer != leader
            || !self.alive.contains(&shape.leader_store())
        {
            return Ok(());
        }
        let before = (shape.conf_ver, shape.leader);
        obey(shape, order, &self.alive)?;
        if before == (shape.conf_ver, shape.leader) {
            return Ok(());
        }
        self.changed.insert(shape.id);
        if !shape.pending.is_empty() {
            self.added +=
                u64::from(shape.peers.last().is_some_and(|p| shape.pending.contains(&p.store_id)));
            self.fresh.insert(shape.id);
        }
        Ok(())
    }

    /// Returns the number of peers of each store, including empty ones.
    pub(crate) fn peers(&self, stores: u64) -> BTreeMap<u64, usize> {
        let mut all: BTreeMap<u64, usize> = (1..=stores).map(|store| (store, 0)).collect();
        for peer in self.regions.values().flat_map(|shape| &shape.peers) {
            *all.entry(peer.store_id).or_default() += 1;
        }
        all
    }

    /// Returns the number of leaders of each store.
    pub fn leaders(&self, stores: u64) -> BTreeMap<u64, usize> {
        let mut all: BTreeMap<u64, usize> = (1..=stores).map(|store| (store, 0)).collect();
        for shape in self.regions.values() {
            *all.entry(shape.leader_store()).or_default() += 1;
        }
        all
    }
}

/// Applies an order to a region. A new peer is pending at first.
///
/// # Errors
/// No real group could survive the order.
pub(crate) fn obey(
    shape: &mut Shape,
    order: &RegionHeartbeatResponse,
    alive: &BTreeSet<u64>,
) -> Outcome {
    let deadly = |what: &str, shape: &Shape| {
        Err(Failure::broke(
            what,
            format!("the region: {shape}"),
            format!("the order: {}", notation::order(order)),
        ))
    };
    if let Some(transfer) = &order.transfer_leader {
        let to = transfer.peer.unwrap_or_default();
        let heir = shape.peers.contains(&to) && to.role() == PeerRole::Voter;
        if !heir {
            return deadly("a transfer was ordered to a peer that cannot lead", shape);
        }
        if alive.contains(&to.store_id) && !shape.pending.contains(&to.store_id) {
            shape.leader = to.store_id;
            shape.term += 1;
        }
        return Ok(());
    }
    let Some(change) = &order.change_peer else { return Ok(()) };
    let peer = change.peer.unwrap_or_default();
    let known = shape.peer_on(peer.store_id);
    if known.is_some_and(|known| known.id != peer.id) {
        return deadly("a second peer of the region was ordered on one store", shape);
    }
    shape.leader = shape.leader_store();
    match change.change_type() {
        ConfChangeType::RemoveNode => {
            if peer.store_id == shape.leader_store() {
                return deadly("the removal of the leader was ordered", shape);
            }
            if known.is_none() {
                return Ok(());
            }
            shape.peers.retain(|old| old.id != peer.id);
            shape.pending.retain(|store| *store != peer.store_id);
        }
        kind => {
            let learner = kind == ConfChangeType::AddLearnerNode;
            let role = if learner { PeerRole::Learner } else { PeerRole::Voter };
            match shape.peers.iter_mut().find(|old| old.id == peer.id) {
                Some(old) if old.role() == role => return Ok(()),
                Some(old) => old.set_role(role),
                None => {
                    shape.peers.push(proto::metapb::Peer { role: role.into(), ..peer });
                    shape.pending.push(peer.store_id);
                }
            }
        }
    }
    shape.conf_ver += 1;
    let voters = shape.peers.iter().filter(|peer| peer.role() == PeerRole::Voter);
    let fit = |store: u64| alive.contains(&store) && !shape.pending.contains(&store);
    let (all, up) =
        voters.fold((0, 0), |(all, up), peer| (all + 1, up + usize::from(fit(peer.store_id))));
    if up * 2 <= all {
        return deadly(
            "the order leaves the group without a live majority that has the data",
            shape,
        );
    }
    Ok(())
}
