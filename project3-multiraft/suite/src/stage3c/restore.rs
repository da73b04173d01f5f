//! An older copy of the scheduler's disk is restored. Then the stores know more than the scheduler.

use std::collections::BTreeSet;

use proto::metapb::{Peer, Region};
use proto::pdpb::{
    AllocIdRequest, AskBatchSplitRequest, PeerReport, RequestHeader, StoreReport, SyncMaxTsRequest,
    Timestamp, TsoRequest,
};
use proto::raft_serverpb::{PeerState, RegionLocalState};
use sim::failure::{Failure, Outcome, expect_eq};

use super::numbers::timestamp;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL_START, World};

holes::graded_tests!(Scheduler);

/// The stores in these tests.
const STORES: [u64; 3] = [1, 2, 3];

/// The maximum time for which a scheduler may wait for reports, in seconds.
const TIMEOUT: usize = 60;

/// Splits `many` new regions off a region. Returns all of them and the rest of the old region, as
/// their leaders report them.
fn split(pd: &mut Pd, old: &Shape, many: usize) -> Outcome<Vec<Shape>> {
    let split_count = u32::try_from(many).unwrap_or(1);
    let ask =
        AskBatchSplitRequest { region: Some(old.region()), split_count, ..Default::default() };
    let ids = pd.done(ask)?.ids;
    let key = |at: usize| format!("b{at:05}").into_bytes();
    let version = old.version + many as u64;
    let mut parts = Vec::new();
    for (at, id) in ids.into_iter().enumerate() {
        let start = if at == 0 { old.start.clone() } else { key(at) };
        let peers = old.peers.iter().zip(id.new_peer_ids);
        let peers = peers.map(|(peer, id)| Peer { id, ..*peer }).collect();
        parts.push(Shape {
            id: id.new_region_id,
            start,
            end: key(at + 1),
            peers,
            version,
            ..old.clone()
        });
    }
    parts.push(Shape { start: key(many), version, ..old.clone() });
    Ok(parts)
}

/// Returns a cluster on three stores with one region for all data, next to the tail.
fn opened<'w, 'a>(run: &'w mut World<'a>) -> Outcome<(Pd<'w, 'a>, Shape)> {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(3)?;
    let whole = Shape::new(1, "", "").on(&STORES).at(3, 3);
    let whole = Shape { end: TAIL_START.to_vec(), ..whole };
    pd.beat(&whole)?;
    pd.beat(&Shape::tail(&STORES).at(2, 3))?;
    Ok((pd, whole))
}

/// Returns a new id, or `None` if the scheduler still waits for reports.
fn alloc(pd: &mut Pd) -> Outcome<Option<u64>> {
    let answer = pd.call(AllocIdRequest::default())?;
    Ok(answer.header.is_some_and(|header| header.error.is_none()).then_some(answer.id))
}

fn expect_unused(used: &BTreeSet<u64>, id: u64, when: &str) -> Outcome {
    if !used.contains(&id) {
        return Ok(());
    }
    Err(Failure::broke(
        "an id was allocated that is in use",
        format!("a region or a peer has the id {id}, which the restored copy does not know"),
        format!("{when}, {id} was allocated again"),
    ))
}

// graded: 3C after 3C.split, seeds 2, chapter-3c.md#an-older-copy
/// After an older copy of the scheduler's disk was restored, no id is allocated that is already in
/// use.
///
/// This also holds for the ids of destroyed peers. The stores report the ids. Leaders report their
/// regions. A store reports all its peers and tombstones (`store_report`) if the answer to its
/// heartbeat has a `recovery_plan`. Until then, the scheduler may refuse to allocate ids.
///
/// Hint: take each new id from `Ids`, because `Ids::skip` may have moved it since the last one.
fn ids_in_use_are_not_given_out_after_a_restore(run: &mut World) -> Outcome {
    let (mut pd, whole) = opened(run)?;
    let copy = pd.copy();
    let many = 1 + pd.rng().below(300);
    let parts = split(&mut pd, &whole, many)?;
    for part in &parts {
        pd.beat(part)?;
    }
    // A peer that was added to store 2 much later, and was destroyed there. No leader knows it.
    let mut dead = 0;
    for _ in 0..1_100 {
        dead = pd.done(AllocIdRequest::default())?.id;
    }
    let peers = parts.iter().flat_map(|part| part.peers.iter().map(|peer| peer.id));
    let used: BTreeSet<u64> = parts.iter().map(|part| part.id).chain(peers).chain([dead]).collect();

    pd.restore(copy)?;
    if let Some(id) = alloc(&mut pd)? {
        expect_unused(&used, id, "before any store had reported")?;
    }
    let tombstone = || {
        let peers = vec![Peer { id: dead, store_id: 2, ..Default::default() }];
        let region = Some(Region { peers, ..parts[0].region() });
        let region_state = Some(RegionLocalState { state: PeerState::Tombstone.into(), region });
        StoreReport { peer_reports: vec![PeerReport { region_state }], step: 1 }
    };
    for _ in 0..TIMEOUT {
        pd.beats(parts.iter().map(Shape::beat).collect())?;
        pd.store_reports(vec![
            (1, StoreReport::default()),
            (2, tombstone()),
            (3, StoreReport::default()),
        ])?;
        pd.wait(1_000)?;
        if let Some(id) = alloc(&mut pd)? {
            expect_unused(&used, id, "after all stores had reported")?;
            for _ in 0..200 {
                let id = pd.done(AllocIdRequest::default())?.id;
                expect_unused(&used, id, "after all stores had reported")?;
            }
            return Ok(());
        }
    }
    Err(Failure::broke(
        "a restored scheduler never allocates ids",
        format!("all stores have sent reports for {TIMEOUT} s"),
        "AllocID was refused each time",
    ))
}

/// Reports that `store` has seen this timestamp. Returns true if the scheduler accepts the report.
fn seen(pd: &mut Pd, store: u64, (physical, logical): (i64, i64)) -> Outcome<bool> {
    let header = Some(RequestHeader { cluster_id: pd.cluster, sender_id: store });
    let max_ts = Some(Timestamp { physical, logical, suffix_bits: 0 });
    let answer = pd.call(SyncMaxTsRequest { header, max_ts })?;
    Ok(answer.header.is_some_and(|header| header.error.is_none()))
}

fn expect_later(last: (i64, i64), new: (i64, i64), when: &str) -> Outcome {
    if new > last {
        return Ok(());
    }
    Err(Failure::broke(
        "a timestamp is not larger than an earlier one",
        format!(
            "allocated: {}.{}; then an older copy was restored, and the clock was set back",
            last.0, last.1
        ),
        format!("{when}: {}.{}", new.0, new.1),
    ))
}

/// Reports `last` from all stores every second until the scheduler allocates a timestamp.
fn first_after_reports(pd: &mut Pd, last: (i64, i64)) -> Outcome<(i64, i64)> {
    for _ in 0..TIMEOUT {
        pd.store_beats(&STORES)?;
        for store in STORES {
            seen(pd, store, last)?;
        }
        pd.wait(1_000)?;
        if pd.try_call(TsoRequest { count: 1, ..Default::default() })?.is_ok() {
            return timestamp(pd, 1);
        }
    }
    Err(Failure::broke(
        "a restored scheduler never allocates timestamps",
        format!("all stores have sent reports for {TIMEOUT} s"),
        "each request was refused",
    ))
}

// graded: 3C after 3C.split, seeds 3, chapter-3c.md#an-older-copy
/// After an older copy of the scheduler's disk was restored, new timestamps are still larger than
/// all earlier ones.
///
/// This holds even if the machine's clock is behind. Stores report the largest timestamp that they
/// have seen (`SyncMaxTS`). Until then, the scheduler may refuse to allocate timestamps.
///
/// Hint: ask `Tso::next` for each timestamp, and never store its answers.
fn timestamps_grow_after_a_restore(run: &mut World) -> Outcome {
    let (mut pd, _) = opened(run)?;
    timestamp(&mut pd, 1)?;
    let copy = pd.copy();
    pd.now.wall += 60_000 + pd.rng().below(600_000) as u64;
    let last = timestamp(&mut pd, 1_000)?;
    pd.restore(copy)?;
    pd.now.wall -= 3_600_000;
    if let Ok(answer) = pd.try_call(TsoRequest { count: 1, ..Default::default() })? {
        let new = answer.timestamp.unwrap_or_default();
        expect_later(last, (new.physical, new.logical), "before any store had reported")?;
    }
    let new = first_after_reports(&mut pd, last)?;
    expect_later(last, new, "after all stores had reported")
}

// graded: 3C after 3C.split, seeds 4, chapter-3c.md#an-older-copy
/// No report of a timestamp can move the time ahead by more than a day.
///
/// If a store reports a timestamp from the far future, the report or the clock is wrong. The time
/// could never be moved back, and locks would not expire until the clock has caught up.
fn a_made_up_timestamp_does_not_move_the_time(run: &mut World) -> Outcome {
    const DAY: i64 = 24 * 60 * 60 * 1_000;
    let (mut pd, _) = opened(run)?;
    let last = timestamp(&mut pd, 1)?;
    let restarts = pd.rng().chance(50);
    if restarts {
        let copy = pd.copy();
        pd.restore(copy)?;
    }
    for years in [1, 50, 10_000] {
        seen(&mut pd, 1, (last.0 + years * 366 * DAY, 0))?;
    }
    seen(&mut pd, 2, (i64::MAX, i64::MAX))?;
    let new = first_after_reports(&mut pd, last)?;
    let wall = pd.now.wall.cast_signed();
    if new.0 <= wall + DAY + 60_000 {
        return Ok(());
    }
    Err(Failure::broke(
        "a false report has moved the time ahead",
        format!("the clock is at {wall}; stores reported timestamps that are years ahead"),
        format!("a new timestamp has the physical part {}", new.0),
    ))
}

// graded: 3C after 3C.split, seeds 3, chapter-3c.md#an-older-copy
/// The leaders' reports replace the regions of an older copy of the scheduler's disk, in any order.
///
/// Hint: after a split, each region has a larger version than the old region in the map.
fn an_old_map_gives_way_to_reports(run: &mut World) -> Outcome {
    let (mut pd, whole) = opened(run)?;
    let copy = pd.copy();
    let many = 2 + pd.rng().below(8);
    let mut parts = split(&mut pd, &whole, many)?;
    for part in &parts {
        pd.beat(part)?;
    }
    pd.restore(copy)?;
    for _ in 0..2 {
        for at in (1..parts.len()).rev() {
            parts.swap(at, pd.rng().below(at + 1));
        }
        for part in &parts {
            pd.beat(part)?;
        }
    }
    for part in &parts {
        let found = pd.get_region(&part.start)?;
        expect_eq(
            || format!("wrong region for the start key of {part}"),
            &Some(part.region()),
            &found.region,
        )?;
    }
    Ok(())
}
