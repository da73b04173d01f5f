//! A client of Percolator that sends one request at a time, and never retries by itself.

use std::collections::BTreeSet;

use proto::kvrpcpb::{
    CheckTxnStatusRequest, KeyError, LockInfo, Op, PrewriteRequest, ResolveLockRequest, ScanRequest,
};
use sim::failure::Outcome;
use sim::play::{Row, Stop};

use super::Shared;
use super::model::{self, Change, Pairs, Read};
use crate::harness::rows::{Ts, text};
use crate::harness::world::{self, expect_ok, show_error};

/// The time to live of a lock, in milliseconds.
const TTL: u64 = 2;

/// The size of a value that does not fit into its lock.
const LONG: usize = 300;

const OK: &str = "ok";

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
    /// `committed`, `rolled back` or `dead`.
    pub end: Option<&'static str>,
}

impl Client {
    pub fn new(name: &str) -> Self {
        Client { name: name.into(), ..Client::default() }
    }

    /// Makes a move, and returns its answer. Returns `None` if the words are not a move.
    pub fn play(&mut self, shared: &mut Shared, words: &[&str]) -> Result<Option<String>, Stop> {
        if let Some(why) = self.obstacle(words) {
            let (name, words) = (&self.name, words.join(" "));
            return Err(Stop::wrong(format!("`{name} {words}` is not possible: {name} {why}")));
        }
        let all = 0..self.changes.len();
        Ok(Some(match *words {
            ["begin"] => {
                *self = Client::new(&self.name);
                self.start(shared).to_string()
            }
            ["get", key] => self.read(shared, key, false)?,
            ["scan"] => self.read(shared, "", true)?,
            ["scan", prefix] => self.read(shared, prefix, true)?,
            ["put", key, value] => self.note(shared, key, Change::Put(value.into())),
            ["put", key, value, "long"] => {
                self.note(shared, key, Change::Put(format!("{value:LONG$}")))
            }
            ["delete", key] => self.note(shared, key, Change::Delete),
            ["lock", key] => self.note(shared, key, Change::Lock),
            ["prewrite"] => self.prewrite(shared, all.collect())?,
            ["prewrite", key] => self.prewrite(shared, self.place(key).into_iter().collect())?,
            ["timestamp"] => self.timestamp(shared).to_string(),
            ["commit", key] => self.commit(shared, self.place(key).unwrap_or_default())?,
            ["commit"] => {
                let open = all.clone().filter(|at| !self.prewritten.contains(at)).collect();
                let mut answer = self.prewrite(shared, open)?;
                for at in all {
                    if answer == OK && !self.committed.contains(&at) {
                        answer = self.commit(shared, at)?;
                    }
                }
                self.end = (answer == OK).then_some("committed");
                answer
            }
            ["rollback"] | ["roll", "back"] => self.roll_back(shared)?,
            ["die" | "dies" | "crash"] => {
                self.end = Some("dead");
                String::new()
            }
            [verb @ ("check" | "resolve")] => self.check(shared, verb == "resolve")?,
            _ => return Ok(None),
        }))
    }

    /// Returns the reason why a move is not possible now. It follows the client's name.
    fn obstacle(&self, words: &[&str]) -> Option<&'static str> {
        let is_prewritten = |key| self.place(key).is_some_and(|at| self.prewritten.contains(&at));
        Some(match *words {
            _ if self.end == Some("dead") => "is dead",
            ["begin"] if self.end.is_some() || self.start_ts == 0 => return None,
            ["begin"] => "is in a transaction; commit it or roll it back",
            _ if self.end.is_some() => "has ended its transaction; begin another one",
            ["timestamp" | "commit" | "rollback" | "roll", ..] if self.start_ts == 0 => {
                "has not begun"
            }
            ["timestamp"] if self.commit_ts != 0 => "has its commit timestamp",
            ["put" | "delete" | "lock", key, ..] if is_prewritten(key) => "has prewritten this key",
            ["prewrite" | "commit", key] if self.place(key).is_none() => "has not put this key",
            ["prewrite"] if self.changes.is_empty() => "has not put any key",
            ["check" | "resolve"] if self.blocker.is_none() => "has not met a lock",
            _ => return None,
        })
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

    fn note(&mut self, shared: &mut Shared, key: &str, change: Change) -> String {
        self.start(shared);
        match self.place(key) {
            Some(_) if change == Change::Lock => {}
            Some(at) => self.changes[at].1 = change,
            None => self.changes.push((key.into(), change)),
        }
        self.check_order(shared);
        String::new()
    }

    fn read(&mut self, shared: &mut Shared, key: &str, is_prefix: bool) -> Outcome<String> {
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
        Ok(value.map_or_else(|| model::show(&pairs), |value| value.trim_end().into()))
    }

    fn prewrite(&mut self, shared: &mut Shared, places: Vec<usize>) -> Outcome<String> {
        for at in places {
            let mutation = match &self.changes[at] {
                (key, Change::Put(value)) => world::put(key.as_bytes(), value.as_bytes()),
                (key, Change::Delete) => world::delete(key.as_bytes()),
                (key, Change::Lock) => world::mutation(Op::Lock, key.as_bytes(), b""),
            };
            let request =
                world::prewrite_under(self.changes[0].0.as_bytes(), self.start_ts, &[mutation]);
            let error =
                shared.store.call(&PrewriteRequest { lock_ttl: TTL, ..request })?.errors.pop();
            if error.is_some() {
                return Ok(self.answer(error));
            }
            self.prewritten.insert(at);
        }
        Ok(OK.into())
    }

    fn commit(&mut self, shared: &mut Shared, at: usize) -> Outcome<String> {
        let (start, commit) = (self.start_ts, self.timestamp(shared));
        if at > 0 && !self.committed.contains(&0) {
            shared.model.misuse = Some("commits a secondary before its primary");
        }
        let key = self.changes[at].0.as_bytes();
        let error = shared.store.call(&world::commit(start, commit, &[key]))?.error;
        if error.is_some() {
            shared.model.on_decision(start, 0)?;
        } else if self.committed.insert(at) && at == 0 {
            shared.model.on_commit(start, commit, &self.changes)?;
        }
        self.end = (self.committed.len() == self.changes.len()).then_some("committed");
        Ok(self.answer(error))
    }

    fn roll_back(&mut self, shared: &mut Shared) -> Outcome<String> {
        // The primary comes first, and refuses if it is committed.
        for at in 0..if self.prewritten.is_empty() { 0 } else { self.changes.len() } {
            let request = world::rollback(self.start_ts, &[self.changes[at].0.as_bytes()]);
            let error = shared.store.call(&request)?.error;
            if error.is_some() {
                return Ok(self.answer(error));
            }
            shared.model.on_decision(self.start_ts, 0)?;
        }
        self.end = Some("rolled back");
        Ok(OK.into())
    }

    fn check(&mut self, shared: &mut Shared, resolves: bool) -> Outcome<String> {
        let lock = self.blocker.clone().unwrap_or_default();
        let request = world::check(&lock.primary_lock, lock.lock_version, shared.now);
        // A primary that has not arrived counts as missing only when the lock in hand has expired.
        let rollback_if_not_exist = has_expired(lock.lock_version, shared.now);
        let request = CheckTxnStatusRequest { rollback_if_not_exist, ..request };
        let status = shared.store.call(&request)?;
        expect_ok("checking a primary", &status.error)?;
        if status.lock_ttl > 0 {
            return Ok("alive".into());
        }
        shared.model.on_decision(lock.lock_version, status.commit_version)?;
        if resolves {
            let request = world::resolve(lock.lock_version, status.commit_version);
            let request = ResolveLockRequest { keys: vec![lock.key], ..request };
            expect_ok("resolving a lock", &shared.store.call(&request)?.error)?;
            self.blocker = None;
        }
        Ok(model::decision(status.commit_version))
    }

    /// Puts a response into words, and remembers a lock in it.
    fn answer(&mut self, error: Option<KeyError>) -> String {
        match error {
            None => OK.into(),
            Some(KeyError { locked: Some(lock), .. }) => {
                let LockInfo { key, lock_version, primary_lock, .. } = self.blocker.insert(lock);
                format!("locked: {} by {lock_version}, primary {}", text(key), text(primary_lock))
            }
            Some(KeyError { conflict: Some(other), .. }) => {
                format!(
                    "conflict: {} has a record at {}",
                    text(&other.key),
                    other.conflict_commit_ts
                )
            }
            Some(error) => format!("refused: {}", show_error(Some(&error))),
        }
    }

    /// Describes the client, with the moves of the protocol. `keys` are examples for them.
    pub fn row(&self, keys: &[&str]) -> Row {
        let name = &self.name;
        let state = self.end.unwrap_or(if self.start_ts == 0 { "idle" } else { "running" });
        let mut parts = vec![format!("{name} {state}")];
        for (what, ts) in [("start_ts", self.start_ts), ("commit_ts", self.commit_ts)] {
            parts.extend((ts != 0).then(|| format!("{what} {ts}")));
        }
        let mut moves = vec!["begin".to_owned()];
        if self.prewritten.is_empty() {
            moves.extend(keys.iter().map(|key| format!("get {key}")).chain(["scan".into()]));
            moves.extend(keys.iter().map(|key| format!("put {key} {name}")));
        }
        let has_all_locks = self.prewritten.len() == self.changes.len();
        moves.extend((has_all_locks && !self.changes.is_empty()).then(|| "timestamp".into()));
        for (at, (key, change)) in self.changes.iter().enumerate() {
            parts.push(match change {
                Change::Put(value) => format!("{key}={}", value.trim_end()),
                Change::Delete => format!("deletes {key}"),
                Change::Lock => format!("locks {key}"),
            });
            if !self.prewritten.contains(&at) {
                moves.push(format!("prewrite {key}"));
            } else if has_all_locks && at == self.committed.len() {
                moves.push(format!("commit {key}"));
            }
        }
        moves.extend(["commit", "rollback", "check", "resolve", "die"].map(String::from));
        moves.retain(|text| self.obstacle(&text.split(' ').collect::<Vec<_>>()).is_none());
        let colour = match state {
            "running" => "leader",
            "dead" => "down",
            _ => "follower",
        };
        Row::new(
            parts.join(", "),
            colour,
            moves.iter().map(|text| format!("{name} {text}")).collect(),
        )
    }
}
