//! The replica checker: every region has all its replicas, on stores that are neither lost nor
//! leaving.

use std::collections::BTreeSet;

use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::notation;
use crate::harness::scheduler::fake::Fake;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

fn settings() -> Settings {
    Settings { replica_schedule_limit: 8, ..Settings::default() }
}

fn opened<'w, 'a>(run: &'w mut World<'a>, stores: u64) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, settings())?;
    pd.list_cluster();
    pd.open_with_tail(stores)?;
    Ok(pd)
}

// Region 1, region 9 and the tail have all their replicas, so the checker only acts on region 8.
fn fake(stores: u64, eight: Shape) -> Fake {
    let mut first = Shape::new(1, "", "c").on(&[1, 2, 3]).at(3, 3);
    first.end = b"c".to_vec();
    let mut last = Shape::new(9, "f", "").on(&[1, 2, 3]).at(3, 3);
    last.end = crate::harness::scheduler::world::TAIL_START.to_vec();
    Fake::new(stores, [first, eight, last, Shape::tail(&[1, 2, 3]).at(2, 3)])
}

fn eight(stores: &[u64]) -> Shape {
    Shape::new(8, "c", "f").on(stores).at(3, 5)
}

fn stores_of(fake: &Fake, region: u64) -> BTreeSet<u64> {
    fake.regions[&region].peers.iter().map(|peer| peer.store_id).collect()
}

fn expect_stores(fake: &Fake, region: u64, wanted: &[u64], why: &str) -> Outcome {
    let wanted: BTreeSet<u64> = wanted.iter().copied().collect();
    expect_eq(
        || format!("wrong stores for region {region}: {why}"),
        &wanted,
        &stores_of(fake, region),
    )
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// A region with `max_replicas` voters on healthy stores needs no repair.
fn a_healthy_region_is_left_alone(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, eight(&[1, 2, 3]));
    // After the second tick, a failure lists the orders of the first.
    let orders = fake.second(&mut pd)? + fake.second(&mut pd)?;
    expect_eq(
        || "wrong number of orders; all regions have three healthy voters".into(),
        &0,
        &orders,
    )
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A region with fewer than `max_replicas` voters gets the missing ones, one after the other.
///
/// After the bootstrap, this concerns every region, including the tail.
fn a_missing_replica_is_added(run: &mut World) -> Outcome {
    let mut pd = opened(run, 3)?;
    let mut fake = fake(3, eight(&[2]));
    fake.regions.insert(2, Shape::tail(&[1]));
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 3], "it had one peer")?;
    expect_stores(&fake, 2, &[1, 2, 3], "the tail had one peer")
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A region with more than `max_replicas` voters loses one, preferably one that is down or pending.
///
/// The leader stays if another voter can go. If the leader's store is being emptied, the leader
/// hands over first.
fn an_extra_replica_is_removed(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut healthy = fake(4, eight(&[1, 2, 3, 4]));
    healthy.settle(&mut pd, 10, 200)?;
    expect_eq(|| "wrong number of peers of region 8".into(), &3, &stores_of(&healthy, 8).len())?;
    expect_eq(|| "wrong store of the leader".into(), &1, &healthy.regions[&8].leader_store())?;
    let sick = [
        (Shape { down: vec![2], ..eight(&[1, 2, 3, 4]) }, "its peer on store 2 was down"),
        (Shape { pending: vec![2], ..eight(&[1, 2, 3, 4]) }, "its peer on store 2 was pending"),
    ];
    for (shape, why) in sick {
        let mut pd = opened(run, 4)?;
        let mut fake = fake(4, shape);
        fake.settle(&mut pd, 10, 200)?;
        expect_stores(&fake, 8, &[1, 3, 4], why)?;
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// A region with several voters too many loses them, one after the other.
fn several_extra_replicas_are_removed(run: &mut World) -> Outcome {
    let mut pd = opened(run, 5)?;
    let mut fake = fake(5, eight(&[1, 2, 3, 4, 5]));
    fake.settle(&mut pd, 10, 200)?;
    let what = || "wrong number of peers of region 8, which had five voters".into();
    expect_eq(what, &3, &stores_of(&fake, 8).len())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// An extra replica on a lost store is removed without a replacement.
fn an_extra_replica_on_a_lost_store_is_not_replaced(run: &mut World) -> Outcome {
    let mut pd = opened(run, 5)?;
    let mut fake = fake(5, eight(&[1, 2, 3]));
    fake.kill(4);
    for _ in 0..620 {
        fake.second(&mut pd)?;
    }
    fake.regions.insert(8, eight(&[1, 2, 3, 4]).at(3, 6));
    fake.report_all();
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 3], "it had a fourth peer on store 4, which is lost")?;
    expect_eq(|| "wrong number of peers that were added meanwhile".into(), &0, &fake.added)
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// An extra replica on a leaving store goes before a healthy one, and is not replaced.
///
/// Hint: count the voters before you move a peer away from a leaving store.
fn an_extra_replica_on_a_leaving_store_is_not_replaced(run: &mut World) -> Outcome {
    expect_leaving_peer_removed(run, eight(&[1, 2, 4, 3]))
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// An extra replica on a leaving store goes, even if it leads.
///
/// If a follower went instead, the leader's peer would have to move, which costs a snapshot.
///
/// Hint: the state of the store counts before the role of its peer.
fn an_extra_leader_on_a_leaving_store_is_not_replaced(run: &mut World) -> Outcome {
    expect_leaving_peer_removed(run, eight(&[4, 1, 2, 3]))
}

/// Empties store 4. Checks that region 8 only loses its peer there.
fn expect_leaving_peer_removed(run: &mut World, shape: Shape) -> Outcome {
    let mut pd = opened(run, 5)?;
    let mut fake = fake(5, shape);
    pd.beat(&fake.regions[&8])?;
    pd.remove_store(4)?;
    fake.leaving.insert(4);
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 3], "it had a fourth peer on store 4, which is leaving")?;
    expect_eq(|| "wrong number of peers that were added meanwhile".into(), &0, &fake.added)
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// Of too many voters, one on a lost store goes before one on a leaving store.
///
/// The leaving store still has its copy.
fn a_lost_replica_goes_before_a_leaving_one(run: &mut World) -> Outcome {
    let mut pd = opened(run, 5)?;
    let mut fake = fake(5, eight(&[1, 2, 5, 4]));
    pd.beat(&fake.regions[&8])?;
    pd.remove_store(4)?;
    fake.leaving.insert(4);
    fake.kill(3);
    fake.kill(5);
    pd.now.uptime += 700_000;
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 4], "it also had a peer on the lost s5, and no store is free")
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// Of too many healthy voters, the follower on the fullest store goes.
///
/// The leader stays, even if its store is fuller still.
fn the_extra_follower_on_the_fullest_store_goes(run: &mut World) -> Outcome {
    let mut pd = opened(run, 5)?;
    let mut fake = fake(5, eight(&[1, 2, 3, 4]));
    for (id, stores, size) in [(1, [1, 4, 5], 20), (9, [1, 3, 5], 100)] {
        fake.regions.insert(id, fake.regions[&id].clone().on(&stores).of(size));
    }
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 4], "it was on s1 to s4; s1 led, and s3 was the next fullest")
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// If a store is silent for longer than `max_store_down_time`, its peers are replaced on other
/// stores.
///
/// The new peer comes first, and then the lost one is removed.
fn a_lost_store_is_replaced(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, eight(&[1, 2, 3]));
    fake.settle(&mut pd, 5, 100)?;
    fake.kill(1);
    for _ in 0..590 {
        fake.second(&mut pd)?;
    }
    expect_stores(&fake, 8, &[1, 2, 3], "store 1 has been silent for less than ten minutes")?;
    fake.settle(&mut pd, 30, 300)?;
    for region in [1, 2, 8, 9] {
        expect_stores(
            &fake,
            region,
            &[2, 3, 4],
            "store 1 has been silent for more than ten minutes",
        )?;
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A store that is silent for less than `max_store_down_time` keeps its peers.
///
/// After a restart, the scheduler has not heard from any store yet. This does not make them lost.
///
/// Hint: a store that is not alive is not always lost. Ask `Board::is_lost`.
fn a_store_that_was_silent_for_a_while_is_not_replaced(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, eight(&[1, 2, 3]));
    fake.settle(&mut pd, 5, 100)?;
    fake.kill(1);
    for second in 0..1000 {
        if second == 400 {
            fake.alive.insert(1);
        }
        if second == 500 {
            fake.kill(1);
        }
        if second == 800 {
            pd.crash()?;
            fake.report_all();
        }
        let orders = fake.second(&mut pd)?;
        if orders > 0 {
            return Err(Failure::broke(
                "a region gets an order, although no store was silent for too long",
                "store 1 was silent for 400 s, then for 300 s, then the scheduler restarted; 600 s \
                 are allowed",
                format!("there was an order at second {second}"),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A store that is being emptied loses all its peers, and then becomes a tombstone.
///
/// Each leader there hands over before its peer is removed.
fn a_leaving_store_is_drained(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, eight(&[1, 2, 3]));
    fake.settle(&mut pd, 5, 100)?;
    pd.remove_store(1)?;
    fake.leaving.insert(1);
    fake.settle(&mut pd, 10, 300)?;
    for region in [1, 2, 8, 9] {
        expect_stores(&fake, region, &[2, 3, 4], "store 1 was being emptied")?;
    }
    let state = pd.call(proto::pdpb::GetStoreRequest { store_id: 1, ..Default::default() })?;
    let state = state.store.unwrap_or_default().state();
    expect_eq(|| "wrong state of store 1".into(), &proto::metapb::StoreState::Tombstone, &state)
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A learner that was left over is promoted if voters are missing, and removed otherwise.
///
/// An operator that ended early can leave a learner behind. It is promoted only when it is neither
/// down nor pending.
fn a_learner_that_was_left_over_is_not_forgotten(run: &mut World) -> Outcome {
    for (stores, wanted) in [(&[1, 2, 3][..], &[1, 2, 3][..]), (&[1, 2], &[1, 2, 4])] {
        let mut pd = opened(run, 4)?;
        let mut fake = fake(4, eight(stores).with_learner(4, 900));
        fake.settle(&mut pd, 10, 200)?;
        expect_stores(
            &fake,
            8,
            wanted,
            &format!("voters on {stores:?}, and a learner on store 4"),
        )?;
        let learners = fake.regions[&8].peers.iter().filter(|peer| peer.role != 0).count();
        expect_eq(|| "wrong number of learners in the end".into(), &0, &learners)?;
    }
    let shape = || eight(&[1, 2]).with_learner(4, 900);
    for shape in [Shape { pending: vec![4], ..shape() }, Shape { down: vec![4], ..shape() }] {
        let mut pd = opened(run, 4)?;
        let mut fake = fake(4, shape);
        for _ in 0..20 {
            fake.second(&mut pd)?;
        }
        let peers = &fake.regions[&8].peers;
        let learner = peers.iter().any(|peer| peer.store_id == 4 && peer.role != 0);
        let what = || "a learner that is down or pending was promoted or removed".to_owned();
        expect_eq(what, &true, &learner)?;
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// A leftover learner on a lost store is removed, even if a voter is missing.
///
/// It will never catch up, so the region must not wait for it.
fn a_learner_on_a_lost_store_is_removed(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, Shape { down: vec![4], ..eight(&[1, 2]).with_learner(4, 900) });
    fake.kill(4);
    pd.now.uptime += 700_000;
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 3], "it had two voters, and a learner on a lost store")
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// A leftover learner that is not needed is removed, even if it is pending or down.
///
/// Hint: the region waits for a learner only if it will keep it.
fn a_region_does_not_wait_for_a_learner_that_it_does_not_need(run: &mut World) -> Outcome {
    let shape = || eight(&[1, 2, 3]).with_learner(4, 900);
    for shape in [shape().pending_on(4), Shape { down: vec![4], ..shape() }] {
        let why = format!("it was on {}", shape.members());
        let mut pd = opened(run, 4)?;
        let mut fake = fake(4, shape);
        fake.settle(&mut pd, 10, 200)?;
        expect_stores(&fake, 8, &[1, 2, 3], &why)?;
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.16
/// A missing voter is added before a peer moves away from a leaving store.
///
/// The leaving store still has its copy. If only one store is free, the move would use it up.
fn a_missing_replica_comes_before_a_leaving_store(run: &mut World) -> Outcome {
    let mut pd = opened(run, 4)?;
    let mut fake = fake(4, eight(&[1, 4]));
    pd.beat(&fake.regions[&8])?;
    pd.remove_store(4)?;
    fake.leaving.insert(4);
    fake.kill(3);
    pd.now.uptime += 25_000;
    fake.settle(&mut pd, 10, 200)?;
    expect_stores(&fake, 8, &[1, 2, 4], "it was on s1 and the leaving s4, and only s2 was free")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#replicas
/// The replica checker does not disturb a balance move, however long its snapshot takes.
///
/// During a move, the region has an extra learner, and then an extra voter. The checker must not
/// remove them. Otherwise balancing and the checker would undo each other's work forever.
///
/// Hint: the given code tells a move by its kind, which must be `Kind::Region`.
fn the_replica_checker_leaves_a_balance_move_alone(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings { region_schedule_limit: 1, ..settings() })?;
    pd.list_cluster();
    pd.open_with_tail(4)?;
    let mut fake = fake(4, eight(&[1, 2, 3]));
    fake.stuck.insert(4);
    for _ in 0..30 {
        fake.second(&mut pd)?;
    }
    let learners = |fake: &Fake| {
        let peers = fake.regions.values().flat_map(|shape| &shape.peers);
        peers.filter(|peer| peer.role != 0 && peer.store_id == 4).count()
    };
    expect_eq(
        || "wrong number of learners on store 4, whose first peer gets its snapshot slowly".into(),
        &1,
        &learners(&fake),
    )?;
    expect_eq(|| "wrong number of peers that were added for this move".into(), &1, &fake.added)?;
    fake.stuck.clear();
    fake.settle(&mut pd, 10, 200)?;
    let (added, there) = (fake.added, fake.peers(4)[&4] as u64);
    expect_eq(|| "some peers were added and removed again".into(), &there, &added)?;
    let whole = fake.regions.values().all(|shape| shape.peers.len() == 3);
    expect_eq(|| "not all regions have three peers".into(), &true, &whole)
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// If no store can take a new peer, the old peers stay.
///
/// With three stores, one of them lost or leaving, there is no place for a new third peer. Removing
/// the old one would make the problem worse, and two peers on one store would be lost together.
fn peers_stay_if_no_store_can_take_a_new_one(run: &mut World) -> Outcome {
    for leaving in [false, true] {
        let mut pd = opened(run, 3)?;
        let mut fake = fake(3, eight(&[1, 2, 3]));
        fake.settle(&mut pd, 5, 100)?;
        if leaving {
            pd.remove_store(3)?;
        } else {
            fake.kill(3);
        }
        for _ in 0..700 {
            fake.second(&mut pd)?;
        }
        let what = if leaving { "leaving" } else { "lost" };
        expect_stores(
            &fake,
            8,
            &[1, 2, 3],
            &format!("store 3 is {what}, and there is no fourth store"),
        )?;
    }
    Ok(())
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas
/// A new peer goes to the emptiest store that is up, alive and not busy, and has no peer of the
/// region.
///
/// Hint: `Board::targets` has only the eligible stores, the emptiest first.
fn a_new_peer_goes_to_the_emptiest_eligible_store(run: &mut World) -> Outcome {
    let mut pd = opened(run, 7)?;
    // The sizes are: s3 0 (silent), s4 1 (leaving), s5 0 (busy), s6 32, s7 20.
    let mut first = Shape::new(1, "", "c").on(&[1, 2, 6]).at(3, 3);
    first.size = 1;
    pd.beat(&first)?;
    pd.beat(&Shape::tail(&[1, 2, 6]).at(2, 3))?;
    pd.beat(&Shape::new(20, "k", "l").on(&[6, 1, 2]).of(30).at(3, 1))?;
    pd.beat(&Shape::new(21, "l", "m").on(&[7, 1, 2]).of(20).at(3, 1))?;
    pd.beat(&Shape::new(22, "m", "n").on(&[4, 1, 2]).of(1).at(3, 1))?;
    pd.remove_store(4)?;
    pd.now.uptime += 25_000;
    pd.store_beats(&[1, 2, 4, 6, 7])?;
    let stats = proto::pdpb::StoreStats { store_id: 5, is_busy: true, ..Default::default() };
    pd.done(proto::pdpb::StoreHeartbeatRequest { stats: Some(stats), ..Default::default() })?;
    pd.beat(&eight(&[1, 2]))?;
    pd.wait(1000)?;
    let orders = pd.take_orders();
    let Some(order) = orders.iter().find(|order| order.region_id == 8) else {
        return Err(Failure::broke(
            "a missing replica was not added",
            "region 8 has two of three peers, and stores 6 and 7 can take one",
            "there was no order for the region",
        ));
    };
    let change = order.change_peer.as_ref().and_then(|change| change.peer);
    expect_eq(
        || format!("wrong store for the new peer ({})", notation::order(order)),
        &7,
        &change.unwrap_or_default().store_id,
    )
}
