//! balance-region and balance-leader: which peers and leaders they move, and when a move is not
//! worthwhile.

use std::collections::BTreeSet;

use proto::metapb::Store;
use proto::pdpb::PutStoreRequest;
use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::notation;
use crate::harness::scheduler::fake::obey;
use crate::harness::scheduler::protocol::{Change, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, store};

holes::graded_tests!(Scheduler);

pub(super) const GARAGE: u64 = 99;

pub(super) fn regions(limit: u64) -> Settings {
    Settings { region_schedule_limit: limit, ..Settings::default() }
}

pub(super) fn leaders(limit: u64) -> Settings {
    Settings { leader_schedule_limit: limit, ..Settings::default() }
}

// Starts a cluster with these stores, as pairs of id and size. Each store gets one region of its
// size, which is too large to move. The regions from the bootstrap are moved to a store that is
// being emptied, so they do not count. A failure lists all of these.
pub(super) fn opened<'w, 'a>(
    run: &'w mut World<'a>,
    settings: Settings,
    stores: &[(u64, u64)],
) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, settings)?;
    pd.list_cluster();
    pd.open_with_tail(1)?;
    for id in stores.iter().map(|(id, _)| *id).filter(|id| *id != 1).chain([GARAGE]) {
        let store = Some(Store { id, ..store(id) });
        pd.done(PutStoreRequest { store, ..Default::default() })?;
    }
    let mut first = Shape::new(1, "", "a").on(&[GARAGE]).at(3, 3);
    first.size = 1;
    pd.beat(&first)?;
    pd.beat(&Shape::tail(&[GARAGE]).at(2, 3))?;
    pd.remove_store(GARAGE)?;
    for &(id, size) in stores.iter().filter(|(_, size)| *size > 0) {
        pd.beat(
            &Shape::new(100 + id, &format!("s{id:02}"), &format!("s{id:02}x"))
                .on(&[id])
                .of(size)
                .at(3, 1),
        )?;
    }
    Ok(pd)
}

pub(super) fn region(id: u64, stores: &[u64]) -> Shape {
    Shape::new(id, &format!("k{id:03}"), &format!("k{id:03}x")).on(stores).at(3, 5)
}

// Waits one second, and carries out all orders for these regions. Returns the peers that have
// moved: the region, the old store and the new store.
pub(super) fn moved(pd: &mut Pd, shapes: &mut [Shape]) -> Outcome<Vec<(u64, u64, u64)>> {
    let alive: BTreeSet<u64> = (0..=GARAGE).collect();
    pd.wait(1000)?;
    let mut orders = pd.take_orders();
    let before: Vec<Shape> = shapes.to_vec();
    for _ in 0..20 {
        let Some(order) = orders.pop() else { break };
        orders.retain(|other| other.region_id != order.region_id);
        let Some(shape) = shapes.iter_mut().find(|shape| shape.id == order.region_id) else {
            return Err(Failure::broke(
                "a region that must stay was ordered to move",
                "the region is too large, has too few peers, or is on a leaving store",
                notation::order(&order),
            ));
        };
        obey(shape, &order, &alive)?;
        shape.pending.clear();
        pd.beat(shape)?;
        orders.extend(pd.take_orders());
    }
    let mut moves = Vec::new();
    for (old, new) in before.iter().zip(shapes.iter()) {
        let stores =
            |shape: &Shape| shape.peers.iter().map(|p| p.store_id).collect::<BTreeSet<_>>();
        let (old_stores, new_stores) = (stores(old), stores(new));
        let from = old_stores.difference(&new_stores).next();
        let to = new_stores.difference(&old_stores).next();
        if let (Some(&from), Some(&to)) = (from, to) {
            moves.push((new.id, from, to));
        }
    }
    Ok(moves)
}

pub(super) fn expect_move(
    pd: &mut Pd,
    shapes: &mut [Shape],
    wanted: (u64, u64, u64),
    why: &str,
) -> Outcome {
    let seen = moved(pd, shapes)?;
    if seen == [wanted] {
        return Ok(());
    }
    let named = |(id, from, to): &(u64, u64, u64)| format!("r{id} from s{from} to s{to}");
    let seen: Vec<String> = seen.iter().map(named).collect();
    Err(Failure::broke(
        if seen.is_empty() {
            "balance-region finds no move, although there is a good one"
        } else {
            "balance-region does not make the best move"
        },
        format!("the best move is {} ({why})", named(&wanted)),
        if seen.is_empty() {
            "no peer moved".into()
        } else {
            format!("moved: {}", seen.join(", "))
        },
    ))
}

pub(super) fn expect_rest(pd: &mut Pd, why: &str) -> Outcome {
    for _ in 0..3 {
        pd.wait(1000)?;
        if let Some(order) = pd.take_orders().first() {
            return Err(Failure::broke(
                "balancing gives an order, although there is no good one",
                why,
                notation::order(order),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// With one replica per region, a peer moves from the fullest store to the emptiest one that can
/// take it.
///
/// If the emptiest store is leaving, the next one is the target. If the stores are even enough,
/// nothing moves.
fn a_peer_moves_from_the_fullest_store_to_the_emptiest(run: &mut World) -> Outcome {
    let settings = Settings { max_replicas: 1, ..regions(1) };
    let mut pd = opened(run, settings, &[(1, 60), (2, 80), (3, 85), (4, 160)])?;
    let mut shapes = [region(20, &[4])];
    pd.beat(&shapes[0])?;
    expect_move(&mut pd, &mut shapes, (20, 4, 1), "sizes 60, 80, 85, 170")?;
    shapes[0] = Shape { conf_ver: 20, ..region(20, &[4]) };
    pd.beat(&shapes[0])?;
    pd.remove_store(1)?;
    expect_move(&mut pd, &mut shapes, (20, 4, 2), "sizes 60 (leaving), 80, 85, 170")?;
    expect_rest(
        &mut pd,
        "sizes 60 (leaving), 90, 85, 160; no region is small enough for a worthwhile move",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// A peer never moves to a store that already has a peer of the region.
///
/// If there is no other store, the peer stays. If there is, that one is the target, even if it is
/// not the emptiest.
///
/// Hint: two peers of a region on one store would be lost together.
fn a_target_has_no_peer_of_the_region(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 160), (2, 150), (3, 20)])?;
    let mut shapes = [region(20, &[1, 2, 3])];
    pd.beat(&shapes[0])?;
    expect_rest(&mut pd, "sizes 170, 160, 30: all three stores have a peer of region 20")?;
    pd.done(PutStoreRequest { store: Some(store(4)), ..Default::default() })?;
    pd.beat(&Shape::new(104, "s04", "s04x").on(&[4]).of(50).at(3, 1))?;
    expect_move(
        &mut pd,
        &mut shapes,
        (20, 1, 4),
        "sizes 170, 160, 30, and 50 on store 4, which has no peer of the region",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// In a region with five replicas, the peer on the fullest store moves, even if another one leads.
fn of_five_replicas_the_one_on_the_fullest_store_moves(run: &mut World) -> Outcome {
    let settings = Settings { max_replicas: 5, ..regions(1) };
    let stores = [(1, 40), (2, 50), (3, 60), (4, 70), (5, 280), (6, 10), (7, 50)];
    let mut pd = opened(run, settings, &stores)?;
    let mut shapes = [region(20, &[1, 2, 3, 4, 5])];
    pd.beat(&shapes[0])?;
    expect_move(&mut pd, &mut shapes, (20, 5, 6), "sizes 50, 60, 70, 80, 290, 10, 50")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// Pending peers on the fullest store move first, then its followers, and then its leaders.
///
/// A pending peer needs a snapshot anyway.
fn a_pending_peer_is_moved_first(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 160), (2, 70), (3, 90), (4, 20)])?;
    let mut shapes =
        [region(20, &[1, 2, 3]), region(21, &[2, 1, 3]), region(22, &[2, 1, 3]).pending_on(1)];
    for shape in &shapes {
        pd.beat(shape)?;
    }
    expect_move(&mut pd, &mut shapes, (22, 1, 4), "region 22 pending on the fullest store")?;
    expect_move(&mut pd, &mut shapes, (21, 1, 4), "store 1 leading region 20 and following in 21")?;
    expect_move(&mut pd, &mut shapes, (20, 1, 4), "only region 20 left")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// A region with a pending peer on *another* store does not move.
///
/// While that peer catches up, only two peers have the whole log. The move would take one of them
/// away.
///
/// Hint: check `pending` for the whole region, not only for the peer that would move.
fn a_region_that_lags_elsewhere_stays(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 160), (2, 10), (3, 10), (4, 20)])?;
    let mut shapes = [region(20, &[1, 2, 3]).pending_on(2), region(21, &[2, 1, 3]).pending_on(3)];
    for shape in &shapes {
        pd.beat(shape)?;
    }
    expect_rest(
        &mut pd,
        "the fullest store leads region 20 and follows in region 21; each has a pending peer on \
         another store",
    )?;
    shapes[0].pending.clear();
    pd.beat(&shapes[0])?;
    expect_move(&mut pd, &mut shapes, (20, 1, 4), "all peers of region 20 caught up")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// Only regions with exactly `max_replicas` peers move.
///
/// A region that lacks a peer must get it first, and a region with too many will lose one.
/// (TinyKV's text does not mention this rule, but its tests follow it.)
fn only_regions_with_all_their_replicas_move(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 160), (2, 100), (3, 100), (4, 100), (5, 10)])?;
    let mut shapes = [region(20, &[1, 2]), region(21, &[1, 2, 3, 4]), region(22, &[1, 2, 3])];
    for shape in &shapes[..2] {
        pd.beat(shape)?;
    }
    expect_rest(&mut pd, "region 20 has two replicas, region 21 has four; three are wanted")?;
    pd.beat(&shapes[2])?;
    expect_move(&mut pd, &mut shapes, (22, 1, 5), "three peers of region 22")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// If no region can leave the fullest store, balancing tries the next store.
///
/// Otherwise one such store would stop all balancing.
///
/// Hint: `continue`, not `return`.
fn if_the_fullest_store_is_stuck_the_next_is_tried(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 500), (2, 200), (3, 80), (4, 20)])?;
    let stuck = Shape { down: vec![3], ..region(20, &[1, 2, 3]).of(60) };
    let mut shapes = [stuck, region(21, &[2, 3, GARAGE]).of(5)];
    for shape in &shapes {
        pd.beat(shape)?;
    }
    expect_move(
        &mut pd,
        &mut shapes,
        (21, 2, 4),
        "nothing can leave s1: r101 has one peer, and r20 has a peer that is down",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// A store that is lost or leaving is neither the source nor the target of a balance move.
///
/// A new peer there would never come up, and the replica checker takes care of its old peers.
fn a_store_that_is_lost_or_leaving_is_left_alone(run: &mut World) -> Outcome {
    let mut pd =
        opened(run, regions(1), &[(1, 160), (2, 50), (3, 50), (4, 10), (5, 300), (6, 10)])?;
    let shape = region(20, &[1, 2, 3]);
    let other = region(21, &[5, 2, 3]);
    pd.now.uptime += 700_000;
    pd.store_beats(&[1, 2, 3, 6])?;
    pd.remove_store(6)?;
    pd.beat(&Shape::new(106, "s06", "s06x").on(&[6]).of(10).at(3, 1))?;
    pd.beat(&shape)?;
    pd.beat(&other)?;
    expect_rest(
        &mut pd,
        "stores 4 and 5 have been silent for more than ten minutes, store 6 is leaving",
    )?;
    pd.store_beats(&[4])?;
    expect_move(&mut pd, &mut [shape, other], (20, 1, 4), "store 4 back")
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// A region of size w moves only if the sizes of the stores differ by more than 2w.
///
/// Then the source is still fuller afterwards, so the region does not move back.
fn a_move_must_be_worth_it(run: &mut World) -> Outcome {
    for (size, wanted) in [(60, false), (59, true)] {
        // The sizes are 100 + w and 40, so they differ by 60 + w.
        let settings = Settings { max_replicas: 1, ..regions(1) };
        let mut pd = opened(run, settings, &[(1, 100), (2, 40)])?;
        let mut shapes = [region(20, &[1]).of(size)];
        pd.beat(&shapes[0])?;
        if wanted {
            expect_move(&mut pd, &mut shapes, (20, 1, 2), "sizes 159 and 40, 119 > 2 * 59")?;
        } else {
            expect_rest(&mut pd, "sizes 160 and 40 differ by 120, which is not more than 2 * 60")?;
        }
    }
    // The emptiest store already has a peer. So the difference to the next possible target counts.
    let settings = Settings { max_replicas: 2, ..regions(1) };
    let mut pd = opened(run, settings, &[(1, 100), (2, 70), (3, 5)])?;
    pd.beat(&region(20, &[1, 3]).of(30))?;
    expect_rest(
        &mut pd,
        "sizes 130, 70 and 35; the last store has a peer, and 60 is not more than 2 * 30",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// Running moves count as done when balancing compares the stores.
///
/// Otherwise each tick would find the same store the emptiest, and would overfill it before the
/// first peer arrives.
///
/// Hint: `Board::score` includes running operators.
fn moves_under_way_count(run: &mut World) -> Outcome {
    let settings = Settings { max_replicas: 1, ..regions(100) };
    let mut pd = opened(run, settings, &[(1, 0), (2, 0)])?;
    for id in 20..40 {
        pd.beat(&region(id, &[1]))?;
    }
    for _ in 0..3 {
        pd.wait(1000)?;
    }
    let moving: BTreeSet<u64> = pd.take_orders().iter().map(|order| order.region_id).collect();
    if (7..=10).contains(&moving.len()) {
        return Ok(());
    }
    Err(Failure::broke(
        "balance-region starts too many or too few moves",
        "store 1 has 20 regions and store 2 none; after nine moves they are even enough",
        format!("{} moves were started in three ticks", moving.len()),
    ))
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance
/// With the policy `count`, balancing compares the number of peers, whatever their size.
fn stores_can_be_compared_by_count(run: &mut World) -> Outcome {
    let settings = Settings { max_replicas: 1, by_count: true, ..regions(1) };
    let mut pd = opened(run, settings, &[(1, 500), (2, 0)])?;
    let mut shapes: Vec<Shape> = (20..24).map(|id| region(id, &[2]).of(1)).collect();
    for shape in &shapes {
        pd.beat(shape)?;
    }
    let seen = moved(&mut pd, &mut shapes)?;
    let ways: Vec<(u64, u64)> = seen.iter().map(|(_, from, to)| (*from, *to)).collect();
    expect_eq(
        || "wrong moves (from, to); store 1 has one region, store 2 four small ones".into(),
        &vec![(2, 1)],
        &ways,
    )
}

// Waits one second, and carries out all transfers for these regions. Returns each region with its
// new leader's store.
pub(super) fn transferred(pd: &mut Pd, shapes: &mut [Shape]) -> Outcome<Vec<(u64, u64)>> {
    pd.wait(1000)?;
    let mut seen = Vec::new();
    for order in pd.take_orders() {
        let to = order.transfer_leader.as_ref().and_then(|transfer| transfer.peer);
        let to = to.unwrap_or_default().store_id;
        seen.push((order.region_id, to));
        if let Some(shape) = shapes.iter_mut().find(|shape| shape.id == order.region_id) {
            obey(shape, &order, &(0..=GARAGE).collect())?;
            pd.beat(shape)?;
        }
    }
    pd.take_orders();
    Ok(seen)
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance
/// A leader moves from the store with the most leaders to the store with the fewest that has a peer
/// of the region.
///
/// This continues until the leaders are spread evenly.
fn a_leader_moves_to_the_store_with_the_fewest_leaders(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &[(1, 0), (2, 0), (3, 0), (4, 0)])?;
    let mut shapes: Vec<Shape> = (20..26).map(|id| region(id, &[1, 2, 3])).collect();
    shapes.push(region(30, &[2, 1, 3]));
    for shape in &shapes {
        pd.beat(shape)?;
    }
    let first = transferred(&mut pd, &mut shapes)?;
    let ways: Vec<u64> = first.iter().map(|(_, to)| *to).collect();
    expect_eq(
        || "wrong target; the stores lead 6, 1, 0 and 0 regions, and the last has no peers".into(),
        &vec![3],
        &ways,
    )?;
    for _ in 0..10 {
        transferred(&mut pd, &mut shapes)?;
    }
    let led = |store: u64| shapes.iter().filter(|shape| shape.leader_store() == store).count();
    let spread = [led(1), led(2), led(3)];
    if spread.iter().max().zip(spread.iter().min()).is_some_and(|(most, least)| most - least <= 1) {
        return Ok(());
    }
    Err(Failure::broke(
        "leaders are not spread evenly",
        "there are 7 regions on 3 stores, and there was time for 11 transfers",
        format!("the stores lead {spread:?} regions"),
    ))
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance
/// A leader moves only if the source leads at least two regions more than the target.
///
/// With a difference of one, the two stores would only swap their numbers.
fn a_transfer_must_be_worth_it(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(4), &[(1, 0), (2, 0), (3, 0)])?;
    for (id, stores) in [(20, [1, 2, 3]), (21, [2, 1, 3]), (22, [1, 3, 2])] {
        pd.beat(&region(id, &stores))?;
    }
    pd.beat(&region(23, &[3, 1, 2]))?;
    expect_rest(&mut pd, "the stores lead 2, 1 and 1 regions")?;
    pd.beat(&region(24, &[1, 2, 3]))?;
    let seen = transferred(&mut pd, &mut [])?;
    expect_eq(
        || "wrong number of transfers; the stores lead 3, 1 and 1 regions".into(),
        &1,
        &seen.len(),
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance
/// Leadership moves only to a voter that has caught up, on a store that is up and alive.
///
/// So it does not go to a learner, a pending peer, or a store that is silent or leaving.
fn leadership_goes_to_a_healthy_voter(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(4), &[(1, 0), (2, 0), (3, 0), (4, 0), (5, 0)])?;
    let lagging = |id| region(id, &[1, 2, 3]).pending_on(2);
    pd.now.uptime += 25_000;
    pd.store_beats(&[1, 2, 4, 5])?;
    pd.beat(&region(39, &[5]))?;
    pd.remove_store(5)?;
    for id in 20..24 {
        pd.beat(&lagging(id))?;
    }
    for id in 24..26 {
        pd.beat(&region(id, &[1, 5, 3]).with_learner(4, 900 + id))?;
    }
    expect_rest(&mut pd, "store 1 leads six regions; no other peer of them can lead")?;
    let mut shapes: Vec<Shape> = (20..24).map(|id| region(id, &[1, 2, 3])).collect();
    for shape in &shapes {
        pd.beat(shape)?;
    }
    let seen: BTreeSet<u64> =
        transferred(&mut pd, &mut shapes)?.iter().map(|(_, to)| *to).collect();
    expect_eq(|| "wrong target after store 2 has caught up".into(), &BTreeSet::from([2]), &seen)
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance
/// If no leader can move away from the store with the most leaders, balancing tries the next store.
fn if_the_first_leader_cannot_move_the_next_is_tried(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(4), &[(1, 0), (2, 0), (3, 0)])?;
    for id in 20..30 {
        pd.beat(&region(id, &[1]))?;
    }
    let mut shapes: Vec<Shape> = (30..34).map(|id| region(id, &[2, 3])).collect();
    for shape in &shapes {
        pd.beat(shape)?;
    }
    let seen: Vec<u64> = transferred(&mut pd, &mut shapes)?.iter().map(|(_, to)| *to).collect();
    expect_eq(
        || "wrong targets; store 1 leads ten regions with one peer, store 2 leads four".into(),
        &vec![3, 3],
        &seen,
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance
/// Balancing moves neither the peers nor the leader of the tail, which holds no data and gets no
/// requests.
fn the_tail_stays_where_it_is(run: &mut World) -> Outcome {
    let settings = Settings { leader_schedule_limit: 4, ..regions(4) };
    let mut pd = Pd::start(run, settings)?;
    pd.list_cluster();
    pd.open_with_tail(4)?;
    let mut first = Shape::new(1, "", "a").on(&[1, 2, 3]).at(3, 3);
    first.size = 1000;
    pd.beat(&first)?;
    pd.beat(&Shape { size: 3, ..Shape::tail(&[1, 2, 3]).at(2, 3) })?;
    pd.wait(1000)?;
    pd.take_orders();
    for _ in 0..5 {
        pd.wait(1000)?;
        if let Some(order) = pd
            .take_orders()
            .iter()
            .find(|order| order.region_id == crate::harness::scheduler::world::TAIL)
        {
            return Err(Failure::broke(
                "the tail was ordered to move",
                "balance must ignore the tail; only the replica checker handles it",
                notation::order(order),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#which-plans-may-start
/// A more urgent operator replaces a less urgent one of the same region.
///
/// Hint: look at `Operators::add`. `Kind` is ordered by urgency.
fn a_more_urgent_plan_takes_the_place_of_balance(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &[(1, 0), (2, 0)])?;
    let shapes: Vec<Shape> = (20..24).map(|id| region(id, &[1, 2])).collect();
    for shape in &shapes {
        pd.beat(shape)?;
    }
    pd.wait(1000)?;
    let orders = pd.take_orders();
    let Some(region_id) = orders.first().map(|order| order.region_id) else {
        return Err(Failure::broke(
            "balance-leader has done nothing",
            "the stores lead 4 and 0 regions",
            "there was no order",
        ));
    };
    if let Err(why) = pd.plan(region_id, vec![Change::Remove(2)])? {
        return Err(Failure::broke(
            "an administrator's request was refused while a balance operator runs",
            format!("region {region_id} has an operator of balance-leader"),
            why,
        ));
    }
    let request = proto::pdpb::GetOperatorRequest { region_id, ..Default::default() };
    let kind = pd.done(request)?.kind;
    expect_eq(|| "wrong kind of the running operator".into(), &b"admin".to_vec(), &kind.to_vec())
}
