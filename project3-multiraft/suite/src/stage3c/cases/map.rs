//! The region map on every small case.
//!
//! The keys `b` and `d` cut the key space into three parts. Each part is a hole, begins a region,
//! or continues one. A lookup then depends on whether its keys lie at a border, inside a region or
//! in a hole, and a `put` on the ids and the ranges that it meets.

use std::collections::BTreeSet;

use proto::pdpb::ScanRegionsRequest;
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Check, Choices, Scene, check_all};
use crate::harness::scheduler::protocol::Scheduler;
use crate::harness::scheduler::world::{Pd, Shape, TAIL_START, World};

holes::graded_tests!(Scheduler);

/// Returns true if the region has keys in `[start, end)`. An empty `end` means no upper bound.
fn has_keys_in(region: &Shape, start: &[u8], end: &[u8]) -> bool {
    (region.end.is_empty() || start < &region.end[..])
        && (end.is_empty() || &region.start[..] < end)
}

fn show_key(key: &[u8]) -> String {
    if key == TAIL_START { "TAIL_START".into() } else { sim::failure::show(key) }
}

fn show(region: &Shape) -> String {
    format!("r{} [{}, {})", region.id, show_key(&region.start), show_key(&region.end))
}

#[derive(Clone, Copy)]
enum Query {
    Find,
    Before,
    /// A scan up to this key.
    Scan(&'static [u8]),
}

struct Lookup {
    scene: Scene,
    query: Query,
    key: &'static [u8],
}

impl Case for Lookup {
    /// The regions of the answer, as [`answer`] formats them.
    type Result = String;

    fn run(&self, pd: &mut Pd) -> Outcome<String> {
        self.scene.load(pd)?;
        let found = match self.query {
            Query::Find => Vec::from_iter(pd.get_region(self.key)?.region),
            Query::Before => Vec::from_iter(pd.get_prev_region(self.key)?.region),
            Query::Scan(end) => {
                let (start_key, end_key) = (self.key.into(), end.into());
                pd.call(ScanRegionsRequest { start_key, end_key, ..Default::default() })?
                    .region_metas
            }
        };
        Ok(answer(found.iter().map(|region| region.id)))
    }

    fn describe(&self) -> Vec<String> {
        let key = show_key(self.key);
        let call = match self.query {
            Query::Find => format!("find({key})"),
            Query::Before => format!("before({key})"),
            Query::Scan(end) => format!("scan({key}, {})", show_key(end)),
        };
        let regions: Vec<String> = self.regions().map(show).collect();
        vec![format!("the case: the map has {}", regions.join(", ")), format!("the call: {call}")]
    }
}

fn answer(ids: impl IntoIterator<Item = u64>) -> String {
    format!("the answer has the regions {:?}", Vec::from_iter(ids))
}

impl Lookup {
    fn regions(&self) -> impl Iterator<Item = &Shape> {
        self.scene.unheard.iter()
    }

    fn owner(&self) -> Option<&Shape> {
        let next_key = [self.key, b"\0"].concat();
        self.regions().find(|region| has_keys_in(region, self.key, &next_key))
    }
}

const HOLE: &str = "3C.region_map";

const LOOKING_UP: [Check<Lookup>; 3] = [
    Check::new(
        HOLE,
        "Returns the region that contains `key`, or `None` if the key lies in a hole.",
        |(case, found)| {
            let Query::Find = case.query else { return None };
            Some(*found == answer(case.owner().map(|region| region.id)))
        },
    ),
    Check::new(
        HOLE,
        "Returns the left neighbour of the region that contains `key`: the region that ends \
         exactly where that one starts. Returns `None` for the first region, and if there is a \
         hole on either side of the border.",
        |(case, found)| {
            let Query::Before = case.query else { return None };
            let border = case.owner().map(|owner| &owner.start).filter(|start| !start.is_empty());
            let neighbour = case.regions().find(|region| Some(&region.end) == border);
            Some(*found == answer(neighbour.map(|region| region.id)))
        },
    ),
    Check::new(
        HOLE,
        "Returns the regions that have keys in `[start, end)`, in key order. An empty `end` means \
         no upper bound.",
        |(case, found)| {
            let Query::Scan(end) = case.query else { return None };
            let inside = case.regions().filter(|region| has_keys_in(region, case.key, end));
            Some(*found == answer(inside.map(|region| region.id)))
        },
    ),
];

/// The borders of the three parts, and the keys inside them.
const KEYS: [&[u8]; 7] = [b"", b"a", b"b", b"c", b"d", b"e", &TAIL_START];

fn lookup(choices: &mut Choices) -> Lookup {
    // The id of the region that has each part, or 0. The ids are not in the order of the keys.
    let owners = [choices.pick(&[5, 0]), choices.pick(&[5, 3, 0]), choices.pick(&[3, 4, 0])];
    let key = choices.pick(&KEYS);
    let query = choices.pick(&[
        Query::Find,
        Query::Before,
        Query::Scan(b""),
        Query::Scan(b"a"),
        Query::Scan(b"b"),
        Query::Scan(b"c"),
        Query::Scan(b"d"),
        Query::Scan(b"e"),
        Query::Scan(&TAIL_START),
    ]);

    let mut unheard: Vec<Shape> = Vec::new();
    for (part, id) in owners.into_iter().enumerate().filter(|&(_, id)| id != 0) {
        let (start, end) = (KEYS[2 * part].to_vec(), KEYS[2 * part + 2].to_vec());
        match unheard.last_mut() {
            Some(last) if last.id == id => last.end = end,
            _ => unheard.push(Shape { start, end, ..Shape::new(id, "", "").on(&[1]) }),
        }
    }
    unheard.push(Scene::tail());
    let is_empty = matches!(query, Query::Scan(end) if !end.is_empty() && end <= key);
    choices.require(!is_empty);
    Lookup { scene: Scene { unheard, ..Scene::default() }, query, key }
}

/// Regions that are put into an empty map, one after the other.
struct Puts(Vec<Shape>);

impl Case for Puts {
    /// The answer to the last `put`, and the map after it.
    type Result = String;

    fn run(&self, pd: &mut Pd) -> Outcome<String> {
        pd.restart()?;
        let mut answer = String::new();
        for region in &self.0 {
            answer = pd.put_region(region)?;
        }
        Ok(answer)
    }

    fn describe(&self) -> Vec<String> {
        let puts = self.0.iter().map(|region| {
            format!("put {} of size {} on {}", show(region), region.size, region.members())
        });
        ["the case:".to_owned()].into_iter().chain(puts).collect()
    }
}

const PUTTING: [Check<Puts>; 1] = [Check::new(
    HOLE,
    "Removes the old entry with the same id, and all regions that overlap the new one. Returns the \
     ids of the removed overlapping regions, without the region's own id.",
    |(case, answer)| {
        let mut map: Vec<&Shape> = Vec::new();
        let mut replaced = Vec::new();
        for new in &case.0 {
            map.retain(|old| old.id != new.id);
            let overlapping = map.extract_if(.., |old| has_keys_in(old, &new.start, &new.end));
            replaced = overlapping.map(|old| old.id).collect();
            map.push(new);
        }
        replaced.sort_unstable();
        map.sort_by_key(|region| &region.start);
        let by_key: Vec<u64> = map.iter().map(|region| region.id).collect();
        let peers = [1, 2].map(|store| map.iter().filter(|r| r.peer_on(store).is_some()).count());
        let second = || map.iter().filter(|region| region.peer_on(2).is_some());
        let ids = |is_listed: fn(&Shape) -> bool| -> BTreeSet<u64> {
            second().filter(|region| is_listed(region)).map(|region| region.id).collect()
        };
        let wanted = format!(
            "returns {replaced:?}; {} known, by key {by_key:?}; peers {peers:?} on s1 and s2; \
             s2 has the leaders {:?}, the pending peers {:?} and the size {}",
            map.len(),
            ids(|region| region.leader_store() == 2),
            ids(|region| region.pending.contains(&2)),
            second().map(|region| region.size).sum::<u64>()
        );
        Some(*answer == wanted)
    },
)];

fn puts(choices: &mut Choices) -> Puts {
    let ranges = [("", "b"), ("b", "d"), ("d", ""), ("", "d"), ("b", ""), ("", "")];
    let [first, second, third] = [(); 3].map(|()| choices.pick(&ranges));
    let id = choices.pick(&[3, 4, 5]);
    let stores: &[u64] = choices.pick(&[&[1][..], &[2], &[1, 2]]);
    // All have the same epoch, so none is older than a region that it replaces.
    let shape = |id, (start, end)| Shape::new(id, start, end).on(&[1]);
    Puts(vec![shape(3, first), shape(4, second), shape(id, third).on(stores)])
}

/// One region twice, with the same range and peers. The stores' sets must forget the first entry.
fn same_region_again(choices: &mut Choices) -> Puts {
    let entries = [(); 2].map(|()| {
        let (leader, pending) = choices.pick(&[(1, None), (1, Some(2)), (2, None)]);
        let size = choices.pick(&[10, 30]);
        Shape {
            leader,
            size,
            pending: Vec::from_iter(pending),
            ..Shape::new(3, "b", "d").on(&[1, 2])
        }
    });
    Puts(entries.into())
}

// graded: 3C after 3C.region_map, chapter-3c.md#the-map, since 0.1.19
/// The region map keeps the contracts of `find`, `before`, `scan` and `put` in every small case.
///
/// The test goes through maps of up to three regions, with and without holes. Keys lie at the
/// borders and between them. A new region has a known or a new id, and any range. A known one may
/// also differ only in its leader, its pending peers or its size.
///
/// Hint: the failure names the sentence. An empty start key is the smallest key, but an empty end
/// key is above all keys.
fn every_small_map_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &LOOKING_UP, &[lookup])?;
    check_all(run, &PUTTING, &[puts, same_region_again])
}
