//! The buttons of each thing in the picture, in the order of its menu.
//!
//! Every offered move is possible. Not every possible move is offered: one that would change
//! nothing, such as `heal` without a cut link, gets no button.

use raft_harness::play::group::{Flight, Group};
use raft_harness::play::moves::{Action, Fate, Kind, Move, Setting};
use raft_harness::protocol::Role;
use story::Offer;

use crate::clients::{Attempt, Outcome};
use crate::members;
use crate::scene::Raft;

/// The seat that the buttons sell. There is only one, so that two clients soon want the same.
const SEAT: u32 = 7;

/// The buttons of one thing, while they are collected.
struct Menu<'a> {
    group: &'a Group<'a>,
    offers: Vec<Offer>,
}

impl<'a> Menu<'a> {
    fn new(group: &'a Group<'a>) -> Self {
        Menu { group, offers: Vec::new() }
    }

    /// Offers a move of the engine, if it is possible.
    fn add(&mut self, next: Move, label: &str) {
        if self.group.obstacle(&next).is_none() {
            self.add_line(next.to_string(), label);
        }
    }

    /// Offers a line that the engine does not know. The caller has checked that it is possible.
    fn add_line(&mut self, text: impl Into<String>, label: &str) {
        self.offers.push(Offer::new(text, label));
    }
}

/// Returns the moves of the whole network, and the settings of a new game.
pub(super) fn general(raft: &Raft<'_>) -> Vec<Offer> {
    let group = &raft.group;
    let mut menu = Menu::new(group);
    if !group.flights.is_empty() {
        let is_in_flight = |kind| group.flights.iter().any(|flight| flight.kind() == Some(kind));
        menu.add(Move::Run(Vec::new(), None), "deliver all");
        if is_in_flight(Kind::Vote) {
            menu.add(Move::Run(Vec::new(), Some(Kind::Vote)), "only votes");
        }
        if is_in_flight(Kind::Heartbeat) {
            menu.add(Move::Run(Vec::new(), Some(Kind::Heartbeat)), "only heartbeats");
        }
        menu.add(Move::DropAll, "lose all");
    }
    if !group.cut.is_empty() {
        menu.add(Move::Heal, "heal");
    }
    if group.start.size == 3 {
        menu.add(Move::Set(Setting::Nodes(5)), "five nodes");
    }
    // A puzzle has the features that it needs.
    let is_puzzle = raft.request.goes_on;
    if !group.has_begun && !is_puzzle {
        add_features(&mut menu, raft);
    }
    menu.offers
}

/// Offers each feature that is off, and whose stage is written.
fn add_features(menu: &mut Menu<'_>, raft: &Raft<'_>) {
    let start = &raft.group.start;
    if raft.has_stage("3a") && !raft.has_members {
        menu.add_line("stage 3a", "members");
    }
    if raft.has_stage("2x") && !start.pre_vote {
        menu.add_line("prevote", "PreVote");
    }
    if raft.has_stage("2x") && !start.check_quorum {
        menu.add_line("checkquorum", "CheckQuorum");
    }
}

pub(super) fn at_node(raft: &Raft<'_>, id: u64) -> Vec<Offer> {
    let group = &raft.group;
    let mut menu = Menu::new(group);
    menu.add(Move::At(id, Action::Timeout), "time out");
    let write = Move::Propose(id, None);
    if group.obstacle(&write).is_none() {
        menu.add(write, "write");
        let buyer = raft.clients.idle();
        menu.add_line(format!("{buyer} buy {SEAT} at n{id}"), &format!("buy seat {SEAT}"));
    }
    menu.add(Move::At(id, Action::Read), "read");
    menu.add(Move::At(id, Action::Heartbeat), "heartbeat");

    menu.add(Move::At(id, Action::Crash), "crash");
    menu.add(Move::At(id, Action::Restart), "restart");
    if !group.is_cut_off(id) {
        menu.add(Move::Cut(id, None), "cut off");
    }
    if !group.cut_from(id).is_empty() {
        menu.add_line(format!("heal n{id}"), "reconnect");
    }

    menu.add(Move::At(id, Action::Hold), "hold disk");
    menu.add(Move::At(id, Action::Finish), "finish a write");
    menu.add(Move::At(id, Action::Release), "release disk");
    menu.add(Move::At(id, Action::Compact), "compact log");
    if raft.has_members {
        menu.offers.extend(members::offers(group, id));
    }
    menu.offers
}

pub(super) fn at_link(group: &Group<'_>, a: u64, b: u64) -> Vec<Offer> {
    if group.cut.contains(&(a, b)) {
        return vec![Offer::new(format!("heal n{a} n{b}"), "heal")];
    }
    let is_here = |flight: &&Flight| flight.link() == (a, b) || flight.link() == (b, a);
    let here: Vec<&Flight> = group.flights.iter().filter(is_here).collect();
    let mut menu = Menu::new(group);
    if !here.is_empty() {
        menu.add(Move::Run(vec![a, b], None), "deliver all here");
    }
    if here.iter().any(|flight| flight.kind() == Some(Kind::Vote)) {
        menu.add(Move::Run(vec![a, b], Some(Kind::Vote)), "only votes");
    }
    menu.add(Move::Cut(a, Some(b)), "cut");
    menu.offers
}

/// Returns the moves of the message at this place among those in flight.
pub(super) fn at_flight(group: &Group<'_>, place: usize) -> Vec<Offer> {
    let pick = group.pick(place);
    let mut menu = Menu::new(group);
    menu.add(Move::Message(Fate::Deliver, pick), "deliver");
    menu.add(Move::Message(Fate::Drop, pick), "lose");
    menu.add(Move::Message(Fate::Duplicate, pick), "copy");
    menu.offers
}

/// Offers moves at the newest attempt of each client, unless that one has succeeded.
pub(super) fn at_attempt(raft: &Raft<'_>, attempt: &Attempt) -> Vec<Offer> {
    let name = &attempt.name;
    let is_newest = raft.clients.last_of(name).is_some_and(|last| std::ptr::eq(last, attempt));
    let may_retry =
        matches!(attempt.outcome, Outcome::Waiting | Outcome::Refused | Outcome::Unknown);
    if !is_newest || !may_retry {
        return Vec::new();
    }
    let mut offers = Vec::new();
    if attempt.is_waiting() {
        offers.push(Offer::new(format!("{name} give up"), "give up"));
    }
    for (id, status) in &raft.group.statuses {
        let role = if status.role == Role::Leader { ", a leader" } else { "" };
        offers.push(Offer::new(format!("{name} retry at n{id}"), format!("retry at n{id}{role}")));
    }
    offers
}
