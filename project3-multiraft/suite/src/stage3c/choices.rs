//! The scheduler's choices when the first candidate does not fit: a store has used up a limit, or
//! a region cannot move.

use proto::pdpb::{OperatorStatus, PutStoreRequest};
use sim::failure::{Failure, Outcome, expect_eq};

use super::balance::{GARAGE, leaders, opened, region, regions};
use crate::harness::scheduler::protocol::{Change, HISTORY, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, store, told};

holes::graded_tests!(Scheduler);

const EMPTY: [(u64, u64); 4] = [(1, 0), (2, 0), (3, 0), (4, 0)];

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
    match pd.plan(region, vec![change])? {
        Ok(()) if !wanted => {
            Err(Failure::broke(what, fact, format!("r{region}: {change:?} was accepted")))
        }
        Err(why) if wanted => {
            Err(Failure::broke(what, fact, format!("r{region}: {change:?} was refused: {why}")))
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
    Err(Failure::broke(what, fact, order.map_or("there was no order".into(), |order| told(&order))))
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
        "an operator does not record the time of its last order",
        "the order was repeated a second ago, and the pause is five seconds",
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#operators, since 0.1.4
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
        "the timeout of an operator does not count from its start",
        "the timeout is 8 s; the operator started 10 s ago, and its order was repeated 5 s ago",
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#operators, since 0.1.4
/// A removal counts against its store's limit for removals, and not against the limit for new
/// peers.
///
/// Hint: each store has two budgets.
fn removals_have_a_limit_of_their_own(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(Settings::default()), &EMPTY)?;
    report(&mut pd, [region(20, &[1, 2, 3]), region(21, &[1, 2, 3]), region(22, &[1, 2])])?;
    start(&mut pd, 20, Change::Remove(3))?;
    let what = "a removal is not taken from the store's budget `removing`";
    let fact = "s3 may get one peer and lose one per minute, and is losing one";
    expect_plan(&mut pd, 21, Change::Remove(3), false, what, fact)?;
    expect_plan(&mut pd, 22, Change::Add(3), true, what, fact)
}

// graded: 3C after 3C.admit, chapter-3c.md#operators, since 0.1.4
/// A store that announces itself again keeps its limits.
///
/// Otherwise a store that restarts under load would get even more snapshots.
///
/// Hint: in `announce`, update the known `StoreInfo` instead of replacing it.
fn a_repeated_announcement_does_not_renew_the_limits(run: &mut World) -> Outcome {
    let mut pd = opened(run, limited(Settings::default()), &EMPTY)?;
    report(&mut pd, [region(20, &[1, 2]), region(21, &[1, 2])])?;
    start(&mut pd, 20, Change::Add(3))?;
    pd.done(PutStoreRequest { store: Some(store(3)), ..Default::default() })?;
    expect_plan(
        &mut pd,
        21,
        Change::Add(3),
        false,
        "a store's budget is full again after its announcement, or was never used",
        "s3 may get one peer per minute; it is getting one, and has announced itself again",
    )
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
        "the replica checker does not add voters up to max_replicas",
        "max_replicas is 4, and r20 has voters on s1, s2 and s3",
    )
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
        "`is_source` or `is_target` asks the wrong one of the two budgets",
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
        "balance-region gives up at a region that cannot move",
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
        "balance-region compares numbers of peers with a region's size instead of its weight",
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
        "balance-leader gives up at a region whose leader cannot move",
        "s1 leads three regions and s2 none; only r21 has a peer on s2",
    )
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#operators, since 0.1.4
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
        return Err(Failure::broke("a refused operator has ended the running one", fact, seen));
    }
    Ok(())
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#operators, since 0.1.16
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
