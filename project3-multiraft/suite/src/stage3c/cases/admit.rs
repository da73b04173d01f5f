//! The start of an operator on every small case.
//!
//! The result depends on the operator's urgency beside that of the running one, on the region's
//! leader, and on the state and the remaining budgets of each store that it changes.
//!
//! The balancers are later holes. So the less urgent operators come from the given rules for a
//! store that is short of space: it gives up its leaderships, and loses its pending learners.

use std::fmt;

use proto::pdpb::{GetOperatorRequest, OperatorStatus};
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Check, Choices, Host, Report, Scene, check_all};
use crate::harness::scheduler::protocol::{Change, HISTORY, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, World};

holes::graded_tests!(Scheduler);

/// The store of region 8's pending learner.
const LEARNER: u64 = 6;

/// An operator for region 8.
#[derive(Clone, Copy)]
enum Operator {
    /// Takes the leadership away from store 1.
    Leader,
    /// Removes the learner.
    Replica,
    Admin(&'static [Change]),
}

impl Operator {
    fn urgency(self) -> u8 {
        match self {
            Operator::Leader => 0,
            Operator::Replica => 1,
            Operator::Admin(_) => 2,
        }
    }

    /// Returns the name that `GetOperator` reports.
    fn kind(self) -> &'static str {
        ["leader", "replica", "admin"][usize::from(self.urgency())]
    }

    /// Returns the additions and removals, each of which costs one unit of a budget.
    fn costs(self) -> Vec<Change> {
        let costs = |change: &Change| match *change {
            Change::Move(from, to) => vec![Change::Add(to), Change::Remove(from)],
            Change::Transfer(_) => Vec::new(),
            other => vec![other],
        };
        match self {
            Operator::Leader => Vec::new(),
            Operator::Replica => vec![Change::Remove(LEARNER)],
            Operator::Admin(changes) => changes.iter().flat_map(costs).collect(),
        }
    }

    /// Proposes the operator. Returns true if it starts.
    fn propose(self, pd: &mut Pd) -> Outcome<bool> {
        let short = match self {
            Operator::Admin(changes) => return Ok(pd.plan(8, changes.to_vec())?.is_ok()),
            Operator::Leader => 1,
            Operator::Replica => LEARNER,
        };
        pd.take_orders();
        pd.hear([(short, Host { report: Report::ShortOfSpace, ..Host::UP })])?;
        pd.wait(0)?;
        Ok(pd.take_orders().iter().any(|order| order.region_id == 8))
    }

    fn describe(self) -> String {
        let changes: Vec<String> = match self {
            Operator::Leader => vec!["transfer away from s1".into()],
            Operator::Replica => vec![Change::Remove(LEARNER).describe()],
            Operator::Admin(changes) => changes.iter().copied().map(Change::describe).collect(),
        };
        format!("kind `{}`, [{}]", self.kind(), changes.join(", "))
    }
}

struct Admission {
    scene: Scene,
    /// The number of operators in a full budget.
    budget: usize,
    /// The change that an operator of region 9 has paid for.
    spent: Option<Change>,
    running: Option<Operator>,
    new: Operator,
    /// The change whose budget is measured afterwards, by operators of regions 10 and 11.
    probe: Change,
}

struct Answer {
    has_started: bool,
    /// The kind of region 8's running operator.
    kind: Option<String>,
    ends: Vec<OperatorStatus>,
    probe: Change,
    left: usize,
}

impl Case for Admission {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        self.scene.open(pd)?;
        if let Some(change) = self.spent {
            pd.start_operator(9, change)?;
        }
        if let Some(running) = self.running {
            running.propose(pd)?;
        }
        let has_started = self.new.propose(pd)?;
        let shown = pd.call(GetOperatorRequest { region_id: 8, ..Default::default() })?;
        let is_running = shown.status() == OperatorStatus::Running;
        let kind = is_running.then(|| String::from_utf8_lossy(&shown.kind).into_owned());
        let ends: Vec<i32> = pd.inspect(HISTORY, &())?;
        let ends = ends.into_iter().flat_map(OperatorStatus::try_from).collect();
        let mut left = 0;
        for region in (10..).take(self.budget) {
            left += usize::from(pd.plan(region, vec![self.probe])?.is_ok());
        }
        Ok(Answer { has_started, kind, ends, probe: self.probe, left })
    }

    fn describe(&self) -> Vec<String> {
        let budget = self.budget;
        let mut lines =
            vec![format!("the case: each store may gain {budget} and lose {budget} now")];
        lines.push(match self.scene.unheard.first() {
            Some(_) => "r8 has no known leader".into(),
            None => format!("r8 is on {}", self.scene.regions[0].members()),
        });
        lines.push(format!("s3 is {}", self.scene.hosts[2].describe()));
        lines.extend(self.spent.map(|change| format!("r9 got an operator: {}", change.describe())));
        lines.extend(self.running.map(|old| format!("r8 got an operator: {}", old.describe())));
        lines.push(format!("the new operator for r8: {}", self.new.describe()));
        lines
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = if self.has_started { "accepted" } else { "refused" };
        let running = self.kind.as_ref().map_or("none".into(), |kind| format!("kind `{kind}`"));
        write!(f, "{verdict}; r8's operator: {running}; ended: {:?}; ", self.ends)?;
        write!(f, "further operators that may {}: {}", self.probe.describe(), self.left)
    }
}

impl Admission {
    fn is_void(&self) -> bool {
        matches!(self.new, Operator::Admin([])) || !self.scene.unheard.is_empty()
    }

    fn must_wait(&self) -> bool {
        self.running.is_some_and(|running| running.urgency() >= self.new.urgency())
    }

    /// Returns what is left of the budget for this addition or removal, before the call.
    fn left(&self, cost: Change) -> usize {
        let paid = self.running.iter().flat_map(|running| running.costs()).chain(self.spent);
        self.budget.saturating_sub(paid.filter(|&paid| paid == cost).count())
    }

    fn is_too_costly(&self) -> bool {
        self.new.costs().into_iter().any(|cost| self.left(cost) == 0)
    }
}

const HOLE: &str = "3C.admit";

const ADMITTING: [Check<Admission>; 5] = [
    Check::new(
        HOLE,
        "An operator needs steps, and a known leader to send them to.",
        |(case, answer)| case.is_void().then_some(!answer.has_started),
    ),
    Check::new(
        HOLE,
        "A region has one operator. A running one gives way only to a more urgent one, and then \
         ends with `Replace`.",
        |(case, answer)| {
            case.running.filter(|_| answer.has_started)?;
            Some(!case.must_wait() && answer.ends == [OperatorStatus::Replace])
        },
    ),
    Check::new(
        HOLE,
        "No store gains or loses peers faster than its two budgets allow.",
        |(case, answer)| {
            let cost = usize::from(case.new.costs().contains(&case.probe));
            let is_paid = answer.left + cost <= case.left(case.probe);
            answer.has_started.then_some(!case.is_too_costly() && is_paid)
        },
    ),
    Check::new(HOLE, "Starts an operator, unless it is refused.", |(case, answer)| {
        let is_due = !case.is_void() && !case.must_wait() && !case.is_too_costly();
        let runs = answer.has_started && answer.kind.as_deref() == Some(case.new.kind());
        // The operators that measure the budget must start, too, as long as it lasts.
        let cost = usize::from(case.new.costs().contains(&case.probe));
        is_due.then_some(runs && answer.left + cost >= case.left(case.probe))
    }),
    Check::new(HOLE, "A refused operator changes nothing.", |(case, answer)| {
        let goes_on = answer.kind.as_deref() == case.running.map(Operator::kind);
        let is_unchanged =
            goes_on && answer.ends.is_empty() && answer.left == case.left(case.probe);
        (!answer.has_started).then_some(is_unchanged)
    }),
];

fn second_operator(choices: &mut Choices) -> Admission {
    let new = choices.pick(&[
        Operator::Admin(&[Change::Transfer(3)]),
        Operator::Admin(&[Change::Add(4)]),
        Operator::Admin(&[Change::Remove(3)]),
        Operator::Admin(&[Change::Move(3, 4)]),
        Operator::Admin(&[Change::Move(3, 4), Change::Move(2, 5)]),
        Operator::Admin(&[]),
        Operator::Replica,
    ]);
    let (running, has_leader) = choices.pick(&[
        (None, true),
        (Some(Operator::Leader), true),
        (Some(Operator::Replica), true),
        (Some(Operator::Admin(&[Change::Transfer(2)])), true),
        (Some(Operator::Admin(&[Change::Add(5)])), true),
        (None, false),
    ]);
    let costs = [Change::Add(4), Change::Remove(3), Change::Add(5), Change::Remove(2)];
    let spent = choices.pick(&[None, Some(0), Some(1), Some(2), Some(3)]).map(|at| costs[at]);
    let probe = choices.pick(&costs);
    // A full budget holds the operators of 15 seconds, and at least one.
    let (store_limit, budget) = choices.pick(&[(1, 1), (8, 2)]);

    let settings = Settings { store_limit, ..Settings::default() };
    let mut scene = Scene { settings, hosts: vec![Host::UP; 7], ..Scene::default() };
    // The given rules for a short store let time pass, and a later hole would then repair the region.
    let is_admin = |operator: &Operator| matches!(operator, Operator::Admin(_));
    scene.hosts[2] = choices.pick(&[Host::UP, Host::LOST, Host::LEAVING]);
    choices.require(scene.hosts[2] == Host::UP || running.iter().chain([&new]).all(is_admin));
    // Beside a lost store, the majority needs store 2, so the given code refuses its removal.
    choices
        .require(scene.hosts[2] != Host::LOST || ![Some(probe), spent].contains(&Some(costs[3])));
    let eight = Scene::region(8, &[1, 2, 3]).with_learner(LEARNER, 77).pending_on(LEARNER);
    if has_leader {
        scene.regions.push(eight);
    } else {
        scene.unheard.push(eight);
    }
    // Store 7 leads the other regions, so that they stay when store 1 is short of space.
    let others = (9..).take(1 + budget).map(|id| Scene::region(id, &[7, 2, 3]));
    scene.regions.extend(others);

    let can_run = running.is_none_or(|old| old.costs().iter().all(|&cost| Some(cost) != spent));
    choices.require(can_run);
    Admission { scene, budget, spent, running, new, probe }
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.18
/// The scheduler keeps the contract of `Operators::add` in every small case.
///
/// The test goes through operators that add, remove, move and transfer. The region has no operator,
/// a less urgent one or an equally urgent one, and some budgets are used up. Afterwards, further
/// operators measure what is left of a budget.
///
/// Hint: the failure names the sentence. Decide first, and change things only after the last
/// refusal.
fn every_small_admission_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &ADMITTING, &[second_operator])
}
