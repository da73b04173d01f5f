//! The stores that may get a peer, and those from which balancing may take one.

use proto::pdpb::{StoreHeartbeatRequest, StoreStats};
use sim::failure::{Failure, Outcome};

use crate::harness::scheduler::protocol::{Change, PLACES, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

/// Starts a cluster of three stores. Each may get one peer and lose one, for the next minute.
fn opened<'w, 'a>(run: &'w mut World<'a>) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, Settings { store_limit: 1, ..Settings::default() })?;
    pd.list_cluster();
    pd.open_with_tail(3)?;
    Ok(pd)
}

/// Checks the answers of `is_target` and `is_source` for store 2.
fn expect_place(pd: &mut Pd, is_target: bool, is_source: bool, fact: &str) -> Outcome {
    let (targets, sources): (Vec<u64>, Vec<u64>) = pd.inspect(PLACES, &())?;
    for (name, wanted, stores) in
        [("is_target", is_target, targets), ("is_source", is_source, sources)]
    {
        if stores.contains(&2) != wanted {
            return Err(Failure::broke(
                format!("`{name}` gives the wrong answer for a store"),
                format!("s2 {fact}; so the answer is {wanted}"),
                format!("the answer was {}", !wanted),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.16
/// A store that is up and alive may get a peer and lose one, even before its first heartbeat.
fn a_healthy_store_is_a_source_and_a_target(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    expect_place(&mut pd, true, true, "has just announced itself, and sent no heartbeat yet")?;
    pd.store_beats(&[2])?;
    expect_place(&mut pd, true, true, "is up, and has just sent a heartbeat")
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.16
/// A store that is being emptied, or was removed for good, is neither a source nor a target.
///
/// Hint: only one state says that a store is meant to stay.
fn a_leaving_store_is_neither_source_nor_target(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.remove_store(2)?;
    expect_place(&mut pd, false, false, "is being emptied")?;
    pd.wait(1000)?;
    expect_place(&mut pd, false, false, "is a tombstone")
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.16
/// A store that is silent for longer than `disconnect_after` is neither a source nor a target.
///
/// Hint: a store that is not lost yet is not always alive. See `Health`.
fn a_silent_store_is_neither_source_nor_target(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.wait(21_000)?;
    expect_place(&mut pd, false, false, "has been silent for 21 s; `disconnect_after` is 20 s")
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.16
/// A store that reports itself as busy gets no peer, but it may lose one.
///
/// Hint: the store's last report is in `stats`.
fn a_busy_store_is_only_a_source(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let stats = Some(StoreStats { store_id: 2, is_busy: true, ..Default::default() });
    pd.done(StoreHeartbeatRequest { stats, ..Default::default() })?;
    expect_place(&mut pd, false, true, "is up and alive, and has reported `is_busy`")
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.16
/// A store is not a target while it may get no more peers, and not a source while it may lose no
/// more.
///
/// Otherwise the schedulers would propose the same refused operator at each tick.
///
/// Hint: each store has two budgets.
fn a_store_at_its_limit_is_passed_over(run: &mut World) -> Outcome {
    for (change, stores, is_target, fact) in [
        (Change::Add(2), [1, 3], false, "may get one peer per minute, and is getting one"),
        (Change::Remove(2), [1, 2], true, "may lose one peer per minute, and is losing one"),
    ] {
        let mut pd = opened(run)?;
        pd.beat(&Shape::new(8, "c", "f").on(&stores).at(3, 5))?;
        super::choices::start(&mut pd, 8, change)?;
        expect_place(&mut pd, is_target, !is_target, fact)?;
    }
    Ok(())
}
