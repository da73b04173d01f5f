//! Three stores with a server's settings, whose regions tick at different rates.

use std::collections::VecDeque;

use proto::metapb::{Peer, Region};
use proto::pdpb::{RegionHeartbeatRequest, RegionHeartbeatResponse, TransferLeader};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::RaftMessage;
use raftkv::callback::callback;
use raftkv::peer::Micros;
use raftkv::store::Request;

use crate::raftstore::scene::{Scene, region};
use crate::raftstore::{Config, Store};

const REGION: u64 = 7;
const STORES: [u64; 3] = [1, 2, 3];
const TICK: Micros = 50_000;
const SECOND: Micros = 1_000_000;

/// The time by which a group advances at once.
const STEP: Micros = 10_000;

fn peer(store_id: u64) -> Peer {
    Peer { id: store_id, store_id, ..Peer::default() }
}

fn only_region() -> Region {
    Region { peers: STORES.map(peer).to_vec(), ..region(REGION, "a", "z", 3) }
}

struct Group {
    scenes: [Scene; 3],
    now: Micros,
    /// For each store, the ticks of the clock between two ticks of its regions.
    strides: [u64; 3],
    /// The store whose messages are lost, in both directions.
    cut_off: Option<u64>,
    latency: Micros,
    /// The messages on their way, with their time of arrival.
    messages: VecDeque<(Micros, RaftMessage)>,
}

impl Group {
    /// Returns a group in which store 1 leads, and has reported its followers as caught up.
    fn led_by_first(seed: u64) -> Group {
        let scenes = STORES.map(|store| {
            let mut config = Config::new(store, 1);
            config.first_regions = vec![only_region()];
            config.raft.seed = seed;
            config.raft.lease_read = true;
            Scene::as_server(config)
        });
        let messages = VecDeque::new();
        let mut group =
            Group { scenes, now: 0, strides: [1; 3], cut_off: None, latency: 0, messages };
        group.run_for(2 * SECOND);
        let leader = STORES.into_iter().find(|&store| group.leads(store)).expect("a store leads");
        group.transfer(leader, 1);
        group.run_for(3 * SECOND);
        assert!(group.leads(1));
        group
    }

    fn scene(&mut self, store: u64) -> &mut Scene {
        self.scenes.iter_mut().find(|scene| scene.store.id() == store).unwrap()
    }

    fn store(&mut self, store: u64) -> &mut Store {
        &mut self.scene(store).store
    }

    fn leads(&mut self, store: u64) -> bool {
        self.store(store).replicas[&REGION].leads()
    }

    fn sleeps(&self) -> bool {
        self.scenes.iter().all(|scene| scene.store.sleeps(REGION))
    }

    fn transfer(&mut self, from: u64, to: u64) {
        self.store(from).operator(RegionHeartbeatResponse {
            region_id: REGION,
            region_epoch: only_region().region_epoch,
            transfer_leader: Some(TransferLeader { peer: Some(peer(to)), peers: Vec::new() }),
            ..Default::default()
        });
    }

    /// Returns true if a store grants a read without waiting for any message.
    fn reads_by_lease(&mut self, store: u64) -> bool {
        let now = self.now;
        let scene = self.scene(store);
        let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
        let granted_reads = scene.granted_reads;
        scene.store.request(Request::Read(header, callback().0), now, now + SECOND).unwrap();
        scene.settle();
        scene.granted_reads > granted_reads
    }

    fn take_reports(&mut self) -> Vec<RegionHeartbeatRequest> {
        std::mem::take(&mut self.scene(1).reports)
    }

    fn run_for(&mut self, span: Micros) {
        for _ in 0..span / STEP {
            self.now += STEP;
            for (scene, stride) in self.scenes.iter_mut().zip(self.strides) {
                scene.store.set_now(self.now);
                if self.now.is_multiple_of(TICK) {
                    scene.store.tick_clock(self.now);
                }
                if self.now.is_multiple_of(stride * TICK) {
                    scene.store.tick_regions().unwrap();
                }
                scene.settle();
                let arrival = self.now + self.latency;
                self.messages.extend(scene.sent.drain(..).map(|message| (arrival, message)));
            }
            while self.messages.front().is_some_and(|(arrival, _)| *arrival <= self.now) {
                let (_, message) = self.messages.pop_front().unwrap();
                let ends = [message.from_peer, message.to_peer].map(|end| end.unwrap().store_id);
                if self.cut_off.is_none_or(|store| !ends.contains(&store)) {
                    self.store(ends[1]).message(message).unwrap();
                }
            }
        }
    }
}

#[test]
#[holes::skip_if_unwritten]
fn a_lease_ends_before_another_store_leads_at_any_rates_of_ticks() {
    let rates = [[1, 1, 1], [20, 1, 1], [3, 1, 1], [1, 20, 20], [1, 1, 20], [20, 20, 3]];
    for (strides, seed) in rates.into_iter().flat_map(|strides| [(strides, 1), (strides, 2)]) {
        let mut group = Group::led_by_first(seed);
        group.strides = strides;
        assert!(group.reads_by_lease(1), "the leader has no lease");
        group.cut_off = Some(1);
        let deadline = group.now + 60 * SECOND;
        while !group.leads(2) && !group.leads(3) {
            assert!(group.now < deadline, "no new leader with the strides {strides:?}");
            group.run_for(STEP);
        }
        assert!(!group.reads_by_lease(1), "a stale read with the strides {strides:?}");
    }
}

#[test]
#[holes::skip_if_unwritten]
fn slow_stores_fall_asleep_in_time_and_do_not_look_dead() {
    let mut group = Group::led_by_first(1);
    group.strides = [20; 3];
    group.run_for(10 * SECOND);
    group.strides = [200, 1, 200];
    for second in 0..30 {
        assert!(group.sleeps(), "the region is awake after {second} s");
        group.run_for(SECOND);
    }
    assert!(group.take_reports().iter().all(|report| report.down_peers.is_empty()));
}

#[test]
#[holes::skip_if_unwritten]
fn a_slow_leader_reports_only_news_in_time() {
    for idle_time in [0, 20 * SECOND] {
        let mut group = Group::led_by_first(1);
        group.strides = [20; 3];
        group.run_for(idle_time);
        group.take_reports();
        group.cut_off = Some(3);
        group.run_for(7 * SECOND);
        assert!(group.take_reports().len() <= 1, "reports without news have not slowed down");
        group.run_for(7 * SECOND);
        let reports = group.take_reports();
        let down = reports.iter().flat_map(|report| &report.down_peers).map(|down| down.peer);
        assert_eq!(down.collect::<Vec<_>>(), [Some(peer(3))]);
    }
}

#[test]
#[holes::skip_if_unwritten]
fn a_slow_leader_hands_over_between_two_heartbeats() {
    let mut group = Group::led_by_first(1);
    group.strides = [20; 3];
    group.run_for(2 * SECOND + 900_000);
    group.transfer(1, 2);
    group.run_for(SECOND);
    assert!(group.leads(2));
}

#[test]
#[holes::skip_if_unwritten]
fn a_region_falls_asleep_over_a_slow_link() {
    let mut group = Group::led_by_first(1);
    group.latency = 80_000;
    group.run_for(12 * SECOND);
    for _ in 0..100 {
        assert!(group.sleeps());
        group.run_for(TICK);
    }
}
