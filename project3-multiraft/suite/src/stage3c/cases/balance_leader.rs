//! balance-leader on every small case.

use sim::failure::Outcome;

use super::balance::{Balance, Quirk, Shift, few_fit_stores, hosts};
use crate::harness::scheduler::cases::{Check, Choices, Decision, Scene, check_all};
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::World;

holes::graded_tests!(Scheduler);

impl Balance {
    fn is_possible_transfer(&self, Shift { region, from, to }: Shift) -> bool {
        from == region.leader_store()
            && region.can_lead_from(to)
            && self.0.host(from).is_in_service()
            && self.0.host(to).is_in_service()
            && self.is_movable(region)
    }

    fn evens_leaders(&self, Shift { from, to, .. }: Shift) -> bool {
        self.0.leaders(from) >= self.0.leaders(to) + 2
    }

    fn good_transfers(&self) -> impl Iterator<Item = Shift<'_>> {
        self.shifts().filter(|&shift| self.is_possible_transfer(shift) && self.evens_leaders(shift))
    }
}

/// Returns the transfer of the decision, if it changes no peers.
fn transferred(decision: &Decision) -> Option<Shift<'_>> {
    let (region, after) = decision.change()?;
    let shift = Shift { region, from: region.leader_store(), to: after.leader_store() };
    (after.conf_ver == region.conf_ver).then_some(shift)
}

const HOLE: &str = "3C.balance_leader";

const TRANSFERRING: [Check<Balance>; 6] = [
    Check::new(HOLE, "Returns `None` only if no transfer is good.", |(case, decision)| {
        decision.is_nothing().then(|| case.good_transfers().next().is_none())
    }),
    Check::new(
        HOLE,
        "A good transfer is between two stores `Board::in_service`, for a movable region, and to a \
         peer that can lead.",
        |(case, decision)| {
            let is_possible = |shift| case.is_possible_transfer(shift);
            (!decision.is_nothing()).then(|| transferred(decision).is_some_and(is_possible))
        },
    ),
    Check::new(HOLE, "Returns the best transfer, of `Kind::Leader`.", |(_, decision)| {
        decision.kind().map(|kind| kind == "leader")
    }),
    Check::new(HOLE, "It makes the two stores' `Board::leaders` more even.", |(case, decision)| {
        transferred(decision).map(|shift| case.evens_leaders(shift))
    }),
    Check::new(
        HOLE,
        "The best one relieves the store with the most leaders",
        |(case, decision)| {
            let leaders = case.0.leaders(transferred(decision)?.from);
            Some(case.good_transfers().all(|other| case.0.leaders(other.from) <= leaders))
        },
    ),
    Check::new(
        HOLE,
        "The best one ... goes to the region's store with the fewest.",
        |(case, decision)| {
            let chosen = transferred(decision)?;
            let mut others =
                case.good_transfers().filter(|other| other.region.id == chosen.region.id);
            Some(others.all(|other| case.0.leaders(other.to) >= case.0.leaders(chosen.to)))
        },
    ),
];

fn two_regions_to_transfer(choices: &mut Choices) -> Balance {
    let first: &[u64] =
        choices.pick(&[&[1, 2, 3][..], &[1, 3, 2], &[1, 2], &[2, 1, 3], &[1, 4, 2, 3], &[2, 3, 4]]);
    let second: &[u64] = choices.pick(&[
        &[][..],
        &[1, 2, 3],
        &[1, 4, 3],
        &[2, 3, 4],
        &[2, 4, 1],
        &[4, 3, 2],
        &[1, 2, 4],
        &[1, 3, 2],
    ]);
    let first_quirk = choices.pick(&[
        Quirk::None,
        Quirk::Down,
        Quirk::Learner,
        Quirk::Tail,
        Quirk::UnknownLeader,
        Quirk::Moving,
        Quirk::Transferring,
        Quirk::Elected,
        Quirk::Transferring,
    ]);
    let pending = choices.pick(&[None, Some(2), Some(3)]);
    let (second_quirk, second_pending) = choices.pick(&[
        (Quirk::None, None),
        (Quirk::None, Some(3)),
        (Quirk::None, None),
        (Quirk::Down, None),
    ]);
    // Each of these stores leads one more region, which has no other peer.
    let leaders: &[u64] = choices.pick(&[
        &[1][..],
        &[],
        &[1, 1],
        &[1, 2],
        &[1, 1, 2],
        &[1, 1, 3],
        &[1, 2, 2],
        &[1, 1, 2, 3],
        &[1, 2, 4, 4],
    ]);
    let hosts = hosts(choices);
    let ids = choices.pick(&[[8, 9], [9, 8]]);

    let settings = Settings { leader_schedule_limit: 1, ..Settings::default() };
    let mut case = Balance(Scene { settings, hosts, ..Scene::default() });
    case.add(Scene::region(ids[0], first), first_quirk, pending);
    case.add(Scene::region(ids[1], second), second_quirk, second_pending);
    for &store in leaders {
        case.0.fill([store], 10);
    }
    case
}

fn few_stores_in_service(choices: &mut Choices) -> Balance {
    few_fit_stores(choices, Settings { leader_schedule_limit: 1, ..Settings::default() })
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.25
/// balance-leader keeps the contract of `balance_leader` in every small case.
///
/// The test goes through five stores with different conditions and numbers of leaders. Two regions
/// vary in their stores and leaders, and in what may keep a peer from leading. In further cases,
/// only one store is in service, or none.
///
/// Hint: the failure names the sentence. If the best store or peer does not fit, the next one may.
fn every_small_transfer_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &TRANSFERRING, &[two_regions_to_transfer, few_stores_in_service])
}
