//! A group in words: the effects of a move, the state, the possible moves, and `expect`.

use std::collections::BTreeMap;

use sim::play::{Board, Cell, Game, Row, Stop};

use super::group::{Group, Read};
use super::moves::{self, Action, Fate, HELP, Kind, Move, Setting};
use crate::notation;
use crate::protocol::{Role, Status};

/// The number of indexes that the board shows.
const COLUMNS: u64 = 16;

const OTHER_DESIGN: &str = "If this script was made with another Raft, that need not be a mistake: correct designs send different messages.";

impl Game for Group<'_> {
    fn play(&mut self, words: &[&str]) -> Result<String, Stop> {
        if let ["expect", claim @ ..] = words {
            let checked = self.expect(claim).ok_or_else(|| Stop::unknown(words, HELP))?;
            return checked.map_err(|mut stop| {
                stop.facts.push(format!("No rule of Raft is broken. {OTHER_DESIGN}"));
                stop
            });
        }
        let next = Move::parse(words).ok_or_else(|| Stop::unknown(words, HELP))?;
        if let Some(obstacle) = self.find_obstacle(&next) {
            let mut stop = obstacle.refuse(&next.to_string());
            stop.facts.extend(matches!(next, Move::Message(..)).then(|| OTHER_DESIGN.into()));
            return Err(stop);
        }
        let mut said = Vec::new();
        if let Move::Message(_, pick) = next {
            said.extend(self.find(pick).map(|at| self.flights[at].packet.show()));
        }
        let before = self.statuses.clone();
        let answered: Vec<bool> = self.reads.iter().map(|read| read.index.is_some()).collect();
        said.extend(self.make(&next)?.map(|why| format!("refused: {why}")));
        if self.has_begun {
            said.extend(self.changes(&before));
        }
        let reads = self.reads.iter().enumerate();
        let new =
            reads.filter(|(at, read)| read.index.is_some() && answered.get(*at) != Some(&true));
        said.extend(new.map(|(_, r)| format!("n{} answers the read: {}", r.node, self.answer(r))));
        Ok(said.join("\n"))
    }

    fn board(&self) -> Board {
        let mut moves = Vec::new();
        if !self.flights.is_empty() {
            moves.extend([Move::Run(Vec::new(), None), Move::DropAll]);
        }
        if self.flights.iter().any(|flight| flight.kind() == Some(Kind::Vote)) {
            moves.insert(1, Move::Run(Vec::new(), Some(Kind::Vote)));
        }
        moves.extend((!self.cut.is_empty()).then_some(Move::Heal));
        moves.extend((self.start.size == 3).then_some(Move::Set(Setting::Nodes(5))));
        let mut board = Board::new(self.possible(moves), HELP)
            .panel("nodes", self.nodes.keys().map(|id| self.node_row(*id)))
            .panel("in flight", self.message_rows());
        if !self.reads.is_empty() {
            let reads = self.reads.iter().map(|r| format!("at n{}: {}", r.node, self.answer(r)));
            board = board.panel("reads", reads.map(|text| Row::new(text, "", Vec::new())));
        }
        board
    }
}

impl Group<'_> {
    /// Checks a claim. Returns `None` if the words are not one.
    fn expect(&self, claim: &[&str]) -> Option<Result<String, Stop>> {
        let known = |word: &str| moves::node(word).filter(|id| self.nodes.contains_key(id));
        if let ["leader", id] | [id @ "no", "leader"] = *claim {
            let id = if matches!(id, "none" | "no") { 0 } else { known(id)? };
            let leaders = self.statuses.iter().filter(|(_, status)| status.role == Role::Leader);
            let seen = leaders.max_by_key(|(_, status)| status.term).map_or(0, |(id, _)| *id);
            return Some(Stop::unless_equal(
                "the leader",
                &notation::node(id),
                &notation::node(seen),
            ));
        }
        let [what, id, expected @ ..] = claim else { return None };
        let id = known(id)?;
        let (status, disk) = (self.statuses.get(&id), self.nodes[&id].disk.written());
        let seen = match (*what, expected.len()) {
            ("log", _) => {
                Some(disk.terms().iter().map(u64::to_string).collect::<Vec<_>>().join(" "))
            }
            ("term", 1) => Some(disk.hard.term.to_string()),
            ("commit", 1) => status.map(|status| status.committed.to_string()),
            ("value", 1) => status.map(|status| self.value_at(status.applied)),
            ("read", 1) => {
                let last = self.reads.iter().rfind(|read| read.node == id);
                Some(last.map_or("it was asked for no read".into(), |read| self.answer(read)))
            }
            _ => return None,
        };
        let seen = seen.unwrap_or_else(|| "it is down".into());
        Some(Stop::unless_equal(&format!("the {what} of n{id}"), &expected.join(" "), &seen))
    }

    /// Returns the state machine at an index. It holds the last value that was proposed.
    fn value_at(&self, index: u64) -> String {
        let last = index.min(self.monitors.commits.highest());
        // A leader whose disk is held releases reads of entries that no node has applied yet.
        let committed = |index| {
            let mut knowing = self.statuses.iter().filter(|(_, status)| status.committed >= index);
            let in_log = knowing.find_map(|(id, _)| self.nodes[id].disk.written().entry(index));
            self.monitors.commits.entry(index).or(in_log)
        };
        let entry = (1..=last)
            .rev()
            .filter_map(committed)
            .find(|entry| entry.entry_type == 0 && !entry.data.is_empty());
        entry.map_or("nothing".into(), |entry| String::from_utf8_lossy(&entry.data).into())
    }

    fn answer(&self, read: &Read) -> String {
        read.index.map_or("unanswered".into(), |index| self.value_at(index))
    }

    /// Describes the changes of the nodes. Nodes with the same changes share a line.
    fn changes(&self, before: &BTreeMap<u64, Status>) -> Vec<String> {
        let mut lines: Vec<(Vec<String>, String)> = Vec::new();
        for (id, now) in &self.statuses {
            let Some(old) = before.get(id) else { continue };
            let mut parts = Vec::new();
            if now.role == Role::Follower
                && now.vote != 0
                && (old.term, old.vote) != (now.term, now.vote)
            {
                parts.push(format!("vote for n{} in term {}", now.vote, now.term));
            } else if (old.role, old.term) != (now.role, now.term) {
                parts.push(format!("{} in term {}", notation::role(now.role), now.term));
            }
            if (old.last_index, old.last_term) != (now.last_index, now.last_term) {
                parts.push(format!("log up to {}", notation::at(now.last_index, now.last_term)));
            }
            if old.committed < now.committed {
                parts.push(format!("commit {}", now.committed));
            }
            let text = parts.join(", ");
            match lines.iter_mut().find(|(_, same)| *same == text) {
                Some((ids, _)) => ids.push(notation::node(*id)),
                None if !text.is_empty() => lines.push((vec![notation::node(*id)], text)),
                None => {}
            }
        }
        lines.iter().map(|(ids, text)| format!("{}: {text}", ids.join(", "))).collect()
    }

    fn possible(&self, moves: Vec<Move>) -> Vec<String> {
        moves.iter().filter(|next| self.obstacle(next).is_none()).map(Move::to_string).collect()
    }

    fn node_row(&self, id: u64) -> Row {
        let mut moves = vec![Move::Propose(id, None)];
        moves.extend(Action::ALL.iter().map(|action| Move::At(id, *action)));
        moves.extend((!self.is_cut_off(id)).then_some(Move::Cut(id, None)));
        let role = self.role_word(id);
        let mut row = Row::new(self.describe(id, role), role, self.possible(moves));
        row.log = self.cells(id);
        row
    }

    /// Returns a node's role, or `down`. The word is also the name of its colour.
    pub fn role_word(&self, id: u64) -> &'static str {
        self.statuses.get(&id).map_or("down", |status| notation::role(status.role))
    }

    /// Returns a node's term. That of a node that is down is on its disk.
    pub fn term(&self, id: u64) -> u64 {
        let on_disk = self.nodes[&id].disk.written().hard.term;
        self.statuses.get(&id).map_or(on_disk, |status| status.term)
    }

    /// Returns the node for which a node has voted in its term, or 0.
    pub fn vote(&self, id: u64) -> u64 {
        let on_disk = self.nodes[&id].disk.written().hard.vote;
        self.statuses.get(&id).map_or(on_disk, |status| status.vote)
    }

    /// Returns the nodes to which a node's links are cut.
    pub fn cut_from(&self, id: u64) -> Vec<u64> {
        self.cut.iter().filter(|(from, _)| *from == id).map(|(_, to)| *to).collect()
    }

    /// Returns true if all links of a node are cut.
    pub fn is_cut_off(&self, id: u64) -> bool {
        self.cut_from(id).len() + 1 == self.nodes.len()
    }

    /// Describes a node that has this role: `n2 follower, term 1, vote n1, cut off`.
    pub fn describe(&self, id: u64, role: &str) -> String {
        let mut parts = vec![format!("n{id} {role}"), format!("term {}", self.term(id))];
        let vote = self.vote(id);
        parts.extend((vote != 0).then(|| format!("vote n{vote}")));
        let cut: Vec<String> = self.cut_from(id).into_iter().map(notation::node).collect();
        if self.is_cut_off(id) {
            parts.push("cut off".into());
        } else if !cut.is_empty() {
            parts.push(format!("cut from {}", cut.join(" ")));
        }
        let driver = &self.drivers[&id];
        if driver.is_held {
            let writes = driver.held_writes();
            parts.push(format!("{writes} {} held", if writes == 1 { "write" } else { "writes" }));
        }
        parts.join(", ")
    }

    /// Returns the end of a node's log. The cells of all nodes begin at the same index.
    pub fn cells(&self, id: u64) -> Vec<Cell> {
        let on_disk = self.nodes[&id].disk.written().hard.commit;
        let commit = self.statuses.get(&id).map_or(on_disk, |status| status.committed);
        let longest = self.nodes.values().map(|node| node.disk.written().last().0).max();
        let first = longest.unwrap_or(0).saturating_sub(COLUMNS) + 1;
        let disk = &self.nodes[&id].disk;
        let cell = |index| {
            let mut cell = Cell::default();
            if let Some(entry) = disk.written().entry(index) {
                (cell.term, cell.value) = (entry.term, String::from_utf8_lossy(&entry.data).into());
            }
            (cell.index, cell.committed) = (index, index <= commit);
            cell.durable = disk.durable().holds(index, cell.term);
            cell
        };
        (first..=disk.written().last().0).map(cell).collect()
    }

    /// Returns a row for each message in flight, the oldest first.
    pub fn message_rows(&self) -> impl Iterator<Item = Row> {
        (0..self.flights.len()).map(|at| self.message_row(at))
    }

    fn message_row(&self, at: usize) -> Row {
        let pick = self.pick(at);
        let colour = match pick.kind {
            Some(Kind::Heartbeat) => "beat",
            kind => kind.map_or("other", Kind::word),
        };
        let moves = Fate::ALL.iter().map(|fate| Move::Message(*fate, pick)).collect();
        Row::new(self.flights[at].packet.show(), colour, self.possible(moves))
    }
}
