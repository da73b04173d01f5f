//! An operator's progress on every small case.
//!
//! The result depends on the plan, on the steps that the region has taken and that the operator has
//! seen, on what else has happened to the region, and on the time.

use std::fmt;

use proto::pdpb::OperatorStatus;
use sim::failure::Outcome;

use super::steps::{is_done, is_possible};
use crate::harness::scheduler::cases::{Case, Check, Choices, Health, check_all};
use crate::harness::scheduler::protocol::{Scheduler, Step};
use crate::harness::scheduler::world::{Pd, Shape, World};
use crate::stage3c::operator::{STARTED, TIMEOUT, advance, eight};
use crate::stage3c::plan::{named, take};

holes::graded_tests!(Scheduler);

struct Progress {
    steps: &'static [Step],
    /// The reports that the operator has got before.
    earlier: Vec<Shape>,
    /// The number of steps that these reports show as done.
    at: usize,
    region: Shape,
    /// The change of peers that someone else has made.
    foreign: Option<Step>,
    /// The time since the operator's start, in milliseconds.
    age: u64,
}

struct Answer {
    at: u64,
    /// The order in words, or the end.
    next: Result<String, OperatorStatus>,
}

impl Case for Progress {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        let (at, next) = advance(pd, self.steps, &self.earlier, &self.region, STARTED + self.age)?;
        Ok(Answer { at, next })
    }

    fn describe(&self) -> Vec<String> {
        let steps: Vec<String> = self.steps.iter().copied().map(named).collect();
        let show = |shape: &Shape| format!("conf_ver {}, on {}", shape.conf_ver, shape.members());
        let mut lines = vec![format!("the case: a plan from conf_ver 5: {}", steps.join(", "))];
        lines.extend(self.earlier.iter().map(|shape| format!("a call for r8 at {}", show(shape))));
        lines.extend(self.foreign.map(|step| format!("someone else's change: {}", named(step))));
        if self.region.version > eight().version {
            lines.push("the region has been split since the last call".into());
        }
        lines.push(format!("{} ms have passed, and the timeout is {TIMEOUT} ms", self.age));
        lines.push(format!("the last call, for r8 at {}", show(&self.region)));
        lines
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.next {
            Ok(order) => write!(f, "the order is `{order}`, and `at` is {}", self.at),
            Err(status) => write!(f, "the operator ends with `{status:?}`"),
        }
    }
}

impl Progress {
    /// Returns the position of the first step from `at` on that is not done.
    fn current(&self) -> Option<usize> {
        (self.at..self.steps.len()).find(|&at| !is_done(self.steps[at], &self.region))
    }

    fn is_late(&self) -> bool {
        self.current().is_some() && self.age > TIMEOUT
    }

    fn is_cancelled(&self) -> bool {
        let is_stuck = self.current().is_some_and(|at| !is_possible(self.steps[at], &self.region));
        is_stuck || self.foreign.is_some()
    }

    /// Returns the order for a step, as [`advance`] formats it.
    fn order(&self, step: Step) -> String {
        let listed = |store| self.region.peer_on(store).unwrap_or_default().id;
        match step {
            Step::AddLearner(store, id) => format!("r8: add learner {id} on s{store}"),
            Step::AddPeer(store, id) | Step::Promote(store, id) => {
                format!("r8: add {id} on s{store}")
            }
            Step::Transfer(to) => format!("r8: transfer to {} on s{to}", listed(to)),
            Step::Remove(store) => format!("r8: remove {} on s{store}", listed(store)),
        }
    }
}

const HOLE: &str = "3C.operator";

const ADVANCING: [Check<Progress>; 6] = [
    Check::new(HOLE, "`Success` if all steps are done, however late.", |(case, answer)| {
        let succeeds = answer.next == Err(OperatorStatus::Success);
        // If someone else has changed the peers, too, the sentence about `Cancel` also applies.
        let may_cancel = case.foreign.is_some() && answer.next == Err(OperatorStatus::Cancel);
        Some(if case.current().is_none() { succeeds || may_cancel } else { !succeeds })
    }),
    Check::new(
        HOLE,
        "If it is both late and cancelled, either end is right. ... `Timeout` if it is unfinished \
         more than `timeout` after `started`.",
        |(case, answer)| match answer.next {
            Err(OperatorStatus::Timeout) => Some(case.is_late()),
            Err(OperatorStatus::Cancel) if case.is_cancelled() => None,
            _ => Some(!case.is_late()),
        },
    ),
    Check::new(
        HOLE,
        "`Cancel` if the region cannot take the current step, or if someone else has changed its \
         peers since `epoch`.",
        |(case, answer)| {
            let is_due = case.current().is_some() && case.is_cancelled() && !case.is_late();
            is_due.then_some(answer.next == Err(OperatorStatus::Cancel))
        },
    ),
    Check::new(
        HOLE,
        "The plan's own changes never cancel it, even while its new peer is catching up. Neither \
         does a split.",
        |(case, answer)| {
            (!case.is_cancelled()).then_some(answer.next != Err(OperatorStatus::Cancel))
        },
    ),
    Check::new(
        HOLE,
        "Returns the order for the first step that is not done yet, or the operator's end. ... A \
         step that was done once is never ordered again.",
        |(case, answer)| {
            let step = case.steps[case.current()?];
            (!case.is_cancelled() && !case.is_late()).then(|| answer.next == Ok(case.order(step)))
        },
    ),
    Check::new(HOLE, "Keeps `at` and `ordered` up to date.", |(case, answer)| {
        answer.next.is_ok().then(|| Some(answer.at) == case.current().map(|at| at as u64))
    }),
];

const ADD: Step = Step::AddLearner(4, 900);
const PROMOTE: Step = Step::Promote(4, 900);

const PLANS: [&[Step]; 10] = [
    &[Step::Transfer(2)],
    &[Step::Remove(2)],
    &[Step::AddPeer(4, 900)],
    &[PROMOTE],
    &[ADD, PROMOTE],
    &[Step::Transfer(2), Step::Remove(1)],
    &[Step::Remove(2), ADD, PROMOTE],
    &[ADD, PROMOTE, Step::Remove(2)],
    &[ADD, PROMOTE, Step::Transfer(4), Step::Remove(1)],
    &[Step::Transfer(2), Step::AddPeer(4, 900), Step::Remove(1), Step::Transfer(4)],
];

fn plan_under_way(choices: &mut Choices) -> Progress {
    let steps = choices.pick(&PLANS);
    let taken = choices.pick(&[0, 1, 2, 3, 4]) % (steps.len() + 1);
    let has_seen_last_step = choices.pick(&[false, true]);
    let age = choices.pick(&[0, 0, TIMEOUT, TIMEOUT + 1]);
    let new_health = choices.pick(&[Health::Fit, Health::Pending]);
    let old_health = choices.pick(&[Health::Fit, Health::Pending, Health::Down]);
    let elected = choices.pick(&[None, None, None, Some(1), Some(2), Some(3), Some(4)]);
    let foreign = choices.pick(&[
        None,
        None,
        None,
        None,
        Some(Step::AddLearner(5, 700)),
        Some(Step::Remove(3)),
        Some(Step::Remove(2)),
    ]);
    let has_slow_snapshot = choices.pick(&[false, true]);
    let has_split = choices.pick(&[false, true]);

    let mut region = eight().led_from(1);
    if steps[0] == PROMOTE {
        region = region.with_learner(4, 900);
    }
    let at = if has_seen_last_step { taken } else { taken.saturating_sub(1) };
    let mut earlier = vec![region.clone()];
    for (position, &step) in steps[..taken].iter().chain(&foreign).enumerate() {
        choices.require(take(&mut region, step).is_ok());
        region.conf_ver += u64::from(!matches!(step, Step::Transfer(_)));
        if has_slow_snapshot && matches!(step, ADD | Step::AddPeer(..)) {
            earlier.push(region.clone().pending_on(4));
        }
        if position < at {
            earlier.push(region.clone());
        }
    }
    if let Some(store) = elected.filter(|&store| region.votes_on(store)) {
        region.leader = store;
    }
    if has_split {
        region.end = b"d".to_vec();
        region.version += 1;
    }
    region.set_health(2, old_health);
    region.set_health(4, new_health);
    // An operator that has seen its last step has ended. And a change that it has ordered looks like
    // the same change from another source.
    let is_ambiguous = steps.iter().take(taken + 1).any(|&step| Some(step) == foreign);
    choices.require(at < steps.len() && !is_ambiguous);
    Progress { steps, earlier, at, region, foreign, age }
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.20
/// An operator keeps the contract of `advance` in every small case.
///
/// The test goes through ten plans at each of their steps, before, at and after the timeout.
/// Meanwhile a peer falls behind, another leader is elected, the region is split, or someone else
/// changes the peers. One operator gets all reports of a case.
///
/// Hint: the failure names the sentence. Count the changes of `conf_ver` that the plan explains.
fn every_small_operator_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &ADVANCING, &[plan_under_way])
}
