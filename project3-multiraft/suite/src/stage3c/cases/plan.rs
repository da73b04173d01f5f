//! The steps of a proposal on every small case.
//!
//! The steps depend on up to three changes, on the peer that leads before each of them, and on the
//! peers that could lead instead. The checks take the steps, and look only at the group.

use std::fmt;

use prost::Message;
use proto::metapb::Peer;
use serde_bytes::ByteBuf;
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Check, Choices, Health, Scene, check_all};
use crate::harness::scheduler::protocol::{Change, FIRST_PLAN_ID, PLAN, Scheduler, Step};
use crate::harness::scheduler::world::{Pd, Shape, World};
use crate::stage3c::plan::{named, take, voters};

holes::graded_tests!(Scheduler);

/// The store of the group's learner, if it has one.
const LEARNER: u64 = 5;

struct Proposal {
    group: Shape,
    changes: Vec<Change>,
    /// True if the last change promotes the learner.
    promotes: bool,
    /// `None` if one of the changes is impossible.
    goal: Option<Goal>,
}

/// The requested group.
struct Goal {
    /// The peers. Its leader is 0 if any voter may lead.
    group: Shape,
    /// The number of changes that need another leader.
    transfers: usize,
    new_peers: u64,
}

struct Plan {
    steps: Vec<Step>,
    drawn: u64,
    /// The group at first, and after each step that it can take.
    groups: Vec<Shape>,
    /// The reason why the group cannot take the next step.
    obstacle: Option<&'static str>,
}

impl Case for Proposal {
    type Result = Plan;

    fn run(&self, pd: &mut Pd) -> Outcome<Plan> {
        let region = ByteBuf::from(self.group.beat().encode_to_vec());
        let promoted = Vec::from_iter(self.promotes.then_some(LEARNER));
        let (steps, drawn): (Vec<Step>, u64) =
            pd.inspect(PLAN, &(region, &self.changes, promoted))?;
        let mut group = self.group.clone();
        let mut groups = vec![group.clone()];
        let taken = steps
            .iter()
            .try_for_each(|&step| take(&mut group, step).map(|()| groups.push(group.clone())));
        Ok(Plan { steps, drawn, groups, obstacle: taken.err() })
    }

    fn describe(&self) -> Vec<String> {
        let mut changes: Vec<String> = self.changes.iter().copied().map(Change::describe).collect();
        changes.extend(self.promotes.then(|| format!("promote s{LEARNER}")));
        vec![
            format!("the case: a region on {}", self.group.members()),
            format!("the changes: {}", changes.join(", ")),
        ]
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps: Vec<String> = self.steps.iter().copied().map(named).collect();
        write!(f, "the steps are [{}], with {} calls of `ids`; ", steps.join(", "), self.drawn)?;
        match self.obstacle {
            Some(obstacle) => write!(f, "{obstacle} (step {})", self.groups.len()),
            None => write!(f, "they lead to {}", self.end().members()),
        }
    }
}

impl Plan {
    fn end(&self) -> &Shape {
        &self.groups[self.groups.len() - 1]
    }
}

impl Goal {
    /// Applies the changes to a group. Returns `None` if one of them is impossible.
    fn of(start: &Shape, changes: &[Change], promotes: bool) -> Option<Goal> {
        let mut goal = Goal { group: start.clone(), transfers: 0, new_peers: 0 };
        for &change in changes {
            let leader = goal.group.leader;
            match change {
                Change::Add(to) => goal.add(to)?,
                Change::Move(from, to) => {
                    goal.group.votes_on(from).then_some(())?;
                    goal.add(to)?;
                    goal.remove(from, to)?;
                }
                Change::Remove(from) => {
                    // The steps need not look for an heir among the peers that they add.
                    let has_heir = start.stores().any(|s| s != from && start.can_lead_from(s));
                    has_heir.then_some(())?;
                    goal.remove(from, 0)?;
                }
                Change::Transfer(to) => take(&mut goal.group, Step::Transfer(to)).ok()?,
            }
            goal.transfers += usize::from(goal.group.leader != leader);
        }
        if promotes {
            // The replica checker asks for a promotion only when the learner has caught up.
            let learner = goal.group.peer_on(LEARNER).filter(|_| !start.is_sick(LEARNER))?;
            take(&mut goal.group, Step::Promote(LEARNER, learner.id)).ok()?;
        }
        Some(goal)
    }

    fn add(&mut self, store_id: u64) -> Option<()> {
        self.group.peer_on(store_id).is_none().then_some(())?;
        self.group.peers.push(Peer { store_id, ..Default::default() });
        self.new_peers += 1;
        Some(())
    }

    /// Removes the peer on a store. If that peer leads, `heir` takes over.
    fn remove(&mut self, store: u64, heir: u64) -> Option<()> {
        self.group.peer_on(store)?;
        self.group.peers.retain(|peer| peer.store_id != store);
        if self.group.leader == store {
            self.group.leader = heir;
        }
        Some(())
    }
}

const HOLE: &str = "3C.plan";

const PLANNING: [Check<Proposal>; 7] = [
    Check::new(HOLE, "No new peer has a vote before it has the data.", |(case, plan)| {
        case.goal.as_ref()?;
        let gives_early_vote = |(step, before): (&Step, &Shape)| match *step {
            Step::AddPeer(store, _) => before.peer_on(store).is_none(),
            _ => false,
        };
        Some(!plan.steps.iter().zip(&plan.groups).any(gives_early_vote))
    }),
    Check::new(HOLE, "Only `PromoteLearner` gives a learner its vote.", |(case, plan)| {
        case.goal.as_ref()?;
        Some(!plan.steps.iter().any(|step| matches!(step, Step::AddPeer(..))))
    }),
    Check::new(
        HOLE,
        "A move never leaves the group with fewer voters, not even for one step.",
        |(case, plan)| {
            let moves = case.changes.iter().any(|change| matches!(change, Change::Move(..)));
            case.goal.as_ref().filter(|_| moves)?;
            let at_first = voters(&case.group).len();
            Some(plan.groups.iter().all(|group| voters(group).len() >= at_first))
        },
    ),
    Check::new(
        HOLE,
        "The region is never without a leader. Leadership moves only on request or if it must, to \
         a peer that can lead.",
        |(case, plan)| {
            let goal = case.goal.as_ref()?;
            let failed = plan.steps.get(plan.groups.len() - 1);
            let loses_leader = matches!(failed, Some(Step::Transfer(_) | Step::Remove(_)));
            let transfers = plan.groups.windows(2).filter(|pair| pair[0].leader != pair[1].leader);
            Some(!loses_leader && transfers.count() <= goal.transfers)
        },
    ),
    Check::new(
        HOLE,
        "Afterwards the region has the requested peers and leader.",
        |(case, plan)| {
            let (wanted, end) = (&case.goal.as_ref()?.group, plan.end());
            let has_peers = voters(end) == voters(wanted)
                && end.peers.len() == wanted.peers.len()
                && wanted.stores().all(|store| end.peer_on(store).is_some());
            Some(plan.obstacle.is_none() && has_peers)
        },
    ),
    Check::new(
        HOLE,
        "Afterwards the region has the requested peers and leader. ... If the leader's own peer \
         moves, the new peer leads.",
        |(case, plan)| {
            let leader = case.goal.as_ref()?.group.leader;
            (leader != 0).then_some(plan.end().leader == leader)
        },
    ),
    Check::new(
        HOLE,
        "Each new peer gets one id from `ids`. No other id is drawn",
        |(case, plan)| {
            let new_peers = case.goal.as_ref()?.new_peers;
            let new_id = |step: &Step| match *step {
                Step::AddLearner(_, id) => Some(id),
                _ => None,
            };
            let mut ids: Vec<u64> = plan.steps.iter().filter_map(new_id).collect();
            ids.sort_unstable();
            Some(
                plan.drawn == new_peers
                    && ids.into_iter().eq(FIRST_PLAN_ID..FIRST_PLAN_ID + new_peers),
            )
        },
    ),
];

/// Returns the proposal of these changes for a group that varies. Store 1 leads it.
fn proposal(choices: &mut Choices, changes: &[Option<Change>]) -> Proposal {
    let stores: &[u64] = choices.pick(&[&[1, 2, 3][..], &[1], &[1, 2], &[3, 2, 1], &[2, 1, 3, 4]]);
    let (second, third) = choices.pick(&[
        (Health::Fit, Health::Fit),
        (Health::Pending, Health::Fit),
        (Health::Down, Health::Fit),
        (Health::Fit, Health::Pending),
        (Health::Down, Health::Pending),
    ]);
    let (learner, promotes) = choices.pick(&[
        (None, false),
        (Some(Health::Fit), false),
        (Some(Health::Pending), false),
        (Some(Health::Fit), true),
        (Some(Health::Pending), true),
        (None, true),
    ]);

    let mut group = Scene::region(8, stores).led_from(1);
    group.set_health(2, second);
    group.set_health(3, third);
    if let Some(health) = learner {
        group = group.with_learner(LEARNER, 77);
        group.peers.rotate_right(1);
        group.set_health(LEARNER, health);
    }
    let changes: Vec<Change> = changes.iter().flatten().copied().collect();
    let removals = changes.iter().filter(|change| matches!(change, Change::Remove(_))).count();
    let moves = changes.iter().filter(|change| matches!(change, Change::Move(..))).count();
    // The contract promises that a `Remove` is the only change that removes a peer.
    choices.require(removals == 0 || removals + moves == 1);
    let goal = Goal::of(&group, &changes, promotes);
    Proposal { group, changes, promotes, goal }
}

const FIRST: [Option<Change>; 7] = [
    Some(Change::Transfer(2)),
    Some(Change::Add(6)),
    Some(Change::Move(1, 6)),
    Some(Change::Move(2, 6)),
    Some(Change::Remove(1)),
    Some(Change::Remove(2)),
    Some(Change::Remove(LEARNER)),
];

fn one_change(choices: &mut Choices) -> Proposal {
    let change = choices.pick(&FIRST);
    proposal(choices, &[change])
}

fn several_changes(choices: &mut Choices) -> Proposal {
    let first = choices.pick(&FIRST);
    let second = choices.pick(&[
        Some(Change::Add(7)),
        Some(Change::Transfer(1)),
        Some(Change::Transfer(3)),
        Some(Change::Transfer(6)),
        Some(Change::Move(1, 7)),
        Some(Change::Move(2, 7)),
        Some(Change::Move(3, 7)),
        Some(Change::Move(6, 7)),
        Some(Change::Remove(1)),
        Some(Change::Remove(2)),
    ]);
    let third = choices.pick(&[
        None,
        None,
        None,
        Some(Change::Transfer(7)),
        Some(Change::Move(1, 8)),
        Some(Change::Move(3, 8)),
        Some(Change::Remove(3)),
    ]);
    proposal(choices, &[first, second, third])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans, since 0.1.19
/// A proposal keeps the contract of `steps` in every small case.
///
/// The test goes through proposals of one to three changes, for groups of one to four voters. Some
/// followers are pending or down, and there may be a learner. Impossible changes must not cause a
/// panic.
///
/// Hint: the failure names the sentence. Note which peer leads after each of your steps.
fn every_small_plan_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &PLANNING, &[one_change, several_changes])
}
