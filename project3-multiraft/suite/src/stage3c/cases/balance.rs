//! balance-region and balance-leader on every small case.
//!
//! A choice depends on the stores' conditions and loads, and on two regions: their stores, their
//! leaders, their sizes, and whatever may keep them from moving. The checks list all good changes,
//! so they accept either side of a tie.

use proto::metapb::PeerRole;
use sim::failure::Outcome;

use crate::harness::scheduler::cases::check_all;
use crate::harness::scheduler::cases::{Case, Check, Choices, Decision, Health, Host, Scene};
use crate::harness::scheduler::protocol::{Change, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL, World};

holes::graded_tests!(Scheduler);

/// A cluster in which one balancer may start one operator.
struct Balance(Scene);

impl Case for Balance {
    type Result = Decision;

    fn run(&self, pd: &mut Pd) -> Outcome<Decision> {
        Decision::of_tick(pd, &self.0, &self.0.regions)
    }

    fn describe(&self) -> Vec<String> {
        self.0.describe()
    }
}

/// A peer or a leadership that goes from one store to another.
#[derive(Clone, Copy)]
struct Shift<'s> {
    region: &'s Shape,
    from: u64,
    to: u64,
}

/// The thing that sets a region apart from a healthy one. Some name a peer by its store.
#[derive(Clone, Copy)]
enum Quirk {
    None,
    Pending(u64),
    /// The last peer is down.
    Down,
    /// The last peer is a learner.
    Learner,
    Tail,
    UnknownLeader,
    /// An operator is moving the leader's peer.
    Moving,
    /// An operator is transferring the leadership to the last peer.
    Transferring,
    /// The report before had another size and another leader, and all its followers were pending.
    Changed,
}

impl Balance {
    /// Adds a region on these stores, unless there are none.
    fn add(&mut self, id: u64, stores: &[u64], size: u64, quirk: Quirk) {
        let scene = &mut self.0;
        let (&[leader, .., last] | &[leader @ last]) = stores else { return };
        let mut region = Scene::region(id, stores).of(size);
        match quirk {
            Quirk::Pending(store) => region.set_health(store, Health::Pending),
            Quirk::Down => region.set_health(last, Health::Down),
            Quirk::Learner if last != leader => {
                region.peers[stores.len() - 1].set_role(PeerRole::Learner);
            }
            Quirk::Tail => region = Shape::tail(stores),
            Quirk::UnknownLeader => return scene.unheard.push(region),
            Quirk::Moving => {
                let target = scene.targets(&region).last();
                scene.running = target.map(|to| (id, Change::Move(leader, to)));
            }
            Quirk::Transferring if last != leader => {
                scene.running = Some((id, Change::Transfer(last)));
            }
            Quirk::Changed => {
                let pending = stores[..stores.len() - 1].to_vec();
                scene
                    .earlier
                    .push(Shape { pending, ..region.clone().led_from(last).of(size + 30) });
                region.term += 1;
            }
            Quirk::None | Quirk::Learner | Quirk::Transferring => {}
        }
        scene.regions.push(region);
    }

    /// Returns `Board::is_movable`.
    fn is_movable(&self, region: &Shape) -> bool {
        region.down.is_empty()
            && region.stores().all(|store| region.votes_on(store))
            && region.id != TAIL
            && self.0.change_of(region).is_none()
    }

    /// Returns all pairs of a peer's store and another store, for all regions.
    fn shifts(&self) -> impl Iterator<Item = Shift<'_>> {
        let peers = self.0.regions.iter().flat_map(|r| r.stores().map(move |from| (r, from)));
        peers.flat_map(|(region, from)| {
            self.0.stores().map(move |(to, _)| Shift { region, from, to })
        })
    }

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

/// Returns the move of the decision, if it is exactly one.
fn moved(decision: &Decision) -> Option<Shift<'_>> {
    let (region, _) = decision.change()?;
    let (&[from], &[to]) = (&decision.removed()[..], &decision.added()[..]) else { return None };
    Some(Shift { region, from, to })
}

/// Returns the transfer of the decision, if it changes no peers.
fn transferred(decision: &Decision) -> Option<Shift<'_>> {
    let (region, after) = decision.change()?;
    let shift = Shift { region, from: region.leader_store(), to: after.leader_store() };
    (after.conf_ver == region.conf_ver).then_some(shift)
}

/// Returns 0 for the move of a pending peer, 1 for another follower, and 2 for the leader.
fn cost(Shift { region, from, .. }: Shift) -> u8 {
    u8::from(!region.pending.contains(&from)) + u8::from(region.leader_store() == from)
}

const REGION: &str = "3C.balance_region";

const MOVING: [Check<Balance>; 8] = [
    Check::new(REGION, "Returns `None` only if no move is good.", |(case, decision)| {
        decision.is_nothing().then(|| case.good_moves().next().is_none())
    }),
    Check::new(
        REGION,
        "It is safe. The region is movable, and is on exactly `max_replicas` stores before and \
         after. While one of its peers is pending, the others stay.",
        |(case, decision)| {
            (!decision.is_nothing())
                .then(|| moved(decision).is_some_and(|shift| case.is_safe(shift)))
        },
    ),
    Check::new(REGION, "Returns the best move of a peer, of `Kind::Region`.", |(_, decision)| {
        decision.kind().map(|kind| kind == "region")
    }),
    Check::new(
        REGION,
        "A good move goes from one of `Board::sources` to one of `Board::targets`",
        |(case, decision)| moved(decision).map(|shift| case.joins_source_and_target(shift)),
    ),
    Check::new(
        REGION,
        "It is worth a snapshot: the source's score is still larger than the target's afterwards.",
        |(case, decision)| moved(decision).map(|shift| case.is_worth_a_snapshot(shift)),
    ),
    Check::new(REGION, "The best one relieves the fullest store.", |(case, decision)| {
        let score = case.0.score(moved(decision)?.from);
        Some(case.good_moves().all(|other| case.0.score(other.from) <= score))
    }),
    Check::new(
        REGION,
        "Of that store's peers, a pending one is cheapest, because it needs a snapshot anyway. A \
         leader costs most, because clients notice.",
        |(case, decision)| {
            let chosen = moved(decision)?;
            let mut others = case.good_moves().filter(|other| other.from == chosen.from);
            Some(others.all(|other| cost(other) >= cost(chosen)))
        },
    ),
    Check::new(
        REGION,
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

const LEADER: &str = "3C.balance_leader";

const TRANSFERRING: [Check<Balance>; 6] = [
    Check::new(LEADER, "Returns `None` only if no transfer is good.", |(case, decision)| {
        decision.is_nothing().then(|| case.good_transfers().next().is_none())
    }),
    Check::new(
        LEADER,
        "A good transfer is between two stores `Board::in_service`, for a movable region, and to a \
         peer that can lead.",
        |(case, decision)| {
            let is_possible = |shift| case.is_possible_transfer(shift);
            (!decision.is_nothing()).then(|| transferred(decision).is_some_and(is_possible))
        },
    ),
    Check::new(LEADER, "Returns the best transfer, of `Kind::Leader`.", |(_, decision)| {
        decision.kind().map(|kind| kind == "leader")
    }),
    Check::new(
        LEADER,
        "It makes the two stores' `Board::leaders` more even.",
        |(case, decision)| transferred(decision).map(|shift| case.evens_leaders(shift)),
    ),
    Check::new(
        LEADER,
        "The best one relieves the store with the most leaders",
        |(case, decision)| {
            let leaders = case.0.leaders(transferred(decision)?.from);
            Some(case.good_transfers().all(|other| case.0.leaders(other.from) <= leaders))
        },
    ),
    Check::new(
        LEADER,
        "The best one ... goes to the region's store with the fewest.",
        |(case, decision)| {
            let chosen = transferred(decision)?;
            let mut others =
                case.good_transfers().filter(|other| other.region.id == chosen.region.id);
            Some(others.all(|other| case.0.leaders(other.to) >= case.0.leaders(chosen.to)))
        },
    ),
];

/// Returns the conditions of five stores, of which at most one is unusual.
fn hosts(choices: &mut Choices) -> Vec<Host> {
    let mut hosts = vec![Host::UP; 5];
    let unusual = [Host::UP, Host::BUSY, Host::SILENT, Host::LEAVING, Host::LOST];
    let (at, host) = (choices.pick(&[0, 1, 2, 3, 4]), choices.pick(&unusual));
    hosts[at] = host;
    hosts
}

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
        Quirk::Pending(1),
        Quirk::Pending(2),
        Quirk::Pending(3),
        Quirk::Down,
        Quirk::Learner,
        Quirk::Tail,
        Quirk::UnknownLeader,
        Quirk::Moving,
        Quirk::Changed,
    ]);
    let second_quirk = choices.pick(&[
        Quirk::None,
        Quirk::Pending(1),
        Quirk::None,
        Quirk::Pending(2),
        Quirk::Down,
    ]);
    let sizes = [choices.pick(&[10, 1, 20, 40]), choices.pick(&[10, 1, 20])];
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
    case.add(ids[0], &first[..first.len() - surplus], sizes[0], first_quirk);
    case.add(ids[1], &second[..second.len().saturating_sub(surplus)], sizes[1], second_quirk);
    // A load counts regions under the policy `count`, and tens of bytes otherwise.
    for level in 1..=4 {
        let is_filled = |load: u64| if by_count { load >= level } else { load == level };
        let filled = (1..).zip(loads).filter(|&(_, load)| is_filled(load));
        case.0.fill(filled.map(|(store, _)| store), 10 * level);
    }
    case
}

fn two_regions_to_transfer(choices: &mut Choices) -> Balance {
    let first: &[u64] =
        choices.pick(&[&[1, 2, 3][..], &[1, 3, 2], &[1, 2], &[2, 1, 3], &[1, 4, 2, 3], &[2, 3, 4]]);
    let second: &[u64] =
        choices.pick(&[&[][..], &[1, 2, 3], &[1, 4, 3], &[2, 3, 4], &[2, 4, 1], &[4, 3, 2]]);
    let first_quirk = choices.pick(&[
        Quirk::None,
        Quirk::Pending(2),
        Quirk::Pending(3),
        Quirk::Down,
        Quirk::Learner,
        Quirk::Tail,
        Quirk::UnknownLeader,
        Quirk::Moving,
        Quirk::Transferring,
        Quirk::Changed,
    ]);
    let second_quirk = choices.pick(&[Quirk::None, Quirk::Pending(3), Quirk::None, Quirk::Down]);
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
    case.add(ids[0], first, 10, first_quirk);
    case.add(ids[1], second, 10, second_quirk);
    for &store in leaders {
        case.0.fill([store], 10);
    }
    case
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.18
/// balance-region keeps the contract of `balance_region` in every small case.
///
/// The test goes through five stores of different loads and conditions, under both policies. Two
/// regions vary in their stores, leaders and sizes, and in what may keep them from moving.
///
/// Hint: the failure names the sentence. If its region has reported twice and your choice looks
/// right, check that `accept` and `put` take over all of a new report.
fn every_small_move_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &MOVING, &[two_regions_to_move])
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.18
/// balance-leader keeps the contract of `balance_leader` in every small case.
///
/// The test goes through five stores with different conditions and numbers of leaders. Two regions
/// vary in their stores and leaders, and in what may keep a peer from leading.
///
/// Hint: the failure names the sentence. If the best store or peer does not fit, the next one may.
fn every_small_transfer_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &TRANSFERRING, &[two_regions_to_transfer])
}
