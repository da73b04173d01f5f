//! Transactions that a person drives by hand: the engine of the second game of `cargo grade play`.
//!
//! The store is that of stages 4A to 4C. The [clients](client) belong to the game, so it needs no
//! stage 4D, and can stop between any two requests. A [model] judges the store's answers.
//!
//! Timestamps are 10, 20, 30 and so on. Their high bits are milliseconds, so `wait` jumps to the
//! next million: almost 4 ms, which is longer than these locks live.
//!
//! The crate `txn-game` adds explanations and the picture. It stands apart, so that `cargo grade`
//! does not compile it. The hidden items are public only for that crate, and may change.

#[doc(hidden)]
pub mod client;
#[doc(hidden)]
pub mod model;
#[doc(hidden)]
pub mod moves;

use std::collections::BTreeSet;

use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::Launch;
use sim::play::{self, Board, Game, Played, Request, Stop, Watch, replay};

use crate::harness::protocol::Txn;
use crate::harness::rows::{Row, Ts, text};
use crate::harness::world::{Store, World, committed};
use client::Client;
use model::Model;
use moves::Answer;

/// The form of each move, and its meaning. The book has the same table.
const HELP: &[(&str, &str)] = &[
    ("clients NAME...", "the first line: names up to eight clients"),
    ("data KEY VALUE", "at the start: the store has this committed value"),
    ("NAME begin", "takes a start timestamp; the first read or write does that, too"),
    ("NAME get KEY", "answers a value, nothing or locked"),
    ("NAME scan [PREFIX]", "reads all keys that begin with the prefix"),
    (
        "NAME put KEY VALUE [long]",
        "notes a write in the client; the first key is the primary; a long value has 300 bytes",
    ),
    ("NAME delete KEY", "notes a deletion"),
    ("NAME lock KEY", "notes a write that keeps the value"),
    ("NAME prewrite [KEY]", "locks one key, or all; answers ok, conflict, locked or refused"),
    ("NAME timestamp", "takes the commit timestamp; the first commit does that, too"),
    ("NAME commit KEY", "commits one key; answers ok or refused"),
    ("NAME commit", "takes all remaining steps of both phases"),
    ("NAME rollback", "removes its locks, and ends its transaction"),
    ("NAME die", "stops for good, and leaves its locks behind"),
    (
        "NAME check",
        "asks the primary of the lock that it has met; answers alive, rolled back or committed",
    ),
    ("NAME resolve", "checks, and then commits or removes that lock"),
    ("wait", "time passes until all locks have expired"),
    ("expect ANSWER", "checks the last answer, up to its colon"),
];

const MAX_CLIENTS: usize = 8;

/// The store, and all else that the clients share.
#[doc(hidden)]
pub struct Shared<'w, 'a> {
    store: Store<'w, 'a>,
    pub model: Model,
    /// The last timestamp of the oracle.
    pub now: Ts,
    /// The answer to the last move of a client.
    pub answer: Answer,
}

impl Shared<'_, '_> {
    fn timestamp(&mut self) -> Ts {
        self.now += 10;
        self.now
    }
}

#[doc(hidden)]
pub struct Transactions<'w, 'a> {
    pub shared: Shared<'w, 'a>,
    pub clients: Vec<Client>,
    /// The storage after the last move.
    pub rows: Vec<Row>,
    pub last_answer: String,
}

/// Plays a script on the store that `launch` starts.
pub fn play(launch: &dyn Launch<Txn>, request: &Request, watch: &mut dyn Watch) -> Played {
    let run = Run::new(1, "play", launch);
    let mut run = if request.trace { run.thorough() } else { run };
    let played = replay(&request.script, watch, || Transactions::new(&mut run));
    played.with_trace(run.findings().trace.clone())
}

impl Game for Transactions<'_, '_> {
    fn play(&mut self, words: &[&str]) -> Result<String, Stop> {
        match *words {
            ["clients", ref names @ ..] if self.clients.is_empty() => self.name_clients(names)?,
            ["data", key, value] if self.shared.now == 0 => {
                self.shared.store.load([committed(key.as_bytes(), 1, 2, value.as_bytes())])?;
                self.shared.model.load(key, 2, value);
                self.rows = self.shared.store.rows()?;
            }
            ["wait"] => self.shared.now = (self.shared.now + 1).next_multiple_of(1_000_000),
            ["expect", _, ..] => {
                let seen = self.last_answer.split(": ").next().unwrap_or_default();
                return Stop::unless_equal("the last answer", &words[1..].join(" "), seen);
            }
            _ => return self.client_move(words),
        }
        Ok(String::new())
    }

    fn board(&self) -> Board {
        let keys = self.example_keys();
        let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
        self.board_with(self.clients.iter().map(|client| client.row(&keys)))
    }
}

/// Returns the column family under which the board shows a row.
fn family(row: &Row) -> &'static str {
    match row {
        Row::Lock(..) => "lock",
        Row::Write(..) => "write",
        Row::Value(..) | Row::Strange(..) => "default",
    }
}

impl<'w, 'a> Transactions<'w, 'a> {
    /// Starts an empty store.
    pub fn new(run: &'w mut World<'a>) -> Outcome<Self> {
        let store = Store::in_memory(run)?;
        let shared = Shared { store, model: Model::default(), now: 0, answer: Answer::Silence };
        Ok(Transactions {
            shared,
            clients: Vec::new(),
            rows: Vec::new(),
            last_answer: String::new(),
        })
    }

    /// Returns the keys for the offered reads and writes: the first stored ones, or x and y.
    pub fn example_keys(&self) -> Vec<String> {
        const USUAL: [&str; 2] = ["x", "y"];
        let stored = self.rows.iter().filter_map(|row| match row {
            Row::Lock(key, _) | Row::Write(key, ..) | Row::Value(key, ..) => Some(key),
            Row::Strange(..) => None,
        });
        let stored: BTreeSet<_> =
            stored.filter(|key| key.is_ascii()).map(|key| text(key)).collect();
        let first: Vec<String> = stored.into_iter().take(3).collect();
        if first.iter().all(|key| USUAL.contains(&key.as_str())) {
            return USUAL.map(String::from).into();
        }
        first
    }

    /// Returns a board with these rows for the clients, and a panel for each column family.
    pub fn board_with(&self, clients: impl Iterator<Item = play::Row>) -> Board {
        let mut board = Board::new(vec!["wait".into()], HELP).panel("clients", clients);
        for title in ["lock", "write", "default"] {
            let rows = self.rows.iter().filter(|row| family(row) == title);
            board = board.panel(title, rows.map(|row| play::Row::new(row.show(), "", Vec::new())));
        }
        board
    }

    /// Finds the client that a line names. Returns its place in `clients`, and the other words.
    pub fn addressee<'s>(&self, words: &[&'s str]) -> Option<(usize, Vec<&'s str>)> {
        // `begin t1` is as good a guess as `t1 begin`.
        for (at, word) in words.iter().enumerate().take(2) {
            if let Some(client) = self.clients.iter().position(|client| client.name == *word) {
                return Some((client, [&words[..at], &words[at + 1..]].concat()));
            }
        }
        None
    }

    fn name_clients(&mut self, names: &[&str]) -> Result<(), Stop> {
        let is_verb = |name: &&str| {
            *name == "show"
                || HELP.iter().any(|(form, _)| form.split(' ').any(|word| word == *name))
        };
        let different = names.iter().filter(|name| !is_verb(name)).collect::<BTreeSet<_>>().len();
        if different < names.len() || !(1..=MAX_CLIENTS).contains(&different) {
            return Err(Stop::wrong(format!(
                "`clients` needs 1 to {MAX_CLIENTS} different names that are not moves, \
                 as in `clients t1 t2`"
            )));
        }
        self.clients = names.iter().map(|name| Client::new(name)).collect();
        Ok(())
    }

    fn client_move(&mut self, words: &[&str]) -> Result<String, Stop> {
        let (client, rest) = self.addressee(words).ok_or_else(|| Stop::unknown(words, HELP))?;
        let was_judged = self.shared.model.misuse.is_none();
        let answer = self.clients[client].play(&mut self.shared, &rest);
        // After a panic, the store may not answer.
        if let Ok(rows) = self.shared.store.rows() {
            self.rows = rows;
        }
        self.last_answer = answer?.ok_or_else(|| Stop::unknown(words, HELP))?;
        Ok(match self.shared.model.misuse.filter(|_| was_judged) {
            Some(how) => format!(
                "{}\nthis client {how},\nso the store promises nothing from here on",
                self.last_answer
            ),
            None => self.last_answer.clone(),
        })
    }
}
