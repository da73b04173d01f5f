//! The scheduler beside stores with small disks.

use crate::scheduler::test_world::{PLENTY, RESERVE, SIZE, World};
use crate::scheduler::{Change, Config};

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
