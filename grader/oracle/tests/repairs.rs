//! No order of the scheduler takes a working majority from a region, and that guard leaves no region
//! unrepaired.
//!
//! The tests go through every small region. They judge given code and the reference's replica
//! checker, whose contract also allows other orders, so they are not graded.

use std::collections::BTreeMap;

use multiraft::scheduler::{Change, Cluster, Config, Millis, Status, is_voter};
use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole, Region, RegionEpoch, Store};
use proto::pdpb::{
    BootstrapRequest, PeerStats, PutStoreRequest, RegionHeartbeatRequest, RegionHeartbeatResponse,
    RequestHeader, StoreHeartbeatRequest, StoreStats,
};
use standalone::keys::TAIL_START;

const REGION: u64 = 1;
const HEADER: Option<RequestHeader> = Some(RequestHeader { cluster_id: 1, sender_id: 0 });

/// The condition of a peer and of its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Healthy,
    Pending,
    Down,
    Leaving,
    Lost,
}
use State::{Down, Healthy, Leaving, Lost, Pending};

const STATES: [State; 5] = [Healthy, Pending, Down, Leaving, Lost];

/// A region on the stores 1, 2 and so on. Its first voter leads.
#[derive(Debug, Clone)]
struct Case {
    wanted: usize,
    voters: Vec<State>,
    learner: Option<State>,
    /// The number of healthy stores without a peer.
    spares: usize,
}

/// A scheduler, and a region that obeys it.
struct Group {
    scheduler: Cluster,
    now: Millis,
    states: BTreeMap<u64, State>,
    region: Region,
    leader: u64,
    term: u64,
}

fn store(id: u64) -> Store {
    Store { id, address: format!("127.0.0.1:{id}"), ..Default::default() }
}

fn peer(store_id: u64, role: PeerRole) -> Peer {
    Peer { id: 100 + store_id, store_id, role: role.into() }
}

fn epoch(conf_ver: u64, version: u64) -> RegionEpoch {
    RegionEpoch { conf_ver, version }
}

/// Returns all lists of up to `most` voters whose first one can lead.
fn all_voters(most: usize) -> Vec<Vec<State>> {
    let mut all = vec![vec![Healthy], vec![Leaving]];
    let mut next = 0;
    while all[next].len() < most {
        let shorter = all[next].clone();
        all.extend(STATES.map(|state| [&shorter[..], &[state]].concat()));
        next += 1;
    }
    all
}

impl Group {
    fn new(case: &Case) -> Group {
        let config = Config {
            max_replicas: case.wanted,
            leader_schedule_limit: 0,
            region_schedule_limit: 0,
            ..Config::default()
        };
        let now = config.max_store_down_time + 1;
        let mut scheduler = Cluster::open(config, [], 1, 0).unwrap();
        let peers = vec![peer(1, PeerRole::Voter)];
        let first =
            Region { id: REGION, region_epoch: Some(epoch(1, 1)), peers, ..Default::default() };
        let region = Some(first.clone());
        scheduler.bootstrap(BootstrapRequest { header: HEADER, store: Some(store(1)), region }, 0);

        let spares = vec![Healthy; case.spares];
        let states = case.voters.iter().chain(&case.learner).chain(&spares).copied();
        let states: BTreeMap<u64, State> = (1..).zip(states).collect();
        for (&id, &state) in &states {
            // A store that is down has been silent for a minute.
            let heard = if state == Down { now - 60_000 } else { 0 };
            scheduler.put_store(PutStoreRequest { header: HEADER, store: Some(store(id)) }, heard);
            if state == Leaving {
                scheduler.remove_store(id).unwrap();
            }
        }

        let roles = case.voters.iter().map(|_| PeerRole::Voter);
        let roles = roles.chain(case.learner.map(|_| PeerRole::Learner));
        let region = Region {
            end_key: TAIL_START.to_vec().into(),
            region_epoch: Some(epoch(9, 2)),
            peers: (1..).zip(roles).map(|(store, role)| peer(store, role)).collect(),
            ..first
        };
        let mut group = Group { scheduler, now, states, region, leader: 1, term: 6 };
        group.report_tail();
        group.report();
        group
    }

    /// Reports the last region, without which the scheduler repairs nothing.
    fn report_tail(&mut self) {
        let leader = Peer { id: 99, ..peer(1, PeerRole::Voter) };
        let start_key = TAIL_START.to_vec().into();
        let region_epoch = Some(epoch(1, 2));
        let tail =
            Region { id: 2, start_key, region_epoch, peers: vec![leader], ..Region::default() };
        let (region, leader) = (Some(tail), Some(leader));
        let beat = RegionHeartbeatRequest { header: HEADER, region, leader, ..Default::default() };
        self.scheduler.region_heartbeat(beat, self.now).unwrap();
    }

    fn state(&self, peer: &Peer) -> State {
        self.states[&peer.store_id]
    }

    /// Sends the heartbeats of the running stores, and that of the region.
    fn report(&mut self) {
        for (&store_id, _) in self.states.iter().filter(|(_, state)| !matches!(state, Down | Lost))
        {
            let stats = Some(StoreStats { store_id, ..Default::default() });
            let beat = StoreHeartbeatRequest { header: HEADER, stats, store_report: None };
            self.scheduler.store_heartbeat(beat, self.now);
        }
        let peers = || self.region.peers.iter().copied();
        let down = peers().filter(|peer| matches!(self.state(peer), Down | Lost));
        let beat = RegionHeartbeatRequest {
            header: HEADER,
            region: Some(self.region.clone()),
            leader: peers().find(|peer| peer.store_id == self.leader),
            term: self.term,
            pending_peers: peers().filter(|peer| self.state(peer) == Pending).collect(),
            down_peers: down.map(|peer| PeerStats { peer: Some(peer), down_seconds: 60 }).collect(),
            ..Default::default()
        };
        self.scheduler.region_heartbeat(beat, self.now).unwrap();
    }

    /// Obeys the region's next order, and reports the result. Returns false if there is no order.
    fn obey(&mut self) -> bool {
        let orders = self.scheduler.take_outbox().orders;
        let Some(order) = orders.iter().rfind(|order| order.region_id == REGION) else {
            return false;
        };
        self.carry_out(order);
        self.report();
        true
    }

    fn carry_out(&mut self, order: &RegionHeartbeatResponse) {
        if let Some(transfer) = &order.transfer_leader {
            self.leader = transfer.peer.unwrap().store_id;
            self.term += 1;
        }
        let Some(change) = &order.change_peer else { return };
        let peer = change.peer.unwrap();
        self.region.peers.retain(|old| old.id != peer.id);
        self.region.region_epoch.as_mut().unwrap().conf_ver += 1;
        if change.change_type() != ConfChangeType::RemoveNode {
            self.region.peers.push(peer);
        } else if self.state(&peer) == Pending {
            // Only the peer was behind. Its store can get a new one.
            self.states.insert(peer.store_id, Healthy);
        }
    }

    fn voters(&self) -> Vec<State> {
        self.region.peers.iter().filter(|p| is_voter(p)).map(|peer| self.state(peer)).collect()
    }

    fn learner(&self) -> Option<State> {
        self.region.peers.iter().find(|peer| !is_voter(peer)).map(|peer| self.state(peer))
    }

    fn has_target(&self) -> bool {
        let is_free = |store| self.region.peers.iter().all(|peer| peer.store_id != store);
        self.states.iter().any(|(&store, &state)| state == Healthy && is_free(store))
    }
}

fn has_majority(voters: &[State]) -> bool {
    2 * voters.iter().filter(|state| matches!(state, Healthy | Leaving)).count() > voters.len()
}

/// Lets the scheduler repair a region, and checks each step and the end.
fn repair(case: &Case) {
    let mut group = Group::new(case);
    let mut orders = 0;
    loop {
        group.now += 1_000;
        group.scheduler.tick(group.now);
        let before = orders;
        while group.obey() {
            orders += 1;
            assert!(orders < 50, "{case:?} is never finished");
            assert!(has_majority(&group.voters()), "{case:?} has become {:?}", group.voters());
        }
        if orders == before {
            break;
        }
    }
    let voters = group.voters();
    let all_stay = !voters.iter().any(|state| matches!(state, Leaving | Lost));
    let is_right = match group.learner() {
        Some(learner) => matches!(learner, Pending | Down) && voters.len() < case.wanted,
        None if voters.len() == case.wanted && all_stay => true,
        None => voters.len() <= case.wanted && !group.has_target(),
    };
    assert!(is_right, "{case:?} ends with {voters:?} and the learner {:?}", group.learner());
}

#[test]
fn every_region_with_a_working_majority_keeps_it_and_is_repaired() {
    for voters in all_voters(6).into_iter().filter(|voters| has_majority(voters)) {
        // A learner is settled before anything else, so it needs fewer voters beside it.
        let learners = STATES.into_iter().filter(|_| voters.len() <= 4).map(Some);
        for learner in learners.chain([None]) {
            for (wanted, spares) in [1, 3, 5].into_iter().flat_map(|n| [(n, 0), (n, 1), (n, 5)]) {
                repair(&Case { wanted, voters: voters.clone(), learner, spares });
            }
        }
    }
}

#[test]
fn an_administrator_may_remove_any_voter_that_the_majority_does_not_need() {
    for voters in all_voters(5).into_iter().filter(|voters| voters.len() > 1) {
        for at in 0..voters.len() {
            let case = Case { wanted: 3, voters: voters.clone(), learner: None, spares: 0 };
            let mut group = Group::new(&case);
            let removal = vec![Change::Remove { from: at as u64 + 1 }];
            let answer = group.scheduler.admin(REGION, removal, group.now);

            let mut rest = voters.clone();
            rest.remove(at);
            if has_majority(&voters) && !has_majority(&rest) {
                let why = answer.expect_err(&format!("voter {at} of {voters:?} is needed"));
                assert!(why.contains("no working majority"), "{why}");
                assert!(!group.obey(), "a refused removal is ordered");
            } else if has_majority(&voters) || !voters.iter().any(|s| matches!(s, Down | Lost)) {
                assert_eq!(answer, Ok(()), "voter {at} of {voters:?}");
            }
        }
    }
}

#[test]
fn a_report_without_a_majority_does_not_switch_the_guard_off() {
    for (voters, from, is_safe) in [
        // The first report of a new leader.
        (vec![Healthy, Pending, Down], 2, false),
        (vec![Healthy, Pending, Down], 3, true),
        // One of the stores that are down may be back.
        (vec![Healthy, Down, Down], 3, false),
        (vec![Healthy, Healthy, Down, Down, Down], 2, false),
        (vec![Healthy, Healthy, Down, Down], 3, true),
    ] {
        let case = Case { wanted: 3, voters, learner: None, spares: 0 };
        let mut group = Group::new(&case);
        let answer = group.scheduler.admin(REGION, vec![Change::Remove { from }], group.now);
        assert_eq!(answer.is_ok(), is_safe, "the removal from store {from} in {case:?}");
    }
}

#[test]
fn a_step_is_checked_again_when_it_is_ordered() {
    let removal = Change::Remove { from: 1 };
    let addition = Change::Add { to: 4 };
    // The store that fails after the first step, and whether the second step is still safe.
    for (change, third, fails, is_safe) in [
        (removal, Healthy, None, true),
        (removal, Healthy, Some(3), false),
        (addition, Down, None, true),
        (addition, Down, Some(4), false),
        (addition, Healthy, Some(4), true),
    ] {
        let case =
            Case { wanted: 3, voters: vec![Healthy, Healthy, third], learner: None, spares: 1 };
        let mut group = Group::new(&case);
        group.scheduler.admin(REGION, vec![change], group.now).unwrap();
        group.states.extend(fails.map(|store| (store, Down)));
        assert!(group.obey(), "the first step is safe");
        assert_eq!(group.obey(), is_safe, "{change:?} in {case:?}, while {fails:?} fails");
        let ended = group.scheduler.operators().history().last().unwrap();
        assert_eq!(ended.status, if is_safe { Status::Success } else { Status::Cancel });
    }
}

/// Begins a move from the last voter to a spare store, and returns both stores.
fn begin_move(voters: &[State]) -> (Group, u64, u64) {
    let case = Case { wanted: voters.len(), voters: voters.to_vec(), learner: None, spares: 1 };
    let mut group = Group::new(&case);
    let from = voters.len() as u64;
    let to = from + 1;
    group.scheduler.admin(REGION, vec![Change::Move { from, to }], group.now).unwrap();
    (group, from, to)
}

/// Obeys all orders, and returns the number of voters after each.
fn voter_counts(group: &mut Group) -> Vec<usize> {
    std::iter::from_fn(|| group.obey().then(|| group.voters().len())).collect()
}

#[test]
fn only_a_dead_voter_leaves_before_its_replacement_gets_a_vote() {
    // The voters at first, the old and the new peer after the copy, and the counts.
    for (voters, old, new, counts) in [
        (vec![Healthy, Healthy, Lost], Lost, Healthy, vec![3, 2, 3]),
        (vec![Healthy, Healthy, Leaving], Down, Healthy, vec![3, 2, 3]),
        (vec![Healthy, Healthy, Healthy, Lost, Lost], Lost, Healthy, vec![5, 4, 5]),
        // The old peer works, or may be restarting.
        (vec![Healthy, Healthy, Healthy], Healthy, Healthy, vec![3, 4, 3]),
        (vec![Healthy, Healthy, Leaving], Leaving, Healthy, vec![3, 4, 3]),
        (vec![Healthy, Healthy, Leaving], Pending, Healthy, vec![3, 4, 3]),
        (vec![Healthy, Healthy, Down], Down, Healthy, vec![3, 4, 3]),
        (vec![Healthy, Leaving], Down, Healthy, vec![2, 3, 2]),
        // The new peer cannot take its place.
        (vec![Healthy, Healthy, Lost], Lost, Down, vec![3]),
    ] {
        let (mut group, from, to) = begin_move(&voters);
        group.states.extend([(from, old), (to, new)]);
        assert_eq!(voter_counts(&mut group), counts, "{voters:?}, from {old:?} to {new:?}");
    }
}

#[test]
fn a_dead_voter_stays_if_its_replacement_has_fallen_behind_again() {
    let (mut group, from, to) = begin_move(&[Healthy, Healthy, Leaving]);
    assert!(group.obey());
    // The order for the promotion is lost.
    group.scheduler.take_outbox();
    group.states.extend([(from, Down), (to, Pending)]);
    group.report();
    assert!(!group.obey());
}

#[test]
fn a_leader_that_dies_during_its_move_needs_no_transfer() {
    let voters = vec![Leaving, Healthy, Healthy];
    let mut group = Group::new(&Case { wanted: 3, voters, learner: None, spares: 2 });
    let moves = vec![Change::Move { from: 1, to: 4 }, Change::Move { from: 3, to: 5 }];
    group.scheduler.admin(REGION, moves, group.now).unwrap();
    group.states.insert(1, Down);
    group.leader = 2;
    group.term += 1;
    // The second move keeps its order.
    assert_eq!(voter_counts(&mut group), [3, 2, 3, 3, 4, 3]);
    assert_eq!(group.leader, 2);
    assert_eq!(group.scheduler.operators().history().last().unwrap().status, Status::Success);
}

#[test]
fn a_promotion_that_overtakes_the_early_removal_still_ends_the_repair() {
    let (mut group, from, _) = begin_move(&[Healthy, Healthy, Leaving]);
    assert!(group.obey());
    let promotion = group.scheduler.take_outbox().orders.pop().unwrap();
    group.states.insert(from, Down);
    group.report();
    // The leader will refuse the removal, because of its epoch.
    let removal = group.scheduler.take_outbox().orders.pop().unwrap();
    assert_eq!(removal.change_peer.unwrap().change_type(), ConfChangeType::RemoveNode);
    group.carry_out(&promotion);
    group.report();
    group.scheduler.tick(group.now);
    assert_eq!(voter_counts(&mut group), [3]);
    assert_eq!(group.voters(), [Healthy; 3]);
}
