//! The scheduler beside a model of its stores, for unit tests. They pass over unwritten stages.

use std::collections::BTreeMap;

use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, Region, RegionEpoch, Store};
use proto::pdpb::{
    BootstrapRequest, PutStoreRequest, RegionHeartbeatRequest, RequestHeader,
    StoreHeartbeatRequest, StoreStats,
};
use standalone::keys::TAIL_START;

use crate::scheduler::{Cluster, Config, Millis, StoreRegions};

const MIB: u64 = 1 << 20;
pub(super) const RESERVE: u64 = 100 * MIB;
pub(super) const PLENTY: u64 = 100_000 * MIB;

/// The size of each region. A move counts with four times as much.
pub(super) const SIZE: u64 = 10 * MIB;

/// The number of regions, with the tail.
pub(super) const REGIONS: u8 = 30;

const HEADER: Option<RequestHeader> = Some(RequestHeader { cluster_id: 1, sender_id: 0 });

pub(super) struct World {
    pub(super) cluster: Cluster,
    pub(super) regions: BTreeMap<u64, RegionHeartbeatRequest>,
    /// False if new peers stay pending.
    pub(super) delivers_snapshots: bool,
    pub(super) now: Millis,
}

impl World {
    /// Creates stores 1 to 3, each with a peer of every region. Store 1 has all leaders.
    pub(super) fn new(config: Config) -> Option<World> {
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

    pub(super) fn add(&mut self, id: u64) {
        let store = Store { id, address: id.to_string(), last_heartbeat: 1, ..Default::default() };
        self.cluster.put_store(PutStoreRequest { header: HEADER, store: Some(store) }, self.now);
    }

    pub(super) fn report(&mut self, store_id: u64, available: u64) {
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
    pub(super) fn run(&mut self) {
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

    pub(super) fn peers(&self, store: u64) -> usize {
        self.cluster.regions().on_store(store).map_or(0, StoreRegions::peers)
    }

    pub(super) fn leaders(&self) -> [usize; 3] {
        [1, 2, 3].map(|store| self.cluster.regions().on_store(store).unwrap().leaders.len())
    }
}
