//! balance-region on every small case. The regions also vary in their sizes, under both policies.

use sim::failure::Outcome;

use super::balance::{Balance, Quirk, Shift, few_fit_stores, hosts};
use crate::harness::scheduler::cases::{Check, Choices, Decision, Scene, check_all};
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::World;

holes::graded_tests!(Scheduler);

impl Balance {
    fn joins_source_and_target(&self, Shift { from, to, .. }: Shift) -> bool {
        self.0.host(from).is_source() && self.0.host(to).is_in_service()
    }

    fn is_safe(&self, Shift { region, from, to }: Shift) -> bool {
        region.peers.len() as u64 == self.0.settings.max_replicas
            && region.peer_on(to).is_none()
            && region.pending.iter().all(|&store| store == from)
            && self.is_movable(region)
    }

    fn is_worth_a_snapshot(&self, Shift { region, from, to }: Shift) -> bool {
        self.0.score(from) > self.0.score(to) + 2 * self.0.weight(region)
    }

    fn good_moves(&self) -> impl Iterator<Item = Shift<'_>> {
        let safe = self.shifts().filter(|&shift| self.is_safe(shift));
        safe.filter(|&shift| self.joins_source_and_target(shift) && self.is_worth_a_snapshot(shift))
    }
}

/// Returns the move of the decision, if it is exactly one.
fn moved(decision: &Decision) -> Option<Shift<'_>> {
    let (region, _) = decision.change()?;
    let (&[from], &[to]) = (&decision.removed()[..], &decision.added()[..]) else { return None };
    Some(Shift { region, from, to })
}

/// Returns 0 for the move of a pending peer, 1 for another follower, and 2 for the leader.
fn cost(Shift { region, from, .. }: Shift) -> u8 {
    u8::from(!region.pending.contains(&from)) + u8::from(region.leader_store() == from)
}

const HOLE: &str = "3C.balance_region";

const MOVING: [Check<Balance>; 8] = [
    Check::new(HOLE, "Returns `None` only if no move is good.", |(case, decision)| {
        decision.is_nothing().then(|| case.good_moves().next().is_none())
    }),
    Check::new(
        HOLE,
        "It is safe. The region is movable, and is on exactly `max_replicas` stores before and \
         after. While one of its peers is pending, the others stay.",
        |(case, decision)| {
            (!decision.is_nothing())
                .then(|| moved(decision).is_some_and(|shift| case.is_safe(shift)))
        },
    ),
    Check::new(HOLE, "Returns the best move of a peer, of `Kind::Region`.", |(_, decision)| {
        decision.kind().map(|kind| kind == "region")
    }),
    Check::new(
        HOLE,
        "A good move goes from one of `Board::sources` to one of `Board::targets`",
        |(case, decision)| moved(decision).map(|shift| case.joins_source_and_target(shift)),
    ),
    Check::new(
        HOLE,
        "It is worth a snapshot: the source's score is still larger than the target's afterwards.",
        |(case, decision)| moved(decision).map(|shift| case.is_worth_a_snapshot(shift)),
    ),
    Check::new(HOLE, "The best one relieves the fullest store.", |(case, decision)| {
        let score = case.0.score(moved(decision)?.from);
        Some(case.good_moves().all(|other| case.0.score(other.from) <= score))
    }),
    Check::new(
        HOLE,
        "Of that store's peers, a pending one is cheapest, because it needs a snapshot anyway. A \
         leader costs most, because clients notice.",
        |(case, decision)| {
            let chosen = moved(decision)?;
            let mut others = case.good_moves().filter(|other| other.from == chosen.from);
            Some(others.all(|other| cost(other) >= cost(chosen)))
        },
    ),
    Check::new(
        HOLE,
        "The peer goes to the emptiest store that can have it.",
        |(case, decision)| {
            let (scene, chosen) = (&case.0, moved(decision)?);
            Some(
                scene
                    .targets(chosen.region)
                    .all(|other| scene.score(other) >= scene.score(chosen.to)),
            )
        },
    ),
];

fn two_regions_to_move(choices: &mut Choices) -> Balance {
    let places: [&[u64]; 7] =
        [&[2, 1, 3], &[1, 2, 3], &[3, 4, 1], &[1, 4, 5], &[2, 3, 4], &[1, 2], &[2, 1, 3, 4]];
    let first = choices.pick(&places);
    let second: &[u64] = choices.pick(&[
        &[][..],
        &[2, 1, 3],
        &[1, 2, 3],
        &[4, 1, 2],
        &[1, 3, 5],
        &[5, 4, 1],
        &[3, 2, 5],
    ]);
    let first_quirk = choices.pick(&[
        Quirk::None,
        Quirk::Down,
        Quirk::Learner,
        Quirk::Tail,
        Quirk::UnknownLeader,
        Quirk::Moving,
        Quirk::Resized,
        Quirk::Elected,
        Quirk::ElectedAndResized,
        Quirk::Recovered,
    ]);
    let pending = choices.pick(&[None, Some(1), None, Some(1), Some(2), Some(3)]);
    let (second_quirk, second_pending) = choices.pick(&[
        (Quirk::None, None),
        (Quirk::None, Some(1)),
        (Quirk::None, None),
        (Quirk::None, Some(2)),
        (Quirk::Down, None),
    ]);
    let sizes =
        choices.pick(&[[10, 10], [1, 10], [10, 1], [20, 10], [10, 20], [1, 1], [40, 10], [20, 1]]);
    let loads = choices.pick(&[
        [3, 0, 0, 0, 0],
        [0, 0, 0, 0, 0],
        [1, 0, 0, 0, 0],
        [2, 0, 0, 1, 0],
        [4, 0, 0, 0, 2],
        [4, 2, 0, 2, 0],
        [2, 4, 0, 0, 0],
        [3, 3, 0, 1, 1],
        [4, 0, 2, 2, 2],
        [0, 2, 4, 0, 0],
        [2, 0, 0, 4, 0],
    ]);
    let hosts = hosts(choices);
    let (max_replicas, by_count) = choices.pick(&[(3, false), (3, false), (3, true), (1, false)]);
    let ids = choices.pick(&[[8, 9], [9, 8]]);

    let settings =
        Settings { max_replicas, by_count, region_schedule_limit: 1, ..Settings::default() };
    let mut case = Balance(Scene { settings, hosts, ..Scene::default() });
    let surplus = if max_replicas == 1 { 2 } else { 0 };
    let (first, second) =
        (&first[..first.len() - surplus], &second[..second.len().saturating_sub(surplus)]);
    case.add(Scene::region(ids[0], first).of(sizes[0]), first_quirk, pending);
    case.add(Scene::region(ids[1], second).of(sizes[1]), second_quirk, second_pending);
    // A load counts regions under the policy `count`, and tens of bytes otherwise.
    for level in 1..=4 {
        let is_filled = |load: u64| if by_count { load >= level } else { load == level };
        let filled = (1..).zip(loads).filter(|&(_, load)| is_filled(load));
        case.0.fill(filled.map(|(store, _)| store), 10 * level);
    }
    case
}

fn few_sources_and_targets(choices: &mut Choices) -> Balance {
    few_fit_stores(choices, Settings { region_schedule_limit: 1, ..Settings::default() })
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.25
/// balance-region keeps the contract of `balance_region` in every small case.
///
/// The test goes through five stores of different loads and conditions, under both policies. Two
/// regions vary in their stores, leaders and sizes, and in what may keep them from moving. In
/// further cases, no store is a source, or none is a target.
///
/// Hint: the failure names the sentence. If its region has reported twice and your choice looks
/// right, check that `accept` and `put` take over all of a new report.
fn every_small_move_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &MOVING, &[two_regions_to_move, few_sources_and_targets])
}
