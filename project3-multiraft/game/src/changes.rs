//! Compares the states before and after a move, and says what has changed.
//!
//! A reason is a fact about the earlier or the later state. The reasons of the scheduler's plans are its
//! own words.

use std::collections::{BTreeMap, BTreeSet};

use sim::cluster::protocol::{NodeId, RegionView, Role};
use story::list;

use crate::scene::Game;
use crate::stores::{self, Stores};

/// The number of kinds of changes that one move tells.
const MOST: usize = 3;

pub(crate) struct State {
    stores: Stores,
    leaders: BTreeMap<u64, NodeId>,
    /// The stores that others cannot reach, each with the reason.
    away: BTreeMap<NodeId, &'static str>,
}

impl State {
    pub fn of(game: &Game<'_, '_>) -> Self {
        let (stores, hub) = (game.stores.borrow().clone(), game.hub.borrow());
        // A store that is down was the leader as far as the others know.
        let leading = stores.peers.iter().filter(|(_, peer)| peer.view.role == Role::Leader);
        let mut leading: Vec<_> = leading.map(|(place, peer)| (peer.view.term, *place)).collect();
        leading.sort_unstable();
        let leaders = leading.into_iter().map(|(_, place)| place).collect();
        let down = (1..=game.count).filter(|id| !game.world.is_up(*id)).map(|id| (id, "down"));
        let away = hub.cut.iter().map(|id| (*id, "cut off")).chain(down).collect();
        State { stores, leaders, away }
    }
}

fn regions(ids: impl IntoIterator<Item = u64>) -> String {
    list(ids.into_iter().map(|id| format!("r{id}")))
}

/// Returns the move's own sentences, and then the most important changes.
pub(crate) fn tell(
    mut said: Vec<String>,
    before: &State,
    after: &State,
    planned: &BTreeMap<u64, String>,
) -> Vec<String> {
    let (old, new) = (before.stores.regions(), after.stores.regions());
    let pairs: Vec<(&RegionView, &RegionView)> = new
        .iter()
        .filter_map(|view| Some((*old.iter().find(|old| old.region == view.region)?, *view)))
        .collect();
    let mut reasons = BTreeMap::<&str, Vec<u64>>::new();
    for (id, why) in planned
        .iter()
        .filter(|(id, why)| *why != "admin" && new.iter().any(|view| view.region == **id))
    {
        reasons.entry(why).or_default().push(*id);
    }
    let plans = reasons
        .into_iter()
        .map(|(why, ids)| format!("{why} for {}", regions(ids)))
        .collect::<Vec<_>>()
        .join("; ");
    // A move of a peer implies a new copy and a tombstone. They are told only if there are few.
    let moved = pairs.iter().filter(|(old, new)| old.epoch.0 != new.epoch.0).count();
    let is_calm = |view: &&RegionView| {
        moved < 2
            || pairs
                .iter()
                .any(|(old, new)| new.region == view.region && old.epoch.0 == new.epoch.0)
    };
    let calm: Vec<&RegionView> = old.iter().copied().filter(is_calm).collect();
    let changes = [
        Some(plans)
            .filter(|plans| !plans.is_empty())
            .map(|plans| format!("The scheduler works on: {plans}.")),
        splits(&old, &new),
        members(&pairs),
        removals(before, after, &calm),
        arrivals(before, after, &calm),
        leaders(before, after, &pairs),
    ];
    said.extend(changes.into_iter().flatten().take(MOST));
    if said.is_empty() {
        said.push(String::from(
            "Time passes, and all regions end with the ranges, members and leaders that they had.",
        ));
    }
    said
}

fn splits(old: &[&RegionView], new: &[&RegionView]) -> Option<String> {
    let born: Vec<_> =
        new.iter().filter(|view| old.iter().all(|old| old.region != view.region)).collect();
    let [one] = born[..] else {
        return born.first().map(|_| {
            format!("Splits make the new regions {}.", regions(born.iter().map(|view| view.region)))
        });
    };
    let (start, end) = stores::range(one);
    let parent = old.iter().rfind(|view| stores::has(view, &start))?;
    let (at, side) =
        if stores::range(parent).0 == start { (end, "left") } else { (start, "right") };
    Some(format!(
        "r{} splits at {at}. The new r{} takes the {side} part, with version {}.",
        parent.region, one.region, one.epoch.1
    ))
}

fn members(pairs: &[(&RegionView, &RegionView)]) -> Option<String> {
    let voters =
        |view: &RegionView| view.voters.iter().map(|voter| voter.store).collect::<BTreeSet<_>>();
    let names = |stores: Vec<&NodeId>| list(stores.into_iter().map(|store| format!("s{store}")));
    let mut parts = Vec::new();
    for (old, new) in pairs {
        let (id, was, is) = (new.region, voters(old), voters(new));
        let learners = new.learners.iter().filter(|learner| !old.learners.contains(learner));
        let [from, to, learns] = [
            was.difference(&is).collect(),
            is.difference(&was).collect(),
            learners.map(|learner| &learner.store).collect(),
        ]
        .map(names);
        parts.extend(match (&*from, &*to) {
            ("", "") if learns.is_empty() => None,
            ("", "") => Some(format!("r{id} gets a learner on {learns}")),
            ("", _) => Some(format!("r{id} gets a voter on {to}")),
            (_, "") => Some(format!("r{id} drops its voter on {from}")),
            _ => Some(format!("r{id} moves from {from} to {to}")),
        });
    }
    Some(list(parts)).filter(|text| !text.is_empty()).map(|text| text + ".")
}

/// Groups regions by their store.
fn by_store(
    places: impl Iterator<Item = (u64, NodeId)>,
    regions: &[&RegionView],
) -> BTreeMap<NodeId, Vec<u64>> {
    let mut groups = BTreeMap::<NodeId, Vec<u64>>::new();
    for (region, store) in places.filter(|(id, _)| regions.iter().any(|view| view.region == *id)) {
        groups.entry(store).or_default().push(region);
    }
    groups
}

fn removals(before: &State, after: &State, views: &[&RegionView]) -> Option<String> {
    let fresh = after
        .stores
        .tombstones
        .iter()
        .filter(|(place, peer)| before.stores.tombstones.get(place) != Some(peer));
    let groups = by_store(fresh.map(|(place, _)| *place), views);
    let parts = groups
        .into_iter()
        .map(|(store, ids)| format!("s{store} destroys its peer of {}", regions(ids)));
    Some(list(parts))
        .filter(|text| !text.is_empty())
        .map(|text| text + ", which leaves a tombstone.")
}

/// Tells of the peers of older regions that have got their first data.
fn arrivals(before: &State, after: &State, views: &[&RegionView]) -> Option<String> {
    let has_data = |state: &State, place| {
        state.stores.peers.get(place).is_some_and(|peer| peer.view.range.is_some())
    };
    let fresh = after
        .stores
        .peers
        .keys()
        .filter(|place| has_data(after, place) && !has_data(before, place));
    let groups = by_store(fresh.copied(), views);
    let parts = groups
        .into_iter()
        .map(|(store, ids)| format!("s{store} gets the data of {}", regions(ids)));
    Some(list(parts)).filter(|text| !text.is_empty()).map(|text| text + ".")
}

fn leaders(before: &State, after: &State, pairs: &[(&RegionView, &RegionView)]) -> Option<String> {
    let views: Vec<&RegionView> = pairs.iter().map(|(_, new)| *new).collect();
    let changed = || {
        after.leaders.iter().filter(|(id, store)| {
            // If a region has lost its leader, an older one may remain on a store that is down.
            let term = |state: &State, store| state.stores.peers[&(**id, store)].view.term;
            let is_new = |old: &NodeId| old != *store && term(before, *old) < term(after, **store);
            before.leaders.get(id).is_none_or(is_new)
                && after.away.get(store) != Some(&"down")
                && views.iter().any(|view| view.region == **id)
        })
    };
    let groups = by_store(changed().map(|(id, store)| (*id, *store)), &views);
    let text =
        list(groups.into_iter().map(|(store, ids)| format!("s{store} now leads {}", regions(ids))));
    let former: BTreeSet<_> = changed().map(|(id, _)| before.leaders.get(id)).collect();
    let why = match Vec::from_iter(former)[..] {
        [Some(store)] => {
            after.away.get(store).map(|how| format!(": the old leader, s{store}, is {how}"))
        }
        _ => None,
    };
    (!text.is_empty()).then(|| format!("{text}{}.", why.unwrap_or_default()))
}
