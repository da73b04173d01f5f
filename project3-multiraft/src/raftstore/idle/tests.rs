//! Nothing stays behind in a region because it sleeps.

use std::sync::mpsc::{Sender, channel};

use proto::metapb::{Region, RegionEpoch};
use proto::pdpb::SplitId;
use proto::raft_serverpb::RaftMessage;
use raftkv::node::RaftNode as _;
use raftkv::observer::{PeerObserver, PeerView};

use crate::raftstore::keys::encode;
use crate::raftstore::scene::{Scene, region};
use crate::raftstore::{Config, Job};

const REGION: u64 = 7;
const SNAPSHOT_PATIENCE: u64 = 20;

fn only_region() -> Region {
    region(REGION, "a", "z", 3)
}

impl Scene {
    fn asleep() -> Self {
        let mut config = Config::new(1, 1);
        config.first_regions = vec![only_region()];
        config.sleep_ticks = 5;
        config.snapshot_patience = SNAPSHOT_PATIENCE;
        let mut scene = Scene::leading(REGION, config);
        scene.sleep_for(10);
        scene
    }

    fn sleep_for(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.store.tick(self.store.now + self.store.config.tick).unwrap();
            self.settle();
        }
        assert!(self.store.sleeps(REGION), "the region is awake");
    }

    fn holds_snapshot(&self) -> bool {
        self.store.peer(REGION).unwrap().node().storage().holds_snapshot()
    }
}

/// A built snapshot keeps the store from reusing the pages of its file.
#[test]
#[holes::skip_if_unwritten]
fn an_unused_snapshot_is_released() {
    let mut scene = Scene::asleep();
    let built = Job::Build { region: REGION, part_bytes: 1 << 10 }.run(&scene.kv);
    scene.store.job_done(built).unwrap();
    scene.sleep_for(SNAPSHOT_PATIENCE - 1);
    assert!(scene.holds_snapshot(), "another member may still need the snapshot");
    scene.sleep_for(1);
    assert!(!scene.holds_snapshot());
}

/// While a split is being prepared, the patrol leaves its region out.
#[test]
#[holes::skip_if_unwritten]
fn a_split_without_an_answer_of_the_scheduler_is_given_up() {
    let mut scene = Scene::asleep();
    scene.store.ask_for_split(REGION, vec![encode(b"m").into()]);
    scene.sleep_for(1);
    assert!(scene.store.replicas[&REGION].splitting.is_some());
    scene.sleep_for(100);
    assert_eq!(scene.store.replicas[&REGION].splitting, None);
}

#[test]
#[holes::skip_if_unwritten]
fn the_proposal_of_a_split_wakes_its_region() {
    let mut scene = Scene::asleep();
    scene.store.ask_for_split(REGION, vec![encode(b"m").into()]);
    let ids = vec![SplitId { new_region_id: 100, new_peer_ids: vec![101] }];
    scene.store.split_ids(&only_region(), ids);
    assert!(!scene.store.sleeps(REGION));
}

/// Reports whether the peer leads, after each change.
struct Leads(Sender<bool>);

impl PeerObserver for Leads {
    fn changed(&mut self, view: &PeerView) {
        self.0.send(view.is_leader).unwrap();
    }
}

#[test]
#[holes::skip_if_unwritten]
fn observers_learn_that_a_destroyed_leader_no_longer_leads() {
    let mut scene = Scene::asleep();
    let (observer, changes) = channel();
    scene.store.observe(Box::new(Leads(observer)));
    scene.settle();
    let removal = RaftMessage {
        region_id: REGION,
        to_peer: Some(only_region().peers[0]),
        region_epoch: Some(RegionEpoch { conf_ver: 9, version: 3 }),
        is_tombstone: true,
        ..Default::default()
    };
    scene.store.destroy_if_told(&removal);
    assert_eq!(changes.try_iter().collect::<Vec<_>>(), [true, false]);
}
