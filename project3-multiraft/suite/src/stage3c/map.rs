//! The region map after a restart, loaded from disk.

use std::collections::BTreeMap;

use prost::Message;
use proto::pdpb::{GetRegionResponse, ScanRegionsRequest};
use sim::failure::{Failure, Outcome, show};

use crate::harness::notation;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL, TAIL_START, World};

holes::graded_tests!(Scheduler);

/// Returns the key under which a region is saved.
pub(super) fn region_key(id: u64) -> Vec<u8> {
    [&b"region/"[..], &id.to_be_bytes()].concat()
}

// Returns a disk with these regions, in the format of `saved.rs` in `multiraft::scheduler`.
fn disk(shapes: &[Shape]) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let number = |n: u64| n.to_be_bytes().to_vec();
    let region = |shape: &Shape| (region_key(shape.id), shape.region().encode_to_vec());
    shapes
        .iter()
        .map(region)
        .chain([
            (b"cluster_id".to_vec(), number(9)),
            (b"bootstrapped".to_vec(), number(1)),
            (b"id_bound".to_vec(), number(1000)),
        ])
        .collect()
}

// Returns these regions: a-c, c-f, h-tail and the tail. There is a hole from f to h.
fn shapes() -> Vec<Shape> {
    let mut last = Shape::new(6, "h", "").on(&[3]);
    last.end = TAIL_START.to_vec();
    vec![
        Shape::new(3, "", "c").on(&[1, 2]),
        Shape::new(5, "c", "f").on(&[2, 3]),
        last,
        Shape::tail(&[1]),
    ]
}

fn expect(what: &str, key: &[u8], answer: &GetRegionResponse, wanted: u64) -> Outcome {
    let seen = answer.region.as_ref().map_or(0, |region| region.id);
    if seen == wanted {
        return Ok(());
    }
    let name = |id: u64| if id == 0 { "none".into() } else { format!("region {id}") };
    Err(Failure::broke(
        format!("{what} {} is {}, not {}", show(key), name(wanted), name(seen)),
        "regions: r3 [\"\", \"c\"), r5 [\"c\", \"f\"), a hole [\"f\", \"h\"), r6 [\"h\", tail), r2 the tail",
        format!("answered: {}", notation::regions(&answer.region)),
    ))
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// A region contains the keys from its start key up to, but not including, its end key.
///
/// The first region starts at the empty key.
///
/// Hint: take the last region that starts at or before the key. Then check whether it reaches the
/// key. If no key is found at all, look at `put`, which has filled the map.
fn a_key_belongs_to_one_region(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    let cases: [(&[u8], u64); 9] = [
        (b"", 3),
        (b"a", 3),
        (b"b\xff\xff", 3),
        (b"c", 5),
        (b"e", 5),
        (b"h", 6),
        (b"zzz", 6),
        (&TAIL_START, TAIL),
        (&[0xff; 30], TAIL),
    ];
    for (key, id) in cases {
        let answer = pd.get_region(key)?;
        expect("the region with the key", key, &answer, id)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// A key in a hole belongs to no region, and the answer is an error.
///
/// After a split, there is a hole until both regions have reported. The region before the hole does
/// not contain the key.
fn a_key_in_a_gap_belongs_to_no_region(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    for key in [&b"f"[..], b"g"] {
        let answer = pd.get_region(key)?;
        expect("the region with the key", key, &answer, 0)?;
        if answer.header.and_then(|header| header.error).is_none() {
            return Err(Failure::broke(
                "a key without a region was answered without an error",
                format!("the key {} lies in a hole", show(key)),
                "official clients treat an answer without region and error as a broken connection",
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// `GetPrevRegion` returns the region that ends exactly where the key's region starts.
///
/// The first region has none, and neither has a region after a hole.
///
/// Hint: look for the region before the key's *region*, not before the *key*.
fn the_region_before_ends_where_this_one_starts(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    let cases: [(&[u8], u64); 5] = [(b"", 0), (b"b", 0), (b"d", 3), (b"z", 0), (&TAIL_START, 6)];
    for (key, id) in cases {
        let answer = pd.get_prev_region(key)?;
        expect("the region before the one with the key", key, &answer, id)?;
    }
    Ok(())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map, since 0.1.16
/// A key in a hole has no region, so no region comes before it.
///
/// Hint: the last region that starts before the key may not contain it.
fn a_key_in_a_gap_has_no_region_before(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    expect("the region before the one with the key", b"g", &pd.get_prev_region(b"g")?, 0)
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// `ScanRegions` returns exactly the regions that have keys in the range, in key order.
///
/// The first region may begin before the start key. The end key is not part of the range, and an
/// empty end key means no upper bound. The answer has at most `limit` regions.
fn a_scan_lists_the_regions_of_a_range(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    let cases: [(&str, &str, i32, &[u64]); 8] = [
        ("", "", 0, &[3, 5, 6, TAIL]),
        ("b", "d", 0, &[3, 5]),
        ("c", "c\0", 0, &[5]),
        ("b", "c", 0, &[3]),
        ("g", "", 0, &[6, TAIL]),
        ("f", "h", 0, &[]),
        ("", "", 2, &[3, 5]),
        ("d", "z", 1, &[5]),
    ];
    for (start, end, limit, wanted) in cases {
        let answer = pd.done(ScanRegionsRequest {
            start_key: start.as_bytes().to_vec().into(),
            end_key: end.as_bytes().to_vec().into(),
            limit,
            ..Default::default()
        })?;
        let seen: Vec<u64> = answer.region_metas.iter().map(|region| region.id).collect();
        let forms = answer.leaders.len() == seen.len() && answer.regions.len() == seen.len();
        if seen != wanted || !forms {
            return Err(Failure::broke(
                format!("a scan of [\"{start}\", \"{end}\") with limit {limit} is wrong"),
                format!("regions {wanted:?} have keys in this range"),
                format!(
                    "the answer has the regions {seen:?}, {} leaders and {} entries",
                    answer.leaders.len(),
                    answer.regions.len()
                ),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// `GetRegionByID` returns each region as it was saved, and an error for an unknown id.
fn a_region_is_found_by_its_id(run: &mut World) -> Outcome {
    let mut pd = Pd::start_on(run, Settings::default(), disk(&shapes()))?;
    for shape in shapes() {
        let answer = pd.by_id(shape.id)?;
        if answer.region != Some(shape.region()) {
            return Err(Failure::broke(
                "a region differs from its saved state",
                format!("saved: {shape}"),
                format!("answered: {}", notation::regions(&answer.region)),
            ));
        }
    }
    let answer = pd.by_id(4)?;
    if answer.region.is_none() && answer.header.and_then(|header| header.error).is_some() {
        return Ok(());
    }
    Err(Failure::broke(
        "a request for an unknown region got no error",
        "no region has the id 4",
        format!("answered: {}", notation::regions(&answer.region)),
    ))
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map, since 0.1.12
/// `put` replaces the region with the same id and all that overlap, in every index of the map.
///
/// It returns the ids of the overlapping regions, without its own.
///
/// Hint: `remove` updates all three indexes. Overwriting `by_id` leaves the old start key.
fn a_region_replaces_its_old_entry_and_those_that_it_overlaps(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let mut earlier: Vec<String> = Vec::new();
    for (id, start, end, store, wanted) in [
        (3, "apple", "lemon", 1, "returns []; 1 known, by key [3]; peers [1, 0]"),
        (5, "lemon", "plum", 1, "returns []; 2 known, by key [3, 5]; peers [2, 0]"),
        (5, "lemon", "plum", 2, "returns []; 2 known, by key [3, 5]; peers [1, 1]"),
        (5, "mango", "plum", 2, "returns []; 2 known, by key [3, 5]; peers [1, 1]"),
        (7, "lemon", "mango", 2, "returns []; 3 known, by key [3, 7, 5]; peers [1, 2]"),
        (5, "fig", "plum", 2, "returns [3, 7]; 1 known, by key [5]; peers [0, 1]"),
    ] {
        let shape = Shape::new(id, start, end).on(&[store]);
        let seen = pd.put_region(&shape)?;
        earlier.push(format!("r{id} [{start}, {end}) on s{store}"));
        let seen = seen.split(" on s1").next().unwrap_or_default();
        if seen != wanted {
            return Err(Failure::broke(
                format!("`RegionMap::put` leaves the wrong map after: {}", earlier.join("; ")),
                format!("expected: {wanted} on s1 and s2"),
                format!("seen:     {seen} on s1 and s2"),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map
/// Before the tail is split off, clients get no regions.
///
/// After the bootstrap, one region covers everything. Official raw clients scan in an endless loop
/// if a region with data has no end key.
fn clients_get_no_regions_before_the_tail_is_split_off(run: &mut World) -> Outcome {
    let whole = Shape::new(3, "", "").on(&[1]);
    let mut pd = Pd::start_on(run, Settings::default(), disk(&[whole]))?;
    let answers = [pd.get_region(b"k")?, pd.get_prev_region(b"k")?, pd.by_id(3)?];
    for answer in answers {
        if answer.region.is_some() || answer.header.and_then(|header| header.error).is_none() {
            return Err(Failure::broke(
                "a client got a region before the tail was split off",
                "region 3 is [\"\", \"\"): the tail is not split off yet",
                format!("answered: {}", notation::regions(&answer.region)),
            ));
        }
    }
    Ok(())
}
