//! The scheduler of a game: the [`real`] one of stage 3C, or the [`scripted`] one of 3B's tests.
//!
//! Both learn the regions from heartbeats, and carry out the player's orders step by step. For
//! example, `move r1 s1 s4` becomes a [`Plan`] that adds a learner on s4, promotes it, and removes
//! the peer on s1.
//!
//! Only the real one has plans of its own, and it makes them only while a move calls
//! [`Scheduler::decide`]. Otherwise, it would undo the player's orders at once.

mod real;
mod reasons;
mod scripted;

use multiraft::scheduler::Step;
use multiraft_harness::store::messages::FromScheduler;
use sim::cluster::protocol::{Micros, NodeId, RegionView};

use crate::client::Route;
use real::Real;
use scripted::Scripted;

/// The reason of a plan that the player has ordered. The real scheduler uses the same word.
const ORDERED: &str = "admin";

pub(crate) enum Scheduler {
    Scripted(Box<Scripted>),
    Real(Box<Real>),
}

/// An order of the player for one region.
pub(crate) enum Order {
    Move { from: NodeId, to: NodeId },
    Lead { to: NodeId },
    Split { key: String },
}

/// Names a plan by its region. It is `None` for a split of the real scheduler, which knows a split
/// only by its key.
pub(crate) type PlanKey = Option<u64>;

/// The steps for one region.
#[derive(Clone)]
pub(crate) struct Plan {
    pub region: PlanKey,
    /// True if the player has ordered it, and false if it is the scheduler's own idea.
    pub is_ordered: bool,
    /// The reason, in the scheduler's own words.
    pub why: &'static str,
    /// The reason as a sentence, with the numbers that the scheduler saw. An order has none.
    pub reason: Option<String>,
    /// The store that gets a copy or the leadership from a plan of the real scheduler.
    pub target: Option<NodeId>,
    pub steps: Vec<String>,
    /// The place of the current step, from 0.
    pub at: usize,
}

/// A message of the scheduler, with the store that gets it.
pub(crate) struct Letter {
    pub to: NodeId,
    pub message: FromScheduler,
}

impl Plan {
    /// Creates the plan of an order that has not begun.
    fn ordered(region: PlanKey, steps: Vec<String>) -> Self {
        Plan { region, is_ordered: true, why: ORDERED, reason: None, target: None, steps, at: 0 }
    }
}

impl Scheduler {
    pub fn scripted() -> Self {
        Scheduler::Scripted(Box::new(Scripted::new()))
    }

    pub fn real() -> Self {
        Scheduler::Real(Box::new(Real::new()))
    }

    pub fn is_real(&self) -> bool {
        matches!(self, Scheduler::Real(_))
    }

    /// Handles a store's message, and returns the messages for all stores.
    pub fn hear(&mut self, now: Micros, from: NodeId, bytes: &[u8]) -> Vec<Letter> {
        match self {
            Scheduler::Scripted(scripted) => scripted.hear(now, from, bytes),
            Scheduler::Real(real) => real.hear(now, from, bytes),
        }
    }

    /// Hears that these stores are alive, and goes on with the player's orders.
    pub fn step(&mut self, now: Micros, alive: &[NodeId]) {
        match self {
            Scheduler::Scripted(scripted) => scripted.step(),
            Scheduler::Real(real) => real.step(now, alive),
        }
    }

    /// Lets the real scheduler look for work.
    pub fn decide(&mut self, now: Micros) {
        if let Scheduler::Real(real) = self {
            real.decide(now);
        }
    }

    /// Returns the region with this encoded key, and the store of its leader.
    pub fn find(&self, key: &[u8]) -> Option<Route> {
        match self {
            Scheduler::Scripted(scripted) => scripted.find(key),
            Scheduler::Real(real) => real.find(key),
        }
    }

    /// Starts a plan, and returns its [`Plan::region`], by which the caller finds it again.
    ///
    /// # Errors
    /// The scheduler refuses the order, for this reason.
    pub fn order(
        &mut self,
        now: Micros,
        region: &RegionView,
        order: Order,
    ) -> Result<PlanKey, &'static str> {
        match self {
            Scheduler::Scripted(scripted) => scripted.order(region, order),
            Scheduler::Real(real) => real.order(now, region.region, order),
        }
    }

    /// Returns the plans that are under way. It calls no hole, so a board can use it.
    pub fn plans(&self) -> Vec<Plan> {
        match self {
            Scheduler::Scripted(scripted) => scripted.plans(),
            Scheduler::Real(real) => real.plans(),
        }
    }
}

fn describe(step: &Step) -> String {
    match step {
        Step::AddLearner { store, .. } => format!("add a learner on s{store}"),
        Step::AddPeer { store, .. } => format!("add a voter on s{store}"),
        Step::PromoteLearner { store, .. } => format!("promote s{store}"),
        Step::TransferLeader { to } => format!("hand over to s{to}"),
        Step::RemovePeer { store } => format!("remove s{store}"),
    }
}

fn describe_split(key: &str) -> String {
    format!("split at {key}")
}
