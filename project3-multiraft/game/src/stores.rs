//! Stands between the world and each store: sees its peers, and holds back its messages.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sim::cluster::protocol::{Channel, Cluster, Effect, Event, Input, NodeId, RegionView};
use sim::failure::Outcome;
use sim::link::{InProcess, Launch, Link};

use crate::adapters::store::{Life, calls::Calls};

/// The number of messages that wait for one store. Later ones are lost.
const MAX_HELD: usize = 1_000;

/// A peer, as its store has last shown it.
#[derive(Clone, Default)]
pub(crate) struct Peer {
    pub view: RegionView,
    /// The term of each entry of its log.
    pub log: BTreeMap<u64, u64>,
}

/// The messages that do not reach a store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hold {
    Messages,
    Snapshots,
}

#[derive(Clone, Default)]
pub(crate) struct Stores {
    /// By region and store. A store that is down keeps its last state.
    pub peers: BTreeMap<(u64, NodeId), Peer>,
    /// The id of the last destroyed peer, by region and store.
    pub tombstones: BTreeMap<(u64, NodeId), u64>,
    pub holds: BTreeMap<NodeId, Hold>,
}

/// Starts the stores under test.
#[derive(Default)]
pub(crate) struct Watcher(pub Rc<RefCell<Stores>>);

struct Watched {
    store: Box<dyn Link<Cluster>>,
    id: NodeId,
    stores: Rc<RefCell<Stores>>,
    /// A crash loses these messages.
    held: Vec<Event>,
}

impl Launch<Cluster> for Watcher {
    fn launch(&self) -> Outcome<Box<dyn Link<Cluster>>> {
        let store = InProcess(Life::<Calls>::default).launch()?;
        Ok(Box::new(Watched { store, id: 0, stores: Rc::clone(&self.0), held: Vec::new() }))
    }
}

impl Link<Cluster> for Watched {
    fn exchange(&mut self, mut input: Input) -> Outcome<Vec<Effect>> {
        let (hold, mut effects) = (self.stores.borrow().holds.get(&self.id).copied(), Vec::new());
        match (&input.event, hold) {
            (Event::Open(open), _) => self.id = open.node,
            (Event::Message { channel: Channel::Raft, .. }, Some(Hold::Messages))
            | (Event::Message { channel: Channel::Snapshot, .. }, Some(_)) => {
                // A store ignores this event, but it still ends a round.
                let nothing = Event::Unreachable { to: 0, channel: Channel::Client };
                self.held.push(std::mem::replace(&mut input.event, nothing));
                self.held.truncate(MAX_HELD);
            }
            (Event::Tick, None) => {
                for event in std::mem::take(&mut self.held) {
                    effects.extend(self.store.exchange(Input {
                        now: input.now,
                        event,
                        look: None,
                    })?);
                }
            }
            _ => {}
        }
        let is_whole = input.look.as_ref().is_some_and(|look| look.all);
        effects.extend(self.store.exchange(input)?);
        if let Some(Effect::Inspected(shown)) = effects.last() {
            let Stores { peers, tombstones, .. } = &mut *self.stores.borrow_mut();
            // A crash can lose a new peer, and a restart can finish a removal.
            let is_shown = |region| shown.regions.iter().any(|view| view.region == region);
            peers.retain(|&(region, store), peer| {
                let is_gone = store == self.id
                    && (shown.removed.contains(&region) || (is_whole && !is_shown(region)));
                if is_gone && peer.view.range.is_some() {
                    tombstones.insert((region, store), peer.view.peer);
                }
                !is_gone
            });
            for view in &shown.regions {
                let peer = peers.entry((view.region, self.id)).or_default();
                if peer.view != *view {
                    peer.log.retain(|index, _| (view.truncated.0 + 1..=view.last).contains(index));
                    peer.log.extend(view.entries.iter().map(|entry| (entry.index, entry.term)));
                    peer.view.clone_from(view);
                }
            }
        }
        Ok(effects)
    }
}

/// Returns the key that a boundary encodes. It is empty at both ends of all keys.
pub(crate) fn name(boundary: &[u8]) -> String {
    boundary
        .iter()
        .take_while(|byte| byte.is_ascii_alphanumeric())
        .map(|byte| char::from(*byte))
        .collect()
}

impl Stores {
    /// Returns the newest view of each region, in the order of the keys. The scheduler's empty last
    /// region is left out.
    pub fn regions(&self) -> Vec<&RegionView> {
        let mut newest = BTreeMap::<u64, &RegionView>::new();
        let has_keys = |view: &&RegionView| {
            view.range
                .as_ref()
                .is_some_and(|(start, _)| start[..] < standalone::keys::TAIL_START[..])
        };
        for view in self.peers.values().map(|peer| &peer.view).filter(has_keys) {
            let old = newest.entry(view.region).or_insert(view);
            if (old.epoch.1, old.epoch.0) < (view.epoch.1, view.epoch.0) {
                *old = view;
            }
        }
        let mut regions: Vec<_> = newest.into_values().collect();
        regions.sort_by_key(|view| &view.range);
        regions
    }
}

/// Returns the first key of a region, and the key after its last one.
pub(crate) fn range(view: &RegionView) -> (String, String) {
    view.range.as_ref().map(|(start, end)| (name(start), name(end))).unwrap_or_default()
}

/// Returns true if a region has this key.
pub(crate) fn has(view: &RegionView, key: &str) -> bool {
    let (start, end) = range(view);
    *start <= *key && (end.is_empty() || *key < *end)
}
