//! All operators: at most one running per region, and a history of those that ended.

use std::collections::{BTreeMap, VecDeque};

use super::Millis;
use super::config::Config;
use super::operator::{Influence, Operator, Status};
use super::proposal::Kind;
use super::region::RegionInfo;
use super::store::StoreInfo;

/// The number of ended operators that are kept.
pub const HISTORY: usize = 1000;

/// An operator that has ended.
#[derive(Debug, Clone)]
pub struct Ended {
    /// The operator in its final state.
    pub operator: Operator,
    /// The final status.
    pub status: Status,
    /// A human-readable reason.
    pub reason: &'static str,
    /// The scheduler's uptime when the operator ended.
    pub at: Millis,
}

/// The running operators and the history.
#[derive(Debug, Default)]
pub struct Operators {
    running: BTreeMap<u64, Operator>,
    history: VecDeque<Ended>,
    /// The number of ended operators by reason and status since the start, for the metrics.
    pub ended: BTreeMap<(&'static str, &'static str), u64>,
}

impl Operators {
    /// Returns the running operator of a region.
    pub fn get(&self, region: u64) -> Option<&Operator> {
        self.running.get(&region)
    }

    /// Returns the running operator of a region, mutably.
    pub fn get_mut(&mut self, region: u64) -> Option<&mut Operator> {
        self.running.get_mut(&region)
    }

    /// Returns all running operators.
    pub fn running(&self) -> impl Iterator<Item = &Operator> {
        self.running.values()
    }

    /// Returns the number of running operators of one kind.
    pub fn count(&self, kind: Kind) -> usize {
        self.running.values().filter(|operator| operator.kind == kind).count()
    }

    /// Returns the last [`HISTORY`] operators that ended, the oldest first.
    pub fn history(&self) -> impl Iterator<Item = &Ended> {
        self.history.iter()
    }

    /// Starts an operator, unless it is refused.
    ///
    /// - An operator needs steps, and a known leader to send them to.
    /// - A region has one operator. A running one gives way only to a more urgent one, and then
    ///   ends with `Replace`.
    /// - No store gains or loses peers faster than its two budgets allow.
    /// - A refused operator changes nothing.
    ///
    /// # Errors
    /// A human-readable reason for the refusal.
    pub fn add(
        &mut self,
        operator: Operator,
        region: &RegionInfo,
        stores: &mut BTreeMap<u64, StoreInfo>,
        config: &Config,
        now: Millis,
    ) -> Result<(), &'static str> {
        // BEGIN SOLUTION 3C.admit
        // An empty plan could replace a running one, and would then end at once.
        if operator.steps.is_empty() {
            return Err("the region is already as requested");
        }
        // Orders go to the leader's store, so without a leader they have no receiver. The epoch
        // is a second guard: `propose` makes the plan from this very region.
        if operator.epoch != region.epoch() || region.leader.is_none() {
            return Err("the region has changed, or its leader is unknown: try again");
        }
        // Two plans would change the peers under each other. One of the same kind must not replace
        // the first either: a proposal that comes at each tick would start again and again, and use
        // up its stores' budgets.
        if self.get(region.id()).is_some_and(|other| other.kind >= operator.kind) {
            return Err("the region has an operator that is at least as urgent: try again later");
        }
        let limit = config.store_limit;
        let (added, removed) = operator.moves();
        let room = |store: &u64, of: fn(&StoreInfo) -> &super::budget::Budget| {
            stores.get(store).is_none_or(|info| of(info).has_one(now, limit))
        };
        // All budgets are checked before any is charged, or a store would pay for a move that never
        // starts.
        if !added.iter().all(|store| room(store, |info| &info.adding))
            || !removed.iter().all(|store| room(store, |info| &info.removing))
        {
            return Err("a store has used up its limit");
        }
        for store in &added {
            stores.entry(*store).and_modify(|info| info.adding.take(now, limit));
        }
        for store in &removed {
            stores.entry(*store).and_modify(|info| info.removing.take(now, limit));
        }
        // Only now, when nothing can refuse the new operator. Otherwise a refused plan would stop a
        // move halfway.
        self.end(region.id(), Status::Replace, "a more urgent operator has replaced it", now);
        self.running.insert(region.id(), operator);
        Ok(())
        // END SOLUTION
    }

    /// Ends a region's operator, if there is one, and moves it to the history.
    pub fn end(&mut self, region: u64, status: Status, reason: &'static str, at: Millis) {
        let Some(operator) = self.running.remove(&region) else { return };
        *self.ended.entry((operator.why, status.as_str_name())).or_default() += 1;
        tracing::debug!(%operator, ?status, reason, "an operator has ended");
        if self.history.len() == HISTORY {
            self.history.pop_front();
        }
        self.history.push_back(Ended { operator, status, reason, at });
    }

    /// Returns the changes that running operators will make, by store. Schedulers count them as
    /// done. Otherwise each tick would pick the same store as the emptiest, and overfill it before
    /// the first peer arrives.
    pub fn influence<'r>(
        &self,
        region: impl Fn(u64) -> Option<&'r RegionInfo>,
    ) -> BTreeMap<u64, Influence> {
        let mut all = BTreeMap::new();
        for operator in self.running.values() {
            if let Some(info) = region(operator.region) {
                operator.influence(info, &mut all);
            }
        }
        all
    }
}
