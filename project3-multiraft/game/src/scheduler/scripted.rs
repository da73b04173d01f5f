//! The scheduler of the tests of 3B, for a student who has not written stage 3C yet.
//!
//! The tests' [`Pd`] works towards goals. An order becomes a list of them, and it gets the next one
//! when it has reached the last. So the board can show the current step.

use std::collections::VecDeque;

use multiraft::scheduler::Step;
use multiraft_harness::store::pd::{Goal, Pd};
use sim::cluster::protocol::{Micros, NodeId, RegionView};

use super::{Letter, Order, Plan, PlanKey, describe, describe_split};
use crate::client::Route;
use crate::regions::encoded_start;

pub(crate) struct Scripted {
    pd: Pd,
    /// It follows one order at a time.
    task: Option<Task>,
}

/// An order that is under way.
struct Task {
    plan: Plan,
    /// The region's first key, encoded. A goal names its region by a key.
    key: Vec<u8>,
    /// One goal for each step of the plan that has not begun.
    goals: VecDeque<Goal>,
}

impl Scripted {
    pub fn new() -> Self {
        Scripted { pd: Pd::new(), task: None }
    }

    pub fn hear(&mut self, now: Micros, from: NodeId, bytes: &[u8]) -> Vec<Letter> {
        let answers = self.pd.hear(now, bytes);
        answers.into_iter().map(|message| Letter { to: from, message }).collect()
    }

    /// Begins the next step if the current one is done.
    pub fn step(&mut self) {
        let Some(task) = &mut self.task else { return };
        if !self.pd.is_content() {
            return;
        }
        // A learner gets its vote only when it has the data.
        if let Some(Goal::Add(store)) = task.goals.front()
            && self.pd.pending(&task.key).contains(store)
        {
            return;
        }
        task.plan.at = task.plan.steps.len() - task.goals.len();
        match task.goals.pop_front() {
            Some(goal) => self.pd.add_goal(&task.key, goal),
            None => self.task = None,
        }
    }

    pub fn find(&self, key: &[u8]) -> Option<Route> {
        let (region, leader) = self.pd.find(key)?;
        Some(Route { region: region.clone(), store: leader.store_id })
    }

    /// Starts the plan of an order, unless an earlier one is still under way.
    pub fn order(&mut self, view: &RegionView, order: Order) -> Result<PlanKey, &'static str> {
        if self.task.is_some() {
            return Err("it follows one order at a time");
        }
        let region = Some(view.region);
        self.task = Some(Task {
            plan: Plan::ordered(region, steps(&order)),
            key: encoded_start(view).to_vec(),
            goals: goals(order),
        });
        Ok(region)
    }

    pub fn plans(&self) -> Vec<Plan> {
        self.task.iter().map(|task| task.plan.clone()).collect()
    }
}

fn goals(order: Order) -> VecDeque<Goal> {
    match order {
        Order::Move { from, to } => {
            [Goal::AddLearner(to), Goal::Add(to), Goal::Remove(from)].into()
        }
        Order::Lead { to } => [Goal::Lead(to)].into(),
        Order::Split { key } => [Goal::Split(key.into_bytes())].into(),
    }
}

/// Describes each of the [`goals`] in the words of the real scheduler. They name no peer's id.
fn steps(order: &Order) -> Vec<String> {
    match *order {
        Order::Move { from, to } => vec![
            describe(&Step::AddLearner { store: to, peer: 0 }),
            describe(&Step::PromoteLearner { store: to, peer: 0 }),
            describe(&Step::RemovePeer { store: from }),
        ],
        Order::Lead { to } => vec![describe(&Step::TransferLeader { to })],
        Order::Split { ref key } => vec![describe_split(key)],
    }
}
