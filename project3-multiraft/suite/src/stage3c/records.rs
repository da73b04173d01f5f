//! The scheduler's records that no answer shows at once: the regions of each store, the saved
//! state, and the terms of leaders.

use proto::metapb::StoreState;
use proto::pdpb::{
    AskBatchSplitRequest, ErrorType, GetStoreRequest, PutStoreRequest, ScanRegionsRequest,
};
use sim::failure::{Failure, Outcome, expect_eq};

use super::map::region_key;
use crate::harness::notation;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, store};

holes::graded_tests!(Scheduler);

fn eight() -> Shape {
    Shape::new(8, "c", "f").on(&[2]).at(3, 5)
}

/// Starts a cluster of two stores. Store 2 has only region 8.
fn opened<'w, 'a>(run: &'w mut World<'a>) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(2)?;
    pd.beat(&eight())?;
    Ok(pd)
}

/// Checks the state of store 2.
fn expect_state(pd: &mut Pd, wanted: StoreState, what: &str, fact: &str) -> Outcome {
    let answer = pd.done(GetStoreRequest { store_id: 2, ..Default::default() })?;
    let seen = answer.store.unwrap_or_default().state();
    if seen == wanted {
        return Ok(());
    }
    Err(Failure::broke(what, format!("{fact}; so s2 is {wanted:?}"), format!("s2 is {seen:?}")))
}

/// Checks that the scheduler accepts a report, or that it refuses the report.
fn expect_accepted(pd: &mut Pd, shape: &Shape, wanted: bool, what: &str, fact: &str) -> Outcome {
    let accepted = pd.beats(vec![shape.beat()])?.pop().flatten().is_none();
    if accepted == wanted {
        return Ok(());
    }
    let verdict = if accepted { "accepted" } else { "refused" };
    Err(Failure::broke(what, fact, format!("{verdict}: {shape} in term {}", shape.term)))
}

/// Sends these reports and removes store 2. It becomes a tombstone exactly if its lists are empty.
fn expect_removal(run: &mut World, reports: &[Shape], what: &str) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(2)?;
    pd.beats(reports.iter().map(Shape::beat).collect())?;
    pd.remove_store(2)?;
    pd.wait(1000)?;
    let reports: Vec<String> = reports.iter().map(Shape::to_string).collect();
    let fact =
        format!("reported: {}; s2 is to be removed once it is empty", reports.join("; then "));
    expect_state(&mut pd, StoreState::Tombstone, what, &fact)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#the-map, since 0.1.4
/// The map no longer lists a region for a store that the region has left.
///
/// Hint: `RegionMap::put` must `remove` the old entry with the same id, not only overwrite it.
fn a_moved_region_leaves_the_list_of_its_old_store(run: &mut World) -> Outcome {
    let what = "a store does not count as empty after its only region has moved away";
    expect_removal(run, &[eight(), eight().on(&[1]).at(3, 7)], what)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#the-map, since 0.1.4
/// The map lists a replaced region for no store.
///
/// Hint: `remove` updates all three indexes.
fn a_replaced_region_leaves_the_lists_of_its_stores(run: &mut World) -> Outcome {
    let newer = Shape::new(9, "c", "f").on(&[1]).at(4, 7);
    let what = "a store does not count as empty after its only region was replaced";
    expect_removal(run, &[eight(), newer], what)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#the-map, since 0.1.4
/// A region whose start key has moved is in the map only under its new start key.
///
/// This happens at every split in which the right part keeps the id.
///
/// Hint: does `by_start` still have the old start key?
fn a_region_gives_up_its_old_start_key(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&Shape::new(8, "e", "f").on(&[2]).at(4, 5))?;
    let scanned = pd.done(ScanRegionsRequest::default())?.region_metas;
    let listed = scanned.iter().filter(|region| region.id == 8).count();
    expect_eq(
        || "wrong number of r8 in a scan, after its start key has moved from c to e".into(),
        &1,
        &listed,
    )
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.4
/// The term of another region never makes a report stale.
///
/// Each region holds its own elections, so a new one may have a lower term than the one that split.
///
/// Hint: compare terms only between two reports of the *same* region.
fn overlapping_regions_are_compared_by_version_only(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let newer = Shape { term: 2, ..Shape::new(9, "c", "e").on(&[2]).at(4, 5) };
    let what = "a report is refused, although it overlaps only a region with a smaller version";
    expect_accepted(&mut pd, &newer, true, what, &format!("known: {} in term 5", eight()))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.17
/// A report with a larger version is accepted, even from a leader with a lower term.
///
/// A majority has committed the split. The term decides only between reports with the same epoch.
///
/// Hint: two epochs are the same only if *both* counters are.
fn a_larger_version_wins_over_a_higher_term(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let split = Shape { term: 4, ..Shape::new(8, "c", "e").on(&[2]).at(4, 5) };
    let what = "a report is refused, although its version is larger than the known one";
    expect_accepted(&mut pd, &split, true, what, &format!("known: {} in term 5", eight()))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.4
/// The report of a known region is refused if it overlaps another region with a larger version.
///
/// Hint: such a report is from before a split, so the region's own version has risen, too.
fn a_known_region_is_checked_for_overlaps_too(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let neighbour = Shape::new(9, "c", "e").on(&[2]).at(4, 5);
    pd.beat(&neighbour)?;
    pd.beat(&Shape::new(8, "e", "f").on(&[2]).at(4, 5))?;
    let what = "a report is accepted, although it overlaps a region with a larger version";
    expect_accepted(&mut pd, &eight(), false, what, &format!("known: {neighbour}"))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.4
/// Each accepted report replaces the known one, even if only its term is new.
///
/// Hint: an unchanged region need not be saved, but it still goes into the map.
fn a_report_with_only_a_new_term_is_recorded(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&Shape { term: 9, ..eight() })?;
    let what = "a report is accepted after one with the same epoch and a higher term";
    expect_accepted(
        &mut pd,
        &Shape { term: 7, ..eight() },
        false,
        what,
        "r8 has reported in term 9",
    )
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.4
/// A region is saved when it is new, and whenever its range or its peers change.
///
/// Hint: compare the whole `region` with the known one.
fn every_change_of_a_region_is_saved(run: &mut World) -> Outcome {
    let grown = eight().on(&[1, 2]).at(3, 6);
    let split = Shape::new(8, "e", "f").on(&[1, 2]).at(4, 6);
    expect_saved(
        run,
        [(eight(), "a new region"), (grown, "a change of peers"), (split, "a change of a range")],
    )
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.17
/// A region is saved if its epoch has changed, even with the same range and peers.
///
/// A peer may come and go between two reports. After a restart, the saved epoch decides which
/// reports are stale.
fn a_new_epoch_alone_is_saved(run: &mut World) -> Outcome {
    expect_saved(run, [(eight().at(3, 7), "a new conf_ver"), (eight().at(5, 7), "a new version")])
}

/// Sends these reports of region 8. Checks that a restart after each one finds it.
fn expect_saved<const N: usize>(run: &mut World, reports: [(Shape, &str); N]) -> Outcome {
    let mut pd = opened(run)?;
    for (shape, what) in reports {
        pd.beat(&shape)?;
        pd.restore(pd.copy())?;
        let seen = notation::regions(&pd.by_id(8)?.region);
        expect_eq(
            || format!("{what} is missing after a restart"),
            &notation::regions([&shape.region()]),
            &seen,
        )?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.17
/// If a report replaces several regions, all of them are removed from the disk.
///
/// Hint: `RegionMap::put` returns a list.
fn every_replaced_region_leaves_the_disk(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&Shape::new(9, "f", "h").on(&[2]).at(3, 5))?;
    pd.beat(&Shape::new(10, "h", "m").on(&[2]).at(3, 5))?;
    let merged = Shape::new(11, "c", "m").on(&[2]).at(4, 5);
    pd.beat(&merged)?;
    let disk = pd.copy();
    let saved: Vec<u64> = (8..=11).filter(|&id| disk.contains_key(&region_key(id))).collect();
    let what = || format!("wrong regions on the disk after {merged} has replaced r8, r9 and r10");
    expect_eq(what, &vec![11], &saved)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.16
/// No answer waits until a region is on disk.
///
/// A crash may lose the write, because the leader will report again.
///
/// Hint: `Outbox` has two ways to write a value.
fn a_report_does_not_wait_for_the_disk(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let before = pd.saves;
    pd.beat(&Shape::new(8, "c", "e").on(&[2]).at(4, 5))?;
    expect_eq(|| "wrong number of synced saves for a report".into(), &0, &(pd.saves - before))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.16
/// A report writes nothing if the region's range, epoch and peers are unchanged.
///
/// Each region reports every two seconds, and the disk keeps neither its leader nor its size.
fn an_unchanged_region_is_not_written_again(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let before = (pd.saves, pd.unsynced_writes());
    pd.beat(&Shape { term: 6, ..eight().of(96) })?;
    if (pd.saves, pd.unsynced_writes()) == before {
        return Ok(());
    }
    Err(Failure::broke(
        "a report that changes nothing on disk causes a write",
        "only the term and the size of r8 are new",
        "the outbox has a write",
    ))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.16
/// The error for a stale report is INVALID_VALUE.
fn a_stale_report_is_an_invalid_value(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    for stale in [eight().at(2, 5), Shape::new(9, "c", "e").on(&[2]).at(2, 5)] {
        let seen = pd.beats(vec![stale.beat()])?.pop().flatten().map(|error| error.r#type());
        let what = || format!("wrong error for the report {stale}; known: {}", eight());
        expect_eq(what, &Some(ErrorType::InvalidValue), &seen)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#stores, since 0.1.16
/// An announcement ends a store's silence, as a heartbeat does.
///
/// Hint: in `announce`, a known store was heard, too.
fn an_announcement_is_a_sign_of_life(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.wait(25_000)?;
    pd.done(PutStoreRequest { store: Some(store(2)), ..Default::default() })?;
    if pd.by_id(8)?.leader.is_some() {
        return Ok(());
    }
    Err(Failure::broke(
        "a store counts as silent after its announcement",
        "s2 was silent for 25 s, and has just announced itself again",
        "clients are not told of its leader, which happens only for a silent store",
    ))
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#stores, since 0.1.4
/// A store's announcement does not change its saved state.
///
/// Hint: in `announce`, set the state before you encode the store.
fn a_store_is_saved_with_the_state_that_the_scheduler_gave_it(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.remove_store(2)?;
    pd.done(PutStoreRequest { store: Some(store(2)), ..Default::default() })?;
    pd.crash()?;
    expect_state(
        &mut pd,
        StoreState::Offline,
        "a store has the wrong state after a restart",
        "s2 is being emptied; it announced itself as Up, and the scheduler restarted",
    )
}

// graded: 3C after 3C.split, chapter-3c.md#splits, since 0.1.4
/// A split gets one peer id for each peer in its request, even if the map knows other peers.
///
/// The heartbeat with the last change of members may be late.
///
/// Hint: use the known region only to check the epoch.
fn a_split_gets_ids_for_the_peers_in_its_request(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let region = Some(eight().on(&[1, 2]).at(3, 6).region());
    let ids = pd.done(AskBatchSplitRequest { region, split_count: 1, ..Default::default() })?.ids;
    expect_eq(
        || {
            "wrong number of peer ids: the request's region has two peers, the known one has one"
                .into()
        },
        &2,
        &ids.first().map_or(0, |ids| ids.new_peer_ids.len()),
    )
}
