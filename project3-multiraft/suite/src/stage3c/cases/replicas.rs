//! The replica checker on every small case.
//!
//! A repair depends on the number of voters, on the store, the health and the role of each peer, on
//! the stores that could take a new peer, and on how full the stores are.
//!
//! The contract leaves some choices, and the checks accept them all:
//!
//! - A voter may be replaced by a move, or by an addition and a later removal.
//! - Of two needed voters on a lost and on a leaving store, either may be replaced first.
//! - Voters that are down, pending or on a leaving store may be ranked in any order.
//! - Two voters with the same flaws may be ranked by their stores alone, or by their roles first.
//! - The scheduler may refuse to remove a leaving voter that the majority needs. Nothing happens then.
//! - A region may wait while it has no working majority, or its leader's store is lost.

use sim::failure::Outcome;

use crate::harness::scheduler::cases::check_all;
use crate::harness::scheduler::cases::{Case, Check, Choices, Decision, Health, Host, Scene};
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, peer_id};

holes::graded_tests!(Scheduler);

/// A cluster whose first region is checked. The others only fill their stores.
struct Patrol(Scene);

impl Case for Patrol {
    type Result = Decision;

    fn run(&self, pd: &mut Pd) -> Outcome<Decision> {
        Decision::of_tick(pd, &self.0, &self.0.regions[..1])
    }

    fn describe(&self) -> Vec<String> {
        let mut lines = self.0.describe();
        lines.push(format!("the call: check_replicas for r{}", self.region().id));
        lines
    }
}

impl Patrol {
    /// Creates a cluster in which the region has these voters, on s1, s2 and so on.
    fn new(max_replicas: u64, region: Shape, voters: usize, hosts: [Host; 3]) -> Patrol {
        let hosts: Vec<Host> = hosts.into_iter().chain([Host::UP; 3]).take(voters).collect();
        let stores: Vec<u64> = (1..).take(voters).collect();
        let settings = Settings { max_replicas, replica_schedule_limit: 1, ..Settings::default() };
        let regions = vec![region.on(&stores).led_from(1)];
        Patrol(Scene { settings, hosts, regions, ..Scene::default() })
    }

    fn add_learner(&mut self, host: Host, health: Health) {
        self.0.hosts.push(host);
        let store = self.0.hosts.len() as u64;
        let mut region = self.region().clone().with_learner(store, peer_id(8, store));
        region.set_health(store, health);
        self.0.regions[0] = region;
    }

    fn region(&self) -> &Shape {
        &self.0.regions[0]
    }

    fn wanted(&self) -> usize {
        usize::try_from(self.0.settings.max_replicas).unwrap_or(usize::MAX)
    }

    fn voters(&self) -> impl Iterator<Item = u64> {
        voters(self.region())
    }

    fn learners(&self) -> impl Iterator<Item = u64> {
        self.region().stores().filter(|&store| !self.region().votes_on(store))
    }

    fn has_learner(&self) -> bool {
        self.learners().next().is_some()
    }

    fn must_go(&self, store: u64) -> bool {
        self.0.host(store).is_lost() || self.0.host(store).is_leaving()
    }

    /// Returns the number of voters that the region lacks on stores that stay.
    fn lacking(&self) -> usize {
        self.wanted().saturating_sub(self.voters().filter(|&store| !self.must_go(store)).count())
    }

    fn keeps(&self, learner: u64) -> bool {
        self.voters().count() < self.wanted() && !self.0.host(learner).is_lost()
    }

    fn waits_for(&self, learner: u64) -> bool {
        self.keeps(learner) && self.region().is_sick(learner)
    }

    /// Returns the reasons for which a voter goes before a healthy one, in no order.
    fn flaws(&self, store: u64) -> [bool; 3] {
        let region = self.region();
        let is_leaving = self.0.host(store).is_leaving();
        [region.down.contains(&store), region.pending.contains(&store), is_leaving]
    }

    /// Returns true if the contract lets the voter on `one` go before the voter on `other`.
    fn may_go_before(&self, one: u64, other: u64) -> bool {
        let leader = self.region().leader_store();
        let is_flawed = |store| self.flaws(store).contains(&true);
        let mut both = self.flaws(one).into_iter().zip(self.flaws(other));
        let has_own_flaw = both.any(|(ours, theirs)| ours && !theirs);
        let is_as_full = self.0.score(one) >= self.0.score(other);
        if self.0.host(one).is_lost() || self.0.host(other).is_lost() {
            return self.0.host(one).is_lost();
        }
        match (is_flawed(one), is_flawed(other)) {
            (true, true) => has_own_flaw || other == leader || is_as_full,
            (false, false) => other == leader || (one != leader && is_as_full),
            (is_worse, _) => is_worse,
        }
    }

    fn working(&self) -> impl Iterator<Item = u64> {
        self.voters()
            .filter(|&store| !self.region().is_sick(store) && !self.0.host(store).is_lost())
    }

    /// Returns true if the region could commit no repair now.
    fn is_stopped(&self) -> bool {
        2 * self.working().count() <= self.voters().count()
            || self.0.host(self.region().leader_store()).is_lost()
    }

    /// Returns true if the contract allows a removal that the scheduler refuses: that of a working
    /// voter on a leaving store, without which the working voters lose their majority.
    fn may_be_refused(&self) -> bool {
        2 * self.working().count() == self.voters().count() + 1
            && !self.voters().any(|store| self.0.host(store).is_lost())
            && self.working().any(|store| self.0.host(store).is_leaving())
    }
}

fn voters(region: &Shape) -> impl Iterator<Item = u64> {
    region.stores().filter(|&store| region.votes_on(store))
}

/// Returns the stores whose voters the repair removes, or `None` if it removes none.
fn removed_voters(case: &Patrol, repair: &Decision) -> Option<Vec<u64>> {
    let mut removed = repair.removed();
    removed.retain(|&store| case.region().votes_on(store));
    (!removed.is_empty()).then_some(removed)
}

const HOLE: &str = "3C.replica_checker";

const REPAIRING: [Check<Patrol>; 10] = [
    Check::new(HOLE, "A leftover learner is settled first.", |(case, repair)| {
        let (_, after) = repair.change().filter(|_| case.has_learner())?;
        let does_more = !repair.added().is_empty() || removed_voters(case, repair).is_some();
        let is_settled = |store| after.votes_on(store) || after.peer_on(store).is_none();
        Some(if does_more {
            case.learners().all(is_settled)
        } else {
            case.learners().any(is_settled)
        })
    }),
    Check::new(
        HOLE,
        "If the region lists too few voters and the learner's store is not lost, the region waits \
         until the learner is neither pending nor down, and keeps it.",
        |(case, repair)| {
            let mut kept = case.learners().filter(|&store| case.keeps(store)).peekable();
            kept.peek()?;
            let Some((_, after)) = repair.change() else {
                return Some(case.is_stopped() || kept.any(|store| case.waits_for(store)));
            };
            let is_early = |store| case.waits_for(store) && after.votes_on(store);
            Some(kept.all(|store| after.peer_on(store).is_some() && !is_early(store)))
        },
    ),
    Check::new(
        HOLE,
        "If the region lists too few voters and the learner's store is not lost, ... Otherwise it \
         goes.",
        |(case, repair)| {
            let mut unwanted = case.learners().filter(|&store| !case.keeps(store)).peekable();
            unwanted.peek()?;
            Some(match repair.change() {
                Some((_, after)) => unwanted.all(|store| !after.votes_on(store)),
                None => case.is_stopped() || case.learners().any(|store| case.waits_for(store)),
            })
        },
    ),
    Check::new(
        HOLE,
        "A needed voter stays until another store takes its place, because even a lost store may \
         come back.",
        |(case, repair)| {
            let (before, after) = repair.change()?;
            Some(voters(after).count() >= voters(before).count().min(case.wanted()))
        },
    ),
    Check::new(HOLE, "A voter that is not needed costs no snapshot.", |(case, repair)| {
        repair.change().map(|_| repair.added().len() <= case.lacking())
    }),
    Check::new(
        HOLE,
        "A missing voter is more urgent than a leaving store, which still has its copy.",
        |(case, repair)| {
            let (_, after) = repair.change()?;
            let has_copy = |&store: &u64| case.must_go(store) && !case.0.host(store).is_lost();
            let drains = removed_voters(case, repair)?.iter().any(has_copy);
            drains.then(|| voters(after).count() >= case.wanted())
        },
    ),
    Check::new(
        HOLE,
        "A new peer goes to the emptiest of `Board::targets` that can have it.",
        |(case, repair)| {
            let (scene, added) = (&case.0, repair.added());
            let fullest = added.iter().map(|&store| scene.score(store)).max()?;
            let (chosen, others): (Vec<u64>, Vec<u64>) =
                scene.targets(case.region()).partition(|store| added.contains(store));
            let is_emptiest = others.iter().all(|&other| scene.score(other) >= fullest);
            Some(chosen.len() == added.len() && is_emptiest)
        },
    ),
    Check::new(
        HOLE,
        "Of too many voters, the least useful one goes. From worst to best: on a lost store; down, \
         pending or on a leaving store; a follower; the leader. Among equals, the fullest store \
         loses its peer.",
        |(case, repair)| {
            let removed = removed_voters(case, repair)?;
            let mut kept = case.voters().filter(|store| !removed.contains(store));
            let is_better = |other| removed.iter().all(|&one| case.may_go_before(one, other));
            (case.voters().count() > case.wanted()).then(|| kept.all(is_better))
        },
    ),
    Check::new(
        HOLE,
        "One repair after the other leads to exactly `max_replicas` voters, no learner, and no \
         peer on a store that is lost or leaving. This holds for the tail, too.",
        |(case, repair)| {
            let can_grow = case.lacking() > 0 && case.0.targets(case.region()).next().is_some();
            let can_shrink = case.voters().count() > case.wanted();
            let is_closer = if can_shrink {
                !repair.added().is_empty() || !repair.removed().is_empty()
            } else {
                !repair.added().is_empty() && repair.removed().iter().all(|&s| case.must_go(s))
            };
            let may_wait = case.has_learner()
                || (can_shrink && case.may_be_refused())
                || (case.is_stopped() && repair.change().is_none());
            (!may_wait && (can_grow || can_shrink)).then_some(is_closer)
        },
    ),
    Check::new(
        HOLE,
        "Returns the region's next repair, or `None` if it needs none or has to wait.",
        |(case, repair)| {
            let is_whole = case.voters().count() == case.wanted() && case.lacking() == 0;
            (is_whole && !case.has_learner()).then(|| repair.is_nothing())
        },
    ),
];

/// The stores of a follower.
const HOSTS: [Host; 7] = [
    Host::UP,
    Host::LEAVING,
    Host::LOST,
    Host::UP,
    Host::SILENT,
    Host::LEAVING_AND_LOST,
    Host::BUSY,
];

/// A region without learners, in which the leader and two followers vary.
fn voters_only(choices: &mut Choices) -> Patrol {
    let (wanted, voters) = choices.pick(&[
        (3, 3),
        (3, 2),
        (3, 4),
        (3, 1),
        (3, 5),
        (1, 1),
        (1, 2),
        (1, 3),
        (5, 4),
        (5, 5),
        (5, 6),
    ]);
    let leader =
        choices.pick(&[Host::UP, Host::UP, Host::UP, Host::LEAVING, Host::LOST, Host::BUSY]);
    let hosts = [leader, choices.pick(&HOSTS), choices.pick(&HOSTS)];
    let healths = [choices.pick(&Health::ALL), choices.pick(&Health::ALL)];
    let spares: &[Host] = choices.pick(&[
        &[Host::UP][..],
        &[],
        &[Host::UP, Host::UP],
        &[Host::UP, Host::UP, Host::UP],
        &[Host::BUSY, Host::UP],
        &[Host::SILENT, Host::LEAVING],
        &[Host::UP, Host::LOST],
    ]);
    let fullest = choices.pick(&[None, Some(1), Some(2), Some(3), Some(4)]);
    let fuller_parity = choices.pick(&[None, Some(0), Some(1)]);
    let (is_tail, by_count) = choices.pick(&[(false, false), (true, false), (false, true)]);
    let is_reversed = choices.pick(&[false, true]);

    let region = if is_tail { Shape::tail(&[]) } else { Scene::region(8, &[]) };
    let mut case = Patrol::new(wanted, region, voters, hosts);
    let scene = &mut case.0;
    scene.settings.by_count = by_count;
    scene.hosts.extend(spares);
    scene.regions[0].set_health(2, healths[0]);
    scene.regions[0].set_health(3, healths[1]);
    if is_reversed {
        scene.regions[0].peers.reverse();
    }
    let stores = || 1..=(voters + spares.len()) as u64;
    scene.fill(stores().filter(|&store| Some(store) == fullest), 50);
    scene.fill(stores().filter(|&store| Some(store % 2) == fuller_parity), 20);
    // A leader that must go cannot do so before a follower is able to take over.
    let has_heir = case.voters().any(|store| store != 1 && case.region().can_lead_from(store));
    choices.require(has_heir || !case.must_go(1) || voters <= case.wanted());
    case
}

/// A region with one or two leftover learners.
fn with_learners(choices: &mut Choices) -> Patrol {
    let (wanted, voters) = choices.pick(&[(3, 2), (3, 3), (3, 1), (3, 4), (1, 1), (5, 3), (5, 4)]);
    let host = choices.pick(&[
        Host::UP,
        Host::LEAVING,
        Host::LOST,
        Host::SILENT,
        Host::BUSY,
        Host::LEAVING_AND_LOST,
        Host::TOMBSTONE,
    ]);
    let health = choices.pick(&Health::ALL);
    let second = choices.pick(&[
        None,
        None,
        None,
        None,
        Some((Host::UP, Health::Fit)),
        Some((Host::UP, Health::Pending)),
        Some((Host::LOST, Health::Down)),
    ]);
    let (follower, follower_health) = choices.pick(&[
        (Host::UP, Health::Fit),
        (Host::UP, Health::Pending),
        (Host::UP, Health::Down),
        (Host::LEAVING, Health::Fit),
        (Host::LOST, Health::Down),
    ]);
    let has_spare = choices.pick(&[true, false]);
    let (is_tail, is_reversed) = choices.pick(&[(false, false), (false, true), (true, false)]);

    let region = if is_tail { Shape::tail(&[]) } else { Scene::region(8, &[]) };
    let mut case = Patrol::new(wanted, region, voters, [Host::UP, follower, Host::UP]);
    case.0.regions[0].set_health(2, follower_health);
    case.add_learner(host, health);
    if let Some((host, health)) = second {
        case.add_learner(host, health);
    }
    case.0.hosts.extend(has_spare.then_some(Host::UP));
    if is_reversed {
        case.0.regions[0].peers.reverse();
    }
    case
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.18
/// The replica checker keeps the contract of `check_replicas` in every small case.
///
/// The test goes through regions with too few, enough and too many voters, with and without
/// learners. Their peers are healthy, pending or down, on stores that are up, silent, leaving or
/// lost. Other stores can take a new peer, or cannot.
///
/// Hint: the failure names the sentence. A peer can be in two conditions at once: which of your
/// branches takes it?
fn every_small_repair_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &REPAIRING, &[voters_only, with_learners])
}
