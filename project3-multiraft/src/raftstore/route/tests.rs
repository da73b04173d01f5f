//! The regions in an `EpochNotMatch`, on a store that is the only member of each.

use std::sync::Arc;

use proto::metapb::{Peer, Region, RegionEpoch};
use proto::pdpb::SplitId;
use proto::raft_cmdpb::RaftRequestHeader;
use raftkv::Refusal;
use raftkv::callback::callback;
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::store::{Request, answer};
use standalone::engine::{Engine, Options};

use super::MAX_NEW_REGIONS;
use crate::membership::Node;
use crate::raftstore::keys::encode;
use crate::raftstore::{Config, Effect, Store};

/// The id of the region that is split, `[g, t)`. Regions 6 and 8 are its neighbours.
const PARENT: u64 = 7;
/// The id of the first new region.
const NEW: u64 = 100;

struct Scene {
    store: Store,
    kv: Engine,
    log: Arc<dyn LogStore>,
}

fn region(id: u64, start: &str, end: &str, version: u64) -> Region {
    Region {
        id,
        start_key: encode(start.as_bytes()).into(),
        end_key: encode(end.as_bytes()).into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version }),
        peers: vec![Peer { id: 10 + id, store_id: 1, ..Peer::default() }],
    }
}

impl Scene {
    /// Starts a store with three regions, and splits the middle one at these keys.
    fn split_at(keys: &[String]) -> Self {
        let memory = || Engine::in_memory(&Options::default()).unwrap();
        let kv = memory();
        let log: Arc<dyn LogStore> = Arc::new(RedbLog::new(memory()));
        let parent = region(PARENT, "g", "t", 3);
        let mut config = Config::new(1, 1);
        config.first_regions = vec![region(6, "a", "g", 3), parent.clone(), region(8, "t", "z", 9)];
        let store = Store::open(&kv, log.clone(), config, Node::new, 0).unwrap();
        let mut scene = Scene { store, kv, log };
        scene.store.campaign(PARENT).unwrap();
        scene.settle();

        let at = keys.iter().map(|key| encode(key.as_bytes()).into());
        scene.store.ask_for_split(PARENT, at.collect());
        let ids = (NEW..).map(|id| SplitId { new_region_id: id, new_peer_ids: vec![id + NEW] });
        scene.store.split_ids(&parent, ids.take(keys.len()).collect());
        scene.settle();
        scene
    }

    fn settle(&mut self) {
        loop {
            let effects = self.store.poll().unwrap();
            if effects.is_empty() && !self.store.has_work() {
                return;
            }
            for effect in effects {
                self.carry_out(effect);
            }
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::WriteLog(write) => {
                self.log.commit(&write.batch).unwrap();
                self.store.log_written(write.id).unwrap();
            }
            Effect::WriteKv(write) => {
                write.run(&self.kv).unwrap();
                self.store.kv_written().unwrap();
            }
            Effect::Answer(given) => answer(given, &self.kv).unwrap(),
            _ => {}
        }
    }

    /// Reads with the epoch from before the split, and returns the ids of the regions in the error.
    fn named_regions(mut self) -> Vec<u64> {
        let region_epoch = Some(RegionEpoch { conf_ver: 1, version: 3 });
        let header = RaftRequestHeader { region_id: PARENT, region_epoch, ..Default::default() };
        let (done, mut waiter) = callback();
        self.store.request(Request::Read(header, done), 0, 1_000_000).unwrap();
        self.settle();
        let Some(Some(Err(Refusal::Region(error)))) = waiter.try_take() else {
            panic!("a read with an old epoch got no region error");
        };
        error.epoch_not_match.unwrap().current_regions.iter().map(|region| region.id).collect()
    }
}

#[test]
fn an_old_epoch_is_answered_with_the_parts_of_the_split_and_no_other_region() {
    assert_eq!(Scene::split_at(&["m".into()]).named_regions(), [PARENT, NEW]);
    let three_parts = Scene::split_at(&["k".into(), "p".into()]);
    assert_eq!(three_parts.named_regions(), [PARENT, NEW + 1, NEW]);
}

#[test]
fn an_answer_has_a_limited_number_of_new_regions() {
    let keys: Vec<String> = (0..=MAX_NEW_REGIONS).map(|n| format!("m{n:02}")).collect();
    assert_eq!(Scene::split_at(&keys).named_regions().len(), 1 + MAX_NEW_REGIONS);
}
