//! The regions in an `EpochNotMatch`, on a store that is the only member of each.

use proto::metapb::RegionEpoch;
use proto::pdpb::SplitId;
use proto::raft_cmdpb::RaftRequestHeader;
use raftkv::Refusal;
use raftkv::callback::callback;
use raftkv::store::Request;

use super::MAX_NEW_REGIONS;
use crate::raftstore::Config;
use crate::raftstore::keys::encode;
use crate::raftstore::scene::{Scene, region};

/// The id of the region that is split, `[g, t)`. Regions 6 and 8 are its neighbours.
const PARENT: u64 = 7;
/// The id of the first new region.
const NEW: u64 = 100;

impl Scene {
    /// Starts a store with three regions, and splits the middle one at these keys.
    fn split_at(keys: &[String]) -> Self {
        let parent = region(PARENT, "g", "t", 3);
        let mut config = Config::new(1, 1);
        config.first_regions = vec![region(6, "a", "g", 3), parent.clone(), region(8, "t", "z", 9)];
        let mut scene = Scene::leading(PARENT, config);

        let at = keys.iter().map(|key| encode(key.as_bytes()).into());
        scene.store.ask_for_split(PARENT, at.collect());
        let ids = (NEW..).map(|id| SplitId { new_region_id: id, new_peer_ids: vec![id + NEW] });
        scene.store.split_ids(&parent, ids.take(keys.len()).collect());
        scene.settle();
        scene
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
#[holes::skip_if_unwritten]
fn an_old_epoch_is_answered_with_the_parts_of_the_split_and_no_other_region() {
    assert_eq!(Scene::split_at(&["m".into()]).named_regions(), [PARENT, NEW]);
    let three_parts = Scene::split_at(&["k".into(), "p".into()]);
    assert_eq!(three_parts.named_regions(), [PARENT, NEW + 1, NEW]);
}

#[test]
#[holes::skip_if_unwritten]
fn an_answer_has_a_limited_number_of_new_regions() {
    let keys: Vec<String> = (0..=MAX_NEW_REGIONS).map(|n| format!("m{n:02}")).collect();
    assert_eq!(Scene::split_at(&keys).named_regions().len(), 1 + MAX_NEW_REGIONS);
}
