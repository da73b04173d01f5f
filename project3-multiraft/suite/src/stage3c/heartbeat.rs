//! Region heartbeats: a newer report replaces an older one, and never the other way round.

use proto::metapb::Peer;
use proto::pdpb::RegionHeartbeatRequest;
use sim::failure::{Failure, Outcome, expect_eq, show};

use crate::harness::notation;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL_START, World};

holes::graded_tests!(Scheduler);

fn opened<'w, 'a>(run: &'w mut World<'a>) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_with_tail(5)?;
    Ok(pd)
}

/// The number of keys between which the test of splits and merges can set borders.
const CELLS: usize = 32;

// Returns region 8, ["c", "f"), on stores 1 to 3, at 3:5.
fn eight() -> Shape {
    Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 5)
}

fn expect_known(pd: &mut Pd, shape: &Shape) -> Outcome {
    let answer = pd.by_id(shape.id)?;
    let leader = shape.peer_on(shape.leader_store());
    let pending: Vec<Peer> = shape.pending.iter().filter_map(|&s| shape.peer_on(s)).collect();
    if answer.region == Some(shape.region())
        && answer.leader == leader
        && answer.pending_peers == pending
        && answer.down_peers.len() == shape.down.len()
    {
        return Ok(());
    }
    Err(Failure::broke(
        format!("the scheduler's region {} differs from its last report", shape.id),
        format!("reported: {shape}, pending on {:?}, down on {:?}", shape.pending, shape.down),
        format!(
            "answered: {}, leader {}, pending {}, {} down",
            notation::regions(&answer.region),
            notation::peers(answer.leader.as_slice()),
            notation::peers(&answer.pending_peers),
            answer.down_peers.len()
        ),
    ))
}

fn expect_owner(pd: &mut Pd, key: &[u8], wanted: u64) -> Outcome {
    let answer = pd.get_region(key)?;
    let seen = answer.region.as_ref().map_or(0, |region| region.id);
    expect_eq(|| format!("wrong region for the key {} (0: none)", show(key)), &wanted, &seen)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.16
/// The map has a region as soon as its leader has reported it.
///
/// Hint: `RegionMap::put`.
fn a_reported_region_is_in_the_map(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    expect_known(&mut pd, &eight())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report with the same epoch as the known region is accepted.
///
/// Leaders report every two seconds, and usually nothing has changed.
///
/// Hint: a report is only stale if it is *older*.
fn a_report_can_be_repeated(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    for _ in 0..3 {
        pd.beat(&eight())?;
        expect_known(&mut pd, &eight())?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report with a larger version replaces the known region.
fn a_larger_version_replaces(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    let newer = Shape { version: 4, end: b"e".to_vec(), ..eight() };
    pd.beat(&newer)?;
    expect_known(&mut pd, &newer)?;
    expect_owner(&mut pd, b"e", 0)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report with a smaller version is refused.
///
/// The report's range is out of date.
fn a_smaller_version_is_refused(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    for conf_ver in [4, 5] {
        pd.stale_beat(&eight().at(2, conf_ver), "r8 at 3:5")?;
        expect_known(&mut pd, &eight())?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report with a smaller conf_ver is refused.
///
/// The report's peers are out of date. A deposed leader would bring removed peers back.
///
/// Hint: the epoch has two counters. A report is stale if either one is smaller.
fn a_smaller_conf_ver_is_refused(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    pd.stale_beat(&eight().on(&[1, 4, 5]).at(3, 4), "r8 at 3:5")?;
    expect_known(&mut pd, &eight())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report in which both counters have grown replaces the known region.
fn both_counters_may_grow_at_once(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    let newer = eight().on(&[1, 2]).at(5, 6);
    pd.beat(&newer)?;
    expect_known(&mut pd, &newer)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A new leader, size, or list of pending or silent peers is accepted without a new epoch.
///
/// Hint: a report with the same epoch is not stale.
fn leader_size_and_pending_peers_change_without_the_epoch(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    let elected = |store, term| Shape { term, ..eight().led_from(store) };
    let news = [
        elected(2, 6),
        elected(2, 6).pending_on(3),
        elected(2, 6),
        Shape { down: vec![1], ..elected(3, 7) },
        elected(1, 8).of(96),
    ];
    for shape in news {
        pd.beat(&shape)?;
        expect_known(&mut pd, &shape)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// The map always has exactly the peers of the newest report.
///
/// The test removes peers and adds them back.
fn peers_come_and_go(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let life = [
        eight(),
        eight().on(&[1, 2]).at(3, 6),
        eight().on(&[1]).at(3, 7),
        eight().on(&[1]).with_learner(4, 77).at(3, 8),
        eight().on(&[1, 2, 3]).at(3, 11),
    ];
    for shape in life {
        pd.beat(&shape)?;
        expect_known(&mut pd, &shape)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// Of two reports with the same epoch, the one with the higher term wins, in any order.
///
/// A deposed leader may not know yet that it has a successor. A term of 0 means that the term is
/// unknown, and is older than any other.
fn the_leader_with_the_higher_term_wins(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let later = Shape { term: 9, ..eight().led_from(2) };
    pd.beat(&eight())?;
    pd.beat(&later)?;
    expect_known(&mut pd, &later)?;
    pd.stale_beat(&eight(), "r8 at 3:5, led from s2 in term 9")?;
    expect_known(&mut pd, &later)?;
    // A majority has committed the newer epoch, so it wins, whatever the leader's term is.
    let changed = eight().at(3, 6).on(&[1, 2]);
    pd.beat(&changed)?;
    expect_known(&mut pd, &changed)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report replaces all regions that overlap its range and are not newer.
///
/// These regions can no longer be found, neither by key nor by id. Their other keys belong to no
/// region until a leader reports them.
///
/// Hint: after a merge the region is larger, so it may replace several others.
fn overlapping_regions_are_replaced(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let left = Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 1);
    let middle = Shape::new(9, "f", "h").on(&[1, 2, 3]).at(3, 1);
    let right = Shape::new(10, "h", "m").on(&[1, 2, 3]).at(3, 1);
    for shape in [&left, &middle, &right] {
        pd.beat(shape)?;
    }
    let wide = Shape::new(11, "d", "k").on(&[2, 3]).at(4, 1);
    pd.beat(&wide)?;
    expect_known(&mut pd, &wide)?;
    let cases = [("c", 0), ("d", 11), ("f", 11), ("j", 11), ("k", 0), ("l", 0)];
    for (key, owner) in cases {
        expect_owner(&mut pd, key.as_bytes(), owner)?;
    }
    for gone in [left, middle, right] {
        if pd.by_id(gone.id)?.region.is_some() {
            return Err(Failure::broke(
                "a replaced region can still be found by its id",
                format!("{gone} was replaced by {wide}"),
                format!("GetRegionByID returns region {}", gone.id),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.17
/// An accepted report replaces a region that it overlaps, even if that one has the same version.
///
/// No real cluster has two such regions, so the report may also be refused.
///
/// Hint: a report changes the map exactly if it is accepted.
fn an_overlapping_region_with_the_same_version_is_replaced(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    let equal = Shape::new(9, "c", "e").on(&[1, 2, 3]).at(3, 5);
    let is_refused = pd.beats(vec![equal.beat()])?.pop().flatten().is_some();
    expect_known(&mut pd, &if is_refused { eight() } else { equal })
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// A report is refused if it overlaps another region with a larger version.
///
/// This also holds if the reported region itself is unknown. The report is from a time before a
/// split or a merge.
///
/// Hint: check all overlapping regions before you change anything.
fn an_older_overlapping_region_is_refused(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let (new, old) = (eight().at(6, 1), Shape::new(9, "f", "h").on(&[1]).at(3, 1));
    pd.beat(&old)?;
    pd.beat(&new)?;
    pd.stale_beat(&Shape::new(11, "d", "g").on(&[2, 3]).at(5, 9), "r8 [\"c\", \"f\") at 6:1")?;
    // Now the older region comes before the newer one in key order.
    let before = Shape::new(7, "b", "c").on(&[1]).at(3, 1);
    pd.beat(&before)?;
    pd.stale_beat(&Shape::new(11, "b", "d").on(&[2, 3]).at(5, 9), "r8 [\"c\", \"f\") at 6:1")?;
    for shape in [new, old, before] {
        expect_known(&mut pd, &shape)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// After a split, the two regions may report in any order, and no key ever belongs to the wrong
/// one.
///
/// Until both have reported, some keys belong to no region.
fn the_halves_of_a_split_come_in_any_order(run: &mut World) -> Outcome {
    for right_first in [false, true] {
        let mut pd = opened(run)?;
        pd.beat(&eight())?;
        let left = Shape { end: b"e".to_vec(), ..eight().at(4, 5) };
        let right = Shape::new(12, "e", "f").on(&[1, 2, 3]).at(4, 5);
        let (first, second) = if right_first { (&right, &left) } else { (&left, &right) };
        pd.beat(first)?;
        expect_known(&mut pd, first)?;
        expect_owner(&mut pd, &second.start, 0)?;
        pd.beat(second)?;
        expect_owner(&mut pd, b"c", 8)?;
        expect_owner(&mut pd, b"e", 12)?;
        // This was the last report before the split, and it arrives late.
        pd.stale_beat(&eight(), "both regions at 4:5")?;
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, seeds 4, chapter-3c.md#reports
/// After any splits and merges, each key belongs to the region that was last reported for it.
fn splits_and_merges_keep_the_map_whole(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    // The regions are neighbours: border number i is at key i.
    let key = |at: usize| format!("k{at:03}");
    let shape = |id: u64, from: usize, to: usize, version| {
        Shape::new(id, &key(from), &key(to)).on(&[1, 2, 3]).at(version, 1)
    };
    let mut regions = vec![shape(20, 0, CELLS, 3)];
    let mut bounds = vec![(0, CELLS)];
    let mut next = 21;
    pd.beat(&regions[0])?;
    for _ in 0..60 {
        let at = pd.rng().below(regions.len());
        let (from, to) = bounds[at];
        let version = regions.iter().map(|region| region.version).max().unwrap_or(0) + 1;
        if to - from > 1 && (regions.len() == 1 || pd.rng().chance(60)) {
            let middle = from + 1 + pd.rng().below(to - from - 1);
            let id = regions[at].id;
            regions.splice(
                at..=at,
                [shape(id, from, middle, version), shape(next, middle, to, version)],
            );
            bounds.splice(at..=at, [(from, middle), (middle, to)]);
            next += 1;
            let order = if pd.rng().chance(50) { [at, at + 1] } else { [at + 1, at] };
            for at in order {
                pd.beat(&regions[at])?;
            }
        } else if at + 1 < regions.len() {
            let (from, to) = (bounds[at].0, bounds[at + 1].1);
            regions.splice(at..=at + 1, [shape(regions[at].id, from, to, version)]);
            bounds.splice(at..=at + 1, [(from, to)]);
            pd.beat(&regions[at])?;
        }
        for ((from, to), region) in bounds.iter().zip(&regions) {
            expect_owner(&mut pd, key(*from).as_bytes(), region.id)?;
            expect_owner(&mut pd, key(to - 1).as_bytes(), region.id)?;
        }
    }
    Ok(())
}

// graded: 3C after 3C.region_heartbeat, seeds 4, chapter-3c.md#reports
/// If a region's reports arrive in any order, the newest one is known in the end.
///
/// Reports can overtake each other in the network.
///
/// Hint: check and change the map in one step, and never accept an older report.
fn reports_in_any_order_end_with_the_newest(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    let mut history = Vec::new();
    let (mut version, mut conf_ver) = (3, 1);
    for nth in 0..30_usize {
        if pd.rng().chance(50) {
            version += 1;
        } else {
            conf_ver += 1;
        }
        let stores: &[u64] = [&[1, 2, 3][..], &[2, 3, 4], &[1, 4, 5]][nth % 3];
        history.push(eight().on(stores).at(version, conf_ver));
    }
    let newest = history[29].clone();
    for at in (1..history.len()).rev() {
        let with = pd.rng().below(at + 1);
        history.swap(at, with);
    }
    let beats: Vec<RegionHeartbeatRequest> = history.iter().map(Shape::beat).collect();
    pd.beats(beats)?;
    expect_known(&mut pd, &newest)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// After a crash, the map still has its regions, and no replaced region comes back.
///
/// The leaders are unknown until they report. The writes of the map need not be synced, so a crash
/// may lose the newest of them. In this test, a synced write follows them.
///
/// Hint: use `Outbox::remember` for new regions, and `Outbox::forget` for replaced ones.
fn the_map_survives_a_crash(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    pd.beat(&Shape::new(9, "f", "h").on(&[1]).at(3, 1))?;
    pd.beat(&Shape::new(12, "h", "j").on(&[1]).at(3, 1))?;
    let wide = Shape::new(9, "d", "i").on(&[2, 3]).at(4, 2);
    pd.beat(&wide)?;
    // The new state of store 5 is synced, and so are all writes before it.
    pd.remove_store(5)?;
    pd.crash()?;
    let answer = pd.get_region(b"e")?;
    expect_eq(
        || "wrong region for the key \"e\" after a crash".into(),
        &notation::regions([&wide.region()]),
        &notation::regions(&answer.region),
    )?;
    expect_eq(|| "a leader is known before it has reported".into(), &None, &answer.leader)?;
    expect_owner(&mut pd, b"c", 0)?;
    expect_owner(&mut pd, &TAIL_START, 2)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#the-map
/// The answer to a client has no leader if the leader's store was silent for longer than
/// `disconnect_after`.
///
/// A client that is sent to a dead store runs into a timeout. When the store reports again, the
/// leader is back in the answers.
fn a_leader_on_a_silent_store_is_not_named(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    pd.wait(19_000)?;
    pd.store_beats(&[2, 3])?;
    expect_known(&mut pd, &eight())?;
    pd.wait(2_000)?;
    let answer = pd.get_region(b"d")?;
    expect_eq(|| "wrong leader: store 1 has been silent for 21 s".into(), &None, &answer.leader)?;
    pd.store_beats(&[1])?;
    expect_known(&mut pd, &eight())
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#the-map
/// The last region gets an order to split off the tail, until it has done so.
///
/// Only then can clients look up regions.
fn the_tail_is_ordered_to_be_split_off(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(1)?;
    let whole = Shape::new(1, "", "").on(&[1]);
    for _ in 0..2 {
        pd.beat(&whole)?;
        let orders = pd.take_orders();
        let keys =
            orders.iter().filter_map(|order| order.split_region.as_ref()).map(|split| &split.keys);
        let keys: Vec<_> = keys.flatten().map(|key| key.to_vec()).collect();
        expect_eq(
            || "wrong split keys in the order for the first region".into(),
            &vec![TAIL_START.to_vec()],
            &keys,
        )?;
    }
    let left = Shape { end: TAIL_START.to_vec(), ..whole.at(2, 1) };
    pd.beat(&left)?;
    expect_owner(&mut pd, b"k", 0)?;
    pd.beat(&Shape::tail(&[1]))?;
    expect_eq(
        || "wrong number of orders after the tail was split off".into(),
        &0,
        &pd.take_orders().len(),
    )?;
    expect_owner(&mut pd, b"k", 1)?;
    expect_owner(&mut pd, &TAIL_START, 2)
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports
/// An invalid report is refused and changes nothing.
///
/// A report is invalid without a region, an epoch or a leader, if the leader is not one of the
/// peers, or if the range is empty.
fn an_invalid_report_is_refused(run: &mut World) -> Outcome {
    let mut pd = opened(run)?;
    pd.beat(&eight())?;
    let good = eight().at(9, 9).beat();
    let region = good.region.clone().unwrap_or_default();
    let bad = [
        RegionHeartbeatRequest { region: None, ..good.clone() },
        RegionHeartbeatRequest { leader: None, ..good.clone() },
        RegionHeartbeatRequest {
            leader: Some(Peer { id: 4, store_id: 1, ..Default::default() }),
            ..good.clone()
        },
        RegionHeartbeatRequest {
            region: Some(proto::metapb::Region { region_epoch: None, ..region.clone() }),
            ..good.clone()
        },
        RegionHeartbeatRequest {
            region: Some(proto::metapb::Region { end_key: b"a".to_vec().into(), ..region }),
            ..good
        },
    ];
    let faults = ["no region", "no leader", "a foreign leader", "no epoch", "an empty range"];
    for (fault, beat) in faults.into_iter().zip(bad) {
        if pd.beats(vec![beat])?.pop().flatten().is_none() {
            return Err(Failure::broke(
                "an invalid report was accepted",
                format!("the report has {fault}"),
                "the answer has no error",
            ));
        }
    }
    expect_known(&mut pd, &eight())
}
