//! The clusters in which the two balancers are checked.
//!
//! A choice depends on the stores' conditions and loads, and on two regions: their stores, their
//! leaders, and whatever may keep them from moving. The checks list all good changes, so they
//! accept either side of a tie.

use proto::metapb::PeerRole;
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Choices, Decision, Health, Host, Scene};
use crate::harness::scheduler::protocol::{Change, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL};

/// A cluster in which one balancer may start one operator.
pub(super) struct Balance(pub(super) Scene);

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
pub(super) struct Shift<'s> {
    pub(super) region: &'s Shape,
    pub(super) from: u64,
    pub(super) to: u64,
}

/// The thing that sets a region apart from a healthy one, besides a pending peer.
#[derive(Clone, Copy)]
pub(super) enum Quirk {
    None,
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
    /// The report before had another size.
    Resized,
    /// The report before had the last peer as its leader.
    Elected,
    ElectedAndResized,
    /// The report before had all followers as pending.
    Recovered,
}

impl Balance {
    /// Adds a region, unless it has no peers. A follower on the store `pending` is pending.
    pub(super) fn add(&mut self, mut region: Shape, quirk: Quirk, pending: Option<u64>) {
        let scene = &mut self.0;
        let Some(last) = region.stores().last() else { return };
        let (id, leader) = (region.id, region.leader_store());
        if matches!(quirk, Quirk::Tail) {
            region = Shape { peers: region.peers, ..Shape::tail(&[]) };
        }
        if let Some(store) = pending {
            region.set_health(store, Health::Pending);
        }
        match quirk {
            Quirk::Down => region.set_health(last, Health::Down),
            Quirk::Learner if last != leader => {
                let peer = region.peers.last_mut().expect("the region has peers");
                peer.set_role(PeerRole::Learner);
            }

            Quirk::UnknownLeader => return scene.unheard.push(region),
            Quirk::Moving => {
                let target = scene.targets(&region).last();
                scene.running = target.map(|to| (id, Change::Move(leader, to)));
            }
            Quirk::Transferring if last != leader && region.can_lead_from(last) => {
                scene.running = Some((id, Change::Transfer(last)));
            }
            Quirk::Resized => scene.earlier.push(region.clone().of(region.size + 30)),
            Quirk::Elected | Quirk::ElectedAndResized => {
                let size = region.size + if matches!(quirk, Quirk::Elected) { 0 } else { 30 };
                scene.earlier.push(Shape {
                    size,
                    pending: Vec::new(),
                    ..region.clone().led_from(last)
                });
                region.term += 1;
            }
            Quirk::Recovered => {
                let pending = region.stores().skip(1).collect();
                scene.earlier.push(Shape { pending, ..region.clone() });
            }
            Quirk::None | Quirk::Tail | Quirk::Learner | Quirk::Transferring => {}
        }
        scene.regions.push(region);
    }

    /// Returns `Board::is_movable`.
    pub(super) fn is_movable(&self, region: &Shape) -> bool {
        region.down.is_empty()
            && region.stores().all(|store| region.votes_on(store))
            && region.id != TAIL
            && self.0.change_of(region).is_none()
    }

    /// Returns all pairs of a peer's store and another store, for all regions.
    pub(super) fn shifts(&self) -> impl Iterator<Item = Shift<'_>> {
        let peers = self.0.regions.iter().flat_map(|r| r.stores().map(move |from| (r, from)));
        peers.flat_map(|(region, from)| {
            self.0.stores().map(move |(to, _)| Shift { region, from, to })
        })
    }
}

/// Returns the conditions of five stores, of which at most one is unusual.
pub(super) fn hosts(choices: &mut Choices) -> Vec<Host> {
    let mut hosts = vec![Host::UP; 5];
    let unusual = [Host::UP, Host::BUSY, Host::SILENT, Host::LEAVING, Host::LOST];
    let (at, host) = (choices.pick(&[0, 1, 2, 3, 4]), choices.pick(&unusual));
    hosts[at] = host;
    hosts
}

/// Returns a cluster in which few stores or none can take part: all but one have the same condition.
pub(super) fn few_fit_stores(choices: &mut Choices, settings: Settings) -> Balance {
    let conditions = [Host::UP, Host::BUSY, Host::SILENT, Host::LEAVING];
    let mut hosts = vec![choices.pick(&conditions); 4];
    let at = choices.pick(&[0, 3]);
    hosts[at] = choices.pick(&conditions);
    let region_count = choices.pick(&[0, 3]);

    let mut case = Balance(Scene { settings, hosts, ..Scene::default() });
    for _ in 0..region_count {
        case.0.fill([1, 2, 3], 10);
    }
    case
}
