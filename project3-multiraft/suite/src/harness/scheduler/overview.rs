//! The cluster as a test has shown it to the scheduler. A failure lists it, because a choice may
//! depend on any store and any region, also on those that only fill a store.

use std::collections::BTreeMap;

use prost::Message;
use proto::pdpb::{PutStoreRequest, RegionHeartbeatResponse, StoreHeartbeatRequest};

use super::protocol::{Input, Now};
use super::shape::Shape;
use super::world::TAIL;
use crate::harness::notation;

/// The number of orders that a failure lists.
const ORDERS: usize = 12;

/// The facts about a store that do not follow from the regions.
#[derive(Default)]
struct Store {
    /// The uptime of its last message.
    heard: u64,
    is_busy: bool,
    is_leaving: bool,
}

/// The stores, the last reports of the regions, and the scheduler's orders.
#[derive(Default)]
pub(super) struct Overview {
    stores: BTreeMap<u64, Store>,
    regions: BTreeMap<u64, Shape>,
    /// The orders so far, without repetitions.
    orders: Vec<String>,
}

impl Overview {
    /// Records an input. Returns the lines for a failure if the input asks for a decision.
    pub fn input(&mut self, input: &Input) -> Option<Vec<String>> {
        match input {
            Input::Tick(now) | Input::Admin(_, _, now) => return Some(self.lines(*now)),
            Input::Calls(calls, now) => {
                for (method, request) in calls {
                    self.call(method, request, *now);
                }
            }
            Input::RemoveStore(store, _) => {
                self.stores.entry(*store).or_default().is_leaving = true;
            }
            // After a restart, all silence counts from the start.
            Input::Open { .. } => {
                for store in self.stores.values_mut() {
                    (store.heard, store.is_busy) = (0, false);
                }
            }
            Input::Look(..) | Input::Advance { .. } => {}
        }
        None
    }

    /// Records a call, if it is a message from a store.
    fn call(&mut self, method: &str, request: &[u8], now: Now) {
        let (id, is_busy) = match method {
            // Tests bootstrap with store 1.
            "Bootstrap" => (1, false),
            "PutStore" => {
                let store = PutStoreRequest::decode(request).unwrap_or_default().store;
                (store.unwrap_or_default().id, false)
            }
            "StoreHeartbeat" => {
                let beat = StoreHeartbeatRequest::decode(request).unwrap_or_default();
                beat.stats.map_or((0, false), |stats| (stats.store_id, stats.is_busy))
            }
            _ => return,
        };
        let store = self.stores.entry(id).or_default();
        (store.heard, store.is_busy) = (now.uptime, is_busy);
    }

    /// Records an accepted report, which replaces the regions that it overlaps.
    pub fn report(&mut self, shape: &Shape) {
        let is_before = |a: &Shape, b: &Shape| !a.end.is_empty() && a.end <= b.start;
        self.regions.retain(|_, old| is_before(old, shape) || is_before(shape, old));
        self.regions.insert(shape.id, shape.clone());
    }

    /// Records an order, unless it only splits off the tail.
    pub fn order(&mut self, order: &RegionHeartbeatResponse) {
        if order.split_region.is_some() {
            return;
        }
        // The stores identify the peers, so their long ids are left out.
        let text = notation::order(order);
        let words: Vec<&str> =
            text.split(' ').filter(|word| word.parse::<u64>().is_err()).collect();
        let order = words.join(" ").replace("to on", "to");
        if !self.orders.contains(&order) {
            self.orders.push(order);
        }
    }

    /// Returns one line for each store and each region, and one for the last orders.
    fn lines(&self, now: Now) -> Vec<String> {
        let mut lines = vec!["the cluster at the scheduler's last decision:".to_owned()];
        lines.extend(self.stores.iter().map(|(id, store)| self.store_line(*id, store, now)));
        lines.extend(self.regions.values().map(region_line));
        let last = &self.orders[self.orders.len().saturating_sub(ORDERS)..];
        if !last.is_empty() {
            lines.push(format!("earlier orders: {}", last.join("; ")));
        }
        lines
    }

    fn store_line(&self, id: u64, store: &Store, now: Now) -> String {
        let here = || self.regions.values().filter(|shape| shape.peer_on(id).is_some());
        let size: u64 = here().map(|shape| shape.size).sum();
        let leaders = here().filter(|shape| shape.leader_store() == id).count();
        let mut parts =
            vec![format!("s{id}: size {size}, peers {}, leaders {leaders}", here().count())];
        let silent = now.uptime.saturating_sub(store.heard) / 1000;
        // A few ticks without a heartbeat make no difference.
        parts.extend((silent >= 20).then(|| format!("silent for {silent} s")));
        parts.extend(store.is_busy.then(|| "busy".to_owned()));
        parts.extend(store.is_leaving.then(|| "leaving".to_owned()));
        parts.join(", ")
    }
}

fn region_line(shape: &Shape) -> String {
    let tail = if shape.id == TAIL { " (the tail)" } else { "" };
    format!("r{}{tail}: size {}, on {}", shape.id, shape.size, shape.members())
}
