//! The scheduler beside a model of stores with small disks. The tests pass over unwritten stages.

use std::collections::BTreeMap;

use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, Region, RegionEpoch, Store};
use proto::pdpb::{
    BootstrapRequest, PutStoreRequest, RegionHeartbeatRequest, RequestHeader,
    StoreHeartbeatRequest, StoreStats,
};
use standalone::keys::TAIL_START;

use crate::scheduler::{Change, Cluster, Config, Millis, StoreRegions};

const MIB: u64 = 1 << 20;
const RESERVE: u64 = 100 * MIB;
const PLENTY: u64 = 100_000 * MIB;

/// The size of each region. A move counts with four times as much.
const SIZE: u64 = 10 * MIB;

/// The number of regions, with the tail.
const REGIONS: u8 = 30;

const HEADER: Option<RequestHeader> = Some(RequestHeader { cluster_id: 1, sender_id: 0 });

struct World {
    cluster: Cluster,
    regions: BTreeMap<u64, RegionHeartbeatRequest>,
    /// False if new peers stay pending.
    delivers_snapshots: bool,
    now: Millis,
}

impl World {
    /// Creates stores 1 to 3, each with a peer of every region. Store 1 has all leaders.
    fn new(config: Config) -> Option<World> {
        crate::stages::require_scheduler().ok()?;
        let mut cluster = Cluster::open(config, [], 1, 0).unwrap();
        let region = Some(Region {
            id: 1_000,
            region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
            peers: vec![Peer { id: 1_001, store_id: 1, ..Default::default() }],
            ..Default::default()
        });
        let store = Some(Store { id: 1, ..Default::default() });
        cluster.bootstrap(BootstrapRequest { header: HEADER, store, region }, 0);
        let bound = |n| match n {
            0 | REGIONS => Vec::new(),
            _ if n == REGIONS - 1 => TAIL_START.to_vec(),
            _ => vec![n],
        };
        let regions = (0..REGIONS).map(|n| {
            let id = 1_000 + 10 * u64::from(n);
            let peers = [1, 2, 3].map(|n| Peer { id: id + n, store_id: n, ..Default::default() });
            let region = Region {
                id,
                start_key: bound(n).into(),
                end_key: bound(n + 1).into(),
                region_epoch: Some(RegionEpoch { conf_ver: 3, version: 2 }),
                peers: peers.into(),
            };
            let report = RegionHeartbeatRequest {
                header: HEADER,
                region: Some(region),
                leader: Some(peers[0]),
                approximate_size: SIZE,
                ..Default::default()
            };
            (id, report)
        });
        let mut world =
            World { cluster, regions: regions.collect(), delivers_snapshots: true, now: 0 };
        for store in 1..=3 {
            world.add(store);
            world.report(store, PLENTY);
        }
        Some(world)
    }

    fn add(&mut self, id: u64) {
        let store = Store { id, address: id.to_string(), last_heartbeat: 1, ..Default::default() };
        self.cluster.put_store(PutStoreRequest { header: HEADER, store: Some(store) }, self.now);
    }

    fn report(&mut self, store_id: u64, available: u64) {
        let stats = Some(StoreStats {
            store_id,
            capacity: PLENTY,
            available,
            reserve: RESERVE,
            is_short_of_space: available < RESERVE,
            ..Default::default()
        });
        let beat = StoreHeartbeatRequest { header: HEADER, stats, store_report: None };
        self.cluster.store_heartbeat(beat, self.now);
    }

    /// Runs for three seconds without a report of a store. The leaders obey all orders.
    fn run(&mut self) {
        for _ in 0..30 {
            self.now += 100;
            for report in self.regions.values() {
                self.cluster.region_heartbeat(report.clone(), self.now).unwrap();
            }
            self.cluster.tick(self.now);
            for order in self.cluster.take_outbox().orders {
                let report = self.regions.get_mut(&order.region_id).unwrap();
                let region = report.region.as_mut().unwrap();
                if order.region_epoch != region.region_epoch {
                    continue;
                }
                report.leader = order.transfer_leader.map_or(report.leader, |to| to.peer);
                let Some(change) = order.change_peer else { continue };
                let (peer, kind) = (change.peer.unwrap(), change.change_type());
                if kind != ConfChangeType::RemoveNode && region.peers.contains(&peer) {
                    continue;
                }
                region.region_epoch.as_mut().unwrap().conf_ver += 1;
                region.peers.retain(|other| other.id != peer.id);
                report.pending_peers.retain(|other| other.id != peer.id);
                region.peers.extend((kind != ConfChangeType::RemoveNode).then_some(peer));
                if kind == ConfChangeType::AddLearnerNode && !self.delivers_snapshots {
                    report.pending_peers.push(peer);
                }
            }
        }
    }

    fn peers(&self, store: u64) -> usize {
        self.cluster.regions().on_store(store).map_or(0, StoreRegions::peers)
    }

    fn leaders(&self) -> [usize; 3] {
        [1, 2, 3].map(|store| self.cluster.regions().on_store(store).unwrap().leaders.len())
    }
}

#[test]
fn moves_count_until_the_store_has_reported_them() {
    for delivers_snapshots in [false, true] {
        let Some(mut world) = World::new(Config::default()) else { return };
        world.delivers_snapshots = delivers_snapshots;
        world.add(4);
        world.run();
        assert_eq!(world.peers(4), 0, "its free space is unknown");
        for (available, peers) in [(2 * RESERVE + 4 * SIZE - 1, 0), (2 * RESERVE + 12 * SIZE, 3)] {
            world.report(4, available);
            world.run();
            assert_eq!(world.peers(4), peers);
        }
        world.report(4, 2 * RESERVE + 8 * SIZE);
        world.run();
        assert_eq!(world.peers(4), if delivers_snapshots { 5 } else { 3 });
    }
}

#[test]
fn a_store_without_room_does_not_hold_up_balancing_or_repairs() {
    for (is_repair, small) in [(false, 0), (true, 2)] {
        let Some(mut world) = World::new(Config::default()) else { return };
        for (store, available) in [(4, RESERVE + 8 * SIZE), (5, PLENTY)] {
            world.add(store);
            world.report(store, available);
        }
        if is_repair {
            world.cluster.remove_store(3).unwrap();
        }
        world.run();
        assert_eq!(world.peers(4), small);
        assert!(world.peers(5) > 20, "store 5 has {} peers", world.peers(5));
    }
}

#[test]
fn an_administrator_cannot_overfill_a_store() {
    let config = Config { region_schedule_limit: 0, ..Config::default() };
    let Some(mut world) = World::new(config) else { return };
    world.add(4);
    world.report(4, RESERVE + 4 * SIZE);
    world.run();
    let mut add = |region| world.cluster.admin(region, vec![Change::Add { to: 4 }], world.now);
    assert_eq!(add(1_000), Ok(()));
    assert!(add(1_010).is_err_and(|why| why.contains("free space")));
}

#[test]
fn a_short_store_loses_the_peers_that_wait_for_a_snapshot() {
    for max_replicas in [3, 5] {
        let Some(mut world) = World::new(Config { max_replicas, ..Config::default() }) else {
            return;
        };
        world.delivers_snapshots = false;
        world.add(4);
        for (available, has_peers) in [(PLENTY, true), (RESERVE - 1, false)] {
            world.report(4, available);
            world.run();
            assert_eq!(world.peers(4) > 0, has_peers);
        }
        assert_eq!(world.cluster.operators().running().count(), 0);
    }
}

#[test]
fn a_short_store_leads_only_if_no_other_copy_has_room() {
    let Some(mut world) = World::new(Config::default()) else { return };
    for (store, available, leaders) in [
        (1, PLENTY, [10, 10, 10]),
        (1, 0, [0, 15, 15]),
        (2, 0, [0, 0, 30]),
        (3, 0, [0, 0, 30]),
        (1, PLENTY, [30, 0, 0]),
    ] {
        world.report(store, available);
        world.run();
        assert_eq!((world.leaders(), world.cluster.operators().running().count()), (leaders, 0));
    }
}

#[test]
fn leaders_leave_a_short_store_without_balancing_and_despite_a_pending_peer() {
    let config = Config { leader_schedule_limit: 0, ..Config::default() };
    let Some(mut world) = World::new(config) else { return };
    for report in world.regions.values_mut() {
        report.pending_peers = vec![report.region.as_ref().unwrap().peers[1]];
    }
    world.report(1, 0);
    world.run();
    assert_eq!(world.leaders(), [0, 0, 30]);
}
