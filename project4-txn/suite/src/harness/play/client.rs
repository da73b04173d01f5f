//! A client of Percolator that sends one request at a time, and never retries by itself.

use std::collections::BTreeSet;

use proto::kvrpcpb::{
    CheckTxnStatusRequest, KeyError, LockInfo, Op, PrewriteRequest, ResolveLockRequest, ScanRequest,
};
use sim::failure::Outcome;
use sim::play::{Refusal, Row, Stop};

use super::Shared;
use super::model::{self, Change, Pairs, Read};
use super::moves::{Action, Answer, ErrorKind};
use crate::harness::rows::{Ts, text};
use crate::harness::world::{self, expect_ok, show_error};

/// The time to live of a lock, in milliseconds.
const TTL: u64 = 2;

/// The size of a value that does not fit into its lock.
const LONG: usize = 300;

/// The values of [`Client::end`].
pub const COMMITTED: &str = "committed";
pub const ROLLED_BACK: &str = "rolled back";
pub const DEAD: &str = "dead";

/// Returns true if the locks of the transaction that began at `start` have expired at `now`.
pub fn has_expired(start: Ts, now: Ts) -> bool {
    // The low 18 bits of a timestamp count within a millisecond.
    (start >> 18) + TTL < now >> 18
}

/// A client with its current or last transaction.
#[derive(Clone, Default)]
pub struct Client {
    pub name: String,
    /// Each timestamp is 0 until it is taken.
    pub start_ts: Ts,
    pub commit_ts: Ts,
    /// The first key is the primary.
    pub changes: Vec<(String, Change)>,
    /// The places in `changes` that have passed each phase.
    pub prewritten: BTreeSet<usize>,
    pub committed: BTreeSet<usize>,
    /// The last lock of another transaction that was in the way.
    pub blocker: Option<LockInfo>,
    /// [`COMMITTED`], [`ROLLED_BACK`] or [`DEAD`].
    pub end: Option<&'static str>,
}

/// The reason why a move is not possible now.
struct Obstacle {
    /// The words that follow the client's name.
    why: &'static str,
    /// The kind, if there is a remedy that `why` does not name.
    refusal: Option<Refusal>,
}

impl Obstacle {
    fn stop(self, client: &str, words: &[&str]) -> Stop {
        let words = words.join(" ");
        let what = format!("`{client} {words}` is not possible: {client} {}", self.why);
        match self.refusal {
            Some(refusal) => Stop::refused(refusal, what),
            None => Stop::wrong(what),
        }
    }
}

impl Client {
    pub fn new(name: &str) -> Self {
        Client { name: name.into(), ..Client::default() }
    }

    /// Makes a move, and returns its answer. Returns `None` if the words are not a move.
    pub(crate) fn play(
        &mut self,
        shared: &mut Shared,
        words: &[&str],
    ) -> Result<Option<String>, Stop> {
        if let Some(obstacle) = self.obstacle(words) {
            return Err(obstacle.stop(&self.name, words));
        }
        let Some(action) = Action::parse(words) else { return Ok(None) };
        shared.answer = self.act(shared, action)?;
        Ok(Some(shared.answer.to_string()))
    }

    /// Returns the keys that the transaction writes. The primary comes first.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.changes.iter().map(|(key, _)| key.as_str())
    }

    /// Returns the key at a place in `changes`.
    pub fn key_at(&self, place: usize) -> &str {
        let (key, _) = &self.changes[place];
        key
    }

    /// Returns true if the transaction puts or deletes this key.
    pub fn overwrites(&self, key: &str) -> bool {
        self.changes.iter().any(|(own, change)| own == key && *change != Change::Lock)
    }

    pub fn has_all_locks(&self) -> bool {
        self.prewritten.len() == self.changes.len()
    }

    pub fn has_committed_primary(&self) -> bool {
        self.committed.contains(&0)
    }

    fn act(&mut self, shared: &mut Shared, action: Action<'_>) -> Outcome<Answer> {
        Ok(match action {
            Action::Begin => {
                *self = Client::new(&self.name);
                Answer::Timestamp(self.start(shared))
            }
            Action::Get(key) => self.read(shared, key, false)?,
            Action::Scan(prefix) => self.read(shared, prefix, true)?,
            Action::Put { key, value, is_long } => {
                let value = if is_long { format!("{value:LONG$}") } else { value.into() };
                self.note(shared, key, Change::Put(value))
            }
            Action::Delete(key) => self.note(shared, key, Change::Delete),
            Action::Lock(key) => self.note(shared, key, Change::Lock),
            Action::Prewrite(key) => self.prewrite(shared, Vec::from_iter(self.place(key)))?,
            Action::PrewriteAll => self.prewrite(shared, (0..self.changes.len()).collect())?,
            Action::Timestamp => Answer::Timestamp(self.timestamp(shared)),
            Action::Commit(key) => self.commit(shared, self.place(key).unwrap_or_default())?,
            Action::CommitAll => self.commit_all(shared)?,
            Action::Rollback => self.roll_back(shared)?,
            Action::Die => {
                self.end = Some(DEAD);
                Answer::Silence
            }
            Action::Check => self.check(shared, false)?,
            Action::Resolve => self.check(shared, true)?,
        })
    }

    /// Takes words and not an [`Action`], because a dead client also refuses a misspelt move.
    fn obstacle(&self, words: &[&str]) -> Option<Obstacle> {
        let plain = |why| Some(Obstacle { why, refusal: None });
        let refused = |refusal, why| Some(Obstacle { why, refusal: Some(refusal) });
        let is_prewritten = |key| self.place(key).is_some_and(|at| self.prewritten.contains(&at));
        match *words {
            _ if self.end == Some(DEAD) => refused(Refusal::Dead, "is dead"),
            ["begin"] if self.end.is_some() || self.start_ts == 0 => None,
            ["begin"] => plain("is in a transaction; commit it or roll it back"),
            _ if self.end.is_some() => plain("has ended its transaction; begin another one"),
            ["timestamp" | "commit" | "rollback" | "roll", ..] if self.start_ts == 0 => {
                refused(Refusal::NotBegun, "has not begun")
            }
            ["timestamp"] if self.commit_ts != 0 => plain("has its commit timestamp"),
            ["put" | "delete" | "lock", key, ..] if is_prewritten(key) => {
                refused(Refusal::Prewritten, "has prewritten this key")
            }
            ["prewrite" | "commit", key] if self.place(key).is_none() => {
                refused(Refusal::NotPut, "has not put this key")
            }
            ["prewrite"] if self.changes.is_empty() => {
                refused(Refusal::NotPut, "has not put any key")
            }
            ["check" | "resolve"] if self.blocker.is_none() => {
                refused(Refusal::NoLockMet, "has not met a lock")
            }
            _ => None,
        }
    }

    fn place(&self, key: &str) -> Option<usize> {
        self.changes.iter().position(|(own, _)| own == key)
    }

    fn start(&mut self, shared: &mut Shared) -> Ts {
        if self.start_ts == 0 {
            self.start_ts = shared.timestamp();
        }
        self.start_ts
    }

    fn timestamp(&mut self, shared: &mut Shared) -> Ts {
        if self.commit_ts == 0 {
            self.commit_ts = shared.timestamp();
        }
        self.check_order(shared);
        self.commit_ts
    }

    fn check_order(&self, shared: &mut Shared) {
        if self.commit_ts != 0 && self.prewritten.len() < self.changes.len() {
            shared.model.misuse = Some("has a commit timestamp before all its locks");
        }
    }

    fn note(&mut self, shared: &mut Shared, key: &str, change: Change) -> Answer {
        self.start(shared);
        match self.place(key) {
            Some(_) if change == Change::Lock => {}
            Some(at) => self.changes[at].1 = change,
            None => self.changes.push((key.into(), change)),
        }
        self.check_order(shared);
        Answer::Silence
    }

    fn read(&mut self, shared: &mut Shared, key: &str, is_prefix: bool) -> Outcome<Answer> {
        let mut read =
            Read { at: self.start(shared), key: key.into(), is_prefix, seen: Pairs::new() };
        let string = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let own: Vec<_> = self
            .changes
            .iter()
            .filter(|(key, change)| read.covers(key) && *change != Change::Lock)
            .cloned()
            .collect();
        let mut pairs = Pairs::new();
        if is_prefix || own.is_empty() {
            let error = if is_prefix {
                let end_key = [key.as_bytes(), &[0xff]].concat().into();
                let scan = ScanRequest { end_key, ..world::scan(key.as_bytes(), 1_000, read.at) };
                let response = shared.store.call(&scan)?;
                pairs.extend(response.pairs.iter().map(|p| (string(&p.key), string(&p.value))));
                response.error.or_else(|| response.pairs.into_iter().find_map(|pair| pair.error))
            } else {
                let response = shared.store.call(&world::get(key.as_bytes(), read.at))?;
                pairs.extend((!response.not_found).then(|| (key.into(), string(&response.value))));
                response.error
            };
            if error.is_some() {
                return Ok(self.answer(error));
            }
            read.seen.clone_from(&pairs);
            shared.model.on_read(read)?;
        }
        for (key, change) in own {
            match change {
                Change::Put(value) => pairs.insert(key, value),
                _ => pairs.remove(&key),
            };
        }
        let value = pairs.get(key).filter(|_| !is_prefix);
        let found = value.map_or_else(|| model::show(&pairs), |value| value.trim_end().into());
        Ok(Answer::Found(found))
    }

    fn prewrite(&mut self, shared: &mut Shared, places: Vec<usize>) -> Outcome<Answer> {
        for at in places {
            let mutation = match &self.changes[at] {
                (key, Change::Put(value)) => world::put(key.as_bytes(), value.as_bytes()),
                (key, Change::Delete) => world::delete(key.as_bytes()),
                (key, Change::Lock) => world::mutation(Op::Lock, key.as_bytes(), b""),
            };
            let request =
                world::prewrite_under(self.key_at(0).as_bytes(), self.start_ts, &[mutation]);
            let error =
                shared.store.call(&PrewriteRequest { lock_ttl: TTL, ..request })?.errors.pop();
            if error.is_some() {
                return Ok(self.answer(error));
            }
            self.prewritten.insert(at);
        }
        Ok(Answer::Ok)
    }

    fn commit(&mut self, shared: &mut Shared, at: usize) -> Outcome<Answer> {
        let (start, commit) = (self.start_ts, self.timestamp(shared));
        if at > 0 && !self.has_committed_primary() {
            shared.model.misuse = Some("commits a secondary before its primary");
        }
        let key = self.key_at(at).as_bytes();
        let error = shared.store.call(&world::commit(start, commit, &[key]))?.error;
        if error.is_some() {
            shared.model.on_decision(start, 0)?;
        } else if self.committed.insert(at) && at == 0 {
            shared.model.on_commit(start, commit, &self.changes)?;
        }
        self.end = (self.committed.len() == self.changes.len()).then_some(COMMITTED);
        Ok(self.answer(error))
    }

    /// Takes the remaining steps of both phases, up to the first refusal.
    fn commit_all(&mut self, shared: &mut Shared) -> Outcome<Answer> {
        let places = 0..self.changes.len();
        let unlocked = places.clone().filter(|at| !self.prewritten.contains(at)).collect();
        let mut answer = self.prewrite(shared, unlocked)?;
        for at in places {
            if answer == Answer::Ok && !self.committed.contains(&at) {
                answer = self.commit(shared, at)?;
            }
        }
        self.end = (answer == Answer::Ok).then_some(COMMITTED);
        Ok(answer)
    }

    fn roll_back(&mut self, shared: &mut Shared) -> Outcome<Answer> {
        // The primary comes first, and refuses if it is committed.
        for at in 0..if self.prewritten.is_empty() { 0 } else { self.changes.len() } {
            let request = world::rollback(self.start_ts, &[self.key_at(at).as_bytes()]);
            let error = shared.store.call(&request)?.error;
            if error.is_some() {
                return Ok(self.answer(error));
            }
            shared.model.on_decision(self.start_ts, 0)?;
        }
        self.end = Some(ROLLED_BACK);
        Ok(Answer::Ok)
    }

    fn check(&mut self, shared: &mut Shared, resolves: bool) -> Outcome<Answer> {
        let lock = self.blocker.clone().unwrap_or_default();
        let request = world::check(&lock.primary_lock, lock.lock_version, shared.now);
        // A primary that has not arrived counts as missing only when the lock in hand has expired.
        let rollback_if_not_exist = has_expired(lock.lock_version, shared.now);
        let request = CheckTxnStatusRequest { rollback_if_not_exist, ..request };
        let status = shared.store.call(&request)?;
        expect_ok("checking a primary", &status.error)?;
        if status.lock_ttl > 0 {
            return Ok(Answer::Alive);
        }
        shared.model.on_decision(lock.lock_version, status.commit_version)?;
        if resolves {
            let request = world::resolve(lock.lock_version, status.commit_version);
            let request = ResolveLockRequest { keys: vec![lock.key], ..request };
            expect_ok("resolving a lock", &shared.store.call(&request)?.error)?;
            self.blocker = None;
        }
        Ok(match status.commit_version {
            0 => Answer::RolledBack,
            commit => Answer::Committed(commit),
        })
    }

    /// Turns a response into an answer, and remembers a lock in it.
    fn answer(&mut self, error: Option<KeyError>) -> Answer {
        match error {
            None => Answer::Ok,
            Some(KeyError { locked: Some(lock), .. }) => {
                let LockInfo { key, lock_version, primary_lock, .. } = self.blocker.insert(lock);
                let details =
                    format!("{} by {lock_version}, primary {}", text(key), text(primary_lock));
                Answer::Error(ErrorKind::Locked, details)
            }
            Some(KeyError { conflict: Some(other), .. }) => {
                let key = text(&other.key);
                let details = match other.conflict_commit_ts {
                    0 => format!("{key} has this transaction's rollback record"),
                    at => format!("{key} has a record at {at}"),
                };
                Answer::Error(ErrorKind::Conflict, details)
            }
            Some(error) => Answer::Error(ErrorKind::Other, show_error(Some(&error))),
        }
    }

    /// Returns the possible moves that follow the protocol. `keys` and `value` are examples.
    pub fn offers<'a>(&'a self, keys: &[&'a str], value: &'a str) -> Vec<Action<'a>> {
        let mut offers = vec![Action::Begin];
        if self.prewritten.is_empty() {
            offers.extend(keys.iter().copied().map(Action::Get));
            offers.push(Action::Scan(""));
            offers.extend(keys.iter().map(|key| Action::Put { key, value, is_long: false }));
        }
        if self.has_all_locks() && !self.changes.is_empty() {
            offers.push(Action::Timestamp);
        }
        for (at, key) in self.keys().enumerate() {
            if !self.prewritten.contains(&at) {
                offers.push(Action::Prewrite(key));
            } else if self.has_all_locks() && at == self.committed.len() {
                offers.push(Action::Commit(key));
            }
        }
        offers.extend([Action::CommitAll, Action::Rollback]);
        offers.extend([Action::Check, Action::Resolve, Action::Die]);
        offers.retain(|action| self.obstacle(&action.words()).is_none());
        offers
    }

    /// Describes the client, with the moves of the protocol. `keys` are examples for them.
    pub fn row(&self, keys: &[&str]) -> Row {
        let offers = self.offers(keys, &self.name);
        self.row_with(offers.iter().map(|action| action.line(&self.name)).collect())
    }

    /// Describes the client, and offers these lines of a script.
    pub fn row_with(&self, moves: Vec<String>) -> Row {
        let (state, colour) = match self.end {
            Some(DEAD) => (DEAD, "down"),
            Some(end) => (end, "follower"),
            None if self.start_ts == 0 => ("idle", "follower"),
            None => ("running", "leader"),
        };
        let mut parts = vec![format!("{} {state}", self.name)];
        for (what, ts) in [("start_ts", self.start_ts), ("commit_ts", self.commit_ts)] {
            parts.extend((ts != 0).then(|| format!("{what} {ts}")));
        }
        for (key, change) in &self.changes {
            parts.push(match change {
                Change::Put(value) => format!("{key}={}", value.trim_end()),
                Change::Delete => format!("deletes {key}"),
                Change::Lock => format!("locks {key}"),
            });
        }
        Row::new(parts.join(", "), colour, moves)
    }
}
