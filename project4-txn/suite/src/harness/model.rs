//! Compares random sequences of commands with a model that consists of maps.
//!
//! A test chooses its commands, so the model can judge each hole as soon as it is written.

mod key;

use std::collections::BTreeMap;

use proto::kvrpcpb::KeyError;
use sim::failure::{Failure, Outcome};
use sim::rng::Rng;

use crate::harness::rows::{Kind, Lock, Row, text};
use crate::harness::world::{
    Answers, Brief, Store, TTL, World, check, commit, delete, expect_rows, get, mutation,
    prewrite_under, put, resolve, rollback, show_error,
};

pub(crate) use key::Key;

/// A command that the model knows, in the order of the holes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Command {
    Get,
    Prewrite,
    Commit,
    Rollback,
    CheckStatus,
    Resolve,
}

impl Command {
    /// Returns this command and those of the earlier holes, each as often as it should be drawn.
    pub(crate) fn and_earlier(self) -> Vec<Command> {
        use Command::{CheckStatus, Commit, Get, Prewrite, Resolve, Rollback};
        // Most prewrites are refused, and the other commands need locks to work on.
        let all = [Prewrite, Prewrite, Prewrite, Commit, Rollback, CheckStatus, Resolve, Get];
        all.into_iter().filter(|command| *command <= self).collect()
    }
}

/// A model of a store with one thread and no disk.
///
/// It does not follow the store's implementation. A key has a lock, its commits and its rollbacks.
#[derive(Default, Clone)]
pub(crate) struct Model {
    keys: BTreeMap<Vec<u8>, Key>,
}

/// The result of a command, as far as the model distinguishes results.
#[derive(Debug, Clone, PartialEq, Eq)]
enum CommandResult {
    Ok,
    Locked(u64),
    Conflict,
    NoLock,
    Committed(u64),
    Value(Option<Vec<u8>>),
    Alive,
    Dead,
    Other(String),
}

impl Brief for CommandResult {
    fn brief(&self) -> String {
        match self {
            Self::Ok => "no error".into(),
            Self::Locked(start) => format!("locked by {start}"),
            Self::Conflict => "conflict".into(),
            Self::NoLock => "retryable (no lock)".into(),
            Self::Committed(0) => "abort (already committed)".into(),
            Self::Committed(at) => format!("committed at {at}"),
            Self::Value(value) => value.as_deref().map_or("not found".into(), sim::failure::show),
            Self::Alive => "alive".into(),
            Self::Dead => "rolled back".into(),
            Self::Other(error) => error.clone(),
        }
    }
}

fn said(error: Option<&KeyError>) -> CommandResult {
    match error {
        None => CommandResult::Ok,
        Some(KeyError { locked: Some(lock), .. }) => CommandResult::Locked(lock.lock_version),
        Some(KeyError { conflict: Some(_), .. }) => CommandResult::Conflict,
        Some(KeyError { retryable, .. }) if !retryable.is_empty() => CommandResult::NoLock,
        Some(KeyError { abort, .. }) if !abort.is_empty() => CommandResult::Committed(0),
        Some(error) => CommandResult::Other(show_error(Some(error))),
    }
}

impl Key {
    fn may_lock(&self, start: u64) -> CommandResult {
        match &self.lock {
            Some(lock) if lock.start != start => return CommandResult::Locked(lock.start),
            Some(_) => return CommandResult::Ok,
            None => {}
        }
        let late = self.dead.contains(&start) || self.commits.keys().any(|at| *at > start);
        if late && self.own_commit(start).is_none() {
            CommandResult::Conflict
        } else {
            CommandResult::Ok
        }
    }
}

impl Model {
    /// Creates the model of a store that holds these rows.
    pub(crate) fn of(rows: Vec<Row>) -> Self {
        let mut model = Model::default();
        for row in rows {
            model.key(row.key()).add_row(row);
        }
        model
    }

    /// Adds a key, or replaces it.
    pub(crate) fn with(mut self, name: &[u8], key: Key) -> Self {
        *self.key(name) = key;
        self
    }

    /// Returns the state of a key, which is empty if the key has no rows.
    pub(crate) fn at(&self, name: &[u8]) -> &Key {
        self.keys.get(name).unwrap_or(&key::EMPTY)
    }

    /// Returns the names of the keys, in order.
    pub(crate) fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.keys().map(Vec::as_slice)
    }

    /// Returns the state of a key, to change it.
    pub(crate) fn key(&mut self, key: &[u8]) -> &mut Key {
        self.keys.entry(key.to_vec()).or_default()
    }

    fn prewrite(
        &mut self,
        primary: &[u8],
        start: u64,
        keys: &[(Vec<u8>, Kind, Vec<u8>)],
    ) -> CommandResult {
        let refused = keys
            .iter()
            .map(|(key, ..)| self.key(key).may_lock(start))
            .find(|s| *s != CommandResult::Ok);
        if let Some(refused) = refused {
            return refused;
        }
        for (key, kind, value) in keys {
            let state = self.key(key);
            if state.lock.is_none() && state.own_commit(start).is_none() {
                let value = (*kind == Kind::Put).then(|| value.clone());
                state.lock = Some(Lock { value, ..Lock::new(*kind, primary, start, TTL) });
            }
        }
        CommandResult::Ok
    }

    /// Returns true if a commit at `at` would replace a rollback. No run does that with the model's
    /// ordinary locks, because the oracle does not issue a timestamp twice.
    fn meets_a_rollback(&self, start: u64, at: u64) -> bool {
        self.keys.values().any(|key| key.owned_by(start) && key.dead.contains(&at))
    }

    fn commit(&mut self, start: u64, at: u64, keys: &[Vec<u8>]) -> CommandResult {
        let may = |key: &Key| key.owned_by(start) || key.own_commit(start).is_some();
        if !keys.iter().all(|key| may(self.key(key))) {
            return CommandResult::NoLock;
        }
        for key in keys {
            self.key(key).commit(start, at);
        }
        CommandResult::Ok
    }

    fn rollback(&mut self, start: u64, keys: &[Vec<u8>]) -> CommandResult {
        if keys.iter().any(|key| self.key(key).own_commit(start).is_some()) {
            return CommandResult::Committed(0);
        }
        for key in keys {
            self.key(key).kill(start);
        }
        CommandResult::Ok
    }

    fn check(&mut self, primary: &[u8], start: u64, expired: bool) -> CommandResult {
        let key = self.key(primary);
        if let Some(at) = key.own_commit(start) {
            return CommandResult::Committed(at);
        }
        if key.owned_by(start) && !expired {
            return CommandResult::Alive;
        }
        key.kill(start);
        CommandResult::Dead
    }

    fn resolve(&mut self, start: u64, at: u64) -> CommandResult {
        for key in self.keys.values_mut().filter(|key| key.owned_by(start)) {
            if at == 0 { key.kill(start) } else { key.commit(start, at) }
        }
        CommandResult::Ok
    }

    fn get(&mut self, key: &[u8], at: u64) -> CommandResult {
        let key = self.key(key);
        if let Some(lock) = &key.lock
            && lock.start <= at
            && lock.kind != Kind::Lock
        {
            return CommandResult::Locked(lock.start);
        }
        CommandResult::Value(key.value(at).map(<[u8]>::to_vec))
    }

    /// Returns the rows that a correct store holds.
    pub(crate) fn rows(&self) -> Vec<Row> {
        self.keys.iter().flat_map(|(name, key)| key.rows(name)).collect()
    }
}

/// Runs several rounds of these commands, and compares the answers and the rows with the model's.
///
/// # Errors
/// If an answer or a row differs from the model's.
pub(crate) fn compare(run: &mut World, commands: &[Command]) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..14 {
        let rng = store.rng().clone();
        match round(&mut store, commands, false) {
            // The cause may be many calls earlier. Repeat the round, to find the first wrong row.
            Err(failure @ Failure::Broke { .. }) => {
                *store.rng() = rng;
                store.watch_rows();
                round(&mut store, commands, true)?;
                return Err(failure);
            }
            outcome => outcome?,
        }
    }
    Ok(())
}

/// Runs random commands on an empty store. Compares the rows at the end, or after each command.
fn round(store: &mut Store, commands: &[Command], after_each: bool) -> Outcome {
    store.anew()?;
    let (mut model, mut story) = (Model::default(), Vec::new());
    let txns = transactions(store.rng());
    for left in (0..28).rev() {
        step(store, &mut model, commands, &txns, &mut story)?;
        if after_each || left == 0 {
            let what = format!("after {}", story[story.len().saturating_sub(6)..].join("; "));
            expect_rows(store, &what, &model.rows())?;
        }
    }
    Ok(())
}

/// Returns the start and commit timestamps of four transactions.
///
/// The commit timestamp is fixed from the beginning, so that repeated commits of a transaction
/// agree.
pub(crate) fn transactions(rng: &mut Rng) -> Vec<(u64, u64)> {
    (0..4).map(|n| (10 + 2 * n, 11 + 2 * n + rng.below(6) as u64)).collect()
}

/// Runs one of `commands` once or twice, and compares the answers with the model's.
///
/// # Errors
/// If an answer differs from the model's.
pub(crate) fn step(
    store: &mut impl Answers,
    model: &mut Model,
    commands: &[Command],
    txns: &[(u64, u64)],
    story: &mut Vec<String>,
) -> Outcome {
    let keys: [&[u8]; 3] = [b"k", b"k\x00", b"l"];
    let (start, at) = *store.luck().pick(txns);
    let mut some: Vec<Vec<u8>> = keys.iter().map(|key| key.to_vec()).collect();
    let skipped = store.luck().below(3);
    some.remove(skipped);
    if store.luck().chance(50) {
        some.pop();
    }
    let command = *store.luck().pick(commands);
    let expired = store.luck().chance(50);
    let kinds: Vec<usize> = some.iter().map(|_| store.luck().below(4)).collect();
    let times = 1 + store.luck().below(2);
    let named = some.iter().map(|key| text(key)).collect::<Vec<_>>().join(" ");
    for _ in 0..times {
        let names: Vec<&[u8]> = some.iter().map(|key| &key[..]).collect();
        let (right, seen, told) = match command {
            Command::Prewrite => {
                let value = start.to_string().into_bytes();
                let mutations: Vec<_> = some
                    .iter()
                    .zip(&kinds)
                    .map(|(key, kind)| match kind {
                        0 => (delete(key), (key.clone(), Kind::Delete, Vec::new())),
                        1 => (
                            mutation(proto::kvrpcpb::Op::Lock, key, b""),
                            (key.clone(), Kind::Lock, Vec::new()),
                        ),
                        _ => (put(key, &value), (key.clone(), Kind::Put, value.clone())),
                    })
                    .collect();
                let (requests, kept): (Vec<_>, Vec<_>) = mutations.into_iter().unzip();
                let response = store.answered(&prewrite_under(b"k", start, &requests))?;
                let right = model.prewrite(b"k", start, &kept);
                (right, said(response.errors.first()), format!("prewrite {start} of {named}"))
            }
            Command::Commit if model.meets_a_rollback(start, at) => return Ok(()),
            Command::Commit => {
                let response = store.answered(&commit(start, at, &names))?;
                let right = model.commit(start, at, &some);
                (right, said(response.error.as_ref()), format!("commit {start} at {at} of {named}"))
            }
            Command::Rollback => {
                let response = store.answered(&rollback(start, &names))?;
                let right = model.rollback(start, &some);
                (right, said(response.error.as_ref()), format!("rollback {start} of {named}"))
            }
            Command::CheckStatus => {
                let now = if expired { u64::MAX } else { start };
                let response = store.answered(&check(b"k", start, now))?;
                let right = model.check(b"k", start, expired);
                let seen = match (&response.error, &response.lock_info) {
                    (Some(error), _) => said(Some(error)),
                    (None, Some(_)) => CommandResult::Alive,
                    (None, None) if response.commit_version > 0 => {
                        CommandResult::Committed(response.commit_version)
                    }
                    (None, None) => CommandResult::Dead,
                };
                (right, seen, format!("check {start} at k, expired {expired}"))
            }
            Command::Resolve => {
                let primary = model.key(b"k");
                let commit_ts = primary.own_commit(start).unwrap_or(0);
                let is_open = primary.owned_by(start) || !primary.has_record(start);
                if is_open || model.meets_a_rollback(start, commit_ts) {
                    return Ok(());
                }
                let response = store.answered(&resolve(start, commit_ts))?;
                let right = model.resolve(start, commit_ts);
                (right, said(response.error.as_ref()), format!("resolve {start} at {commit_ts}"))
            }
            Command::Get => {
                let response = store.answered(&get(&some[0], at))?;
                let right = model.get(&some[0], at);
                let seen = match &response.error {
                    Some(error) => said(Some(error)),
                    None => {
                        CommandResult::Value((!response.not_found).then(|| response.value.to_vec()))
                    }
                };
                (right, seen, format!("get {} at {at}", text(&some[0])))
            }
        };
        story.push(told);
        if right != seen {
            let last = &story[story.len().saturating_sub(6)..];
            return Err(Failure::broke(
                format!("the last of these calls has the wrong answer: {}", last.join("; ")),
                format!("expected: {}", right.brief()),
                format!("answered: {}", seen.brief()),
            ));
        }
    }
    Ok(())
}
