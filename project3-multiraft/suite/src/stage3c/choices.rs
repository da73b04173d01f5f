//! The scheduler's choices when the first candidate does not fit: a store has used up a limit, or
//! a region cannot move.

use proto::pdpb::{OperatorStatus, PutStoreRequest};
use sim::failure::{Failure, Outcome, expect_eq};

use super::balance::{GARAGE, leaders, opened, region, regions};
use crate::harness::notation;
use crate::harness::scheduler::protocol::{Change, HISTORY, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, store};

holes::graded_tests!(Scheduler);

const EMPTY: [(u64, u64); 4] = [(1, 0), (2, 0), (3, 0), (4, 0)];
const FIVE: [(u64, u64); 5] = [(1, 0), (2, 0), (3, 0), (4, 0), (5, 0)];

/// Returns settings with which each store may get one peer and lose one, for the next minute.
fn limited(mut settings: Settings) -> Settings {
    settings.store_limit = 1;
    settings
}

fn report(pd: &mut Pd, shapes: impl IntoIterator<Item = Shape>) -> Outcome {
    shapes.into_iter().try_for_each(|shape| pd.beat(&shape))
}

/// Checks that an administrator's change is accepted, or that it is refused.
fn expect_plan(
    pd: &mut Pd,
    region: u64,
    change: Change,
    wanted: bool,
    what: &str,
    fact: &str,
) -> Outcome {
    expect_changes(pd, region, &[change], wanted, what, fact)
}

/// Checks that several changes are accepted as one operator, or that they are refused.
fn expect_changes(
    pd: &mut Pd,
    region: u64,
    changes: &[Change],
    wanted: bool,
    what: &str,
    fact: &str,
) -> Outcome {
    match pd.plan(region, changes.to_vec())? {
        Ok(()) if !wanted => {
            Err(Failure::broke(what, fact, format!("r{region}: {changes:?} was accepted")))
        }
        Err(why) if wanted => {
            Err(Failure::broke(what, fact, format!("r{region}: {changes:?} was refused: {why}")))
        }
        _ => Ok(()),
    }
}

/// Starts an operator that must be accepted.
pub(super) fn start(pd: &mut Pd, region: u64, change: Change) -> Outcome {
    let fact = "the region has no operator, and the store has not used this limit";
    expect_plan(pd, region, change, true, "a valid operator was refused", fact)
}

/// Checks the store that the next tick's first order for the regions from 20 to 99 names.
fn expect_order(pd: &mut Pd, wanted: Option<u64>, what: &str, fact: &str) -> Outcome {
    pd.take_orders();
    pd.wait(1000)?;
    let order = pd.take_orders().into_iter().find(|order| (20..100).contains(&order.region_id));
    let peer = order.as_ref().and_then(|order| match &order.transfer_leader {
        Some(transfer) => transfer.peer,
        None => order.change_peer.as_ref()?.peer,
    });
    if peer.map(|peer| peer.store_id) == wanted {
        return Ok(());
    }
    Err(Failure::broke(
        what,
        fact,
        order.map_or("there was no order".into(), |order| notation::order(&order)),
    ))
}

// graded: 3C after 3C.admit, chapter-3c.md#operators, since 0.1.4
/// Without a heartbeat, an order is repeated only after a pause, each time.
///
/// Hint: `Operator::advance` sets `ordered`.
fn an_order_is_not_repeated_at_every_tick(run: &mut World) -> Outcome {
    let mut pd = opened(run, Settings::default(), &EMPTY)?;
    pd.beat(&region(20, &[1, 2, 3]))?;
    start(&mut pd, 20, Change::Add(4))?;
    pd.wait(6000)?;
    expect_order(
        &mut pd,
        None,
        "an order is repeated before the pause has passed",
        "the order was repeated a second ago, and the pause is five seconds",
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#when-to-give-up, since 0.1.4
/// An operator's timeout counts from its start, however often its order was repeated.
///
/// Hint: `started` and `ordered` are equal only at first.
fn repeated_orders_do_not_extend_the_timeout(run: &mut World) -> Outcome {
    let settings = Settings { region_operator_timeout: 8000, ..Settings::default() };
    let mut pd = opened(run, settings, &EMPTY)?;
    pd.beat(&region(20, &[1, 2, 3]))?;
    start(&mut pd, 20, Change::Add(4))?;
    pd.wait(5000)?;
    pd.wait(4000)?;
    expect_order(
        &mut pd,
        None,
        "an operator gives an order after its timeout",
        "the timeout is 8 s; the operator started 10 s ago, and its order was repeated 5 s ago",
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.4
/// A removal counts against its store's limit for removals, and not against the limit for new
/// peers.
///
/// Hint: each store has two budgets.
fn removals_have_a_limit_of_their_own(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(Settings::default()), &EMPTY)?;
    report(&mut pd, [region(20, &[1, 2, 3]), region(21, &[1, 2, 3]), region(22, &[1, 2])])?;
    start(&mut pd, 20, Change::Remove(3))?;
    let what = "wrong answer to an operator for a store that has used up one of its limits";
    let fact = "s3 may get one peer and lose one per minute, and is losing one";
    expect_plan(&mut pd, 21, Change::Remove(3), false, what, fact)?;
    expect_plan(&mut pd, 22, Change::Add(3), true, what, fact)
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.4
/// A store that announces itself again keeps its limits.
///
/// Otherwise a store that restarts under load would get even more snapshots.
///
/// Hint: in `announce`, update the known `StoreInfo` instead of replacing it.
fn a_repeated_announcement_does_not_renew_the_limits(run: &mut World) -> Outcome {
    let fact = "s3 may get one peer per minute; it is getting one, and has announced itself again";
    expect_limit_kept(run, &[1, 2], Change::Add(3), fact)
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.17
/// A store that announces itself again keeps its limit for removals, too.
///
/// Hint: in `announce`, the known `StoreInfo` has two budgets.
fn a_repeated_announcement_does_not_renew_the_limit_for_removals(run: &mut World) -> Outcome {
    let fact = "s3 may lose one peer per minute; it is losing one, and has announced itself again";
    expect_limit_kept(run, &[1, 2, 3], Change::Remove(3), fact)
}

/// Requests a change for two regions on these stores. In between, store 3 announces itself.
fn expect_limit_kept(run: &mut World, stores: &[u64], change: Change, fact: &str) -> Outcome {
    let mut pd = opened(run, limited(Settings::default()), &EMPTY)?;
    report(&mut pd, [region(20, stores), region(21, stores)])?;
    start(&mut pd, 20, change)?;
    pd.done(PutStoreRequest { store: Some(store(3)), ..Default::default() })?;
    expect_plan(&mut pd, 21, change, false, "a store's limit was exceeded", fact)
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.17
/// An operator with several moves needs room in the limits of all its stores, and uses it up.
///
/// Hint: `Operator::moves` returns two lists.
fn every_store_of_an_operator_has_its_limit(run: &mut World) -> Outcome {
    let several = [Change::Move(2, 4), Change::Move(3, 5)];
    for one in [Change::Add(4), Change::Add(5), Change::Remove(2), Change::Remove(3)] {
        for (first, second) in [(&several[..], &[one][..]), (&[one], &several)] {
            let mut pd = opened(run, limited(Settings::default()), &FIVE)?;
            report(&mut pd, [region(20, &[1, 2, 3]), region(21, &[1, 2, 3])])?;
            let fact = "each store may get one peer and lose one per minute";
            expect_changes(&mut pd, 20, first, true, "a valid operator was refused", fact)?;
            let fact = format!("{fact}, and r20 has an operator for {first:?}");
            expect_changes(&mut pd, 21, second, false, "a store's limit was exceeded", &fact)?;
        }
    }
    Ok(())
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.17
/// A move that is refused because of its source does not use up the limit of its target.
///
/// Hint: check all stores before you take from any budget.
fn a_refused_move_leaves_the_limit_of_its_target(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(Settings::default()), &EMPTY)?;
    report(&mut pd, [region(20, &[1, 2, 3]), region(21, &[1, 2, 3])])?;
    start(&mut pd, 20, Change::Remove(3))?;
    let fact = "s3 may lose one peer per minute, and is losing one";
    expect_plan(&mut pd, 21, Change::Move(3, 4), false, "a store's limit was exceeded", fact)?;
    let fact = "s4 may get one peer per minute, and the only move to it was refused";
    expect_plan(&mut pd, 21, Change::Add(4), true, "a valid operator was refused", fact)
}

fn repairs(max_replicas: u64) -> Settings {
    Settings { max_replicas, replica_schedule_limit: 8, ..Settings::default() }
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.4
/// The replica checker keeps `max_replicas` voters, also if that is not three.
///
/// Hint: `board.config`.
fn the_number_of_replicas_is_a_setting(run: &mut World) -> Outcome {
    let mut pd = opened(run, repairs(4), &EMPTY)?;
    pd.beat(&region(20, &[1, 2, 3]))?;
    expect_order(
        &mut pd,
        Some(4),
        "a region with too few voters gets no new one on the free store",
        "max_replicas is 4, and r20 has voters on s1, s2 and s3",
    )
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// The replica checker removes voters down to `max_replicas`, also if that is less than three.
///
/// Hint: `board.config` decides when there are too many, too.
fn the_number_of_replicas_may_be_less_than_three(run: &mut World) -> Outcome {
    let mut pd = opened(run, repairs(2), &EMPTY)?;
    pd.beat(&region(20, &[1, 2, 3]).pending_on(3))?;
    expect_order(
        &mut pd,
        Some(3),
        "a region with too many voters does not lose its pending one",
        "max_replicas is 2, and r20 has voters on s1, s2 and s3 (pending)",
    )
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// Of several extra voters that are down or pending, the one on the fullest store goes first.
///
/// Hint: the size of the stores decides among all equals, not only among healthy followers.
fn the_sick_voter_on_the_fullest_store_goes_first(run: &mut World) -> Outcome {
    let sizes = [(1, 0), (2, 0), (3, 50), (4, 0), (5, 0), (6, 0), (7, 0)];
    let mut pd = opened(run, repairs(6), &sizes)?;
    pd.beat(&region(20, &[1, 2, 3, 4, 5, 6, 7]).pending_on(2).pending_on(3).pending_on(4))?;
    expect_order(
        &mut pd,
        Some(3),
        "a region with too many voters does not lose the least useful one",
        "max_replicas is 6; r20 has seven voters, pending on s2, s3 and s4, and s3 is the fullest",
    )
}

// graded: 3C after 3C.replica_checker, chapter-3c.md#replicas, since 0.1.17
/// A peer on a lost or leaving store is replaced on the emptiest store that can have it.
///
/// Hint: a move chooses its target as an addition does.
fn a_replacement_goes_to_the_emptiest_store(run: &mut World) -> Outcome {
    for state in ["lost", "leaving"] {
        let sizes = [(1, 0), (2, 0), (3, 0), (4, 50), (5, 20), (6, 80)];
        let mut pd = opened(run, repairs(3), &sizes)?;
        pd.beat(&region(20, &[1, 2, 3]))?;
        if state == "lost" {
            pd.now.uptime += 700_000;
            pd.store_beats(&[1, 2, 4, 5, 6])?;
        } else {
            pd.remove_store(3)?;
        }
        let what = "the replacement of a peer is not ordered on the emptiest free store";
        let fact = format!("r20 is on s1, s2 and the {state} s3; s5 is the emptiest of s4 to s6");
        expect_order(&mut pd, Some(5), what, &fact)?;
    }
    Ok(())
}

// graded: 3C after 3C.balance_region, chapter-3c.md#sources-and-targets, since 0.1.4
/// A store that may get no more peers can still lose one, and the other way round.
///
/// Hint: `is_target` asks `adding`, and `is_source` asks `removing`.
fn sources_and_targets_have_separate_limits(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(regions(1)), &[(1, 500), (2, 0), (3, 0), (4, 0)])?;
    report(&mut pd, [region(10, &[2]).of(1), region(11, &[2, 4]).of(1), region(20, &[1, 2, 3])])?;
    start(&mut pd, 10, Change::Add(1))?;
    start(&mut pd, 11, Change::Remove(4))?;
    expect_order(
        &mut pd,
        Some(4),
        "a move that both limits allow is not ordered",
        "r20 should move from s1 to s4; s1 may get no more peers, and s4 may lose no more",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.4
/// If a region of the source has no target, balancing tries the source's other regions.
///
/// Hint: `?` ends the whole search.
fn a_region_without_a_target_does_not_stop_the_search(run: &mut World) -> Outcome {
    let mut pd = opened(run, regions(1), &[(1, 500), (2, 0), (3, 0)])?;
    report(&mut pd, [region(20, &[2, 1, 3]), region(21, &[1, 2, GARAGE])])?;
    expect_order(
        &mut pd,
        Some(3),
        "balance-region does not order the only good move",
        "s1 is the fullest store; r20 is on all possible targets already, but r21 can move to s3",
    )
}

// graded: 3C after 3C.balance_region, chapter-3c.md#balance, since 0.1.4
/// With the policy `count`, a region weighs 1, whatever its size.
///
/// Hint: `Board::weight`.
fn by_count_a_large_region_weighs_one(run: &mut World) -> Outcome {
    let settings = Settings { max_replicas: 1, by_count: true, ..regions(1) };
    let mut pd = opened(run, settings, &EMPTY[..2])?;
    report(&mut pd, (20..24).map(|id| region(id, &[1]).of(500)))?;
    expect_order(
        &mut pd,
        Some(2),
        "balance-region does not move a peer to the empty store",
        "the policy is `count`; s1 has four regions of 500 bytes, and s2 has none",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.4
/// balance-leader leaves a region alone unless it is movable.
///
/// Hint: `Board::is_movable`.
fn only_the_leader_of_a_movable_region_moves(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &EMPTY[..3])?;
    report(&mut pd, (20..22).map(|id| Shape { down: vec![3], ..region(id, &[1, 2, 3]) }))?;
    expect_order(
        &mut pd,
        None,
        "balance-leader moves the leader of a region that is not movable",
        "each region has a peer that is down",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.4
/// A transfer must be worthwhile for its own target, even if another store has fewer leaders.
///
/// Hint: the store with the fewest leaders may have no peer of the region.
fn a_transfer_is_judged_by_its_own_target(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &EMPTY[..3])?;
    report(&mut pd, [region(20, &[1, 2]), region(21, &[1, 2]), region(22, &[2, 1])])?;
    expect_order(
        &mut pd,
        None,
        "a leader moves although its source does not lead two regions more than its target",
        "the stores lead 2, 1 and 0 regions, and s3 has no peers",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.17
/// Of several stores that could take a leader, the one with the fewest does, wherever it is listed.
///
/// Hint: `RegionInfo::heirs` has the order of the region's peers.
fn the_heir_with_the_fewest_leaders_gets_one(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &[(1, 0), (2, 10), (3, 0), (4, 10)])?;
    report(&mut pd, (20..24).map(|id| region(id, &[1, 2, 3, 4])))?;
    expect_order(
        &mut pd,
        Some(3),
        "balance-leader does not order the best transfer",
        "the stores lead 4, 1, 0 and 1 regions, and each has a peer of the regions that s1 leads",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#balance, since 0.1.4
/// If a leader of the source cannot move, balancing tries the source's other regions.
///
/// Hint: go through all regions that `Board::shuffled` returns.
fn a_region_without_an_heir_does_not_stop_the_search(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &EMPTY)?;
    report(&mut pd, [region(20, &[1]), region(21, &[1, 2]), region(99, &[1])])?;
    expect_order(
        &mut pd,
        Some(2),
        "balance-leader does not order the only good transfer",
        "s1 leads three regions and s2 none; only r21 has a peer on s2",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#which-plans-may-start, since 0.1.4
/// An operator continues if a more urgent one is refused because of a store's limit.
///
/// Hint: in `Operators::add`, end the old operator after all checks.
fn a_refused_operator_replaces_nothing(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(leaders(1)), &EMPTY[..3])?;
    report(&mut pd, [region(10, &[1]), region(20, &[1, 2])])?;
    start(&mut pd, 10, Change::Add(3))?;
    expect_order(
        &mut pd,
        Some(2),
        "balance-leader has done nothing",
        "s1 leads two regions and s2 none",
    )?;
    let fact = "r20 has an operator of balance-leader, and s3 may get no more peers";
    expect_plan(&mut pd, 20, Change::Add(3), false, "a store's limit was exceeded", fact)?;
    pd.beat(&region(20, &[1, 2]))?;
    if pd.take_orders().is_empty() {
        let seen = "after a refused request to add a peer on s3, the transfer is no longer ordered";
        return Err(Failure::broke(
            "an operator gives no more orders after another one was refused",
            fact,
            seen,
        ));
    }
    Ok(())
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#which-plans-may-start, since 0.1.16
/// An operator that gives way to a more urgent one ends with `Replace`.
///
/// Otherwise it would be missing from the history and the metrics.
///
/// Hint: in `Operators::add`, do not just overwrite the old operator.
fn a_replaced_operator_is_in_the_history(run: &mut World) -> Outcome {
    let mut pd = opened(run, leaders(1), &EMPTY[..3])?;
    report(&mut pd, [region(10, &[1]), region(20, &[1, 2])])?;
    let fact = "s1 leads two regions and s2 none";
    expect_order(&mut pd, Some(2), "balance-leader has done nothing", fact)?;
    let fact = "r20 has an operator of balance-leader, which is less urgent";
    expect_plan(&mut pd, 20, Change::Add(3), true, "an urgent operator was refused", fact)?;
    let ends: Vec<i32> = pd.inspect(HISTORY, &())?;
    let ends: Vec<_> = ends.into_iter().flat_map(OperatorStatus::try_from).collect();
    expect_eq(
        || "wrong ends of operators in the history".into(),
        &vec![OperatorStatus::Replace],
        &ends,
    )
}
