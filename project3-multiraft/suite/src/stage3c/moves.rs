//! The plainest choices of the balancers. Each test has only the regions that its rule needs.

use proto::pdpb::GetOperatorRequest;
use sim::failure::{Failure, Outcome, expect_eq};

use super::balance::{
    expect_move, expect_rest, leaders, moved, opened, region, regions, transferred,
};
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

/// Starts a cluster of the stores 1 to `stores`, which have only these regions.
fn cluster<'w, 'a>(
    run: &'w mut World<'a>,
    settings: Settings,
    stores: u64,
    shapes: &[Shape],
) -> Outcome<Pd<'w, 'a>> {
    let empty: Vec<(u64, u64)> = (1..=stores).map(|store| (store, 0)).collect();
    let mut pd = opened(run, settings, &empty)?;
    shapes.iter().try_for_each(|shape| pd.beat(shape))?;
    Ok(pd)
}

/// Returns regions of equal size, one for each list of stores.
fn placed<'s>(places: impl IntoIterator<Item = &'s [u64]>) -> Vec<Shape> {
    (20..).zip(places).map(|(id, stores)| region(id, stores)).collect()
}

/// Checks the source and target of the one move among regions with one peer, on these stores.
fn expect_way(run: &mut World, stores: u64, peers: &[u64], way: (u64, u64), why: &str) -> Outcome {
    let mut shapes = placed(peers.chunks(1));
    let mut pd = cluster(run, Settings { max_replicas: 1, ..regions(1) }, stores, &shapes)?;
    let seen = moved(&mut pd, &mut shapes)?;
    let ways: Vec<(u64, u64)> = seen.iter().map(|(_, from, to)| (*from, *to)).collect();
    if ways == [way] {
        return Ok(());
    }
    let seen = ways.first().map(|(from, to)| format!("a peer moved from s{from} to s{to}"));
    Err(Failure::broke(
        "balance-region does not make the best move",
        format!("{why}, so a peer moves from s{} to s{}", way.0, way.1),
        seen.unwrap_or_else(|| "no peer moved".into()),
    ))
}

/// Checks the kind of the operator that the next tick starts.
fn expect_kind(pd: &mut Pd, wanted: &str) -> Outcome {
    pd.wait(1000)?;
    let Some(region_id) = pd.take_orders().first().map(|order| order.region_id) else {
        let fact = "s1 has four regions more than s2, and leads them";
        return Err(Failure::broke("the balancer has done nothing", fact, "there was no order"));
    };
    let kind = pd.done(GetOperatorRequest { region_id, ..Default::default() })?.kind;
    expect_eq(|| "wrong kind of the operator".into(), &wanted, &&*String::from_utf8_lossy(&kind))
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// A store with several small regions gives one to an empty store.
fn an_empty_store_gets_a_peer(run: &mut World) -> Outcome {
    expect_way(run, 2, &[1; 4], (1, 2), "s1 has four regions and s2 none")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// If several stores could give a peer, the fullest one does.
///
/// Hint: in which order does `Board::sources` return the stores?
fn the_fullest_store_gives_a_peer_first(run: &mut World) -> Outcome {
    let peers = [[1; 4].as_slice(), &[2; 6], &[3; 5]].concat();
    expect_way(
        run,
        4,
        &peers,
        (2, 4),
        "s1, s2 and s3 could each give a peer, and s2 is the fullest",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// If several stores could take a peer, the emptiest one does.
///
/// Hint: in which order does `Board::targets` return the stores?
fn the_emptiest_store_gets_a_peer_first(run: &mut World) -> Outcome {
    let peers = [1, 1, 1, 1, 1, 2, 4];
    expect_way(
        run,
        4,
        &peers,
        (1, 3),
        "s2, s3 and s4 could each take a peer, and s3 is the emptiest",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// A region stays if its source would no longer be the fuller store afterwards.
///
/// Sizes are estimates, so such a move might soon be undone.
///
/// Hint: a move changes the scores of *both* stores.
fn the_source_stays_the_fuller_store(run: &mut World) -> Outcome {
    let shapes = [region(20, &[1]), region(21, &[1])];
    let mut pd = cluster(run, Settings { max_replicas: 1, ..regions(1) }, 2, &shapes)?;
    expect_rest(&mut pd, "after a move, s1 and s2 would both have the size 10")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// A region that is too large to move does not keep the store's other regions from moving.
///
/// Hint: one region's failure does not end the search.
fn a_large_region_does_not_stop_the_search(run: &mut World) -> Outcome {
    // The small region has each place in turn, so no order of the search finds it first every time.
    for small in 20..23 {
        let size = |id| if id == small { 10 } else { 100 };
        let mut shapes: Vec<Shape> = (20..23).map(|id| region(id, &[1]).of(size(id))).collect();
        shapes.push(region(30, &[2]).of(50));
        let mut pd = cluster(run, Settings { max_replicas: 1, ..regions(1) }, 2, &shapes)?;
        expect_move(&mut pd, &mut shapes, (small, 1, 2), "only one region on s1 is small enough")?;
    }
    Ok(())
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// A region with too few peers does not keep the store's other regions from moving.
///
/// Hint: such a region is passed over. It does not end the search.
fn a_region_with_too_few_peers_does_not_stop_the_search(run: &mut World) -> Outcome {
    let mut shapes = [region(20, &[2, 1]).of(100), region(21, &[1, 3, 4])];
    let mut pd = cluster(run, regions(1), 5, &shapes)?;
    let why = "r20 has two of three peers and must stay, but r21 can leave the fullest store";
    expect_move(&mut pd, &mut shapes, (21, 1, 5), why)
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// balance-region leaves a region alone unless it is movable.
///
/// Hint: `Board::is_movable`.
fn only_a_movable_region_moves(run: &mut World) -> Outcome {
    let sick = |id| Shape { down: vec![3], ..region(id, &[1, 2, 3]) };
    let mut pd = cluster(run, regions(1), 4, &[20, 21, 22].map(sick))?;
    expect_rest(&mut pd, "each region has a peer that is down")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.16
/// A proposal of balance-region has the kind `Region`.
///
/// The kind sets an operator's urgency, its timeout, and the limit that it counts against.
fn a_move_has_the_kind_region(run: &mut World) -> Outcome {
    let shapes = placed([1; 4].chunks(1));
    let mut pd = cluster(run, Settings { max_replicas: 1, ..regions(1) }, 2, &shapes)?;
    expect_kind(&mut pd, "region")
}

/// Checks the next tick's transfers, each as the old and the new leader's store.
fn expect_transfers(pd: &mut Pd, shapes: &[Shape], wanted: &[(u64, u64)], why: &str) -> Outcome {
    let leader = |id| shapes.iter().find(|shape| shape.id == id).map_or(0, Shape::leader_store);
    let seen: Vec<(u64, u64)> =
        transferred(pd, &mut [])?.into_iter().map(|(id, to)| (leader(id), to)).collect();
    expect_eq(|| format!("wrong transfers (from, to): {why}"), &wanted, &&seen[..])
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.16
/// A store that leads two regions gives one of them to a store that leads none.
fn a_store_without_leaders_gets_one(run: &mut World) -> Outcome {
    let shapes = placed([[1, 2].as_slice(); 2]);
    let mut pd = cluster(run, leaders(1), 2, &shapes)?;
    expect_transfers(&mut pd, &shapes, &[(1, 2)], "s1 leads two regions and s2 none")
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.16
/// If several stores could give a leader, the one with the most leaders does.
///
/// Hint: `Board::in_service` returns the stores by id.
fn the_store_with_the_most_leaders_gives_one_first(run: &mut World) -> Outcome {
    let places = [1, 1, 2, 2, 2, 3, 3].map(|leader| [leader, 4]);
    let shapes = placed(places.iter().map(|stores| &stores[..]));
    let mut pd = cluster(run, leaders(1), 4, &shapes)?;
    expect_transfers(&mut pd, &shapes, &[(2, 4)], "the stores lead 2, 3, 2 and 0 regions")
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.16
/// Running transfers count as done when balancing compares the stores.
///
/// Hint: `Board::leaders` includes running operators, and the map does not.
fn transfers_under_way_count(run: &mut World) -> Outcome {
    let shapes = placed([[1, 2].as_slice(); 4]);
    let mut pd = cluster(run, leaders(4), 2, &shapes)?;
    expect_transfers(&mut pd, &shapes, &[(1, 2); 2], "after two of them, each store leads two")
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.16
/// balance-leader takes no leader from a store that is not in service.
///
/// A silent store would not get the order, and the operator would only keep others from starting.
///
/// Hint: `Board::in_service` is about the source, too.
fn a_silent_store_gives_no_leader(run: &mut World) -> Outcome {
    let mut pd = cluster(run, leaders(1), 2, &placed([[1, 2].as_slice(); 4]))?;
    pd.now.uptime += 25_000;
    pd.store_beats(&[2])?;
    expect_rest(&mut pd, "s1 leads all regions, but is silent")
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.16
/// A proposal of balance-leader has the kind `Leader`.
///
/// The kind sets an operator's urgency, its timeout, and the limit that it counts against.
fn a_transfer_has_the_kind_leader(run: &mut World) -> Outcome {
    let mut pd = cluster(run, leaders(1), 2, &placed([[1, 2].as_slice(); 4]))?;
    expect_kind(&mut pd, "leader")
}
