//! The state and the offered moves, for the page and for a terminal.
//!
//! The page gets a [`Picture`], and knows no rule of Raft: each thing in it comes with its words
//! and its buttons. A terminal gets rows of text with the same moves. Both are made here, from the
//! state that the engine has noted. The code under test is not called, and so may have crashed.
//!
//! - [`types`]: the form of the picture.
//! - [`entries`]: the words for an entry.
//! - [`messages`]: the words and signs for a message.
//! - [`offers`]: the buttons of each thing.

mod entries;
mod messages;
mod offers;
mod types;

use raft_harness::play::group::Group;
use raft_harness::protocol;
use sim::play::{Board, Cell, Row};
use story::Offer;

use crate::arrivals::leader::Copies;
use crate::clients::{self, Clients, Outcome};
use crate::scene::Raft;
use crate::{line, members};
use types::{Attempt, Entry, Flight, Game, Link, Motion, Node, Picture, Progress, Role, Share};

/// The page gets only the oldest messages in flight.
const MAX_FLIGHTS: usize = 200;

/// It animates only the first messages of a move.
const MAX_MOTIONS: usize = 16;

/// The number of the newest attempts that are shown.
const RECENT_ATTEMPTS: usize = 12;

/// Returns the rows for a terminal, with the picture for the page.
pub(crate) fn board(raft: &Raft<'_>) -> Board {
    let picture = picture(raft);
    let node_rows = picture.nodes.iter().map(|node| node_row(&raft.group, node, &picture.links));
    let mut board = Board::new(lines(&picture.moves), &line::help())
        .panel("nodes", node_rows)
        .panel("in flight", raft.group.message_rows());
    if !picture.requests.is_empty() {
        let rows = shown_attempts(&raft.clients).map(|attempt| attempt_row(raft, attempt));
        board = board.panel("clients", rows);
    }
    board.picture = serde_json::to_value(&picture).expect("a picture has only plain data");
    board
}

fn picture(raft: &Raft<'_>) -> Picture {
    let next = raft.timers.next(&raft.group, |id| raft.clients.waits_at(id));
    Picture {
        game: Game::Raft,
        caption: Vec::new(),
        nodes: raft.group.nodes.keys().map(|id| node(raft, *id)).collect(),
        links: links(&raft.group),
        flights: flights(&raft.group),
        motions: motions(raft),
        requests: shown_attempts(&raft.clients).map(|one| attempt(raft, one)).collect(),
        moves: offers::general(raft),
        next: next.map(|next| next.to_string()),
        matters: raft.news.matters,
        tracker: raft.news.tracker,
    }
}

fn node(raft: &Raft<'_>, id: u64) -> Node {
    let group = &raft.group;
    let driver = &group.drivers[&id];
    Node {
        id,
        role: role(group, id),
        members: raft.has_members.then(|| members::short(group.nodes[&id].conf())),
        term: group.term(id),
        vote: group.vote(id),
        held: driver.is_held.then(|| driver.held_writes()),
        timer: raft.timers.left(id),
        log: log(group, id),
        votes: votes(raft, id),
        copies: copies(group, id),
        progress: progress(group, id),
        moves: offers::at_node(raft, id),
    }
}

fn role(group: &Group<'_>, id: u64) -> Role {
    let Some(status) = group.statuses.get(&id) else { return Role::Down };
    let conf = group.nodes[&id].conf();
    match status.role {
        protocol::Role::Leader => Role::Leader,
        protocol::Role::Candidate => Role::Candidate,
        protocol::Role::PreCandidate => Role::PreCandidate,
        protocol::Role::Follower if conf.learners.contains(&id) => Role::Learner,
        protocol::Role::Follower if conf.voters.contains(&id) => Role::Follower,
        protocol::Role::Follower => Role::Outsider,
    }
}

fn votes(raft: &Raft<'_>, id: u64) -> Option<Share> {
    let status = raft.group.statuses.get(&id)?;
    let is_counting = status.role == protocol::Role::Candidate || raft.news.elected.contains(&id);
    is_counting.then(|| Share {
        count: raft.witness.borrow().votes_for(id, status.term),
        voters: raft.group.nodes[&id].conf().voters.len(),
    })
}

/// Returns the status of a node, if it leads.
fn leading<'g>(group: &'g Group<'_>, id: u64) -> Option<&'g protocol::Status> {
    group.statuses.get(&id).filter(|status| status.role == protocol::Role::Leader)
}

fn copies(group: &Group<'_>, id: u64) -> Option<Share> {
    let last = leading(group, id)?.last_index;
    let copies = Copies::count(group, id, last, group.nodes[&id].conf());
    Some(Share { count: copies.holders, voters: copies.voters })
}

fn progress(group: &Group<'_>, leader: u64) -> Vec<Progress> {
    let reported = leading(group, leader).into_iter().flat_map(|status| &status.progress);
    let of_others = reported.filter(|(id, ..)| *id != leader);
    of_others.map(|&(id, matched, next)| Progress { id, matched, next }).collect()
}

/// Returns the end of a node's log, for the page.
fn log(group: &Group<'_>, id: u64) -> Vec<Entry> {
    let disk = group.nodes[&id].disk.written();
    let entry = |cell: Cell| Entry {
        index: cell.index,
        term: cell.term,
        label: disk.entry(cell.index).and_then(entries::label),
        committed: cell.committed,
        durable: cell.durable,
    };
    group.cells(id).into_iter().map(entry).collect()
}

/// Returns the same for a terminal. A change of members has a name in place of its binary data.
fn cells(group: &Group<'_>, id: u64) -> Vec<Cell> {
    let disk = group.nodes[&id].disk.written();
    let mut cells = group.cells(id);
    for cell in &mut cells {
        if let Some(label) = disk.entry(cell.index).and_then(members::label) {
            cell.value = label;
        }
    }
    cells
}

fn links(group: &Group<'_>) -> Vec<Link> {
    let mut links = Vec::new();
    for &a in group.nodes.keys() {
        for &b in group.nodes.keys().filter(|b| a < **b) {
            let cut = group.cut.contains(&(a, b));
            links.push(Link { a, b, cut, moves: offers::at_link(group, a, b) });
        }
    }
    links
}

fn flights(group: &Group<'_>) -> Vec<Flight> {
    let shown = group.flights.iter().enumerate().take(MAX_FLIGHTS);
    shown
        .map(|(place, flight)| Flight {
            message: messages::describe(&flight.packet.msg),
            moves: offers::at_flight(group, place),
        })
        .collect()
}

fn motions(raft: &Raft<'_>) -> Vec<Motion> {
    let witness = raft.witness.borrow();
    let shown = witness.ended.iter().take(MAX_MOTIONS);
    shown
        .map(|ended| Motion {
            message: messages::describe(&ended.message),
            lost: ended.loss.is_some(),
        })
        .collect()
}

/// Returns the newest attempts, and the older ones that are part of a contradiction.
fn shown_attempts(clients: &Clients) -> impl Iterator<Item = &clients::Attempt> {
    let first_recent = clients.attempts.len().saturating_sub(RECENT_ATTEMPTS);
    let (older, recent) = clients.attempts.split_at(first_recent);
    older.iter().filter(|attempt| attempt.is_wronged).chain(recent)
}

fn attempt(raft: &Raft<'_>, attempt: &clients::Attempt) -> Attempt {
    Attempt {
        client: attempt.client(),
        request: attempt.request(),
        node: attempt.node,
        answer: attempt.answer(),
        is_value: matches!(attempt.outcome, Outcome::Value(_)),
        reply: attempt.reply(),
        span: [attempt.began, attempt.ended.unwrap_or(raft.clients.now)],
        wronged: attempt.is_wronged,
        moves: offers::at_attempt(raft, attempt),
    }
}

/// Returns a node for a terminal. A link has no row there, so its moves go to its first node.
fn node_row(group: &Group<'_>, node: &Node, links: &[Link]) -> Row {
    let state = group.describe(node.id, node.role.word());
    let text = match &node.members {
        Some(members) => format!("{state}, members {members}"),
        None => state,
    };
    let mut moves = lines(&node.moves);
    for link in links.iter().filter(|link| link.a == node.id) {
        moves.extend(lines(&link.moves));
    }
    // The palette has only the engine's roles, so a learner has the colour of a follower.
    let mut row = Row::new(text, group.role_word(node.id), moves);
    row.log = cells(group, node.id);
    row
}

fn attempt_row(raft: &Raft<'_>, attempt: &clients::Attempt) -> Row {
    let mark = if attempt.is_wronged { " (contradiction)" } else { "" };
    let moves = lines(&offers::at_attempt(raft, attempt));
    Row::new(attempt.line() + mark, "", moves)
}

/// Returns the lines of a script for these buttons.
fn lines(offers: &[Offer]) -> Vec<String> {
    offers.iter().map(|offer| offer.text.clone()).collect()
}
