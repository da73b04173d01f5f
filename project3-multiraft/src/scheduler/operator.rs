//! An operator: a plan for one region, and its progress.
//!
//! # Invariants
//!
//! - Steps are taken in order, and a completed step is not checked again.
//! - An operator ends in exactly one way: see [`Status`].
//! - No step puts the group at risk: see [`Proposal::steps`](super::Proposal::steps).

use std::collections::BTreeMap;
use std::fmt;

use proto::metapb::RegionEpoch;
use proto::pdpb::{OperatorStatus, RegionHeartbeatResponse};

use super::Millis;
use super::proposal::Kind;
use super::region::RegionInfo;
use super::step::Step;

/// The status of an operator: running, or how it ended.
pub type Status = OperatorStatus;

/// A plan that is being carried out.
#[derive(Debug, Clone)]
pub struct Operator {
    /// The region's id.
    pub region: u64,
    /// The kind of plan.
    pub kind: Kind,
    /// A human-readable reason for the plan.
    pub why: &'static str,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The index of the current step. All steps before it are done.
    pub at: usize,
    /// The region's epoch when the plan was made.
    pub epoch: RegionEpoch,
    /// The time when the plan was made or its snapshot last made progress, in uptime.
    pub started: Millis,
    /// The time of the last order, in uptime.
    pub ordered: Millis,
}

/// The result of [`Operator::advance`].
#[derive(Debug, Clone, PartialEq)]
pub enum Next {
    /// Send this order, perhaps again.
    Order(Box<RegionHeartbeatResponse>),
    /// The operator has ended with this status, for this reason.
    End(Status, &'static str),
}

/// The change that running operators will make to one store.
#[derive(Debug, Clone, Copy, Default)]
pub struct Influence {
    /// The change in the number of peers.
    pub peers: i64,
    /// The change in size, in bytes.
    pub size: i64,
    /// The change in the number of leaders.
    pub leaders: i64,
}

impl Operator {
    /// Returns the order for the first step that is not done yet, or the operator's end. Keeps `at`
    /// and `ordered` up to date. A step that was done once is never ordered again.
    ///
    /// The operator ends as follows. If it is both late and cancelled, either end is right.
    ///
    /// - `Success` if all steps are done, however late.
    /// - `Timeout` if it is unfinished more than `timeout` after `started`.
    /// - `Cancel` if the region cannot take the current step, or if someone else has changed its
    ///   peers since `epoch`. The plan was safe only for the peers that it was made for. Each
    ///   change of peers raises `conf_ver` by one. The plan's own changes never cancel it, even
    ///   while its new peer is catching up. Neither does a split.
    pub fn advance(&mut self, region: &RegionInfo, now: Millis, timeout: Millis) -> Next {
        // BEGIN SOLUTION 3C.operator
        // One report may show several steps as done. The search never goes back: a promoted peer
        // may be pending again, and at the first step, the plan would take its own promotion for
        // someone else's change.
        while self.steps.get(self.at).is_some_and(|step| step.is_done(region)) {
            self.at += 1;
        }
        // Before the timeout, so that a plan whose last report is late does not count as failed.
        let Some(step) = self.steps.get(self.at) else {
            return Next::End(Status::Success, "done");
        };
        // A learner on a living store may never catch up, and its operator would block the region
        // for good. This counts from `started`, because each repeated order renews `ordered`.
        if now.saturating_sub(self.started) > timeout {
            return Next::End(Status::Timeout, "the timeout has passed");
        }
        // The current step counts, because a new learner raises `conf_ver` while it is still
        // pending. Otherwise each move would cancel itself. Later steps were not ordered yet, so
        // they explain nothing.
        let own =
            self.steps[..=self.at].iter().filter(|step| step.has_changed_peers(region)).count();
        let changes = region.epoch().conf_ver.saturating_sub(self.epoch.conf_ver);
        // If someone else has removed a voter, this plan's removal would leave too few. The leader
        // would not refuse it, because each order names the latest epoch.
        if changes > own as u64 {
            return Next::End(Status::Cancel, "someone else has changed the peers");
        }
        // An impossible step would be repeated until the timeout. And a leader that was elected
        // since the plan was made would be removed without a transfer.
        if let Some(why) = step.obstacle(region) {
            return Next::End(Status::Cancel, why);
        }
        // Otherwise the order would soon count as overdue at every tick.
        self.ordered = now;
        Next::Order(Box::new(step.order(region)))
        // END SOLUTION
    }

    /// Returns the stores that gain a peer, and those that lose one.
    pub fn moves(&self) -> (Vec<u64>, Vec<u64>) {
        let (mut added, mut removed) = (Vec::new(), Vec::new());
        for step in &self.steps {
            match *step {
                Step::AddLearner { store, .. } | Step::AddPeer { store, .. } => added.push(store),
                Step::RemovePeer { store } => removed.push(store),
                Step::PromoteLearner { .. } | Step::TransferLeader { .. } => {}
            }
        }
        (added, removed)
    }

    /// Adds this operator's remaining changes to `all`, by store.
    pub(super) fn influence(&self, region: &RegionInfo, all: &mut BTreeMap<u64, Influence>) {
        let size = region.size.cast_signed();
        let mut leader = region.leader_store();
        for step in &self.steps {
            match *step {
                Step::AddLearner { store, .. } | Step::AddPeer { store, .. }
                    if region.peer_on(store).is_none() =>
                {
                    let at = all.entry(store).or_default();
                    (at.peers, at.size) = (at.peers + 1, at.size + size);
                }
                Step::RemovePeer { store } if region.peer_on(store).is_some() => {
                    let at = all.entry(store).or_default();
                    (at.peers, at.size) = (at.peers - 1, at.size - size);
                }
                Step::TransferLeader { to } if leader != to => {
                    all.entry(leader).or_default().leaders -= 1;
                    all.entry(to).or_default().leaders += 1;
                    leader = to;
                }
                _ => {}
            }
        }
    }
}

/// Formats an operator, with the current step in brackets: `region 4 admin: transfer to s2,
/// [remove from s1]`.
impl fmt::Display for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "region {} {}:", self.region, self.why)?;
        for (i, step) in self.steps.iter().enumerate() {
            let comma = if i == 0 { "" } else { "," };
            if i == self.at {
                write!(f, "{comma} [{step}]")?;
            } else {
                write!(f, "{comma} {step}")?;
            }
        }
        Ok(())
    }
}
