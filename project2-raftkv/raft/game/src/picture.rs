//! The state and the offered moves, for a terminal and in the form that the page draws.
//!
//! `grader/viewer/play/types.js` has the same types.

use std::collections::BTreeSet;

use proto::eraftpb::{Message, MessageType as T};
use raft_suite::harness::notation;
use raft_suite::harness::play::moves::{Action, Fate, Kind, Move, Setting};
use raft_suite::harness::protocol::{Role, Status};
use serde_json::{Value, json};
use sim::play::{Board, Game, Row};
use story::Offer;

use crate::clients::{Attempt, Outcome};
use crate::scene::{HELP, Raft};
use crate::{actions, arrivals, members};

/// The numbers of messages in flight, of finished messages and of requests that the page gets.
const FLIGHTS: usize = 200;
const MOTIONS: usize = 16;
const ATTEMPTS: usize = 12;

/// The seat that the buttons sell.
const SEAT: u32 = 7;

pub(crate) fn board(raft: &Raft<'_>) -> Board {
    let group = &raft.group;
    let mut board = group.board();
    let show = board.help.pop();
    board
        .help
        .extend(HELP.iter().map(|&(form, meaning)| (form.into(), meaning.into())).chain(show));
    board.panels.truncate(2);
    let texts =
        |offers: &[Offer]| offers.iter().map(|offer| offer.text.clone()).collect::<Vec<_>>();

    let (mut nodes, mut links) = (Vec::new(), Vec::new());
    for (id, row) in (1..).zip(&mut board.panels[0].rows) {
        let (status, hard) = (group.statuses.get(&id), group.nodes[&id].disk.written().hard);
        let moves = node_moves(raft, id);
        let (log, conf) = (group.nodes[&id].disk.written(), group.nodes[&id].conf());
        for cell in &mut row.log {
            cell.value = log
                .entry(cell.index)
                .and_then(members::label)
                .unwrap_or_else(|| cell.value.clone());
        }
        let role = match &*row.colour {
            "follower" if conf.learners.contains(&id) => "learner",
            "follower" if !conf.voters.contains(&id) => "outsider",
            role => role,
        };
        let believed = raft.has_members.then(|| members::short(conf));
        row.text = row.text.replacen(&row.colour, role, 1);
        row.text.extend(believed.iter().flat_map(|list| [", members ", list]));
        row.moves = texts(&moves);
        for other in id + 1..=group.nodes.len() as u64 {
            let (moves, cut) = (link_moves(raft, id, other), group.cut.contains(&(id, other)));
            row.moves.extend(texts(&moves));
            links.push(json!({ "a": id, "b": other, "cut": cut, "moves": moves }));
        }
        nodes.push(json!({
            "id": id,
            "role": role,
            "members": believed,
            "term": status.map_or(hard.term, |status| status.term),
            "vote": status.map_or(hard.vote, |status| status.vote),
            "held": group.drivers[&id].is_held.then(|| actions::writes(group, id)),
            "timer": raft.timers.left(id),
            "log": row.log,
            "moves": moves,
        }));
    }

    let flights = (0..group.flights.len().min(FLIGHTS)).map(|at| {
        let fates = [(Fate::Deliver, "deliver"), (Fate::Drop, "lose"), (Fate::Duplicate, "copy")];
        let moves = fates.map(|(fate, label)| (Move::Message(fate, group.pick(at)), label));
        let mut flight = message(&group.flights[at].packet.msg);
        flight["moves"] = json!(possible(raft, moves));
        flight
    });
    let witness = raft.witness.borrow();
    let motions = witness.ended.iter().take(MOTIONS).map(|(m, lost)| {
        let mut motion = message(m);
        motion["lost"] = lost.is_some().into();
        motion
    });

    let attempts = &raft.clients.attempts;
    let is_shown =
        |(at, one): &(usize, &Attempt)| one.is_wronged || at + ATTEMPTS >= attempts.len();
    let (mut rows, mut requests) = (Vec::new(), Vec::new());
    for (_, attempt) in attempts.iter().enumerate().filter(is_shown) {
        let moves = client_moves(raft, attempt);
        let mark = if attempt.is_wronged { " (contradiction)" } else { "" };
        rows.push(Row::new(attempt.line() + mark, "", texts(&moves)));
        requests.push(json!({
            "client": attempt.client(),
            "request": attempt.request(),
            "node": attempt.node,
            "answer": attempt.answer(),
            "isValue": matches!(attempt.outcome, Outcome::Value(_)),
            "span": [attempt.span.0, attempt.span.1.unwrap_or(raft.clients.now)],
            "wronged": attempt.is_wronged,
            "moves": moves,
        }));
    }
    if !rows.is_empty() {
        board = board.panel("clients", rows.into_iter());
    }

    let general = general_moves(raft);
    board.moves = texts(&general);
    let waits = |id| attempts.iter().any(|attempt| attempt.node == id && attempt.is_waiting());
    board.picture = json!({
        "game": "raft",
        "nodes": nodes,
        "links": links,
        "flights": flights.collect::<Vec<_>>(),
        "motions": motions.collect::<Vec<_>>(),
        "requests": requests,
        "moves": general,
        "next": raft.timers.next(group, waits).map(|next| next.to_string()),
    });
    board
}

/// Describes a message with a word, with a sign for a crowded board, and in full.
fn message(m: &Message) -> Value {
    let (word, sign, more) = match m.msg_type() {
        T::MsgRequestVote => ("vote?".into(), "?", String::new()),
        T::MsgRequestPreVote => ("pre-vote?".into(), "?", String::new()),
        T::MsgTimeoutNow => ("campaign!".into(), "!", String::new()),
        T::MsgRequestVoteResponse | T::MsgRequestPreVoteResponse if !m.reject => {
            ("yes".into(), "✓", String::new())
        }
        T::MsgRequestVoteResponse | T::MsgRequestPreVoteResponse | T::MsgAppendResponse
            if m.reject =>
        {
            ("no".into(), "✗", String::new())
        }
        T::MsgAppendResponse => {
            (format!("has {}", m.index), "✓", format!(": has entries up to {}", m.index))
        }
        T::MsgAppend => {
            let empty = if m.commit > 0 { format!("commit {}", m.commit) } else { "append".into() };
            let word = m.entries.first().map_or(empty, |entry| format!("entry {}", entry.index));
            (word, "+", format!(" with {}", arrivals::entries(&m.entries)))
        }
        T::MsgHeartbeat => ("heartbeat".into(), "♥", String::new()),
        T::MsgHeartbeatResponse => ("heard".into(), "♡", " to a heartbeat".into()),
        T::MsgSnapshot => ("snapshot".into(), "S", String::new()),
        _ => (String::from("message"), "•", String::new()),
    };
    json!({
        "from": m.from,
        "to": m.to,
        "kind": Kind::of(m.msg_type()).map_or("other", Kind::word),
        "word": word,
        "sign": sign,
        "text": format!("{}{more}, term {}", arrivals::name(m), m.term),
        "notation": notation::message(m),
    })
}

fn possible<'a>(raft: &Raft<'_>, moves: impl IntoIterator<Item = (Move, &'a str)>) -> Vec<Offer> {
    let moves = moves.into_iter().filter(|(next, _)| raft.group.obstacle(next).is_none());
    moves.map(|(next, label)| Offer::new(next.to_string(), label)).collect()
}

fn general_moves(raft: &Raft<'_>) -> Vec<Offer> {
    let group = &raft.group;
    let kinds: BTreeSet<_> =
        group.flights.iter().map(|flight| flight.kind().map(Kind::word)).collect();
    let moves = [
        (!kinds.is_empty(), Move::Run(Vec::new(), None), "deliver all"),
        (kinds.contains(&Some("vote")), Move::Run(Vec::new(), Some(Kind::Vote)), "only votes"),
        (
            kinds.contains(&Some("heartbeat")),
            Move::Run(Vec::new(), Some(Kind::Heartbeat)),
            "only heartbeats",
        ),
        (!kinds.is_empty(), Move::DropAll, "lose all"),
        (!group.cut.is_empty(), Move::Heal, "heal"),
        (group.start.size == 3, Move::Set(Setting::Nodes(5)), "five nodes"),
    ];
    let mut offers =
        possible(raft, moves.into_iter().filter(|one| one.0).map(|(_, next, label)| (next, label)));
    let settings = [
        (raft.has_stage("3a") && !raft.has_members, "stage 3a", "members"),
        (raft.has_stage("2x") && !group.start.pre_vote, "prevote", "PreVote"),
        (raft.has_stage("2x") && !group.start.check_quorum, "checkquorum", "CheckQuorum"),
    ];
    // A puzzle has the settings that it needs.
    let settings =
        settings.into_iter().filter(|one| one.0 && !group.has_begun && !raft.request.goes_on);
    offers.extend(settings.map(|(_, text, label)| Offer::new(text, label)));
    offers
}

fn node_moves(raft: &Raft<'_>, id: u64) -> Vec<Offer> {
    let at = |action, label| (Move::At(id, action), label);
    let mut offers =
        possible(raft, [at(Action::Timeout, "time out"), (Move::Propose(id, None), "write")]);
    if raft.group.obstacle(&Move::Propose(id, None)).is_none() {
        offers.push(Offer::new(
            format!("{} buy {SEAT} at n{id}", raft.clients.idle()),
            format!("buy seat {SEAT}"),
        ));
    }
    let cuts = raft.group.cut.iter().filter(|link| link.0 == id).count();
    let cut = (cuts + 1 < raft.group.nodes.len()).then_some((Move::Cut(id, None), "cut off"));
    let first = [
        at(Action::Read, "read"),
        at(Action::Heartbeat, "heartbeat"),
        at(Action::Crash, "crash"),
        at(Action::Restart, "restart"),
    ];
    offers.extend(possible(raft, first.into_iter().chain(cut)));
    offers.extend((cuts > 0).then(|| Offer::new(format!("heal n{id}"), "reconnect")));
    let disk = [
        at(Action::Hold, "hold disk"),
        at(Action::Finish, "finish a write"),
        at(Action::Release, "release disk"),
        at(Action::Compact, "compact log"),
    ];
    offers.extend(possible(raft, disk));
    if raft.has_members {
        offers.extend(members::offers(&raft.group, id));
    }
    offers
}

fn link_moves(raft: &Raft<'_>, a: u64, b: u64) -> Vec<Offer> {
    if raft.group.cut.contains(&(a, b)) {
        return vec![Offer::new(format!("heal n{a} n{b}"), "heal")];
    }
    let here =
        || raft.group.flights.iter().filter(|flight| [(a, b), (b, a)].contains(&flight.link()));
    let all = here().next().map(|_| (Move::Run(vec![a, b], None), "deliver all here"));
    let votes = here().find(|flight| flight.kind() == Some(Kind::Vote));
    let votes = votes.map(|_| (Move::Run(vec![a, b], Some(Kind::Vote)), "only votes"));
    possible(raft, all.into_iter().chain(votes).chain([(Move::Cut(a, Some(b)), "cut")]))
}

/// Offers moves at the newest attempt of each client, unless that one has its answer.
fn client_moves(raft: &Raft<'_>, attempt: &Attempt) -> Vec<Offer> {
    let name = &attempt.name;
    let is_newest = raft.clients.last_of(name).is_some_and(|last| std::ptr::eq(last, attempt));
    if !is_newest
        || !matches!(attempt.outcome, Outcome::Waiting | Outcome::Refused | Outcome::Unknown)
    {
        return Vec::new();
    }
    let retry = |(id, status): (&u64, &Status)| {
        let role = if status.role == Role::Leader { ", a leader" } else { "" };
        Offer::new(format!("{name} retry at n{id}"), format!("retry at n{id}{role}"))
    };
    let gives_up = attempt.is_waiting().then(|| Offer::new(format!("{name} give up"), "give up"));
    gives_up.into_iter().chain(raft.group.statuses.iter().map(retry)).collect()
}
