//! Fills the [`Picture`] from the state of a game.
//!
//! The stores of a region can disagree, since a split or a change of members reaches them one by
//! one. So each region is drawn from its newest view, and each peer is compared with that view. For
//! example, a store that the view lists but that has no peer yet is [`Role::Missing`].
//!
//! Nothing here calls the code under test, which may have panicked.

use std::collections::BTreeSet;

use sim::cluster::protocol::{self, NodeId, RegionView};
use sim::cluster::setup::MS;
use sim::play::{Board, Cell};

use crate::changes::{self, State};
use crate::game::Game;
use crate::picture::{Known, Peer, Picture, Plan, Region, Role, Store, StoreState, Tag};
use crate::regions::{
    Span, encoded_start, epoch, has_data, has_learner, has_member, truncated_index, version,
};
use crate::stores::{self, Hold, Place, Stores};
use crate::wire::Hub;
use crate::{offers, panels};

/// The number of entries of a log that the page gets.
const SHOWN_ENTRIES: usize = 8;

/// A game, with its shared parts borrowed for the time of one picture.
struct Painter<'p, 'w, 'a> {
    game: &'p Game<'w, 'a>,
    stores: &'p Stores,
    hub: &'p Hub,
}

/// Returns the state for a terminal and for the page.
pub(crate) fn draw(game: &Game<'_, '_>) -> Board {
    let stores = game.stores.borrow();
    let hub = game.hub.borrow();
    let picture = Painter { game, stores: &stores, hub: &hub }.picture();

    let mut board = panels::board(&picture, &hub.client.map);
    board.picture = serde_json::to_value(picture).expect("a picture is plain data");
    board
}

/// Returns what the client believes about each region now.
pub(crate) fn client_map(game: &Game<'_, '_>) -> Vec<Option<Known>> {
    let stores = game.stores.borrow();
    let painter = Painter { game, stores: &stores, hub: &game.hub.borrow() };
    stores.regions().iter().map(|view| painter.known(view)).collect()
}

impl Painter<'_, '_, '_> {
    fn picture(&self) -> Picture {
        let views = self.stores.regions();
        Picture {
            game: Tag::Cluster,
            caption: Vec::new(),
            millis: self.game.world.now() / MS,
            regions: views.iter().map(|view| self.region(view)).collect(),
            stores: self.game.store_ids().map(|id| self.store(id)).collect(),
            plans: self.plans(&views),
            reasons: changes::reasons(&self.game.planned, &State::of(self.game)),
            request: self.game.request.clone(),
            matters: self.game.matters,
            moves: offers::for_cluster(self.game),
            next: offers::next_move(self.game),
        }
    }

    fn region(&self, view: &RegionView) -> Region {
        let span = Span::of(view);
        let keys = self.game.written.keys().filter(|key| span.contains(key)).count();
        Region {
            id: view.region,
            start: span.start,
            end: span.end,
            epoch: epoch(view),
            keys,
            differing: listed(self.game.audit.differing.get(&view.region)),
            peers: self.game.store_ids().map(|store| self.peer(view, store)).collect(),
            known: self.known(view),
            moves: offers::for_region(self.game, view),
        }
    }

    /// Returns what the client believes about a region's first key.
    fn known(&self, view: &RegionView) -> Option<Known> {
        let route = self.hub.client.known(encoded_start(view))?;
        let version = version(&route.region);
        let is_current = route.region.id == view.region
            && version == epoch(view).version
            && self.game.leader(view.region) == Some(route.store);
        Some(Known { id: route.region.id, version, store: route.store, is_old: !is_current })
    }

    fn peer(&self, newest: &RegionView, store: NodeId) -> Peer {
        let place = Place { region: newest.region, store };
        let peer = self.stores.peers.get(&place);
        let own_epoch = peer.filter(|peer| has_data(&peer.view)).map(|peer| epoch(&peer.view));
        let awaits_snapshot = has_member(newest, store) && self.needs_snapshot(place);
        let span = Span::of(newest);
        let covered_by = self.stores.rival(place, &span).map(|view| view.region);
        let last_sender = self.hub.snapshot_senders.get(&place).copied();
        Peer {
            role: self.role(newest, place),
            epoch: own_epoch,
            is_old: own_epoch.is_some_and(|own| own != epoch(newest)),
            snapshot_from: if awaits_snapshot { last_sender } else { None },
            keys: self.keys(place, &span, own_epoch.is_some() || covered_by.is_some()),
            missing: listed(self.game.audit.missing.get(&place)),
            values: self.disputed_values(place),
            covered_by,
            log: peer.map(end_of_log),
            moves: offers::for_peer(self.game, place),
        }
    }

    /// Returns a store's keys in a span. Without a copy, only stray writes count: all other keys
    /// are being cleared, or are part of a snapshot that is being installed.
    fn keys(&self, place: Place, span: &Span, has_copy: bool) -> Vec<String> {
        let keys = self.stores.data_in(place.store, span).into_iter().map(|(key, _value)| key);
        keys.filter(|key| has_copy || self.game.strays.contains(*key)).cloned().collect()
    }

    fn disputed_values(&self, Place { region, store }: Place) -> Vec<(String, String)> {
        let keys = self.game.audit.differing.get(&region).into_iter().flatten();
        keys.filter_map(|key| Some((key.clone(), self.stores.value(store, key)?.into()))).collect()
    }

    fn role(&self, newest: &RegionView, place: Place) -> Role {
        match self.stores.peers.get(&place) {
            Some(_) if !self.game.world.is_up(place.store) => Role::Down,
            Some(peer) => role_of_running(&peer.view, place.store),
            None if has_member(newest, place.store) => Role::Missing,
            None if self.stores.tombstones.contains_key(&place) => Role::Tombstone,
            None => Role::None,
        }
    }

    /// Returns true if this place has no data, or lacks entries that the leader has dropped.
    fn needs_snapshot(&self, place: Place) -> bool {
        let Some(peer) = self.stores.peers.get(&place) else { return true };
        if !has_data(&peer.view) {
            return true;
        }
        let Some(store) = self.game.leader(place.region) else { return false };
        let leader = &self.stores.peers[&Place { store, ..place }];
        peer.view.last < truncated_index(&leader.view)
    }

    fn store(&self, id: NodeId) -> Store {
        let mut states = Vec::new();
        if !self.game.world.is_up(id) {
            states.push(StoreState::Down);
        }
        if self.hub.cut.contains(&id) {
            states.push(StoreState::CutOff);
        }
        match self.stores.holds.get(&id) {
            Some(Hold::Messages) => states.push(StoreState::Held),
            Some(Hold::Snapshots) => states.push(StoreState::SnapshotsHeld),
            None => {}
        }
        Store { id, states, moves: offers::for_store(self.game, id) }
    }

    /// Returns the plans, without those for a region that is not drawn, such as the empty last one.
    fn plans(&self, views: &[&RegionView]) -> Vec<Plan> {
        let is_drawn = |id: u64| views.iter().any(|view| view.region == id);
        let plans = self.hub.scheduler.plans().into_iter();
        plans
            .filter(|plan| plan.region.is_none_or(is_drawn))
            .map(|plan| Plan {
                region: plan.region.unwrap_or(Plan::NO_REGION),
                why: plan.why.into(),
                reason: plan.reason,
                steps: plan.steps,
                at: plan.at,
            })
            .collect()
    }
}

fn listed(keys: Option<&BTreeSet<String>>) -> Vec<String> {
    keys.into_iter().flatten().cloned().collect()
}

/// Returns the role of a peer whose store runs, from the peer's own view.
fn role_of_running(view: &RegionView, store: NodeId) -> Role {
    if !has_data(view) {
        return Role::Empty;
    }
    match view.role {
        protocol::Role::Leader => Role::Leader,
        protocol::Role::Follower if has_learner(view, store) => Role::Learner,
        protocol::Role::Follower => Role::Follower,
        protocol::Role::Candidate | protocol::Role::PreCandidate => Role::Candidate,
    }
}

/// Returns the last cells of a log. One cell with the term 0 stands for all removed entries.
fn end_of_log(peer: &stores::Peer) -> Vec<Cell> {
    let view = &peer.view;
    let mut cells = Vec::new();
    if truncated_index(view) > 0 {
        cells.push(cell(view, truncated_index(view), 0));
    }
    for (&index, &term) in &peer.log {
        cells.push(cell(view, index, term));
    }
    let hidden = cells.len().saturating_sub(SHOWN_ENTRIES);
    cells.split_off(hidden)
}

fn cell(view: &RegionView, index: u64, term: u64) -> Cell {
    Cell {
        index,
        term,
        // A store shows only the digest of an entry, so a dot stands for its content.
        value: "·".into(),
        committed: index <= view.commit,
        durable: index <= view.persisted,
    }
}
