//! Store 4 fails while it takes the place of store 3. Store 5 is started after that.

use proto::metapb::PeerRole;
use proto::pdpb::PeerStats;

use crate::scheduler::test_world::{PLENTY, REGIONS, World};
use crate::scheduler::{Change, Config};

const ALL: usize = REGIONS as usize;
const WITHOUT_STORE_4: &[u64] = &[1, 2, 3, 5];

/// Returns a cluster in which each region waits for its learner on store 4.
fn replacing() -> Option<World> {
    let mut world = World::new(Config {
        leader_schedule_limit: 0,
        region_schedule_limit: 0,
        max_pending_peers: ALL,
        ..Config::default()
    })?;
    world.delivers_snapshots = false;
    world.add(4);
    world.cluster.remove_store(3).unwrap();
    run(&mut world, &[1, 2, 3, 4], 6);
    assert_eq!(world.peers(4), ALL);
    world.delivers_snapshots = true;
    world.add(5);
    Some(world)
}

fn run(world: &mut World, reporting: &[u64], seconds: u64) {
    let end = world.now + seconds * 1_000;
    while world.now < end {
        for &store in reporting {
            world.report(store, PLENTY);
        }
        world.run();
    }
}

fn peers(world: &World) -> [usize; 3] {
    [3, 4, 5].map(|store| world.peers(store))
}

#[test]
fn a_silent_store_keeps_its_learners_until_it_is_removed() {
    let Some(mut world) = replacing() else { return };
    run(&mut world, WITHOUT_STORE_4, 60);
    assert_eq!(peers(&world), [ALL, ALL, 0]);
    world.cluster.remove_store(4).unwrap();
    run(&mut world, WITHOUT_STORE_4, 9);
    assert_eq!(peers(&world), [0, 0, ALL]);
}

#[test]
fn a_removed_store_that_restarts_in_time_can_be_kept() {
    let Some(mut world) = replacing() else { return };
    world.cluster.remove_store(4).unwrap();
    run(&mut world, WITHOUT_STORE_4, 15);
    world.cluster.restore_store(4).unwrap();
    world.regions.values_mut().for_each(|report| report.pending_peers.clear());
    run(&mut world, &[1, 2, 3, 4, 5], 30);
    assert_eq!(peers(&world), [0, ALL, 0]);
}

#[test]
fn a_promotion_does_not_wait() {
    let Some(mut world) = replacing() else { return };
    // Each learner catches up, gets its vote, and falls behind before the next report.
    for report in world.regions.values_mut() {
        let mut caught_up = report.clone();
        caught_up.pending_peers.clear();
        world.cluster.region_heartbeat(caught_up, world.now).unwrap();
        let region = report.region.as_mut().unwrap();
        region.peers.last_mut().unwrap().set_role(PeerRole::Voter);
        region.region_epoch.as_mut().unwrap().conf_ver += 1;
    }
    world.cluster.remove_store(4).unwrap();
    run(&mut world, WITHOUT_STORE_4, 30);
    assert_eq!(peers(&world), [0, 0, ALL]);
}

#[test]
fn a_removed_store_that_only_the_scheduler_hears_loses_its_learners() {
    let Some(mut world) = replacing() else { return };
    world.cluster.remove_store(4).unwrap();
    for (down_seconds, expected) in [(60, [ALL, ALL, 0]), (61, [0, 0, ALL])] {
        for report in world.regions.values_mut() {
            let peer = report.pending_peers.first().copied();
            report.down_peers = vec![PeerStats { peer, down_seconds }];
        }
        run(&mut world, &[1, 2, 3, 4, 5], 9);
        assert_eq!(peers(&world), expected, "after {down_seconds} s");
    }
}

#[test]
fn an_abandoned_voter_holds_up_no_transfer_and_stays_until_it_is_replaced() {
    let config = Config { leader_schedule_limit: 0, ..Config::default() };
    let Some(mut world) = World::new(config) else { return };
    world.cluster.remove_store(3).unwrap();
    run(&mut world, &[1, 2], 30);
    assert_eq!(world.peers(3), ALL);
    world.cluster.admin(1_000, vec![Change::Transfer { to: 3 }], world.now).unwrap();
    assert!(world.cluster.operators.get(1_000).is_some());
    world.cluster.tick(world.now);
    assert!(world.cluster.operators.get(1_000).is_none());
}
