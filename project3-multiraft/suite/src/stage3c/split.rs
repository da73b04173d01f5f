//! Ids for splits, and reports of completed splits.

use std::collections::BTreeSet;

use proto::pdpb::{AskBatchSplitRequest, AskSplitRequest, ErrorType, ReportBatchSplitRequest};
use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::notation;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

fn ask(shape: &Shape, split_count: u32) -> AskBatchSplitRequest {
    AskBatchSplitRequest { region: Some(shape.region()), split_count, ..Default::default() }
}

// graded: 3C after 3C.split, chapter-3c.md#splits
/// Each new region of a split gets a new id, and a new peer id for every peer of the old region.
///
/// No id is allocated twice, even if the same region asks again, or after a crash.
///
/// Hint: learners are peers, too.
fn each_new_region_gets_ids_for_all_its_peers(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(4)?;
    let shape = Shape::new(8, "c", "f").on(&[1, 2, 3]).with_learner(4, 900).at(3, 5);
    pd.beat(&shape)?;
    let mut seen = BTreeSet::from([1, 2, 3]);
    for round in 0..4_u32 {
        let ids = pd.done(ask(&shape, round + 1))?.ids;
        expect_eq(|| "wrong number of new regions".into(), &(round as usize + 1), &ids.len())?;
        for id in ids {
            expect_eq(|| "wrong number of new peer ids".into(), &4, &id.new_peer_ids.len())?;
            for id in id.new_peer_ids.into_iter().chain([id.new_region_id]) {
                if id == 0 || !seen.insert(id) {
                    return Err(Failure::broke(
                        "a split got an id that is already in use",
                        format!("the id {id} was allocated before, or is 0"),
                        format!("AskBatchSplit returned it in round {round}"),
                    ));
                }
            }
        }
        if round == 1 {
            pd.crash()?;
            pd.beat(&shape)?;
            pd.wait_for_ids(&[1, 2, 3, 4])?;
        }
    }
    let old = pd.done(AskSplitRequest { region: Some(shape.region()), ..Default::default() })?;
    expect_eq(|| "wrong number of peer ids from AskSplit".into(), &4, &old.new_peer_ids.len())
}

// graded: 3C after 3C.split, chapter-3c.md#splits
/// A region that is unknown or older than the known one gets no ids for a split.
///
/// Such a split would fail anyway. A request for 0 new regions is refused, too. So is one for a
/// region without peers, or with more peers than a region can have, because each of them would cost
/// ids.
fn a_stale_region_gets_no_ids(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(4)?;
    let shape = Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 5);
    pd.beat(&shape)?;
    for stale in [shape.clone().at(2, 5), shape.clone().at(3, 4)] {
        pd.refused(ask(&stale, 1))?;
    }
    pd.refused(ask(&shape, 0))?;
    for crowd in [Vec::new(), (1..=1_000).collect()] {
        let text = pd.refused(ask(&shape.clone().on(&crowd), 1_024))?.message;
        let named = text.contains(&format!("{} peers", crowd.len()));
        expect_eq(
            || format!("the error `{text}` does not contain the number of peers"),
            &true,
            &named,
        )?;
    }
    let unknown = pd.refused(ask(&Shape::new(9, "f", "g").on(&[1]), 1))?;
    expect_eq(
        || "wrong error for an unknown region".into(),
        &ErrorType::RegionNotFound,
        &unknown.r#type(),
    )?;
    // The request may be newer than the scheduler's map.
    pd.done(ask(&shape.at(4, 6), 1)).map(drop)
}

// graded: 3C after 3C.split, chapter-3c.md#splits, since 0.1.16
/// A split may ask for 1 to 1,024 new regions. The error for another count, and for an older epoch,
/// is INVALID_VALUE.
///
/// Hint: `MAX_SPLIT` itself is allowed.
fn a_split_that_cannot_work_is_an_invalid_value(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(1)?;
    let shape = Shape::new(8, "c", "f").on(&[1]).at(3, 5);
    pd.beat(&shape)?;
    let invalid = Some(ErrorType::InvalidValue);
    for (version, count, wanted) in
        [(3, 1_024, None), (3, 1_025, invalid), (3, 0, invalid), (2, 1, invalid)]
    {
        let header = pd.call(ask(&shape.clone().at(version, 5), count))?.header;
        let seen = header.and_then(|header| header.error).map(|error| error.r#type());
        let what =
            || format!("wrong error for {count} new regions of r8 at {version}:5; known: 3:5");
        expect_eq(what, &wanted, &seen)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#splits
/// A reported split is in the map at once, and the new region's leader only after it has reported.
fn a_reported_split_is_on_the_map(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(4)?;
    let whole = Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 5);
    pd.beat(&whole)?;
    let left = Shape { end: b"d".to_vec(), ..whole.clone().at(4, 5) };
    let right = Shape::new(9, "d", "f").on(&[1, 2, 3]).at(4, 5);
    let regions = vec![left.region(), right.region()];
    pd.done(ReportBatchSplitRequest { regions: regions.clone(), ..Default::default() })?;
    for (key, shape, led) in [(b"c", &left, true), (b"d", &right, false)] {
        let answer = pd.get_region(key)?;
        expect_eq(
            || "wrong region after a reported split".into(),
            &notation::regions([&shape.region()]),
            &notation::regions(&answer.region),
        )?;
        let leader = shape.peer_on(1).filter(|_| led);
        expect_eq(|| format!("wrong leader of region {}", shape.id), &leader, &answer.leader)?;
    }
    pd.beat(&right.clone().led_from(2))?;
    pd.done(ReportBatchSplitRequest { regions, ..Default::default() })?;
    let answer = pd.get_region(b"d")?;
    expect_eq(
        || "wrong leader of r9, which has reported before its split was reported again".into(),
        &right.peer_on(2),
        &answer.leader,
    )?;
    let torn = vec![left.region(), Shape::new(10, "e", "f").on(&[1]).at(5, 5).region()];
    pd.refused(ReportBatchSplitRequest { regions: torn, ..Default::default() })?;
    // This region's end key is smaller than its start key.
    let backwards = vec![left.region(), Shape::new(10, "d", "b").on(&[1]).at(5, 5).region()];
    pd.refused(ReportBatchSplitRequest { regions: backwards, ..Default::default() }).map(drop)
}
